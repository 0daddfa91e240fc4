//! End-to-end tests with real `osier` processes and loopback sockets.
//!
//! A test that needs more than Rust says so in `#[ignore = "needs …"]`. `cargo xtask test` reads
//! these reasons, provides what they name, and runs those tests.

// The tests stop and suspend nodes with signals, which Windows lacks.
#![cfg(unix)]

mod bucket;
mod cli;
mod compat;
mod examples;
mod relay;
mod support;
mod sync;
