//! Tracks whether this node has the whole history (`CMP-3`).
//!
//! The flag is stored. It is set by creating the topic, by draining an archive that has it, or by
//! an operator's declaration. Only a node with the flag can confirm completeness.

use std::collections::BTreeMap;

use osier_core::{
    Away, Completeness, CompletenessRecord, Instant, NodeId, Note, Role, Timestamp,
    limit::AWAY_LISTED_MAX,
};
use osier_policy::Proof;
use osier_proto::Summary;

use super::{Topic, claim::Claim, ingest::Origin};
use crate::{
    context::Context, event::BehindCause, input::CommandId, limit::COMPLETE_SAVE_EVERY_MS,
    output::CommandError, proof::Drained,
};

impl Topic {
    /// The stored flag, unless retention has pruned entries since.
    pub(super) fn has_everything(&self) -> bool {
        self.completeness.has_everything && self.held.summary.coverage.is_complete()
    }

    /// Only an archive may be complete without a provider.
    pub(super) fn vouches_for_itself(&self, me: NodeId) -> bool {
        self.acts_as_archive(me) && self.has_everything()
    }

    /// A trusted archive stays one when it moves its old entries to its own bucket (`TIE-1`).
    fn acts_as_archive(&self, me: NodeId) -> bool {
        match self.role {
            Role::Archive => true,
            Role::Replay => self.is_archive(me) && self.buckets.contains_key(&me),
            Role::Peer => false,
        }
    }

    /// The completeness to state in a marker for `client`.
    pub(crate) fn completeness_for(
        &self,
        client: NodeId,
        me: NodeId,
        now: Instant,
    ) -> Completeness {
        if !self.has_everything() {
            return Completeness::Partial;
        }
        let mut unseen = osier_policy::unseen(&self.facts(me, now));
        // The client cannot be missing its own entries.
        unseen.retain(|node| *node != client);
        if unseen.is_empty() {
            let away = listed(self.peers.iter().filter_map(|(&node, peer)| {
                let since = peer.in_sync_until?;
                (node != client && self.is_archive(node)).then_some((node, since))
            }));
            return Completeness::Complete { away };
        }
        Completeness::Outdated {
            complete_until: self.completeness.complete_until,
            unseen: unseen.into_iter().take(AWAY_LISTED_MAX).collect(),
        }
    }

    /// The unreachable archives: the voucher's list, corrected by local knowledge.
    pub(super) fn away(&self, of_voucher: &[Away]) -> Vec<Away> {
        let mut away: BTreeMap<_, _> = of_voucher.iter().map(|it| (it.node, it.since)).collect();
        for (node, peer) in &self.peers {
            let answers = peer.proof().is_some() || peer.outcome.is_open();
            let since = peer.in_sync_until.unwrap_or(peer.reached);
            if peer.is_reached() && answers || self.is_serving(*node) {
                away.remove(node);
            } else if self.is_archive(*node) && since > Timestamp::default() {
                away.insert(*node, since);
            }
        }
        listed(away.into_iter())
    }

    /// Adopts a drained archive's completeness. Its entries are durable before the flag is.
    pub(super) fn inherit_completeness(
        &mut self,
        provider: NodeId,
        proof: &Drained,
        cx: &mut Context<'_>,
    ) {
        let complete_until = match proof.completeness {
            _ if !self.is_archive(provider) || !proof.coverage().is_complete() => return,
            Completeness::Partial => return,
            Completeness::Outdated { complete_until, .. } => complete_until,
            Completeness::Complete { .. } => cx.wall,
        };
        if !std::mem::replace(&mut self.completeness.has_everything, true) {
            self.completeness.complete_until = complete_until;
            self.update_buckets(cx);
            self.save_notes(cx);
        }
        for away in proof.completeness.away() {
            self.set_in_sync_until(away.node, Some(away.since.min(cx.wall)), cx);
        }
    }

    /// Records whether we have all of a peer's entries.
    pub(super) fn set_in_sync(&mut self, node: NodeId, in_sync: bool, cx: &mut Context<'_>) {
        let peer = self.peer_mut(node, cx.now);
        peer.comparison.in_sync = in_sync && peer.is_reached();
        let until = Some(peer.reached).filter(|at| in_sync && *at > Timestamp::default());
        self.set_in_sync_until(node, until, cx);
    }

    /// Stores until when we were in sync with an unreachable archive. Nothing is stored for a
    /// reachable one, which may keep writing after we stop.
    pub(super) fn set_in_sync_until(
        &mut self,
        node: NodeId,
        until: Option<Timestamp>,
        cx: &mut Context<'_>,
    ) {
        let counts = self.is_archive(node);
        let Some(peer) = self.peers.get_mut(&node) else {
            return;
        };
        let until = until.filter(|_| counts && !peer.is_reached());
        if until != peer.in_sync_until && (until.is_none() || until > peer.in_sync_until) {
            peer.in_sync_until = until;
            self.save_peer(node, cx);
            self.facts_changed = true;
        }
    }

    /// Handles the summary in a session's handshake. An archive that arrives with more entries ends
    /// "synced" immediately, since gossip will not deliver them.
    pub(super) fn on_session_summary(
        &mut self,
        node: NodeId,
        theirs: Summary,
        cx: &mut Context<'_>,
    ) {
        let has_more = theirs.set.count() > self.held.summary.set.count();
        let peer = self.peer_mut(node, cx.now);
        (peer.comparison.summary, peer.comparison.stale) = (Some(theirs), None);
        peer.entries = theirs.set.count();
        peer.comparison.in_sync &= !has_more;
        let is_news =
            has_more && peer.proof().is_none() && self.held.summary.coverage.is_complete();
        if is_news && self.is_archive(node) && self.completion.is_synced() {
            self.record_claim(node, Claim::all(cx.now, theirs), cx);
            self.fall_behind(BehindCause::Watermark, cx);
        }
        self.settle_claims(cx);
    }

    /// Returns the record to add to a commit, if the stored one is stale.
    pub(super) fn completeness_due(&mut self) -> Option<Note> {
        let until = self.completeness.complete_until.as_millis();
        (until.saturating_sub(self.completeness_saved_ms) >= COMPLETE_SAVE_EVERY_MS).then(|| {
            self.completeness_saved_ms = until;
            Note::Completeness(self.completeness)
        })
    }

    /// Entries may be lost, so every earlier comparison is void.
    pub(super) fn lose_completeness(&mut self, cx: &mut Context<'_>) {
        self.completeness.has_everything = false;
        self.reset_buckets(cx);
        self.save_notes(cx);
        for node in self.peers_where(|_, peer| peer.is_in_sync()) {
            self.set_in_sync(node, false, cx);
        }
        self.fall_behind(BehindCause::Gap, cx);
        self.facts_changed = true;
    }

    /// Handles an operator's declaration that the local history is all there is.
    pub(super) fn declare_complete(&mut self, command: CommandId, cx: &mut Context<'_>) {
        if !self.acts_as_archive(cx.me) || !self.held.summary.coverage.is_complete() {
            let cause = "only an archive that has dropped nothing can be declared complete; join \
                         the topic with the role archive, or declare it on a node that did";
            return cx.reply(command, Err(CommandError::Invalid(cause.to_owned())));
        }
        let mut record = CompletenessRecord::new(true, cx.wall);
        record.declared = Some(cx.wall);
        self.commit(Vec::new(), Origin::Declared(command, record), cx);
    }

    /// Applies a durable declaration, writing off whatever unreachable archives hold.
    pub(super) fn declared(&mut self, record: CompletenessRecord, cx: &mut Context<'_>) {
        (self.completeness, self.facts_changed) = (record, true);
        // A note queued after the declaration may have overwritten it with the old record.
        self.save_notes(cx);
        for node in self.peers_where(|_, peer| !peer.is_in_sync()) {
            self.set_in_sync_until(node, record.declared, cx);
        }
    }
}

fn listed(away: impl Iterator<Item = (NodeId, Timestamp)>) -> Vec<Away> {
    let away = away.map(|(node, since)| Away { node, since });
    away.take(AWAY_LISTED_MAX).collect()
}
