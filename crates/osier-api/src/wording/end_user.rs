//! The line that an app shows about a view, a topic, a space or a roster.
//!
//! Its readers know no node ids and no terms of the protocol. To them, an archive is a server.

use osier::{Membership, Roster, TimelineStatus, ValueUpdate};

use super::{join, status_text};
use crate::{state_code::StateCode, warning::Warning};

const WAY_BACK: &str =
    "To return, link it from another of your devices, or else ask for an invite.";

/// Stands before [`Warning::Away`], which any stronger claim would contradict.
const ALL_IN_REACH: &str = "All that can be reached is here.";

pub(crate) fn timeline_text(status: &TimelineStatus) -> String {
    let proven = if status.lost_before.is_some() {
        warning_text(Warning::Lost)
    } else if !status.away.is_empty() {
        ALL_IN_REACH
    } else if status.is_topic_complete {
        "The whole history is here."
    } else {
        "These messages are up to date."
    };
    let state = state(
        StateCode::of(status.unproven.as_ref()),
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
        StateCode::of(update.unproven.as_ref()),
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

pub(crate) fn unread_text(code: StateCode) -> String {
    if matches!(code, StateCode::ByDate | StateCode::StoppedEarly) {
        return "Some unread counts are estimates.".to_owned();
    }
    state(
        code,
        "The unread counts are up to date.",
        "The unread counts may be out of date",
    )
}

pub(crate) fn topic_text(code: StateCode, warnings: &[Warning]) -> String {
    let complete = if warnings.contains(&Warning::Lost) {
        "All that is left is here."
    } else {
        "The whole history is here."
    };
    history_text(code, complete, warnings)
}

/// It does not say "whole", because only its topics know of a loss that an archive has declared.
pub(crate) fn space_text(code: StateCode, warnings: &[Warning]) -> String {
    history_text(code, "Everything is up to date.", warnings)
}

fn history_text(code: StateCode, complete: &str, warnings: &[Warning]) -> String {
    let is_away = warnings.contains(&Warning::Away);
    let complete = if is_away { ALL_IN_REACH } else { complete };
    let is_up_to_date = matches!(code, StateCode::Complete | StateCode::Recent);
    // The state has said already that something may be missing.
    let told = warnings
        .iter()
        .filter(|warning| is_up_to_date || **warning != Warning::Away);
    let caveats = told.map(|warning| warning_text(*warning).to_owned());
    status_text(
        state(code, complete, "Messages may be missing"),
        caveats.collect(),
        None,
    )
}

pub(crate) fn roster_text(roster: &Roster) -> String {
    let usual = if roster.membership == Membership::Archive {
        "This is a server of the space."
    } else {
        "You are a member of this space."
    };
    let code = StateCode::of_roster(roster.membership, roster.halt);
    state(code.unwrap_or(StateCode::Proven), usual, "")
}

const fn warning_text(warning: Warning) -> &'static str {
    match warning {
        Warning::Undelivered => {
            "Others may not see some of your messages, because you lost the right to write here."
        }
        Warning::Refused => "The server does not take your messages now.",
        Warning::Lost => "Some earlier messages may have been lost with a server.",
        Warning::Away => "A server cannot be reached, and may have more.",
        Warning::Withheld => "Some changes could not be loaded.",
        Warning::Clock => "This device's clock seems to be wrong.",
    }
}

/// `doubt` says what it means that the view is not proven.
fn state(code: StateCode, proven: &str, doubt: &str) -> String {
    let cause = match code {
        StateCode::Proven | StateCode::Complete => return proven.to_owned(),
        StateCode::Recent => return "Recent messages are here, and up to date.".to_owned(),
        StateCode::NoList => return "Waiting for the owner to set this space up.".to_owned(),
        StateCode::Removed => {
            return format!("This device is no longer in the space. {WAY_BACK}");
        }
        StateCode::Unlisted => {
            return format!("The space does not know this device. {WAY_BACK}");
        }
        StateCode::Halted => {
            return "Nothing can be written until the owner or an admin has repaired the space."
                .to_owned();
        }
        StateCode::AsOf => "only a backup can be reached",
        StateCode::Recovering => {
            "this device is getting lost messages back, and sends none until then"
        }
        StateCode::DuplicateKey => "a copy of this device's data is in use elsewhere",
        StateCode::Loading => return "Waiting for the server.".to_owned(),
        StateCode::NoAccess => {
            return "You have no access to this now. Ask an admin of the space.".to_owned();
        }
        StateCode::NoSuchMessage => return "There is no such message.".to_owned(),
        StateCode::Unreachable => "a server cannot be reached. Trying again",
        StateCode::Unconfirmed | StateCode::ByDate | StateCode::StoppedEarly => {
            "no server can confirm this now. Trying again"
        }
        StateCode::NoArchive => "no server can confirm what is here",
        StateCode::Diverged => "the servers disagree",
        StateCode::Storage => "this device cannot save changes",
        StateCode::Indexing => "this device is finishing an update",
        StateCode::NotRunning => "syncing is turned off",
    };
    format!("{doubt}: {cause}.")
}

fn with_caveats(state: String, has_absent_server: bool, withheld: u64) -> String {
    let absence = has_absent_server.then_some(Warning::Away);
    let gaps = (withheld > 0).then_some(Warning::Withheld);
    let caveats = absence
        .into_iter()
        .chain(gaps)
        .map(|warning| warning_text(warning).to_owned());
    join([state].into_iter().chain(caveats), " ")
}
