//! Limits of the data model. Input that exceeds one is malformed, unless noted otherwise.

/// Items per entry: enough for one commit batch of the relay.
pub const ENTRY_ITEMS_MAX: usize = 256;

/// Total size of an entry's items. An entry must fit in a few stream windows.
pub const ENTRY_BODY_BYTES_MAX: usize = 1024 * 1024;

/// Dependencies per entry: enough for a busy topic's concurrent authors. Writers omit the rest.
pub const ENTRY_DEPS_MAX: usize = 64;

/// An encoded header: the dependencies plus about 150 bytes of fields.
pub const ENTRY_HEADER_BYTES_MAX: usize = ENTRY_DEPS_MAX * 32 + 256;

/// Bytes of an entry on the wire: header, signature, body and lengths.
pub const ENTRY_WIRE_BYTES_MAX: usize =
    ENTRY_HEADER_BYTES_MAX + ENTRY_BODY_BYTES_MAX + ENTRY_ITEMS_MAX * 8 + 128;

/// A value's key, which leaves room for a prefix and a few ids.
pub const VALUE_KEY_BYTES_MAX: usize = 256;

/// A value's bytes. A screen brings the values of all its messages, so they are far smaller than entries.
pub const VALUE_BYTES_MAX: usize = 64 * 1024;

/// Both items of a value, with room for later forms. A larger entry is no value.
pub const VALUE_BODY_BYTES_MAX: usize = VALUE_BYTES_MAX + 4096;

/// Tips per author in the state hash; an honest author has one (`ENT-14`). The smallest by (seq,
/// hash) count. The rest are still tracked, and move up when a smaller one gets a successor.
pub const AUTHOR_TIPS_MAX: usize = 16;

/// A topic's name must fit in tables and tickets.
pub const TOPIC_NAME_BYTES_MAX: usize = 128;

/// Bootstrap addresses per ticket, which must stay short enough to paste.
pub const TICKET_ADDRESSES_MAX: usize = 8;

/// One bootstrap address as text.
pub const TICKET_ADDRESS_BYTES_MAX: usize = 256;

/// A bucket's URL, which with its label must fit in the place of an address.
pub const BUCKET_URL_BYTES_MAX: usize = 224;

/// Buckets per ticket, leaving room for addresses. The owner can name more in control records.
pub const TICKET_BUCKETS_MAX: usize = 4;

/// A ticket before text encoding.
pub const TICKET_BYTES_MAX: usize = 4096;

/// A control record: fits a full manifest with long names. Larger records have no effect.
pub const CONTROL_BYTES_MAX: usize = 256 * 1024;

/// Topics per space. Each costs every member a swarm, storage and sessions.
pub const SPACE_TOPICS_MAX: usize = 1024;

/// A signed marker or gossip message: twice the size of the largest marker.
pub const ENVELOPE_PAYLOAD_BYTES_MAX: usize = 32 * 1024;

/// Archives listed in a marker. Topics have a handful; beyond this the smallest ids are listed.
pub const AWAY_LISTED_MAX: usize = 32;

/// Tips in a checkpoint, which must fit in a gossip message. The most recently written are listed.
pub const CHECKPOINT_TIPS_MAX: usize = 48;

/// The spans of a cut. Each gap or fork adds one, and an author can make as many of those as it likes.
pub const CUT_SPANS_MAX: usize = 1_024;

/// Stores listed in a checkpoint, for the same reason. The most recently heard are listed.
pub const CHECKPOINT_COVERS_MAX: usize = 24;

/// The longest encoding of a run's row: a node id and three numbers.
pub const RUN_ROW_BYTES_MAX: usize = 32 + 3 * 10;

/// Runs that a node remembers for one topic: one an hour for three years. All of them fit in one
/// message. Beyond it the oldest are forgotten.
pub const RUNS_MAX: usize = 30_000;

/// Rows in one signed list, which must fit in an envelope. A bucket has as many lists as it needs.
pub const RUNS_PER_LIST_MAX: usize = 512;
const _: () = assert!(RUNS_PER_LIST_MAX * RUN_ROW_BYTES_MAX + 128 < ENVELOPE_PAYLOAD_BYTES_MAX);

/// Decompressed keys per verifier. A full cache is cleared.
pub const KEY_CACHE_MAX: usize = 4096;

const _: () = assert!(ENTRY_ITEMS_MAX <= u16::MAX as usize);
const _: () = assert!(ENTRY_BODY_BYTES_MAX <= u32::MAX as usize);
const _: () = assert!(SPACE_TOPICS_MAX * (TOPIC_NAME_BYTES_MAX + 70) < CONTROL_BYTES_MAX);
const _: () = assert!(CONTROL_BYTES_MAX < ENTRY_BODY_BYTES_MAX);
const _: () = assert!(TICKET_ADDRESSES_MAX * TICKET_ADDRESS_BYTES_MAX < TICKET_BYTES_MAX);

/// How far a time may be ahead of the local clock before one of the two clocks counts as wrong.
pub const FUTURE_SLACK_MS: u64 = 10 * 60 * 1000;

/// A clock that shows a time before this, the start of 2020, has not been set yet.
pub const CLOCK_SET_MS_MIN: u64 = 1_577_836_800_000;
