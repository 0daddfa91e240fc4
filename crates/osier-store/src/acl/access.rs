//! The `writer` table: each node's latest grant or revocation (`ENT-40`).

use std::collections::{BTreeMap, BTreeSet};

use bytes::BufMut;
use osier_core::{
    Control, Cut, EntryHash, NodeId, Note, RevocationPoint, Seq, Timestamp, TopicId, WriteAccess,
};
use osier_view::Revoked;
use redb::ReadableTable;

use super::{quarantine, spans, walk::Walk};
use crate::{
    commit::batch::TopicBatch,
    error::{Result, StoreError},
    schema::{
        ReadTables, TableSet, Tables, Transaction,
        codec::{Field, Row, fixed},
        key,
        key::TopicNo,
        table::Scan,
    },
    store::Store,
    topic::control::ControlRow,
};

/// The seq and hash of an entry.
type ChainPosition = (u64, EntryHash);

const NONE: ChainPosition = (0, EntryHash::MIN);

/// In place of a cut, for [`WriteAccess::Erased`].
const ERASED: ChainPosition = (0, EntryHash::MAX);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AccessRow {
    /// The control record in the owner's chain. A later one supersedes it. In a topic of a closed space, this is
    /// the cut.
    pub(crate) record: ChainPosition,
    /// How far the permitted chain has been followed, or `None` for a grant.
    pub(crate) revoked: Option<RevocationPoint>,
    /// See [`Store::cut_off_tip`].
    pub(crate) last_withheld: ChainPosition,
}

impl Field for AccessRow {
    fn write(&self, out: &mut impl BufMut) {
        let granted = self.revoked.is_none();
        let next = self.revoked.map_or(NONE, |point| point.next());
        (granted, self.record, next, self.last_withheld).write(out);
    }

    fn read(bytes: &mut &[u8]) -> Option<Self> {
        let (granted, record, next, last_withheld): (bool, _, ChainPosition, _) =
            Field::read(bytes)?;
        let revoked = (!granted).then(|| RevocationPoint::from_parts(next.0, next.1));
        (!granted || next == NONE).then_some(Self {
            record,
            revoked,
            last_withheld,
        })
    }
}

impl Row for AccessRow {
    const NAME: &'static str = "writer row";
}

pub(crate) fn read(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    node: &NodeId,
) -> Result<Option<AccessRow>> {
    tables.writer.row(&key::node(no, node))
}

pub(super) fn write(
    tables: &mut Tables<'_>,
    no: TopicNo,
    node: &NodeId,
    row: &AccessRow,
) -> Result<()> {
    tables.writer.insert(&key::node(no, node), &fixed(row))?;
    Ok(())
}

/// Whether a revocation has left the node none of its entries. They are then not quarantined (`ENT-212`).
pub(crate) fn keeps_nothing(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    node: &NodeId,
) -> Result<bool> {
    let Some(row) = read(tables, no, node)?.filter(|row| row.revoked.is_some()) else {
        return Ok(false);
    };
    Ok(row.orders_erasure(tables, no)? && !tables.cut.contains(&key::node(no, node))?)
}

pub(crate) fn is_erased_by_roster(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    node: &NodeId,
) -> Result<bool> {
    Ok(read(tables, no, node)?.is_some_and(|row| row.record == ERASED))
}

/// See [`osier_view::View::revoked`].
pub(crate) fn revoked(tables: &ReadTables, no: TopicNo, node: &NodeId) -> Result<Option<Revoked>> {
    let Some(row) = read(tables, no, node)?.filter(|row| row.revoked.is_some()) else {
        return Ok(None);
    };
    let mut discarded_at = None;
    if row.record == ERASED {
        discarded_at = Some(Timestamp::from_millis(u64::MAX));
    } else if keeps_nothing(tables, no, node)? {
        let record = tables.find_header(no, &row.record.1)?;
        discarded_at = record.map(|header| header.time());
    }
    let last = row.plain_cut(tables, no)?.last().map(|(seq, _)| seq);
    Ok(Some(Revoked { last, discarded_at }))
}

/// See [`osier_view::View::cut`].
pub(crate) fn cut(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    node: &NodeId,
) -> Result<Option<Cut>> {
    let Some(row) = read(tables, no, node)? else {
        return Ok(None);
    };
    Ok(Walk::read(tables, no, node, &row)?.map(|walk| walk.cut().clone()))
}

/// Whether the node's latest entry that a revocation excluded is neither in the log nor in quarantine.
pub(super) fn lacks_withheld(tables: &Tables<'_>, no: TopicNo, node: &NodeId) -> Result<bool> {
    let (seq, hash) = read(tables, no, node)?.map_or(NONE, |row| row.last_withheld);
    if seq == 0 || tables.find(no, &hash)?.is_some() {
        return Ok(false);
    }
    Ok(!tables
        .waiting
        .contains(&key::waiting(no, node, seq, &hash))?)
}

/// The node and access that a control record sets, if it is a grant or revocation.
pub(crate) fn parse(control: &ControlRow) -> Option<(NodeId, AccessRow)> {
    let (node, leave) = Control::parse(&control.bytes).ok()?.leave()?;
    let row = AccessRow {
        record: (control.seq.get(), control.hash),
        revoked: leave.into_cut().map(|cut| RevocationPoint::new(cut.last())),
        last_withheld: NONE,
    };
    Some((node, row))
}

/// Applies a batch's control records and notes, and returns the nodes whose access has changed.
pub(crate) fn apply_batch(
    tables: &mut Tables<'_>,
    no: TopicNo,
    batch: &TopicBatch,
) -> Result<Vec<NodeId>> {
    let mut changed = Vec::new();
    for row in &batch.controls {
        changed.extend(apply_control(tables, no, row)?);
    }
    for node in &changed {
        if batch.notes.contains(&Note::Spare(*node))
            && keeps_nothing(tables, no, node)?
            && has_entries(tables, no, node)?
        {
            Walk::new(Cut::default()).write_cut_row(tables, no, node)?;
        }
    }
    for row in &batch.controls {
        if let Some(node) = Control::parse(&row.bytes)
            .ok()
            .and_then(|record| record.writer())
            && spans::apply(tables, no, &node)?
        {
            changed.push(node);
        }
    }
    for note in &batch.notes {
        let Note::Access(node, access) = note else {
            continue;
        };
        let old = read(tables, no, node)?;
        if let Some(old) = &old
            && old.access(tables, no, node)? == *access
        {
            continue;
        }
        tables.cut.remove(&key::node(no, node))?;
        let (record, revoked) = match access {
            WriteAccess::All => (NONE, None),
            WriteAccess::UpTo(cut) => {
                let point = Walk::new(cut.clone()).write(tables, no, node)?;
                (RevocationPoint::new(cut.last()).next(), Some(point))
            }
            WriteAccess::Erased => (ERASED, Some(RevocationPoint::new(None))),
        };
        let row = AccessRow {
            record,
            revoked,
            last_withheld: old.map_or(NONE, |old| old.last_withheld),
        };
        write(tables, no, node, &row)?;
        changed.push(*node);
    }
    Ok(changed)
}

fn has_entries(tables: &Tables<'_>, no: TopicNo, author: &NodeId) -> Result<bool> {
    Ok(tables.head(no, author)?.is_some() || quarantine::usage(tables, no, author)?.entries > 0)
}

pub(super) fn all(tables: &ReadTables, no: TopicNo) -> Result<Vec<(NodeId, AccessRow)>> {
    tables.writer.rows(no, |node, row: &[u8; 121]| {
        Ok((node, AccessRow::decode(row)?))
    })
}

/// All rows of a topic of a closed space.
pub(crate) fn of_roster(tables: &ReadTables, no: TopicNo) -> Result<BTreeMap<NodeId, WriteAccess>> {
    let rows = all(tables, no)?.into_iter();
    rows.map(|(node, row)| Ok((node, row.access(tables, no, &node)?)))
        .collect()
}

/// The authors whose permitted chain the store holds only in part. `access` is that of [`of_roster`].
pub(crate) fn partial_chains(
    tables: &ReadTables,
    no: TopicNo,
    access: &BTreeMap<NodeId, WriteAccess>,
) -> Result<BTreeSet<NodeId>> {
    let mut partial = BTreeSet::new();
    for (node, access) in access {
        let is_cut = *access != WriteAccess::All;
        if is_cut && read(tables, no, node)?.is_some_and(|row| row.is_chain_partial()) {
            partial.insert(*node);
        }
    }
    Ok(partial)
}

impl AccessRow {
    pub(super) fn is_chain_partial(&self) -> bool {
        self.revoked.is_some_and(|point| point.next().0 > 0)
    }

    pub(super) fn orders_erasure(
        &self,
        tables: &TableSet<impl Transaction>,
        no: TopicNo,
    ) -> Result<bool> {
        Ok(self.record == ERASED
            || matches!(
                self.control(tables, no)?,
                Some(Control::Revoke { last: None, .. })
            ))
    }

    /// `None` in a topic of a closed space.
    pub(super) fn control(
        &self,
        tables: &TableSet<impl Transaction>,
        no: TopicNo,
    ) -> Result<Option<Control>> {
        let (seq, hash) = self.record;
        let Some(seq) = Seq::new(seq) else {
            return Ok(None);
        };
        let record = tables.control.get(&key::control(no, seq, &hash))?;
        Ok(record.and_then(|record| Control::parse(record.value()).ok()))
    }

    /// For a revoked author without a row in `cut`.
    pub(super) fn plain_cut(
        &self,
        tables: &TableSet<impl Transaction>,
        no: TopicNo,
    ) -> Result<Cut> {
        let (seq, hash) = self.record;
        Ok(
            match self.control(tables, no)?.and_then(|record| record.leave()) {
                Some((_, WriteAccess::UpTo(cut))) => cut,
                _ => Cut::plain(Seq::new(seq).map(|seq| (seq, hash))),
            },
        )
    }

    fn access(
        &self,
        tables: &TableSet<impl Transaction>,
        no: TopicNo,
        node: &NodeId,
    ) -> Result<WriteAccess> {
        if self.record == ERASED {
            return Ok(WriteAccess::Erased);
        }
        let walk = Walk::read(tables, no, node, self)?;
        Ok(walk.map_or(WriteAccess::All, |walk| {
            WriteAccess::UpTo(walk.cut().clone())
        }))
    }
}

/// Applies a control record and returns the node whose access changed.
fn apply_control(
    tables: &mut Tables<'_>,
    no: TopicNo,
    control: &ControlRow,
) -> Result<Option<NodeId>> {
    let Some((node, mut row)) = parse(control) else {
        return Ok(None);
    };
    if let Some(old) = read(tables, no, &node)? {
        if old.record >= row.record {
            return Ok(None);
        }
        row.last_withheld = old.last_withheld;
    }
    tables.cut.remove(&key::node(no, &node))?;
    write(tables, no, &node, &row)?;
    Ok(Some(node))
}

impl Store {
    /// A node's latest known entry outside the log. If granted access again, the node
    /// must continue after it to avoid a fork.
    pub fn cut_off_tip(
        &self,
        topic: TopicId,
        node: NodeId,
    ) -> Result<Option<(Seq, EntryHash)>, StoreError> {
        self.read_topic("read who may write in", topic, |tables, no| {
            let (seq, hash) = read(tables, no, &node)?.map_or(NONE, |row| row.last_withheld);
            let mut quarantined = tables
                .waiting
                .keys::<(NodeId, Seq, EntryHash)>(key::prefix((no, node)))?;
            let last = quarantined
                .next_back()
                .transpose()?
                .map(|(_, seq, hash)| (seq, hash));
            Ok(Seq::new(seq).map(|seq| (seq, hash)).max(last))
        })
    }
}
