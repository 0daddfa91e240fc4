//! A table for reading that may be opened at its first use.
//!
//! Most reads touch a few of the store's tables, and opening all of them would cost more than the read.

use std::{
    borrow::Borrow,
    ops::Bound,
    sync::{Arc, OnceLock},
};

use redb::{
    AccessGuard, Cursor, Key, KeyRange, Range, ReadOnlyTable, ReadTransaction, ReadableTable,
    ReadableTableMetadata, Result, StorageError, TableDefinition, TableError, TableStats, Value,
};

pub(crate) enum ReadTable<K: Key + 'static, V: Value + 'static> {
    Open(ReadOnlyTable<K, V>),
    Lazy {
        txn: Arc<ReadTransaction>,
        definition: TableDefinition<'static, K, V>,
        opened: OnceLock<Box<ReadOnlyTable<K, V>>>,
    },
}

impl<K: Key + 'static, V: Value + 'static> ReadTable<K, V> {
    pub(super) fn lazy(
        txn: &Arc<ReadTransaction>,
        definition: TableDefinition<'static, K, V>,
    ) -> Self {
        Self::Lazy {
            txn: Arc::clone(txn),
            definition,
            opened: OnceLock::new(),
        }
    }

    pub(crate) fn opened(&self) -> Result<&ReadOnlyTable<K, V>> {
        match self {
            Self::Open(table) => Ok(table),
            Self::Lazy {
                txn,
                definition,
                opened,
            } => {
                if let Some(table) = opened.get() {
                    return Ok(table);
                }
                let table = txn.open_table(*definition).map_err(storage_error)?;
                Ok(opened.get_or_init(|| Box::new(table)))
            }
        }
    }
}

/// Every table was there, with its types, when the store was opened.
fn storage_error(error: TableError) -> StorageError {
    match error {
        TableError::Storage(error) => error,
        other => StorageError::Corrupted(other.to_string()),
    }
}

impl<K: Key + 'static, V: Value + 'static> ReadableTableMetadata for ReadTable<K, V> {
    fn stats(&self) -> Result<TableStats> {
        self.opened()?.stats()
    }

    fn len(&self) -> Result<u64> {
        self.opened()?.len()
    }
}

impl<K: Key + 'static, V: Value + 'static> ReadableTable<K, V> for ReadTable<K, V> {
    fn get<'a>(&self, key: impl Borrow<K::SelfType<'a>>) -> Result<Option<AccessGuard<'_, V>>> {
        self.opened()?.get(key)
    }

    fn range(&self, range: impl KeyRange<K>) -> Result<Range<'_, K, V>> {
        self.opened()?.range(range)
    }

    fn first(&self) -> Result<Option<(AccessGuard<'_, K>, AccessGuard<'_, V>)>> {
        self.opened()?.first()
    }

    fn last(&self) -> Result<Option<(AccessGuard<'_, K>, AccessGuard<'_, V>)>> {
        self.opened()?.last()
    }

    fn lower_bound<'a>(
        &self,
        bound: Bound<impl Borrow<K::SelfType<'a>>>,
    ) -> Result<Cursor<'_, K, V>> {
        self.opened()?.lower_bound(bound)
    }

    fn upper_bound<'a>(
        &self,
        bound: Bound<impl Borrow<K::SelfType<'a>>>,
    ) -> Result<Cursor<'_, K, V>> {
        self.opened()?.upper_bound(bound)
    }
}
