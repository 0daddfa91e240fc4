//! The kinds that have a meaning in groups.

use crate::kind::EventKind;

pub const PUT_USER: EventKind = EventKind::new(9000);
pub const REMOVE_USER: EventKind = EventKind::new(9001);
pub const EDIT_METADATA: EventKind = EventKind::new(9002);
pub const DELETE_EVENT: EventKind = EventKind::new(9005);
pub const CREATE_GROUP: EventKind = EventKind::new(9007);
pub const DELETE_GROUP: EventKind = EventKind::new(9008);
pub const CREATE_INVITE: EventKind = EventKind::new(9009);
pub const UPDATE_PINS: EventKind = EventKind::new(9010);
pub const JOIN: EventKind = EventKind::new(9021);
pub const LEAVE: EventKind = EventKind::new(9022);

pub const METADATA: EventKind = EventKind::new(39_000);
pub const ADMINS: EventKind = EventKind::new(39_001);
pub const MEMBERS: EventKind = EventKind::new(39_002);
pub const ROLES: EventKind = EventKind::new(39_003);
pub const PINS: EventKind = EventKind::new(39_005);

/// The events that say whether a group is private.
pub const DESCRIPTIONS: [EventKind; 3] = [CREATE_GROUP, EDIT_METADATA, METADATA];

/// Application data (NIP-78). With the relay's signature, a record of group state.
pub const RECORD: EventKind = EventKind::new(30_078);

/// Moderation events, and requests to join or leave.
pub const fn is_management(kind: EventKind) -> bool {
    matches!(kind.get(), 9000..=9022)
}

/// The events in which the relay describes a group to clients.
pub const fn is_list(kind: EventKind) -> bool {
    matches!(kind.get(), 39_000..=39_009)
}
