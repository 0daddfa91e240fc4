//! Authors: tips, forks, the frontier tree and the state hash, from the chains.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{AuthorTips, EntryHash, NodeId, Seq, limit::AUTHOR_TIPS_MAX, state_hash};
use osier_proto::Lsn;
use redb::ReadableTable;

use super::{ADVICE_INDEX, TopicCheck, count};
use crate::{
    author::tip_bounds,
    error::Cause,
    fork,
    frontier_tree::{Leaf, rows_of},
    key,
    lookup::header_at,
    row::HeadRow,
};

/// For a list of forks that is not that of the proofs.
pub(super) const ADVICE_FORKS: &str = "the entries themselves are whole; an older osier may have written to this \
     store: the list is right again once this author has written";

/// What an author's chain adds up to.
#[derive(Debug, Default)]
struct Chain {
    entries: u64,
    /// Entries that none of the author names as `prev`.
    tips_found: BTreeSet<(Seq, EntryHash)>,
    forked: bool,
    /// All entries; only in a ring, which is small.
    all: BTreeSet<(Seq, EntryHash)>,
}

impl TopicCheck<'_> {
    pub(super) fn check_authors(&mut self) -> Result<(), Cause> {
        let tables = self.tables;
        let from = key::node(self.no, &NodeId::NOBODY);
        let to = key::node(self.no, &NodeId::from_bytes([0xff; 32]));
        let mut authors = Vec::new();
        let mut tip_rows = 0;
        let mut in_chains = 0;
        let mut forked = BTreeSet::new();
        for row in tables.head.range::<&[u8; 36]>(&from..=&to)? {
            let (key, row) = row?;
            let (author, row) = (key::node_of(key.value()), HeadRow::decode(row.value())?);
            let chain = self.walk(&row)?;
            in_chains += chain.entries;
            tip_rows += row.overflow;
            self.check_author(&author, &row, &chain)?;
            if row.fork.is_some() {
                forked.insert(author);
            }
            authors.push(AuthorTips {
                author,
                tips: row.tips,
            });
        }
        let entries = self.totals.entries;
        self.compare("entries in chains", &in_chains, &entries);
        self.compare("rows of tip", &count(&tables.tip, self.no)?, &tip_rows);
        let numbers = u64::from(self.stats.authors);
        self.compare("authors", &numbers, &(authors.len() as u64));
        let state = self.stats.state;
        self.compare("state hash", &state, &state_hash(&authors));
        self.check_forks(&forked)?;
        self.check_frontier(&authors)
    }

    /// The list of those who have forked against the proofs that there are.
    fn check_forks(&mut self, forked: &BTreeSet<NodeId>) -> Result<(), Cause> {
        let from = key::node(self.no, &NodeId::NOBODY);
        let to = key::node(self.no, &NodeId::from_bytes([0xff; 32]));
        let mut listed = BTreeSet::new();
        for row in self.tables.fork.range::<&[u8; 36]>(&from..=&to)? {
            listed.insert(key::node_of(row?.0.value()));
        }
        let stored = fork::count(&self.tables.fork_count, self.no)?;
        self.compare("number of forks", &stored, &(listed.len() as u64));
        for who in listed.difference(forked) {
            let what = format!("a fork of {} is listed that is none", who.short());
            self.add_finding(ADVICE_FORKS, what);
        }
        // As long as the forks of an older release are being listed, some are missing.
        if fork::is_listed(&self.tables.meta)? {
            for who in forked.difference(&listed) {
                self.add_finding(
                    ADVICE_FORKS,
                    format!("the fork of {} is not listed", who.short()),
                );
            }
        }
        Ok(())
    }

    fn check_author(&mut self, author: &NodeId, row: &HeadRow, chain: &Chain) -> Result<(), Cause> {
        let tips = self.tips_of(row)?;
        let who = author.short();
        if self.stats.floor.is_none() {
            self.compare(&format!("tips of {who}"), &tips, &chain.tips_found);
            self.compare(
                &format!("fork of {who}"),
                &row.fork.is_some(),
                &chain.forked,
            );
        } else {
            // What an entry that was dropped has named is no tip, nor was an earlier one of an
            // author who had not forked by then; a fork is remembered.
            if !tips.is_subset(&chain.all) {
                self.add_finding(ADVICE_INDEX, format!("{who} has a tip that is not held"));
            }
            if chain.forked && row.fork.is_none() {
                self.add_finding(ADVICE_INDEX, format!("the fork of {who} is not noted"));
            }
        }
        let smallest: Vec<_> = tips.iter().take(AUTHOR_TIPS_MAX).copied().collect();
        self.compare(&format!("smallest tips of {who}"), &row.tips, &smallest);
        Ok(())
    }

    fn tips_of(&self, row: &HeadRow) -> Result<BTreeSet<(Seq, EntryHash)>, Cause> {
        let mut tips: BTreeSet<_> = row.tips.iter().copied().collect();
        let (from, to) = tip_bounds(self.no, row.number);
        for tip in self.tables.tip.range::<&[u8; 48]>(&from..=&to)? {
            let (seq, hash) = key::tip_of(tip?.0.value());
            tips.insert((Seq::new(seq).ok_or(Cause::damaged("tip row"))?, hash));
        }
        Ok(tips)
    }

    /// Walks a chain upwards. An honest author has one unnamed entry at a time.
    fn walk(&self, row: &HeadRow) -> Result<Chain, Cause> {
        let from = key::chain(self.no, row.number, 0, Lsn::START);
        let to = key::chain(self.no, row.number, u64::MAX, Lsn::new(u64::MAX));
        let mut chain = Chain::default();
        let mut tips_found: BTreeMap<EntryHash, Seq> = BTreeMap::new();
        let mut linked_early = BTreeSet::new();
        let mut last = None;
        for key in self.tables.chain.range::<&[u8; 24]>(&from..=&to)? {
            let (_, lsn) = key::seq_lsn_of_chain(key?.0.value());
            let (header, hash) = header_at(&self.tables.log, self.no, lsn)?;
            chain.entries += 1;
            if self.stats.floor.is_some() {
                chain.all.insert((header.seq(), hash));
            }
            chain.forked |= last == Some(header.seq());
            last = Some(header.seq());
            if let Some(prev) = header.prev()
                && tips_found.remove(&prev).is_none()
            {
                linked_early.insert(prev);
            }
            if !linked_early.contains(&hash) {
                tips_found.insert(hash, header.seq());
            }
        }
        chain.tips_found = tips_found
            .into_iter()
            .map(|(hash, seq)| (seq, hash))
            .collect();
        Ok(chain)
    }

    fn check_frontier(&mut self, authors: &[AuthorTips]) -> Result<(), Cause> {
        let leaves: Vec<Leaf> = authors.iter().map(Leaf::of).collect();
        let expected = rows_of(self.no, &leaves);
        let stored = count(&self.tables.frontier, self.no)?;
        self.compare("rows of frontier", &stored, &(expected.len() as u64));
        for (key, row) in &expected {
            let stored = ReadableTable::get(&self.tables.frontier, key)?;
            if stored.is_none_or(|stored| stored.value() != row.as_slice()) {
                self.add_finding(
                    ADVICE_INDEX,
                    format!("a branch of the frontier at depth {}", key[4]),
                );
            }
        }
        Ok(())
    }
}
