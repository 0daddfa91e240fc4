//! Checks the aggregates: set chunks, counts and sketches.

use std::collections::BTreeMap;

use osier_nostr::Sketch;
use osier_store::{RangeSet, Storage, Summary, ViewError};
use redb::ReadableTable;

use super::CheckReport;
use crate::{
    layout::{row::SketchRow, sketch},
    query::{cursor::Window, view::Snapshot},
    schema,
};

/// Items per compared summary. Spans several chunks.
const STRETCH: u64 = 2_048;

/// Checks each set's size and summaries.
pub(super) fn check_sets(
    sets: &BTreeMap<u32, RangeSet>,
    expected: &BTreeMap<u32, u64>,
    report: &mut CheckReport,
) {
    for (set, items) in sets {
        let expected = expected.get(set).copied().unwrap_or(0);
        if let Err(error) = check_set(*set, items, expected, report) {
            report.find(schema::CHUNK, format!("set {set}: {error}"));
        }
    }
}

fn check_set(
    set: u32,
    items: &RangeSet,
    expected: u64,
    report: &mut CheckReport,
) -> Result<(), ViewError> {
    let length = items.len()?;
    let what = format!("items of set {set}");
    report.expect(schema::ORDER, &what, &length, &expected);
    let mut start = 0;
    while start < length {
        let end = (start + STRETCH).min(length);
        let mut expected = Summary::EMPTY;
        items.items(start..end, &mut |item| expected.insert(&item.id))?;
        let what = format!("items {start} to {end} of set {set}");
        report.expect(schema::CHUNK, &what, &items.summary(start..end)?, &expected);
        start = end;
    }
    Ok(())
}

/// Cached counts must be exact. A sketch may exceed its rows only if events have been removed.
pub(super) fn check_sketches(
    snapshot: &Snapshot,
    report: &mut CheckReport,
) -> Result<(), redb::Error> {
    for row in snapshot.tables.sketch.iter()? {
        let (key, stored) = row?;
        let stored = SketchRow::decode(stored.value());
        let [number, facet @ ..] = *key.value();
        let mut count = 0;
        let mut expected = Sketch::empty();
        for row in snapshot.tables.facet_rows(Window::ALL.keys(&facet))? {
            let (_, row) = row?;
            if sketch::includes_kind(number, row.kind) {
                count += 1;
                expected.raise(row.register, row.rank);
            }
        }
        let table = "nostr_sketch";
        report.expect(table, "a count", &stored.count, &count);
        let mut both = expected.clone();
        both.merge(&stored.sketch);
        let matches = both == stored.sketch && (stored.lowered > 0 || stored.sketch == expected);
        report.expect(table, "a sketch matches its events", &matches, &true);
    }
    Ok(())
}
