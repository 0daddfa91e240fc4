//! How far a store has followed the spans of a cut, from their tips down (`ENT-210`).
//!
//! A plain cut fits in its row of `writer`. Any other has a row in `cut`. So has the empty cut of a writer whose
//! entries are spared from an order to erase them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use osier_core::{
    Cut, Entry, EntryHash, NodeId, RevocationPoint, Seq, Verified, decode_canonical,
    encode_canonical,
};
use redb::ReadableTable;

use super::access::AccessRow;
use crate::{
    error::{Cause, Result, ensure},
    file::format,
    schema::{TableSet, Tables, Transaction, key, key::TopicNo},
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Walk {
    cut: Cut,
    /// One for each span.
    points: Vec<RevocationPoint>,
}

impl Walk {
    pub(crate) fn new(cut: Cut) -> Self {
        let points = cut
            .spans()
            .iter()
            .map(|span| RevocationPoint::new(Some(span.tip)))
            .collect();
        Self { cut, points }
    }

    /// `None` for an author that may write.
    pub(crate) fn read(
        tables: &TableSet<impl Transaction>,
        no: TopicNo,
        author: &NodeId,
        row: &AccessRow,
    ) -> Result<Option<Self>> {
        let Some(point) = row.revoked else {
            return Ok(None);
        };
        if let Some(stored) = tables.cut.get(&key::node(no, author))? {
            let (cut, points): (Cut, Vec<RevocationPoint>) =
                decode_canonical("cut row", stored.value(), usize::MAX).map_err(Cause::invalid)?;
            ensure(points.len() == cut.spans().len(), "cut row")?;
            return Ok(Some(Self { cut, points }));
        }
        let mut walk = Self::new(row.plain_cut(tables, no)?);
        walk.points.fill(point);
        Ok(Some(walk))
    }

    /// Returns what the author's row in `writer` is to have.
    pub(super) fn write(
        &self,
        tables: &mut Tables<'_>,
        no: TopicNo,
        author: &NodeId,
    ) -> Result<RevocationPoint> {
        if !self.cut.is_plain() {
            self.write_cut_row(tables, no, author)?;
        }
        Ok(self
            .unfinished()
            .next()
            .map_or(RevocationPoint::new(None), |(point, _)| point))
    }

    pub(super) fn write_cut_row(
        &self,
        tables: &mut Tables<'_>,
        no: TopicNo,
        author: &NodeId,
    ) -> Result<()> {
        format::raise(tables, format::WITH_SPANS)?;
        let row = encode_canonical(&(&self.cut, &self.points));
        tables.cut.insert(&key::node(no, author), row.as_slice())?;
        Ok(())
    }

    pub(crate) const fn cut(&self) -> &Cut {
        &self.cut
    }

    #[must_use]
    pub(crate) fn restarted(&self) -> Self {
        Self::new(self.cut.clone())
    }

    /// Advances along `prev` links through stored entries and `candidates`, until one is missing in each span. Returns the
    /// entries visited.
    pub(crate) fn follow(
        &mut self,
        tables: &TableSet<impl Transaction>,
        no: TopicNo,
        author: NodeId,
        candidates: &[&Verified<Entry>],
    ) -> Result<BTreeSet<EntryHash>> {
        let candidates: BTreeMap<_, _> = candidates
            .iter()
            .map(|entry| (entry.hash(), *entry))
            .collect();
        let mut visited = BTreeSet::new();
        for (span, point) in self.cut.spans().iter().zip(&mut self.points) {
            while point.next().0 > span.above_seq {
                let (_, hash) = point.next();
                let has_advanced = match candidates.get(&hash) {
                    Some(entry) => point.follow(author, hash, entry.header()),
                    None => tables
                        .find_header(no, &hash)?
                        .is_some_and(|header| point.follow(author, hash, &header)),
                };
                if !has_advanced {
                    break;
                }
                visited.insert(hash);
            }
        }
        Ok(visited)
    }

    /// Whether an entry counts because its span has yet to be followed that far. Up to `dropped_seq` that cannot happen
    /// any more, so only a link counts there.
    pub(crate) fn tolerates(&self, seq: Seq, hash: EntryHash, dropped_seq: u64) -> bool {
        self.unfinished()
            .any(|(point, above_seq)| point.leaves(seq, hash, above_seq.max(dropped_seq)))
    }

    /// The seqs at which it has learned the span's entry since `earlier`.
    pub(super) fn passed_since(&self, earlier: &Self) -> Vec<RangeInclusive<u64>> {
        let moved = self
            .points
            .iter()
            .zip(&earlier.points)
            .filter(|(now, then)| now != then);
        moved
            .map(|(now, then)| now.next().0..=then.next().0)
            .collect()
    }

    /// Each with the lower end of its span.
    fn unfinished(&self) -> impl Iterator<Item = (RevocationPoint, u64)> {
        let ends = self.cut.spans().iter().map(|span| span.above_seq);
        self.points
            .iter()
            .copied()
            .zip(ends)
            .filter(|(point, above_seq)| point.next().0 > *above_seq)
    }
}
