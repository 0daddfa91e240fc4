//! "Complete" against the global history: what is on the disks of all honest archives, whoever
//! vouches for it. Two bounds hold.
//!
//! - Under every rule: all that any archive held long enough for the others to know of it, reachable
//!   or not. Nobody can know what an archive wrote just before it left, or behind a broken link.
//! - Under `storage-first`, whatever the network does: all that a trusted archive held when the
//!   application began to wait, unless the application was told that this archive does not answer.

use std::collections::BTreeMap;

use osier_core::{NodeId, OrderKey, TopicId};
use osier_engine::SyncEvent;
use osier_proto::Lsn;

use super::{Checks, Vouch};
use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
    node::NodeSpec,
};

/// When nothing else goes wrong, all that an archive has taken is known to the others after so long.
const KNOWN_AFTER: Time = 20 * SEC;

/// A node, a topic, and up to where its application has been shown the log.
type Shown = (NodeIndex, TopicId, Lsn);

/// What is known of all archives together.
#[derive(Debug, Default)]
pub(crate) struct History {
    /// Honest archives, and the owner, with the times at which each started and stopped.
    archives: BTreeMap<NodeIndex, Vec<(Time, Option<Time>)>>,
    /// How long each archive's log was when.
    grown: BTreeMap<(NodeIndex, TopicId), Vec<(Time, usize)>>,
    /// When a second node started: what the owner held before, everybody has to have.
    met: Option<Time>,
    /// When messages first went astray.
    troubled: Option<Time>,
}

impl History {
    /// With gossip that loses messages they go astray from the start.
    pub(super) fn new(is_lossy: bool) -> Self {
        Self {
            troubled: is_lossy.then_some(0),
            ..Self::default()
        }
    }

    pub(super) fn add_node(&mut self, node: NodeIndex, spec: &NodeSpec) {
        let is_archive = spec.role == osier_core::Role::Archive || node == 0;
        if is_archive && spec.lie.is_none() && !spec.outsider {
            self.archives.insert(node, Vec::new());
        }
    }

    pub(super) fn started(&mut self, now: Time, node: NodeIndex) {
        if node > 0 {
            self.met.get_or_insert(now);
        }
        if let Some(lives) = self.archives.get_mut(&node) {
            lives.push((now, None));
        }
    }

    pub(super) fn stopped(&mut self, now: Time, node: NodeIndex) {
        let lives = self.archives.get_mut(&node);
        if let Some((_, end)) = lives.and_then(|lives| lives.last_mut()) {
            *end = Some(now);
        }
    }

    pub(super) fn wiped(&mut self, node: NodeIndex) {
        self.grown.retain(|(of, _), _| *of != node);
    }

    pub(super) fn grows(&mut self, now: Time, node: NodeIndex, topic: TopicId, len: usize) {
        if self.archives.contains_key(&node) {
            let grown = self.grown.entry((node, topic)).or_default();
            grown.push((now, len));
        }
    }

    /// Up to when the others know what an archive holds.
    fn known_until(&self, now: Time, lives: &[(Time, Option<Time>)]) -> Time {
        let seen = |(start, end): &(Time, Option<Time>)| {
            let end = end.unwrap_or(now);
            (end - start >= KNOWN_AFTER).then(|| end - KNOWN_AFTER)
        };
        let known = lives.iter().rev().find_map(seen).unwrap_or(0);
        known.min(self.troubled.unwrap_or(Time::MAX))
    }

    /// How long an archive's log was just before a time.
    fn len_at(&self, archive: NodeIndex, topic: TopicId, time: Time) -> usize {
        let grown = self.grown.get(&(archive, topic)).into_iter().flatten();
        let last = grown.take_while(|(at, _)| *at < time).last();
        last.map_or(0, |(_, len)| *len)
    }
}

impl Checks {
    /// Messages go astray from now on.
    pub(crate) fn is_troubled(&mut self, now: Time) {
        self.history.troubled.get_or_insert(now);
    }

    /// What a node lacks of the global history. Where somebody lies, nobody can know.
    pub(super) fn lacks_history(
        &self,
        now: Time,
        node: NodeIndex,
        topic: TopicId,
        upto: Lsn,
    ) -> Option<String> {
        if self.lies.iter().any(Option::is_some) {
            return None;
        }
        let met = self.history.met.unwrap_or(now);
        self.history.archives.iter().find_map(|(archive, lives)| {
            let known = self.history.known_until(now, lives).max(met);
            self.lacks_as_of(known, *archive, (node, topic, upto))
        })
    }

    /// What a node lacks of a trusted archive of which its application has heard nothing bad.
    pub(crate) fn lacks_reachable(
        &self,
        (archive, id): (NodeIndex, NodeId),
        (node, topic, upto): Shown,
    ) -> Option<String> {
        let mut waits_since = None;
        let told = self.told.iter().rev();
        for (at, .., event) in told.filter(|it| (it.1, it.2) == (node, topic)) {
            match event {
                SyncEvent::HistorySyncDegraded { provider, .. }
                | SyncEvent::ProviderDown { provider }
                    if *provider == id =>
                {
                    return None;
                }
                SyncEvent::Behind { .. } => waits_since = waits_since.or(Some(*at)),
                SyncEvent::State(_) => {
                    let since = waits_since.unwrap_or(*at);
                    return self.lacks_as_of(since, archive, (node, topic, upto));
                }
                _ => {}
            }
        }
        None
    }

    fn lacks_as_of(&self, time: Time, archive: NodeIndex, shown: Shown) -> Option<String> {
        let (node, topic, upto) = shown;
        let vouch = Vouch {
            provider: archive,
            topic,
            life_of_disk: self.disks[archive],
            len: self.history.len_at(archive, topic, time),
            floor: None,
        };
        self.lacks_of(&vouch, node, OrderKey::MIN, Some(upto))
    }
}
