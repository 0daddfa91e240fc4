//! Cached counts and sketches for large facets and NIP-45's common queries (`NOS-233`).
//!
//! A row is created only once many events match: most notes have a handful of reactions, and a row
//! for each would cost more than it saves. Counts are exact. Registers cannot be lowered, so a row
//! is recomputed after too many removals.

use std::collections::BTreeMap;

use osier_nostr::{CommonQuery, Event, EventKind, Filter, Letter, Sketch};
use redb::ReadableTable;

use crate::{
    layout::{
        facet,
        key::{self, Facet},
        row::{FacetRow, SKETCH_BYTES, SketchRow},
    },
    limit,
    query::cursor::Window,
    schema::Tables,
    settings::Settings,
};

/// A recount gives up after this many rows if fewer than [`WALK_HITS_MIN`] matched.
const WALK_ROWS_MAX: u64 = 16_384;
const WALK_HITS_MIN: u64 = 128;

/// A batch's changes to the cached rows.
#[derive(Debug, Default)]
pub(crate) struct SketchChanges(BTreeMap<[u8; 17], Change>);

#[derive(Debug, Default)]
struct Change {
    /// `None` for all events with the facet.
    query: Option<CommonQuery>,
    facet: Facet,
    added: Vec<(u8, u8)>,
    removed: Vec<(u8, u8)>,
    /// Whether to recount if there is no row yet. Sampled by event id, to keep writes cheap.
    sampled: bool,
}

/// A query's byte in keys.
const fn number(query: Option<CommonQuery>) -> u8 {
    match query {
        None => 0,
        Some(CommonQuery::Reactions) => 1,
        Some(CommonQuery::Reposts) => 2,
        Some(CommonQuery::Quotes) => 3,
        Some(CommonQuery::Replies) => 4,
        Some(CommonQuery::Comments) => 5,
        Some(CommonQuery::Followers) => 6,
    }
}

/// Whether the query with this key byte includes a kind.
pub(crate) fn includes_kind(query: u8, kind: EventKind) -> bool {
    let mut all = std::iter::once(None).chain(CommonQuery::ALL.into_iter().map(Some));
    let asked = all.find(|asked| number(*asked) == query);
    let kinds = asked.map(kinds_of);
    kinds.is_some_and(|kinds| kinds.is_none_or(|kinds| kinds.contains(&kind)))
}

/// `None` means all kinds.
const fn kinds_of(query: Option<CommonQuery>) -> Option<&'static [EventKind]> {
    match query {
        None => None,
        Some(query) => Some(query.shape().1),
    }
}

/// The facet that holds the matches of a query.
pub(crate) fn facet_of(query: CommonQuery, value: &str) -> Option<Facet> {
    let (letter, _) = query.shape();
    let letter = Letter::new(letter)?;
    facet::is_queryable(letter, value).then(|| key::tag(letter, value))
}

/// The filter's facet, if that is its only condition.
pub(crate) fn only_facet(filter: &Filter) -> Option<Facet> {
    let is_free = filter.ids().is_none()
        && filter.since().is_none()
        && filter.until().is_none()
        && filter.limit().is_none();
    if !is_free {
        return None;
    }
    match (filter.authors(), filter.kinds(), filter.tags()) {
        (Some([author]), None, []) => Some(key::author(author)),
        (None, Some([kind]), []) => Some(key::kind(*kind)),
        (None, None, [tag]) => match tag.values() {
            [value] => Some(key::tag(tag.letter(), value)),
            _ => None,
        },
        _ => None,
    }
}

impl SketchChanges {
    pub(crate) fn add(&mut self, settings: &Settings, event: &Event, facets: &[(Facet, FacetRow)]) {
        let one_in = settings.cached_count_min / u64::from(limit::RECOUNTS_MIN);
        let sampled = u64::from(event.id().as_bytes()[31])
            .is_multiple_of(one_in.clamp(1, limit::RECOUNT_INTERVAL_MAX));
        self.each(settings, event, facets, |change, part| {
            change.added.push(part);
            change.sampled |= sampled;
        });
    }

    pub(crate) fn remove(
        &mut self,
        settings: &Settings,
        event: &Event,
        facets: &[(Facet, FacetRow)],
    ) {
        self.each(settings, event, facets, |change, part| {
            change.removed.push(part);
        });
    }

    fn each(
        &mut self,
        settings: &Settings,
        event: &Event,
        facets: &[(Facet, FacetRow)],
        mut change: impl FnMut(&mut Change, (u8, u8)),
    ) {
        if facet::is_gated(settings, event) {
            return;
        }
        let questions = CommonQuery::of_event(event).into_iter();
        let asked = questions.filter_map(|(query, value)| {
            let facet = facet_of(query, &value)?;
            let at = facets.binary_search_by_key(&facet, |(of, _)| *of).ok()?;
            Some((Some(query), facets[at]))
        });
        for (query, (facet, row)) in facets.iter().map(|pair| (None, *pair)).chain(asked) {
            let key = key::sketch(number(query), &facet);
            let entry = self.0.entry(key).or_insert_with(|| Change {
                query,
                facet,
                ..Change::default()
            });
            change(entry, (row.register, row.rank));
        }
    }

    /// Call this after the facet rows have been updated.
    pub(crate) fn write(
        self,
        tables: &mut Tables<'_>,
        settings: &Settings,
    ) -> Result<(), redb::Error> {
        let events_min = settings.cached_count_min;
        // Hysteresis: a row near the threshold must not come and go with every event.
        let keep_min = events_min / 2;
        for (key, change) in self.0 {
            let stored = cached(&tables.sketch, change.query, &change.facet)?;
            let row = match stored.map(|row| change.apply(row)) {
                Some(row) if row.count < keep_min => None,
                Some(row) if row.lowered * limit::SKETCH_STALE_PART > row.count => {
                    change.recount(tables, keep_min)?
                }
                Some(row) => Some(row),
                None if change.sampled => change.recount(tables, events_min)?,
                None => continue,
            };
            match row {
                Some(row) => tables.sketch.insert(&key, &row.encode())?.map(drop),
                None => tables.sketch.remove(&key)?.map(drop),
            };
        }
        Ok(())
    }
}

impl Change {
    fn apply(&self, mut row: SketchRow) -> SketchRow {
        let registers = *row.sketch.registers();
        let top =
            |(register, rank): &&(u8, u8)| *rank > 0 && registers[usize::from(*register)] == *rank;
        row.lowered += self.removed.iter().filter(top).count() as u64;
        row.count += self.added.len() as u64;
        row.count = row.count.saturating_sub(self.removed.len() as u64);
        for (register, rank) in &self.added {
            row.sketch.raise(*register, *rank);
        }
        row
    }

    /// Computes the row from the facet rows; `None` if fewer than `count_min` match.
    fn recount(
        &self,
        tables: &Tables<'_>,
        count_min: u64,
    ) -> Result<Option<SketchRow>, redb::Error> {
        let kinds = kinds_of(self.query);
        let mut counted = SketchRow {
            count: 0,
            lowered: 0,
            sketch: Sketch::empty(),
        };
        for (rows, row) in (1..).zip(tables.facet_rows(Window::ALL.keys(&self.facet))?) {
            let (_, row) = row?;
            if kinds.is_none_or(|kinds| kinds.contains(&row.kind)) {
                counted.count += 1;
                counted.sketch.raise(row.register, row.rank);
            }
            if rows == WALK_ROWS_MAX && counted.count < WALK_HITS_MIN {
                return Ok(None);
            }
        }
        Ok((counted.count >= count_min).then_some(counted))
    }
}

/// The cached row of a query, if any.
pub(crate) fn cached(
    table: &impl ReadableTable<&'static [u8; 17], &'static [u8; SKETCH_BYTES]>,
    query: Option<CommonQuery>,
    facet: &Facet,
) -> Result<Option<SketchRow>, redb::Error> {
    let row = table.get(&key::sketch(number(query), facet))?;
    Ok(row.map(|row| SketchRow::decode(row.value())))
}
