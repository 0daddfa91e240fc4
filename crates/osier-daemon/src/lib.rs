//! The local HTTP API: topics, entries, events, status, health, metrics, and the dashboard.
//!
//! [`Console`] serves the routes of `api` on loopback, behind the checks of `auth`. [`InProcess`]
//! runs them without a socket. `page/` is the dashboard, and `osier_api` has the JSON types.

mod api;
mod auth;
mod error;
mod in_process;
pub mod limit;
mod login_link;
mod metric;
mod openapi;
mod server;

pub use api::{
    control::Control,
    moderation::{Moderation, ModerationError},
};
pub use in_process::InProcess;
pub use server::{Console, ConsoleError, Nostr, RelayFigures, Settings};
