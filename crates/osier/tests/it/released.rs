//! Programs written against the released crate must still compile.
//!
//! Do not update them with the crate: a change that breaks them breaks users too. Compiling is the
//! test, so nothing runs.

#![expect(dead_code, reason = "that they compile is what is tested")]

mod chat;
mod types;
mod v0_2;
mod v0_3;
mod watch;
