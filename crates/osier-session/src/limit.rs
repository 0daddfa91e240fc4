//! Protocol limits and timeouts. Exceeding a limit on a message is a protocol violation.

use osier_core::Duration;
pub use osier_view::limit::{
    ADDRESS_BYTES_MAX, ADDRESSES_PER_PEER_MAX, PLANNED_HASHES_MAX, TOKEN_BYTES_MAX,
};

use crate::refresh::CacheSize;

/// Fits the largest entry plus its batch's fields.
pub const FRAME_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Large enough for few wake-ups, small enough to leave stream window free. Not a hard limit.
pub const BATCH_BYTES_TARGET: usize = 256 * 1024;

/// Entries per `Entries` message.
pub const BATCH_ENTRIES_MAX: usize = 4096;

/// Heads per exchange. With more on either side, the session uses ranges.
pub const HEADS_MAX: usize = 4096;

/// Senders split range frames here. 64 KiB would take five times the rounds at 1,000 differences.
pub const RANGE_FRAME_BYTES_MAX: usize = 512 * 1024;

/// Ten times the rounds that 10 million differing entries need. Beyond it the session fails.
pub const RANGE_ROUNDS_MAX: u32 = 4096;

/// Hashes per `Want`. Longer lists are split.
pub const WANT_HASHES_MAX: usize = 8192;

/// Heads, and holes, listed inside a marker.
pub const MARKER_HEADS_MAX: usize = 64;

/// Holes listed ahead of a marker. With more, the provider sends only their count.
pub const HOLES_MAX: usize = 65_536;

/// Entries scanned to advance a token past what the client got by gossip. More need another mode.
pub const RESUME_SCAN_MAX: u64 = 16 * 1024;

/// The same limit in bytes: a few milliseconds of reading.
pub const RESUME_SCAN_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Entries that await an authenticating successor (`SES-212`). On overflow the oldest are evicted
/// and the session is cut, without blame: the author made the run. Each retry recovers this many
/// more.
pub const UNAUTHENTIC_MAX: usize = 1024;

/// The same limit in bytes, so that large bodies cannot fill memory.
pub const UNAUTHENTIC_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Buckets in the first range frame: about 3 KiB, and enough to isolate most of 20 differences.
pub const RANGE_BUCKETS: u32 = 144;

/// Heads up to this size (two round trips of a small window) are always worth exchanging.
pub const HEADS_CHEAP_BYTES: u64 = 16 * 1024;

/// Bytes of one head in a frontier exchange.
pub const HEAD_BYTES: u64 = 72;

/// Peers per `Peers` message: enough to find a large swarm.
pub const PEERS_SHARED_MAX: usize = 32;

/// Wire versions in a `Hello`. A longer list is refused as incompatible.
pub const VERSIONS_MAX: usize = 8;

/// Entries of a chain that are looked up at a time.
pub const CHAIN_PAGE: usize = 1024;

/// Plans up to this size are sorted into log order, at one lookup per entry.
pub const PLAN_SORT_MAX: usize = 16_384;

/// Unwritten output that a driver must buffer before it stops reading. Less could deadlock: a
/// batch, a range frame and its `Want`s can all be pending at once.
pub const OUTBOX_BYTES_MIN: usize = 2 * FRAME_BYTES_MAX;

/// How long a marker waits for entries before a repair. Streams are ordered, so this is ample.
pub const MARKER_PARKED: Duration = Duration::from_millis(1000);

/// Commits in flight at which a session stops reading its stream.
pub const INGEST_BATCHES_IN_FLIGHT_MAX: usize = 64;

/// The same limit in bytes, large enough to keep a fast disk busy. One batch may overshoot.
pub const INGEST_BYTES_IN_FLIGHT_MAX: usize = 12 * 1024 * 1024;

/// Commits in flight at which a slice stops reading. A busy disk gains nothing from more sources.
pub const SLICE_BATCHES_IN_FLIGHT_MAX: usize = 1;

/// Buffer size that triggers authentication, which costs one signature per author. With 1,000
/// interleaved authors, that is one signature in 16 entries.
pub const FLUSH_BYTES: usize = 8 * 1024 * 1024;

/// The same threshold in entries.
pub const FLUSH_ENTRIES: usize = 16 * 1024;

/// Replaces [`FLUSH_BYTES`] in a topic that offloads, whose disk use follows its largest commit.
pub const FLUSH_BYTES_PACED: usize = 1024 * 1024;

/// How long a short transfer is buffered: too short to notice. The final batch does not wait.
pub const FLUSH_AFTER: Duration = Duration::from_millis(20);

/// The wait grows by a millisecond for this many entries received. Otherwise a fast disk would keep
/// the batches of a long transfer small, and their signatures would dominate.
pub const FLUSH_ENTRIES_PER_MS: u64 = 16;

/// The longest wait.
pub const FLUSH_AFTER_MAX: Duration = Duration::from_millis(500);

/// Idle time before a keep-alive is sent.
pub const ALIVE_EVERY: Duration = Duration::from_millis(1000);

/// Silence that ends a session: several missed keep-alives, and well under QUIC's 30 s.
pub const PEER_SILENT: Duration = Duration::from_millis(10_000);

/// Ends a session that has only keep-alives. Long enough for a slow disk or a large comparison.
pub const PEER_STALLED: Duration = Duration::from_millis(120_000);

/// A session's lifetime. Its snapshot stops the store from reusing pages, so the file grows. The
/// next session resumes the transfer; even 2 KiB/s moves the largest entry in this time.
pub const SESSION_AGE_MAX_MS: u64 = 12 * 60_000;

/// The fewest bytes that count as progress. Dripping bytes fails this; a 1 KiB/s link passes.
pub const PROGRESS_BYTES_MIN: usize = 512;

/// Throttles progress reports without entries, well within the 500 ms timeout (`POL-215`).
pub const PROGRESS_EVERY: Duration = Duration::from_millis(100);

/// Keep-alive interval while the provider compares: twice per 500 ms timeout.
pub const WORKING_EVERY: Duration = Duration::from_millis(200);

/// How long those keep-alives count as progress, so that pretending cannot stall a topic.
pub const WORKING_MAX: Duration = Duration::from_millis(60_000);

/// Entries or authors per slice of a heads comparison: about 5 ms of reading.
pub const WORK_SLICE: usize = 1024;

/// Withheld entries tracked per session. On overflow it is cut, and the next one continues.
pub const WITHHELD_MAX: usize = 16 * 1024;

/// The swarm's message limit minus its framing. A larger entry is only announced.
pub const GOSSIP_PAYLOAD_BYTES_MAX: usize = 4096 - 39;

/// Fits a gossip message with its envelope. Larger items are neither sent nor accepted.
pub const EPHEMERAL_BYTES_MAX: usize = 3840;

/// Checkpoints of other nodes in one session: two for each store that a checkpoint can list, and
/// the receiver's own. More are a fault.
pub const CHECKPOINTS_PASSED_ON_MAX: usize = 2 * osier_core::limit::CHECKPOINT_COVERS_MAX + 1;

/// A replay node skips a part of a download only if that saves this many entries. The two extra
/// sessions cost about as many bytes.
pub const SURVEY_SAVING_MIN: u64 = 64;

/// Entries that a replay node fetches only to prune them, which gives it a floor. Tips and control
/// records cannot be pruned, so one would not do.
pub const SURVEY_MARGIN: u64 = 16;

/// A survey narrows the ends of a download down to this fraction of what the node keeps.
pub const SURVEY_PRECISION: u64 = 16;

/// Frames that a survey reads: enough for 100 million entries. It then makes do with what it knows.
pub const SURVEY_ROUNDS_MAX: u32 = 6;

/// Own entries that a survey asks about, as many as the store spares (`STO-225`). Each takes under
/// 120 bytes of a frame.
pub const SURVEY_OWN_ENTRIES_MAX: usize = 4_096;
const _: () = assert!(SURVEY_OWN_ENTRIES_MAX * 120 + 4096 < RANGE_FRAME_BYTES_MAX);

/// The retry delay for a client whose upload a replay node declines. The node fetches meanwhile.
pub const UPLOAD_DECLINED_RETRY_MS: u64 = 2_000;

/// Entries that a session remembers having received without their text, 32 bytes each. The text
/// of further ones is requested from the same provider again.
pub const TEXTLESS_TRACKED_MAX: usize = 1 << 20;

/// Messages on each side of an excerpt's anchor. A client that wants more asks again.
pub const EXCERPT_MESSAGES_MAX: u32 = 1000;

/// Bytes on each side of an excerpt's anchor, unless the first message is larger. The provider
/// holds them in memory until they are sent. A client that wants more asks again.
pub const EXCERPT_SIDE_BYTES: usize = 2 * 1024 * 1024;

/// What a client takes in one excerpt: both sides, with a predecessor of the largest form for each
/// message. More is the provider's fault.
pub const EXCERPT_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Records about providers in an excerpt. A newcomer learns of further providers from its first session.
pub const EXCERPT_GRANTS_MAX: usize = 64;

/// Holes in an excerpt's marker, which must fit an envelope. With more, the excerpt proves nothing.
pub const EXCERPT_HOLES_MAX: usize = 512;

/// How many of a subject's values an answer has. The newest comes on top of the bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValueQuota {
    pub values: u32,
    pub bytes: usize,
}

/// The values of one subject in one answer. A reader who wants more asks for the next page.
pub const SUBJECT_VALUES: ValueQuota = ValueQuota {
    values: 10_000,
    bytes: 8 * 1024 * 1024,
};

/// Those that a timeline shows with a message. A screen must not wait for a crowd's reactions.
pub const MESSAGE_VALUES: ValueQuota = ValueQuota {
    values: 50,
    bytes: 64 * 1024,
};

/// Those of the message's author, and as many of the reader, which come on top.
pub const FAVOURED_VALUES: ValueQuota = ValueQuota {
    values: 200,
    bytes: 192 * 1024,
};

/// An answer also has entries that no longer count: as many as it has room for values, in this part of their bytes.
pub const OUTDATED_BYTES_DIVISOR: usize = 4;

/// Entries dated in the future that a write of a value reads. With more, it scans its subject's index instead.
pub const FUTURE_ENTRIES_READ_MAX: u64 = 64;

/// The content of a value that counts as a reaction, with its key. A provider reads that of each one that it leaves out.
pub const REACTION_BYTES_MAX: usize = 1024;

/// The names that an answer counts for a message, beside those of the values that it lists. Rarer ones are left out.
pub const REACTION_NAMES_MAX: usize = 64;

/// The entries at one place of a forked chain among which a reply is looked for. Only their author loses by more.
pub const FORKED_REPLIES_MAX: usize = 2;

/// The gaps in chains after which a reply without its pointer is looked for. Sessions close gaps, so honest authors
/// leave few.
pub const GAPS_SEARCHED_MAX: usize = 256;

/// Values that a cache holds for each message that it has room for. After more, it holds fewer messages.
pub const CACHE_VALUES_PER_MESSAGE: u64 = 8;

/// Messages whose values one query asks for again. A client that needs more sends another.
pub const QUERY_MESSAGES_MAX: usize = 16;

/// Members that a query names: those of a few screens. The library refuses more.
pub const QUERY_MEMBERS_MAX: usize = 256;

/// Values without a label that are counted. Any member can write them, and each answer counts them.
pub const WITHHELD_LABELS_COUNTED_MAX: u64 = 1000;

/// Unread messages that are counted in one topic. Beyond it the count says that there are more.
pub const UNREAD_COUNTED_MAX: u32 = 10_000;

/// Entries of any kind that such a count examines, likewise.
pub const UNREAD_EXAMINED_MAX: u32 = 50_000;

/// Logs in a read mark. In any other, messages are counted by date.
pub const READ_MARK_POSITIONS_MAX: usize = 4;

const _: () = assert!(FRAME_BYTES_MAX > osier_core::limit::ENTRY_WIRE_BYTES_MAX + 4096);
const _: () =
    assert!(osier_core::limit::RUNS_MAX * osier_core::limit::RUN_ROW_BYTES_MAX < FRAME_BYTES_MAX);
const _: () = assert!(RANGE_FRAME_BYTES_MAX < FRAME_BYTES_MAX);
const _: () = assert!(WANT_HASHES_MAX * 32 < FRAME_BYTES_MAX);
const _: () = assert!(
    BATCH_BYTES_TARGET
        + osier_core::limit::ENTRY_WIRE_BYTES_MAX
        + 2 * RANGE_FRAME_BYTES_MAX
        + WANT_HASHES_MAX * 32
        < OUTBOX_BYTES_MIN
);
const _: () = assert!(HEADS_MAX * 128 < FRAME_BYTES_MAX);
const _: () =
    assert!(BATCH_BYTES_TARGET + osier_core::limit::ENTRY_WIRE_BYTES_MAX + 4096 < FRAME_BYTES_MAX);
const _: () = assert!(FLUSH_BYTES < INGEST_BYTES_IN_FLIGHT_MAX);
const _: () = assert!(FLUSH_AFTER_MAX.as_millis() < MARKER_PARKED.as_millis());
const _: () = assert!(EPHEMERAL_BYTES_MAX + 200 <= GOSSIP_PAYLOAD_BYTES_MAX);
const _: () = assert!(MARKER_PARKED.as_millis() < PEER_SILENT.as_millis());
const _: () = assert!(PEER_SILENT.as_millis() < PEER_STALLED.as_millis());
const _: () = assert!(ALIVE_EVERY.as_millis() * 3 < PEER_SILENT.as_millis());
const _: () = assert!(WORKING_EVERY.as_millis() < ALIVE_EVERY.as_millis());
const _: () = assert!(WORKING_MAX.as_millis() < PEER_STALLED.as_millis());
// Heads, holes and token of a marker fit its envelope.
const _: () = assert!(
    MARKER_HEADS_MAX * 128 + MARKER_HEADS_MAX * 32 + TOKEN_BYTES_MAX + 1024
        < osier_core::limit::ENVELOPE_PAYLOAD_BYTES_MAX
);

/// The latest own entries that a replay node looks up one by one, to see which a provider with holes
/// has (`CMP-219`). Earlier ones stay pending until a provider without holes is drained.
pub const OWN_ENTRIES_CONFIRMED_MAX: usize = 4_096;

/// Entries in one update of a subscription. A subscriber that is further behind fetches its ranges
/// again, which costs less.
pub const UPDATE_ENTRIES_MAX: u32 = 1024;

/// The same in bytes, with room for the largest entry. The provider holds them until they are sent.
pub const UPDATE_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The same for a topic that a light node does not show. Its refresh then leaves large messages out.
pub const UNSHOWN_UPDATE_BYTES_MAX: usize = 64 * 1024;

/// The largest cache of one topic. A request for more gets this much.
pub const CACHE_SIZE_MAX: CacheSize = CacheSize {
    entries: 8_192,
    bytes: 16 * 1024 * 1024,
};

/// What a client takes in one refresh: the largest cache, and room for the records beside it. More is
/// the provider's fault.
pub const REFRESH_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The ranges into which a cache is divided. Each costs 22 bytes of every refresh, and one that
/// differs is sent whole.
pub const CACHE_RANGES_MAX: usize = 8;

/// The fewest entries that are worth a range of their own.
pub const CACHE_RANGE_ENTRIES_MIN: usize = 25;

/// Entries whose missing text one refresh asks for, oldest first.
pub const TEXT_WANTED_MAX: usize = 16;

/// Entries per batch of a light node. A receipt that rejects them all must fit an envelope.
pub const DELIVERY_ENTRIES_MAX: usize = 512;

/// Entries in one span of an audit. If one of them differs, the answer lists them all, in 9 KiB.
pub const AUDIT_SPAN_ENTRIES_MAX: u16 = 256;

/// Entries in all spans of one `Audit`, so that it and its answer fit a frame. More take further ones.
pub const AUDIT_ENTRIES_MAX: usize = 8_192;

/// The topics of one standby: all that a light node caches. More are a fault.
pub const STANDBY_TOPICS_MAX: usize = 448;

/// A cache on standby may have this many times the messages that a refresh would leave, within its share. With more it is refreshed.
pub const STANDBY_GROWTH_MAX: u64 = 2;

/// The messages of a saved screen (`LGT-19`).
pub const SCREEN_MESSAGES_MAX: usize = 50;

/// Its views of values. Those that were open longest ago make room.
pub const SCREEN_VIEWS_MAX: usize = 16;

/// Its bytes, without placeholders. They must fit one frame, and in one batch's number of entries.
pub const SCREEN_BYTES_MAX: usize = 512 * 1024;

/// More entries than those bytes and its placeholders can hold, since an entry takes over 128.
pub const SCREEN_ENTRIES_MAX: usize = BATCH_ENTRIES_MAX;

/// A message with a larger body is saved as a placeholder, so that nobody downloads a photo unasked.
pub const SCREEN_BODY_BYTES_MAX: usize = 64 * 1024;

/// A placeholder has a hash for each item. With more than about forty, the message is left out.
pub const PLACEHOLDER_BYTES_MAX: usize = 2 * 1024;

/// Notices that wait for room on a subscription's stream. A further ephemeral item is dropped, and any
/// other notice replaces the last of its kind.
pub const NOTICES_WAITING_MAX: usize = 64;

/// The records in one message of a roster stream, in bytes. Each message counts as progress, so it must pass a slow
/// link well within a join's deadline.
pub const ROSTER_PAGE_BYTES: usize = 64 * 1024;

/// The bytes of a message in one `Roster` frame (`CLO-5`). A larger frame ends the stream.
pub(crate) const ROSTER_PART_BYTES_MAX: usize = 256 * 1024;

/// The messages of a roster stream that wait for the engine. Beyond this, the stream is not read.
pub const ROSTER_MESSAGES_WAITING_MAX: usize = 4;

/// The messages that wait for a roster stream to take them. A peer that is further behind loses the stream.
pub const ROSTER_MESSAGES_UNSENT_MAX: usize = 4_096;
