//! What a node has kept of the topics and spaces that it has left.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Hex, hex};

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Leftovers {
    pub leftovers: Vec<Leftover>,
}

/// It may exist nowhere else. Joining again puts it back.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Leftover {
    /// The topic, or the closed space. A roster has an id of its own.
    pub id: Hex,
    /// This node's pending and undelivered entries, and those of others that it had set aside. An owner or an archive keeps all,
    /// and so does a node whose archives may lack some.
    pub entries: u64,
    /// To join again, if it has kept all of a topic outside a closed space.
    #[schema(required = true)]
    pub ticket: Option<String>,
    /// The space's recovery link, unless that had been erased.
    #[schema(required = true)]
    pub recovery_link: Option<String>,
    /// Set if this is the roster of that closed space, of which the server may lack some.
    #[schema(required = true)]
    pub roster_of: Option<Hex>,
}

impl Leftovers {
    pub fn read(node: &osier::Osier) -> osier::Result<Self> {
        let show = |leftover: osier::Leftover| Leftover {
            id: hex(leftover.id),
            entries: leftover.entries,
            roster_of: leftover.roster_of.map(hex),
            ticket: leftover.ticket.map(|ticket| ticket.to_string()),
            recovery_link: leftover.recovery_link.map(|link| link.to_string()),
        };
        Ok(Self {
            leftovers: node.leftovers()?.into_iter().map(show).collect(),
        })
    }
}
