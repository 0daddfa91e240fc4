//! Drives the engine over iroh, iroh-gossip and the disk.
//!
//! The engine makes the decisions. This crate executes them, reports the results, and supplies time
//! and randomness.
//!
//! | module | what it holds |
//! | --- | --- |
//! | `handle` | [`Node`]: what callers hold |
//! | `config`, `start`, `topic` | how a node begins, and how a topic does |
//! | `driver`, `driver_event` | one select, one engine, one closed enum of what can arrive |
//! | `disk`, `rows` | the thread that owns every write and merges what waits; the store's side |
//! | `net` | connections, streams, sessions |
//! | `gossip` | swarms, and the watchdog of the gossip actor |
//! | `watch` | those who follow a topic |
//! | `ephemeral` | those who listen for what is of the moment |
//! | `shutdown` | how a node ends |
//! | `clock`, `entropy` | time and randomness |
//! | `limit`, `metric`, `log_throttle`, `error` | bounds, counters, log lines, what can go wrong |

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
mod limit;
mod log_throttle;
mod metric;
mod net;
mod rows;
mod shared;
mod shutdown;
mod start;
mod topic;
mod watch;

pub use config::{Discovery, NodeConfig};
pub use entropy::{new_secret, random_bytes};
pub use ephemeral::EphemeralStream;
pub use error::NodeError;
pub use handle::Node;
pub use limit::WATCHER_EVENTS_MAX;
pub use metric::{Figure, NodeMetrics};
pub use topic::{
    create_topic, is_space, keep_rule, mark_space, topic_record, topic_rule, topic_ticket,
    trust_entry,
};
pub use watch::EventStream;
