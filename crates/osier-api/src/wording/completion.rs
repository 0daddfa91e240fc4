//! Describes how far a history is proven, what endangers it, and the next step.

use osier::{NextStep, NodeId, Timestamp};

use super::{join, time};
use crate::{Completion, TopicContext};

/// Nodes that a sentence names. It counts the others.
const NAMES_MAX: usize = 4;

const WITHHELD: &str = ": deleted, replaced, or withheld by the archives.";

/// Says up to when an incomplete history is proven, and whose absence ends the proof there.
pub(super) fn proof(context: &TopicContext) -> Option<String> {
    let detail = &context.detail;
    let until = time(detail.complete_until?.as_millis());
    let exceptions = detail.away.iter().map(|away| {
        let archive = archives(context, &[away.node]);
        match known(away.since) {
            Some(since) => format!("what {archive} took after {since}"),
            None => format!("what only {archive} holds"),
        }
    });
    let proven = match join(exceptions, " and ") {
        none if none.is_empty() => format!("Everything up to {until} is here."),
        exceptions => format!("Everything up to {until} is here, except {exceptions}."),
    };
    // After an exception, "since" could refer to either time.
    match &detail.next_step {
        Some(NextStep::ReachArchives(absent)) if detail.away.is_empty() => {
            let who = capitalise(&archives(context, absent));
            let has = if absent.len() == 1 { "has" } else { "have" };
            Some(format!("{proven} {who} {has} been away since."))
        }
        _ => Some(proven),
    }
}

/// Warns that a complete history says nothing of what an absent archive took meanwhile.
pub(super) fn absence(away: &osier::Away) -> String {
    let node = away.node.short();
    match known(away.since) {
        Some(since) => {
            format!("The archive {node} has been away since {since}, and may have more by now.")
        }
        None => format!("The archive {node} has not been heard from, and may have more."),
    }
}

pub(super) fn next_step(context: &TopicContext) -> Option<String> {
    // The id, not the name: a name comes from the ticket and is not safe to paste into a shell.
    let topic = context.topic.short();
    let declare = format!("`osier topic declare-complete {topic}`");
    let reach = |who: String, count: usize, may_give_up: bool| {
        let (them, are) = match count {
            1 => ("it", "it is"),
            _ => ("them", "they are"),
        };
        let reach = format!("Start {who} with `osier run`, or make {them} reachable");
        if may_give_up {
            format!("{reach}; only if {are} gone for good, run {declare} here.")
        } else {
            format!("{reach}.")
        }
    };
    Some(match context.detail.next_step.as_ref()? {
        NextStep::ReachArchives(nodes) => {
            reach(archives(context, nodes), nodes.len(), context.may_give_up)
        }
        // Only an archive that decides for itself is sent to its members.
        NextStep::ReachMembers(nodes) => reach(named("member", nodes), nodes.len(), true),
        NextStep::RepairBucket => {
            format!("Make this node's bucket readable; `osier archive {topic} --check` tests it.")
        }
        NextStep::TrustArchive(node) => format!(
            "The node {} says that it is a complete archive. If you trust it, run \
             `osier trust add {topic} {node} --role archive`.",
            node.short()
        ),
        NextStep::AskArchive(node) => format!(
            "{} cannot confirm the history itself: run `osier status {topic}` there, and follow \
             its next step.",
            capitalise(&archives(context, &[*node]))
        ),
        NextStep::DeclareComplete => {
            format!("No known node can add to this history. To accept it as it is, run {declare}.")
        }
        _ => return None,
    })
}

impl Completion {
    /// What a person should know in any phase: a one-word label and a sentence for each.
    pub fn warnings(&self) -> impl Iterator<Item = (&'static str, String)> + use<> {
        let withheld = match self.withheld_items {
            0 => None,
            1 => Some(format!("1 item is here without its text{WITHHELD}")),
            count => Some(format!(
                "{count} items are here without their text{WITHHELD}"
            )),
        };
        [
            ("key", self.duplicate_key.then(|| DUPLICATE_KEY.into())),
            ("recovery", self.recovering.then(|| RECOVERING.into())),
            ("withheld", withheld),
        ]
        .into_iter()
        .filter_map(|(label, text)| Some((label, text?)))
    }
}

/// Formats a time, unless it is 0, which stands for "unknown".
pub(super) fn known(at: Timestamp) -> Option<String> {
    (at.as_millis() > 0).then(|| time(at.as_millis()))
}

fn archives(context: &TopicContext, nodes: &[NodeId]) -> String {
    let mut others = nodes.to_vec();
    others.retain(|node| *node != context.owner);
    match (others.len() < nodes.len(), others.is_empty()) {
        (true, true) => "the owner".to_owned(),
        (true, false) => format!("the owner and {}", named("archive", &others)),
        (false, _) => named("archive", &others),
    }
}

fn named(noun: &str, nodes: &[NodeId]) -> String {
    let ids = join(nodes.iter().take(NAMES_MAX).map(NodeId::short), ", ");
    match nodes.len() {
        1 => format!("the {noun} {ids}"),
        ..=NAMES_MAX => format!("the {noun}s {ids}"),
        all => format!("the {noun}s {ids} and {} more", all - NAMES_MAX),
    }
}

fn capitalise(text: &str) -> String {
    let mut text = text.to_owned();
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}

/// The warning for [`Completion::duplicate_key`].
pub const DUPLICATE_KEY: &str = "Another process is running with this node's key. Stop one of \
                                 them: each node needs a key of its own.";

const RECOVERING: &str = "This node is recovering entries that it may have lost. Until it has \
                          them, writes are held back unless they are forced.";
