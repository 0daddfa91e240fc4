//! Checks that each entry parses, is authentic and appears in every index.

use std::cell::Cell;

use osier_core::{Entry, KeyCache, SignedEntry, Verified, authenticate};
use osier_view::{Lsn, View};

use super::{ADVICE_LOST, TopicCheck};
use crate::{
    error::{Cause, Result, StoreFault},
    index::{author::Author, hole},
    log,
    offload::{storage::OffloadFault, stub::is_stub},
    schema::{key, table::Scan},
    value::{ValueKey, claim_key},
};

/// Entries authenticated together. Each batch costs one signature per author; hash links cover the
/// rest.
const VERIFY_BATCH: usize = 4096;

impl TopicCheck<'_> {
    pub(super) fn check_log(&mut self) -> Result<()> {
        let tables = self.tables;
        let mut keys = KeyCache::new();
        let mut batch = Vec::new();
        for row in tables.log.scan(key::prefix(self.no))? {
            let (key, row) = row?;
            let lsn = key::fields(key.value())?;
            if let Some(signed) = self.read_row(lsn, row.value())? {
                self.check_indexes(lsn, &signed.clone().trust_stored())?;
                batch.push(signed);
            }
            if batch.len() >= VERIFY_BATCH {
                self.verify(std::mem::take(&mut batch), &mut keys)?;
            }
        }
        self.verify(batch, &mut keys)
    }

    fn read_row(&mut self, lsn: Lsn, row: &[u8]) -> Result<Option<SignedEntry>> {
        self.totals.entries += 1;
        let tables = self.tables;
        let no = self.no;
        let external = Cell::new(0);
        let wire = if is_stub(row) {
            tables.entry_at(no, lsn)
        } else {
            log::decode(row, &|item| {
                external.set(external.get() + 1);
                log::read_body(&tables.body, &key::body(no, lsn, item))
            })
        };
        // An outage says nothing about the entry.
        if let Err(outage @ Cause::Fault(StoreFault::Bucket(OffloadFault::Unavailable(_)))) = wire {
            return Err(outage);
        }
        self.totals.body_rows += external.get();
        let parsed = wire
            .map_err(|cause| cause.into_fault().to_string())
            .and_then(|wire| SignedEntry::parse(wire).map_err(|error| error.to_string()));
        match parsed {
            Ok(signed) => Ok(Some(signed)),
            Err(why) => {
                self.add_finding(
                    ADVICE_LOST,
                    format!("the entry at {} is damaged: {why}", lsn.get()),
                );
                Ok(None)
            }
        }
    }

    fn check_indexes(&mut self, lsn: Lsn, entry: &Verified<Entry>) -> Result<()> {
        let tables = self.tables;
        let no = self.no;
        let header = entry.header();
        let hash = entry.hash();
        self.totals.set.insert(&hash);
        let author = Author::load(tables, no, &header.author())?;
        let order = key::order(no, &entry.order_key());
        let chain = key::chain(no, author.row.number, header.seq().get(), lsn);
        let by_hash = key::by_hash(no, &hash, lsn);
        let present = [
            ("author", !author.new),
            ("by_hash", tables.by_hash.contains(&by_hash)?),
            ("order", tables.order.contains(&order)?),
            ("chain", tables.chain.contains(&chain)?),
        ];
        for (table, _) in present.into_iter().filter(|(_, present)| !present) {
            self.inconsistent(format!("{hash:?} is missing in {table}"));
        }
        self.check_value(lsn, entry)?;
        if header.topic() != self.topic {
            self.add_finding(ADVICE_LOST, format!("{hash:?} belongs to another topic"));
        }
        if lsn > self.stats.last || lsn == Lsn::START {
            self.inconsistent(format!("{hash:?} is at {}, outside the log", lsn.get()));
        }
        if Some(key::clamp(&entry.order_key())) < self.stats.floor
            && header.kind() != osier_core::Kind::MODERATION
            && !author.has_tip(&tables.tip, (header.seq(), hash))?
            && !tables
                .control
                .contains(&key::control(no, header.seq(), &hash))?
        {
            self.inconsistent(format!("{hash:?} is below the floor but was not pruned"));
        }
        if tables.stub_at(no, lsn)?.is_some()
            && header.prev() != tables.usual_prev(no, author.row.number, header.seq())?
        {
            self.totals.unusual_prevs.insert(lsn, header.prev());
        }
        for link in hole::links(header) {
            if tables.find(no, &link)?.is_none() {
                self.totals.missing.add(link, lsn, header);
            }
        }
        Ok(())
    }

    fn check_value(&mut self, lsn: Lsn, entry: &Entry) -> Result<()> {
        let tables = self.tables;
        if ValueKey::of(entry).is_none() {
            return Ok(());
        }
        if tables.is_indexed(self.no, lsn, entry)? {
            self.totals.values += 1;
            self.totals.claims += u64::from(claim_key(self.no, lsn, entry).is_some());
            return self.check_erased(lsn, entry);
        }
        let is_unsearched = |(after, last)| after < lsn && lsn <= last;
        if !tables.unindexed(self.no)?.is_some_and(is_unsearched) {
            self.inconsistent(format!("{:?} is missing in value", entry.hash()));
        }
        Ok(())
    }

    /// An entry is authentic if its signature verifies or a stored entry of its author links to it.
    fn verify(&mut self, batch: Vec<SignedEntry>, keys: &mut KeyCache) -> Result<()> {
        self.report.entries += batch.len() as u64;
        for waiting in authenticate(batch, keys, &|_, _| false).waiting {
            let author = waiting.claimed_author();
            let hash = waiting.hash();
            // A cache may lack the successor. Damage would also have changed the indexed hash.
            if !self.view.links(&author, &hash).map_err(Cause::invalid)?
                && !self.tables.is_cache(self.no)?
            {
                self.add_finding(ADVICE_LOST, format!("{hash:?} has no valid signature"));
            }
        }
        (self.progress)(self.report.entries, self.total);
        Ok(())
    }
}
