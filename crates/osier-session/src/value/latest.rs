//! Finds the stored values that a new one might not be dated after (`VAL-15`).

use osier_core::{EntryHash, SubjectId, Timestamp};
use osier_reconcile::{Bound, Item};
use osier_view::{Mark, View, ViewError};

use super::Labelled;
use crate::{excerpt::stored_entry, limit::FUTURE_ENTRIES_READ_MAX, screen::saved_values};

/// The end of a store, as far as one subject and key are concerned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LatestValues {
    /// The date of the newest entry before the horizon.
    pub from: Timestamp,
    /// The entries that set or clear the key, and are dated `from` or later.
    pub marks: Vec<Mark>,
}

impl LatestValues {
    /// Reads the subject's saved values, and of the log one entry or none, unless some are dated beyond `horizon`.
    pub fn read(
        view: &dyn View,
        (subject, key): (SubjectId, &str),
        horizon: Timestamp,
    ) -> Result<Self, ViewError> {
        let order = view.order();
        let present = order.rank(&Bound::at_time(horizon.as_millis()))?;
        let mut from_ms = 0;
        order.items(present.saturating_sub(1)..present, &mut |item| {
            from_ms = item.time;
        })?;
        let from = Timestamp::from_millis(from_ms);

        let mut hashes = Vec::new();
        if order.len()? - order.rank(&Bound::at_time(from_ms))? <= FUTURE_ENTRIES_READ_MAX {
            let (first, last) = (
                Item::new(from_ms, [0; 32]),
                Item::new(u64::MAX - 1, [0xff; 32]),
            );
            let values = view.values_between(&first, &last)?;
            hashes.extend(values.iter().map(|item| EntryHash::from_bytes(item.id)));
        } else {
            view.values(&subject, None, &mut |row| {
                if row.mark.time() >= from {
                    hashes.push(row.mark.hash());
                }
                true
            })?;
        }
        let mut values = saved_values(view, subject)?;
        for hash in &hashes {
            values.extend(stored_entry(view, hash)?.and_then(Labelled::new));
        }
        let mut marks = Vec::new();
        for value in values {
            let mark = Mark::of(value.entry());
            if mark.time() >= from && value.label().subject == subject && value.has_key(key) {
                marks.push(mark);
            }
        }
        Ok(Self { from, marks })
    }
}
