//! The sentences that describe states and events, for all front ends.
//!
//! They only report what the engine decided. Countdowns are left to the front end, because they
//! would be stale on arrival.

pub(crate) mod completion;
pub(crate) mod error;
mod event;
pub(crate) mod grant;
mod network;
pub(crate) mod provider;
pub(crate) mod space;
pub(crate) mod timeline;
pub(crate) mod topic;

use chrono::{DateTime, SecondsFormat};
use osier::BehindCause;

/// Formats milliseconds since 1970 as RFC 3339, in UTC.
pub fn time(ms: u64) -> String {
    match ms.try_into().ok().and_then(DateTime::from_timestamp_millis) {
        Some(time) => time.to_rfc3339_opts(SecondsFormat::Millis, true),
        None => format!("{ms} ms after 1970"),
    }
}

/// A number of entries, in words.
pub fn entries(count: u64) -> String {
    format!("{count} {}", if count == 1 { "entry" } else { "entries" })
}

fn join(parts: impl IntoIterator<Item = String>, separator: &str) -> String {
    Vec::from_iter(parts).join(separator)
}

fn behind(cause: BehindCause, lag: u64) -> String {
    let cause = match cause {
        BehindCause::GossipLagged => "live messages arrived too fast",
        BehindCause::LinkLost => "the connection to its provider was lost",
        BehindCause::NewProvider => "another provider may hold more",
        BehindCause::Gap => "an entry arrived without its predecessor",
        BehindCause::Watermark => "a trusted node holds more",
    };
    match lag {
        0 => cause.to_owned(),
        _ => format!("{cause} (at least {} missing)", entries(lag)),
    }
}
