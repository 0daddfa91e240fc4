//! The sentences that describe states and events, for all front ends.
//!
//! They only report what the engine decided. Countdowns are left to the front end, because they
//! would be stale on arrival.

pub(crate) mod completion;
pub(crate) mod end_user;
pub(crate) mod error;
mod event;
pub(crate) mod grant;
mod network;
mod next_step;
pub(crate) mod provider;
pub(crate) mod roster;
pub(crate) mod space;
pub(crate) mod timeline;
pub(crate) mod topic;

use chrono::{DateTime, SecondsFormat};
use osier::BehindCause;

/// Sentences in a status. The causes that do not fit are left to the fields.
const SENTENCES_MAX: usize = 3;

/// Nodes or topics that a sentence names. It counts the others.
const NAMES_MAX: usize = 3;

/// The visitor of a web page has no `osier` command.
const HAS_COMMANDS: bool = !cfg!(target_family = "wasm");

/// A status's text: the state, the causes that fit, and the next step. Each is one sentence, and the
/// most important cause comes first.
fn status_text(state: String, mut causes: Vec<String>, step: Option<String>) -> String {
    causes.truncate(SENTENCES_MAX - 1 - usize::from(step.is_some()));
    join([state].into_iter().chain(causes).chain(step), " ")
}

/// Makes one sentence of a clause, which may quote an error of several.
fn sentence(clause: &str) -> String {
    let mut text = clause.trim_end_matches('.').replace(". ", "; ");
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text + "."
}

fn short_list(names: impl IntoIterator<Item = String>) -> String {
    let mut names = names.into_iter();
    let shown = join(names.by_ref().take(NAMES_MAX), ", ");
    match names.count() {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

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
        BehindCause::GossipLagged => "some live messages were missed",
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
