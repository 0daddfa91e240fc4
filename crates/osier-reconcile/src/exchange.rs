//! The initiator and the responder.
//!
//! Neither owns its set. Every call of one exchange must be given the same snapshot.

use std::ops::{self, ControlFlow};

use crate::{
    BUCKETS, BUCKETS_MAX, Frame, FrameLimit, Id, Malformed, Misbehaved, Payload, Progress,
    ROUNDS_MAX, Range, ReconcileError, Split, Storage, VERSION,
    builder::ReplyBuilder,
    limit::RANGE_HEAD_BYTES_MAX,
    progress::{Reported, RoundDiff, StallGuard},
};

/// An initiator's settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Opening {
    /// Applies to outgoing frames.
    pub limit: FrameLimit,
    /// Buckets in the first frame. More cost bytes up front but can save a round. Clamped to
    /// [`BUCKETS`]..=[`BUCKETS_MAX`], to at least 16 items each, and to the frame limit.
    pub buckets: u32,
    pub split: Split,
    pub rounds_max: u32,
}

impl Opening {
    pub const fn new(limit: FrameLimit) -> Self {
        Self {
            limit,
            buckets: BUCKETS,
            split: Split::Reference,
            rounds_max: ROUNDS_MAX,
        }
    }

    fn buckets_for(&self, count: u64) -> u32 {
        let capacity = (self.limit.truncate_at() - 1) / RANGE_HEAD_BYTES_MAX;
        let capacity = u32::try_from(capacity).unwrap_or(BUCKETS_MAX);
        let items = u32::try_from(count / 16).unwrap_or(BUCKETS_MAX);
        let max = BUCKETS_MAX.min(capacity).min(items).max(BUCKETS);
        self.buckets.clamp(BUCKETS, max)
    }
}

impl Default for Opening {
    fn default() -> Self {
        Self::new(FrameLimit::NONE)
    }
}

/// Drives an exchange and learns the difference.
///
/// A faulty responder causes an error after at most [`Opening::rounds_max`] replies, or after
/// [`crate::STALL_ROUNDS_MAX`] without progress.
#[derive(Debug, Clone)]
pub struct Initiator {
    limit: FrameLimit,
    split: Split,
    guard: StallGuard,
    reported: Reported,
    ended: bool,
}

impl Initiator {
    /// Starts an exchange with default settings and returns its first frame.
    pub fn start<S: Storage + ?Sized>(
        storage: &S,
        limit: FrameLimit,
    ) -> Result<(Self, Vec<u8>), ReconcileError<S::Error>> {
        Self::start_with(storage, &Opening::new(limit))
    }

    pub fn start_with<S: Storage + ?Sized>(
        storage: &S,
        opening: &Opening,
    ) -> Result<(Self, Vec<u8>), ReconcileError<S::Error>> {
        let count = storage.len().map_err(ReconcileError::Storage)?;
        let frame = ReplyBuilder::new(storage, opening.limit, opening.split)
            .and_then(|builder| builder.open(opening.buckets_for(count)))
            .map_err(ReconcileError::Storage)?;
        let initiator = Self {
            limit: opening.limit,
            split: opening.split,
            guard: StallGuard::new(opening.rounds_max),
            reported: Reported::default(),
            ended: false,
        };
        Ok((initiator, frame))
    }

    /// Processes a reply. An error ends the exchange, but earlier results remain valid.
    pub fn reconcile<S: Storage + ?Sized>(
        &mut self,
        storage: &S,
        reply: &[u8],
    ) -> Result<Progress, ReconcileError<S::Error>> {
        if self.ended {
            return Err(ReconcileError::Ended);
        }
        let outcome = self.read(storage, reply);
        self.ended = !matches!(&outcome, Ok(Progress { next: Some(_), .. }));
        outcome
    }

    pub const fn rounds(&self) -> u32 {
        self.guard.rounds()
    }

    fn read<S: Storage + ?Sized>(
        &mut self,
        storage: &S,
        reply: &[u8],
    ) -> Result<Progress, ReconcileError<S::Error>> {
        let frame = decode_reply(reply)?;
        self.guard.received(&frame)?;
        let mut builder =
            ReplyBuilder::new(storage, self.limit, self.split).map_err(ReconcileError::Storage)?;
        let mut diff = RoundDiff::default();
        let mut ranges = frame.ranges();
        while let Some(range) = ranges.next_range()? {
            let step = self.range(storage, &mut builder, &mut diff, &range);
            if step.map_err(ReconcileError::Storage)?.is_break() {
                break;
            }
        }
        let (next, edge) = builder.finish();
        let Some(edge) = edge else {
            return Ok(diff.finish(None));
        };
        self.guard.sending(edge)?;
        self.reported.settle(&diff, &edge);
        Ok(diff.finish(Some(next)))
    }

    fn range<S: Storage + ?Sized>(
        &mut self,
        storage: &S,
        builder: &mut ReplyBuilder<'_, S>,
        diff: &mut RoundDiff,
        Range { upper, payload }: &Range<'_>,
    ) -> Result<ControlFlow<()>, S::Error> {
        let ranks = builder.ranks(upper)?;
        let end = ranks.end;
        match payload {
            Payload::Skip => builder.skip(),
            Payload::Fingerprint(theirs) => builder.compare(upper, ranks, theirs)?,
            Payload::Ids(theirs) => {
                let (have, need) = difference(storage, ranks, theirs)?;
                self.reported.add_new(diff, *upper, have, need);
                builder.skip();
            }
        }
        builder.close(upper, end)
    }
}

/// Answers an initiator's frames. Its only state is a round counter.
#[derive(Debug, Clone)]
pub struct Responder {
    limit: FrameLimit,
    split: Split,
    rounds: u32,
    rounds_max: u32,
}

impl Responder {
    pub const fn new(limit: FrameLimit) -> Self {
        Self::with_rounds_max(limit, ROUNDS_MAX)
    }

    pub const fn with_rounds_max(limit: FrameLimit, rounds_max: u32) -> Self {
        Self {
            limit,
            split: Split::Reference,
            rounds: 0,
            rounds_max,
        }
    }

    #[must_use]
    pub const fn with_split(mut self, split: Split) -> Self {
        self.split = split;
        self
    }

    pub const fn rounds(&self) -> u32 {
        self.rounds
    }

    /// Answers a frame. The reply to an unsupported version is our version byte alone (`REC-201`).
    pub fn answer<S: Storage + ?Sized>(
        &mut self,
        storage: &S,
        frame: &[u8],
    ) -> Result<Vec<u8>, ReconcileError<S::Error>> {
        if self.rounds >= self.rounds_max {
            let rounds = self.rounds_max;
            return Err(Misbehaved::TooManyRounds { rounds }.into());
        }
        self.rounds += 1;
        let frame = match Frame::decode(frame) {
            Err(Malformed::OtherVersion { .. }) => return Ok(vec![VERSION]),
            decoded => decoded?,
        };
        let mut builder =
            ReplyBuilder::new(storage, self.limit, self.split).map_err(ReconcileError::Storage)?;
        let mut ranges = frame.ranges();
        while let Some(range) = ranges.next_range()? {
            let step = answer_range(&mut builder, &range);
            if step.map_err(ReconcileError::Storage)?.is_break() {
                break;
            }
        }
        Ok(builder.finish().0)
    }
}

fn answer_range<S: Storage + ?Sized>(
    builder: &mut ReplyBuilder<'_, S>,
    Range { upper, payload }: &Range<'_>,
) -> Result<ControlFlow<()>, S::Error> {
    let ranks = builder.ranks(upper)?;
    let mut end = ranks.end;
    match payload {
        Payload::Skip => builder.skip(),
        Payload::Fingerprint(theirs) => builder.compare(upper, ranks, theirs)?,
        Payload::Ids(_) => end = builder.list(upper, ranks)?,
    }
    builder.close(upper, end)
}

pub(crate) fn decode_reply<E: std::error::Error + 'static>(
    reply: &[u8],
) -> Result<Frame<'_>, ReconcileError<E>> {
    Frame::decode(reply).map_err(|fault| match fault {
        Malformed::OtherVersion { byte } => ReconcileError::Incompatible { version: byte },
        fault => fault.into(),
    })
}

/// Returns the ids at `ranks` that only we have, and those that only the responder has.
fn difference<S: Storage + ?Sized>(
    storage: &S,
    ranks: ops::Range<u64>,
    theirs: &[Id],
) -> Result<(Vec<Id>, Vec<Id>), S::Error> {
    let mut theirs = theirs.to_vec();
    theirs.sort_unstable();
    theirs.dedup();
    let mut shared = vec![false; theirs.len()];
    let mut have = Vec::new();
    storage.items(ranks, &mut |item| match theirs.binary_search(&item.id) {
        Ok(index) => shared[index] = true,
        Err(_) => have.push(item.id),
    })?;
    let need = theirs
        .into_iter()
        .zip(shared)
        .filter_map(|(id, shared)| (!shared).then_some(id))
        .collect();
    Ok((have, need))
}
