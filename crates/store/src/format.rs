//! Identifies a file as a store of a supported version (`STO-7`).
//!
//! There is one version so far. A migration to another must first copy the file.

use osier_proto::StoreId;
use redb::{Database, ReadOnlyTable, ReadableDatabase, TableError};

use crate::{
    codec,
    codec::Field,
    error::{Cause, Result, StoreFault, ensure},
    schema,
    schema::{Blob, ReadTables, Tables},
    store::transact,
};

pub(crate) const VERSION: u32 = 1;

// Rows of `meta` (`STO-2`).
const MAGIC: (&str, &[u8]) = ("magic", b"osier store");
pub(crate) const FORMAT: &str = "format";
const STORE_ID: &str = "store id";

/// Turns an empty database into a store, and leaves any other unchanged.
pub(crate) fn init(db: &Database, id: StoreId) -> Result<()> {
    if db.begin_read()?.list_tables()?.next().is_some() {
        return Ok(());
    }
    transact(db, |txn| {
        let meta = &mut Tables::open(txn)?.meta;
        meta.insert(MAGIC.0, MAGIC.1)?;
        meta.insert(FORMAT, VERSION.to_be_bytes().as_slice())?;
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
    let (found, known) = (read(&meta, FORMAT)?, VERSION);
    if found > known {
        return Err(StoreFault::Newer { found, known }.into());
    }
    ensure(found == known, FORMAT)?;
    read(&meta, STORE_ID).map(StoreId::from_bytes)
}

fn read<T: Field>(meta: &ReadOnlyTable<&str, Blob>, name: &'static str) -> Result<T> {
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
