//! Trust lists and grants.

use osier::Rank;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Hex, hex, topic::Role};

/// A topic's trust list.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Trust {
    pub topic: Hex,
    pub trust: Vec<Trusted>,
}

/// A row of a trust list.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Trusted {
    pub node: Hex,
    pub trusted: bool,
    /// Lower is asked first; null when it is not trusted.
    pub rank: Option<u16>,
    pub role: Option<Role>,
    /// `owner`, `grant` (by the owner) or `own` (this node's list).
    pub source: String,
    /// In the response to a grant: what it does, and where, in sentences for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub text: Option<String>,
}

impl Trusted {
    pub fn new(trusted: &osier::Trusted) -> Self {
        Self {
            node: hex(trusted.node),
            trusted: trusted.rank.is_some(),
            rank: trusted.rank.map(Rank::get),
            role: trusted.role.map(Role::from),
            source: trusted.source.to_owned(),
            text: None,
        }
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Standing)]
pub struct SetTrust {
    /// 100 when left out.
    pub rank: Option<u16>,
    /// `archive`, `replay` or `peer`; `archive` when left out. A grant also takes `writer`, without a
    /// rank: the node may write, and is not trusted.
    pub role: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Distrusted {
    pub node: Hex,
    pub trusted: bool,
    /// In the response to a revocation: what it does and does not prevent, in sentences for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub text: Option<String>,
}
