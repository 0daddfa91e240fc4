//! Errors from starting or calling a node.

use std::net::SocketAddr;

use osier_core::TopicId;
use osier_status::CommandError;

/// Why a call on a node failed. Causes are text so that the error is `Clone` and `Eq`: every caller
/// of a failed node gets a copy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NodeError {
    /// The socket could not be bound.
    #[error(
        "cannot listen on {listen}: {cause}; if another node uses the port, stop it or listen on \
         another one (port 0 takes a free one)"
    )]
    Bind { listen: SocketAddr, cause: String },
    /// A configured address is invalid.
    #[error("{text:?} is not an address: write ip:port, as 192.0.2.7:4400, or a relay's https URL")]
    Address { text: String },
    /// A configured relay URL is invalid.
    #[error("{text:?} is not the URL of a relay ({cause}); write it as https://relay.example/")]
    Relay { text: String, cause: String },
    /// Multicast DNS could not be started.
    #[error(
        "cannot ask the local network for peers: {0}; switch mDNS off, or check that a network \
         interface with multicast is up"
    )]
    Mdns(String),
    /// The store could not be read or written.
    #[error("the store failed while {doing}: {cause}")]
    Store { doing: &'static str, cause: String },
    /// The thread that writes to disk could not be started.
    #[error("cannot start the disk thread: {0}; check the limit of processes (ulimit -u)")]
    Thread(String),
    /// The operating system has no randomness.
    #[error("the operating system gives no random bytes: {0}; try again once it has started up")]
    Randomness(String),
    /// The engine rejected the command.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// The topic has too many watchers.
    #[error("topic {0} has too many watchers; close some and try again")]
    TooManyWatchers(TopicId),
    /// The node has been shut down.
    #[error("the node has stopped; start it again")]
    Stopped,
    /// The socket stopped working, as when its address is taken off the interface.
    #[error(
        "the socket for peers has failed, probably because its address was removed; start the \
         node again, or listen on 0.0.0.0"
    )]
    SocketLost,
    /// The driver, the disk thread or a network task panicked.
    #[error("the node has failed and stopped; start it again, and report it with its log")]
    Failed,
}
