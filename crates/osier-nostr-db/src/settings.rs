//! Index settings. Changing any but the last three rebuilds the index.

use std::collections::BTreeSet;

use osier_core::TopicId;
use osier_nostr::{
    Filter,
    nip::{nip17::Gate, nip42::RelayUrls, nip45::HllRule},
};

use crate::limit;

pub const CACHE_BYTES_DEFAULT: usize = 64 * 1024 * 1024;

#[derive(Debug, Clone)]
pub struct Settings {
    /// The URLs that vanish requests may name. Must be equal on all nodes of a topic.
    pub urls: RelayUrls,
    /// Must equal the gate of every viewer passed to a query.
    pub gate: Gate,
    pub hll_rule: HllRule,
    /// See [`osier_nostr::Settings::newest_s`].
    pub newest_s: u64,
    /// The topics to index; `None` for all.
    pub topics: Option<BTreeSet<TopicId>>,
    /// Filters besides `{}` that get a NIP-77 order index, at one row per match.
    pub compared: Vec<Filter>,
    /// Memory for the event cache.
    pub cache_bytes: usize,
    /// See [`limit::CACHED_COUNT_MIN`].
    pub cached_count_min: u64,
    /// See [`limit::READ_EVENTS_MAX`].
    pub read_events_max: u64,
}

impl Settings {
    /// How many seconds an event may be ahead of its entry before it counts as postdated.
    pub(crate) fn postdated_after_s(&self) -> u64 {
        let accepted = self.newest_s.saturating_add(limit::CLOCK_STEP_S);
        accepted.max(osier_nostr::limit::POSTDATED_AFTER_S_MIN)
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            urls: RelayUrls::default(),
            gate: Gate::default(),
            hll_rule: HllRule::default(),
            newest_s: osier_nostr::Settings::default().newest_s,
            topics: None,
            compared: Vec::new(),
            cache_bytes: CACHE_BYTES_DEFAULT,
            cached_count_min: limit::CACHED_COUNT_MIN,
            read_events_max: limit::READ_EVENTS_MAX,
        }
    }
}

impl From<&osier_nostr::Settings> for Settings {
    fn from(relay: &osier_nostr::Settings) -> Self {
        Self {
            urls: relay.urls.clone(),
            gate: relay.gate.clone(),
            hll_rule: relay.hll_rule,
            newest_s: relay.newest_s,
            ..Self::default()
        }
    }
}
