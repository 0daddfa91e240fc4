//! Signs this node's checkpoints (`CMP-42`, `SES-23`).

use std::collections::VecDeque;

use osier_core::{
    Checkpoint, Completeness, Currency, Instant, NodeId, NodeSecret, Sequel, Signed, Timestamp,
    Tips, limit::CHECKPOINT_TIPS_MAX,
};
use osier_policy::state_declaration;
use osier_session::{Checkpoints, LogEnd, Lsn, limit::CHECKPOINTS_PASSED_ON_MAX};

use crate::{
    context::Context,
    limit,
    topic::{base::Base, history::History},
};

/// The state of signing and exchanging checkpoints that a restart forgets.
#[derive(Debug)]
pub(crate) struct Run {
    /// Earlier runs of this store used no greater sequence number, if they could store theirs.
    pub(super) base_sequence: u64,
    /// The same, including the earlier runs of this process.
    pub(super) earlier_sequence: u64,
    pub(super) started: Timestamp,
    /// Whether a peer has given this node's connection to another with the same key.
    pub(super) was_replaced: bool,
    /// Whether this process has taken a new store id because another store had replaced its own.
    pub(super) has_renewed_replaced_store: bool,
    /// Checkpoints of nodes that are not trusted yet. Their grants may be among the next entries.
    pub(super) untrusted: VecDeque<Signed<Checkpoint>>,
    /// The last checkpoint that was gossiped, and when.
    gossiped: Option<(Instant, CheckpointNews)>,
}

/// What a checkpoint says of this node's completeness, of the other stores, and of a declaration.
pub(crate) type Announcement = (Currency, Vec<Sequel>, Option<Timestamp>);

/// What makes a checkpoint worth gossiping at once: its position, revision and standing.
pub(crate) type CheckpointNews = (u64, u64, Announcement);

impl Run {
    pub(super) const fn new(base_sequence: u64, started: Timestamp) -> Self {
        Self {
            base_sequence,
            earlier_sequence: base_sequence,
            started,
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

impl History {
    /// Describes what is durable now (`SES-208`). A snapshot that is taken afterwards holds all of
    /// it.
    pub(crate) fn sign_checkpoint(
        &mut self,
        base: &Base,
        completeness: &Completeness,
        secret: &NodeSecret,
        wall: Timestamp,
    ) -> Signed<Checkpoint> {
        Signed::sign(secret, &self.checkpoint(base, completeness, wall))
    }

    /// The same for light nodes, in a size that does not depend on the number of authors.
    pub(crate) fn sign_short_checkpoint(
        &mut self,
        base: &Base,
        completeness: &Completeness,
        cx: &Context<'_>,
    ) -> Signed<Checkpoint> {
        let mut checkpoint = self.checkpoint(base, completeness, cx.wall);
        // It may be this store's last, and the other archives can cover it only from where they have heard of the log.
        let unannounced = match &self.run.gossiped {
            Some((_, (position, ..))) if base.peers.neighbors() > 0 => {
                base.commits.tips().count_after(Lsn::new(*position))
            }
            _ => 0,
        };
        let max = unannounced.clamp(limit::SHORT_CHECKPOINT_TIPS, CHECKPOINT_TIPS_MAX);
        checkpoint.tips = base.commits.tips().list(base.commits.held().last, max);
        Signed::sign(cx.secret, &checkpoint)
    }

    fn checkpoint(
        &mut self,
        base: &Base,
        completeness: &Completeness,
        wall: Timestamp,
    ) -> Checkpoint {
        self.ledger.next_sequence();
        Checkpoint {
            tips: base
                .commits
                .tips()
                .list(base.commits.held().last, CHECKPOINT_TIPS_MAX),
            ..self.describe(base, completeness, wall)
        }
    }

    /// What a checkpoint would say now, without tips or a new number.
    pub(crate) fn describe(
        &self,
        base: &Base,
        completeness: &Completeness,
        wall: Timestamp,
    ) -> Checkpoint {
        let time = base.commits.reported_until(wall);
        let complete_until = if completeness.is_complete() {
            Some(self.ledger.proven_until(time))
        } else {
            self.complete_until(base)
        };
        let mut checkpoint = Checkpoint {
            topic: base.id(),
            store: self.ledger.store(),
            run: self.ledger.run().run,
            run_start: self.ledger.run().position,
            version: osier_core::Version {
                position: base.commits.held().last.get(),
                sequence: self.ledger.sequence(),
            },
            time,
            set: base.commits.held().summary.set,
            state: base.commits.held().summary.state,
            tips: Tips::default(),
            currency: currency(completeness),
            complete_until,
            covers: self.ledger.covers(base.answers_as_archive()),
        };
        if let Some(declared) = self.completeness.declared {
            state_declaration(&mut checkpoint, declared);
        }
        checkpoint
    }

    /// Numbers the next checkpoints after one of this store that the disk has no record of.
    pub(crate) fn supersede(&mut self, checkpoint: &Checkpoint) {
        self.ledger.skip_sequence(checkpoint.version.sequence);
    }

    pub(crate) fn begin_run(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        self.ledger.begin_run(cx.random_u64());
        self.on_new_run(base, cx);
    }

    /// Called when the ledger has begun another run without a restart.
    pub(crate) fn on_new_run(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        // The checkpoints that this process has signed so far are not those of a duplicate.
        self.run.started = cx.wall;
        self.run.earlier_sequence = self.ledger.sequence();
        if base.commits.batches_with_entries().next().is_some() {
            self.save_ledger(base, cx);
        }
    }

    /// The checkpoints to send in a session with `peer`.
    pub(crate) fn checkpoints_for(
        &mut self,
        base: &Base,
        peer: NodeId,
        completeness: &Completeness,
        cx: &Context<'_>,
    ) -> Checkpoints {
        let own = self.sign_checkpoint(base, completeness, cx.secret, cx.wall);
        // This tells any node that it was rolled back, or that its key is in use elsewhere.
        let presented = base.peers.get(&peer).and_then(|known| known.presented());
        let echo = presented.and_then(|presented| presented.heard.signed.as_ref());
        let known = self.ledger.to_pass_on(peer);
        let echo = echo.filter(|signed| !known.contains(signed));
        let passed_on = echo.into_iter().chain(known);
        Checkpoints {
            own,
            passed_on: passed_on.take(CHECKPOINTS_PASSED_ON_MAX).cloned().collect(),
        }
    }

    pub(crate) fn announcement(&self, completeness: &Completeness) -> Announcement {
        let covers = self.ledger.store_covers();
        let sequels = covers.iter().map(|cover| cover.sequel).collect();
        (currency(completeness), sequels, self.completeness.declared)
    }

    pub(crate) fn keep_untrusted(&mut self, signed: Signed<Checkpoint>) {
        let waiting = &mut self.run.untrusted;
        if waiting.contains(&signed) {
            return;
        }
        if waiting.len() >= limit::UNTRUSTED_CHECKPOINTS_MAX {
            waiting.pop_front();
        }
        waiting.push_back(signed);
    }

    pub(crate) fn log_end(&self, base: &Base) -> LogEnd {
        LogEnd {
            topic: base.id(),
            store: self.ledger.store(),
            run: self.ledger.run().run,
            point: self.ledger.point(),
            summary: base.commits.held().summary,
        }
    }

    pub(crate) fn take_untrusted(&mut self) -> VecDeque<Signed<Checkpoint>> {
        std::mem::take(&mut self.run.untrusted)
    }

    /// Signs a checkpoint for gossip, unless the last one says the same and is recent.
    pub(crate) fn checkpoint_to_gossip(
        &mut self,
        base: &Base,
        completeness: &Completeness,
        cx: &Context<'_>,
    ) -> Option<Signed<Checkpoint>> {
        let standing = self.announcement(completeness);
        let revision = self.ledger.vector().revision();
        let news = (base.commits.held().last.get(), revision, standing);
        let is_known = self.run.gossiped.as_ref().is_some_and(|(at, last)| {
            *last == news && cx.now.since(*at) < limit::CHECKPOINT_REPEATED_AFTER
        });
        if is_known && !base.is_stopping() {
            return None;
        }
        self.run.gossiped = Some((cx.now, news));
        Some(self.sign_checkpoint(base, completeness, cx.secret, cx.wall))
    }
}

pub(crate) const fn currency(completeness: &Completeness) -> Currency {
    match completeness {
        Completeness::Partial => Currency::Partial,
        Completeness::Outdated { .. } => Currency::Outdated,
        Completeness::Complete { .. } => Currency::Current,
    }
}
