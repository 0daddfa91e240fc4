//! The local HTTP API: topics, entries, events, status, health, metrics, and the dashboard.
//!
//! [`Console`] serves the routes of `api` on loopback, behind the checks of `auth`. [`InProcess`]
//! runs them without a socket. `page/` is the dashboard, and `osier_api` has the JSON types.

mod http;

pub use self::http::api::control::Control;
pub use self::http::api::moderation::Moderation;
pub use self::http::api::moderation::ModerationError;
pub use self::http::in_process::InProcess;
pub use self::http::server::Console;
pub use self::http::server::ConsoleError;
pub use self::http::server::Nostr;
pub use self::http::server::RelayFigures;
pub use self::http::server::Settings;
