//! Limits of groups. Most bound the state, which is kept in memory.

/// Groups of one relay, deleted ones included. Over it: creation is `blocked:`.
pub const GROUPS_MAX: usize = 10_000;

/// Records of all groups but deleted ones, at about 300 bytes for a member or invite. Over it: new groups, members
/// and invites are `blocked:`.
pub const RECORDS_MAX: usize = 1_000_000;

/// The same for one group, so that flooding an open one leaves room for the others.
pub const GROUP_RECORDS_MAX: usize = 100_000;

/// Accepted requests that are remembered for one group, at about 80 bytes each. Over it: the oldest
/// are no longer served.
pub const ACCEPTED_MAX: usize = 100_000;

/// Events of one topic that are held back one by one. Over it: all group events are.
pub const HELD_EVENTS_MAX: usize = 100_000;

/// Bytes of a group id. Twice a key in hex. Over it: `invalid:`.
pub const ID_BYTES_MAX: usize = 128;

/// Bytes of a moderation event or request: about 200 members or pins. Over it: `invalid:`.
pub const MANAGEMENT_BYTES_MAX: usize = 16 * 1024;

/// Timeline references of one event. NIP-29 draws them from the last 50. Over it: `invalid:`.
pub const REFERENCES_MAX: usize = 50;

/// Keys in a list of members or admins, which must fit into an event. Over it: the list is partial,
/// as NIP-29 allows for members.
pub const LISTED_KEYS_MAX: usize = 2_000;

/// Seconds that a record may be ahead of the clock. Each version is dated after the one before, so
/// a burst of changes runs ahead. Over it: `rate-limited:`, except for a removal.
pub const RECORD_LEAD_S: u64 = 300;

/// The same for joining. It is lower, so that joining and leaving cannot use up an admin's share.
pub const JOIN_LEAD_S: u64 = 60;

/// The same for a list. Over it: the list waits, and its next version covers several changes.
pub const LIST_LEAD_S: u64 = 5;

/// Pairs of group and kind checked to refuse a filter up front. Over it: the filter is served, and
/// yields only what the client may read.
pub const FILTER_CHECKS_MAX: usize = 4_096;
