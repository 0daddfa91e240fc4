//! A light node loses no write, ends with what its archives have, and keeps little (`LGT-1`).

use std::collections::BTreeSet;

use osier_core::{EntryHash, Kind, Role, TopicId};
use osier_session::{Lsn, is_message};

use super::{exemption::Exemption, liveness::Core};
use crate::{disk::read_log, event::NodeIndex, world::World};

impl World {
    pub(crate) fn is_cache(&self, node: NodeIndex, topic: TopicId) -> bool {
        let node = &self.nodes[node];
        node.spec.light.is_some()
            && node
                .storage
                .store
                .is_cache(topic)
                .expect("memory can be read")
    }

    /// Forgets the entries that have left a light node's log or moved in it. An acknowledged one may
    /// leave only if an archive has stored it.
    pub(crate) fn note_evictions(&mut self, node: NodeIndex, topic: TopicId) {
        let view = self.nodes[node].storage.view(topic);
        let is_cache = self.is_cache(node, topic);
        let was_cache = self.checks.caches.remove(&(node, topic));
        if is_cache {
            self.checks.caches.insert((node, topic));
        } else if !was_cache {
            return;
        }
        let holdings = self.checks.holdings.entry((node, topic)).or_default();
        holdings.floor = view.summary().coverage.floor();
        let mut gone = Vec::new();
        holdings.at.retain(|hash, _| {
            let place = view.place(hash).expect("memory can be read");
            if place.is_none() {
                gone.push(*hash);
            }
            // One that an earlier commit has moved, because it gained text, is not reported again.
            place.is_some_and(|place| place <= holdings.last)
        });
        holdings.evicted.extend(&gone);
        if let Some(watch) = self.checks.watches.get_mut(&(node, topic)) {
            // A fork is found again when its entries return.
            watch.forked.clear();
        }
        if is_cache {
            self.check_evicted(node, topic, &gone);
        }
        for hash in gone {
            let acknowledged = self.checks.acknowledged.entry((node, topic)).or_default();
            let is_archive =
                |holder: NodeIndex| holder == 0 || self.nodes[holder].spec.role == Role::Archive;
            if acknowledged.remove(&hash)
                && is_cache
                && !self.checks.truth.holders(&hash).any(is_archive)
            {
                self.fail(format!(
                    "n{node} evicts its own {hash:?}, which no archive has stored"
                ));
            }
        }
    }

    /// Says how a cache differs from the first node's history, once that has settled.
    pub(crate) fn wrong_cache(&self, core: &Core) -> Option<String> {
        let topic = self.topic(core.topic);
        let mut caches = core
            .nodes
            .iter()
            .filter(|node| self.is_cache(**node, topic));
        caches.find_map(|node| self.cache_difference(*node, core.nodes[0], core.topic))
    }

    /// For a story that has come to rest.
    pub fn check_cache(&mut self, node: NodeIndex, archive: NodeIndex, topic: usize) {
        if let Some(what) = self.cache_difference(node, archive, topic) {
            self.fail(what);
        }
    }

    fn cache_difference(
        &self,
        node: NodeIndex,
        archive: NodeIndex,
        topic: usize,
    ) -> Option<String> {
        let floor = self.view(node, topic).summary().coverage.floor();
        let cached = read_log(&*self.view(node, topic), Lsn::START);
        let history = read_log(&*self.view(archive, topic), Lsn::START);
        let mut extra: BTreeSet<EntryHash> = cached.values().map(|entry| entry.hash()).collect();
        for entry in history.values() {
            let is_needed = floor.is_none_or(|floor| {
                entry.order_key() >= floor && entry.header().kind() != Kind::CONTROL
            });
            if !extra.remove(&entry.hash()) && is_needed {
                return Some(format!("the cache of n{node} lacks {:?}", entry.hash()));
            }
        }
        let me = self.node_id(node);
        let of_others = || {
            cached
                .values()
                .filter(|entry| entry.signer() != me && is_message(entry))
        };
        if let Some(entry) = of_others().find(|entry| extra.contains(&entry.hash())) {
            return Some(format!(
                "the cache of n{node} has {:?}, which does not count",
                entry.hash()
            ));
        }
        // Twice its size for the oldest millisecond, and a quarter until it is trimmed.
        let past = of_others()
            .filter(|entry| entry.header().time() <= self.wall(node))
            .count() as u64;
        let has_steady_clock = self.knobs.wall_jumps == 0 && self.knobs.wall_skew_s == 0;
        let is_too_large = past > self.nodes[node].spec.retained * 9 / 4
            && (has_steady_clock || !self.checks.excuses(Exemption::CacheWithWrongClock));
        is_too_large.then(|| format!("the cache of n{node} has {past} messages"))
    }
}
