//! Spaces: several topics as one.

use osier::{SpaceEvent, SpaceMember};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Badge, Hex, hex, wording};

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
    #[serde(flatten)]
    pub state: SpaceState,
    /// Grants read access to all its topics. Present only after creating or joining.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ticket: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = SpaceNow)]
pub struct SpaceState {
    #[schema(inline)]
    pub verdict: SpaceVerdict,
    #[serde(default)]
    #[schema(required)]
    pub badge: Badge,
    /// The verdict in a sentence.
    #[serde(default)]
    #[schema(required)]
    pub text: String,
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

/// Creates a space from `name`, or joins one by `ticket`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddSpace {
    pub name: Option<String>,
    pub ticket: Option<String>,
}

/// The list of a space after a change.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Listed)]
pub struct SpaceVersion {
    pub space: Hex,
    /// Grows with each change.
    pub version: u64,
}

/// One message of a space's stream.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum SpaceMessage {
    /// Sent first and after each change.
    State(SpaceState),
    /// Every listed topic has synced, failed or diverged.
    SpaceSynced {
        version: u64,
        topics: u64,
        /// The topics that failed or diverged.
        degraded: Vec<Hex>,
    },
    /// It was synced and no longer is.
    SpaceWithdrawn {
        #[schema(inline)]
        reason: WithdrawReason,
        /// The topics waited for.
        waiting: Vec<Hex>,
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
    pub fn new(space: &osier::Space, state: &osier::SpaceState) -> Self {
        Self {
            id: hex(space.id()),
            name: space.name().to_owned(),
            state: SpaceState::new(state),
            ticket: None,
        }
    }
}

impl SpaceState {
    fn new(state: &osier::SpaceState) -> Self {
        let (badge, text) = wording::space::describe(state);
        Self {
            badge,
            text,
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

impl SpaceMessage {
    pub fn new(event: &SpaceEvent) -> Self {
        match event {
            SpaceEvent::State(state) => Self::State(SpaceState::new(state)),
            SpaceEvent::Synced {
                version,
                topics,
                degraded,
            } => Self::SpaceSynced {
                version: *version,
                topics: *topics as u64,
                degraded: degraded.iter().map(hex).collect(),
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
