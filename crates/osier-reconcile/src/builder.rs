//! Builds the reply to a frame, range by range. Both sides share this code and differ only in how
//! they treat id lists.

use std::ops::{ControlFlow, Range};

use crate::{
    Bound, Fingerprint, FrameLimit, FrameWriter, Id, Item, Split, Storage, writer::Checkpoint,
};

pub(crate) struct ReplyBuilder<'s, S: ?Sized> {
    storage: &'s S,
    limit: FrameLimit,
    split: Split,
    // The rank of infinity.
    end: u64,
    out: FrameWriter,
    // The prefix of `out` that survives truncation, and the rank that it covers.
    kept: Checkpoint,
    kept_rank: u64,
    // The start of the current range.
    lower: u64,
    lower_bound: Bound,
    // A skip is pending. Adjacent skips are merged.
    skipping: bool,
    // The start of the reply's first open range.
    edge: Option<Bound>,
}

impl<'s, S: Storage + ?Sized> ReplyBuilder<'s, S> {
    pub(crate) fn new(storage: &'s S, limit: FrameLimit, split: Split) -> Result<Self, S::Error> {
        let out = FrameWriter::new();
        Ok(Self {
            storage,
            limit,
            split,
            end: storage.rank(&Bound::INFINITY)?,
            kept: out.checkpoint(),
            out,
            kept_rank: 0,
            lower: 0,
            lower_bound: Bound::ZERO,
            skipping: false,
            edge: None,
        })
    }

    /// Builds the first frame of an exchange, which covers the whole set.
    pub(crate) fn open(mut self, buckets: u32) -> Result<Vec<u8>, S::Error> {
        let all = 0..self.end;
        if self.split.sends_ids(self.end) {
            self.list_all(&Bound::INFINITY, all)?;
        } else {
            self.split(&Bound::INFINITY, all, u64::from(buckets).min(self.end))?;
        }
        Ok(self.out.finish())
    }

    /// The ranks of our items between the previous range and `upper`.
    pub(crate) fn ranks(&self, upper: &Bound) -> Result<Range<u64>, S::Error> {
        let rank = self.storage.rank(upper)?;
        Ok(self.lower..rank.clamp(self.lower, self.end))
    }

    pub(crate) fn skip(&mut self) {
        self.skipping = true;
    }

    /// Skips the range if the fingerprints match, and otherwise lists or splits it (`REC-204`).
    pub(crate) fn compare(
        &mut self,
        upper: &Bound,
        ranks: Range<u64>,
        theirs: &Fingerprint,
    ) -> Result<(), S::Error> {
        let ours = self.storage.summary(ranks.clone())?.fingerprint();
        if ours == *theirs {
            self.skipping = true;
            return Ok(());
        }
        self.flush_skip();
        let count = ranks.end - ranks.start;
        if self.split.sends_ids(count) {
            return self.list_all(upper, ranks);
        }
        self.split(upper, ranks, self.split.buckets_for(count))
    }

    /// Answers an id list with as many of our ids as fit, and returns the rank reached (`REC-204`).
    /// Reads only the items that it sends.
    pub(crate) fn list(&mut self, upper: &Bound, ranks: Range<u64>) -> Result<u64, S::Error> {
        let capacity = self.limit.truncate_at().saturating_sub(self.out.len()) / 32;
        let capacity = u64::try_from(capacity)
            .unwrap_or(u64::MAX)
            .saturating_add(1);
        let fits = ranks.end - ranks.start <= capacity;
        self.flush_skip();
        let stop = if fits {
            let ids = self.ids(ranks.clone())?;
            self.out.ids(upper, &ids);
            ranks.end
        } else {
            let stop = ranks.start + capacity;
            let shrunk = Bound::at_item(&self.storage.at(stop)?);
            let ids = self.ids(ranks.start..stop)?;
            self.out.ids(&shrunk, &ids);
            stop
        };
        self.keep(stop);
        Ok(stop)
    }

    /// Finishes a range. If the frame is now too long, rewinds to the last checkpoint, covers the
    /// remainder with one fingerprint and breaks (`REC-205`).
    pub(crate) fn close(&mut self, upper: &Bound, rank: u64) -> Result<ControlFlow<()>, S::Error> {
        if self.out.len() > self.limit.truncate_at() {
            self.out.rewind(self.kept);
            // The receiver assumes that this range starts where the previous one ends.
            let rest = self.storage.summary(self.kept_rank..self.end)?;
            self.out.fingerprint(&Bound::INFINITY, &rest.fingerprint());
            return Ok(ControlFlow::Break(()));
        }
        if self.out.len() > self.kept.length {
            self.keep(rank);
        }
        self.lower = rank;
        self.lower_bound = *upper;
        Ok(ControlFlow::Continue(()))
    }

    /// Returns the reply and the start of its first open range, if any.
    pub(crate) fn finish(self) -> (Vec<u8>, Option<Bound>) {
        (self.out.finish(), self.edge)
    }

    fn keep(&mut self, rank: u64) {
        self.kept = self.out.checkpoint();
        self.kept_rank = rank;
    }

    /// Writes the pending skip before an open range.
    fn flush_skip(&mut self) {
        self.edge.get_or_insert(self.lower_bound);
        if self.skipping {
            self.skipping = false;
            self.out.skip(&self.lower_bound);
        }
    }

    fn list_all(&mut self, upper: &Bound, ranks: Range<u64>) -> Result<(), S::Error> {
        let ids = self.ids(ranks)?;
        self.out.ids(upper, &ids);
        Ok(())
    }

    /// Splits a range evenly, spreading the remainder over the first buckets.
    fn split(&mut self, upper: &Bound, ranks: Range<u64>, buckets: u64) -> Result<(), S::Error> {
        let count = ranks.end - ranks.start;
        let size = count / buckets;
        let larger = count % buckets;
        let mut start = ranks.start;
        let mut next = ranks.start;
        for bucket in 0..buckets {
            next += size + u64::from(bucket < larger);
            let (end, bound) = if next == ranks.end {
                (next, *upper)
            } else {
                self.boundary_near(next, (size - 1) / 2)?
            };
            let summary = self.storage.summary(start..end)?;
            self.out.fingerprint(&bound, &summary.fingerprint());
            start = end;
        }
        Ok(())
    }

    /// Moves a bucket boundary to a nearby [`Storage::seam`], where summaries are cheap. A
    /// tolerance under half a bucket keeps the boundaries in order.
    fn boundary_near(&self, rank: u64, tolerance: u64) -> Result<(u64, Bound), S::Error> {
        let seam = self.storage.seam(rank)?;
        match seam.filter(|(seam, _)| seam.abs_diff(rank) <= tolerance) {
            Some(seam) => Ok(seam),
            None => Ok((rank, self.bound_at(rank)?)),
        }
    }

    /// The shortest bound before the item at `rank`. Requires `rank > 0`.
    fn bound_at(&self, rank: u64) -> Result<Bound, S::Error> {
        let mut before = None;
        let mut after = Item::new(0, [0; 32]);
        self.storage.items(rank - 1..rank + 1, &mut |item| {
            before.get_or_insert(item);
            after = item;
        })?;
        Ok(Bound::between(&before.unwrap_or(after), &after))
    }

    fn ids(&self, ranks: Range<u64>) -> Result<Vec<Id>, S::Error> {
        // Not preallocated: a corrupt index could report any length.
        let mut ids = Vec::new();
        self.storage.items(ranks, &mut |item| ids.push(item.id))?;
        Ok(ids)
    }
}
