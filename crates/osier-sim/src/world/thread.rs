//! Applications that reply, and read threads.

use bytes::Bytes;
use osier_core::{EntryHash, Kind, Thread};
use osier_sync::{Scope, TimelineId};

use super::{World, timeline::window};
use crate::event::NodeIndex;

impl World {
    pub fn reply(&mut self, (node, topic): (NodeIndex, usize), parent: EntryHash, text: &str) {
        let items = vec![
            Bytes::copy_from_slice(text.as_bytes()),
            Thread(parent).item(),
        ];
        self.write(node, topic, Kind::APPLICATION, vec![items]);
    }

    /// Opens a timeline on the newest replies to a message.
    pub fn open_thread(
        &mut self,
        node: NodeIndex,
        topic: usize,
        parent: EntryHash,
        size: u32,
    ) -> TimelineId {
        self.open_reader(
            node,
            topic,
            window(Scope::Replies(Thread(parent)), None, size),
        )
    }

    /// The same for some message that has replies, if there is one.
    pub(super) fn open_any_thread(&mut self, node: NodeIndex, topic: usize, size: u32) {
        let threads = &self.checks.threads;
        let choice = usize::try_from(self.next_timeline).expect("few timelines");
        if let Some(thread) = threads.values().nth(choice % threads.len().max(1)) {
            self.open_thread(node, topic, thread.0, size);
        }
    }
}
