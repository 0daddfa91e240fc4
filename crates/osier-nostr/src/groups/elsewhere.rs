//! Groups that other nodes host, as a node with groups off knows them (`GRP-213`).
//!
//! Such a node does not apply their rules, so it shows its clients none of their events.

use std::{
    collections::BTreeSet,
    sync::{Arc, PoisonError, RwLock, RwLockReadGuard},
};

use super::{kind, read::named_groups, record::Record};
use crate::{event::Event, filter::Filter};

/// The ids of the groups that have a record. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct HostedElsewhere(Arc<RwLock<BTreeSet<Box<str>>>>);

impl HostedElsewhere {
    /// Notes the group if the event is a record. Any slot counts, because records can arrive in any order.
    pub fn observe(&self, event: &Event) {
        if event.kind() != kind::RECORD {
            return;
        }
        if let Some(record) = Record::parse(event) {
            let mut ids = self.0.write().unwrap_or_else(PoisonError::into_inner);
            ids.insert(record.group.into());
        }
    }

    pub fn is_empty(&self) -> bool {
        self.ids().is_empty()
    }

    /// Whether the filter could match an event of these groups (`NOS-61`).
    pub fn may_hide(&self, filter: &Filter) -> bool {
        let ids = self.ids();
        if ids.is_empty() || filter.matches_nothing() {
            return false;
        }
        named_groups(filter).is_none_or(|named| named.iter().any(|id| ids.contains(id)))
    }

    pub(crate) fn hides(&self, event: &Event) -> bool {
        let is_list = kind::is_list(event.kind());
        let mut named = event.values(if is_list { "d" } else { "h" });
        named.any(|id| self.ids().contains(id))
    }

    fn ids(&self) -> RwLockReadGuard<'_, BTreeSet<Box<str>>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }
}

/// It is state, and no part of the settings that are compared.
impl PartialEq for HostedElsewhere {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for HostedElsewhere {}
