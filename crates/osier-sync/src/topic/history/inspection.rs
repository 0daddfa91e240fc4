//! Looks up a checkpoint's tips in the store, to cover it without a session (`CMP-207`).

use osier_core::{Instant, NodeId, Writing};
use osier_session::Lsn;

use crate::{
    context::Context,
    inspection::{Inspected, Inspection, Question, TipsQuestion},
    limit,
    output::Output,
    schedule::TopicTimer,
    topic::{base::Base, history::History, peers::peer::Peer},
};

/// The lookups of tips. One runs at a time.
#[derive(Debug, Default)]
pub(crate) struct Inspections {
    /// When the one in progress was requested.
    requested: Option<Instant>,
    /// Its result, until the entries that it saw have been reported to watchers.
    pub(super) result: Option<Inspected>,
    /// The end of the log at the last request, and when that was. `None` after a new checkpoint.
    pub(super) last: Option<(Lsn, Instant)>,
    /// The earliest time at which one may read whole chains.
    next_walk: Instant,
}

impl Inspections {
    /// Has the next lookup run even if the log has not grown.
    pub(super) const fn repeat(&mut self) {
        self.last = None;
    }

    /// Until when a verdict should wait for the lookup in progress.
    pub(crate) fn awaited_until(&self) -> Option<Instant> {
        self.requested
            .map(|at| at.after(limit::ANNOUNCEMENT_SETTLE))
    }
}

impl History {
    pub(crate) fn on_inspected(&mut self, found: Inspected) {
        self.inspections.result = Some(found);
    }

    /// Applies the result of a lookup, and requests the next one if it could find anything new.
    pub(crate) fn inspect(&mut self, base: &mut Base, is_stuck: bool, cx: &mut Context<'_>) {
        let last = base.commits.held().last;
        if let Some(found) = self.inspections.result.take_if(|found| found.upto <= last) {
            self.inspections.requested = None;
            if found.has_walked {
                self.inspections.next_walk = cx.now.after(limit::WALK_GAP);
            }
            base.facts_changed.set();
            // This node may have begun to prune since the lookup was requested.
            if base.commits.is_whole() {
                for checkpoint in &found.covered {
                    // The tips of a later checkpoint may continue where this one ends. Without progress, the
                    // next lookup would find the same.
                    if self.ledger.cover_tips(checkpoint) {
                        self.inspections.repeat();
                    }
                }
            }
        }
        let is_repeat = self
            .inspections
            .last
            .is_some_and(|(position, _)| position == last);
        if is_repeat
            || self.inspections.requested.is_some()
            || !base.commits.is_whole()
            || base.is_stopping()
        {
            return;
        }
        let with_revoked = is_stuck && self.may_lack_only_revoked(base);
        let entries = if with_revoked {
            u64::MAX
        } else {
            base.commits.entries()
        };
        let checkpoints = self.ledger.tips_to_check(entries);
        if checkpoints.is_empty() {
            return;
        }
        // A snapshot makes the store apply its backlog, which a busy topic must not do per entry.
        let earliest = self
            .inspections
            .last
            .map(|(_, at)| at.after(limit::INSPECTION_GAP));
        if let Some(at) = earliest.filter(|at| *at > cx.now) {
            return cx.wake_at(TopicTimer::Inspect, at);
        }
        self.inspections.requested = Some(cx.now);
        self.inspections.last = Some((last, cx.now));
        let topic = base.id();
        // Most gaps close by themselves, so a walk is the last resort before asking a person.
        let may_walk = is_stuck && self.inspections.next_walk <= cx.now;
        cx.push(Output::Inspect(Inspection(Question::Tips(TipsQuestion {
            topic,
            checkpoints,
            may_walk,
            with_revoked,
        }))));
    }

    /// Whether to allow for checkpoints from before a revocation, some of whose entries have left the log. An archive in
    /// reach signs another once it knows. In a closed space, the entries may count again under a later roster.
    fn may_lack_only_revoked(&self, base: &Base) -> bool {
        let may_answer = |node: &NodeId| {
            base.peers.get(node).is_some_and(Peer::is_reached) && !base.peers.is_drained(*node)
        };
        !base.authority.is_closed()
            && base.ticket().writing() == Writing::Granted
            && !self.archives_ahead(base).iter().any(may_answer)
    }

    /// Has the next lookup run even if the log has not grown.
    pub(crate) const fn repeat_inspection(&mut self) {
        self.inspections.repeat();
    }
}
