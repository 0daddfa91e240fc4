//! How a command of an application ends.

use osier_core::{NodeId, TopicId};

/// The result of sending an ephemeral item (`GOS-209`). Delivery is never confirmed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PassedOn {
    /// Handed to the gossip swarm.
    Sent,
    /// Not sent: there is no gossip neighbour.
    Alone,
    /// Not sent: larger than 3,840 bytes.
    TooLarge,
    /// Not sent: this node sends too many of them too quickly.
    TooMany,
}

/// A node lacks write access to a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this node may not write in the topic: {why}")]
#[non_exhaustive]
pub struct NotGranted {
    /// The topic.
    pub topic: TopicId,
    /// The node that can grant access.
    pub owner: NodeId,
    /// The node that tried to write.
    pub node: NodeId,
    /// Whether it ever had a grant.
    pub why: NotGrantedBecause,
}

impl NotGranted {
    #[doc(hidden)]
    pub fn new(topic: TopicId, owner: NodeId, node: NodeId, why: NotGrantedBecause) -> Self {
        Self {
            topic,
            owner,
            node,
            why,
        }
    }
}

/// Why a node lacks write access.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum NotGrantedBecause {
    /// No grant is known locally, though one may be on its way.
    NeverGranted,
    /// The owner's latest record for the node is a revocation.
    Revoked,
    /// Revoked during the commit. The entry is quarantined, and a new grant would release it.
    RevokedMeanwhile,
}

impl std::fmt::Display for NotGrantedBecause {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::NeverGranted => "it has not received a grant",
            Self::Revoked => "its grant was revoked",
            Self::RevokedMeanwhile => "its grant was revoked during the write, which is kept aside",
        })
    }
}

/// Why a command failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CommandError {
    /// This node has not joined the topic, or has left it.
    #[error("this node does not take part in topic {0}; join it with a ticket first")]
    UnknownTopic(TopicId),
    /// The topic requires a grant, and this node has none (`ENT-213`).
    #[error("{0}")]
    MayNotWrite(NotGranted),
    /// The command makes no sense, such as an entry that is too large.
    #[error("{0}")]
    Invalid(String),
    /// The queue of writes is full.
    #[error("too many writes are waiting for the disk; try again in a moment")]
    Overloaded,
    /// The node has lost entries and has not got them back yet (`STO-212`).
    #[error(
        "this node has lost entries of the topic, perhaps its own, and a write before it has them \
         back could fork its chain"
    )]
    Recovering,
    /// The disk is full, or nearly so. Nothing was written.
    #[error("could not write to the disk: {0}")]
    DiskFull(String),
    /// The disk or the store failed in another way.
    #[error("could not write to the disk: {0}")]
    Disk(String),
    /// A replay node has no room for more entries that wait for an archive (`STO-225`).
    #[error("this node has no room for more messages that no archive has yet")]
    OutboxFull,
    /// The topic has reached the size that this node's operator allows (`STO-230`).
    #[error("the topic has reached its limit of {0} bytes on this node")]
    TopicFull(u64),
    /// The roster of a closed space stands in the way.
    #[error(transparent)]
    Roster(#[from] RosterError),
}

/// Why a change to a closed space, or a write in one of its topics, has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RosterError {
    /// The archive that puts the space's changes in order is out of reach. Nothing has changed, and nothing is queued.
    #[error(
        "cannot reach the space's server, so nothing has changed: {0}; try again when it is back"
    )]
    SequencerUnreachable(String),
    /// The request was sent, and may have been carried out.
    #[error(
        "the space's server has not answered, so the change may or may not have been made; check the space when the server is back"
    )]
    Unanswered,
    /// The sequencer cannot make changes at present.
    #[error("{0}")]
    Unavailable(String),
    /// This device, member or link may not do it.
    #[error("{0}")]
    NotPermitted(String),
    /// The link has expired, is used up, was withdrawn, or is unknown.
    #[error("{0}")]
    LinkClosed(String),
    /// The change does not fit the roster, as with a name that is in use.
    #[error("{0}")]
    Invalid(String),
    /// The space has forked, or has lost a removal. It waits for a person.
    #[error("{0}")]
    Halted(String),
}
