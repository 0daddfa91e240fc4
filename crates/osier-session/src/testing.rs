//! Test support: an in-memory store, and a client and provider wired together.

mod memory;
mod pair;

pub use memory::{MemorySource, MemoryView, without_text};
pub use pair::{Direction, Pair, PairConfig, Transit};
