//! The bounds of a roster (`ROS-13`). Every node checks them, so they are part of the format.

use osier_core::limit::{
    ENVELOPE_PAYLOAD_BYTES_MAX, SPACE_TOPICS_MAX, TICKET_ADDRESS_BYTES_MAX, TICKET_ADDRESSES_MAX,
};

/// Live devices and open links. It fits 1,000 members with two devices and a recovery link each.
pub const KEYS_MAX: usize = 4_096;

/// One member's live devices and open device links, so that no member can use up [`KEYS_MAX`].
pub const MEMBER_DEVICES_MAX: usize = 32;

/// Of a roster that is not upgraded. Beyond this, only terms, expiries, removals, the upgrade and the requests of the
/// owner's recovery link are accepted. An upgraded one has no such limit, which would end its space for good.
pub const RECORDS_MAX: usize = 65_536;

/// How often one member can open a device link, and how often it can use or replace its recovery link, because a
/// newcomer downloads and checks every record. A browser that is evicted every week lasts for 19 years.
pub const MEMBER_ADDITIONS_MAX: u32 = 1_024;

/// How many of each the sequencer of an upgraded space takes at once: twice what a member can have of devices.
pub const MEMBER_ADDITIONS_BURST: u64 = 64;

/// After those, it takes one in this time. Unlike the other limits, these two are not part of the format.
pub const MEMBER_ADDITION_INTERVAL_MS: u64 = 12 * 60 * 60 * 1_000;

/// How often the cuts of one member's devices are revised before an admin has to decide. A member that passes on what its
/// removed device goes on writing could otherwise add records without end.
pub const MEMBER_REVISIONS_MAX: usize = 1_024;

/// The spans of all cuts in one record. That is one for each of a member's devices in each topic.
pub const RECORD_SPANS_MAX: usize = MEMBER_DEVICES_MAX * SPACE_TOPICS_MAX;

/// The retracted entries that a revision names of one device. Each counts as a span, and a record has room for several such lists.
pub const DISPUTED_MAX: usize = RECORD_SPANS_MAX / 4;

/// A proof waits for each archive.
pub const ARCHIVES_MAX: usize = 16;

/// The readers or lost records that one request lists, which must fit in an envelope. More take further requests.
pub const LISTED_MAX: usize = 256;

/// Once a roster has this many strays, further ones need a witness. More joins than a server loses, and few records.
pub(crate) const UNWITNESSED_STRAYS_MAX: usize = 256;

/// Likewise for proposals. A person must decide about each.
pub(crate) const UNWITNESSED_PROPOSALS_MAX: usize = 256;

/// A device link is shown on one screen and scanned from another.
pub const DEVICE_LINK_LIFETIME_MS: u64 = 10 * 60 * 1_000;

/// An encoded record. The largest removes a member who has written from every device in every topic.
pub const RECORD_BYTES_MAX: usize = 4 * 1024 * 1024;

/// One message between two nodes. It has room for the largest record, or for 10,000 terms.
pub const EXCHANGE_BYTES_MAX: usize = RECORD_BYTES_MAX + 64 * 1024;

/// The hashes in a position. Their distances double, so no roster needs as many.
pub const SAMPLES_MAX: usize = 64;

/// Topic, device, a count and one span.
const CUT_BYTES_MAX: usize = 32 + 32 + 2 + (10 + 32 + 10 + 1);

/// All of a record but its lists: signers, signatures, hashes and a name.
const FIXED_BYTES_MAX: usize = 1_024;

const _: () = assert!(
    MEMBER_DEVICES_MAX * SPACE_TOPICS_MAX * CUT_BYTES_MAX + ENVELOPE_PAYLOAD_BYTES_MAX
        < RECORD_BYTES_MAX
);
const _: () = assert!(LISTED_MAX * 32 + FIXED_BYTES_MAX < ENVELOPE_PAYLOAD_BYTES_MAX);
const _: () = assert!(
    TICKET_ADDRESSES_MAX * TICKET_ADDRESS_BYTES_MAX + FIXED_BYTES_MAX < ENVELOPE_PAYLOAD_BYTES_MAX
);
