//! Checks "complete as of" against what the writer, and all other archives, held at that time.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, NodeId, OrderKey, Timestamp, TopicId};
use osier_session::Lsn;

use super::Checks;
use crate::{clock::Time, event::NodeIndex};

#[derive(Debug, Default)]
pub(super) struct Checkpoints {
    uploads: BTreeMap<(NodeId, Timestamp), Upload>,
    /// The last one reported, by node, its disk's generation, and writer.
    reported: BTreeMap<(NodeIndex, u32, NodeId), Timestamp>,
}

#[derive(Debug)]
struct Upload {
    writer: NodeIndex,
    entries: BTreeSet<(OrderKey, EntryHash)>,
    /// What the writer lacked of the global history.
    lacked: Option<String>,
}

impl Checks {
    pub(crate) fn uploaded(
        &mut self,
        now: Time,
        writer: NodeIndex,
        id: NodeId,
        topic: TopicId,
        time: Timestamp,
    ) {
        let upload = Upload {
            writer,
            entries: self.held(writer, topic),
            lacked: self.lacks_history(now, writer, topic, Lsn::new(u64::MAX)),
        };
        self.checkpoints.uploads.insert((id, time), upload);
    }

    /// A node must forget the times that lie in its future (`POL-42`).
    pub(crate) fn clock_set(&mut self, node: NodeIndex, wall: Timestamp) {
        self.checkpoints
            .reported
            .retain(|(of, ..), time| *of != node || !time.is_far_ahead_of(wall));
    }

    /// Returns what is wrong with `node` relying on this checkpoint.
    pub(super) fn refutes_checkpoint(
        &mut self,
        writer: NodeId,
        time: Timestamp,
        node: NodeIndex,
        topic: TopicId,
        upto: Lsn,
    ) -> Option<String> {
        let Some(upload) = self.checkpoints.uploads.get(&(writer, time)) else {
            return Some("it was never uploaded".to_owned());
        };
        let last = self
            .checkpoints
            .reported
            .insert((node, self.disks[node], writer), time);
        if last > Some(time) {
            return Some("it is rolled back".to_owned());
        }
        let mine = self.holdings.get(&(node, topic))?;
        let missing = upload.entries.iter().find(|(key, hash)| {
            Some(*key) >= mine.floor
                && mine.at.get(hash).is_none_or(|at| *at > upto)
                && !self.is_withdrawn_for(node, hash)
        });
        let missing =
            missing.map(|(_, hash)| format!("{hash:?} of n{} is not held", upload.writer));
        missing.or_else(|| upload.lacked.clone())
    }
}
