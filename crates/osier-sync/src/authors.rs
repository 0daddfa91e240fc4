//! Whose a topic's entries are, and who may retract them (`RET-2`, `CLO-9`).

use std::{collections::BTreeSet, fmt, sync::Arc};

use osier_core::{Entry, EntryHash, MemberId, NodeId, Timestamp, TopicId};
use osier_roster::Log;
use osier_session::Members;

/// Cheap to clone and to compare.
#[derive(Clone)]
pub enum Authors {
    /// Each node is an author of its own. This is the topic's owner, or nobody.
    Nodes(NodeId),
    /// The nodes are devices of a closed space's members.
    Members(Arc<Log>),
}

impl Authors {
    /// `None` outside a closed space.
    pub fn member_of(&self, device: NodeId) -> Option<MemberId> {
        matches!(self, Self::Members(_)).then(|| self.member(device))
    }

    /// Messages from before this time may have been lost with a server.
    pub fn lost_before(&self, topic: TopicId) -> Option<Timestamp> {
        match self {
            Self::Nodes(_) => None,
            Self::Members(log) => log.roster().topics().get(&topic)?.loss.before(),
        }
    }

    /// What admins have retracted. No entry of the log says so.
    pub(crate) fn retracted_by_admins(&self, topic: TopicId) -> Option<&BTreeSet<EntryHash>> {
        match self {
            Self::Nodes(_) => None,
            Self::Members(log) => Some(&log.roster().topics().get(&topic)?.retracted),
        }
    }

    /// Whether a person has decided against a retraction that some nodes may have applied (`CLO-17`).
    pub(crate) fn has_rejected_retractions(&self, topic: TopicId) -> bool {
        matches!(self, Self::Members(log) if log.roster().rejected_retractions(topic) > 0)
    }

    /// Whether `device` has to retract what its member's other devices have set for a key that it clears. Readers of release
    /// 0.3.0 let no device clear the value of another, and an upgraded space has none of those (`CLO-9`).
    pub fn clears_by_retraction(&self, device: NodeId) -> bool {
        matches!(self, Self::Members(log) if !log.roster().is_upgraded())
            && self.has_other_devices(device)
    }

    /// Whether an entry's content must not be shown until a person has decided about its retraction (`CLO-17`).
    pub fn disputes(&self, entry: &Entry) -> bool {
        matches!(self, Self::Members(log) if log.disputes(entry))
    }

    /// Whether a retraction by `signer` counts for what `author` has written.
    pub fn may_retract(&self, signer: NodeId, author: NodeId) -> bool {
        match self {
            Self::Nodes(owner) => signer == author || signer == *owner,
            Self::Members(_) => self.are_one_member(signer, author),
        }
    }
}

impl Members for Authors {
    /// A device that the roster lacks has just joined. It is then most likely its member's first, whose id it has.
    fn member(&self, device: NodeId) -> MemberId {
        let first = MemberId::from_bytes(*device.as_bytes());
        match self {
            Self::Nodes(_) => first,
            Self::Members(log) => log.roster().member_of(device).unwrap_or(first),
        }
    }

    fn devices(&self, member: MemberId) -> Vec<NodeId> {
        let first = NodeId::from_bytes(*member.as_bytes());
        let mut devices = vec![first];
        if let Self::Members(log) = self {
            devices.extend(
                log.roster()
                    .devices_of(member)
                    .filter(|device| *device != first),
            );
        }
        devices
    }
}

impl PartialEq for Authors {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Nodes(one), Self::Nodes(other)) => one == other,
            (Self::Members(one), Self::Members(other)) => {
                one.roster().head() == other.roster().head()
            }
            _ => false,
        }
    }
}

impl Eq for Authors {}

impl fmt::Debug for Authors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nodes(owner) => write!(f, "Nodes(owned by {owner:?})"),
            Self::Members(log) => write!(f, "Members(at {:?})", log.roster().head()),
        }
    }
}
