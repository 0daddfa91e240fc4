//! Recomputes tips, forks, the frontier tree and the state hash from the chains.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{AuthorTips, EntryHash, NodeId, Seq, limit::AUTHOR_TIPS_MAX, state_hash};
use redb::ReadableTable;

use super::TopicCheck;
use crate::{
    error::Result,
    index::{
        fork,
        frontier_tree::{Leaf, rows_of},
    },
    schema::{
        key,
        row::HeadRow,
        table::{Scan, counter},
    },
};

pub(super) const ADVICE_FORKS: &str = "the entries are intact; an older osier may have written to \
     this store: the author's next entry repairs the list";

#[derive(Debug, Default)]
struct Chain {
    entries: u64,
    tips_found: BTreeSet<(Seq, EntryHash)>,
    forked: bool,
    /// All entries. Collected only on a replay node, which has few.
    all: BTreeSet<(Seq, EntryHash)>,
}

impl TopicCheck<'_> {
    pub(super) fn check_authors(&mut self) -> Result<()> {
        let mut authors = Vec::new();
        let mut tip_rows = 0;
        let mut in_chains = 0;
        let mut forked = BTreeSet::new();
        for (author, row) in self.tables.heads(self.no)? {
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
        self.compare("entries in chains", in_chains, self.totals.entries);
        self.compare_rows(&self.tables.tip, tip_rows)?;
        self.compare("authors", self.stats.authors as usize, authors.len());
        self.compare("state hash", self.stats.state, state_hash(&authors));
        self.check_forks(&forked)?;
        self.check_frontier(&authors)
    }

    /// Compares the fork index with the proofs in `head`.
    fn check_forks(&mut self, forked: &BTreeSet<NodeId>) -> Result<()> {
        let listed: BTreeSet<NodeId> = self.tables.fork.rows(self.no, |author, ()| Ok(author))?;
        let stored = counter(&self.tables.fork_count, &key::topic(self.no))?;
        self.compare("number of forks", stored, listed.len() as u64);
        for who in listed.difference(forked) {
            let what = format!("{} is wrongly listed as forked", who.short());
            self.add_finding(ADVICE_FORKS, what);
        }
        // The index is incomplete during its backfill.
        if fork::is_listed(self.tables)? {
            for who in forked.difference(&listed) {
                self.add_finding(
                    ADVICE_FORKS,
                    format!("the fork of {} is not listed", who.short()),
                );
            }
        }
        Ok(())
    }

    fn check_author(&mut self, author: &NodeId, row: &HeadRow, chain: &Chain) -> Result<()> {
        let tips: BTreeSet<_> = self.tables.tips(self.no, row)?.collect::<Result<_>>()?;
        let who = author.short();
        if self.stats.floor.is_none() {
            self.compare(&format!("tips of {who}"), &tips, &chain.tips_found);
            self.compare(&format!("fork of {who}"), row.fork.is_some(), chain.forked);
        } else {
            // Pruning removes successors and fork evidence, so neither can be recomputed exactly.
            if !tips.is_subset(&chain.all) {
                self.inconsistent(format!("{who} has a tip that is not stored"));
            }
            if chain.forked && row.fork.is_none() {
                self.inconsistent(format!("the fork of {who} is not recorded"));
            }
        }
        let smallest: Vec<_> = tips.iter().take(AUTHOR_TIPS_MAX).copied().collect();
        self.compare(&format!("smallest tips of {who}"), &row.tips, &smallest);
        Ok(())
    }

    /// Walks a chain in seq order. Memory stays constant for an honest author.
    fn walk(&self, row: &HeadRow) -> Result<Chain> {
        let mut chain = Chain::default();
        let mut tips_found: BTreeMap<EntryHash, Seq> = BTreeMap::new();
        let mut linked_early = BTreeSet::new();
        let mut last = None;
        for link in self.tables.chain(self.no, row.number, 0..=u64::MAX)? {
            let (seq, lsn) = link?;
            let (prev, hash) = if let Some(stub) = self.tables.stub_at(self.no, lsn)? {
                let usual = self.tables.usual_prev(self.no, row.number, seq)?;
                let unusual = self.totals.unusual_prevs.get(&lsn).copied();
                (unusual.unwrap_or(usual), stub.key.hash)
            } else {
                let (header, hash) = self.tables.header_at(self.no, lsn)?;
                (header.prev(), hash)
            };
            chain.entries += 1;
            if self.stats.floor.is_some() {
                chain.all.insert((seq, hash));
            }
            chain.forked |= last == Some(seq);
            last = Some(seq);
            if let Some(prev) = prev
                && tips_found.remove(&prev).is_none()
            {
                linked_early.insert(prev);
            }
            if !linked_early.contains(&hash) {
                tips_found.insert(hash, seq);
            }
        }
        chain.tips_found = tips_found
            .into_iter()
            .map(|(hash, seq)| (seq, hash))
            .collect();
        Ok(chain)
    }

    fn check_frontier(&mut self, authors: &[AuthorTips]) -> Result<()> {
        let leaves: Vec<Leaf> = authors.iter().map(Leaf::of).collect();
        let expected = rows_of(self.no, &leaves);
        self.compare_rows(&self.tables.frontier, expected.len() as u64)?;
        for (key, row) in &expected {
            let stored = self.tables.frontier.get(key)?;
            if stored.is_none_or(|stored| stored.value() != row.as_slice()) {
                self.inconsistent(format!("a branch of the frontier at depth {}", key[4]));
            }
        }
        Ok(())
    }
}
