//! When the ledger goes to disk.

use osier_core::Instant;
use osier_policy::{Change, LedgerWrite};

use crate::{
    context::Context,
    limit,
    schedule::TopicTimer,
    topic::{base::Base, commits::Origin, history::History},
};

/// What the disk lacks of the ledger.
#[derive(Debug, Default)]
pub(crate) struct LedgerFile {
    /// When it was last written in this run.
    saved: Option<Instant>,
    pub(super) is_stale: bool,
    /// Whether it lacks something that must not wait for the next regular write.
    pub(super) is_urgent: bool,
    /// When to decide whether to write it.
    pub(super) due: Option<Instant>,
}

impl LedgerFile {
    pub(super) const fn hurry(&mut self) {
        self.is_urgent = true;
    }
}

impl History {
    /// Stores the ledger at once if a store came or went, and soon after other changes.
    pub(crate) fn store_ledger(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        // The next run must know which sequence numbers this one may have used.
        let has_begun_signing =
            self.ledger_file.saved.is_none() && self.ledger.sequence() > self.run.base_sequence;
        match self.ledger.take_change() {
            Change::Standing => {
                self.save_ledger(base, cx);
                if self.vouches_for_itself(base) {
                    // Members learn from its next checkpoint who has left.
                    base.reset_trickle(cx);
                }
            }
            Change::Progress => self.save_ledger_soon(cx),
            Change::None if has_begun_signing => self.save_ledger_soon(cx),
            Change::None => {}
        }
    }

    pub(crate) fn ledger_due(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        self.ledger_file.due = None;
        // If everything is covered, forgetting it only makes `since` earlier after a crash.
        let is_covered = !base.commits.is_whole() || !self.ledger.has_uncovered();
        let may_wait = is_covered && !self.ledger_file.is_urgent;
        let next = self
            .ledger_file
            .saved
            .map(|at| at.after(limit::LEDGER_SAVE_EVERY));
        match next.filter(|at| may_wait && *at > cx.now) {
            Some(at) => self.save_ledger_at(at, cx),
            None => self.save_ledger(base, cx),
        }
    }

    /// Stores the notes when the topic stops. The ledger costs a full transaction, so a node that
    /// has met nobody leaves it out.
    pub(crate) fn save_at_stop(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        if self.ledger_file.is_stale || self.ledger.sequence() > self.run.base_sequence {
            self.save_ledger(base, cx);
        } else {
            self.save_notes(base, cx);
        }
    }

    pub(crate) fn on_ledger_saved(&mut self, write: &LedgerWrite) {
        self.ledger.mark_stored(write);
    }

    pub(crate) fn ledger_not_saved(&mut self, cx: &mut Context<'_>) {
        self.ledger_file.saved = None;
        self.save_ledger_soon(cx);
    }

    pub(super) fn save_ledger(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        cx.cancel(TopicTimer::SaveLedger);
        self.ledger_file = LedgerFile {
            saved: Some(cx.now),
            is_stale: false,
            is_urgent: false,
            due: None,
        };
        self.commit(base, Vec::new(), Origin::Ledger, cx);
    }

    fn save_ledger_soon(&mut self, cx: &mut Context<'_>) {
        self.save_ledger_at(cx.now.after(limit::PEER_SAVE_DELAY), cx);
    }

    fn save_ledger_at(&mut self, at: Instant, cx: &mut Context<'_>) {
        self.ledger_file.is_stale = true;
        if self.ledger_file.due.is_none_or(|due| at < due) {
            self.ledger_file.due = Some(at);
            cx.wake_at(TopicTimer::SaveLedger, at);
        }
    }
}
