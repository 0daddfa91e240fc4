//! What a timeline delivers: messages, and what is known about them.

use std::sync::Arc;

use osier_core::{Away, Timestamp};
use osier_session::{Mark, ReadMark, UnreadCount};
use osier_status::TopicPhase;
use osier_sync::{Message, Unproven, Values};

/// A timeline at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TimelineUpdate {
    /// The whole window, oldest first, in the same order on every node.
    pub messages: Arc<[Message]>,
    /// The messages that were written since the last update while this node was synced. These are
    /// the ones to notify of. One that is dated earlier than the window is here too.
    pub live: Vec<Message>,
    /// What is proven.
    pub status: TimelineStatus,
    /// Where the place of [`Window::around`](crate::Window::around) stands, once that is known.
    pub place: Option<Mark>,
    /// The number of pages that have been asked for and that this update reflects.
    pub revision: u64,
    /// Pass it to [`Topic::mark_read`](crate::Topic::mark_read) once the person has seen this window.
    pub read_mark: ReadMark,
    /// What a timeline without messages has found.
    pub(crate) values: Values,
    pub(crate) unread: UnreadCount,
}

/// What is known about a timeline's window.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TimelineStatus {
    /// Why messages may be missing between the first and the last. `None` if the window is proven,
    /// as firmly as a complete topic is.
    pub unproven: Option<Unproven>,
    /// Whether there are, or may be, messages before the window.
    pub has_older: bool,
    /// Whether there are, or may be, messages after the window.
    pub has_newer: bool,
    /// Whether this node has the whole topic. If not, [`Topic::info`](crate::Topic::info) says why.
    /// A bucket's confirmation is not enough, because it ends at the last upload.
    pub is_topic_complete: bool,
    /// How syncing the whole topic stands. `None` while offline.
    pub topic_phase: Option<TopicPhase>,
    /// The archives that are out of reach. A proof leaves out what they took after their `since`.
    pub away: Vec<Away>,
    /// The topic's values that a member has passed on without their label, so that nobody knows what they are
    /// about. Counted only if values were asked for.
    pub withheld_labels: u64,
    /// Messages from before this time may have been lost with a server. No proof covers those.
    pub lost_before: Option<Timestamp>,
}

impl TimelineStatus {
    /// Whether no message is missing between the first and the last.
    pub const fn is_proven(&self) -> bool {
        self.unproven.is_none()
    }

    /// Whether the node is still asking. This is the time for a spinner.
    pub const fn is_loading(&self) -> bool {
        matches!(self.unproven, Some(Unproven::Waiting(_)))
    }
}
