//! How much is read before others have their turn.

use osier_nostr::Event;

/// Index rows that one call may still look at. A step that has begun is finished, so a call may
/// read somewhat more than it was given, and always gets somewhere.
#[derive(Debug)]
pub(crate) struct WorkBudget {
    left: usize,
}

/// What reading an event costs, in rows, however short it is.
const EVENT_ROWS: usize = 4;

/// Bytes of an event's text that cost as much as a row: they are copied and parsed. A page of short
/// events stays one turn, and a turn holds few of the largest.
const ROW_BYTES: usize = 256;

impl WorkBudget {
    /// A turn of so many rows.
    pub(crate) fn of(rows: usize) -> Self {
        Self { left: rows.max(1) }
    }

    /// So many rows have been read, or looked for.
    pub(crate) fn rows(&mut self, rows: usize) {
        self.left = self.left.saturating_sub(rows);
    }

    /// An event has been read.
    pub(crate) fn event(&mut self, event: &Event) {
        self.rows(EVENT_ROWS + event.json().len() / ROW_BYTES);
    }

    /// Whether others are to go on.
    pub(crate) fn is_over(&self) -> bool {
        self.left == 0
    }
}
