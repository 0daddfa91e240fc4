//! What the control topic of a closed space keeps beside its empty log (`CLO-12`).

use osier_core::{CompletenessRecord, MemberId, NodeId, Note, RosterStep, TopicId};
use osier_view::{LinkedDevices, Lsn};
use redb::ReadableTable;

use super::{note, number_or_create};
use crate::{
    Store, StoreError,
    error::Result,
    file::format,
    maintenance::scrub::UNSCRUBBED,
    schema::{
        TableSet, Tables, Transaction,
        codec::fixed,
        key::{self, TopicNo},
        table::Scan,
    },
};

/// Something about a closed space that only this node knows. The numbers are the stored form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpaceNote {
    /// The seed of a recovery link that the application has yet to save.
    RecoverySeed = 0,
    /// The id of the token with which this server has taken the space.
    Hosting = 1,
}

impl Store {
    /// The rows of a roster's journal, oldest first.
    pub fn roster_journal(&self, space: TopicId) -> Result<Vec<Vec<u8>>, StoreError> {
        self.read_topic("read a roster in", space, |tables, no| {
            tables.roster.rows(no, |_: Lsn, row| Ok(row.to_vec()))
        })
    }

    pub fn space_note(
        &self,
        space: TopicId,
        name: SpaceNote,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        self.read_topic("read about a space in", space, |tables, no| {
            let row = tables.space_note.get(&note_key(no, name))?;
            Ok(row.map(|row| row.value().to_vec()))
        })
    }

    /// `None` removes the note, and has the next scrub clear its bytes from the file.
    pub fn set_space_note(
        &self,
        space: TopicId,
        name: SpaceNote,
        value: Option<&[u8]>,
    ) -> Result<(), StoreError> {
        self.write("keep a note about a space in", |txn| {
            let tables = &mut txn.tables;
            let key = note_key(number_or_create(tables, &space)?, name);
            if let Some(value) = value {
                tables.space_note.insert(&key, value)?;
            } else if tables.space_note.remove(&key)?.is_some() {
                tables.meta.insert(UNSCRUBBED, [].as_slice())?;
                self.raise_retraction_flag();
            }
            Ok(())
        })?;
        if name == SpaceNote::Hosting {
            self.note_hosting_changed();
        }
        Ok(())
    }
}

pub(super) fn put(tables: &mut Tables<'_>, no: TopicNo, step: &RosterStep) -> Result<()> {
    if step.is_upgraded {
        format::raise(tables, format::WITH_SPANS)?;
    }
    let last = tables.roster.keys::<Lsn>(key::prefix(no))?.next_back();
    let mut number = last.transpose()?.map_or(0, Lsn::get);
    for row in &step.rows {
        number += 1;
        let key = key::log(no, Lsn::new(number));
        tables.roster.insert(&key, row.as_slice())?;
    }
    for (device, member) in &step.devices {
        let key = key::node(no, device);
        tables.device.insert(&key, member.as_bytes())?;
    }
    for (topic, time) in &step.created {
        let created = number_or_create(tables, topic)?;
        let complete = CompletenessRecord::new(true, *time);
        note::put(tables, created, &Note::Completeness(complete))?;
    }
    Ok(())
}

impl<T: Transaction> TableSet<T> {
    /// The bytes of the id of a device's member.
    pub(crate) fn member_of(&self, space: TopicNo, device: NodeId) -> Result<[u8; 32]> {
        let row = self.device.get(&key::node(space, &device))?;
        Ok(row.map_or(*device.as_bytes(), |row| *row.value()))
    }

    pub(crate) fn linked_devices(&self, topic: TopicNo) -> Result<LinkedDevices> {
        let mut linked = LinkedDevices::default();
        let Some(space) = self.ticket(topic)?.and_then(|ticket| ticket.closed_space()) else {
            return Ok(linked);
        };
        let space = self.number_or_unknown(&space)?;
        for row in self.device.scan(key::prefix(space))? {
            let (key, row) = row?;
            let member = MemberId::from_bytes(*row.value());
            linked.0.insert(key::fields(key.value())?, member);
        }
        Ok(linked)
    }
}

fn note_key(no: TopicNo, name: SpaceNote) -> [u8; 5] {
    fixed(&(no, [name as u8]))
}
