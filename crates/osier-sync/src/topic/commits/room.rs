//! A node that has no room for other members' entries says so, and does not report that it is synced
//! (`STO-230`). Its markers do not change: they are true of what it holds, and the writers keep the rest
//! as pending.

use osier_core::{EntryHash, Instant};

use crate::{
    context::Context, input::DiskError, limit::REFUSAL_LASTS, schedule::TopicTimer,
    tips::ChainLink, topic::commits::Commits,
};

#[derive(Debug)]
pub(crate) struct LackOfRoom {
    pub(super) cause: String,
    /// One of the entries. Once it is stored, there is room again.
    pub(super) entry: EntryHash,
    pub(super) until: Instant,
}

impl Commits {
    /// Returns whether the lack of room is new.
    pub(crate) fn note_refusal(
        &mut self,
        entries: &[ChainLink],
        error: &DiskError,
        cx: &mut Context<'_>,
    ) -> bool {
        let cause = match error {
            DiskError::Full(_) => "its disk is full".to_owned(),
            DiskError::TopicFull(_) | DiskError::TokenFull(..) => error.to_string(),
            DiskError::Other(_) => return false,
        };
        let until = cx.now.after(REFUSAL_LASTS);
        let is_new = self.refusal.is_none();
        self.refusal = entries.first().map(|first| {
            Box::new(LackOfRoom {
                cause,
                entry: first.hash,
                until,
            })
        });
        cx.wake_at(TopicTimer::Refusal, until);
        is_new
    }

    /// Returns whether `stored` ends a lack of room.
    pub(crate) fn end_refusal(&mut self, stored: &[ChainLink]) -> bool {
        let ended = self
            .refusal
            .take_if(|refusal| stored.iter().any(|link| link.hash == refusal.entry));
        ended.is_some()
    }

    /// Nobody has offered entries since, as when their writer has gone. Returns whether a lack of room ends.
    pub(crate) fn expire_refusal(&mut self, now: Instant) -> bool {
        self.refusal
            .take_if(|refusal| refusal.until <= now)
            .is_some()
    }

    /// Why the store has lately refused entries of other members.
    pub(crate) fn lack_of_room(&self) -> Option<&str> {
        Some(&self.refusal.as_ref()?.cause)
    }

    /// Returns whether there was a lack of room.
    pub(crate) fn forget_refusal(&mut self) -> bool {
        self.refusal.take().is_some()
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{Seq, Writing};

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, at, node};

    #[test]
    fn a_lack_of_room_lasts_until_a_refused_entry_is_stored() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let mut commits = fixture.base().commits;
        let link = |byte| {
            [ChainLink {
                author: node(OWNER),
                hash: EntryHash::from_bytes([byte; 32]),
                seq: Seq::FIRST,
                prev: None,
            }]
        };
        assert!(commits.note_refusal(&link(1), &DiskError::TopicFull(1), &mut fixture.cx()));
        assert!(!commits.end_refusal(&link(2)) && !commits.expire_refusal(at(1)));
        assert!(commits.end_refusal(&link(1)));
        assert_eq!(commits.lack_of_room(), None);
    }
}
