//! Describes how far a history is proven, and what endangers it.

use osier::{Away, NodeId, Timestamp};

use super::{sentence, short_list, time};
use crate::{Completion, TopicContext};

/// Says up to when an incomplete history is proven.
pub(super) fn proof(context: &TopicContext) -> Option<String> {
    let until = time(context.detail.complete_until?.as_millis());
    let exception = match &context.detail.away[..] {
        [] => String::new(),
        [away] => {
            let archive = archives(context, &[away.node]);
            match known(away.since) {
                Some(since) => format!(", except what {archive} took after {since}"),
                None => format!(", except what only {archive} holds"),
            }
        }
        several => format!(", except what only {} absent archives hold", several.len()),
    };
    Some(format!("Everything up to {until} is here{exception}."))
}

/// Warns that a complete history says nothing of what absent archives took meanwhile.
pub(super) fn absence(away: &[Away]) -> Option<String> {
    let nodes: Vec<NodeId> = away.iter().map(|away| away.node).collect();
    let who = named("archive", &nodes);
    let clause = match away {
        [] => return None,
        [away] => match known(away.since) {
            Some(since) => format!("{who} has been away since {since}, and may have more by now"),
            // Nothing of it is proven, but its announcements may have arrived.
            None => format!("{who} is out of reach, and may have more"),
        },
        _ => format!("{who} are away, and may have more"),
    };
    Some(sentence(&clause))
}

pub(super) fn withheld(items: u64) -> Option<String> {
    let why = "deleted, replaced, moderated, or withheld by the archives";
    match items {
        0 => None,
        1 => Some(format!("1 item is here without its text: {why}.")),
        _ => Some(format!("{items} items are here without their text: {why}.")),
    }
}

impl Completion {
    /// What a person should know in any phase: a one-word label and a sentence for each.
    pub fn warnings(&self) -> impl Iterator<Item = (&'static str, String)> + use<> {
        [
            ("key", self.duplicate_key.then(|| DUPLICATE_KEY.into())),
            ("recovery", self.recovering.then(|| RECOVERING.into())),
            ("withheld", withheld(self.withheld_items)),
        ]
        .into_iter()
        .filter_map(|(label, text)| Some((label, text?)))
    }
}

/// Formats a time, unless it is 0, which stands for "unknown".
pub(super) fn known(at: Timestamp) -> Option<String> {
    (at.as_millis() > 0).then(|| time(at.as_millis()))
}

pub(super) fn archives(context: &TopicContext, nodes: &[NodeId]) -> String {
    let mut others = nodes.to_vec();
    others.retain(|node| *node != context.owner);
    match (others.len() < nodes.len(), others.is_empty()) {
        (true, true) => "the owner".to_owned(),
        (true, false) => format!("the owner and {}", named("archive", &others)),
        (false, _) => named("archive", &others),
    }
}

pub(super) fn named(noun: &str, nodes: &[NodeId]) -> String {
    let ids = short_list(nodes.iter().map(NodeId::short));
    match nodes.len() {
        1 => format!("the {noun} {ids}"),
        _ => format!("the {noun}s {ids}"),
    }
}

/// The warning for [`Completion::duplicate_key`].
pub const DUPLICATE_KEY: &str = "Another process is running with this node's key. Stop one of \
                                 them: each node needs a key of its own.";

const RECOVERING: &str = "This node is recovering entries that it may have lost. Until it has \
                          them, writes are held back unless they are forced.";
