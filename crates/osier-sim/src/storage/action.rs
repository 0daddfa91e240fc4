//! What a seed draws.

use std::time::Duration;

use osier_bucket::{
    Audit,
    testing::{Fault, Verb},
};

use super::DAY;
use crate::rng::{Rng, RngStream};

const HOUR_MS: i64 = 3_600_000;
const YEAR_MS: i64 = 365 * 24 * HOUR_MS;

#[derive(Debug, Clone, Copy)]
pub(super) enum Action {
    Work(Work),
    Mishap(Mishap),
}

/// What must lose nothing.
#[derive(Debug, Clone, Copy)]
pub(super) enum Work {
    Write {
        entries: u64,
    },
    Upload {
        audit: Audit,
        cut_after: Option<Duration>,
    },
    Offload,
    ReadOwnBucket,
    Wait(Duration),
    Crash,
}

/// What the world does to the node.
#[derive(Debug, Clone, Copy)]
pub(super) enum Mishap {
    /// The share of later requests that meet a fault.
    Weather {
        percent: u64,
    },
    Clock {
        offset_ms: i64,
    },
    Damage(Damage),
    LoseHead,
    RollBackHead,
    /// Copies the disk, for [`Self::RollBackDisk`].
    Snapshot,
    RollBackDisk,
    LoseDisk,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Damage {
    Delete,
    Truncate,
    Flip,
}

impl Action {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        if rng.chance(75) {
            Self::Work(Work::draw(rng))
        } else {
            Self::Mishap(Mishap::draw(rng))
        }
    }
}

impl Work {
    fn draw(rng: &mut Rng) -> Self {
        match rng.below(100) {
            0..30 => Self::Write {
                entries: *rng.pick(&[1, 1, 2, 5, 20]),
            },
            30..68 => Self::Upload {
                audit: *rng.pick(&[Audit::Daily, Audit::Daily, Audit::Now, Audit::Later]),
                cut_after: rng
                    .chance(20)
                    .then(|| Duration::from_millis(rng.below(300))),
            },
            68..78 => Self::Offload,
            78..83 => Self::ReadOwnBucket,
            83..96 => Self::Wait(*rng.pick(&[Duration::from_secs(20), DAY, DAY])),
            _ => Self::Crash,
        }
    }
}

impl Mishap {
    fn draw(rng: &mut Rng) -> Self {
        match rng.below(100) {
            0..22 => Self::Weather {
                percent: *rng.pick(&[0, 0, 0, 1, 3, 10, 100]),
            },
            22..42 => Self::Clock {
                offset_ms: *rng.pick(&[0, 0, HOUR_MS, -HOUR_MS, 48 * HOUR_MS, YEAR_MS, -YEAR_MS]),
            },
            42..66 => Self::Damage(*rng.pick(&[Damage::Delete, Damage::Truncate, Damage::Flip])),
            66..72 => Self::LoseHead,
            72..80 => Self::RollBackHead,
            80..90 => Self::Snapshot,
            90..97 => Self::RollBackDisk,
            _ => Self::LoseDisk,
        }
    }
}

/// Every request takes some time, so that others can interleave with it or cut it off.
pub(super) fn weather(seed: u64, percent: u64) -> impl FnMut(Verb, &str) -> Fault + Send {
    let mut rng = Rng::new(seed, RngStream::Fault);
    move |_, _| {
        if !rng.chance(percent) {
            return Fault::Slow(Duration::from_millis(rng.range(1, 40)));
        }
        *rng.pick(&[
            Fault::Slow(Duration::from_secs(20)),
            Fault::Unreachable(Duration::from_secs(3)),
            Fault::Denied,
            Fault::Stale,
            Fault::Stale,
            Fault::ResponseLost,
            Fault::ConditionRefused,
        ])
    }
}
