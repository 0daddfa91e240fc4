//! The requests that the deciding node has accepted. No others are served (`GRP-206`).

use std::collections::BTreeSet;

use super::{branch::short_id, group_tag, kind, limit, record::REMOVAL_PREFIX, tag};
use crate::{
    event::{Event, EventDraft},
    key::EventId,
    time::Seconds,
};

/// The record of one accepted request.
#[derive(Debug)]
pub(super) struct Acceptance<'e> {
    pub(super) group: &'e str,
    request: EventId,
    at: Seconds,
}

impl<'e> Acceptance<'e> {
    pub(super) fn draft(group: &str, request: &Event, now: Seconds) -> EventDraft {
        let address = tag("d", &[&format!("{PREFIX}{}", request.id())]);
        EventDraft {
            created_at: now,
            kind: kind::RECORD,
            tags: vec![address, group_tag(group)],
            content: String::new(),
        }
    }

    /// The record of a removal counts too: older releases wrote no other for it.
    pub(super) fn parse(event: &'e Event) -> Option<Self> {
        let address = event.values("d").next()?;
        let id = address
            .strip_prefix(PREFIX)
            .or(address.strip_prefix(REMOVAL_PREFIX))?;
        Some(Self {
            group: event.values("h").next()?,
            request: EventId::from_hex(id)?,
            at: event.created_at(),
        })
    }
}

/// The newest [`limit::ACCEPTED_MAX`] of one group.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Accepted {
    ids: BTreeSet<u128>,
    by_time: BTreeSet<(Seconds, u128)>,
}

impl Accepted {
    pub(super) fn insert(&mut self, acceptance: &Acceptance<'_>) {
        let id = short_id(&acceptance.request);
        self.ids.insert(id);
        self.by_time.insert((acceptance.at, id));
        if self.by_time.len() > limit::ACCEPTED_MAX
            && let Some((_, oldest)) = self.by_time.pop_first()
        {
            self.ids.remove(&oldest);
        }
    }

    pub(super) fn contains(&self, request: &Event) -> bool {
        self.ids.contains(&short_id(&request.id()))
    }
}

const PREFIX: &str = "osier/group-accepted/";
