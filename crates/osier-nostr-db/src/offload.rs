//! Compact rows for *offloaded* events, whose entries have moved to a bucket (`TIE-207`).
//!
//! ```text
//!  copy     inverted time 4 | id 32 | position 13     ->  facet row 9, gated 1
//!  posting  fingerprint 4 | inverted time 4 | id 2
//!  review   due 8 | copy 49
//! ```
//!
//! A posting leads from part of a facet or id to the *slot* of copies with that time and id prefix.
//! It can yield false candidates, which loading the event rules out.
//!
//! Commits must not wait for the bucket, so an effect only marks the copies that it may hide.
//! Queries load a marked copy to judge it, until `review` has done so.
//!
//! `demote` writes these rows, `cursor` finds candidates in them, and `review` removes them. The
//! stored names of the tables say "cold" for offloaded.

pub(crate) mod cursor;
pub(crate) mod demote;
mod review;

use std::ops::Bound;

use osier_nostr::{Event, EventId, Seconds, hidden_from_all, nip::nip01::Version, read_item};
use osier_store::{ItemLocation, ItemSource};
use redb::{ReadTransaction, ReadableTable, TableDefinition, TableError, WriteTransaction};

use crate::{
    layout::{
        facet,
        key::{self, concat, part},
        row::{Expires, FACET_BYTES, FacetRow, damaged},
    },
    query::{
        cursor::Window,
        view::{EventView, Snapshot},
    },
    schema::Transaction,
    settings::Settings,
};

const COPIES: TableDefinition<'static, &[u8; 49], &[u8; 10]> = TableDefinition::new("nostr_cold");
const POSTINGS: TableDefinition<'static, &[u8; 10], ()> =
    TableDefinition::new("nostr_cold_posting");
const REVIEWS: TableDefinition<'static, &[u8; 57], ()> = TableDefinition::new("nostr_cold_review");

/// The `meta` row that lists the numbers of the topics with offloaded events.
const TOPICS: &str = "cold topics";

/// What loading an offloaded event costs, in loads from disk. It may take a request to the bucket.
pub(crate) const LOAD_COST: u8 = 100;

/// Events without a body that are remembered until the next review. Later queries find the rest.
const BODILESS_MAX: usize = 4_096;

type CopyKey = [u8; 49];
type Slot = [u8; 6];
type Fingerprint = [u8; 4];

/// One log position of an offloaded event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OffloadedCopy {
    key: CopyKey,
    row: FacetRow,
    pub(crate) is_gated: bool,
}

impl OffloadedCopy {
    fn new(settings: &Settings, event: &Event, position: &ItemLocation) -> Self {
        let time = inverted(event.created_at());
        Self {
            key: concat(&[&time, event.id().as_bytes(), &key::position(position)]),
            row: FacetRow {
                kind: event.kind(),
                expires: Expires::of(event),
                register: 0,
                rank: 0,
            },
            is_gated: facet::is_gated(settings, event),
        }
    }

    fn decode(key: &CopyKey, value: &[u8; 10]) -> Self {
        Self {
            key: *key,
            row: FacetRow::decode(&part(value, 0)),
            is_gated: value[FACET_BYTES] != 0,
        }
    }

    fn value(&self) -> [u8; 10] {
        concat(&[&self.row.encode(), &[self.is_gated.into()]])
    }

    fn version(&self) -> Version {
        Version {
            created_at: Seconds::ZERO.after((!u32::from_be_bytes(part(&self.key, 0))).into()),
            id: EventId::from_bytes(part(&self.key, 4)),
        }
    }

    pub(crate) fn position(&self) -> ItemLocation {
        position(&self.key)
    }

    fn posting(&self, fingerprint: Fingerprint) -> [u8; 10] {
        concat(&[&fingerprint, &slot(&self.key)])
    }

    /// A marked copy is due at time zero, and an expiring one also when it expires.
    fn review(&self, due: Seconds) -> [u8; 57] {
        concat(&[&due.get().to_be_bytes(), &self.key])
    }
}

/// They exist only once something is offloaded, so other nodes never open them.
pub(crate) struct OffloadTables<T: Transaction> {
    copies: T::Table<&'static CopyKey, &'static [u8; 10]>,
    postings: T::Table<&'static [u8; 10], ()>,
    reviews: T::Table<&'static [u8; 57], ()>,
}

impl OffloadTables<ReadTransaction> {
    pub(crate) fn open(txn: &ReadTransaction) -> Result<Option<Self>, TableError> {
        let copies = match txn.open_table(COPIES) {
            Err(TableError::TableDoesNotExist(_)) => return Ok(None),
            copies => copies?,
        };
        Ok(Some(Self {
            copies,
            postings: txn.open_table(POSTINGS)?,
            reviews: txn.open_table(REVIEWS)?,
        }))
    }
}

impl<'txn> OffloadTables<&'txn WriteTransaction> {
    fn create(txn: &'txn WriteTransaction) -> Result<Self, TableError> {
        Ok(Self {
            copies: txn.open_table(COPIES)?,
            postings: txn.open_table(POSTINGS)?,
            reviews: txn.open_table(REVIEWS)?,
        })
    }
}

impl<T: Transaction> OffloadTables<T> {
    /// The copies that may have a facet or id.
    fn posted(&self, fingerprint: Fingerprint, window: Window) -> redb::Result<Vec<OffloadedCopy>> {
        let from = concat(&[&fingerprint, &inverted(window.until), &[0; 2]]);
        let to = concat(&[&fingerprint, &inverted(window.since), &[0xff; 2]]);
        let mut copies = Vec::new();
        for row in self.postings.range(&from..=&to)? {
            copies.extend(self.in_slot(part(row?.0.value(), 4))?);
        }
        Ok(copies)
    }

    fn in_slot(&self, slot: Slot) -> redb::Result<Vec<OffloadedCopy>> {
        let [from, to] = [0, 0xff].map(|fill| concat(&[&slot, &[fill; 43]]));
        let rows = self.copies.range(&from..=&to)?;
        rows.map(|row| row.map(|(key, value)| OffloadedCopy::decode(key.value(), value.value())))
            .collect()
    }

    fn of_event(&self, id: &EventId) -> redb::Result<Vec<OffloadedCopy>> {
        let mut copies = self.posted(fingerprint(id.as_bytes()), Window::ALL)?;
        copies.retain(|copy| copy.version().id == *id);
        Ok(copies)
    }

    fn first(&self, from: Bound<&CopyKey>) -> redb::Result<Option<OffloadedCopy>> {
        let row = self
            .copies
            .range((from, Bound::Unbounded))?
            .next()
            .transpose()?;
        Ok(row.map(|(key, value)| OffloadedCopy::decode(key.value(), value.value())))
    }

    fn is_marked(&self, copy: &OffloadedCopy) -> redb::Result<bool> {
        Ok(self.reviews.get(&copy.review(Seconds::ZERO))?.is_some())
    }
}

impl EventView {
    /// Whether some events are in a bucket. Full-text search does not cover those.
    pub fn has_offloaded_events(&self) -> bool {
        let offloaded = self.snapshot().offloaded.as_ref();
        offloaded.is_some_and(|offloaded| !matches!(offloaded.first(Bound::Unbounded), Ok(None)))
    }
}

impl Snapshot {
    /// Whether a candidate came from the offload tables.
    pub(crate) fn is_offloaded(&self, id: &EventId) -> Result<bool, redb::Error> {
        Ok(self.offloaded.is_some() && self.row(id)?.is_none())
    }

    /// Where the log holds an event as an offloaded copy. Rows outlive entries that were revoked or
    /// left.
    pub(crate) fn offloaded_positions(
        &self,
        id: &EventId,
    ) -> Result<Vec<ItemLocation>, redb::Error> {
        let mut positions = Vec::new();
        if let Some(offloaded) = &self.offloaded {
            for position in offloaded.of_event(id)?.iter().map(OffloadedCopy::position) {
                if self.items.still_holds(position)? {
                    positions.push(position);
                }
            }
        }
        Ok(positions)
    }

    /// Fetches an offloaded event, unless it is hidden from everybody.
    pub(crate) fn load_offloaded(
        &self,
        id: &EventId,
        now: Seconds,
    ) -> Result<Option<Event>, redb::Error> {
        for position in self.offloaded_positions(id)? {
            if let Some(event) = self.fetch(position)? {
                let hidden = hidden_from_all(&event, &self.tables, now)?;
                return Ok(hidden.is_none().then_some(event));
            }
            // The bucket's writer has dropped the body. Until a review, counts still include it.
            let mut bodiless = self.db.bodiless.lock();
            if bodiless.len() < BODILESS_MAX {
                bodiless.insert(*id);
            }
        }
        Ok(None)
    }

    /// Whether an offloaded copy has all its rows; `None` if the event has no such copy.
    pub(crate) fn check_offloaded(
        &self,
        event: &Event,
        position: &ItemLocation,
    ) -> Result<Option<bool>, redb::Error> {
        let Some(offloaded) = &self.offloaded else {
            return Ok(None);
        };
        let copy = OffloadedCopy::new(self.db.settings(), event, position);
        let Some(value) = offloaded.copies.get(&copy.key)? else {
            return Ok(None);
        };
        let mut is_sound = *value.value() == copy.value();
        for fingerprint in fingerprints(self.db.settings(), event) {
            is_sound &= offloaded
                .postings
                .get(&copy.posting(fingerprint))?
                .is_some();
        }
        let hidden = hidden_from_all(event, &self.tables, Seconds::ZERO)?;
        Ok(Some(
            is_sound && (hidden.is_none() || offloaded.is_marked(&copy)?),
        ))
    }

    /// Returns `None` if this node or the bucket's writer has dropped the body.
    fn fetch(&self, position: ItemLocation) -> Result<Option<Event>, redb::Error> {
        let item = self.items.item(position)?;
        let event =
            item.map(|item| read_item(&item).map(osier_nostr::UnverifiedEvent::trust_stored));
        event.transpose().map_err(|_| damaged("an event's text"))
    }
}

fn fingerprints(settings: &Settings, event: &Event) -> impl Iterator<Item = Fingerprint> {
    let facets = facet::of(settings, event).into_iter();
    facets
        .map(|(facet, _)| fingerprint(&facet))
        .chain([fingerprint(event.id().as_bytes())])
}

/// The end of a hash, because proof of work makes ids start with zeros.
fn fingerprint(hash: &[u8]) -> Fingerprint {
    part(hash, hash.len() - 4)
}

fn inverted(time: Seconds) -> [u8; 4] {
    (!u32::try_from(time.get()).unwrap_or(u32::MAX)).to_be_bytes()
}

fn slot(key: &CopyKey) -> Slot {
    part(key, 0)
}

fn position(key: &CopyKey) -> ItemLocation {
    key::decode_position(&part(key, 36))
}
