//! Moderating the Nostr relay.

use std::fmt::Display;

use axum::{Json, extract::State, http::StatusCode};
use osier_api::{
    Moderated, ModerationLog, ModerationLogQuery, ModerationRecord, ModerationRequest,
    ModerationRules, Reported, Reports, SharedIn, Unfollowed, hex,
};
use osier_http::{ApiError, ApiResult, Body, Params};
use osier_relay::{
    Decision, Moderator, RelayError,
    moderation::{Action, Category, Subject, Verb},
};

use super::nostr::service;
use crate::http::server::Shared;

/// Subjects per request, which is one transaction. Over it: refused.
const SUBJECTS_MAX: usize = 10_000;
const LOG_PAGE_RECORDS: usize = 100;
const PREVIEW_CHARS_MAX: usize = 500;

/// Takes a moderation action, and shares it with the nodes that follow this one.
#[utoipa::path(post, path = "/v1/moderation", tag = "moderation",
    request_body = ModerationRequest, responses((status = 200, body = Moderated)))]
pub(crate) async fn act(
    State(shared): State<Shared>,
    Body(request): Body<ModerationRequest>,
) -> ApiResult<Json<Moderated>> {
    let _writing = shared.common.writes.read().await;
    let nostr = service(&shared)?;
    let moderator = nostr.moderator();
    let actions = tokio::task::block_in_place(|| parse(&moderator, &request))?;
    for action in &actions {
        if let (Verb::Follow, Subject::Node(node)) = (action.verb(), action.subject()) {
            shared.osier.refuse_mistyped(node).await?;
        }
    }
    let target = if request.local == Some(true) {
        None
    } else {
        Some(
            nostr
                .relay_target()
                .map_err(|error| invalid(error.paragraph()))?,
        )
    };
    let may_remove = actions.iter().any(|action| {
        action.verb() == Verb::Remove || action.subject().category() == Category::Node
    });

    let acted = match moderator.act(actions, None, target).await {
        Ok(acted) => acted,
        Err(error @ (RelayError::OwnKey | RelayError::LastRecords)) => return Err(invalid(error)),
        Err(error) => return Err(failed(error)),
    };
    // An offline command has no background task to leave this to.
    if may_remove {
        moderator.erase().map_err(failed)?;
    }
    let topics = acted.topics.into_iter().map(|(topic, error)| SharedIn {
        topic: hex(topic),
        error,
    });
    Ok(Json(Moderated {
        records: acted.decisions.iter().map(record).collect(),
        removed: acted.removed,
        topics: topics.collect(),
    }))
}

/// The bans, allows and followed nodes in force.
#[utoipa::path(get, path = "/v1/moderation", tag = "moderation",
    responses((status = 200, body = ModerationRules)))]
pub(crate) async fn rules(State(shared): State<Shared>) -> ApiResult<Json<ModerationRules>> {
    read(&shared, read_rules).await
}

/// Every action of this node and of the nodes it follows, 100 per page.
#[utoipa::path(get, path = "/v1/moderation/log", tag = "moderation",
    params(ModerationLogQuery), responses((status = 200, body = ModerationLog)))]
pub(crate) async fn log(
    State(shared): State<Shared>,
    Params(query): Params<ModerationLogQuery>,
) -> ApiResult<Json<ModerationLog>> {
    read(&shared, move |moderator| {
        read_log(moderator, query.after.as_deref())
    })
    .await
}

/// Events and keys with open reports (kind 1984).
#[utoipa::path(get, path = "/v1/moderation/reports", tag = "moderation",
    responses((status = 200, body = Reports)))]
pub(crate) async fn reports(State(shared): State<Shared>) -> ApiResult<Json<Reports>> {
    read(&shared, read_reports).await
}

/// Reads the event index on a thread that may block.
async fn read<T: Send + 'static>(
    shared: &Shared,
    read: impl FnOnce(&Moderator) -> ApiResult<T> + Send + 'static,
) -> ApiResult<Json<T>> {
    let moderator = service(shared)?.moderator();
    let task = tokio::task::spawn_blocking(move || read(&moderator));
    Ok(Json(task.await.map_err(failed)??))
}

fn read_rules(moderator: &Moderator) -> ApiResult<ModerationRules> {
    let view = moderator.view().map_err(failed)?;
    let mut rules = Vec::new();
    for category in [
        Category::Node,
        Category::Kind,
        Category::Address,
        Category::Key,
    ] {
        rules.extend(view.rules(category).map_err(failed)?.iter().map(record));
    }
    let unfollowed = view.unfollowed().map_err(failed)?.into_iter();
    let unfollowed = unfollowed.map(|(node, records)| Unfollowed {
        node: hex(node),
        records,
    });
    Ok(ModerationRules {
        rules,
        unfollowed: unfollowed.collect(),
    })
}

fn read_log(moderator: &Moderator, after: Option<&str>) -> ApiResult<ModerationLog> {
    let after = after.map(str::parse).transpose().map_err(invalid)?;
    let view = moderator.view().map_err(failed)?;
    let mut page = view
        .moderation_log(after, LOG_PAGE_RECORDS + 1)
        .map_err(failed)?;
    let has_more = page.len() > LOG_PAGE_RECORDS;
    page.truncate(LOG_PAGE_RECORDS);
    let next = match page.last() {
        Some(last) if has_more => Some(last.cursor().to_string()),
        _ => None,
    };
    Ok(ModerationLog {
        records: page.iter().map(record).collect(),
        next,
    })
}

fn read_reports(moderator: &Moderator) -> ApiResult<Reports> {
    let view = moderator.view().map_err(failed)?;
    let found = view.reports().map_err(failed)?;
    let preview = |text: &str| text.chars().take(PREVIEW_CHARS_MAX).collect();
    let reports = found.open.into_iter().map(|report| {
        let (author, content) = match &report.event {
            Some(event) => (hex(event.pubkey()), event.content()),
            None => (hex(report.subject), ""),
        };
        Reported {
            subject_type: report.subject.category().to_string(),
            subject: hex(report.subject),
            author,
            content: preview(content),
            reporters: report.reporters.len() as u64,
            labels: report.types.into_iter().collect(),
            comment: preview(report.newest.content()),
        }
    });
    Ok(Reports {
        reports: reports.collect(),
        truncated: found.is_truncated,
    })
}

fn parse(moderator: &Moderator, request: &ModerationRequest) -> ApiResult<Vec<Action>> {
    let verbs = "`action` must be remove, ban, allow, dismiss, follow or clear";
    let verb = request.action.parse().map_err(|_| invalid(verbs))?;
    let types = "`type` must be event, key, kind, address or node";
    let category = request.subject_type.parse().map_err(|_| invalid(types))?;
    if !(1..=SUBJECTS_MAX).contains(&request.subjects.len()) {
        return Err(invalid(format!("give 1 to {SUBJECTS_MAX} subjects")));
    }
    let reason = request.reason.as_deref().unwrap_or_default();
    let action = |text| {
        Ok::<_, RelayError>(Action::new(
            verb,
            moderator.subject(category, text)?,
            reason,
        )?)
    };
    request
        .subjects
        .iter()
        .map(|text| action(text).map_err(invalid))
        .collect()
}

fn record(Decision { node, record }: &Decision) -> ModerationRecord {
    let subject = record.action.subject();
    ModerationRecord {
        time_ms: record.time_ms,
        node: hex(node),
        by: record.by.map(hex),
        action: record.action.verb().to_string(),
        subject_type: subject.category().to_string(),
        subject: subject.to_string(),
        reason: record.action.reason().to_owned(),
    }
}

fn invalid(error: impl Display) -> ApiError {
    ApiError::bad(error.to_string(), "nothing was changed")
}

fn failed(error: impl Display) -> ApiError {
    let hint = "try again: repeating an action is harmless";
    ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string(), hint)
}
