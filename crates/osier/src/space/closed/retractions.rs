//! An admin's retractions in a space's stream (`CLO-9`). They are records of the roster, so no topic's log has them.

use std::collections::{BTreeSet, VecDeque};

use osier_core::{EntryHash, RecordHash, TopicId};
use osier_roster::Change;

use crate::{Result, Space, SpaceCursor};

#[derive(Debug)]
pub(in crate::space) struct AdminRetractions {
    /// Where the stream has begun.
    from: SpaceCursor,
    /// How many records have been read, and the last of them.
    read: Option<(usize, RecordHash)>,
    /// The records that have been queued, or that came before `from`.
    known: BTreeSet<RecordHash>,
    /// The messages that they name.
    targets: BTreeSet<EntryHash>,
    /// At most one for each record of the roster, and one for the message that was just delivered.
    due: VecDeque<Due>,
}

#[derive(Debug)]
pub(in crate::space) struct Due {
    /// `None` if it is repeated.
    pub(in crate::space) record: Option<RecordHash>,
    pub(in crate::space) topic: TopicId,
    pub(in crate::space) message: EntryHash,
}

impl AdminRetractions {
    pub(in crate::space) const fn new(from: SpaceCursor) -> Self {
        Self {
            from,
            read: None,
            known: BTreeSet::new(),
            targets: BTreeSet::new(),
            due: VecDeque::new(),
        }
    }

    /// Queues those that are new. If the record of the cursor was lost with a server, all are.
    pub(in crate::space) fn read(&mut self, space: &Space) -> Result<()> {
        let Some(log) = space.control.roster_log()? else {
            return Ok(());
        };
        // A record keeps its position. If a term has dropped the last one, any part of the roster may be new.
        let kept = self.read.filter(|(_, last)| log.contains(*last));
        let records = log.records();
        self.read = records.last().map(|last| (records.len(), last.hash()));
        let mut found = Vec::new();
        for record in &records[kept.map_or(0, |(count, _)| count)..] {
            let change = record.request().map(osier_roster::Request::change);
            let Some(&Change::Retract { topic, message }) = change else {
                continue;
            };
            if self.known.insert(record.hash()) {
                self.targets.insert(message);
                let record = Some(record.hash());
                found.push(Due {
                    record,
                    topic,
                    message,
                });
            }
            if self.from.is_at_record(record.hash()) {
                found.clear();
            }
        }
        self.due.extend(found);
        Ok(())
    }

    /// A message may have been read just before its retraction, and have waited in a queue since.
    pub(in crate::space) fn note_delivery(&mut self, topic: TopicId, message: EntryHash) {
        if self.targets.contains(&message) {
            let record = None;
            self.due.push_front(Due {
                record,
                topic,
                message,
            });
        }
    }

    pub(in crate::space) fn next(&mut self) -> Option<Due> {
        self.due.pop_front()
    }
}
