//! Reads the store for the engine, which cannot: the tips of checkpoints (`CMP-207`), the chains that a
//! sequencer or an owner cuts, and the own chain after a rollback.

use std::collections::BTreeSet;

use osier_core::{EntryHash, NodeId, Seq, SetSum, TopicId, Writing};
use osier_policy::TipsToCheck;
use osier_session::{Lsn, Source, View, ViewError, stored_entry};

use crate::{
    cuts::{self, CutQuestion},
    input::Input,
    limit::{HOLES_INSPECTED_MAX, WALK_ENTRIES_MAX},
    log::read_log,
    outranked,
    review::Reviewed,
    space::CAN_SEQUENCE,
};

/// A request to the driver, which answers it with the result of [`Inspection::run`].
#[derive(Debug, Clone)]
pub struct Inspection(pub(crate) Question);

#[derive(Debug, Clone)]
pub(crate) enum Question {
    Tips(TipsQuestion),
    Outranked {
        topic: TopicId,
        me: NodeId,
        from: Seq,
    },
    Records {
        topic: TopicId,
        owner: NodeId,
        writing: Writing,
        id: u64,
    },
    Chains {
        space: TopicId,
        /// Tells the answer from one that a reopened space did not ask for.
        id: u64,
        questions: Vec<CutQuestion>,
    },
}

#[derive(Debug, Clone)]
pub(crate) struct TipsQuestion {
    pub(crate) topic: TopicId,
    pub(crate) checkpoints: Vec<TipsToCheck>,
    /// Whether to follow the chains entry by entry if some chain has a gap.
    pub(crate) may_walk: bool,
    /// Whether to look among the revoked entries too.
    pub(crate) with_revoked: bool,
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
        match self.0 {
            Question::Tips(question) => {
                let topic = question.topic;
                let found = source.view(topic).and_then(|view| question.look_up(&*view));
                Input::Inspected {
                    topic,
                    found: found.unwrap_or_default(),
                }
            }
            Question::Outranked { topic, me, from } => {
                let found = source
                    .view(topic)
                    .and_then(|view| outranked::find(&*view, me, from));
                let values = found.unwrap_or_default();
                Input::Outranked { topic, values }
            }
            Question::Records {
                topic,
                owner,
                writing,
                id,
            } => Input::Reviewed {
                topic,
                id,
                revision: if CAN_SEQUENCE {
                    source
                        .view(topic)
                        .and_then(|view| Reviewed::read(&*view, owner, writing))
                        .ok()
                } else {
                    None
                },
            },
            Question::Chains {
                space,
                id,
                questions,
            } => Input::Chains {
                space,
                id,
                cuts: if CAN_SEQUENCE {
                    cuts::read(source, &questions).ok()
                } else {
                    None
                },
            },
        }
    }

    /// The result of a store that holds everything, for testing that a check notices.
    pub fn assume_covered(self, source: &dyn Source) -> Input {
        let Question::Tips(question) = self.0 else {
            return self.run(source);
        };
        let found = Inspected {
            upto: Lsn::START,
            covered: question.checkpoints,
            has_walked: false,
        };
        Input::Inspected {
            topic: question.topic,
            found,
        }
    }
}

impl TipsQuestion {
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
                holds_all = holds_all
                    && (view.holds(tip)? || self.with_revoked && view.is_revoked_tip(tip)?);
            }
            if holds_all && (!has_gap || holds_chains(view, &checkpoint, &mut budget)?) {
                found.covered.push(checkpoint);
            }
        }
        found.has_walked = budget < WALK_ENTRIES_MAX;
        Ok(found)
    }
}

/// Follows the links from a checkpoint's tips. It is held if they reach no gap, or if some of what
/// they reach adds up to its sum. Its signer then had those gaps too, and perhaps others.
fn holds_chains(
    view: &dyn View,
    checkpoint: &TipsToCheck,
    budget: &mut u64,
) -> Result<bool, ViewError> {
    let mut reached: BTreeSet<EntryHash> = checkpoint.tips().iter().copied().collect();
    let mut stretches = Vec::new();
    let mut has_gap = false;
    for tip in checkpoint.tips() {
        let mut stretch = Stretch::new();
        let mut next = stored_entry(view, tip)?.and_then(|entry| entry.header().prev());
        while let Some(hash) = next.filter(|hash| !reached.contains(hash)) {
            if !spend(budget) {
                return Ok(false);
            }
            let Some(entry) = stored_entry(view, &hash)? else {
                has_gap = true;
                break;
            };
            reached.insert(hash);
            stretch.push(hash);
            next = entry.header().prev();
        }
        stretches.push(stretch);
    }
    if !has_gap || adds_up(&reached, &stretches, checkpoint.set(), budget) {
        return Ok(true);
    }
    if checkpoint.after() == 0 {
        return Ok(false);
    }
    // The tips leave out the beginning of the signer's log. If the signer is this node before a rollback, the local log
    // begins the same.
    let Some(left) = budget.checked_sub(checkpoint.after()) else {
        return Ok(false);
    };
    *budget = left;
    read_log(view, Lsn::START, Lsn::new(checkpoint.after()), |entry| {
        reached.insert(entry.hash());
        Ok(())
    })?;
    Ok(adds_up(&reached, &stretches, checkpoint.set(), budget))
}

/// Whether `reached` has the sum `wanted`, apart from entries that have filled gaps.
fn adds_up(
    reached: &BTreeSet<EntryHash>,
    stretches: &[Stretch],
    wanted: SetSum,
    budget: &mut u64,
) -> bool {
    let mut surplus: SetSum = reached.iter().copied().collect();
    if surplus.count() < wanted.count() {
        return false;
    }
    surplus.subtract(&wanted);
    // Few gaps are the likeliest and the cheapest to try.
    let mut gaps = 0..=stretches.len();
    gaps.any(|gaps| fills_gaps(surplus, stretches, gaps, budget))
}

/// The entries between a tip and the next tip or gap below it, newest first.
type Stretch = Vec<EntryHash>;

/// Whether `surplus` consists of the old ends of at most `gaps` stretches. Those entries have filled
/// gaps since the checkpoint was signed. The depth of the recursion is at most the number of tips.
fn fills_gaps(surplus: SetSum, stretches: &[Stretch], gaps: usize, budget: &mut u64) -> bool {
    if gaps == 0 || surplus.is_empty() {
        return surplus == SetSum::EMPTY;
    }
    for (index, stretch) in stretches.iter().enumerate() {
        let mut rest = surplus;
        for hash in stretch.iter().rev() {
            if rest.is_empty() || !spend(budget) {
                break;
            }
            rest.remove(hash);
            if fills_gaps(rest, &stretches[index + 1..], gaps - 1, budget) {
                return true;
            }
        }
    }
    false
}

/// Takes one step from the budget, if there is one left.
const fn spend(budget: &mut u64) -> bool {
    let has_any = *budget > 0;
    *budget = budget.saturating_sub(1);
    has_any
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
