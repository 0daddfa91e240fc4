//! A simple, slow reference store.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    ops::Range,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use osier_core::{
    Coverage, DropReason, Entry, EntryHash, Head, Item as EntryItem, ItemHash, Label, NodeId,
    OrderKey, Seq, SignedEntry, StateHash, StoreId, SubjectId, TopicId, Verified, WireEntry,
    limit::AUTHOR_TIPS_MAX,
};
use osier_reconcile::{Bound, Item, Storage, VectorStorage};
use osier_view::{
    LogPage, Lsn, MissingText, Omitted, Outline, OutlineAuthor, Source, StorePoint, Summary,
    ValueRow, View, ViewError, range_item,
};

use crate::value::{Labelled, ValueSet};

/// An in-memory [`Source`].
#[derive(Debug)]
pub struct MemorySource {
    topics: Mutex<BTreeMap<TopicId, Arc<Log>>>,
    store: Mutex<StoreId>,
    broken: AtomicBool,
    links_asked: Arc<AtomicU64>,
}

#[derive(Debug, Clone)]
struct Log {
    entries: BTreeMap<Lsn, Arc<Verified<Entry>>>,
    places: BTreeMap<EntryHash, Lsn>,
    /// The items that arrived without their bytes. Stale once their entry is removed.
    missing: BTreeMap<Lsn, Vec<u16>>,
    last: Lsn,
    pruned: u64,
    coverage: Coverage,
    omitted: Omitted,
}

impl Default for Log {
    fn default() -> Self {
        Self {
            entries: BTreeMap::new(),
            places: BTreeMap::new(),
            missing: BTreeMap::new(),
            last: Lsn::START,
            pruned: 0,
            coverage: Coverage::Complete,
            omitted: Omitted::default(),
        }
    }
}

/// The entry as a node passes it on that has dropped all its items.
pub fn without_text(entry: &Entry) -> Verified<Entry> {
    let items = entry.items().iter();
    with_items(
        entry,
        items.map(|item| item.gone(DropReason::Deleted)).collect(),
    )
}

fn with_items(entry: &Entry, items: Vec<EntryItem>) -> Verified<Entry> {
    let wire = WireEntry::from_parts(entry.header_bytes().clone(), &entry.signature(), items);
    let parsed = SignedEntry::parse(wire).expect("the items are the entry's own");
    parsed.trust_stored()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl MemorySource {
    /// An empty store; `id` tells stores apart.
    pub fn new(id: u8) -> Arc<Self> {
        Arc::new(Self {
            topics: Mutex::default(),
            store: Mutex::new(StoreId::from_bytes([id; 16])),
            broken: AtomicBool::new(false),
            links_asked: Arc::default(),
        })
    }

    /// The number of link lookups, each of which would be a disk read.
    pub fn links_asked(&self) -> u64 {
        self.links_asked.load(Ordering::Relaxed)
    }

    /// A store with these entries.
    pub fn with<'a>(id: u8, entries: impl IntoIterator<Item = &'a Verified<Entry>>) -> Arc<Self> {
        let source = Self::new(id);
        entries.into_iter().for_each(|entry| source.insert(entry));
        source
    }

    /// Stores an entry, or takes from it the text that the stored copy arrived without.
    pub fn insert(&self, entry: &Verified<Entry>) {
        let mut topics = lock(&self.topics);
        let log = Arc::make_mut(topics.entry(entry.header().topic()).or_default());
        if let Some(lsn) = log.places.get(&entry.hash()) {
            log.fill(*lsn, entry);
        } else {
            let numbers = (0..).take(entry.items().len());
            let missing = numbers.filter(|item| !entry.has_text(*item));
            log.append(entry.clone(), missing.collect());
        }
    }

    /// Drops a stored entry's text, as a deletion does. It does not count as missing.
    pub fn drop_text(&self, entry: &Entry) {
        let mut topics = lock(&self.topics);
        let log = Arc::make_mut(topics.entry(entry.header().topic()).or_default());
        let lsn = log.places[&entry.hash()];
        log.entries.insert(lsn, Arc::new(without_text(entry)));
    }

    /// Clears the store and gives it a new id.
    pub fn wipe(&self, id: u8) {
        lock(&self.topics).clear();
        *lock(&self.store) = StoreId::from_bytes([id; 16]);
    }

    /// Drops what lies below the floor, tips excepted, as a replay node does.
    pub fn prune(&self, topic: TopicId, floor: OrderKey) {
        let mut topics = lock(&self.topics);
        let log = Arc::make_mut(topics.entry(topic).or_default());
        let tips: BTreeSet<EntryHash> = log.heads().iter().map(|head| head.hash).collect();
        let before = log.entries.len();
        log.entries.retain(|_, entry| {
            range_item(&entry.order_key()) >= range_item(&floor) || tips.contains(&entry.hash())
        });
        let entries = &log.entries;
        log.places.retain(|_, lsn| entries.contains_key(lsn));
        log.pruned += (before - log.entries.len()) as u64;
        log.coverage = Coverage::From { floor };
    }

    /// Notes the history outside a cache, as storing a refresh does.
    #[cfg(test)]
    pub(crate) fn note_uncached(&self, topic: TopicId, set: osier_core::SetSum) {
        let mut topics = lock(&self.topics);
        let log = Arc::make_mut(topics.entry(topic).or_default());
        log.omitted.uncached = Some(set);
    }

    /// Removes an entry, as a revocation does. Earlier snapshots keep it.
    pub fn withdraw(&self, entry: &Verified<Entry>) {
        let mut topics = lock(&self.topics);
        let log = Arc::make_mut(topics.entry(entry.header().topic()).or_default());
        if let Some(lsn) = log.places.remove(&entry.hash()) {
            log.entries.remove(&lsn);
            log.pruned += 1;
        }
    }

    /// Makes taking a snapshot fail, or work again.
    pub fn set_broken(&self, broken: bool) {
        self.broken.store(broken, Ordering::Relaxed);
    }

    /// Hashes of all entries held, in order.
    pub fn hashes(&self, topic: TopicId) -> BTreeSet<EntryHash> {
        let topics = lock(&self.topics);
        let log = topics.get(&topic);
        log.into_iter()
            .flat_map(|log| log.places.keys().copied())
            .collect()
    }

    pub fn snapshot(&self, topic: TopicId) -> MemoryView {
        let log = lock(&self.topics).get(&topic).cloned().unwrap_or_default();
        let items: Vec<Item> = log
            .entries
            .values()
            .map(|entry| range_item(&entry.order_key()))
            .collect();
        let holes = log.holes();
        MemoryView {
            store: *lock(&self.store),
            summary: log.summary(),
            order: Ordered(VectorStorage::new(items)),
            holes,
            log,
            links_asked: Arc::clone(&self.links_asked),
        }
    }
}

impl Source for MemorySource {
    fn view(&self, topic: TopicId) -> Result<Box<dyn View>, ViewError> {
        if self.broken.load(Ordering::Relaxed) {
            return Err(ViewError {
                doing: "taking a snapshot",
                cause: "the test broke this store".to_owned(),
            });
        }
        Ok(Box::new(self.snapshot(topic)))
    }
}

impl Log {
    fn append(&mut self, entry: Verified<Entry>, missing: Vec<u16>) {
        self.last = Lsn::new(self.last.get() + 1);
        self.places.insert(entry.hash(), self.last);
        self.entries.insert(self.last, Arc::new(entry));
        if !missing.is_empty() {
            self.missing.insert(self.last, missing);
        }
    }

    /// Moves an entry that gains text to the end of the log, as the real store does.
    fn fill(&mut self, lsn: Lsn, copy: &Entry) {
        let missing = self.missing.get(&lsn).into_iter().flatten();
        let (found, still_missing): (Vec<u16>, Vec<u16>) =
            missing.partition(|item| copy.has_text(**item));
        if found.is_empty() {
            return;
        }
        let stored = self.entries.remove(&lsn).expect("a place has its entry");
        let mut items = stored.items().to_vec();
        for item in found.into_iter().map(usize::from) {
            items[item] = copy.items()[item].clone();
        }
        self.pruned += 1;
        self.append(with_items(copy, items), still_missing);
    }

    fn missing_after(&self, after: Lsn) -> impl Iterator<Item = (&Lsn, &Vec<u16>)> {
        let later = self.missing.range(Lsn::new(after.get() + 1)..);
        later.filter(|(lsn, _)| self.entries.contains_key(lsn))
    }

    fn heads(&self) -> Vec<Head> {
        let mut authors: BTreeMap<NodeId, Vec<&Entry>> = BTreeMap::new();
        for entry in self.entries.values() {
            authors
                .entry(entry.header().author())
                .or_default()
                .push(entry);
        }
        let mut heads = Vec::new();
        for (author, entries) in authors {
            let named: BTreeSet<EntryHash> = entries
                .iter()
                .filter_map(|entry| entry.header().prev())
                .collect();
            let mut tips: Vec<(EntryHash, Seq)> = entries
                .iter()
                .map(|entry| (entry.hash(), entry.header().seq()))
                .filter(|(hash, _)| !named.contains(hash))
                .collect();
            tips.sort_unstable();
            tips.truncate(AUTHOR_TIPS_MAX);
            heads.extend(tips.iter().map(|&(hash, seq)| Head { author, seq, hash }));
        }
        heads.sort_unstable();
        heads
    }

    fn holes(&self) -> Vec<EntryHash> {
        let named: BTreeSet<EntryHash> = self
            .entries
            .values()
            .flat_map(|entry| entry.header().links())
            .collect();
        named
            .into_iter()
            .filter(|hash| !self.places.contains_key(hash))
            .collect()
    }

    fn summary(&self) -> Summary {
        let (state, authors) = crate::heads::state_of(&self.heads());
        Summary {
            set: self.places.keys().copied().collect(),
            state,
            authors,
            coverage: self.coverage,
        }
    }

    fn entry(&self, hash: &EntryHash) -> Option<&Verified<Entry>> {
        self.entries
            .get(self.places.get(hash)?)
            .map(|entry| &**entry)
    }
}

/// One topic of a [`MemorySource`], frozen.
#[derive(Debug)]
pub struct MemoryView {
    log: Arc<Log>,
    store: StoreId,
    summary: Summary,
    holes: Vec<EntryHash>,
    order: Ordered,
    links_asked: Arc<AtomicU64>,
}

impl MemoryView {
    pub fn state(&self) -> StateHash {
        self.summary.state
    }
}

impl View for MemoryView {
    fn header(&self, hash: &EntryHash) -> Result<Option<osier_core::EntryHeader>, ViewError> {
        Ok(crate::stored_entry(self, hash)?.map(|entry| entry.header().clone()))
    }

    fn summary(&self) -> Summary {
        self.summary
    }

    fn point(&self) -> StorePoint {
        StorePoint {
            store: self.store,
            last: self.log.last,
            pruned: self.log.pruned,
        }
    }

    fn holds(&self, hash: &EntryHash) -> Result<bool, ViewError> {
        Ok(self.log.places.contains_key(hash))
    }

    fn entry(&self, hash: &EntryHash) -> Result<Option<WireEntry>, ViewError> {
        Ok(self.log.entry(hash).map(|entry| entry.to_wire()))
    }

    fn small_item(
        &self,
        position: Lsn,
        number: u16,
        bytes_max: usize,
    ) -> Result<Option<Vec<u8>>, ViewError> {
        let entry = self.log.entries.get(&position);
        let bytes = entry.and_then(|entry| entry.items().get(usize::from(number))?.bytes());
        let small = bytes.filter(|bytes| bytes.len() <= bytes_max);
        Ok(small.map(|bytes| bytes.to_vec()))
    }

    fn absent_item(&self, position: Lsn, number: u16) -> Result<Option<ItemHash>, ViewError> {
        let entry = self.log.entries.get(&position);
        let item = entry.and_then(|entry| entry.items().get(usize::from(number)));
        let absent = item.filter(|item| item.bytes().is_none());
        Ok(absent.map(osier_core::Item::hash))
    }

    fn log(&self, after: Lsn, entries_max: usize, bytes_max: usize) -> Result<LogPage, ViewError> {
        let mut page = LogPage {
            entries: Vec::new(),
            done: true,
        };
        let mut bytes = 0;
        for (lsn, entry) in self.log.entries.range(Lsn::new(after.get() + 1)..) {
            bytes += entry.size();
            let full = page.entries.len() >= entries_max || bytes > bytes_max;
            if full && !page.entries.is_empty() {
                page.done = false;
                break;
            }
            page.entries.push((*lsn, entry.to_wire()));
        }
        Ok(page)
    }

    fn hashes(
        &self,
        after: Lsn,
        count: usize,
        bytes_max: usize,
    ) -> Result<Option<Vec<(Lsn, EntryHash)>>, ViewError> {
        let mut hashes = Vec::new();
        let mut bytes = 0;
        let following = self.log.entries.range(Lsn::new(after.get() + 1)..);
        for (lsn, entry) in following.take(count) {
            bytes += entry.size();
            hashes.push((*lsn, entry.hash()));
        }
        Ok((bytes <= bytes_max).then_some(hashes))
    }

    fn values(
        &self,
        subject: &SubjectId,
        author: Option<&NodeId>,
        goes_on: &mut dyn FnMut(ValueRow) -> bool,
    ) -> Result<(), ViewError> {
        let mut set = ValueSet::default();
        for entry in self.log.entries.values() {
            if let Some(value) = Labelled::new(Verified::clone(entry))
                && value.label().subject == *subject
                && author.is_none_or(|author| *author == entry.signer())
            {
                set.merge(value);
            }
        }
        for value in set.slots.values() {
            let position = self.log.places[&value.entry().hash()];
            if !goes_on(ValueRow {
                position,
                ..value.row()
            }) {
                break;
            }
        }
        Ok(())
    }

    fn values_between(&self, first: &Item, last: &Item) -> Result<Vec<Item>, ViewError> {
        let entries = self.log.entries.values();
        let values = entries.filter(|entry| Label::of(entry).is_some());
        let mut items: Vec<Item> = values.map(|entry| range_item(&entry.order_key())).collect();
        items.retain(|item| (first..=last).contains(&item));
        items.sort_unstable();
        Ok(items)
    }

    fn outlines(&self, after: Lsn, max: usize) -> Result<Vec<Outline>, ViewError> {
        let mut outlines = Vec::new();
        for (position, entry) in self
            .log
            .entries
            .range(Lsn::new(after.get() + 1)..)
            .take(max)
        {
            let has_content = entry.items().iter().any(|item| item.bytes().is_some());
            outlines.push(Outline {
                position: *position,
                author: OutlineAuthor::Known(entry.signer()),
                is_readable: entry.header().kind().is_message() && has_content,
            });
        }
        Ok(outlines)
    }

    fn heads(&self, after: Option<NodeId>, heads_min: usize) -> Result<Vec<Head>, ViewError> {
        let all = self.log.heads();
        let mut page: Vec<Head> = Vec::new();
        for head in all.into_iter().filter(|head| Some(head.author) > after) {
            let whole = page.last().is_none_or(|last| last.author != head.author);
            if page.len() >= heads_min && whole {
                break;
            }
            page.push(head);
        }
        Ok(page)
    }

    fn chain(
        &self,
        author: &NodeId,
        after: Option<Seq>,
        max: usize,
    ) -> Result<Vec<(Seq, EntryHash)>, ViewError> {
        let mut chain: Vec<(Seq, EntryHash)> = self
            .log
            .entries
            .values()
            .filter(|entry| entry.header().author() == *author)
            .map(|entry| (entry.header().seq(), entry.hash()))
            .filter(|(seq, _)| Some(*seq) > after)
            .collect();
        chain.sort_unstable();
        chain.truncate(max);
        Ok(chain)
    }

    fn hole_count(&self) -> u64 {
        self.holes.len() as u64
    }

    fn holes(&self, after: Option<EntryHash>, max: usize) -> Result<Vec<EntryHash>, ViewError> {
        let later = self
            .holes
            .iter()
            .copied()
            .filter(|hole| Some(*hole) > after);
        Ok(later.take(max).collect())
    }

    fn omitted(&self) -> Result<Omitted, ViewError> {
        Ok(self.log.omitted)
    }

    fn linked_by(&self, hash: &EntryHash) -> Result<Option<NodeId>, ViewError> {
        let mut entries = self.log.entries.values();
        let naming = entries.find(|entry| entry.header().prev() == Some(*hash));
        Ok(naming.map(|entry| entry.header().author()))
    }

    fn links(&self, author: &NodeId, hash: &EntryHash) -> Result<bool, ViewError> {
        self.links_asked.fetch_add(1, Ordering::Relaxed);
        Ok(self.log.entries.values().any(|entry| {
            entry.header().prev() == Some(*hash) && entry.header().author() == *author
        }))
    }

    fn place(&self, hash: &EntryHash) -> Result<Option<Lsn>, ViewError> {
        Ok(self.log.places.get(hash).copied())
    }

    fn missing_text(&self) -> Result<MissingText, ViewError> {
        let mut total = MissingText::default();
        for (lsn, items) in self.log.missing_after(Lsn::START) {
            total.items += items.len() as u64;
            total.last = *lsn;
        }
        Ok(total)
    }

    fn missing_text_after(
        &self,
        after: Lsn,
        max: usize,
    ) -> Result<Vec<(Lsn, EntryHash)>, ViewError> {
        let page = self.log.missing_after(after).take(max);
        let with_hash = |(lsn, _): (&Lsn, _)| (*lsn, self.log.entries[lsn].hash());
        Ok(page.map(with_hash).collect())
    }

    fn missing_items(&self, hash: &EntryHash) -> Result<Vec<u16>, ViewError> {
        let lsn = self.log.places.get(hash);
        let items = lsn.and_then(|lsn| self.log.missing.get(lsn));
        Ok(items.cloned().unwrap_or_default())
    }

    fn order(&self) -> &dyn Storage<Error = ViewError> {
        &self.order
    }
}

fn never(never: Infallible) -> ViewError {
    match never {}
}

/// The range order; only the error type differs from a sorted vector.
#[derive(Debug)]
struct Ordered(VectorStorage);

impl Storage for Ordered {
    type Error = ViewError;

    fn len(&self) -> Result<u64, ViewError> {
        self.0.len().map_err(never)
    }

    fn summary(&self, ranks: Range<u64>) -> Result<osier_reconcile::Summary, ViewError> {
        self.0.summary(ranks).map_err(never)
    }

    fn at(&self, rank: u64) -> Result<Item, ViewError> {
        self.0.at(rank).map_err(never)
    }

    fn items(&self, ranks: Range<u64>, each: &mut dyn FnMut(Item)) -> Result<(), ViewError> {
        self.0.items(ranks, each).map_err(never)
    }

    fn rank(&self, bound: &Bound) -> Result<u64, ViewError> {
        self.0.rank(bound).map_err(never)
    }
}
