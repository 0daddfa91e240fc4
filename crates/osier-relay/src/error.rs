//! Errors from starting the relay or importing events.

use std::{io, net::SocketAddr};

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RelayError {
    #[error("cannot listen on {listen} for Nostr clients: {cause}")]
    Bind {
        listen: SocketAddr,
        #[source]
        cause: io::Error,
    },
    #[error("cannot start the relay's threads: {0}; check the limit of processes (ulimit -u)")]
    Thread(#[source] io::Error),
    #[error("relay.plugin failed: {0}")]
    Plugin(#[from] crate::PluginError),
    #[error(
        "the relay's own key and events cannot be banned or removed: they record its members and groups"
    )]
    OwnKey,
    #[error(
        "without this key's records, a node with groups off would serve its private groups; first run the \
         node with relay.groups on until its topics are complete, and then remove the key"
    )]
    LastRecords,
    #[error(
        "the relay has no event at that address; if it was removed, `osier moderate log` has its id"
    )]
    UnknownAddress,
    #[error(transparent)]
    Action(#[from] crate::moderation::ActionInvalid),
    #[error(transparent)]
    Lease(#[from] crate::LeaseRefused),
    #[error(transparent)]
    Index(#[from] osier_nostr_db::EventDbError),
    #[error(transparent)]
    Search(#[from] osier_nostr_db::fulltext::SearchError),
    #[error(transparent)]
    Node(#[from] osier::Error),
}
