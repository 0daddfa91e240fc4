//! Identifies a file as a store of a supported version (`STO-7`).
//!
//! | format | meaning |
//! | --- | --- |
//! | 1 | The file is self-contained. |
//! | 2 | No release has written it, and it is refused. |
//! | 3 | Format 1 with a write-ahead log in use. Releases without one refuse it (`STO-216`). |
//! | 4 | The file may have stubs (`TIE-201`), with or without a write-ahead log. |
//! | 5 | Format 4 that may have closed spaces, which an earlier release would not guard (`CLO-12`). |
//! | 6 | Format 5 that may have upgraded spaces, and cuts that are not plain (`ROS-21`). |
//!
//! Any other migration must first copy the file.

use osier_core::StoreId;
use redb::{
    Database, ReadTransaction, ReadableDatabase, ReadableTable, TableError, WriteTransaction,
};

use crate::{
    error::{Cause, Result, StoreFault, ensure},
    log::missing_text,
    schema,
    schema::{
        Blob, ReadTables, Tables, codec,
        codec::{Field, Row},
    },
    store::transact,
    wal::record::Position,
};

const SELF_CONTAINED: u32 = 1;
const UNRELEASED: u32 = 2;
const WITH_WAL: u32 = 3;
pub(crate) const WITH_STUBS: u32 = 4;
pub(crate) const WITH_CLOSED_SPACES: u32 = 5;
pub(crate) const WITH_SPANS: u32 = 6;
/// The newest format of a store.
pub const VERSION: u32 = WITH_SPANS;

// Rows of `meta` (`STO-2`).
const MAGIC: (&str, &[u8]) = ("magic", b"osier store");
pub(crate) const FORMAT: &str = "format";
const STORE_ID: &str = "store id";
const WAL: &str = "wal";

/// Turns an empty database into a store, and leaves any other unchanged.
pub(crate) fn init(db: &Database, id: StoreId) -> Result<()> {
    if db.begin_read()?.list_tables()?.next().is_some() {
        return Ok(());
    }
    transact(db, |txn| {
        let mut tables = Tables::open(txn)?;
        missing_text::mark_listed(&mut tables)?;
        let meta = &mut tables.meta;
        meta.insert(MAGIC.0, MAGIC.1)?;
        meta.insert(FORMAT, SELF_CONTAINED.to_be_bytes().as_slice())?;
        meta.insert(STORE_ID, id.as_bytes().as_slice())?;
        Ok(())
    })
}

/// Checks the magic and version, and returns the store's id.
pub(crate) fn check(db: &Database) -> Result<StoreId> {
    let meta = match db.begin_read()?.open_table(schema::meta) {
        Err(TableError::TableDoesNotExist(_) | TableError::TableTypeMismatch(_)) => {
            return Err(foreign("another database"));
        }
        meta => meta?,
    };
    if meta.get(MAGIC.0)?.is_none_or(|row| row.value() != MAGIC.1) {
        return Err(foreign("another database"));
    }
    let found = read(&meta, FORMAT)?;
    match found {
        SELF_CONTAINED => ensure(meta.get(WAL)?.is_none(), FORMAT)?,
        WITH_WAL => ensure(meta.get(WAL)?.is_some(), FORMAT)?,
        WITH_STUBS | WITH_CLOSED_SPACES | WITH_SPANS => {}
        // Its write-ahead log has another block size and payload, so replay would misread it.
        UNRELEASED => return Err(StoreFault::Unreleased(found).into()),
        0 => return Err(Cause::Damaged(FORMAT)),
        _ => {
            return Err(StoreFault::Newer {
                found,
                known: VERSION,
            }
            .into());
        }
    }
    read(&meta, STORE_ID).map(StoreId::from_bytes)
}

/// Where the write-ahead log continues this state, if one is in use.
pub(crate) fn wal_position(txn: &ReadTransaction) -> Result<Option<Position>> {
    let meta = txn.open_table(schema::meta)?;
    let row = meta.get(WAL)?;
    row.map(|row| Position::decode(row.value())).transpose()
}

/// Sets or removes the position. The format changes in the same transaction, so a release without
/// a write-ahead log can never open a store that needs one.
pub(crate) fn set_wal_position(txn: &WriteTransaction, at: Option<Position>) -> Result<()> {
    let mut meta = txn.open_table(schema::meta)?;
    let found: u32 = read(&meta, FORMAT)?;
    let version = if found >= WITH_STUBS {
        found
    } else if at.is_some() {
        WITH_WAL
    } else {
        SELF_CONTAINED
    };
    meta.insert(FORMAT, version.to_be_bytes().as_slice())?;
    match at {
        Some(at) => meta.insert(WAL, at.encode().as_slice())?,
        None => meta.remove(WAL)?,
    };
    Ok(())
}

/// Raises the format, unless it is that high already.
pub(crate) fn raise(tables: &mut Tables<'_>, version: u32) -> Result<()> {
    if read::<u32>(&tables.meta, FORMAT)? < version {
        tables
            .meta
            .insert(FORMAT, version.to_be_bytes().as_slice())?;
    }
    Ok(())
}

fn read<T: Field>(meta: &impl ReadableTable<&'static str, Blob>, name: &'static str) -> Result<T> {
    codec::decode(name, meta.get(name)?.ok_or(Cause::Damaged(name))?.value())
}

/// Tables can be added without a new version, so older files may lack some.
pub(crate) fn create_missing_tables(db: &Database) -> Result<()> {
    match ReadTables::open(&db.begin_read()?) {
        Err(TableError::TableDoesNotExist(_)) => transact(db, |txn| Ok(schema::create_all(txn)?)),
        opened => Ok(opened.map(drop)?),
    }
}

pub(crate) fn foreign(what: &str) -> Cause {
    StoreFault::NotAStore(what.to_owned()).into()
}
