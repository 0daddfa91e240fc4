//! The local HTTP API: topics, entries, events, status, health, metrics, and the dashboard.
//!
//! One listener on loopback. A request carries the bearer token of the data directory, but for
//! health, the description and the dashboard's own files; a request from a page of another origin,
//! or for another host, is refused.
//!
//! | module | what it holds |
//! | --- | --- |
//! | `server` | binding, serving, ending |
//! | `auth`, `login_link` | token, `Origin` and `Host`; one-time links |
//! | `api` | one file a group of paths |
//! | `in_process` | the same routes without a socket |
//! | `openapi`, `metric` | the description; the figures |
//! | `page/` | the dashboard: HTML, CSS and scripts as they are served |
//! | `json` | how events read as JSON |
//! | `limit` | every bound with unit, reason and consequence |
//! | `error` | `{ "error", "hint" }` |

mod api;
mod auth;
mod error;
mod in_process;
pub mod json;
pub mod limit;
mod login_link;
mod metric;
mod openapi;
mod server;

pub use in_process::InProcess;
pub use osier_api::{Refused, RelayNumbers};
pub use server::{Console, ConsoleError, Nostr, RelayFigures, Settings};
