//! Decides whether a candidate belongs in a query's result.

use osier_nostr::{
    Event, Filter, Seconds,
    nip::{nip17::Viewer, nip40},
};

use crate::{
    cursor::Candidate,
    error::Cause,
    view::{EventView, Inner},
    work_budget::WorkBudget,
};

/// The snapshot, viewer and time of a query.
#[derive(Debug)]
pub(crate) struct QueryContext {
    pub(crate) view: EventView,
    pub(crate) viewer: Viewer,
    pub(crate) now: Seconds,
    /// Events loaded because their rows could not decide the match.
    read: u64,
}

impl QueryContext {
    pub(crate) fn new(view: EventView, viewer: &Viewer, now: Seconds) -> Self {
        Self {
            view,
            viewer: viewer.clone(),
            now,
            read: 0,
        }
    }

    pub(crate) fn inner(&self) -> &Inner {
        self.view.inner()
    }

    /// Loads a candidate if it matches and is visible (`NOS-10`). Deleted, replaced and vanished
    /// events are not indexed, which leaves gating and expiration to check.
    pub(crate) fn event(
        &self,
        filter: &Filter,
        candidate: &Candidate,
        turn: &mut WorkBudget,
    ) -> Result<Option<Event>, redb::Error> {
        if candidate
            .row
            .is_some_and(|row| row.expires.is_over(self.now))
        {
            return Ok(None);
        }
        let event = self.inner().load(&candidate.version.id)?;
        turn.event(&event);
        let is_shown = filter.matches(&event)
            && self.viewer.sees(&event)
            && !nip40::is_expired(&event, self.now);
        Ok(is_shown.then_some(event))
    }

    /// Like [`Self::event`], but counts towards the limit on loaded events (`NOS-60`).
    pub(crate) fn read(
        &mut self,
        filter: &Filter,
        candidate: &Candidate,
        turn: &mut WorkBudget,
    ) -> Result<Option<Event>, Cause> {
        self.read += u64::from(!candidate.is_certain);
        if self.read > self.read_max() {
            return Err(Cause::TooMuch);
        }
        Ok(self.event(filter, candidate, turn)?)
    }

    /// Whether a candidate belongs in the result. Loads the event only if necessary.
    pub(crate) fn gets(
        &mut self,
        filter: &Filter,
        candidate: &Candidate,
        turn: &mut WorkBudget,
    ) -> Result<bool, Cause> {
        if !candidate.is_certain {
            return Ok(self.read(filter, candidate, turn)?.is_some());
        }
        let expires = if let Some(row) = candidate.row {
            Some(row.expires)
        } else {
            turn.rows(1);
            let row = self.inner().row(&candidate.version.id)?;
            row.map(|row| row.expires)
        };
        Ok(expires.is_some_and(|expires| !expires.is_over(self.now)))
    }

    pub(crate) fn read_max(&self) -> u64 {
        self.inner().db.settings().read_events_max
    }
}
