//! Bounds the work of one call, so that queries share threads fairly.

use osier_nostr::Event;

/// The index rows that a call may still read before it returns `Poll::Pending`. A started step
/// always finishes, so a call may overshoot but always makes progress.
#[derive(Debug)]
pub(crate) struct WorkBudget {
    left: usize,
}

/// The fixed cost of loading an event, in rows.
pub(crate) const EVENT_ROWS: usize = 4;

/// Bytes of JSON that cost as much as one row. A page of short events fits the default budget, but
/// only a few of the largest do.
const ROW_BYTES: usize = 256;

impl WorkBudget {
    pub(crate) fn new(rows: usize) -> Self {
        Self { left: rows.max(1) }
    }

    pub(crate) fn charge_rows(&mut self, rows: usize) {
        self.left = self.left.saturating_sub(rows);
    }

    pub(crate) fn charge_event(&mut self, event: &Event) {
        self.charge_rows(EVENT_ROWS + event.json().len() / ROW_BYTES);
    }

    pub(crate) fn is_exhausted(&self) -> bool {
        self.left == 0
    }
}
