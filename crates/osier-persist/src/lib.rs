//! Joins the engine to the store, for the node and the simulator alike.
//!
//! | module | what it does |
//! | --- | --- |
//! | `load` | reads the state in which the engine opens a topic |
//! | `commit`, `merge` | writes the engine's commits, prunes after them, and reports on each |
//! | `trust` | the rows of a node's trust list |
//!
//! Deliberately absent: clocks, threads and queues.

mod commit;
mod load;
mod merge;
mod trust;

pub use commit::{Committer, Transaction};
pub use load::{LoadError, load, replay_roster, stored_roster};
pub use trust::{trust_entry, trust_row};
