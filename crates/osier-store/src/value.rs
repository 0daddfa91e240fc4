//! The index of values (`VAL-4`).
//!
//! The table `value` has a row for every value in the log, also for an overwritten one, which a revocation
//! can make current again. `value_order` lists the same entries by time, so that a search for messages can
//! pass them unread. `value_claim` lists those about a message by who may retract it, so that a retraction
//! reads only the values that it removes.
//!
//! | module | purpose |
//! | --- | --- |
//! | this one | the rows, and reading them |
//! | `search` | finds the values that an older release has stored |

pub(crate) mod search;

use std::ops::{Bound, RangeInclusive};

use osier_core::{
    Entry, EntryHash, Label, NodeId, OrderKey, Slot, SubjectId, Timestamp, ValueContent,
};
use osier_reconcile::Item as RangeItem;
use osier_view::{Lsn, Mark, ValueRow};

use crate::{
    error::Result,
    retraction::Authority,
    schema::{
        TableSet, Tables, Transaction, codec,
        codec::{fixed, struct_fields},
        key,
        key::TopicNo,
        table::Scan,
    },
};

/// Overwritten entries of one slot that a scan passes, before it seeks the next slot instead.
const PASSED_ROWS_MAX: usize = 16;

/// A key of `value`, after the topic's number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ValueKey {
    subject: SubjectId,
    author: NodeId,
    slot: Slot,
    seq: u64,
    hash: EntryHash,
}
struct_fields!(ValueKey: subject, author, slot, seq, hash);

/// A row of `value`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Indexed {
    lsn: Lsn,
    time: Timestamp,
    is_standing: bool,
}
struct_fields!(Indexed: lsn, time, is_standing);

impl ValueKey {
    /// `None` if the entry is no value. One without its label is listed too, so that readers can be told.
    pub(crate) fn of(entry: &Entry) -> Option<Self> {
        let hash = entry.hash();
        let (subject, slot) = match Label::of(entry) {
            Some(label) => (label.subject, label.slot),
            None if Label::is_withheld(entry) => {
                let slot = hash.as_bytes().first_chunk().expect("a hash is longer");
                (SubjectId::UNKNOWN, Slot::from_bytes(*slot))
            }
            None => return None,
        };
        Some(Self {
            subject,
            author: entry.header().author(),
            slot,
            seq: entry.header().seq().get(),
            hash,
        })
    }

    fn bytes(self, no: TopicNo) -> [u8; 124] {
        fixed(&(no, self))
    }

    fn order_key(self, row: Indexed) -> OrderKey {
        OrderKey {
            time: row.time,
            hash: self.hash,
        }
    }
}

impl Indexed {
    fn decode(bytes: &[u8]) -> Result<Self> {
        codec::decode("value row", bytes)
    }
}

/// Writes the rows of a stored entry, if it is a value. Its missing items must be listed already.
pub(crate) fn index(tables: &mut Tables<'_>, no: TopicNo, lsn: Lsn, entry: &Entry) -> Result<()> {
    let Some(key) = ValueKey::of(entry) else {
        return Ok(());
    };
    let row = tables.expected_value_row(no, lsn, entry)?;
    tables.value.insert(&key.bytes(no), &fixed(&row))?;
    let order = key::order(no, &key.order_key(row));
    tables.value_order.insert(&order, ())?;
    if let Some(claim) = claim_key(no, lsn, entry) {
        tables.value_claim.insert(&claim, ())?;
    }
    Ok(())
}

/// Removes the rows of the value at `lsn`, which is about to leave the log.
pub(crate) fn unindex(tables: &mut Tables<'_>, no: TopicNo, lsn: Lsn) -> Result<()> {
    let Some(entry) = tables.local_entry_at(no, lsn)? else {
        // An older release has offloaded it, and a commit must not wait for the bucket.
        return remove_where(tables, no, |_, at| Ok(at == lsn));
    };
    let entry = crate::log::trusted(entry)?;
    if let Some(key) = ValueKey::of(&entry) {
        remove(tables, no, key, entry.order_key())?;
    }
    if let Some(claim) = claim_key(no, lsn, &entry) {
        tables.value_claim.remove(&claim)?;
    }
    Ok(())
}

/// Its layout is that of a retraction's row, with the message as the target.
pub(crate) fn claim_key(no: TopicNo, lsn: Lsn, entry: &Entry) -> Option<[u8; 76]> {
    let (message, author) = Label::of(entry)?.message()?;
    Some(key::retraction(no, &message, &author, lsn))
}

fn remove(tables: &mut Tables<'_>, no: TopicNo, key: ValueKey, order: OrderKey) -> Result<()> {
    tables.value.remove(&key.bytes(no))?;
    tables.value_order.remove(&key::order(no, &order))?;
    Ok(())
}

/// Scans the topic's whole index.
fn remove_where(
    tables: &mut Tables<'_>,
    no: TopicNo,
    is_gone: impl Fn(&Tables<'_>, Lsn) -> Result<bool>,
) -> Result<()> {
    for (key, row) in tables.value_rows(key::prefix(no))? {
        if is_gone(tables, row.lsn)? {
            remove(tables, no, key, key.order_key(row))?;
        }
    }
    let claims: Vec<(EntryHash, NodeId, Lsn)> = tables.value_claim.rows(no, |key, ()| Ok(key))?;
    for (message, author, lsn) in claims {
        if is_gone(tables, lsn)? {
            let claim = key::retraction(no, &message, &author, lsn);
            tables.value_claim.remove(&claim)?;
        }
    }
    Ok(())
}

impl<T: Transaction> TableSet<T> {
    /// See [`osier_view::View::values`].
    pub(crate) fn latest_values(
        &self,
        (no, subject): (TopicNo, SubjectId),
        author: Option<&NodeId>,
        goes_on: &mut dyn FnMut(ValueRow) -> bool,
    ) -> Result<()> {
        let keys: RangeInclusive<[u8; 124]> = match author {
            Some(author) => key::prefix((no, subject, *author)),
            None => key::prefix((no, subject)),
        };
        let (first, last) = keys.into_inner();
        // A slot's latest entry is its last row, so the scan goes backwards.
        let mut rows = self.value.scan(first..=last)?;
        let mut current = None;
        let mut passed = 0;
        while let Some(row) = rows.next_back() {
            let (key, row) = row?;
            let key: ValueKey = key::fields(key.value())?;
            if current.replace((key.author, key.slot)) == Some((key.author, key.slot)) {
                passed += 1;
                if passed == PASSED_ROWS_MAX {
                    let slot = key::prefix((no, subject, key.author, key.slot));
                    let before = (Bound::Included(first), Bound::Excluded(*slot.start()));
                    rows = self.value.scan(before)?;
                }
                continue;
            }
            passed = 0;
            let row = Indexed::decode(row.value())?;
            let latest = ValueRow {
                mark: Mark::from_parts(key.order_key(row), key.author, key.seq),
                slot: key.slot,
                position: row.lsn,
                is_standing: row.is_standing,
            };
            if !goes_on(latest) {
                break;
            }
        }
        Ok(())
    }

    pub(crate) fn values_between(
        &self,
        no: TopicNo,
        first: &RangeItem,
        last: &RangeItem,
    ) -> Result<Vec<RangeItem>> {
        let keys = key::item(no, first)..=key::item(no, last);
        let rows = self.value_order.scan(keys)?;
        rows.map(|row| key::item_of(row?.0.value())).collect()
    }

    /// Whether any value is about this message.
    pub(crate) fn has_claims(&self, no: TopicNo, message: EntryHash) -> Result<bool> {
        Ok(self
            .value_claim
            .scan(key::prefix((no, message)))?
            .next()
            .is_some())
    }

    /// The values whose content goes if `signer` retracts `message`, overwritten or not.
    pub(crate) fn values_removed_by(
        &self,
        no: TopicNo,
        message: EntryHash,
        signer: NodeId,
    ) -> Result<Vec<Lsn>> {
        let mut values = Vec::new();
        if !self.has_claims(no, message)? {
            return Ok(values);
        }
        let authority = Authority::of(self, no)?;
        let keys = if authority.is_confined(signer) {
            key::prefix((no, message, signer))
        } else {
            key::prefix((no, message))
        };
        for claim in self.value_claim.keys::<(EntryHash, NodeId, Lsn)>(keys)? {
            let (_, author, lsn) = claim?;
            if authority.permits(self, signer, author)? {
                values.push(lsn);
            }
        }
        Ok(values)
    }

    pub(crate) fn has_values(&self, no: TopicNo) -> Result<bool> {
        Ok(self.value.scan(key::prefix(no))?.next().is_some())
    }

    /// Whether the tables have the rows that the stored value at `lsn` needs.
    pub(crate) fn is_indexed(&self, no: TopicNo, lsn: Lsn, entry: &Entry) -> Result<bool> {
        let Some(key) = ValueKey::of(entry) else {
            return Ok(false);
        };
        let expected = self.expected_value_row(no, lsn, entry)?;
        let order = key::order(no, &entry.order_key());
        let found = self.value_rows(key.bytes(no)..=key.bytes(no))?;
        if let Some(claim) = claim_key(no, lsn, entry)
            && !self.value_claim.contains(&claim)?
        {
            return Ok(false);
        }
        Ok(found == [(key, expected)] && self.value_order.contains(&order)?)
    }

    fn value_rows(&self, keys: RangeInclusive<[u8; 124]>) -> Result<Vec<(ValueKey, Indexed)>> {
        let mut rows = Vec::new();
        for row in self.value.scan(keys)? {
            let (key, row) = row?;
            rows.push((key::fields(key.value())?, Indexed::decode(row.value())?));
        }
        Ok(rows)
    }

    /// Content that is absent without being missing was retracted (`RET-4`).
    fn expected_value_row(&self, no: TopicNo, lsn: Lsn, entry: &Entry) -> Result<Indexed> {
        let is_retracted = !entry.has_text(ValueContent::ITEM)
            && !self.missing_items(no, lsn)?.contains(&ValueContent::ITEM);
        Ok(Indexed {
            lsn,
            time: entry.order_key().time,
            is_standing: Label::of(entry).is_some_and(|label| label.is_set) && !is_retracted,
        })
    }
}
