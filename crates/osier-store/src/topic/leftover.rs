//! What a node keeps of a topic that it has left, because it may exist nowhere else (`STO-231`).

use std::collections::BTreeSet;

use osier_core::{
    Control, Cut, Note, Ticket, TopicId, WireEntry, WriteAccess, decode_canonical, encode_canonical,
};
use redb::ReadableTable;

use crate::{
    Batch, ControlRow, Store, StoreError, error::Cause, log, maintenance::scrub::UNSCRUBBED, schema,
};

#[derive(Debug, Clone, Default)]
pub struct Leftover {
    pub entries: Vec<WireEntry>,
    /// Of a closed space whose member has not saved it.
    pub recovery_link: Option<String>,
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
            let (entries, recovery_link) =
                decode_canonical("leftover row", row.value(), usize::MAX)
                    .map_err(Cause::invalid)?;
            Ok(Leftover {
                entries,
                recovery_link,
            })
        })
    }

    /// The next scrub clears what it replaces from the file.
    pub fn set_leftover(&self, topic: TopicId, leftover: &Leftover) -> Result<(), StoreError> {
        self.write("keep part of a left topic in", |txn| {
            let tables = &mut txn.tables;
            if tables.leftover.remove(topic.as_bytes())?.is_some() {
                tables.meta.insert(UNSCRUBBED, [].as_slice())?;
                self.raise_retraction_flag();
            }
            if !leftover.entries.is_empty() || leftover.recovery_link.is_some() {
                let row = encode_canonical(&(&leftover.entries, &leftover.recovery_link));
                tables.leftover.insert(topic.as_bytes(), row.as_slice())?;
            }
            Ok(())
        })
    }

    /// Puts the entries back into a topic that was joined again, and is not syncing yet.
    pub fn restore_leftover(&self, ticket: &Ticket) -> Result<(), StoreError> {
        let topic = ticket.topic();
        let mut leftover = self.leftover(topic)?;
        if leftover.entries.is_empty() {
            return Ok(());
        }
        let mut batch = Batch::new();
        let mut authors = BTreeSet::new();
        for wire in std::mem::take(&mut leftover.entries) {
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
        self.commit(&batch)?;
        self.set_leftover(topic, &leftover)
    }
}
