//! The tips that this node lists in its checkpoints (`CMP-42`).
//!
//! They are tracked as entries become durable, so signing a checkpoint never reads the store. A tip
//! too many only makes a checkpoint longer, but one too few would let others cover it wrongly.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{
    EntryHash, Head, NodeId, Seq, Tips,
    limit::{AUTHOR_TIPS_MAX, CHECKPOINT_TIPS_MAX},
};
use osier_session::Lsn;

#[derive(Debug, Clone)]
pub(crate) struct OwnTips {
    /// Entries up to here may be missing from `tips`.
    after: Lsn,
    /// The last position that is accounted for.
    upto: Lsn,
    tips: BTreeMap<EntryHash, LoggedTip>,
    /// The disk merges commits, so the log can have entries whose own report is yet to come. Any of them may be a tip.
    unreported: Vec<EntryHash>,
}

#[derive(Debug, Clone, Copy)]
struct LoggedTip {
    /// Its position in the log, or a later one.
    position: Lsn,
    /// Unknown for an entry that was released from quarantine.
    place: Option<(NodeId, Seq)>,
}

/// An entry's place in its author's chain.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChainLink {
    pub(crate) author: NodeId,
    pub(crate) hash: EntryHash,
    pub(crate) seq: Seq,
    pub(crate) prev: Option<EntryHash>,
}

impl OwnTips {
    /// `heads` are those of the log that ends at `last`, or none if they were too many to read.
    pub(crate) fn new(heads: &[Head], last: Lsn) -> Self {
        let mut tips = Self::unknown_before(last);
        // The store lists only so many tips of one author.
        let mut authors = heads.chunk_by(|a, b| a.author == b.author);
        if heads.is_empty() || authors.any(|heads| heads.len() >= AUTHOR_TIPS_MAX) {
            return tips;
        }
        tips.after = Lsn::START;
        for head in heads {
            tips.insert(head.hash, last, Some((head.author, head.seq)));
        }
        tips.shorten(false);
        tips
    }

    fn unknown_before(last: Lsn) -> Self {
        Self {
            after: last,
            upto: last,
            tips: BTreeMap::new(),
            unreported: Vec::new(),
        }
    }

    /// Adds the entries that a batch has appended. With `is_linear`, no chain has a fork or a gap.
    pub(crate) fn append(
        &mut self,
        batch: &[ChainLink],
        appended: &[(Lsn, EntryHash)],
        is_linear: bool,
    ) {
        let Some((last, _)) = appended.last() else {
            return;
        };
        let is_whole_batch = batch
            .iter()
            .map(|link| link.hash)
            .eq(appended.iter().map(|(_, hash)| *hash));
        if is_whole_batch {
            for (link, (position, _)) in batch.iter().zip(appended) {
                self.extend_chain(link, *position);
            }
        } else {
            let links: BTreeMap<_, _> = batch.iter().map(|link| (link.hash, link)).collect();
            for (position, hash) in appended {
                match links.get(hash) {
                    Some(link) => self.extend_chain(link, *position),
                    None => self.insert(*hash, *position, None),
                }
            }
        }
        self.upto = self.upto.max(*last);
        self.shorten(is_linear);
    }

    pub(crate) fn set_unreported(&mut self, hashes: Vec<EntryHash>) {
        self.unreported = hashes;
    }

    /// How many tips it takes to account for the entries after a position.
    pub(crate) fn count_after(&self, position: Lsn) -> usize {
        let newer = self.tips.values().filter(|tip| tip.position > position);
        newer.count() + self.unreported.len()
    }

    /// The `max` newest tips of the log that ends at `last`.
    pub(crate) fn list(&self, last: Lsn, max: usize) -> Tips {
        let is_known = self.upto >= last || !self.unreported.is_empty();
        let Some(room) = max.checked_sub(self.unreported.len()).filter(|_| is_known) else {
            return Tips {
                after: last.get(),
                hashes: Vec::new(),
            };
        };
        let mut newest = self.clone();
        newest.keep_newest(room);
        let hashes: BTreeSet<_> = newest.tips.into_keys().chain(newest.unreported).collect();
        Tips {
            after: newest.after.get(),
            hashes: hashes.into_iter().collect(),
        }
    }

    fn extend_chain(&mut self, link: &ChainLink, position: Lsn) {
        if let Some(prev) = link.prev {
            self.tips.remove(&prev);
        }
        self.insert(link.hash, position, Some((link.author, link.seq)));
    }

    fn insert(&mut self, hash: EntryHash, position: Lsn, place: Option<(NodeId, Seq)>) {
        self.tips.insert(hash, LoggedTip { position, place });
    }

    fn shorten(&mut self, is_linear: bool) {
        if is_linear && self.tips.len() > 1 {
            self.drop_superseded();
        }
        self.keep_newest(CHECKPOINT_TIPS_MAX);
    }

    fn keep_newest(&mut self, max: usize) {
        if self.tips.len() <= max {
            return;
        }
        let mut positions: Vec<Lsn> = self.tips.values().map(|tip| tip.position).collect();
        positions.sort_unstable();
        let cut = positions[positions.len() - max - 1];
        self.tips.retain(|_, tip| tip.position > cut);
        self.after = self.after.max(cut);
    }

    /// An entry that arrived after its successor looks like a tip. The successor takes over its
    /// position, so that it is not evicted before that is.
    fn drop_superseded(&mut self) {
        let mut latest: BTreeMap<NodeId, (Seq, Lsn)> = BTreeMap::new();
        for tip in self.tips.values() {
            if let Some((author, seq)) = tip.place {
                let known = latest.entry(author).or_insert((seq, tip.position));
                *known = (known.0.max(seq), known.1.max(tip.position));
            }
        }
        self.tips.retain(|_, tip| {
            let Some((author, seq)) = tip.place else {
                return true;
            };
            let (last_seq, position) = latest[&author];
            tip.position = position;
            seq == last_seq
        });
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::Chain;

    use super::*;

    fn link(entry: &osier_core::Verified<osier_core::Entry>) -> ChainLink {
        ChainLink {
            author: entry.signer(),
            hash: entry.hash(),
            seq: entry.header().seq(),
            prev: entry.header().prev(),
        }
    }

    fn append(tips: &mut OwnTips, link: ChainLink, position: u64, is_linear: bool) {
        tips.append(&[link], &[(Lsn::new(position), link.hash)], is_linear);
    }

    #[test]
    fn an_entry_that_fills_a_gap_is_a_tip_only_until_the_chain_is_known_to_be_whole() {
        let mut chain = Chain::new(1);
        let [first, second, third] = [b"1", b"2", b"3"].map(|body| link(&chain.next(body)));
        let mut tips = OwnTips::new(&[], Lsn::START);
        append(&mut tips, first, 1, true);
        append(&mut tips, third, 2, false);
        assert_eq!(tips.list(Lsn::new(2), CHECKPOINT_TIPS_MAX).hashes.len(), 2);
        append(&mut tips, second, 3, true);
        let listed = tips.list(Lsn::new(3), CHECKPOINT_TIPS_MAX);
        assert_eq!((listed.after, listed.hashes), (0, vec![third.hash]));
    }

    #[test]
    fn tips_beyond_the_limit_cover_only_the_newest_entries() {
        let mut tips = OwnTips::new(&[], Lsn::START);
        let authors = CHECKPOINT_TIPS_MAX as u64 + 2;
        for author in 1..=authors {
            append(
                &mut tips,
                link(&Chain::new(author).next(b"x")),
                author,
                true,
            );
        }
        let listed = tips.list(Lsn::new(authors), CHECKPOINT_TIPS_MAX);
        assert_eq!(
            (listed.after, listed.hashes.len()),
            (2, CHECKPOINT_TIPS_MAX)
        );
    }

    /// The log is in causal order, so the first report of a transaction may or may not have its last position.
    #[test]
    fn entries_whose_report_is_yet_to_come_are_listed() {
        let [reported, unreported] = [1, 2].map(|author| link(&Chain::new(author).next(b"x")));
        let both = Vec::from_iter(BTreeSet::from([reported.hash, unreported.hash]));
        for position in [1, 2] {
            let mut tips = OwnTips::new(&[], Lsn::START);
            append(&mut tips, reported, position, true);
            tips.set_unreported(vec![unreported.hash]);
            let list = |max| {
                let listed = tips.list(Lsn::new(2), max);
                (listed.after, listed.hashes)
            };
            assert_eq!(list(2), (0, both.clone()));
            assert_eq!(list(1), (position, vec![unreported.hash]));
            assert_eq!(list(0), (2, Vec::new()));
        }
    }

    #[test]
    fn tips_that_lag_behind_the_log_cover_nothing() {
        let mut tips = OwnTips::new(&[], Lsn::START);
        append(&mut tips, link(&Chain::new(1).next(b"x")), 1, true);
        assert_eq!(tips.list(Lsn::new(2), CHECKPOINT_TIPS_MAX).after, 2);
    }
}
