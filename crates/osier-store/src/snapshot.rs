//! The read path: one topic as sessions see it.

use std::sync::Arc;

use osier_core::{
    Cut, Entry, EntryHash, EntryHeader, ForkProof, Head, ItemHash, NodeId, OrderKey, Seq,
    SubjectId, TopicId, WireEntry,
};
use osier_reconcile::{Item, Storage};
use osier_view::{
    Hole, LinkedDevices, LogPage, LogRow, Lsn, MissingText, Omitted, Outline, Revoked, RowPage,
    ScreenPart, StorePoint, Summary, ValueRow, View, ViewError,
};
use redb::{ReadTransaction, ReadableTable};

use crate::{
    acl::{access, quarantine, revoke},
    error::{Cause, Result, view},
    index::order::view::OrderView,
    log,
    log::item::ItemLocation,
    offload,
    retention::moderation,
    schema,
    schema::{
        ReadTables,
        codec::Row,
        key,
        key::TopicNo,
        row::{HeadRow, HoleRow, TopicStats},
        table::Scan,
    },
    store::Store,
    topic::control,
};

/// An immutable view of a topic as of one commit. It pins disk pages, so the file grows while it is
/// alive.
pub struct Snapshot {
    store: Store,
    tables: ReadTables,
    no: TopicNo,
    stats: TopicStats,
    order: OrderView,
}

impl Snapshot {
    pub(crate) fn take(store: &Store, txn: &Arc<ReadTransaction>, topic: TopicId) -> Result<Self> {
        let tables = ReadTables::lazy(txn).with_buckets(store.offload_reader());
        let no = tables.number_or_unknown(&topic)?;
        let stats = tables.stats(no)?;
        // Pin a cached index now: later commits would evict this version.
        let cached = store.indexes().cached(no, stats.version);
        let handle = store.clone();
        let chunks = txn.open_table(schema::chunk)?;
        let load = Box::new(move || match &cached {
            Some(index) => Ok(Arc::clone(index)),
            None => handle.indexes().get(&chunks, no, stats.version),
        });
        Ok(Self {
            store: store.clone(),
            tables,
            no,
            stats,
            order: OrderView::new(no, txn.open_table(schema::order)?, load),
        })
    }

    /// The last entry in range order.
    pub fn newest(&self) -> Result<Option<OrderKey>, ViewError> {
        view("reading the order", || self.tables.newest(self.no))
    }

    /// An author's last entry. After a fork, it is the tip with the highest seq.
    pub fn last_of(&self, author: &NodeId) -> Result<Option<(Seq, EntryHash)>, ViewError> {
        view("reading an author's tips", || {
            match self.tables.head(self.no, author)? {
                Some(head) => self.tables.tips(self.no, &head)?.next_back().transpose(),
                None => Ok(None),
            }
        })
    }

    /// The proof that an author has forked, if any.
    pub fn fork_of(&self, author: &NodeId) -> Result<Option<ForkProof>, ViewError> {
        let head = view("reading a fork", || self.tables.head(self.no, author))?;
        Ok(head.and_then(|head| Some(head.fork?.proof(*author))))
    }

    /// An author with an entry whose `prev` is `hash`, restricted to `by` if given.
    fn successor_author(&self, hash: &EntryHash, by: Option<NodeId>) -> Result<Option<NodeId>> {
        let no = self.no;
        let tables = &self.tables;
        let Some(header) = tables.find_header(no, hash)? else {
            let keys = match by {
                Some(author) => key::prefix((no, *hash, author)),
                None => key::prefix((no, *hash)),
            };
            let first = tables.awaited.keys::<(EntryHash, NodeId)>(keys)?.next();
            return Ok(first.transpose()?.map(|(_, author)| author));
        };
        let author = header.author();
        let head = tables
            .head(no, &author)?
            .ok_or(Cause::Damaged(HeadRow::NAME))?;
        // The successors of a stored entry are one seq higher in the same chain.
        if by.is_none_or(|by| by == author)
            && let Some(seq) = header.seq().get().checked_add(1)
        {
            for row in tables.chain(no, head.number, seq..=seq)? {
                if tables.header_at(no, row?.1)?.0.prev() == Some(*hash) {
                    return Ok(Some(author));
                }
            }
        }
        Ok(None)
    }
}

impl View for Snapshot {
    fn summary(&self) -> Summary {
        self.stats.summary()
    }

    fn point(&self) -> StorePoint {
        self.stats.point(self.store.id())
    }

    fn holds(&self, hash: &EntryHash) -> Result<bool, ViewError> {
        Ok(self.place(hash)?.is_some())
    }

    fn entry(&self, hash: &EntryHash) -> Result<Option<WireEntry>, ViewError> {
        self.place(hash)?
            .map(|lsn| view("reading an entry", || self.tables.entry_at(self.no, lsn)))
            .transpose()
    }

    fn header(&self, hash: &EntryHash) -> Result<Option<EntryHeader>, ViewError> {
        let Some(lsn) = self.place(hash)? else {
            return Ok(None);
        };
        let (header, _) = view("reading an entry", || self.tables.header_at(self.no, lsn))?;
        Ok(Some(header))
    }

    fn small_item(
        &self,
        position: Lsn,
        number: u16,
        bytes_max: usize,
    ) -> Result<Option<Vec<u8>>, ViewError> {
        let location = ItemLocation {
            topic: self.no,
            lsn: position,
            item: number,
        };
        view("reading an item", || {
            log::small_item(&self.tables.log, &self.tables.body, location, bytes_max)
        })
    }

    fn absent_item(&self, position: Lsn, number: u16) -> Result<Option<ItemHash>, ViewError> {
        view("reading an item", || {
            let row = self.tables.log.get(&key::log(self.no, position))?;
            Ok(row.and_then(|row| log::absent_item(row.value(), number)))
        })
    }

    fn log(&self, after: Lsn, entries_max: usize, bytes_max: usize) -> Result<LogPage, ViewError> {
        view("reading the log", || {
            let mut page = LogPage::default();
            let mut bytes = 0;
            for row in self.tables.log.scan(log::after(self.no, after))? {
                let (key, row) = row?;
                if page.entries.len() >= entries_max {
                    return Ok(page);
                }
                let lsn = key::fields(key.value())?;
                let ReadTables {
                    body, offloaded, ..
                } = &self.tables;
                let entry = log::read(body, offloaded, self.no, lsn, row.value())?;
                bytes += entry.size();
                if bytes > bytes_max && !page.entries.is_empty() {
                    return Ok(page);
                }
                page.entries.push((lsn, entry));
            }
            page.done = true;
            Ok(page)
        })
    }

    fn row(&self, hash: &EntryHash) -> Result<Option<LogRow>, ViewError> {
        self.place(hash)?
            .map(|lsn| view("reading an entry", || self.tables.log_row_at(self.no, lsn)))
            .transpose()
    }

    fn rows(&self, after: Lsn, rows_max: usize, bytes_max: usize) -> Result<RowPage, ViewError> {
        let tables = (&self.tables.log, &self.tables.body);
        view("reading the log", || {
            log::rows(tables, (self.no, after), rows_max, bytes_max)
        })
    }

    fn hashes(
        &self,
        after: Lsn,
        count: usize,
        bytes_max: usize,
    ) -> Result<Option<Vec<(Lsn, EntryHash)>>, ViewError> {
        view("reading the log", || {
            let mut hashes = Vec::new();
            let mut bytes = 0;
            let following = self.tables.log.scan(log::after(self.no, after))?;
            for row in following.take(count) {
                let (key, row) = row?;
                let row = row.value();
                bytes += row.len();
                if bytes > bytes_max {
                    return Ok(None);
                }
                hashes.push((key::fields(key.value())?, log::hash(row)?));
            }
            Ok(Some(hashes))
        })
    }

    fn prev(&self, hash: &EntryHash) -> Result<Option<EntryHash>, ViewError> {
        let header = view("reading a chain", || self.tables.find_header(self.no, hash))?;
        Ok(header.and_then(|header| header.prev()))
    }

    fn has_offloaded(&self) -> Result<bool, ViewError> {
        view("reading the log", || {
            offload::has_stubs(&self.tables, self.no)
        })
    }

    fn heads(&self, after: Option<NodeId>, heads_min: usize) -> Result<Vec<Head>, ViewError> {
        view("reading the heads", || {
            let keys = key::between((self.no, after.unwrap_or(NodeId::NOBODY)), self.no);
            let mut heads = Vec::new();
            for row in self.tables.head.scan(keys)? {
                let (key, value) = row?;
                let author = key::fields(key.value())?;
                if Some(author) == after {
                    continue;
                }
                if heads.len() >= heads_min.max(1) {
                    break;
                }
                for (seq, hash) in HeadRow::decode(value.value())?.tips {
                    heads.push(Head { author, seq, hash });
                }
            }
            Ok(heads)
        })
    }

    fn chain(
        &self,
        author: &NodeId,
        after: Option<Seq>,
        max: usize,
    ) -> Result<Vec<(Seq, EntryHash)>, ViewError> {
        view("reading a chain", || {
            let first = after.map_or(0, Seq::get).checked_add(1);
            let (Some(first), Some(head)) = (first, self.tables.head(self.no, author)?) else {
                return Ok(Vec::new());
            };
            let mut chain: Vec<(Seq, EntryHash)> = Vec::new();
            for row in self.tables.chain(self.no, head.number, first..=u64::MAX)? {
                let (seq, lsn) = row?;
                // Finish the current seq: its entries are stored by LSN but returned by hash.
                if chain.len() >= max && chain.last().is_none_or(|(last, _)| *last < seq) {
                    break;
                }
                chain.push((seq, self.tables.hash_at(self.no, lsn)?));
                if chain.len() > max.saturating_mul(2).max(1024) {
                    // A hostile author may have written any number of entries at one seq.
                    chain.sort_unstable();
                    chain.truncate(max);
                }
            }
            chain.sort_unstable();
            chain.truncate(max);
            Ok(chain)
        })
    }

    fn hole_count(&self) -> u64 {
        self.stats.holes
    }

    fn holes(&self, after: Option<EntryHash>, max: usize) -> Result<Vec<EntryHash>, ViewError> {
        view("reading the holes", || {
            let keys = key::between((self.no, after.unwrap_or(EntryHash::MIN)), self.no);
            let mut holes = Vec::new();
            for row in self.tables.hole.scan(keys)? {
                let (key, value) = row?;
                let hash = key::fields(key.value())?;
                if holes.len() >= max {
                    break;
                }
                if Some(hash) != after && !HoleRow::decode(value.value())?.boundary {
                    holes.push(hash);
                }
            }
            Ok(holes)
        })
    }

    fn hole(&self, hash: &EntryHash) -> Result<Option<Hole>, ViewError> {
        view("reading the holes", || {
            let row: Option<HoleRow> = self.tables.hole.row(&key::hole(self.no, hash))?;
            Ok(match row {
                Some(row) if row.boundary => Some(Hole::Boundary),
                Some(_) => Some(Hole::Open),
                None => None,
            })
        })
    }

    fn omitted(&self) -> Result<Omitted, ViewError> {
        view("reading what was pruned", || self.tables.omitted(self.no))
    }

    fn linked_by(&self, hash: &EntryHash) -> Result<Option<NodeId>, ViewError> {
        view("reading links", || self.successor_author(hash, None))
    }

    fn links(&self, author: &NodeId, hash: &EntryHash) -> Result<bool, ViewError> {
        view("reading links", || {
            Ok(self.successor_author(hash, Some(*author))?.is_some())
        })
    }

    fn place(&self, hash: &EntryHash) -> Result<Option<Lsn>, ViewError> {
        view("looking an entry up", || self.tables.find(self.no, hash))
    }

    fn control_entries(&self) -> Result<Vec<EntryHash>, ViewError> {
        let rows = view("reading control entries", || {
            control::rows(&self.tables, self.no)
        })?;
        Ok(rows.iter().map(|row| row.hash).collect())
    }

    fn control_below(&self, floor: &OrderKey) -> Result<Vec<EntryHash>, ViewError> {
        let mut below = view("reading control entries", || {
            let mut below = Vec::new();
            for hash in control::retained(&self.tables, self.no)? {
                if let Some(lsn) = self.tables.find(self.no, &hash)?
                    && self.tables.order_key_at(self.no, lsn)? < *floor
                {
                    below.push(hash);
                }
            }
            Ok(below)
        })?;
        below.extend(
            self.tables
                .moderation_below(self.no, floor, moderation::SENT_MAX)?,
        );
        Ok(below)
    }

    fn is_retracted(&self, entry: &Entry) -> Result<bool, ViewError> {
        view("reading retractions", || {
            self.tables.is_retracted(self.no, entry)
        })
    }

    fn retractions_below(
        &self,
        floor: &OrderKey,
        kept: &[EntryHash],
    ) -> Result<Vec<EntryHash>, ViewError> {
        view("reading retractions", || {
            self.tables.retractions_below(self.no, floor, kept)
        })
    }

    fn values(
        &self,
        subject: &SubjectId,
        author: Option<&NodeId>,
        goes_on: &mut dyn FnMut(ValueRow) -> bool,
    ) -> Result<(), ViewError> {
        view("reading values", || {
            self.tables
                .latest_values((self.no, *subject), author, goes_on)
        })
    }

    fn values_between(&self, first: &Item, last: &Item) -> Result<Vec<Item>, ViewError> {
        view("reading values", || {
            self.tables.values_between(self.no, first, last)
        })
    }

    fn has_unindexed_values(&self) -> Result<bool, ViewError> {
        let range = view("reading values", || self.tables.unindexed(self.no))?;
        if range.is_some() {
            self.store.ask_for_search(self.no);
        }
        Ok(range.is_some())
    }

    fn outlines(&self, after: Lsn, max: usize) -> Result<Vec<Outline>, ViewError> {
        view("reading the log", || {
            let mut outlines = Vec::new();
            for row in self.tables.log.scan(log::after(self.no, after))?.take(max) {
                let (key, row) = row?;
                outlines.push(log::outline(key::fields(key.value())?, row.value())?);
            }
            Ok(outlines)
        })
    }

    fn is_revoked_tip(&self, hash: &EntryHash) -> Result<bool, ViewError> {
        view("reading revoked entries", || {
            revoke::is_revoked_tip(&self.tables, self.no, hash)
        })
    }

    fn revoked(&self, author: &NodeId) -> Result<Option<Revoked>, ViewError> {
        view("reading who may write", || {
            access::revoked(&self.tables, self.no, author)
        })
    }

    fn cut(&self, author: &NodeId) -> Result<Option<Cut>, ViewError> {
        view("reading who may write", || {
            access::cut(&self.tables, self.no, author)
        })
    }

    fn quarantined_authors(&self) -> Result<Vec<NodeId>, ViewError> {
        view("reading the quarantine", || {
            quarantine::authors(&self.tables, self.no)
        })
    }

    fn quarantined_chain(&self, author: &NodeId, from: Seq) -> Result<Vec<Head>, ViewError> {
        view("reading the quarantine", || {
            quarantine::chain(&self.tables, self.no, *author, from)
        })
    }

    fn quarantined_entry(&self, place: &Head) -> Result<Option<WireEntry>, ViewError> {
        view("reading the quarantine", || {
            quarantine::get(&self.tables, self.no, place)
        })
    }

    fn screen_outline(&self) -> Result<Option<Vec<u8>>, ViewError> {
        view("reading the saved screen", || {
            self.tables.screen_outline(self.no)
        })
    }

    fn screen_entries(&self, part: ScreenPart) -> Result<Vec<WireEntry>, ViewError> {
        view("reading the saved screen", || {
            self.tables.screen_entries(self.no, part)
        })
    }

    fn dropped_items(&self, hash: &EntryHash) -> Result<usize, ViewError> {
        let Some(lsn) = self.place(hash)? else {
            return Ok(0);
        };
        view("reading an entry", || {
            let row = self.tables.log.get(&key::log(self.no, lsn))?;
            row.map_or(Ok(0), |row| log::dropped_items(row.value()))
        })
    }

    fn linked_devices(&self) -> Result<LinkedDevices, ViewError> {
        view("reading the members' devices", || {
            self.tables.linked_devices(self.no)
        })
    }

    fn missing_text(&self) -> Result<MissingText, ViewError> {
        view("counting missing text", || {
            self.tables.missing_text(self.no)
        })
    }

    fn missing_text_after(
        &self,
        after: Lsn,
        max: usize,
    ) -> Result<Vec<(Lsn, EntryHash)>, ViewError> {
        view("listing missing text", || {
            self.tables.missing_text_after(self.no, after, max)
        })
    }

    fn missing_items(&self, hash: &EntryHash) -> Result<Vec<u16>, ViewError> {
        let Some(lsn) = self.place(hash)? else {
            return Ok(Vec::new());
        };
        view("listing missing text", || {
            self.tables.missing_items(self.no, lsn)
        })
    }

    fn order(&self) -> &dyn Storage<Error = ViewError> {
        &self.order
    }
}

impl std::fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Snapshot(of {:?}, {:?})", self.store, self.stats)
    }
}
