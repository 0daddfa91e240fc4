//! Tasks, timers and blocking work: all that a node needs from its platform besides a network and a
//! disk.
//!
//! `native` maps them to tokio and to threads, and `browser` to the event loop of one worker. Both
//! have the same items, so other crates need no `cfg`. Channels and locks come from `tokio::sync`,
//! which works on both.

#[cfg_attr(not(target_family = "wasm"), path = "native.rs")]
#[cfg_attr(target_family = "wasm", path = "browser.rs")]
mod platform;
mod tracker;

pub use platform::*;
pub use tracker::TaskTracker;
