//! Says what a grant or a revocation does, and what it does not.

use osier::{GrantScope, NodeId, Rank, Role, SpaceTopic, Writing};

use super::join;
use crate::{GrantReach, GrantTarget};

/// Topics that a sentence names. Further ones are counted.
const NAMES_MAX: usize = 5;

const LIST_ONLY: &str = "This covers only the space's list, and none of its topics, until you run \
                         `osier space share-grants`.";

pub(crate) fn granted(
    target: &GrantTarget,
    node: NodeId,
    provider: Option<(Rank, Role)>,
) -> String {
    let name = &target.name;
    let mut sentences = vec![match provider {
        Some((rank, role)) => {
            format!("Everybody in {name:?} may count on {node} as {role} with rank {rank}.")
        }
        None => format!("{node} may write in {name:?}, and is not trusted as a provider."),
    }];
    if matches!(provider, Some((_, Role::Archive))) {
        sentences.push("Other nodes will wait for it, and believe it when it calls the history complete. To let it only write, grant the role `writer`.".to_owned());
    }
    match &target.reach {
        GrantReach::Topic(Writing::Open) if provider.is_none() => {
            sentences.push("The topic is open, so everybody with its ticket may write.".to_owned());
        }
        GrantReach::Topic(_) => {}
        GrantReach::ListOnly => sentences.push(LIST_ONLY.to_owned()),
        GrantReach::Space(scope) => sentences.extend(reach(scope)),
    }
    sentences.extend(overrides(target, node, provider));
    sentences.join(" ")
}

pub(crate) fn revoked(target: &GrantTarget, node: NodeId, was_granted: bool) -> String {
    let name = &target.name;
    if node == target.owner {
        return format!("{node} owns {name:?}, so it stays a trusted archive and can still write.");
    }
    let mut sentences = vec![if was_granted {
        format!("Revoked {node} in {name:?}; other nodes apply this as they sync.")
    } else {
        format!("{node} had no grant in {name:?}, so it loses no right.")
    }];
    match &target.reach {
        GrantReach::Topic(Writing::Granted) => {
            sentences
                .push("It cannot write there, but with the ticket it can still read.".to_owned());
        }
        GrantReach::Topic(Writing::Open) => sentences.push(
            "With the ticket it can still read, and still write, because the topic is open."
                .to_owned(),
        ),
        GrantReach::ListOnly => {
            sentences.push(LIST_ONLY.to_owned());
            sentences
                .push("With the ticket it can still read every topic, also later ones.".to_owned());
        }
        GrantReach::Space(scope) => {
            sentences.extend(reach(scope));
            sentences.extend(writing_after_revocation(scope));
            sentences
                .push("With the ticket it can still read every topic, also later ones.".to_owned());
        }
    }
    sentences.extend(overrides(target, node, None));
    sentences.join(" ")
}

/// Says where this node's own trust list contradicts the new standing, and how to make it agree.
fn overrides(target: &GrantTarget, node: NodeId, provider: Option<(Rank, Role)>) -> Option<String> {
    let granted = provider.map(|(_, role)| role);
    let rows = target.own_trust.iter().filter(|own| own.role != granted);
    let commands = rows.map(|own| {
        let topic = own.topic.short();
        match provider {
            Some((rank, role)) => {
                format!("`osier trust add {topic} {node} --role {role} --rank {rank}`")
            }
            None => format!("`osier trust rm {topic} {node}`"),
        }
    });
    let commands = join(commands, " and ");
    (!commands.is_empty()).then(|| {
        format!(
            "This node's own trust list still overrides that. To make the same change there, run {commands}."
        )
    })
}

fn reach(scope: &GrantScope) -> Vec<String> {
    let count = scope.applied.len();
    let noun = if count == 1 { "topic" } else { "topics" };
    let mut sentences = vec![format!(
        "This holds in {count} {noun} of the space, and in those that you add later."
    )];
    if !scope.overridden.is_empty() {
        let topics = names(&scope.overridden);
        sentences.push(format!(
            "It does not hold in {topics}, where the node has a grant or revocation of its own."
        ));
    }
    if !scope.foreign.is_empty() {
        let topics = names(&scope.foreign);
        sentences.push(format!(
            "It does not hold in {topics}, where another owner decides."
        ));
    }
    sentences
}

fn writing_after_revocation(scope: &GrantScope) -> Vec<String> {
    let mut sentences = Vec::new();
    let is_open = |topic: &&SpaceTopic| topic.writing == Writing::Open;
    let closed: Vec<_> = scope
        .applied
        .iter()
        .filter(|topic| !is_open(topic))
        .collect();
    if !closed.is_empty() {
        sentences.push(format!("The node cannot write in {}.", names(closed)));
    }
    let all = scope
        .applied
        .iter()
        .chain(&scope.overridden)
        .chain(&scope.foreign);
    let open: Vec<_> = all.filter(is_open).collect();
    if !open.is_empty() {
        let topics = names(open);
        sentences.push(format!(
            "The node can still write in {topics}, where writing is open."
        ));
    }
    sentences
}

fn names<'a>(topics: impl IntoIterator<Item = &'a SpaceTopic>) -> String {
    let mut topics = topics.into_iter();
    let first = topics.by_ref().take(NAMES_MAX);
    let named = join(first.map(|topic| format!("{:?}", topic.name)), ", ");
    match topics.count() {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}
