//! Describes a timeline's status.

use osier::{NodeId, TimelineStatus, Unproven, internal::RelayUse};

use super::{completion, join, network, sentence, short_list, status_text, time};
use crate::Topic;

pub(crate) fn text(status: &TimelineStatus, relays: &RelayUse) -> String {
    let mut causes = Vec::new();
    let mut step = None;
    let state = match &status.unproven {
        Some(Unproven::Failed(reasons)) => {
            causes.extend(network::without_relay(relays));
            causes.push(match reasons.first() {
                Some((node, why)) => sentence(&format!(
                    "the node {} has not confirmed them ({why})",
                    node.short()
                )),
                None => "No trusted archive is known.".to_owned(),
            });
            step = Some("This node keeps trying.".to_owned());
            "Messages may be missing.".to_owned()
        }
        Some(unproven) => reason(unproven),
        None if status.is_topic_complete => "The whole history is here.".to_owned(),
        None => "No message is missing among these.".to_owned(),
    };
    causes.extend(completion::absence(&status.away));
    status_text(state, causes, step)
}

/// Unlike [`text`], this has the failure of every provider.
pub(crate) fn reason(unproven: &Unproven) -> String {
    match unproven {
        Unproven::Waiting(nodes) if nodes.is_empty() => {
            "Waiting for an archive that can confirm these messages.".to_owned()
        }
        Unproven::Waiting(nodes) => {
            let nodes = short_list(nodes.iter().map(NodeId::short));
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
pub(crate) fn incomplete(topic: Option<&Topic>) -> String {
    if let Some(why) = topic.and_then(|topic| topic.why.clone()) {
        return why;
    }
    match topic.and_then(|topic| topic.synced.as_ref()?.as_of) {
        Some(as_of) => format!(
            "Everything up to {} is here. Only a bucket confirms it, so newer messages may be \
             missing.",
            time(as_of)
        ),
        None => "The rest of the history is being fetched.".to_owned(),
    }
}
