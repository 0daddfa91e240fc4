//! What a closed space's roster means for this node.

use osier::{Halt, Membership, Roster, internal::RosterAccess};

/// What this node is to the space, or its [`trouble`].
pub(crate) const fn describe(roster: &Roster) -> &'static str {
    match (trouble(roster.membership, roster.halt), roster.membership) {
        (Some(trouble), _) => trouble,
        (None, Membership::Archive) => "This node is an archive of the space, and no member.",
        (None, _) => "This node is a device of a member.",
    }
}

/// Why this node gets nothing new or writes nothing, if that is so.
pub(crate) const fn trouble(membership: Membership, halt: Option<Halt>) -> Option<&'static str> {
    match (membership, halt) {
        (Membership::Removed, _) => Some(
            "This device is no longer in the space. It keeps what it has, and gets nothing new. \
             Unless it was removed with all that it wrote, it can come back with a new invite for one person, or a link of its member. That also delivers its messages and retractions that the server lacks. If a lost server has removed it, the owner can also lift that suspension.",
        ),
        (_, Some(Halt::Forked)) => Some(
            "Nothing can be written: the server has signed two versions of the roster, as after a rollback. \
             The owner must name a server again: `osier space replace-server RECOVERY_LINK TOKEN`.",
        ),
        (_, Some(Halt::LostRemoval)) => Some(
            "Nothing can be written: a removal was lost with a server. \
             An admin must repeat it. If this lasts, accept the losses, which also brings the topics that were added since.",
        ),
        (_, Some(_)) => Some(
            "Nothing can be written: the space has a new server, and this node does not have its roster yet. \
             If that lasts, the new roster does not list it: a device needs a new link, and a former server should run until the owner's `osier space members` no longer waits for it. \
             An owner who has replaced the server with an outdated recovery link must do so again with the present one.",
        ),
        (Membership::Unlisted, None) => Some(
            "The roster does not list this node, so it gets nothing new. \
             A device needs a new link. A former server hands over what it has, so keep it running until the owner's `osier space members` no longer waits for it.",
        ),
        (_, None) => None,
    }
}

/// Why a topic is kept from this node.
pub(crate) const fn no_access(access: RosterAccess) -> &'static str {
    match trouble(access.membership, access.halt) {
        Some(trouble) => trouble,
        None => {
            "This member does not read the topic any more, or the topic was removed from its space or is suspended. \
             This node keeps what it has, and gets nothing new."
        }
    }
}

/// The owner asks the token's node first, and the space's server second. The second step can fail.
pub(crate) fn hosted_without_roster(space: osier::TopicId) -> String {
    format!(
        "This node has taken the space on a server token, and waits for its roster. \
         If that lasts, the owner's command has failed: have the owner repeat it, or run `osier space leave {}`.",
        space.short()
    )
}

pub(crate) fn loss(before: osier::Timestamp) -> String {
    format!(
        "Messages from before {} may have been lost with a server.",
        crate::time(before.as_millis())
    )
}
