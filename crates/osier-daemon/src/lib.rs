//! A node as a service: its settings, its Nostr relay, its local HTTP API and the dashboard.
//!
//! `osier run` starts a [`Daemon`]. The other commands call that daemon's API, or, if none is
//! running, the same handlers in an [`OfflineNode`]. So each command has one implementation.
//!
//! | module | purpose |
//! | --- | --- |
//! | `daemon` | starts and stops the parts: **start here** |
//! | [`config`] | the settings, and where each value comes from |
//! | `running` | applies changed settings to a running node |
//! | [`nostr`] | turns the settings into a relay, its topics and its mirrors |
//! | [`iroh_relay`] | turns the settings into the built-in iroh relay and its URL |
//! | `http` | the local API; `../dashboard` has the page that it serves |
//! | `offline` | the API without a listener or a network |
//! | `error`, [`advice`], `reporter` | what the operator is told |

pub mod config;
mod daemon;
mod error;
mod http;
pub mod iroh_relay;
pub mod nostr;
mod offline;
mod reporter;
mod running;
mod store_wait;

pub use osier_http::advice;

pub use self::{
    daemon::Daemon,
    error::DaemonError,
    http::server::ApiServerError,
    offline::{OfflineNode, restore},
    reporter::Reporter,
    running::{NotReloaded, Running},
    store_wait::StoreWait,
};
