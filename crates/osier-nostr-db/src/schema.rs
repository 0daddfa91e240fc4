//! The index's tables, which share the log's file (`NOS-246`).

use osier_nostr::EventId;
use osier_store::ItemLocation;
use redb::{
    Key, ReadOnlyTable, ReadTransaction, ReadableTable, StorageError, Table, TableDefinition,
    TableError, Value, WriteTransaction,
};

use crate::layout::{
    key,
    key::FacetKey,
    row::{EVENT_BYTES, EventRow, FACET_BYTES, FacetRow, SKETCH_BYTES},
};

type Fixed<const N: usize> = &'static [u8; N];
type Bytes = &'static [u8];

pub(crate) type Tables<'txn> = TableSet<&'txn WriteTransaction>;
pub(crate) type ReadTables = TableSet<ReadTransaction>;

/// Lets read and write transactions share lookups.
pub(crate) trait Transaction {
    type Table<K: Key + 'static, V: Value + 'static>: ReadableTable<K, V>;
}

impl Transaction for ReadTransaction {
    type Table<K: Key + 'static, V: Value + 'static> = ReadOnlyTable<K, V>;
}

impl<'txn> Transaction for &'txn WriteTransaction {
    type Table<K: Key + 'static, V: Value + 'static> = Table<'txn, K, V>;
}

macro_rules! tables {
    ($($(#[$doc:meta])* $name:ident = $text:literal: $key:ty => $value:ty;)+) => {
        $(
            $(#[$doc])*
            #[expect(non_upper_case_globals, reason = "named as the field that holds it")]
            pub(crate) const $name: TableDefinition<'static, $key, $value> =
                TableDefinition::new($text);
        )+

        pub(crate) struct TableSet<T: Transaction> {
            $(pub(crate) $name: T::Table<$key, $value>,)+
        }

        impl<'txn> Tables<'txn> {
            /// Creates missing tables.
            pub(crate) fn open(txn: &'txn WriteTransaction) -> Result<Self, TableError> {
                Ok(Self { $($name: txn.open_table($name)?,)+ })
            }
        }

        impl ReadTables {
            pub(crate) fn open(txn: &ReadTransaction) -> Result<Self, TableError> {
                Ok(Self { $($name: txn.open_table($name)?,)+ })
            }
        }
    };
}

tables! {
    /// See [`crate::layout::meta`].
    meta = "nostr_meta": &'static str => Bytes;
    /// Topic number to the last indexed lsn.
    topic = "nostr_topic": Fixed<4> => Fixed<8>;
    /// Topic number and lsn to the commit and the items that were new.
    entry = "nostr_entry": Fixed<12> => Bytes;
    /// Event id to time, kind, expiration, place.
    event = "nostr_event": Fixed<32> => Fixed<EVENT_BYTES>;
    /// Event id and each additional log position.
    copy = "nostr_copy": Fixed<45> => ();
    /// Facet, inverted time and event id to kind, expiration and sketch contribution.
    facet = "nostr_facet": Fixed<56> => Fixed<FACET_BYTES>;
    /// NIP-77 set number to its version, which invalidates cached chunks.
    set = "nostr_set": Fixed<4> => Fixed<8>;
    /// Expiration and event id.
    expiry = "nostr_expiry": Fixed<40> => ();
    /// Address to its newest version, even if that is hidden.
    newest = "nostr_newest": Fixed<16> => Fixed<40>;
    /// Deletion of an event by a key.
    deleted = "nostr_deleted": Fixed<16> => ();
    /// Address to the second up to which its versions are deleted.
    deleted_address = "nostr_deleted_address": Fixed<16> => Fixed<8>;
    /// Public key to the second up to which it has vanished.
    vanished = "nostr_vanished": Fixed<32> => Fixed<8>;
    /// See [`crate::write::topic_effect::Slot`].
    topic_effect = "nostr_topic_effect": Fixed<21> => Fixed<40>;
    /// Deletion of an event by a key, to that event's time if it was seen.
    deleted_time = "nostr_deleted_time": Fixed<16> => Fixed<8>;
    /// Subject, time and position of a hidden copy that cannot be dropped yet.
    retained = "nostr_retained": Fixed<37> => ();
    /// Topic number and the id of an event to copy there.
    outbox = "nostr_outbox": Fixed<36> => ();
    /// Position of a body queued for dropping, to the reason.
    drop_queue = "nostr_doomed": Fixed<13> => Fixed<1>;
    /// Query and facet to the cached count and sketch.
    sketch = "nostr_sketch": Fixed<17> => Fixed<SKETCH_BYTES>;
    /// Subject, time and node of each moderation record that counts, to its verb.
    history = "moderation_history": Fixed<73> => u8;
}

/// Opens a table that is created on first write. Rarely used tables stay out of [`TableSet`], which
/// every commit and query opens.
pub(crate) fn open_if_exists<K: Key + 'static, V: Value + 'static>(
    txn: &ReadTransaction,
    table: TableDefinition<'static, K, V>,
) -> Result<Option<ReadOnlyTable<K, V>>, TableError> {
    match txn.open_table(table) {
        Err(TableError::TableDoesNotExist(_)) => Ok(None),
        table => table.map(Some),
    }
}

impl<T: Transaction> TableSet<T> {
    pub(crate) fn event_row(&self, id: &EventId) -> Result<Option<EventRow>, redb::Error> {
        let row = self.event.get(id.as_bytes())?;
        row.map(|row| EventRow::decode(row.value())).transpose()
    }

    /// Every log position of an indexed event, in order.
    pub(crate) fn positions(&self, id: &EventId) -> Result<Vec<ItemLocation>, redb::Error> {
        let mut positions = Vec::from_iter(self.event_row(id)?.map(|row| row.position));
        let (from, to) = key::copies(id);
        for row in self.copy.range(&from..=&to)? {
            positions.push(key::decode_copy(row?.0.value()));
        }
        Ok(positions)
    }

    /// The facet rows between two keys, inclusive.
    pub(crate) fn facet_rows(
        &self,
        (from, to): (FacetKey, FacetKey),
    ) -> Result<impl Iterator<Item = redb::Result<(FacetKey, FacetRow)>>, StorageError> {
        let rows = self.facet.range(&from..=&to)?;
        Ok(rows.map(|row| row.map(|(key, row)| (*key.value(), FacetRow::decode(row.value())))))
    }

    pub(crate) fn version_of_set(&self, number: u32) -> Result<u64, StorageError> {
        let row = self.set.get(&number.to_be_bytes())?;
        Ok(row.map_or(0, |row| u64::from_be_bytes(*row.value())))
    }
}

/// A rebuild deletes only tables with this prefix.
pub(crate) const PREFIX: &str = "nostr_";

/// The items of the NIP-77 sets. Set 0 has every ungated event.
pub(crate) const ORDER: &str = "nostr_order";
/// Their chunks.
pub(crate) const CHUNK: &str = "nostr_chunk";
