//! The on-disk implementation of [`Effects`] (`NOS-27`, `NOS-247`).

use osier_nostr::{
    Address, Effect, Effects, Event, EventId, PublicKey, Seconds,
    moderation::{Verb, subjects_of},
    nip::nip01::Version,
};
use redb::{
    ReadTransaction, ReadableTable, ReadableTableMetadata, StorageError, TableDefinition,
    WriteTransaction,
};

use crate::{
    erase::request,
    layout::{key, row},
    moderation,
    schema::{self, TableSet, Tables, Transaction},
};

impl<T: Transaction> Effects for TableSet<T> {
    type Error = StorageError;

    fn newest(&self, address: &Address) -> Result<Option<Version>, StorageError> {
        let row = self.newest.get(&key::address(address))?;
        Ok(row.map(|row| row::decode_version(row.value())))
    }

    fn deletes_event(&self, id: &EventId, by: &PublicKey) -> Result<bool, StorageError> {
        // Many relays have no deletions, and hashing the key is the main cost.
        if self.deleted.is_empty()? {
            return Ok(false);
        }
        Ok(self.deleted.get(&key::deletion(id, by))?.is_some())
    }

    fn address_deleted_until(&self, address: &Address) -> Result<Option<Seconds>, StorageError> {
        let row = self.deleted_address.get(&key::address(address))?;
        Ok(row.map(|row| row::decode_until(*row.value())))
    }

    fn vanished_until(&self, pubkey: &PublicKey) -> Result<Option<Seconds>, StorageError> {
        let row = self.vanished.get(pubkey.as_bytes())?;
        Ok(row.map(|row| row::decode_until(*row.value())))
    }

    fn removes(&self, event: &Event) -> Result<bool, StorageError> {
        if !self.history.is_empty()? {
            for subject in subjects_of(event) {
                if self.rule(subject)? == Some(Verb::Remove) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

/// Stores an effect, overwriting the weaker one that it supersedes.
pub(crate) fn insert(tables: &mut Tables<'_>, effect: &Effect) -> Result<(), StorageError> {
    match effect {
        Effect::Replaces { address, version } => {
            let row = row::encode_version(version);
            tables.newest.insert(&key::address(address), &row)?;
        }
        Effect::DeletesEvent { id, by } => {
            tables.deleted.insert(&key::deletion(id, by), ())?;
        }
        Effect::DeletesAddress { address, until } => {
            let key = key::address(address);
            let row = until.get().to_be_bytes();
            tables.deleted_address.insert(&key, &row)?;
        }
        Effect::Vanishes { pubkey, until } => {
            let row = until.get().to_be_bytes();
            tables.vanished.insert(pubkey.as_bytes(), &row)?;
        }
    }
    Ok(())
}

/// Removes exactly this version or cutoff, if it is the stored one.
pub(crate) fn remove_timed(tables: &mut Tables<'_>, effect: &Effect) -> Result<(), StorageError> {
    match effect {
        Effect::Replaces { address, version } if tables.newest(address)? == Some(*version) => {
            tables.newest.remove(&key::address(address))?;
        }
        Effect::DeletesAddress { address, until }
            if tables.address_deleted_until(address)? == Some(*until) =>
        {
            tables.deleted_address.remove(&key::address(address))?;
        }
        Effect::Vanishes { pubkey, until } if tables.vanished_until(pubkey)? == Some(*until) => {
            tables.vanished.remove(pubkey.as_bytes())?;
        }
        _ => {}
    }
    Ok(())
}

/// Removes all versions and cutoffs later than `last`.
pub(crate) fn remove_after(tables: &mut Tables<'_>, last: Seconds) -> Result<(), StorageError> {
    let keep_version = |row: &[u8; 40]| row::decode_version(row).created_at <= last;
    let keep_cutoff = |row: &[u8; 8]| row::decode_until(*row) <= last;
    tables.newest.retain(|_, row| keep_version(row))?;
    tables.deleted_address.retain(|_, row| keep_cutoff(row))?;
    tables.vanished.retain(|_, row| keep_cutoff(row))
}

/// Copies all effects and moderation records to another database and returns the number of rows.
pub(crate) fn copy(from: &ReadTransaction, to: &WriteTransaction) -> Result<u64, redb::Error> {
    Ok(copy_table(from, to, schema::newest)?
        + copy_table(from, to, schema::deleted)?
        + copy_table(from, to, schema::deleted_address)?
        + copy_table(from, to, schema::vanished)?
        + copy_table(from, to, request::HONOURED)?
        + copy_table(from, to, schema::history)?
        + copy_table(from, to, moderation::table::LOG)?)
}

fn copy_table<K: redb::Key + 'static, V: redb::Value + 'static>(
    from: &ReadTransaction,
    to: &WriteTransaction,
    table: TableDefinition<'static, K, V>,
) -> Result<u64, redb::Error> {
    let Some(source) = schema::open_if_exists(from, table)? else {
        return Ok(0);
    };
    let mut target = to.open_table(table)?;
    for row in source.iter()? {
        let (key, value) = row?;
        target.insert(key.value(), value.value())?;
    }
    Ok(source.len()?)
}
