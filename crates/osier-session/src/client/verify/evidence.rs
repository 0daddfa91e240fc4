//! Proof that a provider was drained (`CMP-8`). Only verifying a marker or a refresh constructs it.

use std::ops::RangeInclusive;

use osier_core::{Completeness, Coverage, Seq, SessionId, SetSum, StateHash};
use osier_view::{Lsn, Token, View, cache_coverage};

use super::super::Granted;
use crate::{
    marker::HistorySyncComplete,
    message::{Mode, Window},
    refresh::{Matched, RefreshMarker},
    version::RequestKind,
};

/// Witness that count, last entry and set sum match (`CMP-8`).
#[derive(Debug, Clone, Copy)]
pub(in crate::client) struct Counted(());

impl Counted {
    pub(super) fn new() -> Self {
        Self(())
    }
}

/// Witness that all of the provider's heads are stored (`CMP-8`).
#[derive(Debug, Clone, Copy)]
pub(super) struct Covered(());

impl Covered {
    pub(super) fn new() -> Self {
        Self(())
    }
}

/// Witness that the provider shares all our holes (`CMP-8`).
#[derive(Debug, Clone, Copy)]
pub(super) struct Closed {
    dangling: u64,
}

impl Closed {
    pub(super) fn new(dangling: u64) -> Self {
        Self { dangling }
    }
}

/// Proof that a provider's whole snapshot is stored locally.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Evidence {
    session: SessionId,
    mode: Mode,
    coverage: Coverage,
    has_provider_pruned: bool,
    set: SetSum,
    state: StateHash,
    own_state: StateHash,
    received: u64,
    surplus: u64,
    dangling: u64,
    resume: Option<Token>,
    version: u16,
    completeness: Completeness,
    text_asked: Lsn,
    own_entries_held: Vec<RangeInclusive<Seq>>,
}

impl Evidence {
    pub(super) fn new(
        (Counted(()), Covered(()), closed): (Counted, Covered, Closed),
        granted: &Granted,
        marker: &HistorySyncComplete,
        own_state: StateHash,
        own_entries_held: Vec<RangeInclusive<Seq>>,
    ) -> Self {
        Self {
            session: marker.session,
            mode: granted.mode,
            // Nothing is known about entries below the window.
            coverage: match granted.compared() {
                None => marker.covers.coverage,
                Some(Window { floor, .. }) => Coverage::From { floor },
            },
            has_provider_pruned: !marker.covers.coverage.is_complete(),
            set: marker.covers.set,
            state: marker.covers.state,
            own_state,
            received: granted.intake.arrived().count(),
            surplus: granted.upload.wanted(),
            dangling: closed.dangling,
            resume: Some(marker.resume.clone()),
            version: granted.ack.version,
            completeness: marker.completeness.clone(),
            text_asked: granted.text.asked_upto(),
            own_entries_held,
        }
    }

    /// `view` has the result of the refresh.
    pub(crate) fn of_refresh(_: Matched, marker: &RefreshMarker, view: &dyn View) -> Self {
        Self {
            session: marker.session,
            mode: marker.mode(),
            coverage: cache_coverage(marker.floor),
            has_provider_pruned: false,
            set: marker.summary.set,
            state: marker.summary.state,
            own_state: view.summary().state,
            received: marker.entries,
            surplus: 0,
            dangling: if marker.floor.is_none() {
                view.hole_count()
            } else {
                0
            },
            resume: None,
            version: RequestKind::Refresh.number(),
            completeness: marker.completeness.clone(),
            text_asked: Lsn::START,
            own_entries_held: Vec::new(),
        }
    }

    pub fn session(&self) -> SessionId {
        self.session
    }

    pub fn mode(&self) -> Mode {
        self.mode
    }

    /// The provider's statement about its own history; always `Partial` in wire version 1.
    pub fn completeness(&self) -> &Completeness {
        &self.completeness
    }

    /// The local log position up to which the provider has no text that is missing (`CMP-209`).
    pub fn text_asked(&self) -> Lsn {
        self.text_asked
    }

    /// The wire version of the session.
    pub fn version(&self) -> u16 {
        self.version
    }

    /// The provider's coverage, narrowed to the window if one was compared.
    pub fn coverage(&self) -> Coverage {
        self.coverage
    }

    pub fn has_provider_pruned(&self) -> bool {
        self.has_provider_pruned
    }

    /// Entries that the provider's snapshot held.
    pub fn entries(&self) -> u64 {
        self.set.count()
    }

    /// The provider's set.
    pub fn set(&self) -> SetSum {
        self.set
    }

    /// The provider's state.
    pub fn state(&self) -> StateHash {
        self.state
    }

    /// The local state at verification. It differs from the provider's while there is a surplus.
    pub fn own_state(&self) -> StateHash {
        self.own_state
    }

    /// Entries received in the session.
    pub fn received(&self) -> u64 {
        self.received
    }

    /// Entries that the provider's snapshot lacked, and that are being sent to it.
    pub fn surplus(&self) -> u64 {
        self.surplus
    }

    /// Positions in this node's chain whose entries the provider's snapshot held (`CMP-219`). Empty
    /// if the coverage is complete and there is no surplus: it held them all then.
    pub fn own_entries_held(&self) -> &[RangeInclusive<Seq>] {
        &self.own_entries_held
    }

    /// The number of holes that both sides have. They do not block completion.
    pub fn dangling(&self) -> u64 {
        self.dangling
    }

    /// The token to keep for the next session with this provider. A refresh has none.
    pub fn resume(&self) -> Option<&Token> {
        self.resume.as_ref()
    }
}
