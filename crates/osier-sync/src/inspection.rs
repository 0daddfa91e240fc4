//! Looks up the tips of checkpoints in the store, for the engine, which cannot read it (`CMP-207`).

use std::collections::BTreeSet;

use osier_core::{SetSum, TopicId};
use osier_policy::TipsToCheck;
use osier_session::{Lsn, Source, View, ViewError, stored_entry};

use crate::{
    input::Input,
    limit::{HOLES_INSPECTED_MAX, WALK_ENTRIES_MAX},
};

/// A request to the driver, which answers it with the result of [`Inspection::run`].
#[derive(Debug, Clone)]
pub struct Inspection {
    pub(crate) topic: TopicId,
    pub(crate) checkpoints: Vec<TipsToCheck>,
    /// Whether to follow the chains entry by entry if some chain has a gap.
    pub(crate) may_walk: bool,
}

/// The checkpoints that the log holds up to a position.
#[derive(Debug, Clone, Default)]
pub struct Inspected {
    pub(crate) upto: Lsn,
    pub(crate) covered: Vec<TipsToCheck>,
    pub(crate) has_walked: bool,
}

impl Inspection {
    /// Reads the store, which may block. A store that cannot be read covers nothing.
    pub fn run(self, source: &dyn Source) -> Input {
        let topic = self.topic;
        let found = source.view(topic).and_then(|view| self.look_up(&*view));
        Input::Inspected {
            topic,
            found: found.unwrap_or_default(),
        }
    }

    /// The result of a store that holds everything, for testing that a check notices.
    pub fn assume_covered(self) -> Input {
        let found = Inspected {
            upto: Lsn::START,
            covered: self.checkpoints,
            has_walked: false,
        };
        Input::Inspected {
            topic: self.topic,
            found,
        }
    }

    fn look_up(self, view: &dyn View) -> Result<Inspected, ViewError> {
        let mut found = Inspected {
            upto: view.point().last,
            covered: Vec::new(),
            has_walked: false,
        };
        let has_gap = has_gap(view)?;
        // A walk would fetch offloaded entries from the bucket.
        if has_gap && (!self.may_walk || view.has_offloaded()?) {
            return Ok(found);
        }
        let mut budget = WALK_ENTRIES_MAX;
        for checkpoint in self.checkpoints {
            let mut holds_all = true;
            for tip in checkpoint.tips() {
                holds_all = holds_all && view.holds(tip)?;
            }
            if holds_all && (!has_gap || holds_chains(view, &checkpoint, &mut budget)?) {
                found.covered.push(checkpoint);
            }
        }
        found.has_walked = budget < WALK_ENTRIES_MAX;
        Ok(found)
    }
}

/// Follows the links from a checkpoint's tips. It is held if they reach no gap, or if what they reach
/// adds up to its sum. Its signer then had the same gaps.
fn holds_chains(
    view: &dyn View,
    checkpoint: &TipsToCheck,
    budget: &mut u64,
) -> Result<bool, ViewError> {
    let mut reached = BTreeSet::new();
    let mut has_gap = false;
    let mut waiting = checkpoint.tips().to_vec();
    while let Some(hash) = waiting.pop() {
        if reached.contains(&hash) {
            continue;
        }
        if *budget == 0 {
            return Ok(false);
        }
        *budget -= 1;
        if let Some(entry) = stored_entry(view, &hash)? {
            reached.insert(hash);
            waiting.extend(entry.header().prev());
        } else {
            has_gap = true;
        }
    }
    Ok(!has_gap || reached.into_iter().collect::<SetSum>() == checkpoint.set())
}

/// Whether some chain lacks an entry. A tip then does not prove that its predecessors are held.
fn has_gap(view: &dyn View) -> Result<bool, ViewError> {
    if view.hole_count() > HOLES_INSPECTED_MAX as u64 || !view.summary().coverage.is_complete() {
        return Ok(true);
    }
    for hole in view.holes(None, HOLES_INSPECTED_MAX)? {
        if view.linked_by(&hole)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
