//! Checks the aggregates: set chunks, counts and sketches.

use std::collections::BTreeMap;

use osier_nostr::Sketch;
use osier_store::{RangeSet, Storage, Summary, ViewError};
use redb::ReadableTable;

use super::CheckReport;
use crate::{cursor::Window, row::SketchRow, schema, sketch, view::Inner};

/// Items per compared summary. Spans several chunks.
const STRETCH: u64 = 2_048;

/// Checks each set's size and summaries.
pub(super) fn check_sets(
    sets: &BTreeMap<u32, RangeSet>,
    right: &BTreeMap<u32, u64>,
    report: &mut CheckReport,
) {
    for (set, items) in sets {
        let right = right.get(set).copied().unwrap_or(0);
        if let Err(error) = check_set(*set, items, right, report) {
            report.find(schema::CHUNK, format!("set {set}: {error}"));
        }
    }
}

fn check_set(
    set: u32,
    items: &RangeSet,
    right: u64,
    report: &mut CheckReport,
) -> Result<(), ViewError> {
    let length = items.len()?;
    let what = format!("items of set {set}");
    report.expect(schema::ORDER, &what, &length, &right);
    let mut start = 0;
    while start < length {
        let end = (start + STRETCH).min(length);
        let mut right = Summary::EMPTY;
        items.items(start..end, &mut |item| right.insert(&item.id))?;
        let what = format!("items {start} to {end} of set {set}");
        report.expect(schema::CHUNK, &what, &items.summary(start..end)?, &right);
        start = end;
    }
    Ok(())
}

/// Cached counts must be exact. A sketch may exceed its rows only if events have been removed.
pub(super) fn check_sketches(inner: &Inner, report: &mut CheckReport) -> Result<(), redb::Error> {
    for row in inner.tables.sketch.iter()? {
        let (key, stored) = row?;
        let stored = SketchRow::decode(stored.value());
        let [number, facet @ ..] = *key.value();
        let mut count = 0;
        let mut right = Sketch::empty();
        for row in inner.tables.facet_rows(Window::ALL.keys(&facet))? {
            let (_, row) = row?;
            if sketch::is_about(number, row.kind) {
                count += 1;
                right.raise(row.register, row.rank);
            }
        }
        let table = "nostr_sketch";
        report.expect(table, "a count", &stored.count, &count);
        let mut both = right.clone();
        both.merge(&stored.sketch);
        let is_right = both == stored.sketch && (stored.lowered > 0 || stored.sketch == right);
        report.expect(table, "a sketch matches its events", &is_right, &true);
    }
    Ok(())
}
