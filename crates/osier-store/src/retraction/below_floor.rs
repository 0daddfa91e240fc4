//! Finds the retractions that a replay node would skip although it keeps their targets (`SES-209`).

use std::collections::BTreeSet;

use osier_core::{EntryHash, NodeId, OrderKey, Timestamp};
use osier_session::Lsn;

use crate::{
    error::Result,
    schema::{ReadTables, key, key::TopicNo, table::Scan},
};

impl ReadTables {
    /// See [`osier_session::View::retractions_below`].
    pub(crate) fn retractions_below(
        &self,
        no: TopicNo,
        floor: &OrderKey,
        tips: &[EntryHash],
    ) -> Result<Vec<EntryHash>> {
        let mut records = Vec::new();
        if !self.has_retractions(no)? {
            return Ok(records);
        }
        // Two scans cost less than a lookup for each row of either table.
        let mut kept: BTreeSet<EntryHash> = tips.iter().copied().collect();
        for row in self.order.keys(key::between((no, floor.time), no))? {
            let (_, hash): (Timestamp, EntryHash) = row?;
            kept.insert(hash);
        }
        // One record of each signer is enough, and those of one target and signer are adjacent.
        let mut taken = None;
        for row in self.retraction.keys(key::prefix(no))? {
            let (target, signer, lsn): (EntryHash, NodeId, Lsn) = row?;
            let is_needed = kept.contains(&target) && taken != Some((target, signer));
            if !is_needed || !self.log.contains(&key::log(no, lsn))? {
                continue;
            }
            let record = self.order_key_at(no, lsn)?;
            if record < *floor && self.may_retract(no, signer, &target)? {
                records.push(record.hash);
                taken = Some((target, signer));
            }
        }
        Ok(records)
    }

    fn may_retract(&self, no: TopicNo, signer: NodeId, target: &EntryHash) -> Result<bool> {
        let Some(lsn) = self.find(no, target)? else {
            return Ok(false);
        };
        // The session must not need the bucket for this. The client judges each record anyway.
        if let Some(stub) = self.stub_at(no, lsn)? {
            return Ok(!stub.gone.is_empty());
        }
        let (header, _) = self.header_at(no, lsn)?;
        self.is_retracted_by(no, &[signer], &header)
    }
}
