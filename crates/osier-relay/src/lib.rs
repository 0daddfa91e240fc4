//! The Nostr relay over a node and its event index. This crate does the I/O; `osier_nostr` makes
//! the protocol decisions.
//!
//! ```text
//!  accept -> http (NIP-11, upgrade) -> connection: socket <-> osier_nostr::Connection
//!                                        |    ^ mail
//!             verifiers, appender <- ingest  scan -> readers -> event index (snapshots)
//!                   |                    |    ^
//!                   v                    hub: who is subscribed to what
//!                 node: log and index in one transaction -> topics -> feed -> hub
//! ```
//!
//! | module | purpose |
//! | --- | --- |
//! | `server`, `settings`, `handle`, `relay`, `clock` | startup, reload, shutdown and shared state |
//! | `accept`, `http`, `connection_limiter`, `proxies` | everything before the upgrade |
//! | `connection`, `socket` | the per-client task and its WebSocket |
//! | `peer`, `hub`, `observers`, `keepalive` | bounded inboxes, live fan-out, pings |
//! | `write_policy`, `plugin` | who may publish what |
//! | `membership`, `signer`, `stored` | members, and the events that the relay signs |
//! | `ingest`, `admission`, `target`, `ephemeral` | verifying, admitting and routing events |
//! | `gossip` | ephemeral events and requests between the relay's nodes |
//! | `quota`, `rate_limiter` | rate limits per key and address |
//! | `scan`, `search`, `memory_budget` | scans, searches, counts and negentropy, in bounded steps |
//! | `topics`, `suspension`, `feed`, `postponed`, `purge` | topic completion, new entries, expired events |
//! | `moderator`, `management` | removals and bans, and NIP-86 |
//! | `import`, `mirror` | events from files, and the client for other relays |
//! | `running_imports` | the imports during which `finish` is withheld |
//! | `workers`, `fair_queue` | thread pools that serve clients round-robin |
//! | `metric`, [`limit`] | counters, and every limit with its reason |
//!
//! An idle connection has no timer and no write buffer. Nothing is acknowledged before it is
//! durable.

mod access;
mod clock;
mod error;
mod ingest;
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
pub use metric::{Metrics, Refusals};
pub use mirror::{
    Answer, Counted, Direction, Extent, Mirror, MirrorError, TransferOptions, TransferReport, count,
};
pub use osier_nostr::{
    Audience, EventKey, Filter, PublicKey, Quotas, Reason, Settings as NostrSettings,
    limit as nostr_limit, moderation,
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
        import::{EventSource, Imported, Importer, is_authentic},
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
