//! What a request can ask for (`ROS-4`). The order of variants and fields is the wire format.

use std::{collections::BTreeSet, num::NonZeroU32};

use osier_core::{
    Domain, EntryHash, LinkKey, Malformed, MemberId, NodeId, NodeSecret, Payload, RecordHash,
    Signed, TopicId,
    limit::{TICKET_ADDRESS_BYTES_MAX, TICKET_ADDRESSES_MAX, TOPIC_NAME_BYTES_MAX},
};
use serde::{Deserialize, Serialize};

use crate::limit::{LISTED_MAX, MEMBER_DEVICES_MAX};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Makes the signer an ordinary member, with the voucher of an invite.
    Join {
        voucher: Signed<Voucher>,
        /// It comes with the join, so that a stolen device cannot be the first to name one.
        recovery: LinkKey,
    },
    /// Makes the signer a device of the member whose device link or recovery link has vouched.
    AddDevice {
        voucher: Signed<Voucher>,
    },
    OpenDeviceLink(LinkKey),
    /// Removes the member's other devices. A list of those to remove would miss one that a thief has just added.
    KeepDevices(BTreeSet<NodeId>),
    /// Signed by the recovery link that it replaces.
    ReplaceRecovery(LinkKey),
    Leave,
    Invite {
        key: LinkKey,
        uses: NonZeroU32,
        /// Counted from the record's time, so that the maker's clock plays no part.
        lifetime_ms: Option<u64>,
    },
    CloseInvite(LinkKey),
    RemoveMember {
        member: MemberId,
        /// Leaves open the invites that others have made. The member may know them.
        keeps_invites: bool,
    },
    CreateTopic(NewTopic),
    RenameTopic {
        topic: TopicId,
        name: String,
    },
    RemoveTopic(TopicId),
    AddReader {
        topic: TopicId,
        member: MemberId,
    },
    RemoveReader {
        topic: TopicId,
        member: MemberId,
    },
    Retract {
        topic: TopicId,
        message: EntryHash,
    },
    AddAdmin(MemberId),
    RemoveAdmin(MemberId),
    /// Appoints an archive, or replaces its addresses.
    SetArchive(Server),
    RemoveArchive(NodeId),
    /// Tells the nodes that have lost these records to go on without them. Only the owner key signs it, because a
    /// lost record may have removed any device.
    AcceptLoss(BTreeSet<RecordHash>),
    /// Takes the rules that release 0.3.0 lacks (`ROS-21`). The variants below need them.
    Upgrade,
    /// Decides about the entries that are set aside beyond a device's cut.
    Settle {
        topic: TopicId,
        device: NodeId,
        /// As many as the admin was shown.
        entries: u64,
        takes: bool,
    },
    /// Stops telling members of the losses that were declared so far.
    DismissLoss,
    Erase(Erased),
}

/// What an erasure deletes on every node (`ROS-24`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Erased {
    /// All that a former member has written, in every topic.
    Member(MemberId),
    /// One that was removed.
    Topic(TopicId),
}

/// A link's consent that one device joins. It names the request's base, because it stays in the roster, where a
/// device would find it after its removal (`ROS-7`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voucher {
    pub(crate) base: RecordHash,
    pub(crate) device: NodeId,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewTopic {
    /// Random. Its maker can use it again to bring back a topic whose record was lost.
    pub nonce: [u8; 16],
    pub name: String,
    pub readers: Readers,
    pub writers: Writers,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Readers {
    All,
    Listed(BTreeSet<MemberId>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Writers {
    Readers,
    /// The admins among its readers.
    Admins,
}

/// An archive, and where to dial it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Server {
    pub node: NodeId,
    /// In the form of a ticket's addresses.
    pub addresses: Vec<String>,
}

impl Change {
    pub(crate) const fn voucher(&self) -> Option<&Signed<Voucher>> {
        match self {
            Self::Join { voucher, .. } | Self::AddDevice { voucher } => Some(voucher),
            _ => None,
        }
    }

    /// Whether it is about joining. A sequencer may record those again as they are, after a term has dropped them (`ROS-23`).
    pub(crate) const fn is_about_joining(&self) -> bool {
        matches!(
            self,
            Self::Join { .. }
                | Self::AddDevice { .. }
                | Self::OpenDeviceLink(_)
                | Self::ReplaceRecovery(_)
                | Self::Invite { .. }
        )
    }

    /// Whether it destroys content, and so must not count on a thief's word (`CLO-17`).
    pub(crate) const fn is_retraction(&self) -> bool {
        matches!(self, Self::Retract { .. } | Self::Erase(_))
    }

    /// Checks what needs no roster.
    pub(crate) fn check(&self) -> Result<(), Malformed> {
        match self {
            Self::KeepDevices(devices) if devices.len() > MEMBER_DEVICES_MAX => {
                Err(broken("ROS-13: a member has at most 32 devices"))
            }
            Self::CreateTopic(NewTopic {
                readers: Readers::Listed(members),
                ..
            }) if members.len() > LISTED_MAX => {
                Err(broken("ROS-13: a new topic lists at most 256 readers"))
            }
            Self::CreateTopic(NewTopic { name, .. }) | Self::RenameTopic { name, .. }
                if name.is_empty() || name.len() > TOPIC_NAME_BYTES_MAX =>
            {
                Err(broken("ROS-13: a topic's name has 1 to 128 bytes"))
            }
            Self::AcceptLoss(records) if records.len() > LISTED_MAX => {
                Err(broken("ROS-13: a request lists at most 256 lost records"))
            }
            Self::SetArchive(server) => server.check(),
            _ => Ok(()),
        }
    }
}

impl Voucher {
    pub(crate) fn sign(link: &NodeSecret, base: RecordHash, device: NodeId) -> Signed<Self> {
        Signed::sign(link, &Self { base, device })
    }
}

impl Payload for Voucher {
    const DOMAIN: Domain = Domain::RosterVoucher;
    const WHAT: &'static str = "voucher";
}

impl NewTopic {
    /// With the maker in it, no other admin can bring back a lost topic for other readers (`ROS-10`).
    pub fn id(&self, space: RecordHash, maker: MemberId) -> TopicId {
        let parts: [&[u8]; 3] = [space.as_bytes(), maker.as_bytes(), &self.nonce];
        TopicId::from_bytes(Domain::ClosedTopic.hash(&parts))
    }
}

impl Readers {
    pub fn includes(&self, member: MemberId) -> bool {
        match self {
            Self::All => true,
            Self::Listed(members) => members.contains(&member),
        }
    }
}

impl Server {
    pub(crate) fn check(&self) -> Result<(), Malformed> {
        let mut lengths = self.addresses.iter().map(String::len);
        if self.addresses.len() > TICKET_ADDRESSES_MAX
            || lengths.any(|bytes| bytes > TICKET_ADDRESS_BYTES_MAX)
        {
            return Err(broken(
                "ROS-13: an archive has at most 8 addresses of 256 bytes",
            ));
        }
        Ok(())
    }
}

const fn broken(rule: &'static str) -> Malformed {
    Malformed::rule("roster change", rule)
}

/// The key of the link whose secret has signed.
pub(crate) const fn link_key(signer: NodeId) -> LinkKey {
    LinkKey::from_bytes(*signer.as_bytes())
}
