//! An initiator's bookkeeping: results, stall detection and deduplication.

use std::collections::BTreeMap;

use crate::{
    Bound, Frame, Id, Malformed, Misbehaved, Payload, STALL_ROUNDS_MAX, error::ReconcileError,
};

/// The result of one round.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// The next frame to send, or `None` if the exchange is finished.
    ///
    /// A responder can finish early by sending no ranges. Compare summaries to be sure that the
    /// sets are equal.
    pub next: Option<Vec<u8>>,
    /// Ids that only we have, in set order. Each is reported once per exchange.
    pub have: Vec<Id>,
    /// Ids that only the responder claims to have, ascending. Each is reported once per exchange,
    /// unless the responder lists it under several times.
    pub need: Vec<Id>,
}

/// Tracks the *edge*, the start of the leftmost open range (`REC-206`).
///
/// That range is never truncated and both sides split it every round. With an honest peer the edge
/// therefore never retreats, and advances at least every [`STALL_ROUNDS_MAX`] rounds.
#[derive(Debug, Clone)]
pub(crate) struct StallGuard {
    edge: Bound,
    rounds: u32,
    rounds_max: u32,
    rounds_stalled: u32,
}

impl StallGuard {
    pub(crate) const fn new(rounds_max: u32) -> Self {
        Self {
            edge: Bound::ZERO,
            rounds: 0,
            rounds_max,
            rounds_stalled: 0,
        }
    }

    /// Rejects a reply that reopens a settled range.
    pub(crate) fn received<E: std::error::Error>(
        &mut self,
        reply: &Frame<'_>,
    ) -> Result<(), ReconcileError<E>> {
        self.rounds += 1;
        match first_open(reply)? {
            Some(edge) if edge < self.edge => Err(Misbehaved::Reopened.into()),
            _ => Ok(()),
        }
    }

    /// Records the edge of the next frame and enforces the round limits.
    pub(crate) fn sending(&mut self, edge: Bound) -> Result<(), Misbehaved> {
        self.rounds_stalled = if edge > self.edge {
            0
        } else {
            self.rounds_stalled + 1
        };
        self.edge = edge;
        if self.rounds_stalled > STALL_ROUNDS_MAX {
            let rounds = self.rounds_stalled;
            return Err(Misbehaved::Stalled { rounds });
        }
        if self.rounds >= self.rounds_max {
            let rounds = self.rounds_max;
            return Err(Misbehaved::TooManyRounds { rounds });
        }
        Ok(())
    }

    pub(crate) const fn rounds(&self) -> u32 {
        self.rounds
    }
}

/// The start of the first range that is not a skip.
pub(crate) fn first_open(frame: &Frame<'_>) -> Result<Option<Bound>, Malformed> {
    let mut ranges = frame.ranges();
    let mut lower = Bound::ZERO;
    while let Some(range) = ranges.next_range()? {
        if range.payload != Payload::Skip {
            return Ok(Some(lower));
        }
        lower = range.upper;
    }
    Ok(None)
}

/// The differences found in one reply.
#[derive(Debug, Default)]
pub(crate) struct RoundDiff {
    pub(crate) have: Vec<Id>,
    pub(crate) need: Vec<Id>,
    spans: Vec<Span>,
}

/// A differing range, and where its ids end in [`RoundDiff`].
#[derive(Debug)]
struct Span {
    upper: Bound,
    have_end: usize,
    need_end: usize,
}

impl RoundDiff {
    fn add(&mut self, upper: Bound, mut have: Vec<Id>, mut need: Vec<Id>) {
        if have.is_empty() && need.is_empty() {
            return;
        }
        self.have.append(&mut have);
        self.need.append(&mut need);
        self.spans.push(Span {
            upper,
            have_end: self.have.len(),
            need_end: self.need.len(),
        });
    }

    pub(crate) fn finish(mut self, next: Option<Vec<u8>>) -> Progress {
        self.need.sort_unstable();
        self.need.dedup();
        Progress {
            next,
            have: self.have,
            need: self.need,
        }
    }
}

/// Reported ids that may come up again (`REC-207`).
///
/// The closing fingerprint of a truncated frame also covers settled ranges, which reopens them.
/// Ranges left of the edge never reopen, so their ids are forgotten.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reported {
    have: BTreeMap<Id, Bound>,
    need: BTreeMap<Id, Bound>,
}

impl Reported {
    /// Adds the ids that no earlier round reported to `diff`.
    pub(crate) fn add_new(
        &mut self,
        diff: &mut RoundDiff,
        upper: Bound,
        have: Vec<Id>,
        need: Vec<Id>,
    ) {
        let have = drop_reported(&mut self.have, have, upper);
        let need = drop_reported(&mut self.need, need, upper);
        diff.add(upper, have, need);
    }

    /// Ends a round: remembers the ids right of `edge` and forgets the others.
    pub(crate) fn settle(&mut self, diff: &RoundDiff, edge: &Bound) {
        self.have.retain(|_, upper| *upper > *edge);
        self.need.retain(|_, upper| *upper > *edge);
        let mut have_from = 0;
        let mut need_from = 0;
        for span in &diff.spans {
            if span.upper > *edge {
                let have = diff.have.get(have_from..span.have_end);
                let need = diff.need.get(need_from..span.need_end);
                let noted = |id: &Id| (*id, span.upper);
                self.have.extend(have.into_iter().flatten().map(noted));
                self.need.extend(need.into_iter().flatten().map(noted));
            }
            have_from = span.have_end;
            need_from = span.need_end;
        }
    }
}

fn drop_reported(known: &mut BTreeMap<Id, Bound>, mut found: Vec<Id>, upper: Bound) -> Vec<Id> {
    found.retain(|id| match known.get_mut(id) {
        Some(last) => {
            *last = upper.max(*last);
            false
        }
        None => true,
    });
    found
}
