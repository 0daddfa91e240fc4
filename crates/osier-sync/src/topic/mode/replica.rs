//! What only a replica does: it gossips watermarks, compares itself with others, and splits long downloads.

use osier_core::Instant;

use crate::{
    context::Context,
    topic::{mode::split::Split, peers::comparison::Comparisons},
    trickle::Trickle,
};

#[derive(Debug)]
pub(crate) struct Replica {
    pub(crate) comparisons: Comparisons,
    pub(super) split: Option<Box<Split>>,
    trickle: Trickle,
}

/// How much a matching watermark counts towards suppressing ours (`GOS-204`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WatermarkWeight {
    /// One suppresses ours.
    Enough,
    /// Two suppress ours.
    Half,
    /// Never suppresses ours.
    Nothing,
}

impl Replica {
    pub(super) fn new(is_archive: bool, now: Instant, random: u64) -> Self {
        Self {
            comparisons: Comparisons::new(now),
            split: None,
            trickle: Trickle::new(now, is_archive, random),
        }
    }

    pub(crate) fn next_watermark(&self) -> Instant {
        self.trickle.deadline()
    }

    pub(crate) fn hasten_watermark(&mut self, now: Instant, random: u64) {
        self.trickle.reset(now, random);
    }

    /// Returns whether a watermark is due and was not suppressed.
    pub(crate) fn on_watermark_timer(&mut self, cx: &mut Context<'_>) -> bool {
        self.trickle.on_time(cx.now, cx.random_u64())
    }

    pub(crate) fn hear_matching_watermark(&mut self, weight: WatermarkWeight) {
        match weight {
            WatermarkWeight::Enough => self.trickle.hear_enough(),
            WatermarkWeight::Half => self.trickle.hear_consistent(),
            WatermarkWeight::Nothing => {}
        }
    }
}
