//! Takes in the checkpoints of other nodes, also when their trust changes (`CMP-42`, `SES-23`).

use std::sync::Arc;

use osier_core::{Checkpoint, Instant, NodeId, Role, Signed, Timestamp};
use osier_policy::{Heard, Outcome, TrustList};
use osier_session::Checkpoints;
use osier_status::BehindCause;

use crate::{
    context::Context,
    topic::{base::Base, completion::Completion, peers::evidence::Invalidation},
};

impl Completion {
    /// Handles the checkpoints of a session that began at `opened`, and returns the peer's own.
    pub(crate) fn on_checkpoints(
        &mut self,
        base: &mut Base,
        peer: NodeId,
        opened: Instant,
        checkpoints: Checkpoints,
        cx: &mut Context<'_>,
    ) -> Option<Arc<Heard>> {
        let own = Arc::new(self.on_passed_on(base, peer, checkpoints, cx)?);
        self.present(base, &own, opened, cx);
        Some(own)
    }

    /// The same for a standby, which says at `time` that its provider's last checkpoint still holds.
    pub(crate) fn on_reaffirmed(
        &mut self,
        base: &mut Base,
        (signed, time): (Signed<Checkpoint>, Timestamp),
        opened: Instant,
        cx: &mut Context<'_>,
    ) -> Option<Arc<Heard>> {
        let heard = Arc::new(verify(base, signed, cx)?);
        self.present_at(base, (&heard, time), opened, cx);
        Some(heard)
    }

    /// The same for an answer outside a session. It announces entries like any checkpoint
    /// (`CMP-206`), but is no visit.
    pub(crate) fn on_checkpoints_in_passing(
        &mut self,
        base: &mut Base,
        peer: NodeId,
        checkpoints: Checkpoints,
        cx: &mut Context<'_>,
    ) -> Option<Heard> {
        let signed = checkpoints.own.clone();
        let own = self.on_passed_on(base, peer, checkpoints, cx);
        self.on_checkpoint(base, signed, cx);
        own
    }

    /// Handles the checkpoints that a peer has passed on, and returns its own.
    pub(crate) fn on_passed_on(
        &mut self,
        base: &mut Base,
        peer: NodeId,
        checkpoints: Checkpoints,
        cx: &mut Context<'_>,
    ) -> Option<Heard> {
        // A peer must not present another node's checkpoint as its own.
        let own = verify(base, checkpoints.own, cx).filter(|own| own.node == peer);
        for signed in checkpoints.passed_on {
            self.on_carried_checkpoint(base, signed, own.as_ref(), cx);
        }
        own
    }

    /// Handles a checkpoint that came by gossip or from a bucket.
    pub(crate) fn on_checkpoint(
        &mut self,
        base: &mut Base,
        signed: Signed<Checkpoint>,
        cx: &mut Context<'_>,
    ) {
        self.on_carried_checkpoint(base, signed, None, cx);
    }

    fn on_carried_checkpoint(
        &mut self,
        base: &mut Base,
        signed: Signed<Checkpoint>,
        carrier: Option<&Heard>,
        cx: &mut Context<'_>,
    ) {
        let signer = signed.claimed_signer();
        if signer != cx.me && !base.authority.is_archive(signer) {
            return self.history.keep_untrusted(signed);
        }
        if self.history.ledger().knows(&signed) {
            return;
        }
        let Some(mut heard) = verify(base, signed, cx) else {
            return;
        };
        if let Some(carrier) = carrier {
            heard.cap_as(&carrier.checkpoint);
        }
        if signer == cx.me {
            self.on_own_checkpoint(base, &heard, cx);
        } else {
            let had_other_store = self.history.ledger().has_absent_store(signer);
            self.history.learn(base, &heard);
            let has_new_store = !had_other_store && self.history.ledger().has_absent_store(signer);
            if has_new_store && base.peers.is_drained(signer) {
                // Its vote may be that of a store which is gone, although the link has yet to time out.
                self.fall_behind(base, BehindCause::NewProvider, cx);
            }
            notice_new_currency(base, &heard);
            self.ask_for_text_again(base, signer, cx);
        }
        self.history.on_ledger_news(base);
    }

    /// Records that a peer has described itself in a session that began at `opened`.
    pub(crate) fn present(
        &mut self,
        base: &mut Base,
        heard: &Arc<Heard>,
        opened: Instant,
        cx: &mut Context<'_>,
    ) {
        self.present_at(base, (heard, heard.checkpoint.time), opened, cx);
    }

    /// `time` is what the peer's clock has shown meanwhile.
    fn present_at(
        &mut self,
        base: &mut Base,
        (heard, time): (&Arc<Heard>, Timestamp),
        opened: Instant,
        cx: &mut Context<'_>,
    ) {
        let is_fresh = opened >= base.awake_since();
        let peer = base.peer_mut(heard.node, cx.now);
        let is_reached = peer.is_reached();
        let is_renewed = peer.presents_other_store(heard.checkpoint.store);
        let is_void = is_renewed && peer.proof().is_some();
        peer.present(heard, is_fresh, cx.now);
        if !base.authority.is_archive(heard.node) {
            if is_fresh && is_reached {
                self.history.meet_untrusted(heard);
            }
            return;
        }
        self.history.confirm_by_tips(base, heard);
        if is_renewed {
            self.archive_renewed = Some(cx.now);
        }
        if is_void {
            // It came back with another store before its link could time out.
            self.fall_behind(base, BehindCause::NewProvider, cx);
        }
        if is_fresh {
            base.clock.read(heard.node, time, opened, cx);
        }
        self.history.meet(base, heard, is_fresh);
    }

    /// Brings the ledger in line with the trust list.
    pub(crate) fn update_ledger_trust(
        &mut self,
        base: &mut Base,
        new_archives: &[NodeId],
        cx: &mut Context<'_>,
    ) {
        self.history.forget_former_archives(base, cx);
        if new_archives.is_empty() {
            return;
        }
        for signed in self.history.take_untrusted() {
            self.on_checkpoint(base, signed, cx);
        }
        for node in new_archives {
            if let Some(presented) = base.peer_mut(*node, cx.now).presented().cloned() {
                self.history.meet_new_archive(base, &presented);
            }
        }
        self.history.on_ledger_news(base);
    }

    /// Counts the existing evidence of newly trusted providers, unless it is too old (`POL-203`).
    pub(crate) fn on_trust_changed(
        &mut self,
        base: &mut Base,
        before: &TrustList,
        cx: &mut Context<'_>,
    ) {
        let mut new_archives = Vec::new();
        let last_loss = self.last_loss;
        base.facts_changed.set();
        for (standing, node) in base.authority.trust().entries() {
            let role_before = before.trusted(node).map(|standing| standing.role);
            if node == cx.me || role_before == Some(standing.role) {
                continue;
            }
            let needs_its_word = !base.mode.judges_entries();
            let peer = base.peer_mut(node, cx.now);
            if needs_its_word && matches!(peer.outcome(), Outcome::Refused { .. } | Outcome::Lost) {
                // Its refresh was of no use while it was not trusted.
                peer.invalidate(Invalidation::Obsolete);
            }
            if role_before.is_none() {
                peer.invalidate(Invalidation::Trusted {
                    now: cx.now,
                    last_loss,
                });
            }
            let text_asked = peer.proof().map(|proof| proof.evidence.text_asked());
            if text_asked.is_some_and(|upto| self.history.note_text_asked(base, node, upto)) {
                base.peer_mut(node, cx.now)
                    .invalidate(Invalidation::Obsolete);
            }
            if standing.role == Role::Archive {
                new_archives.push(node);
            }
        }
        self.update_ledger_trust(base, &new_archives, cx);
    }
}

pub(super) fn verify(
    base: &Base,
    signed: Signed<Checkpoint>,
    cx: &mut Context<'_>,
) -> Option<Heard> {
    let verified = signed.clone().verify(cx.keys).ok()?;
    let is_valid = verified.topic == base.id() && verified.is_well_formed();
    is_valid.then(|| Heard {
        node: verified.signer(),
        checkpoint: verified.into_inner(),
        signed: Some(signed),
        at: cx.wall,
    })
}

/// An archive that has become complete, or has stopped being so, needs another session.
fn notice_new_currency(base: &mut Base, heard: &Heard) {
    let Some(peer) = base.peers.get_mut(&heard.node) else {
        return;
    };
    let Some(presented) = peer.presented() else {
        return;
    };
    let old = &presented.heard.checkpoint;
    let new = &heard.checkpoint;
    if new.store == old.store
        && new.version.sequence > old.version.sequence
        && new.currency != old.currency
    {
        peer.comparison.note_possible_change();
    }
}
