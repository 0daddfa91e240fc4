//! The stretches of one author's chain that a node holds, from which cuts are made (`ENT-241`, `ROS-12`).

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use osier_core::{
    Cut, CutSpan, EntryHash, Head, KeyCache, NodeId, Retraction, Seq, SignedEntry, WireEntry,
};
use osier_roster::limit::DISPUTED_MAX;
use osier_session::{View, ViewError};

pub(crate) type Tip = (Seq, EntryHash);

/// An author's entries in the log and in quarantine. The headers of offloaded ones are on this disk too.
pub(crate) struct Held<'a> {
    pub(crate) view: &'a dyn View,
    author: NodeId,
    entries: BTreeMap<EntryHash, Link>,
}

struct Link {
    seq: Seq,
    prev: Option<EntryHash>,
    is_set_aside: bool,
}

impl<'a> Held<'a> {
    pub(crate) fn read(view: &'a dyn View, author: NodeId) -> Result<Self, ViewError> {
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

    pub(crate) fn places(&self) -> impl Iterator<Item = Tip> {
        self.entries.iter().map(|(hash, link)| (link.seq, *hash))
    }

    pub(crate) fn logged(&self) -> impl Iterator<Item = Tip> {
        self.places().filter(|(_, hash)| !self.is_set_aside(hash))
    }

    pub(crate) fn is_set_aside(&self, hash: &EntryHash) -> bool {
        self.entries.get(hash).is_some_and(|link| link.is_set_aside)
    }

    pub(crate) fn place_of(&self, hash: EntryHash) -> Option<Tip> {
        Some((self.entries.get(&hash)?.seq, hash))
    }

    /// The author's own entry that this one retracts, if it is held.
    pub(crate) fn retracted_by(&self, place: Tip) -> Result<Option<Tip>, ViewError> {
        Ok(self
            .target_of(place)?
            .and_then(|target| self.place_of(target)))
    }

    /// What these entries retract, other than held entries of their author.
    pub(crate) fn foreign_targets(&self, places: &[Tip]) -> Result<BTreeSet<EntryHash>, ViewError> {
        let mut targets = BTreeSet::new();
        for place in places {
            if targets.len() < DISPUTED_MAX {
                targets.extend(self.foreign_target(*place)?);
            }
        }
        Ok(targets)
    }

    fn foreign_target(&self, place: Tip) -> Result<Option<EntryHash>, ViewError> {
        Ok(self
            .target_of(place)?
            .filter(|target| self.place_of(*target).is_none()))
    }

    /// Opens a gap at each retraction of another device's entry that `trusted` does not keep. The messages around it go on counting.
    pub(crate) fn without_disputed(
        &self,
        spans: &[CutSpan],
        trusted: &Cut,
    ) -> Result<Vec<CutSpan>, ViewError> {
        // A fork may have been signed since.
        let linked: BTreeSet<Tip> = trusted.tips().flat_map(|tip| self.chain(tip)).collect();
        let linked_seqs: BTreeSet<Seq> = linked.iter().map(|(seq, _)| *seq).collect();
        let is_trusted = |place: Tip| {
            trusted.covers(place.0, place.1)
                && (linked.contains(&place) || !linked_seqs.contains(&place.0))
        };

        let mut parts = Vec::new();
        for span in spans {
            let mut part_tip = Some(span.tip);
            for place in self
                .chain(span.tip)
                .take_while(|(seq, _)| seq.get() > span.above_seq)
            {
                if !is_trusted(place) && self.foreign_target(place)?.is_some() {
                    let above = part_tip.take().filter(|tip| *tip != place);
                    parts.extend(above.map(|tip| CutSpan {
                        tip,
                        above_seq: place.0.get(),
                        ..*span
                    }));
                } else if part_tip.is_none() && self.may_be_tip(place)? {
                    part_tip = Some(place);
                }
            }
            parts.extend(part_tip.map(|tip| CutSpan { tip, ..*span }));
        }
        Ok(parts)
    }

    fn target_of(&self, place: Tip) -> Result<Option<EntryHash>, ViewError> {
        let record = self
            .entry(place)?
            .and_then(|entry| Retraction::of(&entry.trust_stored()));
        Ok(record.map(|record| record.target()))
    }

    /// An entry and its predecessors, up to the first that is missing.
    pub(crate) fn chain(&self, tip: Tip) -> impl Iterator<Item = Tip> {
        let is_held =
            |(seq, hash): &Tip| self.entries.get(hash).is_some_and(|link| link.seq == *seq);
        std::iter::successors(Some(tip).filter(is_held), move |(seq, hash)| {
            Seq::new(seq.get() - 1)
                .zip(self.entries[hash].prev)
                .filter(is_held)
        })
    }

    pub(crate) fn has_all_of(&self, span: &CutSpan) -> bool {
        self.chain(span.tip)
            .take_while(|(seq, _)| seq.get() > span.above_seq)
            .count() as u64
            == span.entries()
    }

    /// The spans that keep these entries and all that they link to, and the entries in them.
    pub(crate) fn spans_from(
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
    pub(crate) fn retractions(
        &self,
        counted: &mut BTreeSet<EntryHash>,
    ) -> Result<Vec<CutSpan>, ViewError> {
        let mut left = BTreeSet::new();
        for place in self.places().filter(|(_, hash)| !counted.contains(hash)) {
            if self.retracted_by(place)?.is_some() && self.may_be_tip(place)? {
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
    pub(crate) fn may_be_tip(&self, place: Tip) -> Result<bool, ViewError> {
        Ok(self
            .entry(place)?
            .is_none_or(|entry| entry.verify(&mut KeyCache::new()).is_ok()))
    }

    pub(crate) fn entry(&self, (seq, hash): Tip) -> Result<Option<SignedEntry>, ViewError> {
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

fn parse(stored: WireEntry) -> Result<SignedEntry, ViewError> {
    SignedEntry::parse(stored).map_err(|error| ViewError {
        doing: "reading a chain",
        cause: error.to_string(),
    })
}

/// What a device has retracted of others beyond its cut, or at all if the store knows no cut (`CLO-17`).
pub fn retracted_beyond_cut(
    view: &dyn View,
    device: NodeId,
) -> Result<BTreeSet<EntryHash>, ViewError> {
    let cut = view.cut(&device)?.unwrap_or_default();
    let held = Held::read(view, device)?;
    let beyond: Vec<Tip> = held
        .places()
        .filter(|(seq, hash)| !cut.covers(*seq, *hash))
        .collect();
    held.foreign_targets(&beyond)
}
