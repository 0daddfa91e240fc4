//! Looks up the tips of checkpoints in the store, for the engine, which cannot read it (`CMP-207`).

use osier_core::TopicId;
use osier_policy::TipsToCheck;
use osier_session::{Lsn, Source, View, ViewError};

use crate::{input::Input, limit::HOLES_INSPECTED_MAX};

/// A request to the driver, which answers it with the result of [`Inspection::run`].
#[derive(Debug, Clone)]
pub struct Inspection {
    pub(crate) topic: TopicId,
    pub(crate) checkpoints: Vec<TipsToCheck>,
}

/// The checkpoints that the log holds up to a position.
#[derive(Debug, Clone, Default)]
pub struct Inspected {
    pub(crate) upto: Lsn,
    pub(crate) covered: Vec<TipsToCheck>,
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
        };
        if has_gap(view)? {
            return Ok(found);
        }
        for checkpoint in self.checkpoints {
            let mut holds_all = true;
            for tip in checkpoint.tips() {
                holds_all = holds_all && view.holds(tip)?;
            }
            if holds_all {
                found.covered.push(checkpoint);
            }
        }
        Ok(found)
    }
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
