//! Sends and receives gossip (`GOS-201`). It is best effort; sessions repair any loss.

use osier_core::{Entry, NodeId, SignedEntry, Verified, WireEntry, authenticate};
use osier_session::{Gossip, GossipMessage, Summary, Watermark, decode_gossip, encode_gossip};

use super::{Topic, ingest::Origin};
use crate::{
    context::Context,
    limit::{EPHEMERAL_RECEIVED, GOSSIP_PAYLOAD_BYTES_MAX, ROLE_REPEATED_AFTER},
    output::Output,
    schedule::TopicTimer,
    topic::peers::claim::{Claim, agree},
};

/// How much a matching watermark counts towards suppressing ours (`GOS-204`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WatermarkWeight {
    /// One suppresses ours.
    Enough,
    /// Two suppress ours.
    Half,
    /// Never suppresses ours.
    Nothing,
}

impl Topic {
    /// Broadcasts durable local entries, or only announces those that are too large (`GOS-203`).
    pub(super) fn gossip_own(&mut self, entries: Vec<Verified<Entry>>, cx: &mut Context<'_>) {
        // Nobody would hear it, and a new neighbour is sent a watermark.
        if self.neighbors() == 0 {
            return;
        }
        let mut has_announced = false;
        for entry in entries {
            let is_large = entry.size() > GOSSIP_PAYLOAD_BYTES_MAX;
            if is_large || !self.broadcast(Gossip::Live(entry.to_wire()), cx) {
                let header = entry.header();
                let announce = Gossip::Announce {
                    hash: entry.hash(),
                    author: header.author(),
                    seq: header.seq(),
                    len: header.body_len(),
                };
                has_announced |= self.broadcast(announce, cx);
            }
        }
        // Only a checkpoint says which run has these entries (`CMP-223`).
        if has_announced && !self.run.has_just_gossiped(cx.now) {
            self.gossip_checkpoint(cx);
        }
    }

    /// Signs and sends a message. Returns `false` if it is too large.
    pub(super) fn broadcast(&mut self, body: Gossip, cx: &mut Context<'_>) -> bool {
        let message = GossipMessage {
            topic: self.id(),
            sequence: self.sequencer.next(cx.wall),
            body,
        };
        let room = GOSSIP_PAYLOAD_BYTES_MAX;
        let Some(bytes) = encode_gossip(cx.secret, &message, room) else {
            return false;
        };
        assert!(
            bytes.len() <= room,
            "an oversize broadcast stops every topic of a node"
        );
        let topic = self.id();
        cx.push(Output::Broadcast { topic, bytes });
        true
    }

    pub(super) fn watermark_due(&mut self, cx: &mut Context<'_>) {
        if self.trickle.on_time(cx.now, cx.random_u64()) && self.neighbors() > 0 {
            self.broadcast_watermark(cx);
            let last = self.role_gossiped;
            if last.is_none_or(|at| cx.now.since(at) >= ROLE_REPEATED_AFTER) {
                self.role_gossiped = Some(cx.now);
                self.broadcast(
                    Gossip::Provider {
                        role: self.stated_role(cx.me),
                    },
                    cx,
                );
            }
        }
        self.schedule_watermark(cx);
    }

    pub(super) fn broadcast_watermark(&mut self, cx: &mut Context<'_>) {
        if self.is_light() {
            return;
        }
        // First, so that receivers need not remember the watermark as an unsigned announcement.
        self.gossip_checkpoint(cx);
        let summary = self.held.summary;
        let last = self.held.last;
        self.broadcast(Gossip::Watermark(Watermark { summary, last }), cx);
    }

    pub(super) fn schedule_watermark(&self, cx: &mut Context<'_>) {
        // A cache compares with nothing.
        if self.is_light() {
            return;
        }
        let at = cx.schedule.coalesce(self.trickle.deadline(), cx.now);
        cx.wake_at(TopicTimer::Watermark, at);
    }

    /// Brings the next watermark forward.
    pub(super) fn reset_trickle(&mut self, cx: &mut Context<'_>) {
        self.trickle.reset(cx.now, cx.random_u64());
        self.schedule_watermark(cx);
    }

    /// Handles incoming gossip (`GOS-206`). Invalid messages blame nobody: the last hop only
    /// forwarded them.
    pub(super) fn on_gossip(&mut self, bytes: &[u8], cx: &mut Context<'_>) {
        let Ok(message) = decode_gossip(bytes, GOSSIP_PAYLOAD_BYTES_MAX, cx.keys) else {
            return;
        };
        let signer = message.signer();
        if message.topic != self.id() || signer == cx.me || !self.admits(signer) {
            return;
        }
        let message = message.into_inner();
        if self.is_light() && matches!(message.body, Gossip::Watermark(_) | Gossip::Announce { .. })
        {
            return;
        }
        let peer = self.peer_mut(signer, cx.now);
        if peer.is_replay(&message, cx.now) {
            return;
        }
        peer.heard = cx.now;
        match message.body {
            Gossip::Live(wire) => self.on_gossip_entry(wire, cx),
            Gossip::Announce { author, seq, .. } => {
                self.on_announce(signer, author, seq, cx.now);
                self.note_announced_entry(signer, cx.now);
                self.record_claim(signer, Claim::entry(cx.now), cx);
            }
            Gossip::Watermark(watermark) => self.on_watermark(signer, &watermark, cx),
            Gossip::Checkpoint(signed) => self.on_checkpoint(signed, cx),
            Gossip::Provider { role } => peer.claimed_role = role,
            Gossip::Ephemeral { kind, item } => {
                // Excess items cost us only the signature check.
                if peer.ephemeral.take(EPHEMERAL_RECEIVED, cx.now) {
                    self.deliver_ephemeral(kind, &item, None, cx);
                }
            }
        }
    }

    fn on_gossip_entry(&mut self, wire: WireEntry, cx: &mut Context<'_>) {
        let Ok(entry) = SignedEntry::parse(wire) else {
            return;
        };
        if entry.claimed_topic() != self.id() {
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
        if self.is_light() {
            self.store_unproven(accepted, cx);
        } else if let Some(first) = accepted.first() {
            self.live.heard(first.signer(), first.header().seq());
            self.commit(accepted, Origin::Gossip, cx);
        }
    }

    /// A gap does not show in the state of a node that has pruned (`STO-222`). So an archive whose state differed in the
    /// last session, and is equal now, may have filled one that this node still has.
    fn may_have_filled_gap(&self, node: NodeId, theirs: &Summary) -> bool {
        let Some(proof) = self.peers.get(&node).and_then(|peer| peer.proof()) else {
            return false;
        };
        let evidence = &proof.evidence;
        !self.is_whole()
            && self.held.holes > 0
            && self.is_archive(node)
            && evidence.state() != evidence.own_state()
            && evidence.set() != theirs.set
    }

    fn on_watermark(&mut self, signer: NodeId, heard: &Watermark, cx: &mut Context<'_>) {
        let mine = self.held.summary;
        let theirs = heard.summary;
        self.confirm_by_summary(signer, &theirs, cx.me);
        if theirs.set.count() >= mine.set.count() {
            self.note_summary(signer, &theirs, cx.now);
        }
        if agree(&mine, &theirs) {
            match self.weight_of(signer, cx.me) {
                WatermarkWeight::Enough => self.trickle.hear_enough(),
                WatermarkWeight::Half => self.trickle.hear_consistent(),
                WatermarkWeight::Nothing => {}
            }
            if self.may_have_filled_gap(signer, &theirs) {
                self.peer_mut(signer, cx.now).comparison.may_have_changed = true;
                self.facts_changed = true;
            }
            return self.on_matching_watermark(signer, cx);
        }
        let claim = Claim::all(cx.now, theirs);
        let is_answered = self.unanswered(signer, claim).is_none();
        let differ = Some((theirs.state, mine.state));
        let peer = self.peer_mut(signer, cx.now);
        // React only to a new difference, or a permanent one would keep the swarm busy.
        if std::mem::replace(&mut peer.comparison.differed, differ) != differ {
            self.reset_trickle(cx);
        }
        // A peer with fewer entries will hear our watermark and open the session itself.
        if theirs.set.count() < mine.set.count() {
            self.on_stale_watermark(signer, &theirs, cx);
        } else if !is_answered {
            self.record_claim(signer, claim, cx);
        }
    }

    /// Members skip periodic comparisons only while they hear their archives, so only other
    /// archives may suppress an archive's watermark. For everyone else one archive's is enough,
    /// which keeps traffic per node independent of the swarm's size.
    fn weight_of(&self, signer: NodeId, me: NodeId) -> WatermarkWeight {
        match (self.answers_as_archive(me), self.is_archive(signer)) {
            (true, true) | (false, false) => WatermarkWeight::Half,
            (true, false) => WatermarkWeight::Nothing,
            (false, true) => WatermarkWeight::Enough,
        }
    }
}
