//! The cuts that a sequencer makes from what it holds (`ROS-12`, `CLO-16`).
//!
//! It keeps one invariant: it holds all of each span. A node that has drained it can then tell every entry of a span from
//! one that the removed device has signed since.

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{Cut, CutSpan, EntryHash, NodeId, TopicId, WriteAccess, limit::CUT_SPANS_MAX};
use osier_roster::{Beyond, Log, Revision};
use osier_session::{Source, View, ViewError};

use crate::chains::{Held, Tip};

#[derive(Debug, Clone)]
pub(crate) enum CutQuestion {
    /// For a device that is about to lose write access, with the entries that a dropped cut has kept.
    New {
        topic: TopicId,
        device: NodeId,
        known: Vec<Tip>,
        /// Whether what is set aside stays outside the cut (`CLO-17`).
        is_disputed: bool,
    },
    Review(Review),
}

/// Compares the cuts of a topic with what is held.
#[derive(Debug, Clone)]
pub(crate) struct Review {
    pub(crate) topic: TopicId,
    pub(crate) log: Arc<Log>,
    /// Entries that this node has announced and then lost. It has counted them, so they precede any removal since.
    pub(crate) announced: Vec<EntryHash>,
    /// Whether what this node lacks is given up.
    pub(crate) may_shorten: bool,
}

impl CutQuestion {
    /// The device whose chain must not grow meanwhile.
    pub(crate) const fn device(&self) -> Option<NodeId> {
        match self {
            Self::New { device, .. } => Some(*device),
            Self::Review(_) => None,
        }
    }
}

/// The answers ascend by topic and device.
pub(crate) fn read(
    source: &dyn Source,
    questions: &[CutQuestion],
) -> Result<Vec<Revision>, ViewError> {
    let mut revisions = Vec::new();
    for question in questions {
        match question {
            CutQuestion::New {
                topic,
                device,
                known,
                is_disputed,
            } => {
                let view = source.view(*topic)?;
                let held = Held::read(&*view, *device)?;
                let counted = held
                    .places()
                    .filter(|(_, hash)| !is_disputed || !held.is_set_aside(hash));
                let (spans, _) = held.spans_from(counted.chain(known.iter().copied()))?;
                revisions.push(Revision {
                    topic: *topic,
                    device: *device,
                    cut: Cut::new(spans, CUT_SPANS_MAX),
                    beyond: None,
                });
            }
            CutQuestion::Review(review) => {
                revisions.extend(review.run(&*source.view(review.topic)?)?);
            }
        }
    }
    revisions.sort_by_key(|revision| (revision.topic, revision.device));
    Ok(revisions)
}

impl Review {
    fn run(&self, view: &dyn View) -> Result<Vec<Revision>, ViewError> {
        let roster = self.log.roster();
        let quarantined = BTreeSet::from_iter(view.quarantined_authors()?);
        let mut devices = quarantined.clone();
        devices.extend(
            roster
                .topics()
                .get(&self.topic)
                .into_iter()
                .flat_map(osier_roster::Topic::cut_devices),
        );
        let mut revisions = Vec::new();
        for device in devices {
            let WriteAccess::UpTo(cut) = roster.write_access(self.topic, device) else {
                continue;
            };
            let (cut, beyond) = if roster.is_untaken_stray(self.topic, device) {
                (cut, all_beyond(&Held::read(view, device)?)?)
            } else if quarantined.contains(&device) || may_lack_part(view, &cut)? {
                self.revise(&Held::read(view, device)?, &cut)?
            } else {
                (cut, None)
            };
            let is_same_cut =
                roster.write_access(self.topic, device) == WriteAccess::UpTo(cut.clone());
            if is_same_cut && self.would_end_dispute(device, beyond.as_ref()) {
                continue;
            }
            revisions.push(Revision {
                topic: self.topic,
                device,
                cut,
                beyond,
            });
        }
        revisions.retain(|revision| roster.permit_revision(revision).is_ok());
        Ok(revisions)
    }

    /// A new sequencer may lack retractions that an earlier one has named. Only a person ends their dispute (`CLO-17`).
    fn would_end_dispute(&self, device: NodeId, found: Option<&Beyond>) -> bool {
        let mut named = self.log.roster().erasers(self.topic);
        named.any(|(of, named, _)| {
            of == device && found.is_none_or(|found| found.erases.len() < named.erases.len())
        })
    }

    fn revise(&self, held: &Held<'_>, cut: &Cut) -> Result<(Cut, Option<Beyond>), ViewError> {
        // An offloaded entry cannot be set aside, so it must go on counting.
        let may_shorten = self.may_shorten && !held.view.has_offloaded()?;
        let mut awaited = cut.spans().to_vec();
        awaited.retain(|span| !may_shorten && !held.has_all_of(span));
        let cut_of = |mut spans: Vec<CutSpan>| {
            spans.retain(|span| awaited.iter().all(|longer| longer.tip != span.tip));
            spans.extend(&awaited);
            Cut::new(spans, CUT_SPANS_MAX)
        };

        let announced = held
            .places()
            .filter(|(_, hash)| self.announced.contains(hash));
        let (mut spans, mut counted) = held.spans_from(cut.tips().chain(announced))?;
        spans.extend(held.retractions(&mut counted)?);
        if !may_shorten {
            counted.extend(held.logged().map(|(_, hash)| hash));
        }

        let revised = cut_of(spans);
        let uncounted: Vec<Tip> = held
            .places()
            .filter(|(seq, hash)| !counted.contains(hash) || !revised.covers(*seq, *hash))
            .collect();
        let beyond = Beyond {
            entries: uncounted.len() as u64,
            erases: held.foreign_targets(&uncounted)?,
            cut: cut_of(held.spans_from(held.places().chain(cut.tips()))?.0),
        };
        let is_worth_taking = beyond.entries > 0 && beyond.cut != revised;
        Ok((revised, is_worth_taking.then_some(beyond)))
    }
}

/// Leaves all that is held to the admins.
fn all_beyond(held: &Held<'_>) -> Result<Option<Beyond>, ViewError> {
    let (spans, _) = held.spans_from(held.places())?;
    let places: Vec<Tip> = held.places().collect();
    let beyond = Beyond {
        entries: places.len() as u64,
        erases: held.foreign_targets(&places)?,
        cut: Cut::new(spans, CUT_SPANS_MAX),
    };
    Ok((beyond.entries > 0).then_some(beyond))
}

/// Spares the walk along a chain that is surely whole.
fn may_lack_part(view: &dyn View, cut: &Cut) -> Result<bool, ViewError> {
    for span in cut.spans() {
        if !view.holds(&span.tip.1)? {
            return Ok(true);
        }
    }
    Ok(view.hole_count() > 0)
}
