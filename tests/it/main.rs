//! End-to-end tests with real `osier` processes and loopback sockets.

mod bucket;
mod cli;
mod compat;
mod examples;
mod relay;
mod support;
mod sync;
