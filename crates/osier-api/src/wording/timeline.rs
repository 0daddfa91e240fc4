//! Describes a timeline's status.

use osier::{NodeId, TimelineStatus, Unproven, internal::RelayUse};

use super::{completion, join, network};
use crate::Status;

pub(crate) fn text(status: &TimelineStatus, relays: &RelayUse) -> String {
    let first = match &status.unproven {
        Some(unproven) => reason(unproven),
        None if status.is_topic_complete => "The whole history is here.".to_owned(),
        None => "No message is missing among these.".to_owned(),
    };
    let away = status.away.iter().map(completion::absence);
    let has_failed = matches!(status.unproven, Some(Unproven::Failed(_)));
    let obstacle = network::without_relay(relays).filter(|_| has_failed);
    join([first].into_iter().chain(obstacle).chain(away), " ")
}

pub(crate) fn reason(unproven: &Unproven) -> String {
    match unproven {
        Unproven::Waiting(nodes) if nodes.is_empty() => {
            "Waiting for an archive that can confirm these messages.".to_owned()
        }
        Unproven::Waiting(nodes) => {
            let nodes = join(nodes.iter().map(NodeId::short), ", ");
            format!("Waiting for {nodes} to confirm these messages.")
        }
        Unproven::Failed(reasons) if reasons.is_empty() => {
            "Messages may be missing: no trusted archive is known.".to_owned()
        }
        Unproven::Failed(reasons) => {
            let explain = |(node, why): &(NodeId, _)| format!("{}: {why}", node.short());
            let reasons = join(reasons.iter().map(explain), "; ");
            format!("Messages may be missing, because no archive has confirmed them. {reasons}.")
        }
        Unproven::Diverged => {
            "Messages may be missing: the trusted providers hold different histories.".to_owned()
        }
        Unproven::NoSuchMessage => "The topic has no message with this hash.".to_owned(),
        Unproven::Offline => "Messages may be missing: the node is not running.".to_owned(),
        _ => "Messages may be missing.".to_owned(),
    }
}

/// The topic's status is read a moment after the timeline's, and may be complete by then.
pub(crate) fn incomplete(topic: Option<&Status>) -> String {
    match topic.filter(|topic| !topic.complete) {
        Some(topic) => topic.text.clone(),
        None => "The rest of the history is being fetched.".to_owned(),
    }
}
