//! Validates and authenticates received entries before they are stored (`SES-10`).
//!
//! Entries are parsed, buffered, authenticated in bulk, and tracked until they are durable.
//!
//! An entry with a bad signature is not rejected at once. It *waits*, because a later entry by the
//! same author can still authenticate it by linking to it (`ENT-10`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use osier_core::{
    Duration, Entry, EntryHash, Instant, KeyCache, NodeId, OrderKey, SetSum, SignedEntry, TopicId,
    Verified, WireEntry, authenticate,
};
use osier_view::{Lsn, Source, Token, View, ViewError};

use crate::{
    fault::{Fault, Violation},
    limit::{
        BATCH_ENTRIES_MAX, FLUSH_AFTER, FLUSH_AFTER_MAX, FLUSH_BYTES, FLUSH_BYTES_PACED,
        FLUSH_ENTRIES, FLUSH_ENTRIES_PER_MS, INGEST_BATCHES_IN_FLIGHT_MAX,
        INGEST_BYTES_IN_FLIGHT_MAX, TOKEN_BYTES_MAX, UNAUTHENTIC_BYTES_MAX, UNAUTHENTIC_MAX,
    },
    output::Ingest,
    transfer::Tally,
    window,
};

/// The receiving side of one session.
pub(crate) struct Intake {
    topic: TopicId,
    /// The lower bound of the compared window, if any.
    floor: Option<OrderKey>,
    keys: KeyCache,
    /// All entries received, authentic or not.
    arrived: Tally,
    /// The authentic entries within the window.
    counted: SetSum,
    buffered: Buffer,
    waiting: Waiting,
    next_batch: u64,
    in_flight: InFlight,
    is_paced: bool,
}

impl std::fmt::Debug for Intake {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "Intake({:?}, {} in flight, {} waiting)",
            self.arrived,
            self.in_flight.batches.len(),
            self.waiting.entries.len()
        )
    }
}

impl Intake {
    pub(crate) fn new(topic: TopicId, floor: Option<OrderKey>) -> Self {
        Self {
            topic,
            floor,
            keys: KeyCache::new(),
            arrived: Tally::default(),
            counted: SetSum::EMPTY,
            buffered: Buffer::default(),
            waiting: Waiting::default(),
            next_batch: 0,
            in_flight: InFlight::default(),
            is_paced: false,
        }
    }

    /// Commits small batches, and one at a time so that the disk cannot merge them.
    pub(crate) fn paced(self, is_paced: bool) -> Self {
        Self { is_paced, ..self }
    }

    pub(crate) fn is_paced(&self) -> bool {
        self.is_paced
    }

    pub(crate) fn arrived(&self) -> &Tally {
        &self.arrived
    }

    /// The sum of the authentic entries within the window.
    pub(crate) fn counted(&self) -> SetSum {
        self.counted
    }

    /// Whether all received entries are checked, and the authentic ones durable.
    pub(crate) fn is_settled(&self) -> bool {
        self.in_flight.batches.is_empty() && self.buffered.entries.is_empty()
    }

    /// Backpressure: `false` while the disk is behind (`SES-210`).
    pub(crate) fn has_room(&self) -> bool {
        self.in_flight.batches.len() < INGEST_BATCHES_IN_FLIGHT_MAX
            && self.in_flight.bytes < INGEST_BYTES_IN_FLIGHT_MAX
            && (!self.is_paced || self.in_flight.batches.is_empty())
    }

    /// When to flush the buffer. `None` while the disk is busy, since larger batches are cheaper.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        if !self.in_flight.batches.is_empty() {
            return None;
        }
        let since = self.buffered.since?;
        // The wait grows with the transfer. A few entries are stored promptly, whereas a long
        // download needs large batches, or signature checks would dominate its cost.
        let wait = Duration::from_millis(self.arrived.count() / FLUSH_ENTRIES_PER_MS);
        Some(since.after(wait.clamp(FLUSH_AFTER, FLUSH_AFTER_MAX)))
    }

    /// Whether the buffer is large or old enough to flush (`SES-211`).
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        let buffered = &self.buffered;
        buffered.entries.len() >= FLUSH_ENTRIES
            || buffered.bytes >= FLUSH_BYTES
            || self.is_paced && buffered.bytes >= FLUSH_BYTES_PACED
            || self.deadline().is_some_and(|at| now >= at)
    }

    /// Whether any entry awaits an authenticating successor.
    pub(crate) fn has_waiting(&self) -> bool {
        !self.waiting.entries.is_empty()
    }

    /// Whether any such entry was evicted.
    pub(crate) fn has_evicted(&self) -> bool {
        self.waiting.evicted
    }

    /// Checks a batch's size, encoding and topic.
    pub(crate) fn parse(&self, wire: Vec<WireEntry>) -> Result<Vec<SignedEntry>, Fault> {
        if wire.is_empty() || wire.len() > BATCH_ENTRIES_MAX {
            return Err(Violation::BatchForm.into());
        }
        let mut entries = Vec::with_capacity(wire.len());
        for entry in wire {
            let entry = SignedEntry::parse(entry)?;
            if entry.claimed_topic() != self.topic {
                return Err(Violation::ForeignTopic.into());
            }
            entries.push(entry);
        }
        Ok(entries)
    }

    /// Buffers a batch. A flush costs one signature check per author, however large it is.
    pub(crate) fn buffer(
        &mut self,
        batch: Vec<SignedEntry>,
        token: Option<Token>,
        now: Instant,
    ) -> Result<(), Fault> {
        if let Some(token) = &token
            && token.0.len() > TOKEN_BYTES_MAX
        {
            return Err(Violation::TokenForm.into());
        }
        // The marker counts what the provider sent, so tally before authenticating.
        for entry in &batch {
            self.arrived.note(&entry.hash());
            self.buffered.bytes += entry.size();
        }
        self.buffered.since.get_or_insert(now);
        self.buffered.entries.extend(batch);
        // A later token subsumes an earlier one.
        if token.is_some() {
            self.buffered.token = token;
        }
        Ok(())
    }

    /// Authenticates the buffer and returns the entries to store. Links in the session's initial
    /// snapshot, `compared`, count even if since revoked: the peer omits those entries (`ENT-40`).
    pub(crate) fn flush(
        &mut self,
        source: &dyn Source,
        compared: &dyn View,
    ) -> Result<Option<Ingest>, ViewError> {
        let Buffer { entries, token, .. } = std::mem::take(&mut self.buffered);
        if entries.is_empty() {
            return Ok(None);
        }
        // Skip store lookups here: they would double the cost, and few entries need one.
        let checked = authenticate(entries, &mut self.keys, &|_, _| false);
        let mut verified = checked.verified;
        self.waiting.push(checked.waiting);
        if self.has_waiting() {
            let view = source.view(self.topic)?;
            let links = self.waiting.linked(&verified, &*view, compared)?;
            verified.extend(self.waiting.release(&links, &mut self.keys));
        }
        // A token asserts that everything before it is stored, which waiting entries are not.
        let token = if self.has_waiting() { None } else { token };
        Ok(self.start_commit(verified, token))
    }

    /// Marks a batch as durable, and returns the waiting entries that it authenticates.
    pub(crate) fn durable(
        &mut self,
        batch: u64,
        source: &dyn Source,
        compared: &dyn View,
    ) -> Result<Option<Ingest>, ViewError> {
        if !self.in_flight.remove(batch) || !self.has_waiting() {
            return Ok(None);
        }
        let view = source.view(self.topic)?;
        let links = self.waiting.linked(&[], &*view, compared)?;
        let verified = self.waiting.release(&links, &mut self.keys);
        Ok(self.start_commit(verified, None))
    }

    fn start_commit(
        &mut self,
        entries: Vec<Verified<Entry>>,
        token: Option<Token>,
    ) -> Option<Ingest> {
        if entries.is_empty() {
            return None;
        }
        for entry in &entries {
            // Tips below the floor are transferred too, but they are not in the window's sum.
            if window::contains(self.floor.as_ref(), &entry.order_key()) {
                self.counted.insert(&entry.hash());
            }
        }
        let batch = self.next_batch;
        self.next_batch += 1;
        self.in_flight.insert(batch, &entries);
        Some(Ingest {
            batch,
            entries,
            token,
        })
    }
}

/// Entries received but not yet authenticated.
#[derive(Default)]
struct Buffer {
    entries: Vec<SignedEntry>,
    bytes: usize,
    token: Option<Token>,
    /// When the oldest entry arrived.
    since: Option<Instant>,
}

/// Batches being committed, with their sizes.
#[derive(Default)]
struct InFlight {
    batches: BTreeMap<u64, usize>,
    bytes: usize,
}

impl InFlight {
    fn insert(&mut self, batch: u64, entries: &[Verified<Entry>]) {
        let bytes = entries.iter().map(|entry| entry.size()).sum();
        self.bytes += bytes;
        let before = self.batches.insert(batch, bytes);
        assert!(before.is_none(), "batch numbers ascend");
    }

    /// Whether the batch was in flight.
    fn remove(&mut self, batch: u64) -> bool {
        let bytes = self.batches.remove(&batch);
        self.bytes -= bytes.unwrap_or(0);
        bytes.is_some()
    }
}

/// Badly signed entries that await a successor, oldest first.
#[derive(Default)]
struct Waiting {
    entries: VecDeque<SignedEntry>,
    bytes: usize,
    evicted: bool,
    /// How many of the oldest entries had no link in the log when it ended at `looked_up_at`.
    looked_up: usize,
    looked_up_at: Lsn,
}

impl Waiting {
    /// Evicts the oldest on overflow: authentication runs backwards, so the newest resolve first.
    fn push(&mut self, entries: Vec<SignedEntry>) {
        for entry in entries {
            self.bytes += entry.size();
            self.entries.push_back(entry);
        }
        while self.entries.len() > UNAUTHENTIC_MAX || self.bytes > UNAUTHENTIC_BYTES_MAX {
            let oldest = self.entries.pop_front().expect("over a bound above zero");
            self.bytes -= oldest.size();
            self.looked_up = self.looked_up.saturating_sub(1);
            self.evicted = true;
        }
    }

    /// Finds the entries that an authentic successor links to, directly or through waiting ones.
    /// Lookups are cached per log position, so a peer cannot force them with every message.
    fn linked(
        &mut self,
        fresh: &[Verified<Entry>],
        view: &dyn View,
        compared: &dyn View,
    ) -> Result<BTreeSet<EntryHash>, ViewError> {
        // The fresh entries are authentic but not stored yet, so the store cannot report their
        // links. Each link is paired with its author: nobody can authenticate another's entry.
        let named: BTreeSet<(EntryHash, NodeId)> = fresh
            .iter()
            .filter_map(|entry| Some((entry.header().prev()?, entry.header().author())))
            .collect();
        let last = view.point().last;
        // A log that has grown may link to any waiting entry, so all are looked up again.
        let cached = std::mem::take(&mut self.looked_up);
        let looked_up = if self.looked_up_at == last { cached } else { 0 };
        let mut todo = Vec::new();
        for (at, entry) in self.entries.iter().enumerate() {
            let hash = entry.hash();
            let author = entry.claimed_author();
            let is_stored = || -> Result<bool, ViewError> {
                Ok(view.links(&author, &hash)? || compared.links(&author, &hash)?)
            };
            if named.contains(&(hash, author)) || at >= looked_up && is_stored()? {
                todo.push(hash);
            }
        }
        let by_hash: BTreeMap<EntryHash, &SignedEntry> = self
            .entries
            .iter()
            .map(|entry| (entry.hash(), entry))
            .collect();
        let mut linked = BTreeSet::new();
        let all = self.entries.len();
        // An entry that has become authentic authenticates its own predecessor in turn.
        while let Some(hash) = todo.pop() {
            let Some(entry) = by_hash.get(&hash) else {
                continue;
            };
            let author = entry.claimed_author();
            if linked.insert(hash) {
                let before = entry.claimed_prev().and_then(|prev| by_hash.get(&prev));
                todo.extend(
                    before
                        .filter(|before| before.claimed_author() == author)
                        .map(|before| before.hash()),
                );
            }
        }
        // The caller releases the linked entries next.
        self.looked_up = all - linked.len();
        self.looked_up_at = last;
        Ok(linked)
    }

    /// Removes and returns the linked entries, whose own signatures do not matter.
    fn release(
        &mut self,
        links: &BTreeSet<EntryHash>,
        keys: &mut KeyCache,
    ) -> Vec<Verified<Entry>> {
        if links.is_empty() {
            return Vec::new();
        }
        let (linked, rest): (Vec<_>, Vec<_>) = std::mem::take(&mut self.entries)
            .into_iter()
            .partition(|entry| links.contains(&entry.hash()));
        self.entries = rest.into();
        self.bytes = self.entries.iter().map(SignedEntry::size).sum();
        // `linked` has already matched the authors.
        let checked = authenticate(linked, keys, &|hash, _| links.contains(hash));
        assert!(checked.waiting.is_empty(), "linked entries are authentic");
        checked.verified
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::{Chain, with_bad_signature};

    use super::*;
    use crate::testing::{MemorySource, PairConfig};

    /// A peer that sends badly signed entries one by one causes a linear number of store lookups,
    /// not a quadratic one.
    #[test]
    fn waiting_entries_are_looked_up_once() {
        let topic = PairConfig::topic();
        let source = MemorySource::new(1);
        let view = source.snapshot(topic);
        let mut intake = Intake::new(topic, None);
        for author in 0..100 {
            let bad = with_bad_signature(Chain::in_topic(author, topic).signed(b"bad"));
            intake.buffer(vec![bad], None, Instant::START).unwrap();
            assert_eq!(intake.flush(&*source, &view).unwrap().map(|_| ()), None);
        }
        assert_eq!(source.links_asked(), 200, "in the log, and in the snapshot");
    }
}
