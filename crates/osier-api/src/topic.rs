//! Topics with their present state.

use osier::{BehindState, Convergence, NodeId, StateHash, TopicInfo, TopicPhase};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Bucket, Hex, Provider, Status, TopicContext, hex};

/// A topic, as this node sees it now.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Topic {
    pub id: Hex,
    /// Not unique.
    pub name: String,
    pub owner: Hex,
    /// Whether this node owns it.
    pub owned: bool,
    pub writing: Writing,
    /// Whether this node may write, according to the grants it has seen.
    pub may_write: bool,
    /// Present if it belongs to a closed space. It then has no owner, and the space's roster says who reads and writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub closed: Option<bool>,
    pub role: Role,
    /// Whether this node has joined as a light node. `role` is then `replay`.
    #[serde(default)]
    pub light: bool,
    /// How many light nodes get their entries from this node now.
    #[serde(default)]
    pub light_members: u64,
    /// When its history counts as complete, as `POST /v1/topics/{t}/rule` takes it.
    pub rule: String,
    pub phase: Phase,
    /// Why it is not complete, in sentences for an operator; null when it is.
    pub why: Option<String>,
    #[serde(default)]
    #[schema(required)]
    pub status: Status,
    pub entries: u64,
    pub authors: u64,
    /// Entries that are referenced but not held.
    pub holes: u64,
    pub state_hash: Hex,
    /// How far back this node itself holds history.
    pub coverage: Coverage,
    /// The confirmation, while it is valid.
    pub synced: Option<Synced>,
    pub providers: Vec<Provider>,
    /// The buckets that the ticket or the owner names.
    #[serde(default)]
    pub buckets: Vec<Bucket>,
    /// Present while some of this node's entries are in a bucket, and not on its disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub offloaded: Option<bool>,
    /// The providers being waited for, best first.
    pub waiting: Vec<Hex>,
    /// Time left to find a provider; null when not searching.
    pub search_ms: Option<u64>,
    pub behind: Option<BehindState>,
    /// While trusted providers disagree: who holds which state.
    pub camps: Vec<Camp>,
    /// Whether this node had the whole history when it last synced with the archives; null offline.
    pub has_everything: Option<bool>,
    /// When an operator declared the history complete, in milliseconds since 1970.
    pub declared_complete: Option<u64>,
    /// Up to 16 authors who signed two entries with one sequence number.
    #[serde(default)]
    pub forks: Vec<Fork>,
    /// The number of further forked authors.
    #[serde(default)]
    pub more_forks: u64,
    /// What this node keeps of revoked writers, and does not count.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub set_aside: Vec<RevokedEntries>,
    /// The end of this node's log of it.
    pub position: String,
    /// How many entries this node itself has written.
    pub own_seq: u64,
    /// Grants read access. Present only after creating or joining.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ticket: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RevokedEntries {
    pub author: Hex,
    pub entries: u64,
    /// The latest of them. The owner takes them by revoking `author` again, with this as `after`.
    pub last: Hex,
}

impl Topic {
    /// Takes a snapshot of a topic of the node `me`.
    pub async fn read(topic: &osier::Topic, me: NodeId) -> osier::Result<Self> {
        let (info, detail) = topic.info_with_completion().await?;
        let is_offline = detail.is_none();
        let mut detail = detail.unwrap_or_default();
        if is_offline {
            detail.pending_entries = topic.pending_entries().await?;
        }
        let context = TopicContext::new(topic, me, detail).with_undelivered(topic);
        let set_aside = topic.set_aside()?.into_iter().map(|found| RevokedEntries {
            author: hex(found.author),
            entries: found.entries,
            last: hex(found.last),
        });
        Ok(Self {
            set_aside: set_aside.collect(),
            closed: topic.is_closed().then_some(true),
            offloaded: topic.has_offloaded().await?.then_some(true),
            ..Self::new(&info, &context)
        })
    }

    pub fn new(info: &TopicInfo, context: &TopicContext) -> Self {
        let state = info.state.as_ref();
        let status = match state {
            Some(state) => Status::new(context, state),
            None => Status::offline(context),
        };
        Self {
            id: hex(info.id),
            name: info.name.clone(),
            owner: hex(info.owner),
            owned: info.owned,
            writing: info.writing.into(),
            may_write: info.may_write,
            closed: None,
            offloaded: None,
            set_aside: Vec::new(),
            role: info.role.into(),
            light: context.is_light,
            light_members: context.detail.light_members,
            rule: info.rule.to_string(),
            phase: state.map_or(Phase::Offline, |state| state.phase.into()),
            why: (!status.complete).then(|| status.details.clone()),
            status,
            entries: info.entries,
            authors: info.authors,
            holes: info.holes,
            state_hash: hex(info.state_hash),
            coverage: info.coverage.into(),
            synced: state
                .and_then(|state| state.synced.as_ref())
                .map(Synced::new),
            providers: state.map_or_else(Vec::new, Provider::all),
            buckets: state
                .iter()
                .flat_map(|state| &state.buckets)
                .map(Bucket::new)
                .collect(),
            waiting: state.map_or_else(Vec::new, |state| state.waiting.iter().map(hex).collect()),
            search_ms: state.and_then(|state| state.search_ms),
            behind: state.and_then(|state| state.behind),
            camps: state.map_or_else(Vec::new, |state| camps(&state.camps)),
            has_everything: state.map(|state| state.has_everything),
            declared_complete: state.and_then(|state| Some(state.declared?.as_millis())),
            forks: state.map_or_else(Vec::new, |state| forks(&state.forks)),
            more_forks: state.map_or(0, |state| state.forks.more),
            position: info.end.to_string(),
            own_seq: info.own_seq,
            ticket: None,
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Topics {
    pub topics: Vec<Topic>,
}

/// Who may write in a topic, besides its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Writing {
    /// Everybody who has the ticket.
    Open,
    /// Nodes that the owner has granted.
    Granted,
}

impl From<osier::Writing> for Writing {
    fn from(writing: osier::Writing) -> Self {
        match writing {
            osier::Writing::Open => Self::Open,
            osier::Writing::Granted => Self::Granted,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Role {
    /// Keeps everything.
    Archive,
    /// Keeps the newest.
    Replay,
    /// Keeps what it sees; nobody relies on it unless it is trusted.
    Peer,
}

impl Role {
    /// The name under which a node has joined.
    pub fn joined_as(self, is_light: bool) -> String {
        if is_light {
            "light".to_owned()
        } else {
            self.to_string()
        }
    }
}

impl From<osier::Role> for Role {
    fn from(role: osier::Role) -> Self {
        match role {
            osier::Role::Archive => Self::Archive,
            osier::Role::Replay => Self::Replay,
            osier::Role::Peer => Self::Peer,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Phase {
    /// Waiting for providers, within their deadlines.
    Syncing,
    /// Complete to the extent that `synced` states.
    Synced,
    /// Was synced; there is more now.
    Behind,
    /// Trusted providers disagree.
    Diverged,
    /// No provider can complete it.
    Failed,
    /// The node takes part in nothing.
    Offline,
}

impl From<TopicPhase> for Phase {
    fn from(phase: TopicPhase) -> Self {
        match phase {
            TopicPhase::Syncing => Self::Syncing,
            TopicPhase::Synced => Self::Synced,
            TopicPhase::Behind => Self::Behind,
            TopicPhase::Diverged => Self::Diverged,
            TopicPhase::Failed => Self::Failed,
        }
    }
}

/// How far back history reaches.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Coverage {
    /// To the beginning.
    Complete,
    /// To a floor: what is older was dropped.
    From { floor: Floor },
}

/// The point from which no entry has been dropped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Floor {
    /// Milliseconds since 1970, by the author's clock.
    pub time: u64,
    /// The entry there.
    pub hash: Hex,
}

impl From<osier::Coverage> for Coverage {
    fn from(coverage: osier::Coverage) -> Self {
        match coverage {
            osier::Coverage::Complete => Self::Complete,
            osier::Coverage::From { floor } => Self::From {
                floor: Floor {
                    time: floor.time.as_millis(),
                    hash: hex(floor.hash),
                },
            },
        }
    }
}

/// A confirmation that the history is complete within `coverage`.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Synced {
    /// The confirming node, which is this one if it is a complete archive.
    pub provider: Hex,
    /// Their session; null when this node vouches for itself.
    pub session: Option<Hex>,
    /// Trusted, connected providers whose outcome is still open.
    pub still_pending: u32,
    /// How far back it is complete.
    pub coverage: Coverage,
    pub convergence: Convergence,
    pub entries: u64,
    /// The state vouched for.
    pub state_hash: Hex,
    /// Referenced entries that no asked provider has. They do not prevent completion.
    pub dangling: u64,
    /// Unreachable archives. Anything they wrote after leaving is unknown.
    #[serde(default)]
    pub away: Vec<Away>,
    /// If the provider's bucket confirmed it: when that was signed, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub as_of: Option<u64>,
}

/// An archive that cannot be reached.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Away {
    pub node: Hex,
    /// Since when, in milliseconds since 1970; 0 if nothing of it is known.
    pub since: u64,
}

impl Synced {
    pub fn new(synced: &osier::Synced) -> Self {
        Self {
            provider: hex(synced.provider),
            session: synced.session.map(hex),
            still_pending: synced.still_pending,
            coverage: synced.coverage.into(),
            convergence: synced.convergence,
            entries: synced.entries,
            state_hash: hex(synced.state_hash),
            dangling: synced.dangling,
            away: synced.away.iter().map(Away::new).collect(),
            as_of: synced.as_of.map(osier::Timestamp::as_millis),
        }
    }
}

impl Away {
    pub(crate) fn new(away: &osier::Away) -> Self {
        Self {
            node: hex(away.node),
            since: away.since.as_millis(),
        }
    }
}

/// The proof that an author has forked.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Fork {
    pub author: Hex,
    pub seq: u64,
    pub one: Hex,
    pub other: Hex,
}

pub(crate) fn forks(forks: &osier::Forks) -> Vec<Fork> {
    let fork = |fork: &osier::ForkProof| Fork {
        author: hex(fork.author),
        seq: fork.seq.get(),
        one: hex(fork.first),
        other: hex(fork.second),
    };
    forks.shown.iter().map(fork).collect()
}

/// Providers that hold one state.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Camp {
    pub state_hash: Hex,
    /// Best first.
    pub members: Vec<Hex>,
}

pub(crate) fn camps(camps: &[(StateHash, Vec<NodeId>)]) -> Vec<Camp> {
    let camp = |(state, members): &(StateHash, Vec<NodeId>)| Camp {
        state_hash: hex(state),
        members: members.iter().map(hex).collect(),
    };
    camps.iter().map(camp).collect()
}

/// Creates a topic from `name`, or joins one by `ticket`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddTopic {
    pub name: Option<String>,
    /// With a name: who may write, `open` or `granted`; `open` when left out. It cannot be changed.
    pub writing: Option<String>,
    pub ticket: Option<String>,
    /// With a ticket: `archive`, `replay`, `peer` or `light`. Default: the current role, or `peer`.
    pub role: Option<String>,
    /// With a ticket: required to turn an archive into a replay node.
    pub delete_history: Option<bool>,
    /// With a ticket: use the iroh relays that it names, from now until this node leaves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub use_relay: Option<bool>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetRule {
    /// `storage-first`, `first-trusted`, `strict-majority`, `quorum:N` or `quorum:N:ROLE`.
    pub rule: String,
}

/// A topic's ticket, with this node's present addresses.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = TicketOf)]
pub struct TopicTicket {
    pub topic: Hex,
    pub name: String,
    pub ticket: String,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Left {
    pub left: Hex,
    pub name: String,
    /// The entries that this node has kept, because they may exist nowhere else. Joining again puts them back.
    #[serde(default)]
    pub kept_entries: u64,
    /// Whether it has kept a recovery link that was not marked as saved. `/v1/leftovers` has it.
    #[serde(default)]
    pub kept_recovery_link: bool,
    /// Whether it has kept a closed space's roster.
    #[serde(default)]
    pub kept_roster: bool,
}

impl Left {
    /// `topics` are all that were left with it.
    pub fn new(
        node: &osier::Osier,
        (id, name): (osier::TopicId, &str),
        topics: &[osier::Topic],
    ) -> osier::Result<Self> {
        let mut kept = node.leftovers()?;
        let kept_roster = kept.iter().any(|leftover| leftover.roster_of == Some(id));
        kept.retain(|leftover| topics.iter().any(|topic| topic.id() == leftover.id));
        Ok(Self {
            left: hex(id),
            name: name.to_owned(),
            kept_entries: kept.iter().map(|leftover| leftover.entries).sum(),
            kept_recovery_link: kept.iter().any(|leftover| leftover.recovery_link.is_some()),
            kept_roster,
        })
    }
}
