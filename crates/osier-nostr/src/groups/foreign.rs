//! Groups that were recorded under another relay key (`NOS-61`).
//!
//! This node cannot read their rules, so it hides their events from everybody. The usual cause is a
//! node that joined or was restored without the relay's key.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Groups, kind,
    read::named_groups,
    record::{Record, Slot},
};
use crate::{
    event::Event,
    filter::Filter,
    key::{EventId, PublicKey},
};

/// The stored metadata records of other keys, by group. Every group has one, so the other slots
/// need no memory.
pub(super) type ForeignRecords = BTreeMap<Box<str>, BTreeMap<EventId, PublicKey>>;

impl Groups {
    /// Whether the filter could match events of a group that only another key has recorded.
    pub fn may_hide(&self, filter: &Filter) -> bool {
        let state = self.read();
        if state.foreign.is_empty() || filter.matches_nothing() {
            return false;
        }
        // A group that was moved here has records of both keys, and is served.
        let is_unknown = |id: &str| !state.groups.contains_key(id);
        match named_groups(filter) {
            Some(ids) => ids
                .iter()
                .any(|id| state.foreign.contains_key(id) && is_unknown(id)),
            None => state.foreign.keys().any(|id| is_unknown(id)),
        }
    }

    /// The keys that recorded those groups.
    pub fn foreign_keys(&self) -> BTreeSet<PublicKey> {
        let state = self.read();
        let mut keys = BTreeSet::new();
        for (id, records) in &state.foreign {
            if !state.groups.contains_key(id) {
                keys.extend(records.values());
            }
        }
        keys
    }

    /// Notes that an event has left the index. An operator gives up foreign groups by removing
    /// their records. The state of the relay's own groups is not affected.
    pub fn forget(&self, event: &Event) {
        let Some(id) = self.foreign_group(event) else {
            return;
        };
        let mut state = self.write();
        if let Some(records) = state.foreign.get_mut(id) {
            records.remove(&event.id());
            if records.is_empty() {
                state.foreign.remove(id);
            }
        }
    }

    pub(super) fn observe_foreign(&self, event: &Event) {
        if let Some(id) = self.foreign_group(event) {
            let mut state = self.write();
            let records = state.foreign.entry(id.into()).or_default();
            records.insert(event.id(), event.pubkey());
        }
    }

    fn foreign_group<'e>(&self, event: &'e Event) -> Option<&'e str> {
        if event.kind() != kind::RECORD || event.pubkey() == self.relay() {
            return None;
        }
        let record = Record::parse(event)?;
        (record.slot == Slot::Metadata).then_some(record.group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    const OWN: u8 = 1;
    const OTHER: u8 = 2;

    fn record(signer: u8, group: &str) -> Event {
        let address = format!("osier/group/{group}/metadata");
        testing::event(signer, 1, 30_078, &[&["d", &address], &["h", group]], "")
    }

    fn hides(groups: &Groups, filter: &str) -> bool {
        groups.may_hide(&Filter::parse(filter).unwrap())
    }

    /// NOS-61.
    #[test]
    fn only_filters_that_can_reach_a_foreign_group_are_affected() {
        let groups = Groups::new(testing::pubkey(OWN));
        groups.observe(&record(OWN, "ours"));
        groups.observe(&testing::event(
            OTHER,
            1,
            30_078,
            &[&["d", "app"], &["h", "x"]],
            "",
        ));
        assert!(!hides(&groups, "{}"));
        groups.observe(&record(OTHER, "theirs"));
        assert_eq!(groups.foreign_keys(), [testing::pubkey(OTHER)].into());
        for (filter, is_affected) in [
            ("{}", true),
            (r#"{"kinds":[9]}"#, true),
            (r##"{"#h":["ours","theirs"]}"##, true),
            (r##"{"kinds":[39000],"#d":["theirs"]}"##, true),
            (r##"{"#h":["ours","absent"]}"##, false),
            (r##"{"kinds":[39000],"#d":["ours"]}"##, false),
            (r#"{"kinds":[]}"#, false),
        ] {
            assert_eq!(hides(&groups, filter), is_affected, "{filter}");
        }
    }

    /// NOS-61.
    #[test]
    fn a_group_is_no_longer_foreign_once_it_is_moved_here_or_removed() {
        let groups = Groups::new(testing::pubkey(OWN));
        groups.observe(&record(OTHER, "moved"));
        groups.observe(&record(OTHER, "removed"));
        groups.observe(&record(OWN, "moved"));
        assert!(hides(&groups, "{}"));
        groups.forget(&record(OTHER, "removed"));
        assert!(!hides(&groups, "{}"));
        assert!(groups.foreign_keys().is_empty());
    }
}
