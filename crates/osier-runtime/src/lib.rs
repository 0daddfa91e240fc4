//! Drives the engine over iroh, iroh-gossip and the disk.
//!
//! The engine makes the decisions. This crate executes them, reports the results, and supplies time
//! and randomness.
//!
//! | module | what it holds |
//! | --- | --- |
//! | `handle` | [`Node`], the entry point |
//! | `config`, `start`, `shutdown` | the node's lifecycle |
//! | `topic` | stored topic records |
//! | `journal` | what a stored roster lacks of a copy |
//! | `driver`, `driver_event` | the event loop around the engine, and its messages |
//! | `disk`, `store_writer` | the thread that batches commits into the store |
//! | `net` | connections, streams, sessions, reads of buckets |
//! | `gossip` | one swarm per topic |
//! | `watch`, `ephemeral` | delivery to local subscribers |
//! | `clock`, `entropy` | time and randomness |
//! | `limit`, `metric`, `log_throttle`, `problem`, `error` | limits and diagnostics |

mod clock;
mod config;
mod disk;
mod driver;
mod driver_event;
mod entropy;
mod ephemeral;
mod error;
mod gossip;
mod handle;
mod journal;
mod limit;
mod log_throttle;
mod metric;
mod net;
mod problem;
mod shutdown;
mod start;
mod store_writer;
mod timeline;
mod topic;
mod watch;

pub use clock::wall_clock;
pub use config::{CACHE_BYTES_DEFAULT, Discovery, NodeConfig, OwnRelay};
pub use entropy::{new_secret, random_bytes};
pub use ephemeral::EphemeralStream;
pub use error::NodeError;
pub use handle::{BucketSnapshot, Node, Rosters};
pub use journal::{removed_topics, roster_step_to};
pub use limit::WATCHER_EVENTS_MAX;
pub use metric::{Figure, NodeMetrics};
pub use net::{BucketContents, BucketSource, EntryStream, HostAsk, RelayUse};
pub use osier_persist::trust_entry;
pub use problem::{Health, Problem, Problems};
pub use timeline::TimelineFeed;
pub use topic::{
    create_topic, is_space, keep_rule, mark_relays, mark_space, space_role, stored_roster,
    topic_record, topic_rule, topic_ticket, uses_relays,
};
pub use watch::EventStream;
