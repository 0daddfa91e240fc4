//! Which entries are live (`CMP-50`), and whether a gap may wait for one while the topic stays synced (`GOS-20`).
//!
//! An entry that is too large for gossip comes by a session, as history does. Applications must
//! still notify of it, and must not show a spinner for it.
//!
//! It owns since when this node is present, and the first entry that gossip has shown of each author, up to a limit.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Entry, EntryHash, Instant, NodeId, Seq, Timestamp, Verified};

use crate::limit;

#[derive(Debug)]
pub(crate) struct Live {
    presence: Presence,
    /// The first entry of each author that gossip has shown while this node was present. It tells
    /// new entries from old ones even if the author's clock is behind.
    first_heard: BTreeMap<NodeId, Seq>,
    /// When a large entry was last announced while the topic was synced.
    announced: Option<Instant>,
    /// Since when holes have waited for a quiet fetch.
    holes_deferred: Option<Instant>,
}

/// Whether this node is following the topic as it is written, and since when by the wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Presence {
    /// The topic has been opened, and has no verdict yet.
    Arriving(Timestamp),
    /// It is synced, or only catching up on what gossip has not delivered.
    Present(Timestamp),
    /// It has lost its links, has slept or has failed, and has not been synced since.
    Away,
}

impl Live {
    pub(super) const fn new(opened: Timestamp) -> Self {
        Self {
            presence: Presence::Arriving(opened),
            first_heard: BTreeMap::new(),
            announced: None,
            holes_deferred: None,
        }
    }

    /// Called whenever the verdict is "synced".
    pub(super) const fn on_synced(&mut self, wall: Timestamp) {
        self.presence = match self.presence {
            Presence::Arriving(since) | Presence::Present(since) => Presence::Present(since),
            Presence::Away => Presence::Present(wall),
        };
    }

    pub(super) fn on_away(&mut self) {
        self.presence = Presence::Away;
        self.first_heard.clear();
        self.announced = None;
    }

    /// Records that gossip has carried or announced an entry.
    pub(super) fn heard(&mut self, author: NodeId, seq: Seq) {
        let is_present = matches!(self.presence, Presence::Present(_));
        let has_room = self.first_heard.len() < limit::LIVE_AUTHORS_MAX;
        if let Some(first) = self.first_heard.get_mut(&author) {
            *first = seq.min(*first);
        } else if is_present && has_room {
            self.first_heard.insert(author, seq);
        }
    }

    /// The entries that were written while this node was following the topic.
    pub(super) fn among(
        &self,
        entries: &[Verified<Entry>],
        wall: Timestamp,
    ) -> BTreeSet<EntryHash> {
        let is_live = |entry: &&Verified<Entry>| {
            let time = entry.header().time();
            match self.presence {
                // History may be dated in the future.
                Presence::Arriving(since) => since < time && time <= wall,
                Presence::Present(since) => {
                    let first = self.first_heard.get(&entry.signer());
                    since < time || first.is_some_and(|first| *first <= entry.header().seq())
                }
                Presence::Away => false,
            }
        };
        let live = entries.iter().filter(is_live);
        live.map(|entry| entry.hash()).collect()
    }

    pub(super) const fn note_announcement(&mut self, now: Instant) {
        self.announced = Some(now);
    }

    /// Whether an announced entry explains a sign of loss that has waited since `deferred`.
    pub(super) fn explains(&self, deferred: Option<Instant>, now: Instant) -> bool {
        match deferred {
            Some(since) => now.since(since) < limit::QUIET_FETCH_MAX,
            None => self
                .announced
                .is_some_and(|at| now.since(at) < limit::ANNOUNCEMENT_EXPLAINS_FOR),
        }
    }

    pub(super) fn defer_holes(&mut self, now: Instant) {
        self.holes_deferred.get_or_insert(now);
    }

    pub(super) const fn end_deferral(&mut self) {
        self.holes_deferred = None;
    }

    pub(super) const fn holes_deferred(&self) -> Option<Instant> {
        self.holes_deferred
    }

    pub(super) fn assert_invariants(&self) {
        assert!(self.first_heard.len() <= limit::LIVE_AUTHORS_MAX);
        assert!(
            self.presence != Presence::Away || self.first_heard.is_empty(),
            "nothing is heard while away"
        );
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::Chain;

    use super::*;
    use crate::fixture::{OWNER, node};

    #[test]
    fn an_entry_with_an_old_date_is_live_only_if_gossip_has_shown_it() {
        let now = Timestamp::from_millis(9_000);
        let entries = [Chain::new(OWNER).at(1_000).next(b"late")];
        let mut live = Live::new(now);
        live.on_synced(now);
        assert!(live.among(&entries, now).is_empty());
        live.heard(node(OWNER), Seq::FIRST);
        assert_eq!(live.among(&entries, now).len(), 1);
        live.on_away();
        assert!(live.among(&entries, now).is_empty());
    }
}
