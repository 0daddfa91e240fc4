//! Granted topics: nothing in the log that does not count, from the owner's words.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Control, EntryHash, Leave, NodeId, RevocationPoint};
use osier_proto::Lsn;

use super::{ADVICE_INDEX, TopicCheck, count};
use crate::{
    control,
    error::Cause,
    key,
    lookup::{hash_at, header_at, lsn_of},
    quarantine,
    row::HeadRow,
    writer,
};

/// The last word on a node.
type Last = ((u64, EntryHash), Leave);

impl TopicCheck<'_> {
    /// `ENT-40`.
    pub(super) fn check_writers(&mut self) -> Result<(), Cause> {
        let tables = self.tables;
        let owner = writer::owner(&tables.topic, self.no)?;
        let Some(owner) = owner else {
            let rows = count(&tables.writer, self.no)? + count(&tables.waiting, self.no)?;
            self.compare("rows of a granted topic", &rows, &0);
            return Ok(());
        };
        let words = self.last_words()?;
        self.compare(
            "rows of writer",
            &count(&tables.writer, self.no)?,
            &(words.len() as u64),
        );
        for (node, (record, leave)) in &words {
            let kept = writer::read(&tables.writer, self.no, node)?;
            let granted = kept.map(|kept| (kept.record, kept.revoked.is_none()));
            let expected = Some((*record, *leave == Leave::All));
            self.compare(
                &format!("the last word on {}", node.short()),
                &granted,
                &expected,
            );
        }
        let from = key::node(self.no, &NodeId::NOBODY);
        let to = key::node(self.no, &NodeId::from_bytes([0xff; 32]));
        for row in tables.head.range::<&[u8; 36]>(&from..=&to)? {
            let (key, row) = row?;
            let author = key::node_of(key.value());
            let row = HeadRow::decode(row.value())?;
            match words.get(&author).map(|(_, leave)| *leave) {
                _ if author == owner => {}
                Some(Leave::All) => {}
                Some(Leave::UpTo(last)) => {
                    self.check_cut(&author, &row, RevocationPoint::new(last))?;
                }
                None => {
                    let who = author.short();
                    self.add_finding(ADVICE_INDEX, format!("{who} has entries and no grant"));
                }
            }
        }
        self.check_waiting()
    }

    fn last_words(&self) -> Result<BTreeMap<NodeId, Last>, Cause> {
        let mut words: BTreeMap<NodeId, Last> = BTreeMap::new();
        // In order of seq and hash: the later replaces the earlier.
        for row in control::rows(&self.tables.control, self.no)? {
            let said = Control::parse(&row.bytes).ok();
            if let Some((node, leave)) = said.and_then(|control| control.leave()) {
                words.insert(node, ((row.seq.get(), row.hash), leave));
            }
        }
        Ok(words)
    }

    fn check_cut(
        &mut self,
        author: &NodeId,
        row: &HeadRow,
        mut revoked: RevocationPoint,
    ) -> Result<(), Cause> {
        let tables = self.tables;
        let mut part = BTreeSet::new();
        loop {
            let (_, hash) = revoked.next();
            let Some(lsn) = lsn_of(&tables.by_hash, &tables.log, self.no, &hash)? else {
                break;
            };
            let (header, hash) = header_at(&tables.log, self.no, lsn)?;
            if !revoked.follow(*author, hash, &header) {
                break;
            }
            part.insert(hash);
        }
        let who = author.short();
        let kept = writer::read(&tables.writer, self.no, author)?.and_then(|kept| kept.revoked);
        if self.stats.floor.is_none() {
            self.compare(&format!("what is left to {who}"), &kept, &Some(revoked));
        }
        let from = key::chain(self.no, row.number, revoked.next().0, Lsn::START);
        let to = key::chain(self.no, row.number, u64::MAX, Lsn::new(u64::MAX));
        for key in tables.chain.range::<&[u8; 24]>(&from..=&to)? {
            let (_, lsn) = key::seq_lsn_of_chain(key?.0.value());
            let hash = hash_at(&tables.log, self.no, lsn)?;
            // A ring may have dropped what leads from the end of the chain to this.
            if self.stats.floor.is_none() && !part.contains(&hash) {
                self.add_finding(ADVICE_INDEX, format!("{hash:?} is cut off and still held"));
            }
        }
        Ok(())
    }

    fn check_waiting(&mut self) -> Result<(), Cause> {
        let tables = self.tables;
        let all = quarantine::share(&tables.waiting_share, self.no, &NodeId::NOBODY)?;
        let rows = count(&tables.waiting, self.no)?;
        self.compare("rows of waiting", &u64::from(all.entries), &rows);
        Ok(())
    }
}
