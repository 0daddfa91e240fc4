//! Sends and receives gossip (`GOS-201`). It is best effort; sessions repair any loss.
//!
//! It owns the entries whose authenticity is not known yet. None of those is committed before it is.

use osier_core::{Entry, Instant, NodeId, SignedEntry, Verified, WireEntry, authenticate};
use osier_session::{Gossip, Summary, Watermark, decode_gossip};

use crate::{
    context::Context,
    limit::{GOSSIP_PAYLOAD_BYTES_MAX, ROLE_REPEATED_AFTER},
    topic::{
        base::Base,
        commits::Origin,
        completion::Completion,
        light::refresh,
        mode::replica::WatermarkWeight,
        peers::claim::{Claim, agree},
        subscribers::Subscribers,
    },
    unauthentic::Unauthentic,
};

#[derive(Debug, Default)]
pub(crate) struct Gossiper {
    unauthentic: Unauthentic,
    /// When this node last gossiped its role. `None` if a neighbour has yet to hear it.
    role_gossiped: Option<Instant>,
}

impl Gossiper {
    pub(super) fn watermark_due(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        cx: &mut Context<'_>,
    ) {
        if let Some(replica) = base.mode.replica_mut()
            && replica.on_watermark_timer(cx)
            && base.peers.neighbors() > 0
        {
            broadcast_watermark(base, completion, cx);
            let last = self.role_gossiped;
            if last.is_none_or(|at| cx.now.since(at) >= ROLE_REPEATED_AFTER) {
                self.role_gossiped = Some(cx.now);
                base.broadcaster.send(
                    Gossip::Provider {
                        role: base.stated_role(),
                    },
                    cx,
                );
            }
        }
        base.schedule_watermark(cx);
    }

    /// Handles incoming gossip (`GOS-206`). Invalid messages blame nobody: the last hop only
    /// forwarded them.
    pub(super) fn on_gossip(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        subscribers: &Subscribers,
        bytes: &[u8],
        cx: &mut Context<'_>,
    ) {
        let Ok(message) = decode_gossip(bytes, GOSSIP_PAYLOAD_BYTES_MAX, cx.keys) else {
            return;
        };
        let signer = message.signer();
        if message.topic != base.id() || signer == cx.me || !base.authority.admits(signer) {
            return;
        }
        let message = message.into_inner();
        if !base.mode.compares()
            && matches!(message.body, Gossip::Watermark(_) | Gossip::Announce { .. })
        {
            return;
        }
        let peer = base.peer_mut(signer, cx.now);
        if !peer.accept_gossip(&message, cx.now) {
            return;
        }

        match message.body {
            Gossip::Live(wire) => self.on_gossip_entry(base, completion, wire, cx),
            Gossip::Announce { author, seq, .. } => {
                completion.on_announce(base, signer, author, seq, cx.now);
                completion
                    .history
                    .note_announced_entry(base, signer, cx.now);
                completion.record_claim(base, signer, Claim::entry(cx.now), cx);
            }
            Gossip::Watermark(watermark) => on_watermark(base, completion, signer, &watermark, cx),
            Gossip::Checkpoint(signed) => completion.on_checkpoint(base, signed, cx),
            Gossip::Provider { role } => peer.claim_role(role),
            Gossip::Ephemeral { kind, item } => {
                // Excess items cost us only the signature check.
                if peer.admit_ephemeral(cx.now) {
                    subscribers.deliver_ephemeral(kind, &item, None, cx);
                }
            }
        }
    }

    fn on_gossip_entry(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        wire: WireEntry,
        cx: &mut Context<'_>,
    ) {
        let Ok(entry) = SignedEntry::parse(wire) else {
            return;
        };
        if entry.claimed_topic() != base.id() {
            return;
        }
        let judged = authenticate(vec![entry], cx.keys, &|_, _| false);
        let mut accepted = judged.verified;
        // An authentic entry also authenticates its waiting predecessors (`ENT-10`).
        let mut next = accepted
            .first()
            .and_then(|e| Some((e.header().prev()?, e.signer())));
        while let Some((prev, author)) = next {
            let Some(vouched) = self.unauthentic.take(&prev, author) else {
                break;
            };
            next = vouched.claimed_prev().map(|prev| (prev, author));
            let linked = authenticate(vec![vouched], cx.keys, &|_, by| *by == author);
            accepted.splice(0..0, linked.verified);
        }
        for entry in judged.waiting {
            self.unauthentic.wait(entry);
        }
        if !base.mode.judges_entries() {
            refresh::store_unproven(base, completion, accepted, cx);
        } else if let Some(first) = accepted.first() {
            base.live.heard(first.signer(), first.header().seq());
            completion
                .history
                .commit(base, accepted, Origin::Gossip, cx);
        }
    }

    /// Repeats what a new neighbour has missed.
    pub(super) fn greet(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        cx: &mut Context<'_>,
    ) {
        repeat_written(base, completion, cx);
        self.role_gossiped = None;
        base.reset_trickle(cx);
    }
}

/// Gossips a checkpoint if this node is an archive and has news, or has been quiet for long
/// (`GOS-205`).
fn gossip_checkpoint(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    // What a node holds while it is still filling up is of no use to others.
    if !base.answers_as_archive()
        || !completion.history.has_everything(base)
        || base.peers.neighbors() == 0
    {
        return;
    }
    let completeness = completion.completeness_for(base, NodeId::NOBODY, cx.now);
    if let Some(signed) = completion
        .history
        .checkpoint_to_gossip(base, &completeness, cx)
    {
        base.broadcaster.send(Gossip::Checkpoint(signed), cx);
    }
}

/// Broadcasts durable entries of this node or its light members, or only announces those that are too large (`GOS-203`).
pub(super) fn send_entries(
    base: &mut Base,
    completion: &mut Completion,
    entries: Vec<Verified<Entry>>,
    cx: &mut Context<'_>,
) {
    // Nobody would hear it, and a new neighbour is sent a watermark.
    if base.peers.neighbors() == 0 {
        return;
    }
    let mut has_announced = false;
    for entry in entries {
        let is_large = entry.size() > GOSSIP_PAYLOAD_BYTES_MAX;
        if is_large || !base.broadcaster.send(Gossip::Live(entry.to_wire()), cx) {
            let header = entry.header();
            let announce = Gossip::Announce {
                hash: entry.hash(),
                author: header.author(),
                seq: header.seq(),
                len: header.body_len(),
            };
            has_announced |= base.broadcaster.send(announce, cx);
        }
    }
    if has_announced {
        back_hint(base, completion, cx);
    }
}

/// A client signs its checkpoint before it dials, and takes its summary afterwards. So the summary may have shown more.
pub(super) fn on_session_granted(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    cx: &mut Context<'_>,
) {
    let session = base.peers.get(&provider).and_then(|peer| peer.session());
    if session.is_some_and(|session| session.state() != base.commits.held().summary.state) {
        back_hint(base, completion, cx);
    }
}

/// Follows a hint with a checkpoint, which alone says which run has the entries (`CMP-223`).
fn back_hint(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    if !completion.history.run().has_just_gossiped(cx.now) {
        gossip_checkpoint(base, completion, cx);
    }
}

pub(super) fn broadcast_watermark(
    base: &mut Base,
    completion: &mut Completion,
    cx: &mut Context<'_>,
) {
    if !base.mode.compares() {
        return;
    }
    // First, so that receivers need not remember the watermark as an unsigned announcement.
    gossip_checkpoint(base, completion, cx);
    let summary = base.commits.held().summary;
    let last = base.commits.held().last;
    base.broadcaster
        .send(Gossip::Watermark(Watermark { summary, last }), cx);
}

/// A gap does not show in the state of a node that has pruned (`STO-222`). So an archive whose state differed in the
/// last session, and is equal now, may have filled one that this node still has.
fn may_have_filled_gap(base: &Base, node: NodeId, theirs: &Summary) -> bool {
    let Some(proof) = base.peers.get(&node).and_then(|peer| peer.proof()) else {
        return false;
    };
    let evidence = &proof.evidence;
    !base.commits.is_whole()
        && base.commits.held().holes > 0
        && base.authority.is_archive(node)
        && evidence.state() != evidence.own_state()
        && evidence.set() != theirs.set
}

fn on_watermark(
    base: &mut Base,
    completion: &mut Completion,
    signer: NodeId,
    heard: &Watermark,
    cx: &mut Context<'_>,
) {
    let mine = base.commits.held().summary;
    let theirs = heard.summary;
    completion.history.confirm_by_summary(base, signer, &theirs);
    if theirs.set.count() >= mine.set.count() {
        completion
            .history
            .note_summary(base, signer, &theirs, cx.now);
    }
    if agree(&mine, &theirs) {
        let weight = weight_of(base, signer);
        if let Some(replica) = base.mode.replica_mut() {
            replica.hear_matching_watermark(weight);
        }
        if may_have_filled_gap(base, signer, &theirs) {
            base.peer_mut(signer, cx.now)
                .comparison
                .note_possible_change();
            base.facts_changed.set();
        }
        return completion.on_matching_watermark(base, signer, cx);
    }
    let claim = Claim::all(cx.now, theirs);
    let is_answered = base
        .peers
        .unanswered(&base.authority, signer, claim)
        .is_none();

    let peer = base.peer_mut(signer, cx.now);
    // React only to a new difference, or a permanent one would keep the swarm busy.
    if peer.comparison.note_difference(theirs.state, mine.state) {
        base.reset_trickle(cx);
    }
    // A peer with fewer entries will hear our watermark and open the session itself.
    if theirs.set.count() < mine.set.count() {
        completion.on_stale_watermark(base, signer, &theirs, cx);
    } else if !is_answered {
        completion.record_claim(base, signer, claim, cx);
    }
}

/// Members skip periodic comparisons only while they hear their archives, so only other
/// archives may suppress an archive's watermark. For everyone else one archive's is enough,
/// which keeps traffic per node independent of the swarm's size.
fn weight_of(base: &Base, signer: NodeId) -> WatermarkWeight {
    match (base.answers_as_archive(), base.authority.is_archive(signer)) {
        (true, true) | (false, false) => WatermarkWeight::Half,
        (true, false) => WatermarkWeight::Nothing,
        (false, true) => WatermarkWeight::Enough,
    }
}

/// Gossips the latest pending entries again. No session would bring them to a new neighbour.
fn repeat_written(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    if let Some(light) = base.mode.light_mut() {
        let entries = light
            .swarm
            .pending_written(completion.history.ledger().archived());
        send_entries(base, completion, entries, cx);
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{Kind, Writing};

    use super::*;
    use crate::{
        Output,
        fixture::{Fixture, MEMBER, OWNER},
    };

    #[test]
    fn a_message_counts_only_in_its_topic() {
        let mut sender = Fixture::new(OWNER, Writing::Open);
        let body = Gossip::Ephemeral {
            kind: Kind::APPLICATION,
            item: "typing".into(),
        };
        sender.base().broadcaster.send(body, &mut sender.cx());
        let Some(Output::Broadcast { bytes, .. }) = sender.take_outputs().pop() else {
            panic!("nothing was sent")
        };
        for (mut fixture, expected) in [
            (Fixture::new(MEMBER, Writing::Open), 1),
            (Fixture::new(MEMBER, Writing::Granted), 0),
        ] {
            let (mut base, mut completion) = fixture.parts();
            let mut gossiper = Gossiper::default();
            gossiper.on_gossip(
                &mut base,
                &mut completion,
                &Subscribers::default(),
                &bytes,
                &mut fixture.cx(),
            );
            assert_eq!(fixture.take_outputs().len(), expected);
        }
    }
}
