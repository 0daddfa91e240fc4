//! Topics with their present state.

use osier::{StateHash, TopicInfo, TopicPhase};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Hex, Provider, hex, word};

/// A topic, as this node sees it now.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Topic {
    pub id: Hex,
    /// For people; not unique.
    pub name: String,
    pub owner: Hex,
    /// Whether this node owns it.
    pub owned: bool,
    pub writing: Writing,
    /// Whether this node may write in it, as far as it knows what the owner has said.
    pub may_write: bool,
    pub role: Role,
    /// When its history counts as complete, as `POST /v1/topics/{t}/rule` takes it.
    pub rule: String,
    pub phase: Phase,
    /// Why it is not complete, in a sentence for people; null when it is.
    pub why: Option<String>,
    pub entries: u64,
    pub authors: u64,
    /// Entries that are named and not held.
    pub holes: u64,
    pub state_hash: Hex,
    /// How far back this node itself holds history.
    pub coverage: Coverage,
    /// The last word on completeness, while it stands.
    pub synced: Option<Synced>,
    pub providers: Vec<Provider>,
    /// Whom the rule waits for, best first.
    pub waiting: Vec<Hex>,
    /// Milliseconds for which a provider may still turn up; null when the topic does not wait for
    /// that.
    pub search_ms: Option<u64>,
    /// Why what was synced is in doubt, while it is.
    pub behind: Option<BehindState>,
    /// While trusted providers disagree: who holds which state.
    pub camps: Vec<Camp>,
    /// Whether this node has the whole history, as of when it was last in sync with the other
    /// archives; null while it is offline.
    pub has_everything: Option<bool>,
    /// When a person declared that what this node holds is all there is, in milliseconds since 1970;
    /// null if nobody did.
    pub declared_complete: Option<u64>,
    /// Authors who have signed two entries at one place, at most 16 of them.
    #[serde(default)]
    pub forks: Vec<Fork>,
    /// How many more have.
    #[serde(default)]
    pub more_forks: u64,
    /// The end of this node's log of it.
    pub position: String,
    /// How many entries this node itself has written.
    pub own_seq: u64,
    /// Whoever has it can read the topic; only in the answer to its making or joining.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ticket: Option<String>,
}

impl Topic {
    pub fn new(info: &TopicInfo) -> Self {
        let state = info.state.as_ref();
        let providers = state.map_or(&[][..], |state| &state.providers);
        Self {
            id: hex(info.id),
            name: info.name.clone(),
            owner: hex(info.owner),
            owned: info.owned,
            writing: info.writing.into(),
            may_write: info.may_write,
            role: info.role.into(),
            rule: info.rule.to_string(),
            phase: state.map_or(Phase::Offline, |state| state.phase.into()),
            why: word::topic(info),
            entries: info.entries,
            authors: info.authors,
            holes: info.holes,
            state_hash: hex(info.state_hash),
            coverage: info.coverage.into(),
            synced: state
                .and_then(|state| state.synced.as_ref())
                .map(Synced::new),
            providers: providers.iter().map(Provider::new).collect(),
            waiting: state.map_or_else(Vec::new, |state| state.waiting.iter().map(hex).collect()),
            search_ms: state.and_then(|state| state.search_ms),
            behind: state.and_then(|state| state.behind).map(BehindState::new),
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

    #[must_use]
    pub fn with_ticket(mut self, ticket: &osier::Ticket) -> Self {
        self.ticket = Some(ticket.to_string());
        self
    }
}

/// All topics.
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

/// In which capacity a node serves a topic.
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

impl From<osier::Role> for Role {
    fn from(role: osier::Role) -> Self {
        match role {
            osier::Role::Archive => Self::Archive,
            osier::Role::Replay => Self::Replay,
            osier::Role::Peer => Self::Peer,
        }
    }
}

/// Where a topic stands, in one word.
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

/// The lowest place from which nothing was dropped.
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

/// The word that history is complete to an extent, and what it rests on.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Synced {
    /// Who vouches; this node itself when it is an archive that has everything.
    pub provider: Hex,
    /// Their session; null when this node vouches for itself.
    pub session: Option<Hex>,
    /// Trusted, connected providers whose outcome is still open.
    pub still_pending: u32,
    /// How far back it is complete.
    pub coverage: Coverage,
    pub convergence: Convergence,
    /// Entries held.
    pub entries: u64,
    /// The state vouched for.
    pub state_hash: Hex,
    /// Entries that are named and that nobody asked holds; they block nobody.
    pub dangling: u64,
    /// Archives that cannot be reached. All that they held when they left is here; what they wrote
    /// since, nobody here can know.
    #[serde(default)]
    pub away: Vec<Away>,
}

/// An archive that cannot be reached.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Away {
    pub node: Hex,
    /// Since when, in milliseconds since 1970.
    pub since: u64,
}

impl Synced {
    pub fn new(synced: &osier::Synced) -> Self {
        Self {
            provider: hex(synced.provider),
            session: synced.session.map(hex),
            still_pending: synced.still_pending,
            coverage: synced.coverage.into(),
            convergence: synced.convergence.into(),
            entries: synced.entries,
            state_hash: hex(synced.state_hash),
            dangling: synced.dangling,
            away: synced.away.iter().map(Away::new).collect(),
        }
    }
}

impl Away {
    fn new(away: &osier::Away) -> Self {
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
    /// The place in its chain.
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

/// Whether this node's history and the providers' agree.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case", tag = "kind")]
pub enum Convergence {
    /// Same state as so many drained providers.
    Converged { with: u32 },
    /// Nothing to compare with, or this node has entries that the provider had not.
    Unverified,
    /// Trusted providers disagree.
    Diverged,
}

impl From<osier::Convergence> for Convergence {
    fn from(convergence: osier::Convergence) -> Self {
        match convergence {
            osier::Convergence::Converged { with } => Self::Converged { with },
            osier::Convergence::Unverified => Self::Unverified,
            osier::Convergence::Diverged => Self::Diverged,
        }
    }
}

/// Why a topic is behind.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[schema(as = Behind)]
pub struct BehindState {
    pub cause: BehindCause,
    /// At least this many entries are missing; 0 when unknown.
    pub lag_entries: u64,
    /// For how long, in milliseconds.
    pub age_ms: u64,
}

impl BehindState {
    pub fn new(behind: osier::BehindState) -> Self {
        Self {
            cause: behind.cause.into(),
            lag_entries: behind.lag_entries,
            age_ms: behind.age_ms,
        }
    }
}

/// How a node knows that it is behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = Cause)]
pub enum BehindCause {
    GossipLagged,
    LinkLost,
    NewProvider,
    Gap,
    Watermark,
}

impl From<osier::BehindCause> for BehindCause {
    fn from(cause: osier::BehindCause) -> Self {
        match cause {
            osier::BehindCause::GossipLagged => Self::GossipLagged,
            osier::BehindCause::LinkLost => Self::LinkLost,
            osier::BehindCause::NewProvider => Self::NewProvider,
            osier::BehindCause::Gap => Self::Gap,
            osier::BehindCause::Watermark => Self::Watermark,
        }
    }
}

/// Providers that hold one state.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Camp {
    pub state_hash: Hex,
    /// Best first.
    pub members: Vec<Hex>,
}

pub(crate) fn camps(camps: &[(StateHash, Vec<osier::NodeId>)]) -> Vec<Camp> {
    let camp = |(state, members): &(StateHash, Vec<osier::NodeId>)| Camp {
        state_hash: hex(state),
        members: members.iter().map(hex).collect(),
    };
    camps.iter().map(camp).collect()
}

/// What makes a topic: a name for a new one, or a ticket for one to join.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddTopic {
    pub name: Option<String>,
    /// With a name: who may write, `open` or `granted`; `open` when left out. It cannot be changed.
    pub writing: Option<String>,
    pub ticket: Option<String>,
    /// With a ticket: `archive`, `replay` or `peer`. When left out, a topic that this node takes
    /// part in already keeps its role, and a new one is joined as `peer`.
    pub role: Option<String>,
    /// With a ticket: said where this node archives the topic and is to keep its newest entries
    /// only.
    pub delete_history: Option<bool>,
}

/// A rule, in text.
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

/// A topic that was left.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Left {
    pub left: Hex,
    pub name: String,
}
