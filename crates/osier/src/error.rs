//! The crate's error type.

mod hint;
mod kind;

use std::{
    io,
    path::{Path, PathBuf},
};

use osier_bucket::{BucketError, service::ServiceError};
use osier_core::{EntryHash, Kind, Malformed, NodeId, TicketInvalid, TopicId};
use osier_runtime::NodeError;
use osier_status::CommandError;
use osier_store::StoreError;

pub use self::kind::ErrorKind;

/// Not exported: with a second parameter, `osier::Result::Ok(())` would not imply the error type.
pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a call failed.
///
/// [`Error::kind`] gives the cause in a form that is easy to match, [`Error::fault`] says who can fix
/// it, and [`Error::hint`] says how. The variants have the details.
///
/// ```
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let dir = tempfile::tempdir()?;
/// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
/// use osier::ErrorKind;
///
/// match node.create_topic("").await {
///     Ok(topic) => println!("created {}", topic.id()),
///     Err(error) => match error.kind() {
///         ErrorKind::InvalidInput => println!("choose another name: {}", error.hint()),
///         ErrorKind::DiskFull => println!("free some disk space"),
///         _ => return Err(error.into()),
///     },
/// }
/// # node.shutdown().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A file operation in the data directory failed.
    #[error("cannot {doing} {}: {cause}", path.display())]
    File {
        /// The operation.
        doing: &'static str,
        /// The file.
        path: PathBuf,
        /// The underlying error.
        #[source]
        cause: io::Error,
    },
    /// A secret file is readable by other users.
    #[error(
        "{} can be read by others (mode {mode:o}); run `chmod 600 {}`, and if others may have \
         read it, start a new node", path.display(), path.display()
    )]
    TooOpen {
        /// The file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The key file does not hold a key.
    #[error("{} does not hold a key of 64 hex digits", path.display())]
    KeyInvalid {
        /// The key file.
        path: PathBuf,
    },
    /// There is a store but no key. A new key would be a different node.
    #[error("the node's key {} is missing, but its store exists", path.display())]
    KeyMissing {
        /// The key file.
        path: PathBuf,
    },
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The topic's log cannot be read.
    #[error("cannot read the topic's history: {0}")]
    Read(String),
    /// The node failed or refused a command.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The ticket or topic name is invalid.
    #[error(transparent)]
    Ticket(#[from] TicketInvalid),
    /// This node has no such topic.
    #[error("this node does not take part in topic {0}")]
    UnknownTopic(TopicId),
    /// The operation is reserved for the topic's owner.
    #[error("topic {topic} belongs to node {owner}, and only its owner can do this")]
    NotOwner {
        /// The topic.
        topic: TopicId,
        /// Its owner.
        owner: NodeId,
    },
    /// A revocation names an entry that is not held, or not of that node.
    #[error("{entry} is not held here, or is not signed by node {node}")]
    NotItsEntry {
        /// The node being revoked.
        node: NodeId,
        /// The entry given as its last.
        entry: EntryHash,
    },
    /// The topic is not the control topic of a joined space.
    #[error("topic {0} is not a joined space")]
    NoSpace(TopicId),
    /// A topic cannot be left while a space of this node lists it.
    #[error("the space {space:?} lists topic {topic}, and would join it again")]
    Listed {
        /// The topic.
        topic: TopicId,
        /// The space's name.
        space: String,
    },
    /// The space's manifest would be invalid.
    #[error(transparent)]
    Manifest(#[from] Malformed),
    /// The operation needs the network, but the node was opened offline.
    #[error("the node was opened offline, so it cannot follow a topic")]
    Offline,
    /// A position that this log has not reached.
    #[error("position {at} is beyond the end of this node's log, {end}")]
    PositionBeyond {
        /// The requested position.
        at: crate::Position,
        /// The end of the log.
        end: crate::Position,
    },
    /// A listing in causal order cannot continue.
    #[error("cannot list the topic in causal order: {0}")]
    Causal(&'static str),
    /// Object storage failed.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The topic is not archived to object storage.
    #[error("topic {0} has no bucket")]
    NoBucket(TopicId),
    /// A topic's history could not be restored in full.
    #[error("cannot restore topic {name:?}: {why}")]
    NotRestored {
        /// The topic's name.
        name: String,
        /// What is wrong with the bucket.
        why: String,
    },
    /// The data directory belongs to a node with another key.
    #[error("{} is the key of another node", path.display())]
    OtherKey {
        /// The file that holds the other key.
        path: PathBuf,
    },
    /// The node was shut down while the call ran.
    #[error("the node was shut down")]
    Stopped,
    /// On Windows, the access control list of a secret file admits all users.
    #[error(
        "{} can be read by all users; remove their access under Properties, Security, and if \
         others may have read it, start a new node", path.display()
    )]
    OpenToAllUsers {
        /// The file.
        path: PathBuf,
    },
    /// A call or setting needs a cargo feature that this build lacks.
    #[error(
        "{needed_for} needs the cargo feature `{feature}` of osier, and this program was built \
         without it"
    )]
    FeatureMissing {
        /// The feature's name.
        feature: &'static str,
        /// What was asked for.
        needed_for: &'static str,
    },
    /// A cursor comes from a log that this node no longer has.
    #[error("the cursor {0} belongs to another log: this node was restored, or has joined again")]
    OtherLog(crate::Cursor),
    /// An entry is not held, and no archive could say whether it exists.
    #[error("entry {0} is not on this node, and no archive that could have it has answered")]
    EntryOutOfReach(EntryHash),
    /// The node has [`TOPICS_MAX`](crate::TOPICS_MAX) topics.
    #[error(
        "cannot add the topic {name:?}: a node has at most {} topics",
        crate::TOPICS_MAX
    )]
    TooManyTopics {
        /// The topic that was refused.
        name: String,
    },
    /// The topic has no entry with this hash, as far as this node can tell.
    #[error("the entry {0} was not found in this topic")]
    UnknownEntry(EntryHash),
    /// A value's subject is a hash, and the topic has no message with it, as far as this node can tell.
    #[error("the subject {0} is no message of this topic")]
    UnknownSubject(EntryHash),
    /// Only a message's author and the topic's owner can retract it.
    #[error("cannot retract {entry}: node {author} wrote it, and this node does not own the topic")]
    MayNotRetract {
        /// The message.
        entry: EntryHash,
        /// Its author.
        author: NodeId,
    },
    /// Only messages and values can be retracted, not records such as grants.
    #[error("cannot retract {entry}: it is a record of kind {}, not a message", kind.get())]
    NotAMessage {
        /// The entry.
        entry: EntryHash,
        /// Its kind.
        kind: Kind,
    },
    /// An entry of the Nostr relay holds events of many people, and the relay's own records.
    #[error("cannot retract {0}: it holds Nostr events, perhaps of many people")]
    NostrEntry(EntryHash),
    /// The key of [`Topic::publish_once`](crate::Topic::publish_once) belongs to another write.
    #[error("this key was used for a write with other content")]
    KeyReused,
    /// The call depends on the history, and an archive may have entries that this node lacks.
    #[error("nothing was changed: the archive {} may have entries of {topic:?} that this node lacks", archive.short())]
    NotUpToDate {
        /// The topic's name.
        topic: String,
        /// The archive that has not confirmed the history.
        archive: NodeId,
    },
    /// The call needs the whole history, and this node keeps only the newest part.
    #[error("this node keeps only the newest part of the topic, and would miss older messages")]
    PartialHistory,
}

/// Who can fix an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The request is invalid.
    Caller,
    /// The request names something that does not exist here.
    Unknown,
    /// The condition is temporary: retry.
    Busy,
    /// The machine's operator must act.
    Local,
}

impl Error {
    /// A refusal of the caller's input. `cause` says what to do instead.
    pub(crate) fn invalid(cause: impl Into<String>) -> Self {
        Self::Node(NodeError::Command(CommandError::Invalid(cause.into())))
    }

    pub(crate) fn read(cause: impl std::fmt::Display) -> Self {
        Self::Read(cause.to_string())
    }

    pub(crate) fn file(doing: &'static str, path: &Path, cause: io::Error) -> Self {
        Self::File {
            doing,
            path: path.to_owned(),
            cause,
        }
    }

    /// Who can fix the error.
    pub fn fault(&self) -> Fault {
        match self {
            Self::Store(error) if error.is_misuse() => Fault::Caller,
            Self::Ticket(_)
            | Self::Offline
            | Self::PositionBeyond { .. }
            | Self::OtherLog(_)
            | Self::TooManyTopics { .. }
            | Self::Causal(_)
            | Self::NotOwner { .. }
            | Self::NotItsEntry { .. }
            | Self::MayNotRetract { .. }
            | Self::NotAMessage { .. }
            | Self::NostrEntry(_)
            | Self::KeyReused
            | Self::PartialHistory
            | Self::Listed { .. }
            | Self::Manifest(_)
            | Self::OtherKey { .. }
            | Self::FeatureMissing { .. }
            | Self::Bucket(BucketError::Invalid(_))
            | Self::Node(NodeError::Command(
                CommandError::MayNotWrite(_) | CommandError::Invalid(_),
            )) => Fault::Caller,
            Self::Node(NodeError::Command(CommandError::Roster(_))) => match self.kind() {
                ErrorKind::Network => Fault::Busy,
                _ => Fault::Caller,
            },
            Self::UnknownTopic(_)
            | Self::UnknownEntry(_)
            | Self::UnknownSubject(_)
            | Self::NoSpace(_)
            | Self::NoBucket(_)
            | Self::Node(NodeError::Command(CommandError::UnknownTopic(_))) => Fault::Unknown,
            Self::Stopped
            | Self::EntryOutOfReach(_)
            | Self::NotUpToDate { .. }
            | Self::Bucket(BucketError::Unreachable(_) | BucketError::Incomplete)
            | Self::Node(
                NodeError::Stopped
                | NodeError::TooManyWatchers(_)
                | NodeError::Command(
                    CommandError::Overloaded | CommandError::Recovering | CommandError::OutboxFull,
                ),
            ) => Fault::Busy,
            _ => Fault::Local,
        }
    }

    /// Whether the data directory is unusable.
    pub fn is_store(&self) -> bool {
        matches!(
            self,
            Self::File { .. }
                | Self::TooOpen { .. }
                | Self::OpenToAllUsers { .. }
                | Self::KeyInvalid { .. }
                | Self::KeyMissing { .. }
                | Self::Store(_)
                | Self::Read(_)
                | Self::Node(NodeError::Store { .. } | NodeError::StoreUnusable { .. })
        )
    }

    /// Whether a write was refused because it might fork this node's chain. See
    /// [`Topic::allow_writes`](crate::Topic::allow_writes).
    pub fn is_recovering(&self) -> bool {
        matches!(
            self,
            Self::Node(NodeError::Command(CommandError::Recovering))
        )
    }

    /// Whether a cursor or position is of no use any more, so that the reader must discard what it
    /// has read, and begin at the start.
    pub fn must_start_over(&self) -> bool {
        matches!(self, Self::OtherLog(_) | Self::PositionBeyond { .. })
    }

    /// Whether another process has the data directory open.
    pub fn is_locked(&self) -> bool {
        matches!(self, Self::Store(error) if error.is_locked())
    }
}

#[doc(hidden)]
impl From<ServiceError> for Error {
    fn from(error: ServiceError) -> Self {
        match error {
            ServiceError::Bucket(error) => Self::Bucket(error),
            ServiceError::Store(error) => Self::Store(error),
            ServiceError::Node(error) => Self::Node(error),
            ServiceError::Ticket(error) => Self::Ticket(error),
            ServiceError::File { doing, path, cause } => Self::File { doing, path, cause },
            ServiceError::Read(cause) => Self::Read(cause),
            ServiceError::UnknownTopic(topic) => Self::UnknownTopic(topic),
            ServiceError::NoBucket(topic) => Self::NoBucket(topic),
            ServiceError::NotRestored { name, why } => Self::NotRestored { name, why },
            ServiceError::Rejoin(cause) => Self::Read(cause.to_string()),
            ServiceError::Stopped => Self::Stopped,
        }
    }
}
