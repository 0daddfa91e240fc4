//! Decides whether a candidate belongs in a query's result.

use std::collections::BTreeMap;

use osier_nostr::{
    Event, EventId, Filter, Seconds,
    nip::{nip17::Viewer, nip40},
};

use crate::{
    error::Cause,
    offload::LOAD_COST,
    query::{
        cursor::Candidate,
        view::{EventView, Snapshot},
        work_budget::{EVENT_ROWS, WorkBudget},
    },
};

/// The snapshot, viewer and time of a query.
#[derive(Debug)]
pub(crate) struct QueryContext {
    pub(crate) view: EventView,
    pub(crate) viewer: Viewer,
    pub(crate) now: Seconds,
    /// Requested events that are durable, but not in the snapshot's tables yet.
    pub(crate) deferred: BTreeMap<EventId, Event>,
    /// Events loaded because their rows could not decide the match.
    loaded: u64,
}

impl QueryContext {
    pub(crate) fn new(view: EventView, viewer: &Viewer, now: Seconds) -> Self {
        Self {
            view,
            viewer: viewer.clone(),
            now,
            deferred: BTreeMap::new(),
            loaded: 0,
        }
    }

    pub(crate) fn snapshot(&self) -> &Snapshot {
        self.view.snapshot()
    }

    /// Loads a candidate if it matches and is visible (`NOS-10`). Deleted, replaced and vanished
    /// events are not indexed, which leaves gating and expiration to check.
    pub(crate) fn load(
        &self,
        filter: &Filter,
        candidate: &Candidate,
        budget: &mut WorkBudget,
    ) -> Result<Option<Event>, redb::Error> {
        if candidate
            .row
            .is_some_and(|row| row.expires.is_expired(self.now))
        {
            return Ok(None);
        }
        let snapshot = self.snapshot();
        let id = &candidate.version.id;
        let event = if let Some(event) = self.deferred.get(id) {
            Some(event.clone())
        } else if snapshot.is_offloaded(id)? {
            budget.charge_rows(usize::from(LOAD_COST) * EVENT_ROWS);
            snapshot.load_offloaded(id, self.now)?
        } else {
            Some(snapshot.load(id)?)
        };
        let Some(event) = event else {
            return Ok(None);
        };
        budget.charge_event(&event);
        let is_visible = filter.matches(&event)
            && self.viewer.sees(&event)
            && !nip40::is_expired(&event, self.now)
            && !snapshot.withholds(&event)?;
        Ok(is_visible.then_some(event))
    }

    /// Like [`Self::load`], but counts towards the limit on loaded events (`NOS-231`).
    pub(crate) fn load_limited(
        &mut self,
        filter: &Filter,
        candidate: &Candidate,
        budget: &mut WorkBudget,
    ) -> Result<Option<Event>, Cause> {
        self.loaded += if self.snapshot().is_offloaded(&candidate.version.id)? {
            LOAD_COST.into()
        } else {
            u64::from(!candidate.is_certain)
        };
        if self.loaded > self.read_max() {
            return Err(Cause::TooExpensive);
        }
        Ok(self.load(filter, candidate, budget)?)
    }

    /// Whether a candidate belongs in the result. Loads the event only if necessary.
    pub(crate) fn matches(
        &mut self,
        filter: &Filter,
        candidate: &Candidate,
        budget: &mut WorkBudget,
    ) -> Result<bool, Cause> {
        if !candidate.is_certain || self.viewer.checks_every_event() {
            return Ok(self.load_limited(filter, candidate, budget)?.is_some());
        }
        let expires = if let Some(row) = candidate.row {
            Some(row.expires)
        } else {
            budget.charge_rows(1);
            let row = self.snapshot().row(&candidate.version.id)?;
            row.map(|row| row.expires)
        };
        Ok(expires.is_some_and(|expires| !expires.is_expired(self.now)))
    }

    pub(crate) fn read_max(&self) -> u64 {
        self.snapshot().db.settings().read_events_max
    }
}
