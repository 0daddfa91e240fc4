//! Identifies a file as a store of a supported version (`STO-7`).
//!
//! Versions 2 and 3 are version 1 with a write-ahead log in use. Releases that would overlook the
//! log refuse them (`STO-23`). Version 4 may have such a log and stubs (`TIE-1`). Any other
//! migration must first copy the file.

use osier_session::StoreId;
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
const WITH_WAL: u32 = 3;
pub(crate) const WITH_STUBS: u32 = 4;
/// The newest format of a store.
pub const VERSION: u32 = WITH_STUBS;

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
        Err(TableError::TableDoesNotExist(_) | TableError::TableTypeMismatch { .. }) => {
            return Err(foreign("another database"));
        }
        meta => meta?,
    };
    if meta.get(MAGIC.0)?.is_none_or(|row| row.value() != MAGIC.1) {
        return Err(foreign("another database"));
    }
    let found = read(&meta, FORMAT)?;
    let known = VERSION;
    if found > known {
        return Err(StoreFault::Newer { found, known }.into());
    }
    ensure(
        found == WITH_STUBS || found > 0 && (found > SELF_CONTAINED) == meta.get(WAL)?.is_some(),
        FORMAT,
    )?;
    read(&meta, STORE_ID).map(StoreId::from_bytes)
}

/// Where the write-ahead log continues this state, and its version, if one is in use.
pub(crate) fn wal_position(txn: &ReadTransaction) -> Result<Option<(Position, u32)>> {
    let meta = txn.open_table(schema::meta)?;
    let row = meta.get(WAL)?;
    row.map(|row| Ok((Position::decode(row.value())?, read(&meta, FORMAT)?)))
        .transpose()
}

pub(crate) fn set_wal_position(txn: &WriteTransaction, at: Option<Position>) -> Result<()> {
    let mut meta = txn.open_table(schema::meta)?;
    let version = match read::<u32>(&meta, FORMAT)? {
        WITH_STUBS => WITH_STUBS,
        _ => at.map_or(SELF_CONTAINED, |_| WITH_WAL),
    };
    meta.insert(FORMAT, version.to_be_bytes().as_slice())?;
    match at {
        Some(at) => meta.insert(WAL, at.encode().as_slice())?,
        None => meta.remove(WAL)?,
    };
    Ok(())
}

fn read<T: Field>(meta: &impl ReadableTable<&'static str, Blob>, name: &'static str) -> Result<T> {
    codec::decode(name, meta.get(name)?.ok_or(Cause::Damaged(name))?.value())
}

/// Tables can be added without a new version, so older files may lack some.
pub(crate) fn create_missing_tables(db: &Database) -> Result<()> {
    match ReadTables::open(&db.begin_read()?) {
        Err(TableError::TableDoesNotExist(_)) => {
            transact(db, |txn| Ok(Tables::open(txn).map(drop)?))
        }
        opened => Ok(opened.map(drop)?),
    }
}

pub(crate) fn foreign(what: &str) -> Cause {
    StoreFault::NotAStore(what.to_owned()).into()
}
