//! The cuts that a sequencer makes from what it holds (`ROS-12`, `CLO-16`).
//!
//! It keeps one invariant: it holds all of each span. A node that has drained it can then tell every entry of a span from
//! one that the removed device has signed since.

use std::{cell::LazyCell, collections::BTreeSet, sync::Arc};

use osier_core::{
    Cut, CutSpan, EntryHash, NodeId, Timestamp, TopicId, WriteAccess, limit::CUT_SPANS_MAX,
};
use osier_roster::{Beyond, Log, LostCut, Revision};
use osier_session::{Source, View, ViewError};

use crate::chains::{Held, Tip};

#[derive(Debug, Clone)]
pub(crate) enum CutQuestion {
    /// For a device that is about to lose write access.
    New {
        topic: TopicId,
        device: NodeId,
    },
    Lost(LostCut),
    Review(Review),
}

/// Compares the cuts of a topic with what is held.
#[derive(Debug, Clone)]
pub(crate) struct Review {
    pub(crate) topic: TopicId,
    pub(crate) log: Arc<Log>,
    /// Entries that this node has announced and then lost, and when it has announced them.
    pub(crate) announced: Vec<(EntryHash, Timestamp)>,
    /// Whether what this node lacks is given up.
    pub(crate) may_shorten: bool,
}

impl CutQuestion {
    /// The device whose chain must not grow meanwhile.
    pub(crate) const fn device(&self) -> Option<NodeId> {
        match self {
            Self::New { device, .. } | Self::Lost(LostCut { device, .. }) => Some(*device),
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
            CutQuestion::New { topic, device } => {
                let view = source.view(*topic)?;
                let held = Held::read(&*view, *device)?;
                let (spans, _) = held.spans_from(held.places())?;
                revisions.push(Revision {
                    topic: *topic,
                    device: *device,
                    cut: Cut::new(spans, CUT_SPANS_MAX),
                    beyond: None,
                });
            }
            CutQuestion::Lost(lost) => {
                let view = source.view(lost.topic)?;
                revisions.push(answer_lost(&Held::read(&*view, lost.device)?, lost)?);
            }
            CutQuestion::Review(review) => {
                revisions.extend(review.run(&*source.view(review.topic)?)?);
            }
        }
    }
    revisions.sort_by_key(|revision| (revision.topic, revision.device));
    Ok(revisions)
}

/// Keeps what has counted on either branch, apart from the retractions that the loss of the removal has let in.
fn answer_lost(held: &Held<'_>, lost: &LostCut) -> Result<Revision, ViewError> {
    let counted = held
        .places()
        .filter(|(_, hash)| !lost.is_suspect || !held.is_set_aside(hash));
    let mut spans = match &lost.present {
        Some(cut) => cut.spans().to_vec(),
        None => held.spans_from(counted.chain(lost.dropped.tips()))?.0,
    };
    if lost.is_suspect {
        spans = held.without_disputed(&spans, &lost.dropped)?;
    }
    let cut = Cut::new(spans, CUT_SPANS_MAX);
    let beyond = if lost.is_suspect {
        beyond_of(held, &cut)?
    } else {
        None
    };
    Ok(Revision {
        topic: lost.topic,
        device: lost.device,
        cut,
        beyond,
    })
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
        let cut_times = LazyCell::new(|| self.log.cut_times(self.topic, &devices));
        let mut revisions = Vec::new();
        for &device in &devices {
            let WriteAccess::UpTo(cut) = roster.write_access(self.topic, device) else {
                continue;
            };
            let named = roster
                .erasers(self.topic)
                .find(|(of, ..)| *of == device)
                .map(|(_, named, _)| named);
            let (cut, beyond) = if roster.is_untaken_stray(self.topic, device) {
                let held = Held::read(view, device)?;
                let beyond = keep_disputes(&held, named, beyond_of(&held, &cut)?, &cut);
                (cut, beyond)
            } else if quarantined.contains(&device) || may_lack_part(view, &cut)? {
                let held = Held::read(view, device)?;
                let announced = self.announced_in(&held, || cut_times.get(&device).copied());
                let (cut, found) = self.revise(&held, &cut, announced, named.is_some())?;
                let beyond = keep_disputes(&held, named, found, &cut);
                (cut, beyond)
            } else {
                (cut, named.cloned())
            };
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

    /// The entries of a device that this node has announced before it recorded the cut. It may have counted others without
    /// knowing of the removal, which another sequencer had recorded, or which a rollback had taken from it for a while.
    fn announced_in(&self, held: &Held<'_>, cut_time: impl Fn() -> Option<Timestamp>) -> Vec<Tip> {
        let precedes_cut = |time: Timestamp| cut_time().is_some_and(|cut| time <= cut);
        let places = held.places().filter(|(_, hash)| {
            let mut announced = self.announced.iter();
            announced.any(|(tip, time)| tip == hash && precedes_cut(*time))
        });
        places.collect()
    }

    fn revise(
        &self,
        held: &Held<'_>,
        cut: &Cut,
        announced: Vec<Tip>,
        has_dispute: bool,
    ) -> Result<(Cut, Option<Beyond>), ViewError> {
        // An offloaded entry cannot be set aside, so it must go on counting.
        let may_shorten = self.may_shorten && !held.view.has_offloaded()?;
        let mut awaited = cut.spans().to_vec();
        awaited.retain(|span| !may_shorten && !held.has_all_of(span));
        let cut_of = |mut spans: Vec<CutSpan>| {
            spans.retain(|span| awaited.iter().all(|longer| longer.tip != span.tip));
            spans.extend(&awaited);
            Cut::new(spans, CUT_SPANS_MAX)
        };

        let (mut spans, mut counted) = held.spans_from(cut.tips().chain(announced))?;
        if has_dispute {
            spans = held.without_disputed(&spans, cut)?;
        }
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

/// A new sequencer may lack retractions that an earlier one has named. Only a person ends their dispute (`CLO-17`).
fn keep_disputes(
    held: &Held<'_>,
    named: Option<&Beyond>,
    found: Option<Beyond>,
    cut: &Cut,
) -> Option<Beyond> {
    // A target may turn out to be the device's own entry.
    let is_accounted_for = |target: &EntryHash| {
        held.place_of(*target).is_some()
            || found
                .as_ref()
                .is_some_and(|found| found.erases.contains(target))
    };
    match named {
        Some(named) if !named.erases.iter().all(is_accounted_for) => {
            Some(named.union(&found.unwrap_or_else(|| Beyond::nothing(cut))))
        }
        _ => found,
    }
}

/// Leaves all that is held outside a cut to the admins.
fn beyond_of(held: &Held<'_>, cut: &Cut) -> Result<Option<Beyond>, ViewError> {
    let (spans, _) = held.spans_from(held.places().chain(cut.tips()))?;
    let places: Vec<Tip> = held
        .places()
        .filter(|(seq, hash)| !cut.covers(*seq, *hash))
        .collect();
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
