//! The query planner: turns a filter into cursors over candidates (`NOS-10`).
//!
//! | filter | access path |
//! | --- | --- |
//! | ids | their event rows |
//! | authors and replaceable kinds | the newest version of each address |
//! | several of authors, tags, kinds | the most selective, found by probing |
//! | one of them | its facet rows |
//! | only times | the set of all events |
//! | may match gated kinds | also the facets of the viewer's keys |
//! | any, if groups are on | also the facets of [`group`] events |
//!
//! Conditions that the rows cannot decide, such as a second tag, are checked on the loaded event.

use std::sync::Arc;

use osier_nostr::{
    Address, Class, Effects, EventId, EventKind, Filter, Letter, PublicKey, Seconds,
    nip::nip17::Viewer,
};

use crate::{
    group,
    layout::{
        facet,
        key::{self, Facet},
        sets, sketch,
    },
    limit, offload,
    query::{
        cursor::{Candidate, Cursor, FacetCursor, Kinds, SetCursor, Window, looked_up},
        view::Snapshot,
        walk::Walk,
        work_budget::WorkBudget,
    },
};

#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// Paths to ungated events.
    pub(crate) open: Vec<AccessPath>,
    /// Gated events that involve the viewer. These are always loaded and checked.
    pub(crate) gated: Vec<Cursor>,
    /// Events in a bucket. Like gated ones, they are in no set or cached count.
    offloaded: Vec<Cursor>,
}

/// One way to find candidates.
#[derive(Debug)]
pub(crate) enum AccessPath {
    /// Results of point lookups.
    List(Vec<Candidate>),
    Facets(Facets),
    Set(u32, Window),
}

/// The union of some facets.
#[derive(Debug)]
pub(crate) struct Facets {
    pub(crate) any: Vec<Facet>,
    pub(crate) window: Window,
    pub(crate) kinds: Kinds,
    /// Whether all conditions of the filter are known to hold.
    pub(crate) is_certain: bool,
    /// Whether no event has more than one of the facets.
    pub(crate) is_disjoint: bool,
    /// Whether the rows carry the contributions to this filter's sketch.
    pub(crate) has_sketch: bool,
}

impl Facets {
    pub(crate) fn accepts(&self, kind: EventKind) -> bool {
        let kinds = self.kinds.as_ref();
        kinds.is_none_or(|kinds| kinds.binary_search(&kind).is_ok())
    }
}

/// An indexed condition.
pub(crate) struct Dimension {
    pub(crate) facets: Vec<Facet>,
    is_disjoint: bool,
    kind: ConditionKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ConditionKind {
    Authors,
    Tag(Letter),
    Kinds,
}

pub(crate) fn window(filter: &Filter) -> Window {
    Window {
        since: filter.since().unwrap_or(Seconds::ZERO),
        until: filter.until().unwrap_or(Seconds::MAX),
    }
}

impl Plan {
    /// Plans a filter. Reads a few rows, or one per id or address.
    pub(crate) fn new(
        snapshot: &Snapshot,
        filter: &Filter,
        viewer: &Viewer,
        budget: &mut WorkBudget,
    ) -> Result<Self, redb::Error> {
        if filter.matches_nothing() {
            return Ok(Self::default());
        }
        // Ids are the most selective condition, so the others are only checked.
        if let Some(ids) = filter.ids() {
            budget.charge_rows(ids.len());
            return by_id(snapshot, filter, ids, viewer);
        }
        // Gated events are not under the ordinary facets. They are reached only through what the
        // viewer may read, so no plan can return or count them by accident.
        let mut gated = gated(snapshot, filter, viewer);
        gated.extend(group::cursors(snapshot, filter, budget)?);
        Ok(Self {
            offloaded: offload::cursor::cursors(snapshot, filter, viewer),
            open: open(snapshot, filter, budget)?,
            gated,
        })
    }

    /// Splits off the facet path for an unordered read, if its rows are exactly its matches and the
    /// caller `accepts` it. A plan has at most one such path, which comes last.
    pub(crate) fn take_walk(&mut self, accepts: impl FnOnce(&Facets) -> bool) -> Walk {
        match self.open.pop() {
            Some(AccessPath::Facets(facets))
                if facets.is_certain && facets.is_disjoint && accepts(&facets) =>
            {
                Walk::new(facets)
            }
            other => {
                self.open.extend(other);
                Walk::default()
            }
        }
    }

    pub(crate) fn cursors(self, snapshot: &Snapshot) -> Result<Vec<Cursor>, redb::Error> {
        let mut cursors = self.gated;
        cursors.extend(self.offloaded);
        for path in self.open {
            match path {
                AccessPath::List(list) => cursors.push(Cursor::list(list)),
                AccessPath::Set(set, window) => {
                    let cursor = SetCursor::new(snapshot.set(set)?, window, true);
                    cursors.push(Cursor::Set(Box::new(cursor)));
                }
                AccessPath::Facets(own) => cursors.extend(own.any.iter().map(|facet| {
                    let kinds = own.kinds.clone();
                    Cursor::Facet(FacetCursor::new(facet, own.window, kinds, own.is_certain))
                })),
            }
        }
        Ok(cursors)
    }
}

/// Cursors over the gated events that involve the viewer.
fn gated(snapshot: &Snapshot, filter: &Filter, viewer: &Viewer) -> Vec<Cursor> {
    let gate = &snapshot.db.settings().gate;
    let kinds: Arc<[EventKind]> = gate.kinds().filter(|kind| filter.reaches(*kind)).collect();
    if kinds.is_empty() {
        return Vec::new();
    }
    let window = window(filter);
    let cursor = |key: &PublicKey| {
        let kinds = Some(Arc::clone(&kinds));
        Cursor::Facet(FacetCursor::new(&key::involved(key), window, kinds, false))
    };
    viewer.keys().iter().map(cursor).collect()
}

fn open(
    snapshot: &Snapshot,
    filter: &Filter,
    budget: &mut WorkBudget,
) -> Result<Vec<AccessPath>, redb::Error> {
    let gate = &snapshot.db.settings().gate;
    let Some(kinds) = filter.kinds() else {
        return Ok(vec![by_facet(snapshot, filter, None, budget)?]);
    };
    let mut kinds = kinds.to_vec();
    kinds.retain(|kind| !gate.covers(*kind));
    let mut paths = Vec::new();
    // An author has one event of each replaceable kind. Two lookups find it, whereas the author's
    // facet might have thousands of newer rows before it.
    if let Some(authors) = filter.authors() {
        let (replaceable, rest): (Vec<_>, Vec<_>) = kinds
            .iter()
            .partition(|kind| kind.class() == Class::Replaceable);
        let addresses = replaceable.len().saturating_mul(authors.len());
        // The lookups all happen now, without yielding to other queries, so their number is
        // bounded.
        if addresses <= limit::ADDRESSES_MAX {
            budget.charge_rows(2 * addresses);
            paths.push(by_address(snapshot, filter, authors, &replaceable)?);
            kinds = rest;
        }
    }
    if !kinds.is_empty() {
        paths.push(by_facet(snapshot, filter, Some(kinds), budget)?);
    }
    Ok(paths)
}

fn by_id(
    snapshot: &Snapshot,
    filter: &Filter,
    ids: &[EventId],
    viewer: &Viewer,
) -> Result<Plan, redb::Error> {
    let gate = &snapshot.db.settings().gate;
    // An event row does not say whether the event is in a group.
    let is_certain =
        filter.authors().is_none() && filter.tags().is_empty() && gate.groups().is_none();
    let mut open = Vec::new();
    let mut gated = Vec::new();
    for id in ids {
        let Some(row) = snapshot.row(id)? else {
            continue;
        };
        if !window(filter).contains(row.time) || !filter.reaches(row.kind) {
            continue;
        }
        if !gate.covers(row.kind) {
            open.push(looked_up(*id, &row, is_certain));
        } else if !viewer.keys().is_empty() {
            gated.push(looked_up(*id, &row, false));
        }
    }
    Ok(Plan {
        offloaded: offload::cursor::cursors(snapshot, filter, viewer),
        open: vec![AccessPath::List(open)],
        gated: vec![Cursor::list(gated)],
    })
}

/// Looks up the newest version of each address (`NOS-204`). If that is hidden, none is served.
fn by_address(
    snapshot: &Snapshot,
    filter: &Filter,
    authors: &[PublicKey],
    kinds: &[EventKind],
) -> Result<AccessPath, redb::Error> {
    let is_certain = filter.tags().is_empty() && snapshot.db.settings().gate.groups().is_none();
    let mut found = Vec::new();
    for pubkey in authors {
        for kind in kinds {
            let address = Address {
                kind: *kind,
                pubkey: *pubkey,
                d: "".into(),
            };
            if let Some(version) = snapshot.tables.newest(&address)?
                && let Some(row) = snapshot.row(&version.id)?
                && window(filter).contains(row.time)
            {
                found.push(looked_up(version.id, &row, is_certain));
            }
        }
    }
    Ok(AccessPath::List(found))
}

fn by_facet(
    snapshot: &Snapshot,
    filter: &Filter,
    kinds: Option<Vec<EventKind>>,
    budget: &mut WorkBudget,
) -> Result<AccessPath, redb::Error> {
    let window = window(filter);
    let mut dimensions = dimensions(filter);
    let conditions = dimensions.len();
    if let Some(kinds) = &kinds {
        let facets = kinds.iter().map(|kind| key::kind(*kind)).collect();
        dimensions.push(Dimension {
            facets,
            is_disjoint: true,
            kind: ConditionKind::Kinds,
        });
    }
    // One condition drives the scan. Without any, only the time window is left.
    let Some(chosen) = choose(snapshot, dimensions, window, budget)? else {
        return Ok(AccessPath::Set(sets::ALL, window));
    };
    // Every row carries its event's kind, so kinds never require loading the event. Each other
    // condition does, unless it is the chosen one.
    let is_by_kind = chosen.kind == ConditionKind::Kinds;
    let unchecked_conditions = if is_by_kind {
        conditions
    } else {
        conditions - 1
    };
    let kinds_to_check = if is_by_kind { None } else { kinds };
    let first = filter.tags().first().filter(|tag| tag.values().len() == 1);
    Ok(AccessPath::Facets(Facets {
        any: chosen.facets,
        window,
        kinds: kinds_to_check.map(Into::into),
        is_certain: unchecked_conditions == 0,
        is_disjoint: chosen.is_disjoint,
        has_sketch: first.is_some_and(|tag| chosen.kind == ConditionKind::Tag(tag.letter())),
    }))
}

/// The conditions on authors and tags.
pub(crate) fn dimensions(filter: &Filter) -> Vec<Dimension> {
    let authors = filter.authors().map(|authors| Dimension {
        facets: authors.iter().map(key::author).collect(),
        is_disjoint: true,
        kind: ConditionKind::Authors,
    });
    let tags = filter.tags().iter().map(|condition| {
        let letter = condition.letter();
        let values = condition
            .values()
            .iter()
            .filter(|value| facet::is_queryable(letter, value));
        Dimension {
            facets: values.map(|value| key::tag(letter, value)).collect(),
            // An event has one author and one kind, but can have several values of a tag.
            is_disjoint: condition.values().len() == 1,
            kind: ConditionKind::Tag(letter),
        }
    });
    authors.into_iter().chain(tags).collect()
}

/// Picks the condition with the lowest estimated cost.
fn choose(
    snapshot: &Snapshot,
    mut dimensions: Vec<Dimension>,
    window: Window,
    budget: &mut WorkBudget,
) -> Result<Option<Dimension>, redb::Error> {
    // There is no choice, so probing would be wasted.
    if dimensions.len() < 2 {
        return Ok(dimensions.pop());
    }
    let mut best: Option<(u64, Dimension)> = None;
    for dimension in dimensions {
        // Author and tag rows include the kind. Kind rows decide no other condition, so each of
        // their events has to be loaded.
        let weight = if dimension.kind == ConditionKind::Kinds {
            16
        } else {
            1
        };
        let events = probe(snapshot, &dimension.facets, window, budget)?.saturating_mul(weight);
        if best.as_ref().is_none_or(|(fewest, _)| events < *fewest) {
            best = Some((events, dimension));
        }
    }
    Ok(best.map(|(_, dimension)| dimension))
}

/// Estimates the number of events with any of these facets.
pub(crate) fn probe(
    snapshot: &Snapshot,
    facets: &[Facet],
    window: Window,
    budget: &mut WorkBudget,
) -> Result<u64, redb::Error> {
    // A filter can list thousands of values. The first few stand for the rest.
    let sampled = facets.len().min(limit::PROBE_VALUES_MAX);
    let mut events = 0;
    for facet in facets.iter().take(sampled) {
        events += probe_one(snapshot, facet, window, budget)?;
    }
    let values = facets.len().div_ceil(sampled.max(1));
    Ok(events.saturating_mul(values as u64))
}

/// Counts a small facet's rows, or uses a large facet's cached count.
fn probe_one(
    snapshot: &Snapshot,
    facet: &Facet,
    window: Window,
    budget: &mut WorkBudget,
) -> Result<u64, redb::Error> {
    let range = snapshot.tables.facet_rows(window.keys(facet))?;
    let mut rows = 0;
    for row in range.take(limit::PROBE_ROWS_MAX) {
        row?;
        rows += 1;
    }
    budget.charge_rows(rows + 1);
    if rows < limit::PROBE_ROWS_MAX {
        return Ok(rows as u64);
    }
    // The cached count ignores the window, so it can overestimate. A facet without one is assumed
    // to be of medium size. A wrong estimate costs time, but never changes the result.
    let cached = sketch::cached(&snapshot.tables.sketch, None, facet)?;
    Ok(cached.map_or(limit::CACHED_COUNT_MIN / 2, |row| row.count))
}
