//! The owner's grants and revocations, in a topic or a space.

use osier::{GrantScope, NodeId, Rank};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Hex, hex, wording};

#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetGrant {
    /// 100 when left out. A writer has none.
    pub rank: Option<u16>,
    /// `archive`, `replay`, `peer` or `writer`; `archive` when left out.
    pub role: Option<String>,
}

/// What a grant makes of a node. Each of these may write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum GrantRole {
    Archive,
    Replay,
    Peer,
    /// No provider: members neither trust nor ask it.
    Writer,
}

/// A grant that was made.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Granted {
    pub node: Hex,
    /// Whether members trust it as a provider; false for a writer.
    pub trusted: bool,
    /// Lower is asked first; null for a writer.
    pub rank: Option<u16>,
    pub role: GrantRole,
    /// Always `grant`.
    pub source: String,
    /// What the grant does, and where, in sentences for people.
    #[serde(default)]
    #[schema(required)]
    pub text: String,
}

/// A revocation that was made.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Revoked {
    pub node: Hex,
    /// Always false.
    pub trusted: bool,
    /// What the revocation does and does not prevent, in sentences for people.
    #[serde(default)]
    #[schema(required)]
    pub text: String,
}

/// Where a grant or a revocation was made.
#[derive(Debug, Clone)]
pub struct GrantTarget {
    pub name: String,
    pub owner: NodeId,
    pub reach: GrantReach,
}

/// How far a grant or a revocation reaches.
#[derive(Debug, Clone)]
pub enum GrantReach {
    Topic(osier::Writing),
    /// A space that does not share its grants.
    ListOnly,
    Space(GrantScope),
}

impl Granted {
    /// `provider` is `None` for a writer.
    pub fn new(target: &GrantTarget, node: NodeId, provider: Option<(Rank, osier::Role)>) -> Self {
        let role = match provider {
            Some((_, osier::Role::Archive)) => GrantRole::Archive,
            Some((_, osier::Role::Replay)) => GrantRole::Replay,
            Some((_, osier::Role::Peer)) => GrantRole::Peer,
            None => GrantRole::Writer,
        };
        Self {
            node: hex(node),
            trusted: provider.is_some(),
            rank: provider.map(|(rank, _)| rank.get()),
            role,
            source: "grant".to_owned(),
            text: wording::grant::granted(target, node, provider),
        }
    }
}

impl Revoked {
    pub fn new(target: &GrantTarget, node: NodeId, was_granted: bool) -> Self {
        Self {
            node: hex(node),
            trusted: false,
            text: wording::grant::revoked(target, node, was_granted),
        }
    }
}
