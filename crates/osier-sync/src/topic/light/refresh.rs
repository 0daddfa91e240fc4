//! Stores what refreshes and subscriptions bring, and ties a provider's evidence to both (`LGT-7`).

use std::collections::BTreeSet;

use osier_core::{Entry, EntryHash, NodeId, Retraction, Verified};
use osier_policy::{Outcome, Proof, TrustList};
use osier_session::{
    Appended, CacheEdit, ClientEnd, LogEnd, LogPrefix, OwnBudget, RefreshOrder, Refreshed,
    RefuseReason, cache_coverage,
};
use osier_status::BehindCause;

use crate::{
    context::Context,
    input::SessionKey,
    limit,
    output::ControlRecord,
    topic::{
        Topic,
        ingest::Origin,
        sessions::{outbound::OutboundSession, result::SessionResult},
    },
};

impl Topic {
    /// What a session with `provider` does, if this is a light node.
    pub(crate) fn refresh_order(
        &self,
        provider: NodeId,
        cx: &Context<'_>,
    ) -> Option<Box<RefreshOrder>> {
        let cache = &self.light.as_ref()?.cache;
        let is_vouched_for = self.peers.values().any(|peer| {
            peer.is_connected()
                && peer
                    .proof()
                    .is_some_and(|proof| proof.completeness.is_complete())
        });
        Some(Box::new(RefreshOrder {
            goal: Some(cache.goal(provider, is_vouched_for, cx)),
            starts_over: cache.starts_over,
            ..self.delivery_order(cx.me)
        }))
    }

    pub(super) fn trim_cache(&mut self, cx: &mut Context<'_>) {
        // A trusted peer goes on feeding the cache while no archive is in reach.
        let provider = self.home(cx.me).or_else(|| self.followed().pop());
        let (Some(provider), Some(light)) = (provider, &mut self.light) else {
            return;
        };
        let is_lost = |node: &NodeId| self.peers.get(node).is_none_or(|peer| !peer.is_reached());
        light.cache.forget_lost(provider, is_lost, cx);
        if light.cache.is_trim_due(cx) && self.has_room_to_ask(provider, cx.now) {
            self.open_quiet_session(provider, cx);
        }
    }

    pub(crate) fn is_stored_as_cache(&self) -> bool {
        self.light
            .as_ref()
            .is_some_and(|light| light.cache.is_stored)
    }

    pub(crate) fn on_refreshed(
        &mut self,
        (node, key): (NodeId, SessionKey),
        mut refreshed: Refreshed,
        cx: &mut Context<'_>,
    ) {
        self.apply_unstored_control(&refreshed.entries, cx);
        if !self.trusts(node) {
            self.store_unproven(refreshed.entries, cx);
            let refusal = ClientEnd::Refused {
                reason: RefuseReason::NotProvider,
                retry_after_ms: 0,
            };
            return self.cancel_session(node, refusal.into(), cx);
        }
        // It has compared a cache that is about to change.
        if self.is_editing_cache() {
            return self.cancel_session(node, SessionResult::Superseded(0), cx);
        }
        self.confirm_evicted(node, &refreshed.own_evicted, cx.me);
        self.on_own_rejected(node, &refreshed.own_rejected);
        let withdrawn = self.withdrawn(node, &refreshed.rejected);
        let has_leftovers = refreshed.has_leftovers
            && self.pending_entries(cx.me) == 0
            && self.write_denial(cx.me).is_none();
        let uncompared = (self.held.summary.set.count() + self.entries_in_flight())
            .saturating_sub(refreshed.held);
        let (Some(light), Some(session)) = (
            &mut self.light,
            self.peers
                .get_mut(&node)
                .and_then(|peer| peer.session.as_mut()),
        ) else {
            return;
        };
        session.storing += 1;
        light.swarm.set_writers(&refreshed.writers);
        if refreshed.is_trimmed {
            light
                .cache
                .on_trimmed(uncompared, refreshed.lacked, has_leftovers, cx.budget);
        }
        if !light.cache.starts_over {
            let sent: BTreeSet<EntryHash> =
                refreshed.entries.iter().map(|entry| entry.hash()).collect();
            refreshed.evicted.retain(|hash| !sent.contains(hash));
        }
        refreshed.evicted.append(&mut refreshed.erased);
        let Refreshed {
            floor,
            entries,
            evicted,
            uncached,
            quarantine,
            ..
        } = refreshed;
        if !entries.is_empty() {
            // The other providers may lack them.
            light.cache.matched.clear();
        }
        let keeps_shape =
            light.cache.is_stored && cache_coverage(floor) == self.held.summary.coverage;
        let keeps_entries = entries.is_empty() && evicted.is_empty() && withdrawn.is_empty();
        if keeps_shape && keeps_entries && uncached.is_none() && !quarantine.changes_quarantine() {
            return self.session_stored((node, key), 0, Ok(Vec::new()), cx);
        }
        if cache_coverage(floor).floor() < self.held.summary.coverage.floor() {
            // The others have not been compared that far back.
            light.cache.matched.clear();
            for other in self.peers_where(|other, peer| other != node && peer.proof().is_some()) {
                self.peer_mut(other, cx.now).outcome = Outcome::Unasked;
            }
        }
        let edit = CacheEdit::Refresh {
            floor,
            evicted,
            withdrawn,
            uncached,
            quarantine,
            own: OwnBudget {
                bytes: cx.budget.own_bytes(),
                outbox: self.delivery_order(cx.me).outbox,
            },
        };
        self.commit(entries, Origin::Edit(Some((node, key)), edit), cx);
        self.set_store_state(self.held.summary, self.held.holes);
    }

    /// The rejected entries that no other provider in reach counts.
    fn withdrawn(&mut self, node: NodeId, rejected: &[EntryHash]) -> Vec<EntryHash> {
        let others = self.peers_where(|other, peer| {
            let has_say = peer.proof().is_some() || peer.reported_outcome().is_open();
            other != node && self.is_archive(other) && peer.is_reached() && has_say
        });
        let Some(light) = &mut self.light else {
            return Vec::new();
        };
        let known = &mut light.cache.rejected;
        known.insert(node, rejected.iter().copied().collect());
        let mut withdrawn = rejected.to_vec();
        for other in others {
            withdrawn.retain(|hash| known.get(&other).is_some_and(|its| its.contains(hash)));
        }
        if !withdrawn.is_empty() {
            light.cache.matched.clear();
        }
        withdrawn
    }

    pub(crate) fn on_refresh_stored(
        &mut self,
        (node, key): (NodeId, SessionKey),
        cx: &mut Context<'_>,
    ) {
        if let Some(light) = &mut self.light {
            light.cache.is_stored = true;
            self.cancel_refreshes(Some(key), cx);
        }
        self.facts_changed = true;
        self.session_stored((node, key), 0, Ok(Vec::new()), cx);
    }

    /// Has the running refreshes start again.
    pub(super) fn cancel_refreshes(&mut self, except: Option<SessionKey>, cx: &mut Context<'_>) {
        let is_outdated = |session: &OutboundSession| Some(session.key) != except;
        for node in self.peers_where(|_, peer| peer.session.as_ref().is_some_and(is_outdated)) {
            self.cancel_session(node, SessionResult::Redundant, cx);
        }
    }

    /// Subscribes to what follows a refresh. Returns `false` if that is not possible, so that the
    /// refresh proves nothing.
    pub(crate) fn follow_refresh(
        &mut self,
        node: NodeId,
        session: &OutboundSession,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(heard) = session.checkpoint.as_ref().filter(|_| !self.stopping) else {
            return false;
        };
        self.subscribe_cache(node, LogPrefix::from(&heard.checkpoint), cx);
        let took = cx.now.since(session.opened);
        if took > limit::REFRESH_SLOW {
            let pause = took.times(limit::BACKGROUND_PAUSE_FACTOR);
            cx.routes
                .pause_background(node, pause.min(limit::BACKGROUND_PAUSE_MAX), cx.now);
        }
        if let Some(light) = &mut self.light {
            light.cache.starts_over = false;
        }
        // What the store had no room for is here now, or lies outside the cache.
        self.facts_changed |= self.refusal.take().is_some();
        self.release_readers(cx);
        true
    }

    pub(crate) fn store_appended(
        &mut self,
        node: NodeId,
        mut appended: Appended,
        cx: &mut Context<'_>,
    ) {
        let is_home = self.home(cx.me) == Some(node);
        // An archive that is catching up appends old entries, which readers have had long ago.
        if let Some(floor) = self.held.summary.coverage.floor()
            && !(is_home && self.has_said_complete(node))
        {
            appended.entries.retain(|entry| {
                entry.order_key() >= floor || !Retraction::is_retractable(entry.header().kind())
            });
        }
        let Some(light) = self
            .light
            .as_mut()
            .filter(|light| light.ending_since.is_none())
        else {
            return;
        };
        light.swarm.add_writers(&appended.entries);
        if is_home || !appended.is_cached {
            light.cache.grow(&appended.entries);
        }
        // A commit in flight may evict the entries, or have yet to report them.
        if (appended.is_cached || appended.entries.is_empty()) && self.batches.is_empty() {
            self.on_appended_stored(node, &appended.end);
        } else {
            self.commit(
                appended.entries,
                Origin::Subscription(node, Box::new(appended.end)),
                cx,
            );
        }
    }

    pub(crate) fn on_appended_stored(&mut self, node: NodeId, end: &LogEnd) {
        let proof = self.peers.get(&node).and_then(|peer| peer.proof());
        let Some(proof) = proof.filter(|_| self.timelines.feeds_cache(node)) else {
            return self.forget_matches();
        };
        if self.is_whole() && proof.coverage().is_complete() && self.is_archive(node) {
            self.ledger.cover_point(end.point);
            self.ledger.cover_hint(node, end.summary.set.count());
        }
        if let Some(light) = &mut self.light {
            light.cache.matched.insert(node, end.summary.set);
        }
    }

    /// Providers that were refreshed at different moments disagree, until their logs show otherwise.
    pub(crate) fn settle_disagreement(&mut self) {
        if !self.is_light() {
            return;
        }
        let proofs = self.peers.values().filter_map(|peer| peer.proof());
        if proofs.map(Proof::state).collect::<BTreeSet<_>>().len() < 2 {
            return;
        }
        for (node, peer) in &mut self.peers {
            if let Outcome::Drained(proof) = &mut peer.outcome
                && let Some(state) = self.timelines.followed_state(*node)
            {
                self.facts_changed |= std::mem::replace(&mut proof.state, state) != state;
            }
        }
    }

    /// Stores entries for which no archive has spoken. The next refresh offers them to one.
    pub(crate) fn store_unproven(
        &mut self,
        mut entries: Vec<Verified<Entry>>,
        cx: &mut Context<'_>,
    ) {
        entries.retain(|entry| self.may_have_access(entry.signer()));
        let is_served = self
            .peers
            .values()
            .any(|peer| peer.is_reached() && peer.proof().is_some());
        let Some(light) = &mut self.light else {
            return;
        };
        if !is_served && !entries.is_empty() && light.cache.has_room(cx.budget) {
            light.cache.grow(&entries);
            light.cache.matched.clear();
            // A refresh that is running has not seen them.
            self.completion.last_loss = Some(cx.now);
            self.commit(entries, Origin::Gossip, cx);
        }
    }

    pub(crate) fn note_stored_records(&mut self, records: &[ControlRecord]) {
        if let Some(light) = &mut self.light {
            for record in records {
                light
                    .cache
                    .records
                    .note(record.seq, record.hash, record.control.clone());
            }
        }
    }

    /// Has the next refresh compare the whole cache.
    pub(crate) fn forget_matches(&mut self) {
        if let Some(light) = &mut self.light {
            light.cache.matched.clear();
        }
    }

    /// A provider that has lost its trust may have sent entries that no archive counts (`LGT-7`).
    pub(crate) fn recheck_cache_after_distrust(
        &mut self,
        before: &TrustList,
        cx: &mut Context<'_>,
    ) {
        if !self.is_light() {
            return;
        }
        let distrusted =
            self.peers_where(|node, _| before.trusted(node).is_some() && !self.trusts(node));
        if let Some(light) = self.light.as_mut().filter(|_| !distrusted.is_empty()) {
            light.cache.matched.clear();
            self.fall_behind(BehindCause::Gap, cx);
        }
    }

    /// The cache no longer follows a provider's log, so that provider's evidence ends.
    pub(crate) fn on_cache_unsubscribed(
        &mut self,
        node: NodeId,
        why: SessionResult,
        cx: &mut Context<'_>,
    ) {
        if self.stopping || !self.is_light() {
            return;
        }
        match why {
            SessionResult::Redundant => self.fall_behind(BehindCause::Gap, cx),
            failure => self.fail_provider(node, failure, cx),
        }
    }
}
