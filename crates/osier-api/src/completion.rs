//! How far a topic's history is proven, and what would complete it.

use osier::{CompletionDetail, NodeId, Role, TopicId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Away, Hex, hex};

/// The evidence behind a phase.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Completion {
    /// The history is proven up to this time, in milliseconds since 1970, except as `away` says.
    /// It may be early but is never late. Null if nothing is proven.
    #[serde(default)]
    #[schema(required)]
    pub complete_until: Option<u64>,
    /// Items that arrived without their text, which no archive has supplied.
    #[serde(default)]
    #[schema(required)]
    pub withheld_items: u64,
    /// Whether this node may have lost entries, and holds back writes until it has them again.
    #[serde(default)]
    #[schema(required)]
    pub recovering: bool,
    /// Whether another process was running with this node's key a short while ago.
    #[serde(default)]
    #[schema(required)]
    pub duplicate_key: bool,
    /// What a person can do. Null if the history is complete, or if waiting will do.
    #[serde(default)]
    #[schema(required)]
    pub next_step: Option<NextStep>,
}

/// The one thing that helps a topic to become complete.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NextStep {
    pub action: NextAction,
    /// The nodes that the action is about.
    pub nodes: Vec<Hex>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum NextAction {
    /// Start these archives, or make them reachable.
    ReachArchives,
    /// Start these members, which may hold what this node has lost.
    ReachMembers,
    /// Make this node's own bucket readable.
    RepairBucket,
    /// Trust this node, which says that it is a complete archive.
    TrustArchive,
    /// Follow the next step of this archive, which is not complete itself.
    AskArchive,
    /// Declare the history complete. No node is left that could add to it.
    DeclareComplete,
}

impl NextStep {
    fn new(step: &osier::NextStep) -> Option<Self> {
        use std::slice::from_ref;

        let (action, nodes) = match step {
            osier::NextStep::ReachArchives(nodes) => (NextAction::ReachArchives, &nodes[..]),
            osier::NextStep::ReachMembers(nodes) => (NextAction::ReachMembers, &nodes[..]),
            osier::NextStep::RepairBucket => (NextAction::RepairBucket, &[][..]),
            osier::NextStep::TrustArchive(node) => (NextAction::TrustArchive, from_ref(node)),
            osier::NextStep::AskArchive(node) => (NextAction::AskArchive, from_ref(node)),
            osier::NextStep::DeclareComplete => (NextAction::DeclareComplete, &[][..]),
            _ => return None,
        };
        let nodes = nodes.iter().map(hex).collect();
        Some(Self { action, nodes })
    }
}

/// What it takes to describe a topic, besides its state or event.
#[derive(Debug, Clone)]
pub struct TopicContext {
    pub topic: TopicId,
    pub owner: NodeId,
    /// Whether the absent archives of the next step may be given up here. A node that is not a
    /// trusted archive itself only waits for them.
    pub may_give_up: bool,
    /// The space whose declaration covers this topic. Set only if there is a next step.
    pub space: Option<TopicId>,
    /// The absent archives that this node has granted, each with the topic or space to revoke it in.
    pub revocable: Vec<(NodeId, TopicId)>,
    pub is_light: bool,
    /// False if a light node works as a replay node.
    pub is_cache: bool,
    pub detail: CompletionDetail,
    pub relays: osier::internal::RelayUse,
    /// The server of the topic's closed space.
    pub sequencer: Option<NodeId>,
    /// Present if a closed space keeps the topic from this node.
    pub no_access: Option<osier::internal::RosterAccess>,
    /// The topic's space, if a server token has brought it and its roster has not followed.
    pub space_without_roster: Option<TopicId>,
    pub lost_before: Option<osier::Timestamp>,
    /// The entries of removed devices that wait for an admin.
    pub set_aside: u64,
    pub undelivered: u64,
}

impl TopicContext {
    /// `me` is this node.
    pub fn new(topic: &osier::Topic, me: NodeId, detail: CompletionDetail) -> Self {
        let is_trusted_archive = || {
            let mut trusted = topic.trust_list().into_iter().flatten();
            trusted.any(|trust| trust.node == me && trust.role == Some(Role::Archive))
        };
        // The trust list is read from the store, so it comes last.
        let may_give_up = matches!(detail.next_step, Some(osier::NextStep::ReachArchives(_)))
            && topic.role() == Role::Archive
            && is_trusted_archive();
        let space = match detail.next_step {
            Some(_) => topic.enclosing_space().ok().flatten(),
            None => None,
        };
        let revocable = match &detail.next_step {
            Some(osier::NextStep::ReachArchives(absent)) if topic.owner() == me => {
                revocable(topic, space.as_ref(), absent)
            }
            _ => Vec::new(),
        };
        // Only an archive can declare the control topic.
        let space = space.filter(|space| space.control().role() == Role::Archive);
        let access = topic.roster_access().ok().flatten();
        Self {
            topic: topic.id(),
            owner: topic.owner(),
            may_give_up,
            is_cache: topic.is_cache().unwrap_or(false),
            is_light: topic.is_light().unwrap_or(false),
            space: space.as_ref().map(osier::Space::id),
            revocable,
            lost_before: access
                .and_then(|access| access.lost_before)
                .or(detail.lost_before),
            detail,
            relays: topic.relay_use(),
            sequencer: access.map(|access| access.sequencer),
            set_aside: access.map_or(0, |access| access.set_aside),
            undelivered: 0,
            no_access: access.filter(|access| access.is_barred),
            space_without_roster: topic
                .closed_space_id()
                .filter(|_| access.is_none() && topic.is_hosted_without_roster().unwrap_or(false)),
        }
    }

    /// Only a status needs their number, which takes a read of the store.
    pub(crate) fn with_undelivered(mut self, topic: &osier::Topic) -> Self {
        self.undelivered = topic.undelivered_count().unwrap_or(0);
        self
    }

    pub(crate) fn completion(&self) -> Completion {
        let detail = &self.detail;
        Completion {
            complete_until: detail.complete_until.map(osier::Timestamp::as_millis),
            withheld_items: detail.withheld_items,
            recovering: detail.is_recovering,
            duplicate_key: detail.has_duplicate,
            next_step: detail.next_step.as_ref().and_then(NextStep::new),
        }
    }

    pub(crate) fn away(&self) -> Vec<Away> {
        self.detail.away.iter().map(Away::new).collect()
    }
}

/// A grant that came from a space is revoked there, which settles its other topics too.
fn revocable(
    topic: &osier::Topic,
    space: Option<&osier::Space>,
    absent: &[NodeId],
) -> Vec<(NodeId, TopicId)> {
    let mut revocable = Vec::new();
    // The revocation of one would wait for the others (`ENT-240`).
    if absent.len() > 1 && (space.is_some() || is_granted_topic(topic)) {
        return revocable;
    }
    for &node in absent.iter().filter(|node| has_grant(topic, **node)) {
        let source = space.filter(|space| {
            space.control().owner() == topic.owner()
                && space.shares_grants().unwrap_or(false)
                && has_grant(space.control(), node)
        });
        revocable.push((node, source.map_or(topic.id(), osier::Space::id)));
    }
    revocable
}

fn is_granted_topic(topic: &osier::Topic) -> bool {
    let ticket = topic.ticket();
    ticket.is_ok_and(|ticket| ticket.writing() == osier::Writing::Granted)
}

fn has_grant(topic: &osier::Topic, node: NodeId) -> bool {
    let mut trusted = topic.trust_list().into_iter().flatten();
    trusted.any(|trust| trust.node == node && trust.source == "grant" && trust.role.is_some())
}
