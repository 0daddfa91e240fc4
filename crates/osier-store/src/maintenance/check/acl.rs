//! Checks that a granted topic's log contains only permitted entries (`ENT-40`).

use std::collections::BTreeMap;

use osier_core::NodeId;

use super::TopicCheck;
use crate::{
    acl,
    acl::{access, access::AccessRow, quarantine, walk::Walk},
    error::Result,
    schema::row::HeadRow,
    topic::control,
};

impl TopicCheck<'_> {
    pub(super) fn check_acl(&mut self) -> Result<()> {
        let no = self.no;
        let tables = self.tables;
        let total = quarantine::usage(tables, no, &quarantine::TOTAL)?;
        self.compare_rows(&tables.waiting, total.entries.into())?;
        let Some(owner) = acl::owner(tables, no)? else {
            return self.compare_rows(&tables.writer, 0);
        };
        // The engine compares the rows of a closed topic with the roster whenever it opens the topic.
        if owner != NodeId::NOBODY {
            self.check_access_rows()?;
        }
        for (author, head) in tables.heads(no)? {
            match access::read(tables, no, &author)? {
                _ if author == owner || tables.is_cache(no)? => {}
                None => self.inconsistent(format!("{} has entries and no grant", author.short())),
                // A replay node may have pruned the links that this check follows.
                Some(row) if self.stats.floor.is_none() => {
                    self.check_revoked(author, &head, &row)?;
                }
                Some(_) => {}
            }
        }
        Ok(())
    }

    /// Compares the rows with the control records.
    fn check_access_rows(&mut self) -> Result<()> {
        let no = self.no;
        let tables = self.tables;
        // Records are in chain order, so each node's latest one wins.
        let mut latest = BTreeMap::new();
        latest.extend(control::rows(tables, no)?.iter().filter_map(access::parse));
        self.compare_rows(&tables.writer, latest.len() as u64)?;
        for (node, expected) in &latest {
            let stored = access::read(tables, no, node)?;
            self.compare(
                &format!("write access of {}", node.short()),
                stored.map(|row| (row.record, row.revoked.is_none())),
                Some((expected.record, expected.revoked.is_none())),
            );
        }
        Ok(())
    }

    fn check_revoked(&mut self, author: NodeId, head: &HeadRow, row: &AccessRow) -> Result<()> {
        let no = self.no;
        let tables = self.tables;
        let Some(stored) = Walk::read(tables, no, &author, row)? else {
            return Ok(());
        };
        let mut walk = stored.restarted();
        let on_chain = walk.follow(tables, no, author, &[])?;
        self.compare(
            &format!("revocation point of {}", author.short()),
            &stored,
            &walk,
        );
        for row in tables.chain(no, head.number, 0..=u64::MAX)? {
            let (seq, lsn) = row?;
            let hash = tables.hash_at(no, lsn)?;
            if !on_chain.contains(&hash) && !walk.tolerates(seq, hash, 0) {
                self.inconsistent(format!("{hash:?} is revoked but still stored"));
            }
        }
        Ok(())
    }
}
