//! Drops item bodies from the log, keeping their hashes and the reason (`STO-203`).

use std::{collections::BTreeMap, sync::atomic::Ordering};

use osier_core::{DropReason, Item, WireEntry};
use osier_view::Lsn;
use redb::WriteTransaction;

use crate::{
    error::{Result, StoreError},
    log,
    log::item::{ItemLocation, LogItems},
    maintenance::scrub::UNSCRUBBED,
    schema::{Tables, key, key::TopicNo},
    store::Store,
};

impl Store {
    /// Drops the items that `choose` returns, in one transaction, and returns how many were
    /// dropped. Missing items are skipped. Entry hashes, chains and sums do not change (`ENT-202`).
    /// On error, all or none are dropped.
    pub fn drop_items(
        &self,
        doing: &'static str,
        choose: impl FnOnce(
            &WriteTransaction,
            &LogItems<'_>,
        ) -> Result<Vec<(ItemLocation, DropReason)>, redb::Error>,
    ) -> Result<u64, StoreError> {
        let mut entries: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        let mut is_deletion = false;
        let dropped: u64 = self.write(doing, |txn| {
            for (ItemLocation { topic, lsn, item }, reason) in
                choose(txn.inner, &LogItems::of(&txn.tables))?
            {
                entries
                    .entry((topic, lsn))
                    .or_default()
                    .insert(item, reason);
                is_deletion |= matches!(reason, DropReason::Deleted | DropReason::Vanished);
            }
            if is_deletion {
                txn.tables.meta.insert(UNSCRUBBED, [].as_slice())?;
            }
            entries
                .iter()
                .map(|(&(no, lsn), reasons)| drop_from_entry(&mut txn.tables, no, lsn, reasons))
                .sum()
        })?;
        if dropped > 0 {
            self.rebuild_pages(entries.into_keys())?;
            let flag = &self.inner.scrub_flag;
            flag.fetch_or(is_deletion, Ordering::SeqCst);
        }
        Ok(dropped)
    }
}

fn drop_from_entry(
    tables: &mut Tables<'_>,
    no: TopicNo,
    lsn: Lsn,
    reasons: &BTreeMap<u16, DropReason>,
) -> Result<u64> {
    if let Some(mut stub) = tables.stub_at(no, lsn)? {
        let before = stub.gone.len();
        for (&number, &reason) in reasons {
            stub.gone.entry(number).or_insert(reason);
        }
        tables
            .log
            .insert(&key::log(no, lsn), stub.encode().as_slice())?;
        return Ok((stub.gone.len() - before) as u64);
    }
    let Some(entry) = tables.local_entry_at(no, lsn)? else {
        return Ok(0);
    };
    let entry = log::trusted(entry)?;
    let mut items = entry.items().to_vec();
    let mut dropped = 0;
    for (&number, &reason) in reasons {
        if let Some(item @ Item::Held(_)) = items.get_mut(usize::from(number)) {
            *item = item.gone(reason);
            dropped += 1;
        }
    }
    if dropped == 0 {
        return Ok(0);
    }
    let header = entry.header_bytes().clone();
    // Parsing checks that the remaining body still matches the header.
    let stripped = log::trusted(WireEntry::from_parts(header, &entry.signature(), items))?;
    assert_eq!(stripped.hash(), entry.hash(), "dropping changes no entry");
    log::rewrite(tables, no, lsn, &stripped)?;
    Ok(dropped)
}

#[cfg(test)]
mod tests {
    use osier_core::{
        Entry, StoreId,
        testing::{Chain, topic},
    };
    use osier_view::View;

    use super::*;
    use crate::{Batch, ItemReader, ItemSource};

    fn entries(store: &Store) -> Vec<WireEntry> {
        let txn = store.begin_read().unwrap();
        let number = store.topic_number(&txn, &topic()).unwrap().unwrap();
        let reader = ItemReader::open(&txn).unwrap();
        let page = reader.entries(number, Lsn::START, 100, usize::MAX).unwrap();
        page.into_iter().map(|(_, entry)| entry).collect()
    }

    fn drop_first(store: &Store, lsn: u64, reason: DropReason) -> u64 {
        let txn = store.begin_read().unwrap();
        let topic = store.topic_number(&txn, &topic()).unwrap().unwrap();
        drop(txn);
        let lsn = Lsn::new(lsn);
        let item = 0;
        let location = ItemLocation { topic, lsn, item };
        let dropped = store.drop_items("drop items of", |_, _| Ok(vec![(location, reason)]));
        dropped.unwrap()
    }

    /// STO-203: inline and external bytes are removed, nothing else changes, and receiving the
    /// entry again does not restore them.
    #[test]
    fn dropping_an_item_removes_only_its_bytes() {
        let store = Store::in_memory(StoreId::from_bytes([1; 16])).unwrap();
        let mut chain = Chain::in_topic(1, topic());
        let small = chain.next(b"small and to be gone");
        let large = chain.next(&vec![7; 40_000]);
        let mut batch = Batch::new();
        batch.extend([small.clone(), large.clone()]);
        store.commit(&batch).unwrap();
        let before = store.snapshot(topic()).unwrap();

        assert_eq!(drop_first(&store, 1, DropReason::Deleted), 1);
        assert_eq!(drop_first(&store, 2, DropReason::Expired), 1);
        assert_eq!(
            drop_first(&store, 2, DropReason::Deleted),
            0,
            "it has gone already"
        );
        assert_eq!(
            drop_first(&store, 9, DropReason::Deleted),
            0,
            "there is no such entry"
        );
        let gone = |entry: &Entry, reason| {
            let items = vec![entry.items()[0].gone(reason)];
            WireEntry::from_parts(entry.header_bytes().clone(), &entry.signature(), items)
        };
        let left = [
            gone(&small, DropReason::Deleted),
            gone(&large, DropReason::Expired),
        ];
        assert_eq!(entries(&store), left);
        let after = store.snapshot(topic()).unwrap();
        assert_eq!(after.summary(), before.summary());
        assert_eq!(after.point(), before.point());
        assert!(store.check(&mut |_, _| {}).unwrap().is_clean());

        store.commit(&batch).unwrap();
        assert_eq!(
            entries(&store),
            left,
            "it is held: what comes again changes nothing"
        );
        let txn = store.begin_read().unwrap();
        let number = store.topic_number(&txn, &topic()).unwrap().unwrap();
        let location = ItemLocation {
            topic: number,
            lsn: Lsn::new(2),
            item: 0,
        };
        assert_eq!(
            ItemReader::open(&txn).unwrap().item(location).unwrap(),
            None
        );
    }
}
