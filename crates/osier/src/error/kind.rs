//! The causes of errors, whichever part of the node met them.

use std::io;

use osier_bucket::BucketError;
use osier_runtime::NodeError;
use osier_status::{CommandError, RosterError};
use osier_store::{StoreError, StoreFault};

use super::Error;

/// The cause of an [`Error`], for programs that react to some causes.
///
/// A full disk, for example, is [`ErrorKind::DiskFull`] whether it stopped a write, a backup or the
/// creation of the key file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// An argument or a setting is invalid, such as a mistyped ticket or an entry that is too large.
    InvalidInput,
    /// This node has no such topic, entry, space or bucket.
    NotFound,
    /// This node may not do that in the topic: it is not the owner, or it has no grant to write.
    NotPermitted,
    /// The node has lost entries, and does not write until it has them back.
    Recovering,
    /// A saved cursor or position belongs to a log that is gone. Read again from the start.
    StartOver,
    /// Too many topics, watchers or waiting writes.
    LimitReached,
    /// The call needs the network, and the node was opened offline.
    Offline,
    /// The node has been shut down, or has stopped after a failure.
    Stopped,
    /// The disk is full, or so nearly full that the node refuses to write.
    DiskFull,
    /// Another process has the data directory open.
    Locked,
    /// The store is damaged, or is not a store.
    Damaged,
    /// The node's key is missing, invalid, another node's, or readable by other users.
    Key,
    /// Reading or writing the data directory failed for another reason.
    Storage,
    /// The node cannot listen on its address, or has lost its socket.
    Network,
    /// A bucket is unreachable, refuses access or is damaged.
    Bucket,
    /// This build lacks a cargo feature, or the store is of a newer release.
    Unsupported,
    /// Anything else. A later release may give some of these errors a kind of their own.
    Other,
}

impl Error {
    /// The cause of the error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(error) => of_store(error),
            Self::Node(error) => of_node(error),
            Self::File { cause, .. } => of_io(cause),
            Self::Read(_) => ErrorKind::Storage,
            Self::Ticket(_)
            | Self::NotItsEntry { .. }
            | Self::NotAMessage { .. }
            | Self::NostrEntry(_)
            | Self::KeyReused
            | Self::PartialHistory
            | Self::Listed { .. }
            | Self::Manifest(_)
            | Self::Causal(_)
            | Self::Bucket(BucketError::Invalid(_)) => ErrorKind::InvalidInput,
            Self::UnknownTopic(_)
            | Self::UnknownEntry(_)
            | Self::UnknownSubject(_)
            | Self::NoSpace(_)
            | Self::NoBucket(_) => ErrorKind::NotFound,
            Self::NotOwner { .. } | Self::MayNotRetract { .. } => ErrorKind::NotPermitted,
            Self::PositionBeyond { .. } | Self::OtherLog(_) => ErrorKind::StartOver,
            Self::TooManyTopics { .. } => ErrorKind::LimitReached,
            Self::EntryOutOfReach(_) | Self::NotUpToDate { .. } => ErrorKind::Network,
            Self::Offline => ErrorKind::Offline,
            Self::Stopped => ErrorKind::Stopped,
            Self::TooOpen { .. }
            | Self::OpenToAllUsers { .. }
            | Self::KeyInvalid { .. }
            | Self::KeyMissing { .. }
            | Self::OtherKey { .. } => ErrorKind::Key,
            Self::Bucket(_) | Self::NotRestored { .. } => ErrorKind::Bucket,
            Self::FeatureMissing { .. } => ErrorKind::Unsupported,
        }
    }
}

fn of_io(error: &io::Error) -> ErrorKind {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => ErrorKind::DiskFull,
        _ => ErrorKind::Storage,
    }
}

fn of_store(error: &StoreError) -> ErrorKind {
    match error.fault() {
        StoreFault::DiskFull(_) | StoreFault::NoRoom { .. } => ErrorKind::DiskFull,
        StoreFault::Locked => ErrorKind::Locked,
        StoreFault::Damaged(_) | StoreFault::NotAStore(_) => ErrorKind::Damaged,
        StoreFault::Newer { .. } | StoreFault::Unreleased(_) => ErrorKind::Unsupported,
        StoreFault::Bucket(_) => ErrorKind::Bucket,
        StoreFault::Misuse(_) => ErrorKind::InvalidInput,
        _ => ErrorKind::Storage,
    }
}

fn of_node(error: &NodeError) -> ErrorKind {
    match error {
        NodeError::Command(error) => of_command(error),
        NodeError::Store { cause, .. } => of_store(cause),
        NodeError::StoreUnusable { .. } => ErrorKind::Storage,
        NodeError::Address { .. } | NodeError::Relay { .. } | NodeError::RelaySetting { .. } => {
            ErrorKind::InvalidInput
        }
        NodeError::Bind { .. } | NodeError::Mdns(_) | NodeError::SocketLost => ErrorKind::Network,
        NodeError::TooManyWatchers(_) => ErrorKind::LimitReached,
        NodeError::Stopped | NodeError::Failed => ErrorKind::Stopped,
        _ => ErrorKind::Other,
    }
}

fn of_command(error: &CommandError) -> ErrorKind {
    match error {
        CommandError::UnknownTopic(_) => ErrorKind::NotFound,
        CommandError::MayNotWrite(_)
        | CommandError::Roster(
            RosterError::NotPermitted(_) | RosterError::LinkClosed(_) | RosterError::Halted(_),
        ) => ErrorKind::NotPermitted,
        CommandError::Invalid(_) | CommandError::Roster(RosterError::Invalid(_)) => {
            ErrorKind::InvalidInput
        }
        CommandError::Overloaded | CommandError::OutboxFull | CommandError::TopicFull(_) => {
            ErrorKind::LimitReached
        }
        CommandError::Recovering => ErrorKind::Recovering,
        CommandError::Roster(_) => ErrorKind::Network,
        CommandError::DiskFull(_) => ErrorKind::DiskFull,
        CommandError::Disk(_) => ErrorKind::Storage,
        _ => ErrorKind::Other,
    }
}
