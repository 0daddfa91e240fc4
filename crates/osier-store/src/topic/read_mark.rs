//! How far this node's user has read each topic (`VAL-16`). The store does not read a mark.

use osier_core::TopicId;
use redb::ReadableTable;

use crate::{error::StoreError, schema::key, store::Store};

impl Store {
    pub fn read_mark(&self, topic: TopicId) -> Result<Option<Vec<u8>>, StoreError> {
        self.read_records("read a read mark in", |tables| {
            let no = tables.number_or_unknown(&topic)?;
            let row = tables.read_mark.get(&key::topic(no))?;
            Ok(row.map(|row| row.value().to_vec()))
        })
    }

    /// Does nothing if the topic is unknown.
    pub fn set_read_mark(&self, topic: TopicId, mark: &[u8]) -> Result<(), StoreError> {
        self.write("keep a read mark in", |txn| {
            if let Some(no) = txn.tables.number(&topic)? {
                txn.tables.read_mark.insert(&key::topic(no), mark)?;
            }
            Ok(())
        })
    }
}
