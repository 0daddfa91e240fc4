//! The loss of a server decides no dispute, and makes no retraction of a removed device count (`CLO-17`).

use std::collections::BTreeSet;

use osier_core::{NodeId, TopicId, WriteAccess};

use super::{Bringer, Repair};
use crate::{
    amendment::{Amendment, Beyond, Revision},
    change::Change,
    record::Record,
};

impl Repair<'_> {
    pub(super) fn carry_disputes(&mut self, record: &Record, revisions: &[Revision]) {
        if self.dropped.bringer == Bringer::Stranger || self.sequencer.log.has_made_good(record) {
            return;
        }
        for revision in revisions {
            if let WriteAccess::UpTo(cut) = self
                .chain
                .roster
                .write_access(revision.topic, revision.device)
                && revision
                    .dispute()
                    .is_some_and(|beyond| !beyond.cut.spans().iter().all(|span| cut.contains(span)))
            {
                self.record_dispute(&Revision {
                    cut,
                    ..revision.clone()
                });
            }
        }
        // The branch comes again with each of its witnesses, also after an admin has decided.
        self.amend(
            self.sequencer.now,
            Amendment::Suspend {
                removal: record.hash(),
                grants: BTreeSet::new(),
                cuts: Vec::new(),
            },
        );
    }

    /// A removal that was repeated on this branch has kept what the device wrote in between.
    pub(super) fn dispute_repeated_cuts(&mut self, device: NodeId) {
        let topics: Vec<TopicId> = self.chain.roster.topics().keys().copied().collect();
        for topic in topics {
            let present = self.chain.roster.write_access(topic, device);
            if present != WriteAccess::All
                && present != self.dropped.chain.roster.write_access(topic, device)
                && !self.was_taken(topic, device)
                && let Some(revision) = self.read_cut(topic, device, true)
            {
                self.record_dispute(&revision);
            }
        }
    }

    /// Adds to what the roster names already.
    pub(super) fn record_dispute(&mut self, revision: &Revision) {
        let Some(found) = revision.dispute() else {
            return;
        };
        let named = self
            .chain
            .roster
            .set_aside(revision.topic)
            .find(|(device, ..)| *device == revision.device);
        let named = named.map_or_else(
            || Beyond::nothing(&revision.cut),
            |(_, named, _)| named.clone(),
        );
        let beyond = if found.erases.is_subset(&named.erases) {
            named
        } else {
            named.union(found)
        };
        self.amend(
            self.sequencer.now,
            Amendment::Revise(vec![Revision {
                beyond: Some(beyond),
                ..revision.clone()
            }]),
        );
    }

    /// Whether an admin has knowingly made a device's entries count, since the branches parted.
    fn was_taken(&self, topic: TopicId, device: NodeId) -> bool {
        let mut requests = self.chain.records[self.shared..]
            .iter()
            .filter_map(Record::request);
        requests.any(|request| matches!(request.change(), Change::Settle { topic: of, device: by, takes: true, .. } if (*of, *by) == (topic, device)))
    }
}
