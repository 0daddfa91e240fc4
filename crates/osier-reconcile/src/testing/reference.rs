//! The `negentropy` crate behind our API, as an independent peer for tests and benchmarks.
//!
//! That crate accepts truncated varints, so [`Frame::decode`] validates each frame first.

use std::collections::BTreeSet;

use negentropy::{Error, Negentropy, NegentropyStorageVector};

use crate::{
    Frame, FrameLimit, Id, Item, Malformed, Misbehaved, Progress, ROUNDS_MAX, ReconcileError,
    VERSION,
    exchange::decode_reply,
    progress::{StallGuard, first_open},
};

type Engine = Negentropy<'static, NegentropyStorageVector>;

/// [`crate::Initiator`] over a set in memory. Items at time [`u64::MAX`] are left out.
#[derive(Debug)]
pub struct MemoryInitiator {
    engine: Engine,
    guard: StallGuard,
    // Every id reported so far.
    have: BTreeSet<Id>,
    need: BTreeSet<Id>,
    ended: bool,
}

impl MemoryInitiator {
    pub fn start(
        items: &[Item],
        limit: FrameLimit,
    ) -> Result<(Self, Vec<u8>), ReconcileError<Error>> {
        let mut engine = engine(items, limit)?;
        let frame = engine.initiate().map_err(ReconcileError::Storage)?;
        let initiator = Self {
            engine,
            guard: StallGuard::new(ROUNDS_MAX),
            have: BTreeSet::new(),
            need: BTreeSet::new(),
            ended: false,
        };
        Ok((initiator, frame))
    }

    pub fn reconcile(&mut self, reply: &[u8]) -> Result<Progress, ReconcileError<Error>> {
        if self.ended {
            return Err(ReconcileError::Ended);
        }
        let outcome = self.read(reply);
        self.ended = !matches!(&outcome, Ok(Progress { next: Some(_), .. }));
        outcome
    }

    fn read(&mut self, reply: &[u8]) -> Result<Progress, ReconcileError<Error>> {
        let frame = decode_reply(reply)?;
        self.guard.received(&frame)?;
        let mut have = Vec::new();
        let mut need = Vec::new();
        let next = self
            .engine
            .reconcile_with_ids(reply, &mut have, &mut need)
            .map_err(ReconcileError::Storage)?;
        if let Some(next) = &next
            && let Some(edge) = first_open(&Frame::decode(next)?)?
        {
            self.guard.sending(edge)?;
        }
        let mut progress = Progress {
            next,
            have: keep_new(&mut self.have, have),
            need: keep_new(&mut self.need, need),
        };
        progress.need.sort_unstable();
        Ok(progress)
    }
}

/// [`crate::Responder`] over a set in memory. Items at time [`u64::MAX`] are left out.
#[derive(Debug)]
pub struct MemoryResponder {
    engine: Engine,
    rounds: u32,
}

impl MemoryResponder {
    pub fn new(items: &[Item], limit: FrameLimit) -> Result<Self, ReconcileError<Error>> {
        let engine = engine(items, limit)?;
        Ok(Self { engine, rounds: 0 })
    }

    pub fn answer(&mut self, frame: &[u8]) -> Result<Vec<u8>, ReconcileError<Error>> {
        if self.rounds >= ROUNDS_MAX {
            let rounds = ROUNDS_MAX;
            return Err(Misbehaved::TooManyRounds { rounds }.into());
        }
        self.rounds += 1;
        match Frame::decode(frame) {
            Err(Malformed::OtherVersion { .. }) => return Ok(vec![VERSION]),
            decoded => decoded?,
        };
        self.engine
            .reconcile(frame)
            .map_err(ReconcileError::Storage)
    }
}

fn engine(items: &[Item], limit: FrameLimit) -> Result<Engine, ReconcileError<Error>> {
    let build = || {
        let mut vector = NegentropyStorageVector::with_capacity(items.len());
        for item in items.iter().filter(|item| item.time < u64::MAX) {
            vector.insert(item.time, negentropy::Id::from_byte_array(item.id))?;
        }
        vector.seal()?;
        let bytes = u64::try_from(limit.bytes().unwrap_or(0)).unwrap_or(u64::MAX);
        Negentropy::owned(vector, bytes)
    };
    build().map_err(ReconcileError::Storage)
}

fn keep_new(seen: &mut BTreeSet<Id>, found: Vec<negentropy::Id>) -> Vec<Id> {
    found
        .into_iter()
        .map(negentropy::Id::to_bytes)
        .filter(|id| seen.insert(*id))
        .collect()
}
