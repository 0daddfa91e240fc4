//! Why a record cannot follow a roster, in words for the person who has asked for it.

use osier_core::{MemberId, NodeId, TopicId};
use serde::{Deserialize, Serialize};

/// The order of variants and fields is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    #[error("the roster has changed since this was signed; sign it again")]
    Stale,
    #[error("this device is not a member; join with a link")]
    NotMember,
    #[error("only an admin can do this")]
    NotAdmin,
    #[error("only the owner can do this")]
    NotOwner,
    #[error("only an admin who reads this topic can do this")]
    NotReader,
    #[error("only the member's current recovery link can do this")]
    NotRecoveryLink,
    #[error("the owner cannot leave or lose its role; hand the space over first")]
    OwnerStays,
    #[error("the owner's recovery link signs the terms; replace it with a new term")]
    OwnerKeyNeedsTerm,
    #[error(
        "node {0} is an archive, and would still receive every topic; have the owner remove the archive first"
    )]
    IsArchive(NodeId),
    #[error("this would remove the space's server; keep that node, or move the space first")]
    IsSequencer,
    #[error("{0} is not a member; check the member list")]
    UnknownMember(MemberId),
    #[error("node {0} is not one of this member's devices; check the list of devices")]
    UnknownDevice(NodeId),
    #[error("the space has no topic {0}; it may have been removed")]
    UnknownTopic(TopicId),
    #[error("the roster has no such link; check that it is whole, and for this space")]
    UnknownLink,
    #[error("the link {0}; ask for a new one")]
    LinkClosed(LinkEnd),
    #[error("this kind of link cannot do that")]
    WrongLink,
    #[error("this key has been used before; make a new one")]
    KeyUsed,
    #[error("this device is a member already")]
    AlreadyMember,
    #[error(
        "this device belongs to member {}; use that member's device link or recovery link; to \
         join as somebody else, start with a new key, as in another browser profile",
        .0.short()
    )]
    DeviceBound(MemberId),
    #[error("this device has left or was removed; ask an admin for a new invite with one use")]
    DeviceRemoved,
    #[error("the space has a topic of this name, or of one that looks like it; choose another")]
    NameUsed,
    #[error("all members read this topic, so it has no list of readers")]
    NotPrivate,
    #[error("this would change nothing")]
    NoEffect,
    #[error("the limit of {limit} {what} is reached")]
    Limit { what: Limited, limit: usize },
    #[error("only the owner key can do this; use the owner's current recovery link")]
    NotOwnerKey,
    #[error("a term's number must be greater than {0}")]
    TermNumber(u64),
    #[error(
        "the roster lists another recovery link for the new owner; a transfer that is repeated must keep its key, so have that member bring the link back first"
    )]
    WrongHeirKey,
    #[error("node {0} is not the space's server")]
    NotSequencer(NodeId),
    #[error("its cuts are not those of the write access that it ends")]
    WrongCuts,
    #[error(
        "the space's server has signed two versions of its roster; the owner must name a server again"
    )]
    Forked,
    #[error(
        "the server is busy with another change, or is still fetching the space; try again, and if it lasts, see `osier status` on that server"
    )]
    Busy,
    #[error("the space's server cannot use its store; tell its operator")]
    Storage,
    #[error(
        "the server has lost part of the space, and cannot tell that all of it is back; follow `osier status` on the server, or have the owner declare it lost with `osier space replace-server`"
    )]
    Incomplete,
    #[error(
        "the new server could not take over from the old one; try again, or declare the old one lost"
    )]
    NotHandedOver,
    #[error(
        "by the rules of release 0.3.0, which this space still has, that cannot be done, or would hide delivered messages; the owner must upgrade the space first (`osier space upgrade`)"
    )]
    NeedsUpgrade,
    #[error("the number of messages that are set aside is {0}; confirm that number")]
    SetAsideChanged(u64),
    #[error(
        "the return of the device {} would erase what other devices wrote, because it has retractions that do not count now; keep it removed and give it a new data folder, or have an admin take them first", .0.short())]
    WouldErase(NodeId),
    #[error("only what has been removed from the space can be deleted; remove it first")]
    NotRemoved,
    #[error(
        "this device was removed together with all that it wrote, and cannot return; join with a new data folder, or in a browser after clearing the site's data"
    )]
    DeviceErased,
    #[error("there have been too many {0} lately; try again in 12 hours")]
    TooOften(Limited),
}

/// What a limit counts (`ROS-13`). The order of variants is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Limited {
    #[error("records, which the owner lifts with `osier space upgrade`,")]
    Records,
    #[error("devices and open links")]
    Keys,
    #[error("devices for one member")]
    Devices,
    #[error("device links for one member")]
    DeviceLinks,
    #[error("uses of one member's recovery links")]
    Recoveries,
    #[error("topics")]
    Topics,
    #[error("archives")]
    Archives,
    #[error("revisions of one member's cuts")]
    Revisions,
}

/// Why a link is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum LinkEnd {
    #[error("has expired")]
    Expired,
    #[error("is used up")]
    UsedUp,
    #[error("was withdrawn")]
    Withdrawn,
}

/// Refuses one more of something that has reached its limit.
pub(crate) const fn require_room(count: usize, limit: usize, what: Limited) -> Result<(), Refusal> {
    if count >= limit {
        return Err(Refusal::Limit { what, limit });
    }
    Ok(())
}
