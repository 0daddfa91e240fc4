//! Which node decides changes to groups (`GRP-7`).

use data_encoding::HEXLOWER;
use osier_core::NodeId;

use super::{Groups, group_tag, kind, tag};
use crate::{
    event::{Event, EventDraft},
    time::Seconds,
};

/// A node's claim to the role. The greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Term {
    number: u64,
    pub(super) node: NodeId,
}

impl Groups {
    /// The deciding node. The first that is asked for a change takes the role.
    pub fn decider(&self) -> Option<NodeId> {
        self.read().term.map(|term| term.node)
    }

    /// The record that moves the role to `node`.
    pub fn take_over(&self, node: NodeId, now: Seconds) -> EventDraft {
        Term::after(self.read().term, node).draft(now)
    }
}

impl Term {
    pub(super) fn after(last: Option<Self>, node: NodeId) -> Self {
        let number = last.map_or(0, |term| term.number).saturating_add(1);
        Self { number, node }
    }

    /// The `h` tag names no group. It keeps the record from clients, and on the disk.
    pub(super) fn draft(self, now: Seconds) -> EventDraft {
        EventDraft {
            created_at: now,
            kind: kind::RECORD,
            tags: vec![tag("d", &[&self.address()]), group_tag("")],
            content: String::new(),
        }
    }

    pub(super) fn address(self) -> String {
        let node = HEXLOWER.encode(self.node.as_bytes());
        format!("{PREFIX}{}/{node}", self.number)
    }

    pub(super) fn parse(record: &Event) -> Option<Self> {
        let address = record.values("d").next()?.strip_prefix(PREFIX)?;
        let (number, node) = address.split_once('/')?;
        let node = HEXLOWER.decode(node.as_bytes()).ok()?.try_into().ok()?;
        Some(Self {
            number: number.parse().ok()?,
            node: NodeId::from_bytes(node),
        })
    }
}

const PREFIX: &str = "osier/group-decider/";
