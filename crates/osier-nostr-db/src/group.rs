//! Group events in the index (`GRP-4`).
//!
//! Who may read them changes over time, so they are gated: they have facets of their own, are in no
//! cached count or set, and are always loaded and checked against the viewer.

use std::collections::BTreeSet;

use osier_core::TopicId;
use osier_nostr::{
    Event, EventId, Filter, Page, PublicKey, Seconds, Tag,
    groups::{self, Facts, Groups, kind},
    nip::{nip09, nip17::Viewer},
};
use osier_store::{TopicNo, View};
use redb::ReadableTable;

use crate::{
    error::{Cause, Context, EventDbError},
    index::EventIndex,
    layout::{
        facet,
        key::{self, Facet},
        row::damaged,
    },
    query::{
        cursor::{Cursor, FacetCursor, Kinds, Window},
        plan,
        scan::Budget,
        view::{EventView, Snapshot},
        work_budget::WorkBudget,
    },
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
                .map(|value| key::tag(tag.letter(), value))
                .collect(),
        );
    }
    conditions.extend(
        filter
            .authors()
            .map(|keys| keys.iter().map(key::author).collect()),
    );
    if conditions.is_empty()
        && let Some(kinds) = filter.kinds()
    {
        conditions.push(kinds.iter().copied().map(key::kind).collect());
    }
    conditions
}

impl EventIndex {
    /// Rebuilds the state of the groups from their records (`GRP-1`).
    pub(crate) fn load_groups(&self) -> Result<(), EventDbError> {
        let Some(groups) = self.db.settings().gate.groups() else {
            return self.load_hosted_elsewhere();
        };
        let view = self.view()?;
        let mut others = view.record_ids().context("read the groups of")?;
        let mut topics = BTreeSet::new();
        for record in view.scan_as_relay(groups.record_filter(), Seconds::ZERO) {
            let record = record?;
            others.remove(&record.id());
            groups.observe(&record);
            let row = view
                .snapshot()
                .row(&record.id())
                .context("read the groups of")?;
            topics.extend(row.map(|row| row.position.topic));
        }
        self.hold_back_for_holes(&view, |_, number| topics.contains(&number))
            .context("read the groups of")?;
        // The rest may be records of another relay key (`NOS-61`).
        for id in others {
            if let Some(event) = view.get_ungated(&id)? {
                groups.observe(&event);
            }
        }
        Ok(())
    }

    /// With groups off, records have no facet of their own. Some name no group, and the groups'
    /// lists lead to the keys that may have signed others (`GRP-213`).
    fn load_hosted_elsewhere(&self) -> Result<(), EventDbError> {
        let view = self.view()?;
        let mut hosts = BTreeSet::new();
        let described = Filter::default().with_kinds([kind::METADATA]);
        for metadata in view.scan_as_relay(described, Seconds::ZERO) {
            hosts.insert(metadata?.pubkey());
        }
        let of_host = |host| {
            Filter::default()
                .with_authors([host])
                .with_kinds([kind::RECORD])
        };
        let of_hosts = hosts.into_iter().map(of_host);
        for records in of_hosts.chain([groups::groupless_records()]) {
            for record in view.scan_as_relay(records, Seconds::ZERO) {
                self.db.settings().gate.observe(&record?);
            }
        }
        self.hold_back_for_holes(&view, |topic, _| self.db.serves(&topic))
            .context("read the groups of")
    }

    /// Nothing says which group events had overtaken others when the node stopped (`GRP-8`).
    fn hold_back_for_holes(
        &self,
        view: &EventView,
        may_have_records: impl Fn(TopicId, TopicNo) -> bool,
    ) -> Result<(), Cause> {
        let held_back = self.db.settings().gate.held_back();
        for (topic, number) in self.store.topic_numbers(&view.snapshot().txn)? {
            if may_have_records(topic, number) {
                held_back.observe_old_holes(topic, self.store.snapshot(topic)?.hole_count());
            }
        }
        Ok(())
    }

    /// Completes the facts that the rules of groups need for an event (`GRP-2`).
    pub fn look_up(
        &self,
        event: &Event,
        references: &[[u8; 4]],
        facts: &mut Facts,
    ) -> Result<(), EventDbError> {
        let gate = &self.db.settings().gate;
        let (Some(groups), view) = (gate.groups(), self.view()?) else {
            return Ok(());
        };
        // As its author, or the answer would tell an outsider the ids of private events.
        let mut author = Viewer::new(gate.clone());
        author.authenticate(event.pubkey());
        for &prefix in references {
            if !view.shows_id_prefix(prefix, &author, facts.now)? {
                facts.unknown_reference = Some(prefix);
            }
        }
        let named = Filter::default().with_ids(groups.lookups(event));
        facts.found = view
            .scan_as_relay(named, facts.now)
            .collect::<Result<_, _>>()?;
        if event.kind() == kind::CREATE_GROUP
            && let Some(id) = groups::group_of(event)
        {
            let first = groups::timeline_filter(id).with_limit(Some(2));
            for stored in view.scan_as_relay(first, facts.now) {
                facts.has_history |= stored?.id() != event.id();
            }
        }
        Ok(())
    }
}

impl EventView {
    /// Whether removing this key could leave no record. Release 0.2.0 wrote none that outlives a removal (`MOD-204`).
    pub fn has_last_records_of(&self, key: PublicKey) -> Result<bool, EventDbError> {
        let groups = self.snapshot().db.settings().gate.groups();
        let mut lasting = self.scan_as_relay(groups::groupless_records(), Seconds::ZERO);
        if groups.is_some_and(Groups::has_own_record) || lasting.next().transpose()?.is_some() {
            return Ok(false);
        }
        let signed = Filter::default()
            .with_authors([key])
            .with_kinds([kind::RECORD]);
        for event in self.scan_as_relay(signed, Seconds::ZERO) {
            if groups::is_any_record(&event?) {
                return Ok(true);
            }
        }
        Ok(false)
    }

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
        let mut viewer = Viewer::new(gate.clone()).local();
        if let Some(groups) = gate.groups() {
            viewer.authenticate(groups.relay());
        } else {
            // Records are app data, which only their author may read.
            for author in filter.authors().unwrap_or_default() {
                viewer.authenticate(*author);
            }
        }
        let page = Page {
            events_max: filter.limit().unwrap_or(u64::MAX),
            filter,
            whole_second: false,
        };
        let mut scan = Some(self.scan(vec![page], &viewer, now));
        let chunks = std::iter::from_fn(move || {
            let chunk = scan.as_mut()?.next(Budget::default());
            let has_more = chunk.as_ref().is_ok_and(|chunk| chunk.end.is_none());
            if !has_more {
                scan = None;
            }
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

    /// Whether the viewer sees an event whose id starts with these bytes.
    fn shows_id_prefix(
        &self,
        prefix: [u8; 4],
        viewer: &Viewer,
        now: Seconds,
    ) -> Result<bool, EventDbError> {
        let [from, to]: [[u8; 32]; 2] = [0, 0xff].map(|fill| key::concat(&[&prefix, &[fill; 28]]));
        let find = || -> Result<Vec<EventId>, redb::Error> {
            let rows = self.snapshot().tables.event.range(&from..=&to)?;
            rows.map(|row| Ok(EventId::from_bytes(*row?.0.value())))
                .collect()
        };
        for id in find().context("look an event up in")? {
            if self.get(&id, viewer, now)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
