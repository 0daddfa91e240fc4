//! Verifies a checkpoint against the local store, fetching the parts that it lacks (`CMP-41`).

use std::{collections::VecDeque, fmt, ops::Deref, sync::Arc};

use osier_core::{
    EntryHash, Instant, KeyCache, NodeId, SetSum, Signed, Timestamp, TopicId, WireEntry,
};

use super::{BucketFault, Checkpoint, Part};
use crate::{
    client::Withheld,
    intake::Intake,
    output::Ingest,
    view::{Source, View, ViewError},
};

/// One read of a bucket, without I/O.
///
/// Call [`Self::open`] with the manifest, then [`Self::handle`] with the entries of the parts that
/// it returns. Drain [`Self::poll`] after every call.
pub struct BucketReader {
    topic: TopicId,
    writer: NodeId,
    last: Option<LastCheckpoint>,
    source: Arc<dyn Source>,
    state: State,
    parts: Vec<SetSum>,
    /// The entries of the parts to fetch.
    expected: SetSum,
    intake: Intake,
    withheld: Withheld,
    events: VecDeque<ReadEvent>,
}

#[derive(Debug)]
enum State {
    Opening,
    Fetching(Checkpoint),
    /// All parts have arrived, and their last batches are being committed.
    Storing(Checkpoint),
    Over,
}

/// The newest checkpoint seen from a writer.
#[derive(Debug, Clone)]
pub struct LastCheckpoint {
    pub time: Timestamp,
    /// The last evidence, whose parts need not be fetched again.
    pub verified: Option<Box<CheckpointEvidence>>,
}

#[derive(Debug)]
pub enum ReadEvent {
    /// The checkpoint is authentic, and this many entries will be fetched.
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
    Verified(Box<CheckpointEvidence>),
    /// The bucket still has the checkpoint that was verified last.
    Unchanged,
    Failed(BucketFault),
}

/// Proof that a checkpoint's whole snapshot is stored locally.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckpointEvidence {
    checkpoint: Checkpoint,
    parts: Vec<SetSum>,
}

impl Deref for CheckpointEvidence {
    type Target = Checkpoint;

    fn deref(&self) -> &Checkpoint {
        &self.checkpoint
    }
}

impl BucketReader {
    pub fn new(
        topic: TopicId,
        writer: NodeId,
        last: Option<LastCheckpoint>,
        source: Arc<dyn Source>,
    ) -> Self {
        let intake = Intake::new(topic, None).paced(source.offloads(topic));
        Self {
            topic,
            writer,
            last,
            source,
            state: State::Opening,
            parts: Vec::new(),
            expected: SetSum::EMPTY,
            intake,
            withheld: Withheld::default(),
            events: VecDeque::new(),
        }
    }

    /// Checks the manifest and returns the indexes of the parts to fetch.
    pub fn open(&mut self, checkpoint: Signed<Checkpoint>, parts: &[Part]) -> Vec<usize> {
        assert!(matches!(self.state, State::Opening), "a read opens once");
        self.plan(checkpoint, parts).unwrap_or_else(|fault| {
            self.fail(fault);
            Vec::new()
        })
    }

    /// Takes the next batch, or `None` after the last. An empty batch only shows progress.
    pub fn handle(&mut self, batch: Option<Result<Vec<WireEntry>, BucketFault>>, now: Instant) {
        let State::Fetching(checkpoint) = &self.state else {
            return;
        };
        let handled = if let Some(batch) = batch {
            batch.and_then(|entries| self.on_entries(entries, now))
        } else {
            self.state = State::Storing(checkpoint.clone());
            self.flush()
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
        matches!(self.state, State::Fetching(_)) && self.intake.has_room()
    }

    pub fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }

    fn plan(
        &mut self,
        signed: Signed<Checkpoint>,
        parts: &[Part],
    ) -> Result<Vec<usize>, BucketFault> {
        let checkpoint = signed.verify(&mut KeyCache::new()).map_err(corrupt)?;
        if checkpoint.signer() != self.writer || checkpoint.topic != self.topic {
            return Err(corrupt("its manifest belongs to another node or topic"));
        }
        if sum(parts) != checkpoint.summary.set || !checkpoint.completeness.is_well_formed() {
            return Err(corrupt("its manifest contradicts itself"));
        }
        let time = checkpoint.time;
        if self.last.as_ref().is_some_and(|last| time < last.time) {
            return Err(BucketFault::RolledBack);
        }
        let verified = self.last.take().and_then(|last| last.verified);
        if verified.as_ref().is_some_and(|it| it.time == time) {
            self.end(ReadEnd::Unchanged);
            return Ok(Vec::new());
        }
        let mut missing = missing_parts(&*self.source.view(self.topic)?, &checkpoint, parts)?;
        if let Some(verified) = verified {
            missing.retain(|at| !verified.parts.contains(&parts[*at].set));
        }
        self.parts = parts.iter().map(|part| part.set).collect();
        self.expected = sum(missing.iter().map(|at| &parts[*at]));
        self.state = State::Fetching(checkpoint.into_inner());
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
            (Ok(()), State::Storing(checkpoint)) if self.intake.is_settled() => {
                let verified = self.verify(checkpoint).map(Box::new);
                self.end(verified.map_or_else(ReadEnd::Failed, ReadEnd::Verified));
            }
            (Ok(()), _) => {}
        }
    }

    fn verify(&self, checkpoint: &Checkpoint) -> Result<CheckpointEvidence, BucketFault> {
        let view = self.source.view(self.topic)?;
        if self.withheld.is_open(&*view)? {
            return Err(BucketFault::Withheld);
        }
        // Set sums can be forged by mining, but the state hash cannot.
        let (ours, theirs) = (view.summary(), checkpoint.summary);
        let whole = ours.coverage.is_complete() && theirs.coverage.is_complete();
        let is_forged = whole && ours.set == theirs.set && ours.state != theirs.state;
        // Only authentic entries are counted.
        if self.intake.counted() != self.expected || is_forged {
            return Err(corrupt("its entries do not match its manifest"));
        }
        Ok(CheckpointEvidence {
            checkpoint: checkpoint.clone(),
            parts: self.parts.clone(),
        })
    }

    fn end(&mut self, end: ReadEnd) {
        if !self.is_over() {
            self.state = State::Over;
            self.events.push_back(ReadEvent::Ended(end));
        }
    }
}

impl fmt::Debug for BucketReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BucketReader({:?}, {:?})", self.writer, self.state)
    }
}

/// The parts that may have entries which `view` lacks.
///
/// Every entry of a part precedes one of its tips. With the tips stored, a missing entry would
/// therefore leave a hole that the writer does not have.
fn missing_parts(
    view: &dyn View,
    checkpoint: &Checkpoint,
    parts: &[Part],
) -> Result<Vec<usize>, ViewError> {
    let ours = view.summary();
    if ours == checkpoint.summary {
        return Ok(Vec::new());
    }
    let holes = view.holes(None, checkpoint.holes.len() + 1)?;
    let is_closed =
        ours.coverage.is_complete() && holes.iter().all(|it| checkpoint.holes.contains(it));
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
