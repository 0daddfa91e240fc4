//! The tables. `specs/06-store.md` gives their keys and values byte by byte.
//!
//! | module | purpose |
//! | --- | --- |
//! | `key`, `row` | the keys and values |
//! | `codec` | the encoding of their fields |
//! | `read_table` | opens a table at its first use |
//! | `table` | helpers for ranges of rows |

pub(crate) mod codec;
pub(crate) mod key;
pub(crate) mod read_table;
pub(crate) mod row;
pub(crate) mod table;

use std::sync::Arc;

use redb::{
    Key, ReadTransaction, ReadableTable, Table, TableDefinition, TableError, Value,
    WriteTransaction,
};

use self::read_table::ReadTable;
use crate::{error::Result, offload::storage::OffloadReader};

pub(crate) type Fixed<const N: usize> = &'static [u8; N];
pub(crate) type Blob = &'static [u8];
pub(crate) type StatsValue = Fixed<157>;

pub(crate) type Tables<'txn> = TableSet<&'txn WriteTransaction>;
pub(crate) type ReadTables = TableSet<ReadTransaction>;

/// A read or write transaction, so that lookups are written once for both.
pub(crate) trait Transaction {
    type Table<K: Key + 'static, V: Value + 'static>: ReadableTable<K, V>;
}

impl Transaction for ReadTransaction {
    type Table<K: Key + 'static, V: Value + 'static> = ReadTable<K, V>;
}

impl<'txn> Transaction for &'txn WriteTransaction {
    type Table<K: Key + 'static, V: Value + 'static> = Table<'txn, K, V>;
}

macro_rules! tables {
    ($($(#[$doc:meta])* $name:ident: $key:ty => $value:ty;)+) => {
        $(
            $(#[$doc])*
            #[expect(non_upper_case_globals, reason = "named as the field that holds it")]
            pub(crate) const $name: TableDefinition<'static, $key, $value> =
                TableDefinition::new(stringify!($name));
        )+

        /// All tables of one transaction.
        pub(crate) struct TableSet<T: Transaction> {
            $(pub(crate) $name: T::Table<$key, $value>,)+
            pub(crate) offloaded: OffloadReader,
        }

        impl<'txn> Tables<'txn> {
            /// Opens all tables, creating any that are missing.
            pub(crate) fn open(txn: &'txn WriteTransaction) -> Result<Self, TableError> {
                Ok(Self { $($name: txn.open_table($name)?,)+ offloaded: OffloadReader::default() })
            }
        }

        impl ReadTables {
            /// Opens all tables, and fails if one is missing.
            pub(crate) fn open(txn: &ReadTransaction) -> Result<Self, TableError> {
                Ok(Self {
                    $($name: ReadTable::Open(txn.open_table($name)?),)+
                    offloaded: OffloadReader::default(),
                })
            }

            /// Opens each table at its first use.
            pub(crate) fn lazy(txn: &Arc<ReadTransaction>) -> Self {
                Self { $($name: ReadTable::lazy(txn, $name),)+ offloaded: OffloadReader::default() }
            }
        }

        /// Creates the missing tables one at a time. If redb panics on a damaged page while another table is open, closing
        /// that one panics too, which aborts the process.
        pub(crate) fn create_all(txn: &WriteTransaction) -> Result<(), TableError> {
            $(txn.open_table($name)?;)+
            Ok(())
        }

        /// Copies all tables and returns the number of rows.
        pub(crate) fn copy_all(
            from: &ReadTransaction,
            to: &WriteTransaction,
        ) -> Result<u64, redb::Error> {
            let mut rows = 0;
            $(rows += copy_table(from, to, $name)?;)+
            Ok(rows)
        }
    };
}

tables! {
    /// Magic, format version, store id.
    meta: &'static str => Blob;
    /// Topic id to topic number.
    topic_number: Fixed<32> => Fixed<4>;
    /// Topic number to its record.
    topic: Fixed<4> => Blob;
    /// Topic number to its totals.
    point: Fixed<4> => StatsValue;
    /// Topic and lsn to the entry.
    log: Fixed<12> => Blob;
    /// Topic, lsn and item to the bytes of an item too large for the log row.
    body: Fixed<14> => Blob;
    /// Topic, first bytes of the hash, lsn.
    by_hash: Fixed<20> => ();
    /// Topic, author number, seq, lsn.
    chain: Fixed<24> => ();
    /// Topic, time, hash.
    order: Fixed<44> => ();
    /// Topic and lower bound of a chunk of the order to count and sum.
    chunk: Fixed<44> => Fixed<36>;
    /// Topic and author to number, tips, fork.
    head: Fixed<36> => Blob;
    /// Tips beyond those in the `head` row.
    tip: Fixed<48> => ();
    /// Branches of the frontier tree.
    frontier: Fixed<37> => Blob;
    /// Topic and missing hash to its referrer count.
    hole: Fixed<36> => Fixed<17>;
    /// Topic, missing hash and author to the number of that author's `prev` links to it.
    awaited: Fixed<68> => Fixed<8>;
    /// Topic and provider to the resume token of the last session.
    token: Fixed<36> => Blob;
    /// Topic and node to rank and role.
    trust: Fixed<36> => Fixed<5>;
    /// Topic, seq and hash of a control entry to its record.
    control: Fixed<44> => Blob;
    /// Topic and node to its latest grant or revocation.
    writer: Fixed<36> => Fixed<121>;
    /// Topic and node to its cut and how far that was followed, unless the cut is plain.
    cut: Fixed<36> => Blob;
    /// Topic, author, seq and hash to a quarantined entry.
    waiting: Fixed<76> => Blob;
    /// Topic and author to quarantine usage.
    waiting_share: Fixed<36> => Fixed<13>;
    /// Topic, a hash whose retraction erases a quarantined entry, and that entry's author, seq and hash.
    waiting_target: Fixed<108> => ();
    /// A key of `waiting` whose page may have erased text.
    waiting_due: Fixed<76> => ();
    /// Topic and an author number that is free for reuse.
    spare: Fixed<8> => ();
    /// Number to id of a topic whose removal is unfinished.
    leaving: Fixed<4> => Fixed<32>;
    /// Topic and author who has forked.
    fork: Fixed<36> => ();
    /// Topic to how many authors have forked.
    fork_count: Fixed<4> => Fixed<8>;
    /// Topic to whether this node has all of it.
    completeness: Fixed<4> => Fixed<17>;
    /// Topic and node to where and when it was reached.
    known_peer: Fixed<36> => Blob;
    /// Topic to what is known of the archives' checkpoints.
    ledger: Fixed<4> => Blob;
    /// Topic, node and run to how far the run is held and given up, and when that changed.
    ledger_run: Fixed<44> => Fixed<24>;
    /// Topic that has lost entries since its ledger was written.
    loss: Fixed<4> => ();
    /// Topic and lsn to the items that arrived without their bytes.
    missing_text: Fixed<12> => Blob;
    /// Topic, target, signer and lsn of a retraction.
    retraction: Fixed<76> => ();
    /// Topic and lsn of a target whose retraction is not finished.
    retraction_due: Fixed<12> => ();
    /// Topic to the lsn up to which its retractions are listed.
    retraction_searched: Fixed<4> => Fixed<8>;
    /// Topic and lsn of an entry with moderation records.
    moderation_entry: Fixed<12> => ();
    /// Topic, subject, author, slot, seq and hash of a value to its lsn, time and whether it stands.
    value: Fixed<124> => Fixed<17>;
    /// Topic, message, the message's author according to a value's label, and the value's lsn.
    value_claim: Fixed<76> => ();
    /// Topic, time and hash of a value.
    value_order: Fixed<44> => ();
    /// Topic to the lsn up to which its moderation records and values are listed.
    records_searched: Fixed<4> => Fixed<8>;
    /// Topic to its local settings.
    settings: Fixed<4> => Blob;
    /// Topic to how far this node's user has read it.
    read_mark: Fixed<4> => Blob;
    /// Topic that is a light node's cache to where that begins.
    cache: Fixed<4> => Fixed<9>;
    /// Such a topic to what its saved screen was chosen for.
    screen: Fixed<4> => Blob;
    /// Topic, subject, time and hash to an entry of that screen.
    screen_entry: Fixed<76> => Blob;
    /// Topic whose pages in `screen_entry` may have erased text.
    screen_due: Fixed<4> => ();
    /// Topic to what its log has left out.
    omitted: Fixed<4> => Blob;
    /// Topic, seq and key of a write that is safe to repeat to its result.
    write_key: Fixed<28> => Blob;
    /// A closed space's control topic and a number to a row of its roster's journal.
    roster: Fixed<12> => Blob;
    /// That topic and a device to its member, if that has another id.
    device: Fixed<36> => Fixed<32>;
    /// That topic and a name to what this node alone knows about the space.
    space_note: Fixed<5> => Blob;
    /// The id of a topic that was left to what is kept of it.
    leftover: Fixed<32> => Blob;
    /// That id and an index to one of those entries.
    leftover_entry: Fixed<40> => Blob;
}

fn copy_table<K: Key + 'static, V: Value + 'static>(
    from: &ReadTransaction,
    to: &WriteTransaction,
    table: TableDefinition<'static, K, V>,
) -> Result<u64, redb::Error> {
    let source = match from.open_table(table) {
        Ok(source) => source,
        Err(TableError::TableDoesNotExist(_)) => return Ok(0),
        Err(error) => return Err(error.into()),
    };
    let mut target = to.open_table(table)?;
    let mut rows = 0;
    for row in source.iter()? {
        let (key, row) = row?;
        target.insert(key.value(), row.value())?;
        rows += 1;
    }
    Ok(rows)
}
