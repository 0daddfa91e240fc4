//! The members, devices, invites, topics and archives that a request names in a roster.

use std::fmt::Display;

use osier::{
    IssuedToken, LinkKey, MemberId, NodeId, Osier, Roster, RosterTopic, Space, SpaceLink, TokenId,
    TopicId, TopicLabel,
};

use super::{PREFIX_DIGITS_MIN, among};
use crate::{
    advice::by_platform,
    error::{ApiError, ApiResult},
};

/// The digits of a whole id.
const ID_DIGITS: usize = 64;

/// A member goes by its own id, and by that of each of its devices.
pub(crate) fn member(roster: &Roster, named: &str) -> ApiResult<MemberId> {
    let ids = roster.members.iter().flat_map(|member| {
        let devices = member.devices.iter().map(NodeId::to_string);
        devices
            .chain([member.id.to_string()])
            .map(|id| (id, member.id))
    });
    by_prefix("member", ids, named)
}

/// Likewise, among all that the space has ever had.
pub(crate) fn author(space: &Space, named: &str) -> ApiResult<MemberId> {
    let devices = space.all_devices()?.into_iter();
    by_prefix(
        "member",
        devices.map(|(device, member)| (device.to_string(), member)),
        named,
    )
}

pub(crate) fn own_device(roster: &Roster, named: &str) -> ApiResult<NodeId> {
    let me = roster
        .members
        .iter()
        .filter(|member| Some(member.id) == roster.me);
    let devices = me.flat_map(|member| member.devices.iter().copied());
    by_prefix("device of this member", devices.map(with_text), named)
}

pub(crate) fn invite(roster: &Roster, named: &str) -> ApiResult<LinkKey> {
    let key = named
        .parse()
        .ok()
        .map(|link: SpaceLink| link.key().to_string());
    let keys = roster.invites.iter().map(|invite| with_text(invite.key));
    by_prefix("open invite", keys, key.as_deref().unwrap_or(named))
}

pub(crate) fn archive(roster: &Roster, named: &str) -> ApiResult<NodeId> {
    by_prefix(
        "archive",
        roster.archives.iter().copied().map(with_text),
        named,
    )
}

pub(crate) fn topic(roster: &Roster, named: &str) -> ApiResult<TopicId> {
    among(
        &roster.topics.iter().map(label_of).collect::<Vec<_>>(),
        named,
    )
}

/// Likewise, or else among the removed topics that this node has kept. A whole id needs neither.
pub(crate) fn topic_ever(osier: &Osier, space: &Space, named: &str) -> ApiResult<TopicId> {
    let roster = space.roster()?;
    if let Ok(id) = named.parse() {
        return Ok(id);
    }
    let mut labels: Vec<TopicLabel> = roster.topics.iter().map(label_of).collect();
    for topic in osier.topics()? {
        let is_removed = labels.iter().all(|label| label.id != topic.id());
        if is_removed && topic.id() != space.id() && topic.closed_space_id() == Some(space.id()) {
            labels.push(TopicLabel {
                id: topic.id(),
                name: topic.name().to_owned(),
                owned: false,
                yields: false,
            });
        }
    }
    among(&labels, named)
}

fn label_of(topic: &RosterTopic) -> TopicLabel {
    TopicLabel {
        id: topic.id,
        name: topic.name.clone(),
        owned: false,
        yields: false,
    }
}

pub(crate) fn set_aside(
    roster: &Roster,
    topic: TopicId,
    named: &str,
) -> ApiResult<osier::SetAside> {
    let in_topic = roster
        .set_aside
        .iter()
        .enumerate()
        .filter(|(_, listed)| listed.topic == topic);
    let at = by_prefix(
        "device with messages set aside",
        in_topic.map(|(at, listed)| (listed.device.to_string(), at)),
        named,
    )?;
    Ok(roster.set_aside[at].clone())
}

/// A whole id needs no record, because release 0.3.0 kept none of its tokens.
pub(crate) fn token(issued: &[IssuedToken], named: &str) -> ApiResult<TokenId> {
    if let Ok(id) = named.parse() {
        return Ok(id);
    }
    by_prefix(
        "server token",
        issued.iter().map(|token| with_text(token.id)),
        named,
    )
    .map_err(|error| error.with_hint("`osier space tokens` lists the ids"))
}

fn with_text<Id: Display>(id: Id) -> (String, Id) {
    (id.to_string(), id)
}

fn by_prefix<Id: Copy + Ord + Display>(
    what: &str,
    ids: impl Iterator<Item = (String, Id)>,
    named: &str,
) -> ApiResult<Id> {
    let list = by_platform(
        "`osier space members SPACE` lists the ids",
        "the roster lists the ids",
    );
    let prefix = named.trim().to_ascii_lowercase();
    let is_hex = prefix.bytes().all(|digit| digit.is_ascii_hexdigit());
    if !is_hex || !(PREFIX_DIGITS_MIN..=ID_DIGITS).contains(&prefix.len()) {
        // The text is not repeated, because it may be a link that was pasted in the wrong place.
        let error = format!(
            "cannot tell which {what} is meant: an id has {PREFIX_DIGITS_MIN} to {ID_DIGITS} hex digits"
        );
        return Err(ApiError::bad(error, list));
    }
    let matching = ids.filter(|(text, _)| text.starts_with(&prefix));
    let mut found: Vec<Id> = matching.map(|(_, id)| id).collect();
    found.sort_unstable();
    found.dedup();
    match found[..] {
        [id] => Ok(id),
        [] => Err(ApiError::not_found(
            format!("there is no {what} with the id {prefix}, or not any more"),
            list,
        )),
        _ => {
            let ids: Vec<String> = found.iter().map(Id::to_string).collect();
            let hint = format!("use a longer start of one id: {}", ids.join(", "));
            Err(ApiError::bad(
                format!("{prefix} names more than one {what}"),
                hint,
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse;

    use super::*;

    #[test]
    fn a_prefix_names_exactly_one() {
        let find = |named| {
            let ids = [("abcd01", 1), ("abcd02", 2), ("ffff01", 2), ("ffff02", 2)];
            let ids = ids.into_iter().map(|(text, id)| (text.to_owned(), id));
            by_prefix("member", ids, named).map_err(|error| error.into_response().status().as_u16())
        };
        assert_eq!(find("ABCD01"), Ok(1));
        assert_eq!(find("ffff"), Ok(2));
        assert_eq!(find("abcd"), Err(400));
        assert_eq!(find("fff"), Err(400));
        assert_eq!(find("1234"), Err(404));
    }
}
