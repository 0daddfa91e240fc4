//! The events in which the relay stores group state (`GRP-1`).

use std::fmt;

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use super::{group::Flag, group_tag, kind, tag};
use crate::{
    event::{Event, EventDraft},
    key::{EventId, PublicKey},
    nip::nip01::Version,
    tag::Tag,
    time::Seconds,
};

/// A part of a group's state that changes independently of the others.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Slot {
    Metadata,
    Pins,
    Deleted,
    /// The branches that this one replaces.
    Base,
    /// For each flag, the request that last cleared it.
    Cleared,
    Member(PublicKey),
    /// By the hash of its code.
    Invite(Box<str>),
}

/// One version of a slot. Each slot has an address, so the index keeps only the newest.
#[derive(Debug)]
pub(super) struct Record<'e> {
    pub(super) group: &'e str,
    /// The name of its branch.
    pub(super) branch: &'e str,
    pub(super) slot: Slot,
    pub(super) version: Version,
    pub(super) value: &'e [Tag],
}

impl<'e> Record<'e> {
    pub(super) fn parse(event: &'e Event) -> Option<Self> {
        let [address, group, value @ ..] = event.tags() else {
            return None;
        };
        let (branch, slot) = address.value()?.strip_prefix(PREFIX)?.split_once('/')?;
        ((address.name(), group.name()) == ("d", "h")).then_some(Self {
            group: group.value()?,
            branch,
            slot: Slot::parse(slot)?,
            version: Version::of(event),
            value,
        })
    }

    /// Whether it holds metadata other than flags.
    pub(super) fn describes_group(&self) -> bool {
        let is_flag = |tag: &Tag| tag.name().parse::<Flag>().is_ok();
        self.slot == Slot::Metadata && !self.value.iter().all(is_flag)
    }
}

/// Whether the event has the form of a record, whichever relay key has signed it.
pub fn is_any_record(event: &Event) -> bool {
    event.kind() == kind::RECORD
        && event
            .values("d")
            .any(|address| address.starts_with("osier/group"))
}

pub(super) fn draft(
    group: &str,
    branch: &str,
    slot: &Slot,
    created_at: Seconds,
    value: Vec<Tag>,
) -> EventDraft {
    let address = tag("d", &[&format!("{PREFIX}{branch}/{slot}")]);
    EventDraft {
        created_at,
        kind: kind::RECORD,
        tags: [address, group_tag(group)]
            .into_iter()
            .chain(value)
            .collect(),
        content: String::new(),
    }
}

impl Slot {
    /// The invite that an event's `code` tag names.
    pub(super) fn invite(event: &Event) -> Option<Self> {
        let code = event.values("code").find(|code| !code.is_empty())?;
        Some(Self::Invite(HEXLOWER.encode(&Sha256::digest(code)).into()))
    }

    fn parse(text: &str) -> Option<Self> {
        match text.split_once('/').unwrap_or((text, "")) {
            ("metadata", "") => Some(Self::Metadata),
            ("pins", "") => Some(Self::Pins),
            ("deleted", "") => Some(Self::Deleted),
            ("base", "") => Some(Self::Base),
            ("cleared", "") => Some(Self::Cleared),
            ("member", key) => PublicKey::from_hex(key).map(Self::Member),
            ("invite", hash) => Some(Self::Invite(hash.into())),
            _ => None,
        }
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Metadata => f.write_str("metadata"),
            Self::Pins => f.write_str("pins"),
            Self::Deleted => f.write_str("deleted"),
            Self::Base => f.write_str("base"),
            Self::Cleared => f.write_str("cleared"),
            Self::Member(key) => write!(f, "member/{key}"),
            Self::Invite(hash) => write!(f, "invite/{hash}"),
        }
    }
}

/// A record that tells every node to remove events. It is not part of a group's state.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Removal {
    pub group: Box<str>,
    pub moderator: PublicKey,
    pub ids: Vec<EventId>,
}

impl Removal {
    /// The record of an accepted `delete-event`.
    pub(super) fn draft(group: &str, request: &Event, now: Seconds) -> EventDraft {
        let mut tags = vec![
            tag("d", &[&format!("{REMOVAL_PREFIX}{}", request.id())]),
            group_tag(group),
            tag("moderator", &[&request.pubkey().to_string()]),
        ];
        tags.extend(request.values("e").map(|id| tag("remove", &[id])));
        EventDraft {
            created_at: now,
            kind: kind::RECORD,
            tags,
            content: String::new(),
        }
    }

    pub(super) fn parse(event: &Event) -> Option<Self> {
        event.values("d").next()?.strip_prefix(REMOVAL_PREFIX)?;
        Some(Self {
            group: event.values("h").next()?.into(),
            moderator: event.values("moderator").find_map(PublicKey::from_hex)?,
            ids: event
                .values("remove")
                .filter_map(EventId::from_hex)
                .collect(),
        })
    }
}

pub(super) const REMOVAL_PREFIX: &str = "osier/group-removal/";
const PREFIX: &str = "osier/group/";
