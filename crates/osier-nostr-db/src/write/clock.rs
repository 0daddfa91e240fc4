//! What the index keeps of the wall clock, and how it recovers from a wrong one (`NOS-114`).

use osier_core::limit::{CLOCK_SET_MS_MIN, FUTURE_SLACK_MS};
use osier_nostr::Seconds;

use crate::{
    error::{Cause, Context, EventDbError},
    index::EventIndex,
    layout::meta,
    query::view::EventView,
    schema,
};

const DOING: &str = "record the time in";

impl EventIndex {
    /// The time that [`Self::believe`] was last given.
    pub fn believed_time(&self) -> Result<Option<Seconds>, EventDbError> {
        let read = || -> Result<_, Cause> {
            let view = EventView::open(&self.db, &self.store)?;
            Ok(meta::believed(&view.snapshot().tables.meta)?)
        };
        read().context(DOING)
    }

    /// Stores a time that was not in doubt, so that the next start notices a jump.
    pub fn believe(&self, now: Seconds) -> Result<(), EventDbError> {
        let written = self.store.project(DOING, |txn, _| {
            meta::set_believed(&mut txn.open_table(schema::meta)?, now)
        });
        written.context(DOING)
    }

    /// The time through which events were purged, if a clock that was ahead of `now` set it.
    pub fn purged_ahead_of(&self, now: Seconds) -> Result<Option<Seconds>, EventDbError> {
        let purged = self.view()?.snapshot().purged;
        let is_clock_set = now.get() >= CLOCK_SET_MS_MIN / 1_000;
        let is_ahead = purged > now.after(FUTURE_SLACK_MS / 1_000);
        Ok((is_clock_set && is_ahead).then_some(purged))
    }

    /// Takes back a purge by a clock that was ahead. The events whose text is still in the log are
    /// served again.
    pub fn undo_purge(&self, now: Seconds) -> Result<(), EventDbError> {
        self.start_again(now).context(DOING)
    }
}
