//! Finds the retractions that a replay node would skip although it keeps their targets (`SES-209`).

use std::collections::BTreeSet;

use osier_core::{EntryHash, NodeId, OrderKey, Timestamp};
use osier_view::Lsn;

use super::Authority;
use crate::{
    error::Result,
    log,
    schema::{ReadTables, key, key::TopicNo, table::Scan},
};

impl ReadTables {
    /// See [`osier_view::View::retractions_below`].
    pub(crate) fn retractions_below(
        &self,
        no: TopicNo,
        floor: &OrderKey,
        kept: &[EntryHash],
    ) -> Result<Vec<EntryHash>> {
        let mut records = Vec::new();
        if !self.has_retractions(no)? {
            return Ok(records);
        }
        let has_values = self.has_values(no)?;
        // Two scans cost less than a lookup for each row of either table.
        let mut kept: BTreeSet<EntryHash> = kept.iter().copied().collect();
        for row in self.order.keys(key::between((no, floor.time), no))? {
            let (_, hash): (Timestamp, EntryHash) = row?;
            kept.insert(hash);
        }
        let authority = Authority::of(self, no)?;
        // One record of each signer is enough, and those of one target and signer are adjacent.
        let mut judged = None;
        for row in self.retraction.keys(key::prefix(no))? {
            let (target, signer, lsn): (EntryHash, NodeId, Lsn) = row?;
            let may_matter =
                kept.contains(&target) || (has_values && self.has_claims(no, target)?);
            let is_needed = may_matter && judged != Some((target, signer));
            if !is_needed || !self.log.contains(&key::log(no, lsn))? {
                continue;
            }
            let record = self.order_key_at(no, lsn)?;
            if record >= *floor {
                continue;
            }
            judged = Some((target, signer));
            // It is set aside here. The client has it, and judges the record.
            if kept.contains(&target) && self.find(no, &target)?.is_none() {
                records.push(record.hash);
                continue;
            }
            for named in self.named_by(no, (target, signer))? {
                if kept.contains(&self.hash_at(no, named)?)
                    && self.is_removed_by(no, named, (target, signer), authority)?
                {
                    records.push(record.hash);
                    break;
                }
            }
        }
        Ok(records)
    }

    fn is_removed_by(
        &self,
        no: TopicNo,
        lsn: Lsn,
        record: (EntryHash, NodeId),
        authority: Authority,
    ) -> Result<bool> {
        // The session must not need the bucket for this. The client judges each record anyway.
        if let Some(stub) = self.stub_at(no, lsn)? {
            return Ok(!stub.gone.is_empty());
        }
        let entry = log::trusted(self.entry_at(no, lsn)?)?;
        authority.removes(self, record, &entry)
    }
}
