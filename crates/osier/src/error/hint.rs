//! Remedies, in words that an application can show to its users.

use osier_core::{Malformed, TicketInvalid};
use osier_runtime::NodeError;
use osier_status::CommandError;

use super::Error;

impl Error {
    /// What to do next, where the error itself does not say. May be empty.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::File { .. } => "check the path, its permissions and the free disk space",
            Self::KeyInvalid { .. } => "restore the key from a copy, or start a new node elsewhere",
            Self::KeyMissing { .. } => {
                "supply the node's key or copy it back, or start a new node in another directory"
            }
            Self::OtherKey { .. } => "use that node's key, or an empty data directory",
            Self::Read(_) => "check the store to find out what is damaged",
            Self::UnknownTopic(_) => "join the topic with a ticket first",
            Self::Offline => "open the node online",
            // The other faults of a ticket say what to do themselves.
            Self::Ticket(TicketInvalid::Malformed(Malformed::Rule { rule, .. }))
                if rule.starts_with("CLO") =>
            {
                ""
            }
            Self::Ticket(TicketInvalid::Malformed(_)) => "a topic's name has 1 to 128 bytes",
            Self::PositionBeyond { .. } => "it comes from another store; begin at the start",
            Self::OtherLog(_) => "begin at the start, and skip the hashes that you have",
            Self::TooManyTopics { .. } => "leave another topic first, or run a second node",
            Self::NotOwner { .. } => "ask the topic's owner",
            Self::UnknownEntry(_) => "check the hash, or wait until the topic has synced",
            Self::UnknownSubject(_) => {
                "check the hash; to use an id as a name, give it a prefix, such as `member/`"
            }
            Self::MayNotRetract { .. } => "ask its author or the topic's owner to retract it",
            Self::NotAMessage { .. } => "name an entry of kind 0",
            Self::NostrEntry(_) => "have the relay's moderator remove the event",
            Self::KeyReused => "use a new key for each message",
            Self::NotUpToDate { .. } => "try again when this node has synced with that archive",
            Self::PartialHistory => "join the topic as a peer first",
            Self::Node(NodeError::Command(CommandError::TopicFull(_))) => {
                "retract messages, or raise the limit"
            }
            Self::NotItsEntry { .. } => "name an entry that the node has written in this topic",
            Self::Listed { .. } => {
                "leave the space first, or ask its owner to take the topic off the list"
            }
            Self::NoSpace(_) => "join the space with its ticket first",
            Self::Manifest(_) => "make a second space for more topics",
            Self::Bucket(error) => error.hint(),
            Self::NoBucket(_) => "archive the topic to a bucket first",
            Self::Node(NodeError::Command(CommandError::MayNotWrite(_))) => {
                "ask the topic's owner for a grant"
            }
            Self::Node(NodeError::Command(CommandError::Recovering)) => {
                "keep the node online until it has its entries back"
            }
            Self::Node(NodeError::Command(CommandError::OutboxFull)) => {
                "write again when an archive of the topic is connected, or join it again as a peer"
            }
            Self::EntryOutOfReach(_) => "try again when an archive of the topic is connected",
            Self::Stopped => "start it again",
            Self::FeatureMissing { .. } => "use a build with that feature, which is on by default",
            _ => "",
        }
    }
}
