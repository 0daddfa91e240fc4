//! Groups that other nodes host, as a node with groups off knows them (`GRP-213`).
//!
//! Such a node does not apply their rules, so it neither shows nor takes their events.

use std::{
    collections::BTreeSet,
    sync::{Arc, PoisonError, RwLock, RwLockReadGuard},
};

use super::{is_any_record, kind, read::named_groups, reposted_groups};
use crate::{
    event::Event,
    filter::Filter,
    reason::{Prefix, Reason},
};

/// Clones share the state.
#[derive(Debug, Clone, Default)]
pub struct HostedElsewhere(Arc<RwLock<Recorded>>);

#[derive(Debug, Default)]
struct Recorded {
    /// Also set by a record that names no group, such as that of the deciding node.
    is_any: bool,
    groups: BTreeSet<Box<str>>,
}

impl HostedElsewhere {
    /// Notes the event if it is a record. Any record counts, because they can arrive in any order.
    pub(crate) fn observe(&self, event: &Event) {
        if !is_any_record(event) {
            return;
        }
        let mut recorded = self.0.write().unwrap_or_else(PoisonError::into_inner);
        recorded.is_any = true;
        recorded.groups.extend(event.values("h").map(Box::from));
    }

    pub fn is_empty(&self) -> bool {
        !self.read().is_any
    }

    /// Whether the filter could match an event of these groups (`NOS-61`).
    pub(crate) fn may_hide(&self, filter: &Filter) -> bool {
        if self.is_empty() || filter.matches_nothing() {
            return false;
        }
        named_groups(filter).is_none_or(|named| named.iter().any(|id| self.has(id)))
    }

    pub(crate) fn hides(&self, event: &Event) -> bool {
        self.is_named_by(event) || is_any_record(event) && !self.is_empty()
    }

    /// Refuses a client's event that only a node with groups on can judge.
    pub(crate) fn check_write(&self, event: &Event) -> Result<(), Reason> {
        // It would hide the events of any group that it names.
        if is_any_record(event) {
            let sentence = "only a relay writes the records of groups";
            return Err(Reason::new(Prefix::Restricted, sentence));
        }
        if self.is_named_by(event) || reposted_groups(event).iter().any(|id| self.has(id)) {
            let sentence =
                "this node of the relay has groups turned off; use one that hosts the group";
            return Err(Reason::new(Prefix::Restricted, sentence));
        }
        Ok(())
    }

    pub(crate) fn is_named_by(&self, event: &Event) -> bool {
        let is_list = kind::is_list(event.kind());
        let mut named = event.values(if is_list { "d" } else { "h" });
        named.any(|id| self.has(id))
    }

    fn has(&self, id: &str) -> bool {
        self.read().groups.contains(id)
    }

    fn read(&self) -> RwLockReadGuard<'_, Recorded> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }
}
