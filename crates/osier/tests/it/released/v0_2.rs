//! The examples and types of 0.2.0, commit efb00b82.

mod chat;
mod hello;
mod types;
mod watch;
