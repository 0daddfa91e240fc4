//! Compares the hole tables with the log's unresolved links.

use std::collections::BTreeMap;

use osier_core::{EntryHash, NodeId};

use super::TopicCheck;
use crate::{
    error::Result,
    index::hole,
    schema::{codec::Row, key, row::HoleRow, table::Scan},
};

impl TopicCheck<'_> {
    pub(super) fn check_holes(&mut self) -> Result<()> {
        let mut missing = std::mem::take(&mut self.totals.missing).0;
        let stored: Vec<(EntryHash, _)> = self
            .tables
            .hole
            .rows(self.no, |hash, row| Ok((hash, HoleRow::decode(row)?)))?;
        let mut holes = 0;
        for (hash, row) in &stored {
            holes += u64::from(!row.boundary);
            let mut referrers = missing.remove(hash).unwrap_or_default();
            referrers.retain(|referrer| referrer.lsn >= row.since);
            let refs = referrers.len() as u64;
            self.compare(&format!("referrers of {hash:?}"), row.refs, refs);
            let awaited = self.awaited(*hash)?;
            let expected = hole::prev_links(&referrers);
            self.compare(&format!("authors who await {hash:?}"), &awaited, &expected);
        }
        self.compare("holes", self.stats.holes, holes);
        self.compare("rows of hole", self.stats.hole_rows, stored.len() as u64);
        // On a replay node, links to pruned entries are not holes.
        if self.stats.floor.is_none() {
            for hash in missing.keys() {
                self.inconsistent(format!("{hash:?} is missing but not recorded as a hole"));
            }
        }
        Ok(())
    }

    fn awaited(&self, hash: EntryHash) -> Result<BTreeMap<NodeId, u64>> {
        let mut authors = BTreeMap::new();
        for row in self.tables.awaited.scan(key::prefix((self.no, hash)))? {
            let (key, count) = row?;
            let (_, author): (EntryHash, _) = key::fields(key.value())?;
            authors.insert(author, u64::from_be_bytes(*count.value()));
        }
        Ok(authors)
    }
}
