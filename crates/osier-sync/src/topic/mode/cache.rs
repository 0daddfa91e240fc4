//! What a cache should hold, and when it needs a refresh: once it has outgrown that (`LGT-3`, `LGT-4`), or may have the last copy
//! of an entry (`LGT-7`), or a view is not saved yet (`LGT-19`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Entry, EntryHash, Instant, NodeId, SetSum, Verified};
use osier_policy::AccessList;
use osier_session::{CacheGoal, CacheSize, Demand, Digest, ScreenGoal, ValueQuery};

use super::{saved_views::SavedViews, sources::Sources};
use crate::{
    budget::CacheBudget,
    context::Context,
    input::LightSetup,
    limit::{
        CACHE_GROWTH_SHARE, CACHE_SCREEN, CACHE_TRIMMED_AFTER, SMALL_TOPIC_CONTROLS_MAX,
        URGENT_REFRESH_AFTER, VIEW_SAVED_AFTER,
    },
    output::ControlRecord,
    schedule::TopicTimer,
    topic::commits::near_future,
};

#[derive(Debug)]
pub(crate) struct Cache {
    pub(super) demand: Demand,
    /// Whether the store has been turned into a cache.
    pub(super) is_stored: bool,
    /// Whether the next refresh puts the older entries before those that are here.
    pub(super) starts_over: bool,
    /// The most entries to keep.
    pub(super) entries: u64,
    /// The control records that are on disk.
    pub(super) records: AccessList,
    /// Each provider's whole set when the cache last matched it.
    matched: BTreeMap<NodeId, SetSum>,
    /// The cached entries that each provider rejected in its last refresh.
    pub(super) rejected: BTreeMap<NodeId, BTreeSet<EntryHash>>,
    /// The archives whose last refresh came before another's first rejection of an entry, and may not have seen that.
    unaware_of_rejections: BTreeSet<NodeId>,
    /// What has been added since the last refresh that trimmed it.
    grown: CacheSize,
    /// The bytes that were its share then.
    pub(super) share: u64,
    leftovers: Leftovers,
    pub(crate) sources: Sources,
    pub(crate) views: SavedViews,
    /// Whether the last trim was against a provider that lacked some of the cache.
    was_trim_partial: bool,
    refresh_at: Option<Instant>,
}

/// Own entries below the floor. They can miss a retraction, which only the refresh that evicts them finds (`LGT-18`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Leftovers {
    None,
    /// They may be pending, and would then stay.
    Pinned,
    Evictable,
}

impl Cache {
    pub(super) fn new(setup: LightSetup, entries: u64, records: AccessList) -> Self {
        Self {
            demand: setup.demand,
            is_stored: setup.is_cache,
            starts_over: false,
            entries,
            records,
            matched: BTreeMap::new(),
            rejected: BTreeMap::new(),
            unaware_of_rejections: BTreeSet::new(),
            grown: CacheSize::default(),
            share: 0,
            leftovers: Leftovers::None,
            sources: Sources::default(),
            views: SavedViews::default(),
            was_trim_partial: false,
            refresh_at: None,
        }
    }

    pub(crate) fn raise_demand(&mut self, demand: Demand, starts_over: bool) {
        if demand > self.demand {
            self.demand = demand;
            self.starts_over = starts_over;
            self.matched.clear();
        }
    }

    /// `is_vouched_for` says that some provider's evidence is about the cache as deep as it is.
    pub(crate) fn goal(
        &self,
        provider: NodeId,
        is_vouched_for: bool,
        cx: &Context<'_>,
    ) -> CacheGoal {
        // A reader of new entries needs no old ones, but must then miss none.
        let demand = match self.demand {
            Demand::New if !self.is_stored => Demand::Screens,
            demand => demand,
        };
        let size = CacheSize {
            entries: self.entries,
            bytes: cx.budget.share(demand),
        };
        let mut goal = CacheGoal {
            whole: size,
            whole_controls: size.entries,
            newest: size,
            may_deepen: !is_vouched_for && demand != Demand::New,
            horizon: near_future(cx.wall),
            matched: self.match_with(provider).map(Digest::of),
            records: Digest::of_hashes(&self.records.records_for(cx.me)),
        };
        if demand == Demand::Screens {
            goal.whole_controls = SMALL_TOPIC_CONTROLS_MAX;
            goal.newest.entries = size.entries.min(CACHE_SCREEN.entries);
            goal.newest.bytes = size.bytes.min(CACHE_SCREEN.bytes);
        }
        if self.needs_refresh(cx.budget) || self.rejected.values().any(|some| !some.is_empty()) {
            goal.matched = None;
        }
        goal
    }

    pub(crate) fn screen_goal(&self, budget: &CacheBudget) -> ScreenGoal {
        ScreenGoal {
            messages: self.entries.min(CACHE_SCREEN.entries),
            bytes: budget.share(Demand::Screens),
            views: self.views.shown().to_vec(),
        }
    }

    /// Has a refresh save a new view soon, since the node may go offline at any time.
    pub(crate) fn note_open_views<'a>(&mut self, open: impl Iterator<Item = &'a ValueQuery>) {
        self.views.note_open(open);
    }

    fn is_urgent(&self) -> bool {
        self.sources.may_have_last_copy() || self.views.has_unsaved()
    }

    /// While providers differ, the cache may have entries of another that this one lacks and should be given (`LGT-7`).
    fn match_with(&self, provider: NodeId) -> Option<&SetSum> {
        let set = self.matched.get(&provider)?;
        self.matched
            .values()
            .all(|other| other == set)
            .then_some(set)
    }

    /// Forgets the providers that are lost, and has the next refresh offer their entries to `heir` (`LGT-7`).
    pub(crate) fn forget_lost(
        &mut self,
        heir: NodeId,
        is_lost: impl Fn(&NodeId) -> bool,
        now: Instant,
    ) {
        self.matched.retain(|node, _| !is_lost(node));
        let was_urgent = self.is_urgent();
        self.sources.forget_lost(heir, is_lost, now);
        if self.is_urgent() && !was_urgent {
            // `is_refresh_due` sets a shorter delay.
            self.refresh_at = None;
        }
    }

    pub(crate) fn grow(&mut self, entries: &[Verified<Entry>]) {
        self.grown.entries += entries.len() as u64;
        self.grown.bytes += entries.iter().map(|entry| entry.size() as u64).sum::<u64>();
    }

    /// `uncompared` entries have arrived since the refresh began. The provider's floor did not count the `lacked` ones either.
    /// It has them now, so they call for one more trim.
    pub(crate) fn on_trimmed(
        &mut self,
        mut uncompared: u64,
        lacked: u64,
        has_leftovers: bool,
        budget: &CacheBudget,
    ) {
        if !std::mem::replace(&mut self.was_trim_partial, lacked > 0) {
            uncompared += lacked;
        }
        let average_bytes = self.grown.bytes / self.grown.entries.max(1);
        self.grown = CacheSize {
            entries: uncompared,
            bytes: self.grown.bytes.min(uncompared * average_bytes),
        };
        self.share = budget.share(self.demand);
        self.leftovers = if has_leftovers {
            Leftovers::Pinned
        } else {
            Leftovers::None
        };
    }

    pub(crate) fn has_pinned_leftovers(&self) -> bool {
        self.leftovers == Leftovers::Pinned
    }

    /// Has the own entries below the floor evicted. None of them may be pending.
    pub(crate) const fn release_leftovers(&mut self) {
        self.leftovers = Leftovers::Evictable;
    }

    /// Whether it can take entries while no archive is there to trim it.
    pub(crate) fn has_room(&self, budget: &CacheBudget) -> bool {
        self.grown.bytes < budget.share(Demand::New)
    }

    fn needs_refresh(&self, budget: &CacheBudget) -> bool {
        let share = budget.share(self.demand);
        self.leftovers == Leftovers::Evictable
            || self.sources.may_have_last_copy()
            || self.grown.entries > self.entries / CACHE_GROWTH_SHARE
            || self.grown.bytes > share / CACHE_GROWTH_SHARE
            || self.share + self.grown.bytes > share + share / CACHE_GROWTH_SHARE
    }

    /// Whether to refresh now. The delay lets readers catch up, and spreads the members' requests.
    pub(crate) fn is_refresh_due(&mut self, cx: &mut Context<'_>) -> bool {
        if !self.needs_refresh(cx.budget) && !self.views.has_unsaved() {
            self.refresh_at = None;
            return false;
        }
        let is_due = self.refresh_at.take_if(|at| *at <= cx.now).is_some();
        let has_new_view = self.views.take_is_new();
        if self.refresh_at.is_none() || has_new_view {
            let delay = if has_new_view {
                VIEW_SAVED_AFTER
            } else if self.is_urgent() {
                URGENT_REFRESH_AFTER
            } else {
                CACHE_TRIMMED_AFTER
            };
            let at = *self.refresh_at.insert(cx.after_jittered(delay));
            cx.wake_at(TopicTimer::Trim, at);
        }
        is_due
    }

    pub(crate) const fn mark_stored(&mut self) {
        self.is_stored = true;
    }

    pub(crate) fn note_match(&mut self, provider: NodeId, set: SetSum) {
        self.matched.insert(provider, set);
    }

    /// Has the next refresh compare the whole cache.
    pub(crate) fn forget_matches(&mut self) {
        self.matched.clear();
    }

    pub(crate) fn note_stored_records(&mut self, records: &[ControlRecord]) {
        for record in records {
            self.records
                .note(record.seq, record.hash, record.control.clone());
        }
    }

    /// Records what a provider has rejected, and returns the entries that all `others` reject too.
    pub(crate) fn note_rejected(
        &mut self,
        provider: NodeId,
        rejected: &[EntryHash],
        others: &[NodeId],
    ) -> Vec<EntryHash> {
        // Only news leads to another refresh, or archives that differ would be asked in turn for ever.
        let is_known = |hash| self.rejected.values().any(|some| some.contains(hash));
        if !rejected.iter().all(is_known) {
            self.unaware_of_rejections.extend(others);
        }
        self.unaware_of_rejections.remove(&provider);
        self.rejected
            .insert(provider, rejected.iter().copied().collect());
        let mut withdrawn = rejected.to_vec();
        for other in others {
            withdrawn.retain(|hash| {
                self.rejected
                    .get(other)
                    .is_some_and(|its| its.contains(hash))
            });
        }
        if !withdrawn.is_empty() {
            self.forget_matches();
        }
        withdrawn
    }

    /// The archives to refresh at, since a rejected entry stays until they have rejected it too.
    pub(crate) fn unaware_of_rejections(&self) -> Vec<NodeId> {
        self.unaware_of_rejections.iter().copied().collect()
    }

    pub(crate) const fn is_stored(&self) -> bool {
        self.is_stored
    }

    pub(crate) const fn starts_over(&self) -> bool {
        self.starts_over
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::node;

    fn cache() -> Cache {
        let setup = LightSetup {
            demand: Demand::New,
            is_cache: true,
            can_read_buckets: true,
        };
        Cache::new(setup, 32, AccessList::default())
    }

    /// `LGT-7`.
    #[test]
    fn a_new_rejection_has_the_other_archive_asked_once() {
        let (first, second) = (node(1), node(2));
        let spam = [EntryHash::from_bytes([7; 32])];
        let mut cache = cache();
        assert!(cache.note_rejected(first, &[], &[second]).is_empty());
        assert!(cache.note_rejected(second, &spam, &[first]).is_empty());
        assert_eq!(cache.unaware_of_rejections(), [first]);

        // The first still counts the entry.
        assert!(cache.note_rejected(first, &[], &[second]).is_empty());
        assert!(cache.note_rejected(second, &spam, &[first]).is_empty());
        assert!(cache.unaware_of_rejections().is_empty());
        assert_eq!(cache.note_rejected(first, &spam, &[second]), spam);
        assert!(cache.unaware_of_rejections().is_empty());
    }

    /// `LGT-18`.
    #[test]
    fn own_entries_below_the_floor_call_for_a_trim_when_they_are_confirmed_later() {
        let budget = CacheBudget::new(1 << 20);
        let mut cache = cache();
        cache.on_trimmed(0, 0, true, &budget);
        assert!(cache.has_pinned_leftovers() && !cache.needs_refresh(&budget));
        cache.release_leftovers();
        assert!(cache.needs_refresh(&budget));
    }

    #[test]
    fn a_trim_against_a_provider_that_is_behind_is_repeated_once() {
        let budget = CacheBudget::new(1 << 20);
        let mut cache = cache();
        for is_repeated in [true, false] {
            cache.on_trimmed(0, 30, false, &budget);
            assert_eq!(cache.needs_refresh(&budget), is_repeated);
        }
    }
}
