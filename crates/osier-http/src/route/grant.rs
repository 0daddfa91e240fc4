//! The owner's grants and revocations, in a topic or a whole space.

use axum::{Json, extract::State};
use osier::{NodeId, Rank, Role, SpaceTopic, Topic};
use osier_api::{Distrusted, GrantReach, GrantTarget, OwnTrust, RevokeQuery, SetTrust, Trusted};

use crate::{
    advice::by_platform,
    error::{ApiError, ApiResult, invalid},
    extract::{Body, NodeParam, Params, SpaceParam, TopicParam},
    shared::Shared,
};

/// As the owner, lets a node write and, unless it is only a writer, makes all members trust it.
#[utoipa::path(put, path = "/v1/topics/{t}/grants/{node}", tag = "trust",
    request_body = SetTrust, responses((status = 200, body = Trusted)))]
pub(crate) async fn grant(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    NodeParam(node): NodeParam,
    Body(request): Body<SetTrust>,
) -> ApiResult<Json<Trusted>> {
    Ok(Json(grant_in(&shared, &topic, node, &request).await?))
}

/// Revokes a grant. In a granted topic, the node's entries past `after` leave the history.
#[utoipa::path(delete, path = "/v1/topics/{t}/grants/{node}", tag = "trust",
    params(RevokeQuery),
    responses((status = 200, body = Distrusted)))]
pub(crate) async fn revoke(
    State(shared): State<Shared>,
    TopicParam(topic): TopicParam,
    NodeParam(node): NodeParam,
    Params(query): Params<RevokeQuery>,
) -> ApiResult<Json<Distrusted>> {
    Ok(Json(revoke_in(&shared, &topic, node, &query).await?))
}

/// As the owner, grants a node in a space and all its topics, also later ones.
#[utoipa::path(put, path = "/v1/spaces/{s}/grants/{node}", tag = "spaces",
    request_body = SetTrust, responses((status = 200, body = Trusted)))]
pub(crate) async fn grant_in_space(
    State(shared): State<Shared>,
    SpaceParam(space): SpaceParam,
    NodeParam(node): NodeParam,
    Body(request): Body<SetTrust>,
) -> ApiResult<Json<Trusted>> {
    Ok(Json(
        grant_in(&shared, space.control(), node, &request).await?,
    ))
}

/// Revokes a grant in a space and all its topics. The node can still read them.
#[utoipa::path(delete, path = "/v1/spaces/{s}/grants/{node}", tag = "spaces",
    params(RevokeQuery),
    responses((status = 200, body = Distrusted)))]
pub(crate) async fn revoke_in_space(
    State(shared): State<Shared>,
    SpaceParam(space): SpaceParam,
    NodeParam(node): NodeParam,
    Params(query): Params<RevokeQuery>,
) -> ApiResult<Json<Distrusted>> {
    Ok(Json(
        revoke_in(&shared, space.control(), node, &query).await?,
    ))
}

async fn grant_in(
    shared: &Shared,
    topic: &Topic,
    node: NodeId,
    request: &SetTrust,
) -> ApiResult<Trusted> {
    let provider = parse_provider(request)?;
    match provider {
        Some((rank, role)) => topic.grant(node, rank, role).await?,
        None => topic.grant_writer(node).await?,
    };
    let target = target(shared, topic, node).await?;
    Ok(target.granted(node, provider))
}

/// The rank and role in which the node is trusted. `None` for a writer.
fn parse_provider(request: &SetTrust) -> ApiResult<Option<(Rank, Role)>> {
    let role = match (request.role.as_deref(), request.rank) {
        (Some("writer"), None) | (Some("writer" | "peer"), Some(u16::MAX)) => return Ok(None),
        (Some("writer"), Some(_)) => {
            let error = "a writer has no rank, because members do not ask it for history";
            return Err(ApiError::bad(
                error,
                "leave the rank out, or grant the role `peer`",
            ));
        }
        (Some(role), _) => role.parse().map_err(|_| {
            let error = format!("{role:?} is not a role that can be granted");
            ApiError::bad(error, "use `archive`, `replay`, `peer` or `writer`")
        })?,
        (None, _) => Role::Archive,
    };
    Ok(Some((request.rank.map_or(Rank::DEFAULT, Rank::new), role)))
}

async fn revoke_in(
    shared: &Shared,
    topic: &Topic,
    node: NodeId,
    query: &RevokeQuery,
) -> ApiResult<Distrusted> {
    let was_granted = topic.is_granted(node)?;
    let count = || -> osier::Result<u64> {
        let listed = topic
            .set_aside()?
            .into_iter()
            .find(|found| found.author == node);
        Ok(listed.map_or(0, |found| found.entries))
    };
    let set_aside_before = count()?;
    match query.after.as_deref() {
        None => topic.revoke(node).await?,
        Some("none") => topic.revoke_after(node, None).await?,
        Some(hash) => {
            let hash = hash.parse().map_err(invalid(by_platform(
                "`osier log TOPIC --json` shows hashes",
                "an entry's hash is 64 hex digits",
            )))?;
            topic.revoke_after(node, Some(hash)).await?
        }
    };
    let target = target(shared, topic, node).await?;
    let mut answer = target.revoked(node, was_granted);
    if let (Some(after), Some(text)) = (query.after.as_deref(), &mut answer.text)
        && node != topic.owner()
    {
        text.push_str(match after {
            "none" => " Where writing needs a grant, all of its entries are removed.",
            _ if count()? < set_aside_before => {
                " That entry counts now, and so do those that lead to it."
            }
            _ => " Where writing needs a grant, its later entries are set aside.",
        });
    }
    Ok(answer)
}

async fn target(shared: &Shared, topic: &Topic, node: NodeId) -> ApiResult<GrantTarget> {
    let reach = match shared.osier.space(topic.id()) {
        Ok(space) if space.shares_grants()? => GrantReach::Space(space.grant_scope(node).await?),
        Ok(_) => GrantReach::ListOnly,
        Err(osier::Error::NoSpace(_)) => GrantReach::Topic(topic.info().await?.writing),
        Err(error) => return Err(error.into()),
    };
    Ok(GrantTarget {
        name: topic.name().to_owned(),
        owner: topic.owner(),
        own_trust: own_trust(shared, topic, &reach, node)?,
        reach,
    })
}

/// This node's own rows for `node`, in every topic that the grant reaches.
fn own_trust(
    shared: &Shared,
    topic: &Topic,
    reach: &GrantReach,
    node: NodeId,
) -> osier::Result<Vec<OwnTrust>> {
    let mut topics = vec![topic.clone()];
    if let GrantReach::Space(scope) = reach {
        let tickets = scope.applied.iter().flat_map(SpaceTopic::ticket);
        // A topic that this node has not joined has no trust list here.
        topics.extend(tickets.flat_map(|ticket| shared.osier.topic(ticket.topic())));
    }
    let mut rows = Vec::new();
    for topic in topics {
        let mut list = topic.trust_list()?.into_iter();
        if let Some(row) = list.find(|row| row.node == node && row.source == "own") {
            rows.push(OwnTrust {
                topic: topic.id(),
                role: row.role,
            });
        }
    }
    Ok(rows)
}
