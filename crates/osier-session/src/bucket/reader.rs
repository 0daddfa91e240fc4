//! Verifies a bucket's marker against the local store, fetching the parts that it lacks (`CMP-41`).

use std::{collections::VecDeque, fmt, ops::Deref, sync::Arc};

use osier_core::{
    Checkpoint, EntryHash, Instant, KeyCache, NodeId, OrderKey, RunList, SetSum, Signed,
    SignedEntry, Timestamp, TopicId, WireEntry,
};
use osier_view::{Lsn, Source, View, ViewError};

use super::{BucketFault, BucketMarker, Part};
use crate::{client::Withheld, intake::Intake, limit::WANT_HASHES_MAX, output::Ingest};

/// One read of a bucket, without I/O.
///
/// Call [`Self::open`] with the manifest, then [`Self::handle`] with the entries of the parts that
/// it returns. Drain [`Self::poll`] after every call.
pub struct BucketReader {
    topic: TopicId,
    writer: NodeId,
    goal: ReadGoal,
    source: Arc<dyn Source>,
    state: ReaderState,
    parts: Vec<SetSum>,
    /// The entries of the parts to fetch.
    expected: SetSum,
    intake: Intake,
    withheld: Withheld,
    events: VecDeque<ReadEvent>,
}

#[derive(Debug)]
enum ReaderState {
    Opening,
    Fetching(BucketMarker),
    /// Nothing more will arrive, and the last batches are being committed.
    Storing(Result<BucketMarker, BucketFault>),
    Over,
}

/// What a read is for.
#[derive(Debug, Clone)]
pub enum ReadGoal {
    /// Only to see what the bucket announces.
    Manifest,
    /// To fetch whatever is missing.
    Entries {
        last: Option<LastRead>,
        /// The bucket was already searched for the missing text of entries up to here (`CMP-209`).
        text_after: Lsn,
        /// Whether to fetch the writer's runs too (`BKT-208`).
        with_runs: bool,
    },
}

impl ReadGoal {
    pub const fn wants_runs(&self) -> bool {
        matches!(
            self,
            Self::Entries {
                with_runs: true,
                ..
            }
        )
    }
}

/// The newest marker seen from a writer (`CMP-211`).
#[derive(Debug, Clone)]
pub struct LastRead {
    pub time: Timestamp,
    /// The last evidence, whose parts need not be fetched again.
    pub verified: Option<Box<BucketEvidence>>,
}

#[derive(Debug)]
pub enum ReadEvent {
    /// The writer's runs, not yet verified. The driver reports them, before all other events.
    Runs(Vec<Signed<RunList>>),
    /// The marker is authentic and counts so many entries. The checkpoint is not yet verified.
    Announced {
        entries: u64,
        checkpoint: Option<Signed<Checkpoint>>,
    },
    /// The marker is new, and this many entries will be fetched.
    Opened {
        time: Timestamp,
        expected: u64,
    },
    Progress {
        received: u64,
    },
    /// Store these entries, then call [`BucketReader::durable`].
    Ingest(Ingest),
    Ended(ReadEnd),
}

#[derive(Debug)]
pub enum ReadEnd {
    Verified(Box<BucketEvidence>),
    /// The bucket still has the marker that was verified last, or only its manifest was wanted.
    Unchanged,
    Failed(BucketFault),
}

/// Proof that a bucket's whole snapshot is stored locally.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketEvidence {
    marker: BucketMarker,
    parts: Vec<SetSum>,
}

impl Deref for BucketEvidence {
    type Target = BucketMarker;

    fn deref(&self) -> &BucketMarker {
        &self.marker
    }
}

impl BucketReader {
    pub fn new(topic: TopicId, writer: NodeId, goal: ReadGoal, source: Arc<dyn Source>) -> Self {
        let intake = Intake::new(topic, None).paced(source.offloads(topic));
        Self {
            topic,
            writer,
            goal,
            source,
            state: ReaderState::Opening,
            parts: Vec::new(),
            expected: SetSum::EMPTY,
            intake,
            withheld: Withheld::default(),
            events: VecDeque::new(),
        }
    }

    /// Checks the manifest and returns the indexes of the parts to fetch.
    pub fn open(
        &mut self,
        marker: Signed<BucketMarker>,
        checkpoint: Option<Signed<Checkpoint>>,
        parts: &[Part],
    ) -> Vec<usize> {
        assert!(
            matches!(self.state, ReaderState::Opening),
            "a read opens once"
        );
        self.plan(marker, checkpoint, parts)
            .unwrap_or_else(|fault| {
                self.fail(fault);
                Vec::new()
            })
    }

    /// Takes the next batch, or `None` after the last. An empty batch only shows progress.
    pub fn handle(&mut self, batch: Option<Result<Vec<WireEntry>, BucketFault>>, now: Instant) {
        let ReaderState::Fetching(marker) = &self.state else {
            return;
        };
        let handled = match batch {
            Some(Ok(entries)) => self.on_entries(entries, now),
            // What came before the fault is worth keeping.
            Some(Err(fault)) => {
                self.state = ReaderState::Storing(Err(fault));
                self.flush()
            }
            None => {
                self.state = ReaderState::Storing(Ok(marker.clone()));
                self.flush()
            }
        };
        self.advance(handled);
    }

    /// Reports the result of committing a [`ReadEvent::Ingest`].
    pub fn durable(&mut self, batch: u64, ok: bool, withheld: Vec<EntryHash>) {
        if !ok {
            self.fail(ViewError::not_stored().into());
        } else if !self.is_over() {
            self.withheld.note(withheld);
            let handled = self.on_durable(batch);
            self.advance(handled);
        }
    }

    pub fn fail(&mut self, fault: BucketFault) {
        self.end(ReadEnd::Failed(fault));
    }

    pub fn poll(&mut self) -> Option<ReadEvent> {
        self.events.pop_front()
    }

    /// Whether to fetch another batch; `false` while the disk is behind.
    pub fn wants_input(&self) -> bool {
        matches!(self.state, ReaderState::Fetching(_)) && self.intake.has_room()
    }

    pub fn is_over(&self) -> bool {
        matches!(self.state, ReaderState::Over)
    }

    fn plan(
        &mut self,
        signed: Signed<BucketMarker>,
        announced: Option<Signed<Checkpoint>>,
        parts: &[Part],
    ) -> Result<Vec<usize>, BucketFault> {
        let marker = signed.verify(&mut KeyCache::new()).map_err(corrupt)?;
        if marker.signer() != self.writer || marker.topic != self.topic {
            return Err(corrupt("its manifest belongs to another node or topic"));
        }
        if sum(parts) != marker.summary.set || !marker.completeness.is_well_formed() {
            return Err(corrupt("its manifest contradicts itself"));
        }
        self.events.push_back(ReadEvent::Announced {
            entries: marker.summary.set.count(),
            checkpoint: announced,
        });
        let ReadGoal::Entries {
            last, text_after, ..
        } = self.goal.clone()
        else {
            self.end(ReadEnd::Unchanged);
            return Ok(Vec::new());
        };
        let time = marker.time;
        if last.as_ref().is_some_and(|last| time < last.time) {
            return Err(BucketFault::RolledBack);
        }
        let view = self.source.view(self.topic)?;
        let oldest_textless = oldest_textless(&*view, text_after)?;
        let verified = last.and_then(|last| last.verified);
        if oldest_textless.is_none() && verified.as_ref().is_some_and(|last| last.time == time) {
            self.end(ReadEnd::Unchanged);
            return Ok(Vec::new());
        }
        let mut missing = missing_parts(&*view, &marker, parts)?;
        if let Some(verified) = verified {
            missing.retain(|at| !verified.parts.contains(&parts[*at].set));
        }
        if let Some(oldest) = oldest_textless {
            // A manifest does not say which part has an entry, only which cannot.
            missing.extend((0..parts.len()).filter(|at| parts[*at].newest >= oldest));
            missing.sort_unstable();
            missing.dedup();
        }
        self.parts = parts.iter().map(|part| part.set).collect();
        self.expected = sum(missing.iter().map(|at| &parts[*at]));
        self.state = ReaderState::Fetching(marker.into_inner());
        let expected = self.expected.count();
        self.events.push_back(ReadEvent::Opened { time, expected });
        Ok(missing)
    }

    fn on_entries(&mut self, entries: Vec<WireEntry>, now: Instant) -> Result<(), BucketFault> {
        let received = self.intake.arrived().count() + entries.len() as u64;
        if received > self.expected.count() {
            return Err(corrupt("it has more entries than its manifest lists"));
        }
        if !entries.is_empty() {
            let entries = self.intake.parse(entries).map_err(corrupt)?;
            self.intake.buffer(entries, None, now).map_err(corrupt)?;
        }
        self.events.push_back(ReadEvent::Progress { received });
        if self.intake.is_due(now) {
            self.flush()?;
        }
        Ok(())
    }

    /// Holds no snapshot between calls, which would stop the store from reusing pages.
    fn flush(&mut self) -> Result<(), BucketFault> {
        let view = self.source.view(self.topic)?;
        let ingest = self.intake.flush(&*self.source, &*view)?;
        self.events.extend(ingest.map(ReadEvent::Ingest));
        Ok(())
    }

    fn on_durable(&mut self, batch: u64) -> Result<(), BucketFault> {
        let view = self.source.view(self.topic)?;
        let ingest = self.intake.durable(batch, &*self.source, &*view)?;
        self.events.extend(ingest.map(ReadEvent::Ingest));
        Ok(())
    }

    fn advance(&mut self, handled: Result<(), BucketFault>) {
        match (handled, &self.state) {
            (Err(fault), _) => self.fail(fault),
            (Ok(()), ReaderState::Storing(fetched)) if self.intake.is_settled() => {
                let verified = fetched.clone().and_then(|marker| self.verify(&marker));
                let verified = verified.map(Box::new);
                self.end(verified.map_or_else(ReadEnd::Failed, ReadEnd::Verified));
            }
            (Ok(()), _) => {}
        }
    }

    fn verify(&self, marker: &BucketMarker) -> Result<BucketEvidence, BucketFault> {
        let view = self.source.view(self.topic)?;
        if self.withheld.is_open(&*view)? {
            return Err(BucketFault::Withheld);
        }
        // Set sums can be forged by mining, but the state hash cannot.
        let ours = view.summary();
        let theirs = marker.summary;
        let whole = ours.coverage.is_complete() && theirs.coverage.is_complete();
        let is_other_state = ours.state != theirs.state && !marker.is_of_found();
        let is_forged = whole && ours.set == theirs.set && is_other_state;
        // Only authentic entries are counted.
        if self.intake.counted() != self.expected || is_forged {
            return Err(corrupt("its entries do not match its manifest"));
        }
        Ok(BucketEvidence {
            marker: marker.clone(),
            parts: self.parts.clone(),
        })
    }

    fn end(&mut self, end: ReadEnd) {
        if !self.is_over() {
            self.state = ReaderState::Over;
            self.events.push_back(ReadEvent::Ended(end));
        }
    }
}

impl fmt::Debug for BucketReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BucketReader({:?}, {:?})", self.writer, self.state)
    }
}

/// The first in range order of the entries after `after` that lack text.
fn oldest_textless(view: &dyn View, after: Lsn) -> Result<Option<OrderKey>, ViewError> {
    let textless = view.missing_text_after(after, WANT_HASHES_MAX)?;
    if textless.len() == WANT_HASHES_MAX {
        return Ok(Some(OrderKey::MIN));
    }
    let mut keys = Vec::new();
    for (_, hash) in textless {
        let stored = view
            .entry(&hash)?
            .and_then(|wire| SignedEntry::parse(wire).ok());
        keys.extend(stored.map(|entry| entry.trust_stored().order_key()));
    }
    Ok(keys.into_iter().min())
}

/// The parts that may have entries which `view` lacks.
///
/// Every entry of a part precedes one of its tips. With the tips stored, a missing entry would
/// therefore leave a hole that the writer does not have.
fn missing_parts(
    view: &dyn View,
    marker: &BucketMarker,
    parts: &[Part],
) -> Result<Vec<usize>, ViewError> {
    let ours = view.summary();
    if ours == marker.summary {
        return Ok(Vec::new());
    }
    let holes = view.holes(None, marker.holes.len() + 1)?;
    let is_closed =
        ours.coverage.is_complete() && holes.iter().all(|hole| marker.holes.contains(hole));
    let mut missing = Vec::new();
    for (at, part) in parts.iter().enumerate() {
        let mut is_held = is_closed && !part.tips.is_empty();
        for tip in &part.tips {
            is_held = is_held && view.holds(tip)?;
        }
        if !is_held && Some(part.newest) >= ours.coverage.floor() {
            missing.push(at);
        }
    }
    Ok(missing)
}

fn sum<'a>(parts: impl IntoIterator<Item = &'a Part>) -> SetSum {
    let mut sum = SetSum::EMPTY;
    for part in parts {
        sum.add(&part.set);
    }
    sum
}

fn corrupt(cause: impl fmt::Display) -> BucketFault {
    BucketFault::Corrupt(format!("{cause}"))
}
