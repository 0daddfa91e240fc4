//! The cuts that a sequencer makes from what it holds (`ROS-12`, `CLO-16`).
//!
//! It keeps one invariant: it holds all of each span. A node that has drained it can then tell every entry of a span from
//! one that the removed device has signed since.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{
    Cut, CutSpan, EntryHash, Head, KeyCache, NodeId, Retraction, Seq, SignedEntry, TopicId,
    WriteAccess, limit::CUT_SPANS_MAX,
};
use osier_roster::{Beyond, Log, Revision};
use osier_session::{Source, View, ViewError};

use crate::chains::parse;

type Tip = (Seq, EntryHash);

#[derive(Debug, Clone)]
pub(crate) enum CutQuestion {
    /// For a device that is about to lose write access, with the entries that a dropped cut has kept.
    New {
        topic: TopicId,
        device: NodeId,
        known: Vec<Tip>,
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
            } => {
                let view = source.view(*topic)?;
                let held = Held::read(&*view, *device)?;
                let (spans, _) = held.spans_from(held.places().chain(known.iter().copied()))?;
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
            let (cut, beyond) = if quarantined.contains(&device) || may_lack_part(view, &cut)? {
                self.revise(&Held::read(view, device)?, &cut)?
            } else {
                (cut, None)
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
            counted.extend(
                held.entries
                    .iter()
                    .filter(|(_, link)| !link.is_set_aside)
                    .map(|(hash, _)| *hash),
            );
        }

        let revised = cut_of(spans);
        let uncounted = held
            .places()
            .filter(|(seq, hash)| !counted.contains(hash) || !revised.covers(*seq, *hash));
        let beyond = Beyond {
            entries: uncounted.count() as u64,
            cut: cut_of(held.spans_from(held.places().chain(cut.tips()))?.0),
        };
        let is_worth_taking = beyond.entries > 0 && beyond.cut != revised;
        Ok((revised, is_worth_taking.then_some(beyond)))
    }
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

/// An author's entries in the log and in quarantine. The headers of offloaded ones are on this disk too.
struct Held<'a> {
    view: &'a dyn View,
    author: NodeId,
    entries: BTreeMap<EntryHash, Link>,
}

struct Link {
    seq: Seq,
    prev: Option<EntryHash>,
    is_set_aside: bool,
}

impl<'a> Held<'a> {
    fn read(view: &'a dyn View, author: NodeId) -> Result<Self, ViewError> {
        let mut entries = BTreeMap::new();
        for place in view.quarantined_chain(&author, Seq::FIRST)? {
            let entry = view.quarantined_entry(&place)?.map(parse).transpose()?;
            let prev = entry.and_then(|entry| entry.claimed_prev());
            entries.insert(
                place.hash,
                Link {
                    seq: place.seq,
                    prev,
                    is_set_aside: true,
                },
            );
        }
        for (seq, hash) in view.chain(&author, None, usize::MAX)? {
            entries.insert(
                hash,
                Link {
                    seq,
                    prev: view.prev(&hash)?,
                    is_set_aside: false,
                },
            );
        }
        Ok(Self {
            view,
            author,
            entries,
        })
    }

    fn places(&self) -> impl Iterator<Item = Tip> {
        self.entries.iter().map(|(hash, link)| (link.seq, *hash))
    }

    /// An entry and its predecessors, up to the first that is missing.
    fn chain(&self, tip: Tip) -> impl Iterator<Item = Tip> {
        let is_held =
            |(seq, hash): &Tip| self.entries.get(hash).is_some_and(|link| link.seq == *seq);
        std::iter::successors(Some(tip).filter(is_held), move |(seq, hash)| {
            Seq::new(seq.get() - 1)
                .zip(self.entries[hash].prev)
                .filter(is_held)
        })
    }

    fn has_all_of(&self, span: &CutSpan) -> bool {
        self.chain(span.tip)
            .take_while(|(seq, _)| seq.get() > span.above_seq)
            .count() as u64
            == span.entries()
    }

    /// The spans that keep these entries and all that they link to, and the entries in them.
    fn spans_from(
        &self,
        tips: impl Iterator<Item = Tip>,
    ) -> Result<(Vec<CutSpan>, BTreeSet<EntryHash>), ViewError> {
        let mut spans = Vec::new();
        let mut linked = BTreeSet::new();
        for Reverse(tip) in tips.map(Reverse).collect::<BTreeSet<_>>() {
            if linked.contains(&tip.1) || !self.may_be_tip(tip)? {
                continue;
            }
            let entries = self
                .chain(tip)
                .take_while(|(_, hash)| linked.insert(*hash))
                .count();
            spans.push(CutSpan {
                tip,
                above_seq: tip.0.get() - entries as u64,
                is_isolated: false,
            });
        }
        Ok((spans, linked))
    }

    /// Spans for the other entries by which the device has retracted its own. Adds them to `counted`.
    fn retractions(&self, counted: &mut BTreeSet<EntryHash>) -> Result<Vec<CutSpan>, ViewError> {
        let mut left = BTreeSet::new();
        for place in self.places().filter(|(_, hash)| !counted.contains(hash)) {
            let record = self
                .entry(place)?
                .and_then(|entry| Retraction::of(&entry.trust_stored()));
            if record.is_some_and(|record| self.entries.contains_key(&record.target()))
                && self.may_be_tip(place)?
            {
                left.insert(place);
            }
        }
        counted.extend(left.iter().map(|(_, hash)| *hash));
        let mut spans = Vec::new();
        while let Some(tip) = left.last().copied() {
            let entries = self
                .chain(tip)
                .take_while(|place| left.remove(place))
                .count();
            spans.push(CutSpan {
                tip,
                above_seq: tip.0.get() - entries as u64,
                is_isolated: true,
            });
        }
        Ok(spans)
    }

    /// No successor authenticates a tip, so its own signature must (`ENT-10`).
    fn may_be_tip(&self, place: Tip) -> Result<bool, ViewError> {
        Ok(self
            .entry(place)?
            .is_none_or(|entry| entry.verify(&mut KeyCache::new()).is_ok()))
    }

    fn entry(&self, (seq, hash): Tip) -> Result<Option<SignedEntry>, ViewError> {
        let wire = match self.view.entry(&hash)? {
            None => self.view.quarantined_entry(&Head {
                author: self.author,
                seq,
                hash,
            })?,
            logged => logged,
        };
        wire.map(parse).transpose()
    }
}
