//! Range operations on tables with fixed-width keys.

use std::ops::{Bound, RangeBounds, RangeInclusive};

use redb::{CursorError, ReadableTable, Table, Value};

use crate::{
    error::Result,
    schema::{
        Fixed,
        codec::{Field, Row},
        key,
        key::TopicNo,
    },
};

/// A table open for reading or writing. Build ranges with [`crate::schema::key::prefix`].
pub(crate) trait Scan<const N: usize, V: Value + 'static>:
    ReadableTable<Fixed<N>, V>
{
    fn scan(&self, keys: impl RangeBounds<[u8; N]>) -> Result<redb::Range<'_, Fixed<N>, V>> {
        Ok(self.range((keys.start_bound(), keys.end_bound()))?)
    }

    /// Iterates over decoded keys, without their topic number.
    fn keys<K: Field>(
        &self,
        keys: impl RangeBounds<[u8; N]>,
    ) -> Result<impl DoubleEndedIterator<Item = Result<K>>> {
        Ok(self.scan(keys)?.map(|row| key::fields(row?.0.value())))
    }

    /// Maps and collects all rows of a topic.
    fn rows<K: Field, T, C: FromIterator<T>>(
        &self,
        no: TopicNo,
        map: impl Fn(K, V::SelfType<'_>) -> Result<T>,
    ) -> Result<C> {
        self.scan(key::prefix(no))?
            .map(|row| {
                let (key, value) = row?;
                map(key::fields(key.value())?, value.value())
            })
            .collect()
    }

    fn row<R: Row>(&self, key: &[u8; N]) -> Result<Option<R>> {
        self.get(key)?
            .map(|row| R::decode(V::as_bytes(&row.value()).as_ref()))
            .transpose()
    }

    fn contains(&self, key: &[u8; N]) -> Result<bool> {
        Ok(self.get(key)?.is_some())
    }
}

impl<const N: usize, V: Value + 'static, T: ReadableTable<Fixed<N>, V>> Scan<N, V> for T {}

/// Reads a counter. A missing row is zero.
pub(crate) fn counter<const N: usize>(
    table: &impl Scan<N, Fixed<8>>,
    key: &[u8; N],
) -> Result<u64> {
    let row = table.get(key)?;
    Ok(row.map_or(0, |row| u64::from_be_bytes(*row.value())))
}

pub(crate) fn remove_range<const N: usize, V: Value + 'static>(
    table: &mut Table<'_, Fixed<N>, V>,
    keys: RangeInclusive<[u8; N]>,
) -> Result<()> {
    let (first, last) = keys.into_inner();
    Ok(table.retain_in(&first..=&last, |_, _| false)?)
}

/// Like [`remove_range`] for a few rows, with much less code for each type of table.
pub(crate) fn remove_each<const N: usize, V: Value + 'static>(
    table: &mut Table<'_, Fixed<N>, V>,
    keys: RangeInclusive<[u8; N]>,
) -> Result<()> {
    while remove_first(table, keys.clone())?.is_some() {}
    Ok(())
}

/// Returns the size of the row's value, or `None` if the range is empty.
pub(crate) fn remove_first<const N: usize, V: Value + 'static>(
    table: &mut Table<'_, Fixed<N>, V>,
    keys: RangeInclusive<[u8; N]>,
) -> Result<Option<usize>> {
    let first = table.scan(keys)?.next().transpose()?;
    let Some(key) = first.map(|(key, _)| *key.value()) else {
        return Ok(None);
    };
    let removed = table.remove(&key)?;
    Ok(removed.map(|row| V::as_bytes(&row.value()).as_ref().len()))
}

/// Inserts sorted keys and fails if one exists. Each run of adjacent keys goes through one cursor,
/// which fills pages instead of splitting them.
pub(crate) fn insert_runs<const N: usize>(
    table: &mut Table<'_, Fixed<N>, ()>,
    keys: &[[u8; N]],
) -> Result<()> {
    let mut rest = keys;
    while let Some(first) = rest.first() {
        let mut cursor = table.lower_bound_mut(Bound::Included(first))?;
        let mut done = 0;
        for key in rest {
            match cursor.insert_before(key, ()) {
                Ok(()) => done += 1,
                Err(CursorError::UnorderedKey) if done > 0 => break,
                Err(error) => return Err(error.into()),
            }
        }
        cursor.close()?;
        rest = &rest[done..];
    }
    Ok(())
}
