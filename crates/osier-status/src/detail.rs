//! What a topic's state has no field for: how far its history is proven, and what to do next.

use osier_core::{Away, NodeId, Timestamp};

/// The evidence behind a topic's phase.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CompletionDetail {
    /// The history is proven complete up to this time, in every phase. It comes from the archives'
    /// signed checkpoints, and may be early but is never late by their clocks.
    pub complete_until: Option<Timestamp>,
    /// The archives whose entries are proven only up to a time before `complete_until`.
    pub away: Vec<Away>,
    /// Entries from before this time may be lost: a person has declared an archive complete, or replaced a server. "Complete"
    /// covers only what is left.
    pub lost_before: Option<Timestamp>,
    /// Items that arrived without their text, which no archive has supplied so far. Deleted and
    /// replaced items count too, if they were dropped before they reached this node.
    pub withheld_items: u64,
    /// Whether this node has lost entries and has yet to get them back. It does not write
    /// meanwhile, unless a person allows it.
    pub is_recovering: bool,
    /// How many entries this node once announced, if it has lost some of them and lacks them still.
    pub entries_before_loss: Option<u64>,
    /// Whether another process was running with this node's key a short while ago.
    pub has_duplicate: bool,
    /// How many of this node's own entries no trusted archive is known to have stored. Always 0 on
    /// a trusted archive.
    pub pending_entries: u64,
    /// The archive that has failed to store this light node's pending entries, as when it is full.
    pub refused_by: Option<NodeId>,
    /// Whether this light node has reached an archive again, and this topic waits for its turn.
    pub is_reconnecting: bool,
    /// How many light nodes get their entries from this node now.
    pub light_members: u64,
    /// Why this node has lately refused entries of other members. It is not complete meanwhile.
    pub refusal: Option<String>,
    /// How many milliseconds this node's clock is ahead of every other archive's, or behind it if
    /// negative. It is 0 unless the node cannot make up for that, so that its messages may be out of
    /// order.
    pub clock_error_ms: i64,
    /// What a person can do to make the history complete. `None` if it is, or if waiting will do.
    pub next_step: Option<NextStep>,
}

/// The one thing that helps a topic to become complete.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum NextStep {
    /// Start these archives, or make them reachable.
    ReachArchives(Vec<NodeId>),
    /// Start these members, or make them reachable. They may hold what this node has lost.
    ReachMembers(Vec<NodeId>),
    /// Make this node's own bucket readable.
    RepairBucket,
    /// Trust this node, which is connected and says that it is a complete archive.
    TrustArchive(NodeId),
    /// Follow the next step of this archive, which is not complete itself.
    AskArchive(NodeId),
    /// Declare the history complete here. No node is left that could add to it.
    DeclareComplete,
}
