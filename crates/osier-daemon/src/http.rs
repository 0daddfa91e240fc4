//! The local HTTP API: topics, entries, events, status, health, metrics, and the dashboard.
//!
//! `server` serves the routes of `api` on loopback, behind the checks of `auth`. `in_process` runs
//! them without a socket. The crate `osier_api` has the JSON types.

mod api;
mod auth;
pub(crate) mod in_process;
mod limit;
mod login_link;
mod metric;
mod openapi;
pub(crate) mod server;
