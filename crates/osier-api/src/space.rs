//! Spaces: several topics as one.

use osier::{
    EntryPhase, Manifest, SpaceCompletion, SpaceEvent, SpaceMember, internal::RosterAccess,
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{
    Away, Badge, Entry, Hex, Role, for_operator, hex, state_code::StateCode, warning::Warning,
    wording,
};

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Spaces {
    pub spaces: Vec<Space>,
}

/// A space, as this node sees it now.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Space {
    /// Its control topic.
    pub id: Hex,
    /// Not unique.
    pub name: String,
    /// The role in which this node joins its topics.
    #[serde(default = "peer")]
    #[schema(required)]
    pub role: Role,
    /// Whether this node has joined as a light node. `role` is then `replay`.
    #[serde(default)]
    pub light: bool,
    /// Whether only the members in its roster get its topics.
    #[serde(default)]
    pub closed: bool,
    /// Whether the space's grants apply to its topics.
    #[serde(default)]
    #[schema(required)]
    pub shares_grants: bool,
    /// The listed topics that have another owner than the space. Its grants do not apply to them.
    #[serde(default)]
    #[schema(required)]
    pub foreign_topics: Vec<Hex>,
    #[serde(flatten)]
    pub state: SpaceState,
    /// Grants read access to all its topics, unless the space is closed. Present only after creating or joining.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ticket: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = SpaceNow)]
pub struct SpaceState {
    /// In a stream with messages: the resume point, for `from`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cursor: Option<String>,
    #[schema(inline)]
    pub verdict: SpaceVerdict,
    /// Whether the control topic and every listed topic are complete now. `synced` says less.
    #[serde(default)]
    #[schema(required)]
    pub complete: bool,
    /// The topics that are not complete, the control topic first.
    #[serde(default)]
    #[schema(required)]
    pub incomplete: Vec<IncompleteTopic>,
    /// The archives that are out of reach. `complete` leaves out what they took after their `since`.
    #[serde(default)]
    pub away: Vec<Away>,
    #[serde(default)]
    #[schema(required)]
    pub badge: Badge,
    /// The state, for programs, such as `complete` or `loading`. Treat an unknown one like `unconfirmed`.
    #[serde(default)]
    pub code: String,
    /// One line for an app's users.
    #[serde(default)]
    #[schema(required)]
    pub text: String,
    /// The same for an operator, with topics, causes and commands in backticks.
    #[serde(default)]
    pub details: String,
    /// The version of the list that this node knows; null until it has come.
    pub version: Option<u64>,
    #[schema(inline)]
    pub control: SpaceStanding,
    /// The listed topics, by id.
    pub topics: Vec<SpaceTopic>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SpaceTopic {
    pub id: Hex,
    pub name: String,
    #[schema(inline)]
    pub state: SpaceStanding,
}

/// A topic that keeps its space from being complete.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct IncompleteTopic {
    /// That of the control topic is the space's.
    pub id: Hex,
    pub name: String,
    pub reason: Shortfall,
}

/// Why a topic of a space is not complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Shortfall {
    /// It is syncing or behind, or the node is offline.
    Pending,
    /// Older history is missing.
    Floor,
    /// Only a bucket confirms it, so newer history may be missing.
    AsOf,
    Failed,
    Diverged,
    /// The control topic holds no list of topics.
    NoManifest,
}

/// Creates a space from `name`, or joins one by `ticket`.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddSpace {
    pub name: Option<String>,
    /// With `name`: only invited members get its topics.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub closed: Option<bool>,
    /// With `closed`: the token of the node that is to be its server. When left out, this node is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// A ticket, or a link to a closed space.
    pub ticket: Option<String>,
    /// With a link to a space that has moved: a present ticket of that space, whose addresses replace the link's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub addresses_of: Option<String>,
    /// With `ticket`: `archive`, `replay`, `peer` or `light`. When left out, a known space keeps its role, and
    /// a new one gets `peer`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Required to change an archive's role to `replay`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delete_history: Option<bool>,
    /// With a ticket: use the iroh relays that it names, from now until this node leaves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub use_relay: Option<bool>,
    /// With a link, on a removed device: confirms that its return may erase what it has retracted of its member's other devices.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_retractions: Option<bool>,
}

/// Creates a topic in a space.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddSpaceTopic {
    /// No other topic of the space may have it.
    pub name: String,
    /// `open` (default) or `granted`. In a closed space, `granted` lets only admins write.
    pub writing: Option<String>,
    /// In a closed space: only these members and this one get the topic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readers: Option<Vec<String>>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct SpaceStreamQuery {
    /// Also send each message that arrives from now on in any listed topic.
    #[serde(default)]
    #[param(required = false)]
    pub messages: bool,
    /// With `messages`: resume after the `cursor` of an earlier stream, or at the `start`.
    pub from: Option<String>,
}

/// The list of a space after a change.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Listed)]
pub struct SpaceVersion {
    pub space: Hex,
    /// Grows with each change. In a closed space, it falls if changes are lost with a server.
    pub version: u64,
}

/// One message of a space's stream.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum SpaceMessage {
    /// Sent first and after each change.
    State(SpaceState),
    /// Every listed topic has synced, failed or diverged. Repeated when `incomplete` changes.
    SpaceSynced {
        version: u64,
        topics: u64,
        /// The topics that failed or diverged.
        degraded: Vec<Hex>,
        /// Whether the control topic and every listed topic are complete now.
        #[serde(default)]
        #[schema(required)]
        complete: bool,
        #[serde(default)]
        #[schema(required)]
        incomplete: Vec<IncompleteTopic>,
    },
    /// It was synced and no longer is.
    SpaceWithdrawn {
        #[schema(inline)]
        reason: WithdrawReason,
        /// The topics waited for.
        waiting: Vec<Hex>,
    },
    /// With `messages=true`: an entry of kind 0 or 1 has arrived in a listed topic.
    Entry {
        topic: Hex,
        /// The topic's name.
        name: String,
        phase: EntryPhase,
        /// Whether this node or another device of its member has written it.
        #[serde(default)]
        own: bool,
        entry: Entry,
        /// The resume point, for `from`.
        #[serde(default)]
        cursor: String,
    },
    /// With `messages=true`: the message with this hash was retracted.
    Retracted {
        topic: Hex,
        name: String,
        hash: Hex,
        cursor: String,
    },
    /// With `messages=true`: this node keeps only recent entries, and some may have been skipped.
    Gap {
        topic: Hex,
        name: String,
        cursor: String,
    },
    /// The stream cannot go on. Always last.
    Broken { error: String },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum SpaceVerdict {
    ControlPending,
    ControlDegraded,
    NoManifest,
    Pending,
    Synced,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum SpaceStanding {
    Pending,
    Synced,
    Degraded,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum WithdrawReason {
    ManifestGrew,
    TopicsBehind,
    ControlBehind,
}

impl Space {
    /// Takes a snapshot of a space.
    pub async fn read(space: &osier::Space) -> osier::Result<Self> {
        let (state, completion) = space.state_with_completion().await?;
        let mut foreign_topics = Vec::new();
        for listed in space.manifest()?.iter().flat_map(Manifest::topics) {
            if listed.owner != space.control().owner() {
                foreign_topics.push(hex(listed.ticket()?.topic()));
            }
        }
        Ok(Self {
            id: hex(space.id()),
            name: space.name().to_owned(),
            role: space.role()?.into(),
            light: space.control().is_light()?,
            closed: space.is_closed(),
            shares_grants: space.shares_grants()?,
            foreign_topics,
            state: SpaceState::of(space, &state, &completion),
            ticket: None,
        })
    }
}

/// An older node joins every space as a peer.
fn peer() -> Role {
    Role::Peer
}

impl SpaceState {
    pub fn for_operator(&self) -> &str {
        for_operator(&self.details, &self.text)
    }

    fn of(space: &osier::Space, state: &osier::SpaceState, completion: &SpaceCompletion) -> Self {
        let access = space.control().roster_access().ok().flatten();
        Self::new(state, completion, access)
    }

    fn new(
        state: &osier::SpaceState,
        completion: &SpaceCompletion,
        access: Option<RosterAccess>,
    ) -> Self {
        let incomplete = IncompleteTopic::all(completion);
        let away: Vec<Away> = completion.away.iter().map(Away::new).collect();
        let (badge, details) = wording::space::describe(state, &incomplete, &away, access);
        let code = StateCode::of_space(&state.verdict, &incomplete, access);
        let loss = access
            .and_then(|access| access.lost_before)
            .map(|_| Warning::Lost);
        let absence = (!away.is_empty()).then_some(Warning::Away);
        let warnings: Vec<Warning> = loss.into_iter().chain(absence).collect();
        Self {
            complete: completion.is_complete(),
            incomplete,
            away,
            badge,
            code: code.as_str().to_owned(),
            text: wording::end_user::space_text(code, &warnings),
            details,
            cursor: None,
            verdict: match state.verdict {
                osier::SpaceVerdict::ControlPending => SpaceVerdict::ControlPending,
                osier::SpaceVerdict::ControlDegraded => SpaceVerdict::ControlDegraded,
                osier::SpaceVerdict::NoManifest => SpaceVerdict::NoManifest,
                osier::SpaceVerdict::Pending { .. } => SpaceVerdict::Pending,
                osier::SpaceVerdict::Synced { .. } => SpaceVerdict::Synced,
            },
            version: state.version,
            control: standing(state.control),
            topics: state.topics.iter().map(SpaceTopic::new).collect(),
        }
    }
}

impl SpaceTopic {
    fn new(member: &SpaceMember) -> Self {
        Self {
            id: hex(member.id),
            name: member.name.clone(),
            state: standing(member.state),
        }
    }
}

impl IncompleteTopic {
    fn all(completion: &SpaceCompletion) -> Vec<Self> {
        let describe = |topic: &osier::IncompleteTopic| Self {
            id: hex(topic.id),
            name: topic.name.clone(),
            reason: match topic.reason {
                osier::Shortfall::Floor => Shortfall::Floor,
                osier::Shortfall::AsOf => Shortfall::AsOf,
                osier::Shortfall::Failed => Shortfall::Failed,
                osier::Shortfall::Diverged => Shortfall::Diverged,
                osier::Shortfall::NoManifest => Shortfall::NoManifest,
                _ => Shortfall::Pending,
            },
        };
        completion.incomplete.iter().map(describe).collect()
    }
}

impl SpaceMessage {
    /// Like `new`, with what a closed space's roster means for this node.
    pub fn of(space: &osier::Space, event: &SpaceEvent, completion: &SpaceCompletion) -> Self {
        match event {
            SpaceEvent::State(state) => Self::State(SpaceState::of(space, state, completion)),
            _ => Self::new(event, completion),
        }
    }

    pub fn new(event: &SpaceEvent, completion: &SpaceCompletion) -> Self {
        match event {
            SpaceEvent::State(state) => Self::State(SpaceState::new(state, completion, None)),
            SpaceEvent::Synced {
                version,
                topics,
                degraded,
            } => Self::SpaceSynced {
                version: *version,
                topics: *topics as u64,
                degraded: degraded.iter().map(hex).collect(),
                complete: completion.is_complete(),
                incomplete: IncompleteTopic::all(completion),
            },
            SpaceEvent::Withdrawn(reason) => {
                let (reason, waiting) = match reason {
                    osier::WithdrawReason::ManifestGrew { waiting, .. } => {
                        (WithdrawReason::ManifestGrew, &waiting[..])
                    }
                    osier::WithdrawReason::TopicsBehind { waiting } => {
                        (WithdrawReason::TopicsBehind, &waiting[..])
                    }
                    osier::WithdrawReason::ControlBehind => {
                        (WithdrawReason::ControlBehind, &[][..])
                    }
                };
                Self::SpaceWithdrawn {
                    reason,
                    waiting: waiting.iter().map(hex).collect(),
                }
            }
            SpaceEvent::Broken(error) => Self::Broken {
                error: error.to_string(),
            },
        }
    }
}

fn standing(standing: osier::SpaceStanding) -> SpaceStanding {
    match standing {
        osier::SpaceStanding::Pending => SpaceStanding::Pending,
        osier::SpaceStanding::Synced => SpaceStanding::Synced,
        osier::SpaceStanding::Degraded => SpaceStanding::Degraded,
    }
}
