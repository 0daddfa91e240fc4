//! Log rows. Each contains a whole entry, unless the body is large or the row is a [`Stub`].
//!
//! ```text
//! 1   version, 1
//! 2   length of the header
//! 64  signature
//! n   header, as signed
//! 2   number of items, then for each
//! 1     0 inline      4 length   n bytes
//!       1 dropped     32 hash
//!       2 external    4 length   (bytes in the `body` table)
//!       3 gone        32 hash    1 reason
//! ```
//!
//! | module | purpose |
//! | --- | --- |
//! | `item` | reads single items, for projections |
//! | `drop_items` | removes the bytes of items |
//! | `missing_text` | items that arrived without their bytes |
//! | `search` | finds the records that an older release has not listed |
//! | `want_text` | lists dropped text as missing |

pub(crate) mod drop_items;
pub(crate) mod item;
pub(crate) mod missing_text;
pub(crate) mod search;
pub(crate) mod want_text;

use std::ops::{Bound, RangeBounds};

use bytes::Bytes;
use osier_core::{
    Entry, EntryHash, EntryHeader, Item, ItemHash, Kind, SignedEntry, Verified, WireEntry,
    decode_canonical, limit,
};
use osier_view::{LogRow, Lsn, Outline, OutlineAuthor, RowPage};
use redb::Table;

use crate::{
    error::{Cause, Result, ensure},
    log::item::ItemLocation,
    offload::{storage::OffloadReader, stub::Stub},
    schema::{
        Blob, Fixed, Tables,
        codec::Field,
        key,
        key::TopicNo,
        table::{Scan, remove_range},
    },
};

const WHAT: &str = "log row";
const VERSION: u8 = 1;

/// Larger bodies go to the `body` table, one row per item, so that header scans skip them.
pub(crate) const INLINE_BODY_BYTES_MAX: usize = 16 * 1024;

const INLINE: u8 = 0;
const DROPPED: u8 = 1;
const EXTERNAL: u8 = 2;
const GONE: u8 = 3;

/// An item as its log row describes it.
enum StoredItem<'a> {
    Inline(&'a [u8]),
    /// In the `body` table, with this length.
    External(usize),
    /// Only the hash remains.
    Absent(Item),
}

/// Encodes an entry into `out`. If this returns true, the caller must also call [`write_body`].
pub(crate) fn encode(entry: &Entry, out: &mut Vec<u8>) -> bool {
    let items = entry.items();
    let body_bytes: usize = items.iter().filter_map(Item::bytes).map(Bytes::len).sum();
    let external = body_bytes > INLINE_BODY_BYTES_MAX;
    let short = |length| u16::try_from(length).expect("headers and item counts are bounded");
    let header = entry.header_bytes();
    out.clear();
    (VERSION, short(header.len()), entry.signature()).write(out);
    out.extend_from_slice(header);
    short(items.len()).write(out);
    for item in items {
        match item {
            Item::Dropped(hash) => (DROPPED, *hash).write(out),
            Item::Gone(hash, reason) => (GONE, *hash, *reason).write(out),
            Item::Held(bytes) => {
                let length = u32::try_from(bytes.len()).expect("bodies are at most 1 MiB");
                (if external { EXTERNAL } else { INLINE }, length).write(out);
                if !external {
                    out.extend_from_slice(bytes);
                }
            }
        }
    }
    external
}

/// The entry must have no rows in `body` yet.
pub(crate) fn write_body(
    body: &mut Table<'_, Fixed<14>, Blob>,
    no: TopicNo,
    lsn: Lsn,
    entry: &Entry,
) -> Result<()> {
    let mut cursor = body.lower_bound_mut(Bound::Included(&key::body(no, lsn, 0)))?;
    for (item, number) in entry.items().iter().zip(0..) {
        if let Some(bytes) = item.bytes() {
            cursor.insert_before(&key::body(no, lsn, number), bytes.as_ref())?;
        }
    }
    Ok(cursor.close()?)
}

/// Replaces the rows of a stored entry.
pub(crate) fn rewrite(tables: &mut Tables<'_>, no: TopicNo, lsn: Lsn, entry: &Entry) -> Result<()> {
    remove_range(&mut tables.body, key::prefix((no, lsn)))?;
    let mut row = Vec::new();
    if encode(entry, &mut row) {
        write_body(&mut tables.body, no, lsn, entry)?;
    }
    tables.log.insert(&key::log(no, lsn), row.as_slice())?;
    Ok(())
}

/// The keys of a topic's log after `lsn`.
pub(crate) fn after(no: TopicNo, lsn: Lsn) -> impl RangeBounds<[u8; 12]> {
    let (first, last) = key::between((no, lsn), no).into_inner();
    (Bound::Excluded(first), Bound::Included(last))
}

/// Decodes the row at `lsn`, including its external items. A stub needs the bucket.
pub(crate) fn read(
    body: &impl Scan<14, Blob>,
    offloaded: &OffloadReader,
    no: TopicNo,
    lsn: Lsn,
    row: &[u8],
) -> Result<WireEntry> {
    match Stub::decode(row)? {
        Some(stub) => offloaded.fetch(no, &stub).map(|copy| stub.restore(&copy)),
        None => read_local(body, no, lsn, row),
    }
}

/// Like [`read`], but leaves a stub to the caller.
pub(crate) fn read_row(
    body: &impl Scan<14, Blob>,
    no: TopicNo,
    lsn: Lsn,
    row: &[u8],
) -> Result<LogRow> {
    match Stub::decode(row)? {
        Some(stub) => Ok(LogRow::Offloaded(stub.into())),
        None => read_local(body, no, lsn, row).map(LogRow::Local),
    }
}

fn read_local(body: &impl Scan<14, Blob>, no: TopicNo, lsn: Lsn, row: &[u8]) -> Result<WireEntry> {
    decode(row, &|item| read_body(body, &key::body(no, lsn, item)))
}

/// Decodes a row. `body` fetches an external item by number.
pub(crate) fn decode(row: &[u8], body: &dyn Fn(u16) -> Result<Option<Bytes>>) -> Result<WireEntry> {
    let row = Bytes::copy_from_slice(row);
    let mut rest = &*row;
    let (header, signature, count) = preamble(&mut rest).ok_or(Cause::Damaged(WHAT))?;
    ensure(usize::from(count) <= limit::ENTRY_ITEMS_MAX, WHAT)?;
    let mut items = Vec::with_capacity(usize::from(count));
    for number in 0..count {
        items.push(match next_item(&mut rest).ok_or(Cause::Damaged(WHAT))? {
            StoredItem::Inline(bytes) => Item::Held(row.slice_ref(bytes)),
            StoredItem::External(length) => Item::Held(check_length(body(number)?, length)?),
            StoredItem::Absent(item) => item,
        });
    }
    ensure(rest.is_empty(), WHAT)?;
    let header = row.slice_ref(header);
    Ok(WireEntry::from_parts(header, &signature, items))
}

/// Reads one item without copying the others. Returns `None` if it is missing or dropped.
pub(crate) fn item(
    log: &impl Scan<12, Blob>,
    body: &impl Scan<14, Blob>,
    offloaded: &OffloadReader,
    ItemLocation { topic, lsn, item }: ItemLocation,
) -> Result<Option<Bytes>> {
    let Some(row) = log.get(&key::log(topic, lsn))? else {
        return Ok(None);
    };
    if let Some(stub) = Stub::decode(row.value())? {
        if stub.gone.contains_key(&item) {
            return Ok(None);
        }
        let copy = offloaded.fetch(topic, &stub)?;
        return Ok(copy
            .items()
            .get(usize::from(item))
            .and_then(Item::bytes)
            .cloned());
    }
    let location = ItemLocation { topic, lsn, item };
    local_item(body, location, row.value(), usize::MAX)
}

/// See [`osier_view::View::small_item`].
pub(crate) fn small_item(
    log: &impl Scan<12, Blob>,
    body: &impl Scan<14, Blob>,
    location: ItemLocation,
    bytes_max: usize,
) -> Result<Option<Vec<u8>>> {
    match log.get(&key::log(location.topic, location.lsn))? {
        Some(row) if Stub::decode(row.value())?.is_none() => {
            Ok(local_item(body, location, row.value(), bytes_max)?.map(Vec::from))
        }
        _ => Ok(None),
    }
}

fn local_item(
    body: &impl Scan<14, Blob>,
    ItemLocation { topic, lsn, item }: ItemLocation,
    mut row: &[u8],
    bytes_max: usize,
) -> Result<Option<Bytes>> {
    let (_, _, count) = preamble(&mut row).ok_or(Cause::Damaged(WHAT))?;
    if item >= count {
        return Ok(None);
    }
    let stored = std::iter::from_fn(|| next_item(&mut row)).nth(item.into());
    match stored.ok_or(Cause::Damaged(WHAT))? {
        StoredItem::Inline(bytes) if bytes.len() <= bytes_max => {
            Ok(Some(Bytes::copy_from_slice(bytes)))
        }
        StoredItem::External(length) if length <= bytes_max => {
            check_length(read_body(body, &key::body(topic, lsn, item))?, length).map(Some)
        }
        _ => Ok(None),
    }
}

/// The numbers of the items that a row lacks. A stub or a damaged row yields none: reads and
/// `check` report damage, and it must not keep the store from opening.
pub(crate) fn absent_items(mut row: &[u8]) -> Vec<u16> {
    if preamble(&mut row).is_none() {
        return Vec::new();
    }
    let items = std::iter::from_fn(|| next_item(&mut row)).zip(0..u16::MAX);
    let absent = items.filter(|(item, _)| matches!(item, StoredItem::Absent(_)));
    absent.map(|(_, number)| number).collect()
}

/// The hash of an item that a row lacks. A stub or a damaged row yields none.
pub(crate) fn absent_item(mut row: &[u8], number: u16) -> Option<ItemHash> {
    preamble(&mut row)?;
    match std::iter::from_fn(|| next_item(&mut row)).nth(number.into())? {
        StoredItem::Absent(item) => Some(item.hash()),
        StoredItem::Inline(_) | StoredItem::External(_) => None,
    }
}

/// The kind of the entry in a row. A stub or a damaged row has none.
pub(crate) fn kind(mut row: &[u8]) -> Option<Kind> {
    let (header, ..) = preamble(&mut row)?;
    Some(parse_header(header).ok()?.kind())
}

/// Reads only the header, and whether any item has its bytes.
pub(crate) fn outline(position: Lsn, row: &[u8]) -> Result<Outline> {
    let (header, has_content) = match Stub::decode(row)? {
        // Records stay on disk, so a stub without a header is taken for a message.
        Some(stub) if stub.header.is_empty() => {
            return Ok(Outline {
                position,
                author: OutlineAuthor::Offloaded(stub.key.hash),
                is_readable: stub.gone.len() < stub.items_min(),
            });
        }
        Some(stub) => {
            let header = parse_header(&stub.header)?;
            let has_content = stub.gone.len() < usize::from(header.item_count());
            (header, has_content)
        }
        None => {
            let mut rest = row;
            let (header, ..) = preamble(&mut rest).ok_or(Cause::Damaged(WHAT))?;
            let mut items = std::iter::from_fn(|| next_item(&mut rest));
            let has_content = items.any(|item| !matches!(item, StoredItem::Absent(_)));
            (parse_header(header)?, has_content)
        }
    };
    Ok(Outline {
        position,
        author: OutlineAuthor::Known(header.author()),
        is_readable: has_content && header.kind().is_message(),
    })
}

/// Returns `None` if the entry is on disk or absent.
pub(crate) fn stub_at(log: &impl Scan<12, Blob>, no: TopicNo, lsn: Lsn) -> Result<Option<Stub>> {
    let row = log.get(&key::log(no, lsn))?;
    match row {
        Some(row) => Stub::decode(row.value()),
        None => Ok(None),
    }
}

/// Fails for a stub without a header.
pub(crate) fn decode_header(row: &[u8]) -> Result<(EntryHeader, EntryHash)> {
    let stub = Stub::decode(row)?;
    let bytes = match &stub {
        Some(stub) => &*stub.header,
        None => preamble(&mut &*row).ok_or(Cause::Damaged(WHAT))?.0,
    };
    Ok((parse_header(bytes)?, hash(row)?))
}

fn parse_header(bytes: &[u8]) -> Result<EntryHeader> {
    decode_canonical("stored header", bytes, limit::ENTRY_HEADER_BYTES_MAX).map_err(Cause::invalid)
}

pub(crate) fn hash(mut row: &[u8]) -> Result<EntryHash> {
    if let Some(stub) = Stub::decode(row)? {
        return Ok(stub.key.hash);
    }
    let (header, signature, _) = preamble(&mut row).ok_or(Cause::Damaged(WHAT))?;
    Ok(WireEntry::hash_of_parts(header, &signature))
}

/// See [`osier_view::View::dropped_items`]. Reads no item that is outside the row.
pub(crate) fn dropped_items(mut row: &[u8]) -> Result<usize> {
    if let Some(stub) = Stub::decode(row)? {
        return Ok(stub.gone.len());
    }
    preamble(&mut row).ok_or(Cause::Damaged(WHAT))?;
    let items = std::iter::from_fn(|| next_item(&mut row));
    Ok(items
        .filter(|item| matches!(item, StoredItem::Absent(Item::Gone(..))))
        .count())
}

/// Parses an entry that was verified before it was stored.
pub(crate) fn trusted(wire: WireEntry) -> Result<Verified<Entry>> {
    let entry = SignedEntry::parse(wire).map_err(Cause::invalid)?;
    Ok(entry.trust_stored())
}

/// Consumes the header, signature and item count.
fn preamble<'a>(row: &mut &'a [u8]) -> Option<(&'a [u8], [u8; 64], u16)> {
    let (version, length, signature): (u8, u16, _) = Field::read(row)?;
    let header = row.split_off(..usize::from(length))?;
    (version == VERSION).then_some((header, signature, u16::read(row)?))
}

fn next_item<'a>(row: &mut &'a [u8]) -> Option<StoredItem<'a>> {
    Some(match u8::read(row)? {
        INLINE => {
            let length = u32::read(row)? as usize;
            StoredItem::Inline(row.split_off(..length)?)
        }
        EXTERNAL => StoredItem::External(u32::read(row)? as usize),
        DROPPED => StoredItem::Absent(Item::Dropped(Field::read(row)?)),
        GONE => StoredItem::Absent(Item::Gone(Field::read(row)?, Field::read(row)?)),
        _ => return None,
    })
}

pub(crate) fn read_body(body: &impl Scan<14, Blob>, key: &[u8; 14]) -> Result<Option<Bytes>> {
    let row = body.get(key)?;
    Ok(row.map(|row| Bytes::copy_from_slice(row.value())))
}

fn check_length(bytes: Option<Bytes>, length: usize) -> Result<Bytes> {
    bytes
        .filter(|bytes| bytes.len() == length)
        .ok_or(Cause::Damaged("body row"))
}

/// The rows after `after`, within both limits. The first may exceed `bytes_max`.
pub(crate) fn rows(
    (log, body): (&impl Scan<12, Blob>, &impl Scan<14, Blob>),
    (no, after): (TopicNo, Lsn),
    rows_max: usize,
    bytes_max: usize,
) -> Result<RowPage> {
    let mut page = RowPage::default();
    let mut bytes = 0;
    for row in log.scan(self::after(no, after))? {
        let (key, row) = row?;
        if page.rows.len() >= rows_max {
            return Ok(page);
        }
        let lsn = key::fields(key.value())?;
        let row = read_row(body, no, lsn, row.value())?;
        if let LogRow::Local(entry) = &row {
            bytes += entry.size();
        }
        if bytes > bytes_max && !page.rows.is_empty() {
            return Ok(page);
        }
        page.rows.push((lsn, row));
    }
    page.done = true;
    Ok(page)
}
