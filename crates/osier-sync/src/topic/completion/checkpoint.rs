//! Signs this node's checkpoints, and takes in those of others (`CMP-42`, `SES-23`).

use std::{collections::VecDeque, sync::Arc};

use osier_core::{
    Checkpoint, Completeness, Currency, Instant, NodeId, NodeSecret, Sequel, Signed, Timestamp,
    limit::CHECKPOINT_TIPS_MAX,
};
use osier_policy::{Heard, state_declaration};
use osier_session::{Checkpoints, Gossip, Lsn, limit::CHECKPOINTS_PASSED_ON_MAX};
use osier_status::BehindCause;

use crate::{
    context::Context,
    engine::{BucketStatement, Now},
    limit,
    topic::Topic,
};

/// The state of signing and exchanging checkpoints that a restart forgets.
#[derive(Debug)]
pub(crate) struct Run {
    /// Earlier runs of this store used no greater sequence number, if they could store theirs.
    pub(crate) base_sequence: u64,
    /// The same, including the earlier runs of this process.
    pub(crate) earlier_sequence: u64,
    pub(crate) started: Timestamp,
    /// When the node last woke up. Sessions that began earlier do not show who is in reach.
    pub(crate) awake_since: Instant,
    /// Whether a peer has given this node's connection to another with the same key.
    pub(crate) was_replaced: bool,
    /// Whether this process has taken a new store id because another store had replaced its own.
    pub(crate) has_renewed_replaced_store: bool,
    /// Checkpoints of nodes that are not trusted yet. Their grants may be among the next entries.
    pub(crate) untrusted: VecDeque<Signed<Checkpoint>>,
    /// The last checkpoint that was gossiped, and when.
    gossiped: Option<(Instant, News)>,
}

/// What a checkpoint says of this node's completeness, of the other stores, and of a declaration.
pub(crate) type Standing = (Currency, Vec<Sequel>, Option<Timestamp>);

/// What makes a checkpoint worth gossiping at once: its position, revision and standing.
type News = (u64, u64, Standing);

/// The last checkpoint that a peer presented as its own.
#[derive(Debug, Clone)]
pub(crate) struct Presented {
    pub(crate) heard: Arc<Heard>,
    pub(crate) is_covered: bool,
    /// Whether the peer has been in reach, and this node awake, ever since.
    pub(crate) is_in_reach: bool,
}

impl Run {
    pub(crate) const fn new(base_sequence: u64, started: Timestamp) -> Self {
        Self {
            base_sequence,
            earlier_sequence: base_sequence,
            started,
            awake_since: Instant::START,
            was_replaced: false,
            has_renewed_replaced_store: false,
            untrusted: VecDeque::new(),
            gossiped: None,
        }
    }

    pub(crate) fn has_just_gossiped(&self, now: Instant) -> bool {
        let gossiped = self.gossiped.as_ref();
        gossiped.is_some_and(|(at, _)| now.since(*at) < limit::ANNOUNCEMENT_SETTLE)
    }
}

pub(crate) const fn currency(completeness: &Completeness) -> Currency {
    match completeness {
        Completeness::Partial => Currency::Partial,
        Completeness::Outdated { .. } => Currency::Outdated,
        Completeness::Complete { .. } => Currency::Current,
    }
}

impl Topic {
    /// Describes what is durable now (`SES-208`). A snapshot that is taken afterwards holds all of
    /// it.
    pub(crate) fn sign_checkpoint(
        &mut self,
        completeness: &Completeness,
        secret: &NodeSecret,
        wall: Timestamp,
    ) -> Signed<Checkpoint> {
        Signed::sign(
            secret,
            &self.checkpoint(completeness, secret.node_id(), wall),
        )
    }

    /// The same for light nodes, in a size that does not depend on the number of authors.
    pub(crate) fn sign_short_checkpoint(
        &mut self,
        completeness: &Completeness,
        cx: &Context<'_>,
    ) -> Signed<Checkpoint> {
        let mut checkpoint = self.checkpoint(completeness, cx.me, cx.wall);
        // It may be this store's last, and the other archives can cover it only from where they have heard of the log.
        let unannounced = match &self.run.gossiped {
            Some((_, (position, ..))) if self.neighbors() > 0 => {
                self.tips.count_after(Lsn::new(*position))
            }
            _ => 0,
        };
        let max = unannounced.clamp(limit::SHORT_CHECKPOINT_TIPS, CHECKPOINT_TIPS_MAX);
        checkpoint.tips = self.tips.list(self.held.last, max);
        Signed::sign(cx.secret, &checkpoint)
    }

    fn checkpoint(
        &mut self,
        completeness: &Completeness,
        me: NodeId,
        wall: Timestamp,
    ) -> Checkpoint {
        let time = self.reported_until(wall);
        let complete_until = if completeness.is_complete() {
            Some(self.ledger.proven_until(time))
        } else {
            self.complete_until()
        };
        let mut checkpoint = Checkpoint {
            topic: self.id(),
            store: self.ledger.store(),
            run: self.ledger.run().run,
            run_start: self.ledger.run().position,
            version: osier_core::Version {
                position: self.held.last.get(),
                sequence: self.ledger.next_sequence(),
            },
            time,
            set: self.held.summary.set,
            state: self.held.summary.state,
            tips: self.tips.list(self.held.last, CHECKPOINT_TIPS_MAX),
            currency: currency(completeness),
            complete_until,
            covers: self.ledger.covers(self.answers_as_archive(me)),
        };
        if let Some(declared) = self.completeness.declared {
            state_declaration(&mut checkpoint, declared);
        }
        checkpoint
    }

    pub(crate) fn bucket_statement(&mut self, secret: &NodeSecret, now: Now) -> BucketStatement {
        let completeness = self.completeness_at_rest(secret.node_id(), now.at);
        BucketStatement {
            checkpoint: self.sign_checkpoint(&completeness, secret, now.wall),
            completeness,
            time: now.wall,
            runs: self.ledger.runs_to_upload(),
        }
    }

    /// Called when the ledger has begun another run without a restart.
    pub(crate) fn on_new_run(&mut self, cx: &mut Context<'_>) {
        // The checkpoints that this process has signed so far are not those of a duplicate.
        self.run.started = cx.wall;
        self.run.earlier_sequence = self.ledger.sequence();
        if self.batches_with_entries().next().is_some() {
            self.save_ledger(cx);
        }
    }

    /// The checkpoints to send in a session with `peer`.
    pub(crate) fn checkpoints_for(
        &mut self,
        peer: NodeId,
        completeness: &Completeness,
        cx: &Context<'_>,
    ) -> Checkpoints {
        let own = self.sign_checkpoint(completeness, cx.secret, cx.wall);
        // This tells any node that it was rolled back, or that its key is in use elsewhere.
        let presented = self
            .peers
            .get(&peer)
            .and_then(|known| known.presented.as_ref());
        let echo = presented.and_then(|presented| presented.heard.signed.as_ref());
        let known = self.ledger.to_pass_on(peer);
        let echo = echo.filter(|signed| !known.contains(signed));
        let passed_on = echo.into_iter().chain(known);
        Checkpoints {
            own,
            passed_on: passed_on.take(CHECKPOINTS_PASSED_ON_MAX).cloned().collect(),
        }
    }

    /// Gossips a checkpoint if this node is an archive and has news, or has been quiet for long
    /// (`GOS-205`).
    pub(crate) fn gossip_checkpoint(&mut self, cx: &mut Context<'_>) {
        // What a node holds while it is still filling up is of no use to others.
        if !self.answers_as_archive(cx.me) || !self.has_everything() || self.neighbors() == 0 {
            return;
        }
        let completeness = self.completeness_for(NodeId::NOBODY, cx.me, cx.now);
        let standing = self.announced_standing(&completeness);
        let revision = self.ledger.vector().revision();
        let news = (self.held.last.get(), revision, standing);
        let is_known = self.run.gossiped.as_ref().is_some_and(|(at, last)| {
            *last == news && cx.now.since(*at) < limit::CHECKPOINT_REPEATED_AFTER
        });
        if is_known && !self.stopping {
            return;
        }
        self.run.gossiped = Some((cx.now, news));
        let signed = self.sign_checkpoint(&completeness, cx.secret, cx.wall);
        self.broadcast(Gossip::Checkpoint(signed), cx);
    }

    pub(crate) fn announced_standing(&self, completeness: &Completeness) -> Standing {
        let covers = self.ledger.store_covers();
        let sequels = covers.iter().map(|cover| cover.sequel).collect();
        (currency(completeness), sequels, self.completeness.declared)
    }

    /// Handles the checkpoints of a session that began at `opened`, and returns the peer's own.
    pub(crate) fn on_checkpoints(
        &mut self,
        peer: NodeId,
        opened: Instant,
        checkpoints: Checkpoints,
        cx: &mut Context<'_>,
    ) -> Option<Arc<Heard>> {
        let own = Arc::new(self.on_passed_on(peer, checkpoints, cx)?);
        self.present(&own, opened, cx);
        Some(own)
    }

    /// The same for an answer outside a session. It announces entries like any checkpoint
    /// (`CMP-206`), but is no visit.
    pub(crate) fn on_checkpoints_in_passing(
        &mut self,
        peer: NodeId,
        checkpoints: Checkpoints,
        cx: &mut Context<'_>,
    ) -> Option<Heard> {
        let signed = checkpoints.own.clone();
        let own = self.on_passed_on(peer, checkpoints, cx);
        self.on_checkpoint(signed, cx);
        own
    }

    /// Handles the checkpoints that a peer has passed on, and returns its own.
    pub(crate) fn on_passed_on(
        &mut self,
        peer: NodeId,
        checkpoints: Checkpoints,
        cx: &mut Context<'_>,
    ) -> Option<Heard> {
        // A peer must not present another node's checkpoint as its own.
        let own = self
            .verify(checkpoints.own, cx)
            .filter(|own| own.node == peer);
        for signed in checkpoints.passed_on {
            self.on_carried_checkpoint(signed, own.as_ref(), cx);
        }
        own
    }

    /// Handles a checkpoint that came by gossip or from a bucket.
    pub(crate) fn on_checkpoint(&mut self, signed: Signed<Checkpoint>, cx: &mut Context<'_>) {
        self.on_carried_checkpoint(signed, None, cx);
    }

    fn on_carried_checkpoint(
        &mut self,
        signed: Signed<Checkpoint>,
        carrier: Option<&Heard>,
        cx: &mut Context<'_>,
    ) {
        let signer = signed.claimed_signer();
        if signer != cx.me && !self.is_archive(signer) {
            return self.keep_untrusted(signed);
        }
        if self.ledger.knows(&signed) {
            return;
        }
        let Some(mut heard) = self.verify(signed, cx) else {
            return;
        };
        if let Some(carrier) = carrier {
            heard.cap_as(&carrier.checkpoint);
        }
        if signer == cx.me {
            self.on_own_checkpoint(&heard, cx);
        } else {
            self.ledger.learn(&heard);
            self.confirm_by_tips(&heard, cx.me);
            self.notice_new_currency(&heard);
            self.ask_for_text_again(signer, cx);
        }
        self.on_ledger_news();
    }

    /// Records that a peer has described itself in a session that began at `opened`.
    pub(crate) fn present(&mut self, heard: &Arc<Heard>, opened: Instant, cx: &mut Context<'_>) {
        let is_fresh = opened >= self.run.awake_since;
        let peer = self.peer_mut(heard.node, cx.now);
        let is_reached = peer.is_reached();
        let store = peer
            .presented
            .as_ref()
            .map(|presented| presented.heard.checkpoint.store);
        let is_void =
            peer.proof().is_some() && store.is_some_and(|store| store != heard.checkpoint.store);
        peer.comparison.exchanged = cx.now;
        peer.presented = Some(Presented {
            heard: Arc::clone(heard),
            is_covered: false,
            is_in_reach: is_fresh && is_reached,
        });
        if !self.is_archive(heard.node) {
            if is_fresh && is_reached {
                self.ledger.meet_untrusted(heard);
            }
            return;
        }
        self.confirm_by_tips(heard, cx.me);
        if is_void {
            // It came back with another store before its link could time out.
            self.fall_behind(BehindCause::NewProvider, cx);
        }
        if is_fresh {
            self.read_clock_of(heard.node, heard.checkpoint.time, opened, cx.now);
            self.ledger.meet(heard);
        } else {
            self.ledger.learn(heard);
        }
        // The connection can close before the session's events are through.
        if !is_reached && !self.stopping {
            self.ledger.leave(heard.node);
        }
        self.on_ledger_news();
    }

    /// Brings the ledger in line with the trust list.
    pub(crate) fn update_ledger_trust(&mut self, new_archives: &[NodeId], cx: &mut Context<'_>) {
        let trust = &self.trust;
        self.ledger
            .retain(|node| node == cx.me || crate::topic::access::is_archive(trust, node));
        if new_archives.is_empty() {
            return;
        }
        for signed in std::mem::take(&mut self.run.untrusted) {
            self.on_checkpoint(signed, cx);
        }
        for node in new_archives {
            let Some(presented) = self.peer_mut(*node, cx.now).presented.clone() else {
                continue;
            };
            // A node that is gone was no archive while it was here, so nobody waits for it.
            if presented.is_in_reach {
                self.ledger.meet(&presented.heard);
                if presented.is_covered {
                    self.cover(&presented.heard);
                }
            }
        }
        self.on_ledger_news();
    }

    pub(crate) fn verify(&self, signed: Signed<Checkpoint>, cx: &mut Context<'_>) -> Option<Heard> {
        let verified = signed.clone().verify(cx.keys).ok()?;
        let is_valid = verified.topic == self.id() && verified.is_well_formed();
        is_valid.then(|| Heard {
            node: verified.signer(),
            checkpoint: verified.into_inner(),
            signed: Some(signed),
            at: cx.wall,
        })
    }

    fn keep_untrusted(&mut self, signed: Signed<Checkpoint>) {
        let waiting = &mut self.run.untrusted;
        if waiting.contains(&signed) {
            return;
        }
        if waiting.len() >= limit::UNTRUSTED_CHECKPOINTS_MAX {
            waiting.pop_front();
        }
        waiting.push_back(signed);
    }

    /// An archive that has become complete, or has stopped being so, needs another session.
    fn notice_new_currency(&mut self, heard: &Heard) {
        let Some(peer) = self.peers.get_mut(&heard.node) else {
            return;
        };
        let Some(presented) = &peer.presented else {
            return;
        };
        let old = &presented.heard.checkpoint;
        let new = &heard.checkpoint;
        if new.store == old.store
            && new.version.sequence > old.version.sequence
            && new.currency != old.currency
        {
            peer.comparison.may_have_changed = true;
        }
    }
}
