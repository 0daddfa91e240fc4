//! The owner's grants and revocations, in a topic or a space.

use osier::{GrantScope, NodeId, Rank, TopicId};

use crate::{Distrusted, Trusted, hex, wording};

/// Where a grant or a revocation was made.
#[derive(Debug, Clone)]
pub struct GrantTarget {
    pub name: String,
    pub owner: NodeId,
    pub reach: GrantReach,
    /// The rows for the node in this node's own trust lists, which override any grant here.
    pub own_trust: Vec<OwnTrust>,
}

/// A row of this node's own trust list.
#[derive(Debug, Clone)]
pub struct OwnTrust {
    pub topic: TopicId,
    /// `None` if the node is distrusted.
    pub role: Option<osier::Role>,
}

/// How far a grant or a revocation reaches.
#[derive(Debug, Clone)]
pub enum GrantReach {
    Topic(osier::Writing),
    /// A space that does not share its grants.
    ListOnly,
    Space(GrantScope),
}

impl GrantTarget {
    /// The response to a grant. `provider` is `None` for a writer.
    pub fn granted(&self, node: NodeId, provider: Option<(Rank, osier::Role)>) -> Trusted {
        let (rank, role) = provider.unzip();
        let row = osier::Trusted {
            node,
            rank,
            role,
            source: "grant",
        };
        Trusted {
            text: Some(wording::grant::granted(self, node, provider)),
            ..Trusted::new(&row)
        }
    }

    /// The response to a revocation.
    pub fn revoked(&self, node: NodeId, was_granted: bool) -> Distrusted {
        Distrusted {
            node: hex(node),
            trusted: false,
            text: Some(wording::grant::revoked(self, node, was_granted)),
        }
    }
}
