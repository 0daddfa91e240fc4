//! A node that has no room for other members' entries says so, and does not report that it is synced
//! (`STO-230`). Its markers do not change: they are true of what it holds, and the writers keep the rest
//! as pending.

use osier_core::{EntryHash, Instant};

use super::Topic;
use crate::{
    context::Context, input::DiskError, limit::REFUSAL_LASTS, schedule::TopicTimer, tips::ChainLink,
};

#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) cause: String,
    /// One of the entries. Once it is stored, there is room again.
    entry: EntryHash,
    until: Instant,
}

impl Topic {
    pub(super) fn note_refusal(
        &mut self,
        entries: &[ChainLink],
        error: &DiskError,
        cx: &mut Context<'_>,
    ) {
        let cause = match error {
            DiskError::Full(_) => "its disk is full".to_owned(),
            DiskError::TopicFull(_) => error.to_string(),
            DiskError::Other(_) => return,
        };
        let until = cx.now.after(REFUSAL_LASTS);
        self.facts_changed |= self.refusal.is_none();
        self.refusal = entries.first().map(|first| {
            Box::new(Refusal {
                cause,
                entry: first.hash,
                until,
            })
        });
        cx.wake_at(TopicTimer::Refusal, until);
    }

    pub(super) fn end_refusal(&mut self, stored: &[ChainLink]) {
        let ended = self
            .refusal
            .take_if(|refusal| stored.iter().any(|link| link.hash == refusal.entry));
        self.facts_changed |= ended.is_some();
    }

    /// Nobody has offered entries since, as when their writer has gone.
    pub(super) fn expire_refusal(&mut self, now: Instant) {
        self.facts_changed |= self
            .refusal
            .take_if(|refusal| refusal.until <= now)
            .is_some();
    }
}
