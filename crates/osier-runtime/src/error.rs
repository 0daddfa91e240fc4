//! Errors from starting or calling a node.

use std::{mem::discriminant, net::SocketAddr, sync::Arc};

use osier_core::TopicId;
use osier_status::CommandError;
use osier_store::StoreError;

/// Why starting a node, or a call on a running one, failed.
///
/// It is `Clone` because every caller of a node that has failed gets the same error.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
#[deny(missing_docs)]
pub enum NodeError {
    /// The socket could not be bound.
    #[error(
        "cannot listen on {listen}: {cause}; if another node uses the port, stop it or listen on \
         another one (port 0 takes a free one)"
    )]
    Bind {
        /// The address that was asked for.
        listen: SocketAddr,
        /// What the operating system said.
        cause: String,
    },
    /// A configured address is invalid.
    #[error("{text:?} is not an address: write ip:port, as 192.0.2.7:4400, or a relay's https URL")]
    Address {
        /// The text that was given.
        text: String,
    },
    /// The proxy or the certificates for reaching iroh relays cannot be used.
    #[error("cannot use {setting}: {cause}")]
    RelaySetting {
        /// What was configured.
        setting: String,
        /// What is wrong with it, and what to do.
        cause: String,
    },
    /// A configured relay URL is invalid.
    #[error("{text:?} is not the URL of a relay ({cause}); write it as https://relay.example/")]
    Relay {
        /// The text that was given.
        text: String,
        /// What is wrong with it.
        cause: String,
    },
    /// Multicast DNS could not be started.
    #[error(
        "cannot ask the local network for peers: {0}; switch mDNS off, or check that a network \
         interface with multicast is up"
    )]
    Mdns(String),
    /// A call on the store failed.
    #[error("the store failed while {doing}: {cause}")]
    Store {
        /// What the node was doing.
        doing: &'static str,
        /// The store's error.
        #[source]
        cause: Arc<StoreError>,
    },
    /// The store holds something that cannot be read, or an earlier failure has closed it.
    #[error("the store failed while {doing}: {cause}")]
    StoreUnusable {
        /// What the node was doing.
        doing: &'static str,
        /// What is wrong.
        cause: String,
    },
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

/// Errors are equal if they are of the same variant and say the same.
impl PartialEq for NodeError {
    fn eq(&self, other: &Self) -> bool {
        discriminant(self) == discriminant(other) && self.to_string() == other.to_string()
    }
}

impl Eq for NodeError {}
