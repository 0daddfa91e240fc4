//! Describes the status of a timeline, or of a view on values, to an operator.

use osier::{Away, NodeId, TimelineStatus, Unproven, ValueUpdate, internal::RelayUse};

use super::{completion, join, network, sentence, short_list, status_text, time};
use crate::Topic;

/// The words for what a view shows.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shown {
    noun: &'static str,
    /// What it means that they are not proven.
    doubt: &'static str,
}

pub(crate) const MESSAGES: Shown = Shown {
    noun: "messages",
    doubt: "Messages may be missing",
};

pub(crate) const VALUES: Shown = Shown {
    noun: "values",
    doubt: "Values may be missing or outdated",
};

pub(crate) fn details(status: &TimelineStatus, relays: &RelayUse) -> String {
    let loss = status.lost_before.map(super::roster::loss);
    let proven = if let Some(loss) = &loss {
        loss
    } else if status.is_topic_complete {
        "The whole history is here."
    } else {
        "No message is missing among these."
    };
    describe(
        (status.unproven.as_ref(), proven),
        MESSAGES,
        (&status.away, status.withheld_labels),
        relays,
    )
}

pub(crate) fn values_details(update: &ValueUpdate, relays: &RelayUse) -> String {
    let proven = if update.values.count == 0 {
        "No value is set."
    } else {
        "These values are up to date."
    };
    let withheld = update.withheld_labels + update.values.withheld;
    describe(
        (update.unproven.as_ref(), proven),
        VALUES,
        (&update.away, withheld),
        relays,
    )
}

/// `proven` is the sentence for a view that is.
fn describe(
    (unproven, proven): (Option<&Unproven>, &str),
    shown: Shown,
    (away, withheld): (&[Away], u64),
    relays: &RelayUse,
) -> String {
    let mut causes = Vec::new();
    let mut step = None;
    let state = match unproven {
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
            format!("{}.", shown.doubt)
        }
        Some(unproven) => reason(unproven, shown),
        None => proven.to_owned(),
    };
    causes.extend(completion::absence(away));
    match withheld {
        0 => {}
        1 => causes.push("One value has come without its content.".to_owned()),
        count => causes.push(format!("{count} values have come without their content.")),
    }
    status_text(state, causes, step)
}

/// Unlike [`details`], this has the failure of every provider.
pub(crate) fn reason(unproven: &Unproven, Shown { noun, doubt }: Shown) -> String {
    match unproven {
        Unproven::Waiting(nodes) if nodes.is_empty() => {
            format!("Waiting for an archive that can confirm these {noun}.")
        }
        Unproven::Waiting(nodes) => {
            let nodes = short_list(nodes.iter().map(NodeId::short));
            format!("Waiting for {nodes} to confirm these {noun}.")
        }
        Unproven::Failed(reasons) if reasons.is_empty() => {
            format!("{doubt}: no trusted archive is known.")
        }
        Unproven::Failed(reasons) => {
            let explain = |(node, why): &(NodeId, _)| format!("{}: {why}", node.short());
            let reasons = join(reasons.iter().map(explain), "; ");
            format!("{doubt}, because no archive has confirmed them. {reasons}.")
        }
        Unproven::Diverged => format!("{doubt}: the trusted providers hold different histories."),
        Unproven::NoSuchMessage => "The topic has no message with this hash.".to_owned(),
        Unproven::NoAccess => format!(
            "{doubt}: this device has no access to the topic now, or the space has halted. The space's roster says why."
        ),
        Unproven::RosterNotStored => format!(
            "{doubt}: this node cannot store a change of the space's members. Check its disk."
        ),
        Unproven::Offline => format!("{doubt}: the node is not running."),
        Unproven::Indexing => format!(
            "{}: this node is searching its bucket for them, once after an upgrade.",
            VALUES.doubt
        ),
        Unproven::CountedByDate => "The read mark names no place in the log that was counted, so only messages with later \
            dates were. Take a mark from a proven timeline."
            .to_owned(),
        Unproven::CountGivenUp => "The count has stopped short of its limit, because too many other entries follow the read \
            mark. Take a newer mark."
            .to_owned(),
        _ => format!("{doubt}."),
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
