//! The crate's error type.

use std::{
    io,
    path::{Path, PathBuf},
};

use osier_bucket::BucketError;
use osier_core::{EntryHash, Malformed, NodeId, TicketInvalid, TopicId};
use osier_runtime::NodeError;
use osier_status::CommandError;
use osier_store::StoreError;

/// Not exported: with a second parameter, `osier::Result::Ok(())` would not imply the error type.
pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a call failed. [`Error::fault`] says who can fix it, and [`Error::hint`] how.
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
    #[error("topic {0} is not a joined space; `space join` takes a space's ticket")]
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
    /// A restore would replace another node's key.
    #[error("{} is the key of another node", path.display())]
    OtherKey {
        /// The key file.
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
    /// The node has [`TOPICS_MAX`](crate::TOPICS_MAX) topics.
    #[error(
        "cannot add the topic {name:?}: a node has at most {} topics",
        crate::TOPICS_MAX
    )]
    TooManyTopics {
        /// The topic that was refused.
        name: String,
    },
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
            | Self::Listed { .. }
            | Self::Manifest(_)
            | Self::OtherKey { .. }
            | Self::FeatureMissing { .. }
            | Self::Bucket(BucketError::Invalid(_))
            | Self::Node(NodeError::Command(
                CommandError::MayNotWrite(_) | CommandError::Invalid(_),
            )) => Fault::Caller,
            Self::UnknownTopic(_)
            | Self::NoSpace(_)
            | Self::NoBucket(_)
            | Self::Node(NodeError::Command(CommandError::UnknownTopic(_))) => Fault::Unknown,
            Self::Stopped
            | Self::Bucket(BucketError::Unreachable(_) | BucketError::Incomplete)
            | Self::Node(
                NodeError::Stopped
                | NodeError::TooManyWatchers(_)
                | NodeError::Command(CommandError::Overloaded | CommandError::Recovering),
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
                | Self::Node(NodeError::Store { .. })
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

    /// What to do next, where the error itself does not say.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::File { .. } => "check the path, its permissions and the free disk space",
            Self::KeyInvalid { .. } => "restore the key from a copy, or start a new node elsewhere",
            Self::KeyMissing { .. } => {
                "copy the key back, or move store.redb away to start fresh. To keep the history \
                 under a new identity that owns none of it, run \
                 `(umask 077; openssl rand -hex 32 > key)` in the data directory"
            }
            Self::Read(_) => "`osier check` reports what is damaged",
            Self::UnknownTopic(_) => "`osier topic ls` lists the topics",
            Self::Offline => "start the node with `osier run`",
            // The other faults of a ticket say what to do themselves.
            Self::Ticket(TicketInvalid::Malformed(_)) => "a topic's name has 1 to 128 bytes",
            Self::PositionBeyond { .. } => "it comes from another store; begin at the start",
            Self::OtherLog(_) => "begin at the start, and skip the hashes that you have",
            Self::TooManyTopics { .. } => "leave another topic first, or run a second node",
            Self::NotOwner { .. } => {
                "ask its owner, or use this node's own list: `osier trust add`"
            }
            Self::NotItsEntry { .. } => "`osier log TOPIC --json` shows entries with their hashes",
            Self::Listed { .. } => {
                "leave the space first (`osier topic leave SPACE`), or take the topic off its list \
                 at its owner (`osier space rm SPACE TOPIC`)"
            }
            Self::NoSpace(_) => "`osier space ls` lists the spaces",
            Self::Manifest(_) => "make a second space for more topics",
            Self::Bucket(error) => error.hint(),
            Self::NoBucket(_) => "`osier archive TOPIC URL` sets one",
            Self::OtherKey { .. } => "restore into an empty data directory",
            Self::Node(NodeError::Command(CommandError::Recovering)) => {
                "run the node and follow the next step in `osier status`; `osier publish --force` \
                 accepts the risk"
            }
            Self::Stopped => "start it again",
            Self::FeatureMissing { .. } => "use a build with that feature, which is on by default",
            _ => "",
        }
    }
}
