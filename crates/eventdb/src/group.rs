//! Group events in the index (`GRP-4`).
//!
//! Who may read them changes over time, so they are gated: they have facets of their own, are in no
//! cached count or set, and are always loaded and checked against the viewer.

use std::collections::BTreeSet;

use osier_nostr::{
    Event, EventId, Filter, Page, Seconds, Tag,
    nip::{nip09, nip17::Viewer, nip29::kind},
};

use crate::{
    cursor::{Cursor, FacetCursor, Kinds, Window},
    error::{Context, EventDbError},
    facet,
    index::EventIndex,
    key::{self, Facet},
    plan,
    row::damaged,
    scan::Budget,
    view::{EventView, Snapshot},
    work_budget::WorkBudget,
};

/// The facet of all group events.
const ALL: Facet = [0; 16];

/// The counterpart of a facet among group events. The complement of a hash is as unlikely to
/// collide as another hash.
pub(crate) fn grouped(facet: Facet) -> Facet {
    facet.map(|byte| !byte)
}

pub(crate) fn facets(event: &Event) -> impl Iterator<Item = Facet> {
    let tags = event.tags().iter().filter_map(Tag::indexed);
    let tags = tags.filter(|(letter, value)| facet::is_queryable(*letter, value));
    tags.map(|(letter, value)| key::tag(letter, value))
        .chain([key::author(&event.pubkey()), key::kind(event.kind())])
        .map(grouped)
        // A request to vanish finds gated events by the keys involved.
        .chain(nip09::owners(event).map(|key| key::involved(&key)))
        .chain([ALL])
}

/// Cursors over the group events that may match, by the filter's most selective condition.
pub(crate) fn cursors(
    snapshot: &Snapshot,
    filter: &Filter,
    budget: &mut WorkBudget,
) -> Result<Vec<Cursor>, redb::Error> {
    if snapshot.db.settings().gate.groups().is_none() {
        return Ok(Vec::new());
    }
    let window = plan::window(filter);
    let mut best = (u64::MAX, vec![ALL]);
    for facets in conditions(filter) {
        let facets: Vec<Facet> = facets.into_iter().map(grouped).collect();
        let events = plan::probe(snapshot, &facets, window, budget)?;
        if events < best.0 {
            best = (events, facets);
        }
    }
    let kinds: Kinds = filter.kinds().map(Into::into);
    let cursor = |facet| Cursor::Facet(FacetCursor::new(facet, window, kinds.clone(), false));
    Ok(best.1.iter().map(cursor).collect())
}

/// The facets of each condition. Rows include the kind, so it counts only if there is no other.
fn conditions(filter: &Filter) -> Vec<Vec<Facet>> {
    let mut conditions: Vec<Vec<Facet>> = Vec::new();
    for tag in filter.tags() {
        conditions.push(
            tag.values()
                .iter()
                .map(|it| key::tag(tag.letter(), it))
                .collect(),
        );
    }
    conditions.extend(
        filter
            .authors()
            .map(|keys| keys.iter().map(key::author).collect()),
    );
    if let Some(kinds) = filter.kinds().filter(|_| conditions.is_empty()) {
        conditions.push(kinds.iter().copied().map(key::kind).collect());
    }
    conditions
}

impl EventIndex {
    /// Rebuilds the state of the groups from their records (`GRP-1`).
    pub(crate) fn load_groups(&self) -> Result<(), EventDbError> {
        let Some(groups) = self.db.settings().gate.groups() else {
            return Ok(());
        };
        let view = self.view()?;
        let mut others = view.record_ids().context("read the groups of")?;
        for record in view.scan_as_relay(groups.record_filter(), Seconds::ZERO) {
            let record = record?;
            others.remove(&record.id());
            groups.observe(&record);
        }
        // The rest may be records of another relay key (`NOS-61`).
        for id in others {
            if let Some(event) = view.get_ungated(&id)? {
                groups.observe(&event);
            }
        }
        Ok(())
    }
}

impl EventView {
    /// The group events that have the kind of records. A filter would also read all other
    /// application data of that kind. Group events are never offloaded.
    fn record_ids(&self) -> Result<BTreeSet<EventId>, redb::Error> {
        let keys = Window::ALL.keys(&grouped(key::kind(kind::RECORD)));
        let mut ids = BTreeSet::new();
        for row in self.snapshot().tables.facet_rows(keys)? {
            let (_, id) = key::decode_facet(&row?.0).ok_or_else(|| damaged("a facet row"))?;
            ids.insert(id);
        }
        Ok(ids)
    }

    /// The matches, newest first, with the rights of the relay's key, which reads every group.
    pub fn scan_as_relay(
        &self,
        filter: Filter,
        now: Seconds,
    ) -> impl Iterator<Item = Result<Event, EventDbError>> + use<> {
        let gate = &self.snapshot().db.settings().gate;
        let mut viewer = Viewer::new(gate.clone());
        if let Some(groups) = gate.groups() {
            viewer.authenticate(groups.relay());
        }
        let page = Page {
            events_max: filter.limit().unwrap_or(u64::MAX),
            filter,
            whole_second: false,
        };
        let mut scan = Some(self.scan(vec![page], &viewer, now));
        let chunks = std::iter::from_fn(move || {
            let chunk = scan.as_mut()?.next(Budget::default());
            scan.take_if(|_| !chunk.as_ref().is_ok_and(|it| it.end.is_none()));
            Some(chunk)
        });
        chunks.flat_map(|chunk| match chunk {
            Ok(chunk) => chunk
                .events
                .iter()
                .map(|hit| Ok(hit.event().clone()))
                .collect(),
            Err(error) => vec![Err(error)],
        })
    }

    /// Whether an indexed event's id starts with these bytes, for timeline references (`GRP-2`).
    pub fn has_id_prefix(&self, prefix: [u8; 4]) -> Result<bool, EventDbError> {
        let [from, to]: [[u8; 32]; 2] = [0, 0xff].map(|fill| key::concat(&[&prefix, &[fill; 28]]));
        let find = || -> Result<bool, redb::Error> {
            let mut rows = self
                .snapshot()
                .tables
                .event
                .range::<&[u8; 32]>(&from..=&to)?;
            Ok(rows.next().transpose()?.is_some())
        };
        find().context("look an event up in")
    }
}
