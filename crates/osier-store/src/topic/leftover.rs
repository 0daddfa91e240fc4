//! What a node keeps of a topic that it has left, because it may exist nowhere else (`STO-231`).

use std::collections::BTreeSet;

use osier_core::{
    Control, Cut, EntryHash, MemberId, NodeId, Note, RosterStep, Ticket, TopicId, WireEntry,
    WriteAccess, decode_canonical, encode_canonical,
};
use osier_view::Lsn;
use redb::ReadableTable;
use serde::{Deserialize, Serialize};

use crate::{
    Batch, ControlRow, Store, StoreError,
    error::{Cause, Result},
    log,
    maintenance::scrub::UNSCRUBBED,
    schema,
    schema::{
        Blob, Fixed, ReadTables, Tables, key,
        table::{Scan, remove_each},
    },
};

/// A whole history returns in commits of this size, so that it need not fit in memory.
const RESTORE_BYTES: usize = 4 * 1024 * 1024;

#[derive(Debug, Clone, Default)]
pub struct Leftover {
    pub entries: u64,
    /// Of a topic whose whole log is kept. Its owner may have it nowhere else.
    pub ticket: Option<String>,
    /// Of a closed space whose member has not saved it.
    pub recovery_link: Option<String>,
    /// The topic's closed space, and what the entries would erase of other devices there (`CLO-17`).
    pub erases: Option<(TopicId, Vec<EntryHash>)>,
    roster: Option<KeptRoster>,
}

/// A closed space's rows of the tables `roster` and `device`.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct KeptRoster {
    space: TopicId,
    rows: Vec<Vec<u8>>,
    devices: Vec<(NodeId, MemberId)>,
}

impl Store {
    pub fn topics_with_leftover(&self) -> Result<Vec<TopicId>, StoreError> {
        self.read("list what is kept of left topics in", |txn| {
            let table = txn.open_table(schema::leftover)?;
            table
                .iter()?
                .map(|row| Ok(TopicId::from_bytes(*row?.0.value())))
                .collect()
        })
    }

    pub fn leftover(&self, topic: TopicId) -> Result<Leftover, StoreError> {
        self.read("read what is kept of a left topic in", |txn| {
            let table = txn.open_table(schema::leftover)?;
            let Some(row) = table.get(topic.as_bytes())? else {
                return Ok(Leftover::default());
            };
            Leftover::decode(row.value())
        })
    }

    pub fn keep_recovery_link(&self, space: TopicId, link: String) -> Result<(), StoreError> {
        self.change_leftover(space, |_, leftover| {
            leftover.recovery_link = Some(link);
            Ok(())
        })
    }

    pub fn keep_roster(&self, space: TopicId) -> Result<(), StoreError> {
        self.change_leftover(roster_id(space), |tables, leftover| {
            let no = tables.number_or_unknown(&space)?;
            let rows: Vec<_> = tables.roster.rows(no, |_: Lsn, row| Ok(row.to_vec()))?;
            let devices = tables.device.rows(no, |device: NodeId, member| {
                Ok((device, MemberId::from_bytes(*member)))
            })?;
            if !rows.is_empty() {
                leftover.roster = Some(KeptRoster {
                    space,
                    rows,
                    devices,
                });
            }
            Ok(())
        })
    }

    pub fn has_kept_roster(&self, space: TopicId) -> Result<bool, StoreError> {
        Ok(self.leftover(roster_id(space))?.roster.is_some())
    }

    pub fn keep_entries(
        &self,
        topic: TopicId,
        entries: &[WireEntry],
        erases: Option<(TopicId, Vec<EntryHash>)>,
    ) -> Result<(), StoreError> {
        self.change_leftover(topic, |tables, leftover| {
            leftover.erases = erases;
            entries
                .iter()
                .try_for_each(|entry| leftover.push(&mut tables.leftover_entry, topic, entry))
        })
    }

    /// Keeps all of the log that is on this disk. Offloaded entries stay in the bucket.
    pub fn keep_log(&self, ticket: &Ticket) -> Result<(), StoreError> {
        let topic = ticket.topic();
        self.change_leftover(topic, |tables, leftover| {
            let no = tables.number_or_unknown(&topic)?;
            for lsn in tables.log.keys(key::prefix(no))? {
                if let Some(entry) = tables.local_entry_at(no, lsn?)? {
                    leftover.push(&mut tables.leftover_entry, topic, &entry)?;
                }
            }
            leftover.ticket = ticket.closed_space().is_none().then(|| ticket.to_string());
            Ok(())
        })
    }

    pub fn discard_leftover(&self, topic: TopicId) -> Result<(), StoreError> {
        self.change_leftover(topic, |_, leftover| {
            *leftover = Leftover::default();
            Ok(())
        })
    }

    /// The next scrub clears what it replaces from the file.
    fn change_leftover(
        &self,
        topic: TopicId,
        change: impl FnOnce(&mut Tables<'_>, &mut Leftover) -> Result<()>,
    ) -> Result<(), StoreError> {
        self.write("keep part of a left topic in", |txn| {
            let tables = &mut txn.tables;
            if tables.leftover.get(topic.as_bytes())?.is_some() {
                tables.meta.insert(UNSCRUBBED, [].as_slice())?;
                self.raise_retraction_flag();
            }
            let mut leftover = Leftover::take(tables, topic)?;
            change(tables, &mut leftover)?;
            leftover.put(tables, topic)
        })
    }

    /// Puts the entries or the roster back into a topic that was joined again, and is not syncing yet.
    pub fn restore_leftover(&self, ticket: &Ticket) -> Result<(), StoreError> {
        let topic = ticket.topic();
        if self.has_kept_roster(topic)? {
            self.restore_roster(topic)?;
        }
        let mut restored = 0;
        loop {
            let entries = self.leftover_entries(topic, restored)?;
            if entries.is_empty() {
                break;
            }
            restored += entries.len() as u64;
            self.restore_entries(ticket, entries)?;
        }
        if restored == 0 {
            return Ok(());
        }
        self.change_leftover(topic, |_, leftover| {
            leftover.entries = 0;
            Ok(())
        })
    }

    fn restore_roster(&self, space: TopicId) -> Result<(), StoreError> {
        self.change_leftover(roster_id(space), |tables, leftover| {
            let Some(KeptRoster { rows, devices, .. }) = leftover.roster.take() else {
                return Ok(());
            };
            let no = super::number_or_create(tables, &space)?;
            let step = RosterStep {
                rows,
                devices,
                ..RosterStep::default()
            };
            super::roster::put(tables, no, &step)
        })
    }

    fn leftover_entries(&self, topic: TopicId, from: u64) -> Result<Vec<WireEntry>, StoreError> {
        self.read("read what is kept of a left topic in", |txn| {
            let table = txn.open_table(schema::leftover_entry)?;
            let (mut entries, mut bytes) = (Vec::new(), 0);
            for row in table.scan(entry_key(topic, from)..=entry_key(topic, u64::MAX))? {
                let (_, row) = row?;
                entries.push(decode_entry(row.value())?);
                bytes += row.value().len();
                if bytes >= RESTORE_BYTES {
                    break;
                }
            }
            Ok(entries)
        })
    }

    fn restore_entries(&self, ticket: &Ticket, entries: Vec<WireEntry>) -> Result<(), StoreError> {
        let topic = ticket.topic();
        let mut batch = Batch::new();
        let mut authors = BTreeSet::new();
        for wire in entries {
            let entry =
                log::trusted(wire).map_err(|cause| self.error("restore a left topic in", cause))?;
            // The roster's access replaces this one when the topic opens, and releases what counts.
            if ticket.closed_space().is_some() && authors.insert(entry.signer()) {
                batch.keep_note(
                    topic,
                    Note::Access(entry.signer(), WriteAccess::UpTo(Cut::default())),
                );
            }
            if let Some(control) = Control::of(&entry).filter(|_| entry.signer() == ticket.owner())
            {
                batch.keep_control(
                    topic,
                    ControlRow {
                        seq: entry.header().seq(),
                        hash: entry.hash(),
                        bytes: control.to_bytes().into(),
                    },
                );
            }
            batch.extend([entry]);
        }
        batch.keep_note(topic, Note::SetAside);
        self.commit(&batch).map(drop)
    }
}

impl Leftover {
    fn decode(row: &[u8]) -> Result<Self> {
        let (entries, ticket, recovery_link, erases, roster) =
            decode_canonical("leftover row", row, usize::MAX).map_err(Cause::invalid)?;
        Ok(Self {
            entries,
            ticket,
            recovery_link,
            erases,
            roster,
        })
    }

    /// Removes the row, but not its entries. [`Self::put`] must follow.
    pub(super) fn take(tables: &mut Tables<'_>, topic: TopicId) -> Result<Self> {
        let row = tables.leftover.remove(topic.as_bytes())?;
        row.map_or_else(|| Ok(Self::default()), |row| Self::decode(row.value()))
    }

    /// The closed space whose roster this is.
    pub fn roster_of(&self) -> Option<TopicId> {
        self.roster.as_ref().map(|roster| roster.space)
    }

    pub(super) fn push(
        &mut self,
        table: &mut redb::Table<'_, Fixed<40>, Blob>,
        topic: TopicId,
        entry: &WireEntry,
    ) -> Result<()> {
        let row = encode_canonical(entry);
        table.insert(&entry_key(topic, self.entries), row.as_slice())?;
        self.entries += 1;
        Ok(())
    }

    /// Writes no row if nothing is kept.
    pub(super) fn put(self, tables: &mut Tables<'_>, topic: TopicId) -> Result<()> {
        let Self {
            entries,
            ticket,
            recovery_link,
            erases,
            roster,
        } = self;
        remove_each(
            &mut tables.leftover_entry,
            entry_key(topic, entries)..=entry_key(topic, u64::MAX),
        )?;
        if entries > 0 || recovery_link.is_some() || roster.is_some() {
            let row = encode_canonical(&(entries, ticket, recovery_link, erases, roster));
            tables.leftover.insert(topic.as_bytes(), row.as_slice())?;
        }
        Ok(())
    }
}

pub(super) fn entry_at(tables: &ReadTables, topic: TopicId, index: u64) -> Result<WireEntry> {
    let row = tables.leftover_entry.get(&entry_key(topic, index))?;
    decode_entry(row.ok_or(Cause::Damaged("a leftover"))?.value())
}

fn decode_entry(row: &[u8]) -> Result<WireEntry> {
    decode_canonical("leftover_entry row", row, usize::MAX).map_err(Cause::invalid)
}

/// A roster is a leftover of its own, so that discarding the space's recovery link spares it.
fn roster_id(space: TopicId) -> TopicId {
    let mut bytes = *space.as_bytes();
    bytes[31] = !bytes[31];
    TopicId::from_bytes(bytes)
}

fn entry_key(topic: TopicId, index: u64) -> [u8; 40] {
    let mut key = [0; 40];
    key[..32].copy_from_slice(topic.as_bytes());
    key[32..].copy_from_slice(&index.to_be_bytes());
    key
}
