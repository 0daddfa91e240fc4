//! Limits, each with its unit, its reason and what happens beyond it.

/// Bytes of pre-verified events on their way to the log. A relay's batch has a few MiB. Over it:
/// the older half is evicted and verified again on arrival.
pub const VOUCHED_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Records that wait to be repeated: at most 256 MiB to write. One that finds no room is repeated when
/// the next event that it hides arrives.
pub(crate) const REPEATS_MAX: usize = 1_024;

/// Events read from the outbox at once: at most 16 MiB. The rest wait for the next step.
pub(crate) const OUTBOX_STEP_EVENTS: usize = 64;

/// Entries whose fresh events are kept in memory for [`crate::EventIndex::fresh`].
/// Over it: the oldest are read from the disk when asked for.
pub const FRESH_ENTRIES_MAX: usize = 64;

/// Entries that gained text and whose old position the fan-out has not passed, at up to 8 KiB each.
/// Over it: the events that such an entry already had are delivered again.
pub const MOVED_ENTRIES_MAX: usize = 1_024;

/// Rows per cursor read. More would waste reads, fewer would seek more often.
pub(crate) const CURSOR_ROWS_MAX: usize = 256;

/// Rows in a cursor's first read. Small, because most pages end early.
pub(crate) const CURSOR_ROWS_MIN: usize = 8;

/// Rows counted to estimate a value's selectivity: about 20 us. Reached: the planner uses the
/// cached count, or assumes a medium size.
pub(crate) const PROBE_ROWS_MAX: usize = 128;

/// Values probed per list. The rest are extrapolated.
pub(crate) const PROBE_VALUES_MAX: usize = 8;

/// Addresses (author and replaceable kind) that are looked up one by one.
/// Over it: the index of authors is walked instead.
pub(crate) const ADDRESSES_MAX: usize = 8_192;

/// Matches from which a count is cached, by default. Counting fewer takes under a millisecond.
pub const CACHED_COUNT_MIN: u64 = 2_048;

/// Expected number of recounts while a facet grows to that threshold. Each reads all its rows.
pub(crate) const RECOUNTS_MIN: u8 = 8;

/// On average, at least one in this many new events triggers a recount.
pub(crate) const RECOUNT_INTERVAL_MAX: u64 = 256;

/// A cached sketch is recomputed once 1/16 of its events are gone, which is below its error.
pub(crate) const SKETCH_STALE_PART: u64 = 16;

/// Events purged per transaction. Other writes wait for it.
pub(crate) const PURGE_STEP_EVENTS: usize = 1_024;

/// Entries per transaction when building the index.
pub(crate) const CATCH_UP_ENTRIES: usize = 2_048;

/// Bytes of entries per such transaction. Memory use is a small multiple.
pub(crate) const CATCH_UP_BYTES: usize = 4 * 1024 * 1024;

/// Batch size from which signatures are verified on all cores.
pub(crate) const PARALLEL_ITEMS_MIN: usize = 32;

/// Events loaded for one count or session when index rows cannot decide a match, by default: one or
/// two seconds of work. Over it: the query is refused.
pub const READ_EVENTS_MAX: u64 = 250_000;

/// Findings that a check lists. More are counted.
pub const FINDINGS_MAX: usize = 1_000;

/// The latest expiration that fits a row (the year 36812). Later ones mean never.
pub(crate) const EXPIRATION_MAX: u64 = (1 << 40) - 2;

const _: () = assert!(CURSOR_ROWS_MIN <= CURSOR_ROWS_MAX);
const _: () = assert!(
    osier_core::limit::ENTRY_ITEMS_MAX <= 256,
    "items have numbers of a byte"
);

/// Time spans remembered per relay and filter. Over it: the shortest is dropped and read again.
pub(crate) const COVERED_SPANS_MAX: usize = 256;

/// Bodies dropped from the log per transaction. Other writes wait for it.
pub(crate) const DROP_STEP_ITEMS: usize = 512;

/// Seconds added to a larger publishing limit, in case the clock steps back between accepting an
/// event and writing its entry.
pub(crate) const CLOCK_STEP_S: u64 = 3_600;

/// Seconds that an entry gets to reach the topic's nodes before a hidden event with a lasting
/// effect is dropped from it. Over it: a node that receives the entry does not learn that effect.
pub(crate) const SPREAD_S: u64 = 3_600;

/// The newest reports that are read for the queue. Over it: the queue says that it is truncated.
pub(crate) const REPORTS_READ_MAX: usize = 20_000;

/// Subjects in the queue of reports. Over it: the least reported wait until others are settled.
pub(crate) const REPORTED_MAX: usize = 200;

/// Nodes listed as having shared records. Node ids are free to create. Over it: not listed.
pub(crate) const UNFOLLOWED_NODES_MAX: usize = 100;
