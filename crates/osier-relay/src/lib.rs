//! The Nostr relay over a node and its event index. This crate does the I/O; `osier_nostr` makes
//! the protocol decisions.
//!
//! ```text
//!  accept -> http (NIP-11, upgrade) -> connection: socket <-> osier_nostr::Connection
//!                                        |    ^ inbox
//!             verifiers, appender <- ingest  scan -> readers -> event index (snapshots)
//!                   |                    |    ^
//!                   v                    hub: who is subscribed to what
//!                 node: log and index in one transaction -> topics -> feed -> hub
//! ```
//!
//! | module | purpose |
//! | --- | --- |
//! | `server` | startup and shutdown, HTTP, the WebSocket, and one task per client |
//! | `access` | who may connect and publish: quotas, members, plugins, moderation |
//! | `ingest` | the path of an event from a client or a file into the log |
//! | `query` | answers from stored events, and whether `EOSE` may say `finish` |
//! | `live` | delivery of new events to open subscriptions |
//! | `mirror` | the client for other relays |
//! | `iroh` | the built-in iroh relay, which has nothing to do with Nostr but can share its port |
//! | `settings` | the server's settings, and the protocol settings that follow from them |
//! | `relay`, `clock`, `error` | shared state, time and errors |
//! | `metric` | counters |
//! | [`limit`] | every limit with its reason |
//!
//! An idle connection has no timer and no write buffer. Nothing is acknowledged before it is
//! durable.

mod access;
mod clock;
mod error;
mod ingest;
mod iroh;
pub mod limit;
mod live;
mod metric;
mod mirror;
mod query;
mod relay;
mod server;
mod settings;
#[cfg(test)]
mod testing;

pub use error::RelayError;
pub use iroh::{IrohAccess, IrohFigures, IrohRelay, IrohSettings};
pub use metric::{Metrics, Refusals};
pub use mirror::{
    Answer, Counted, Direction, Extent, Mirror, MirrorError, TransferOptions, TransferReport, count,
};
pub use osier_nostr::{
    Audience, EventKey, EventKind, Filter, IMPORT_SUBJECT, PublicKey, Quotas, Reason,
    Settings as NostrSettings, limit as nostr_limit, moderation,
    nip::{
        nip11::Identity,
        nip17::Gate,
        nip42::{RelayUrl, RelayUrls},
        nip45::HllRule,
    },
};
pub use osier_nostr_db::Decision;
pub use server::{Attached, Bridge, Server};
pub use settings::Settings;

pub use self::{
    access::{
        moderator::{Acted, Moderator},
        origins::{NotAnOrigin, Origin},
        plugin::{PluginError, PluginSettings},
    },
    ingest::{
        import::{EventSource, Imported, Importer, UnhostedGroups, is_authentic},
        import_records::ImportInput,
        running_imports::LeaseRefused,
        target::Target,
    },
    query::export::Exporter,
    server::{
        handle::Handle,
        proxies::{Network, NotANetwork, Proxies},
    },
};

/// The version of each index that the relay keeps, for `osier --version`.
pub const FORMATS: &[(&str, u32)] = &[
    ("event index", osier_nostr_db::FORMAT_VERSION),
    ("search index", osier_nostr_db::fulltext::FORMAT_VERSION),
];
