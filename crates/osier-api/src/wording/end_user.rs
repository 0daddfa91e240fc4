//! The line that an app shows about a timeline, values or unread counts.
//!
//! Its readers know no node ids and no terms of the protocol. To them, an archive is a server.

use osier::{TimelineStatus, ValueUpdate};

use super::join;
use crate::view_code::ViewCode;

pub(crate) fn timeline_text(status: &TimelineStatus) -> String {
    let proven = if status.lost_before.is_some() {
        "Some earlier messages may have been lost with a server."
    } else if status.is_topic_complete {
        "The whole history is here."
    } else {
        "These messages are up to date."
    };
    let state = state(
        ViewCode::of(status.unproven.as_ref()),
        proven,
        "Messages may be missing",
    );
    with_caveats(
        state,
        status.is_proven() && !status.away.is_empty(),
        status.withheld_labels,
    )
}

pub(crate) fn values_text(update: &ValueUpdate) -> String {
    let state = state(
        ViewCode::of(update.unproven.as_ref()),
        "This is up to date.",
        "This may be out of date",
    );
    let withheld = update.withheld_labels + update.values.withheld;
    with_caveats(
        state,
        update.is_proven() && !update.away.is_empty(),
        withheld,
    )
}

pub(crate) fn unread_text(code: ViewCode) -> String {
    if matches!(code, ViewCode::ByDate | ViewCode::StoppedEarly) {
        return "Some unread counts are estimates.".to_owned();
    }
    state(
        code,
        "The unread counts are up to date.",
        "The unread counts may be out of date",
    )
}

/// `doubt` says what it means that the view is not proven.
fn state(code: ViewCode, proven: &str, doubt: &str) -> String {
    let cause = match code {
        ViewCode::Proven => return proven.to_owned(),
        ViewCode::Loading => return "Waiting for the server.".to_owned(),
        ViewCode::NoAccess => return "You have no access to this now.".to_owned(),
        ViewCode::NoSuchMessage => return "There is no such message.".to_owned(),
        ViewCode::Unreachable => "a server cannot be reached. Trying again",
        ViewCode::Unconfirmed | ViewCode::ByDate | ViewCode::StoppedEarly => {
            "the server cannot confirm what it has. Trying again"
        }
        ViewCode::NoArchive => "no server can confirm what is here",
        ViewCode::Diverged => "the servers disagree",
        ViewCode::Storage => "this device cannot save changes",
        ViewCode::Indexing => "this device is finishing an update",
        ViewCode::NotRunning => "syncing is turned off",
    };
    format!("{doubt}: {cause}.")
}

fn with_caveats(state: String, has_absent_server: bool, withheld: u64) -> String {
    let absence = has_absent_server.then_some("A server cannot be reached, and may have more.");
    let gaps = (withheld > 0).then_some("Some changes could not be loaded.");
    let caveats = absence.into_iter().chain(gaps).map(str::to_owned);
    join([state].into_iter().chain(caveats), " ")
}
