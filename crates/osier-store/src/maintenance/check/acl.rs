//! Checks that a granted topic's log contains only permitted entries (`ENT-40`).

use std::collections::BTreeMap;

use osier_core::{NodeId, RevocationPoint, WriteAccess};

use super::TopicCheck;
use crate::{
    acl,
    acl::{access, quarantine},
    error::Result,
    schema::row::HeadRow,
    topic::control,
};

impl TopicCheck<'_> {
    pub(super) fn check_acl(&mut self) -> Result<()> {
        let no = self.no;
        let tables = self.tables;
        let Some(owner) = acl::owner(tables, no)? else {
            self.compare_rows(&tables.writer, 0)?;
            return self.compare_rows(&tables.waiting, 0);
        };
        let revoked = if owner == NodeId::NOBODY {
            // The engine compares these rows with the roster whenever it opens the topic.
            let point = |(node, access)| match access {
                WriteAccess::All => (node, None),
                WriteAccess::UpTo(last) => (node, Some(RevocationPoint::new(last))),
            };
            access::of_roster(tables, no)?
                .into_iter()
                .map(point)
                .collect()
        } else {
            self.check_access_rows()?
        };
        for (author, head) in tables.heads(no)? {
            match revoked.get(&author).copied() {
                _ if author == owner || tables.is_cache(no)? => {}
                None => self.inconsistent(format!("{} has entries and no grant", author.short())),
                // A replay node may have pruned the links that this check follows.
                Some(Some(point)) if self.stats.floor.is_none() => {
                    self.check_revoked(author, &head, point)?;
                }
                Some(_) => {}
            }
        }
        let total = quarantine::usage(tables, no, &quarantine::TOTAL)?;
        self.compare_rows(&tables.waiting, total.entries.into())
    }

    /// Compares the rows with the control records, and returns where each revocation begins.
    fn check_access_rows(&mut self) -> Result<BTreeMap<NodeId, Option<RevocationPoint>>> {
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
        Ok(latest
            .into_iter()
            .map(|(node, row)| (node, row.revoked))
            .collect())
    }

    fn check_revoked(
        &mut self,
        author: NodeId,
        head: &HeadRow,
        mut point: RevocationPoint,
    ) -> Result<()> {
        let no = self.no;
        let tables = self.tables;
        let on_chain = acl::follow_chain(tables, no, author, &mut point, std::iter::empty())?;
        let stored = access::read(tables, no, &author)?.and_then(|row| row.revoked);
        let what = format!("revocation point of {}", author.short());
        self.compare(&what, stored, Some(point));
        for row in tables.chain(no, head.number, point.next().0..=u64::MAX)? {
            let hash = tables.hash_at(no, row?.1)?;
            if !on_chain.contains(&hash) {
                self.inconsistent(format!("{hash:?} is revoked but still stored"));
            }
        }
        Ok(())
    }
}
