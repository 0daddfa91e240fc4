//! Sizes and times. An object that exceeds a `_MAX` is corrupt, unless noted otherwise.

use std::time::Duration;

const MIB: usize = 1024 * 1024;
const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// The sizes that a writer aims for. Readers accept any.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sizes {
    /// Entries per block, which is ingested as one batch.
    pub(crate) block_entries: usize,
    /// Entry bytes at which a segment is full: the most work that a failed request loses.
    pub(crate) segment_bytes: u64,
    /// Segments per list. The head, which every upload replaces, describes fewer than this.
    pub(crate) list_segments: usize,
    /// Segments per step of an audit: the longest that new history waits for one.
    pub(crate) audit_segments: usize,
}

impl Sizes {
    pub(crate) const USUAL: Self = Self {
        block_entries: BLOCK_ENTRIES_MAX,
        segment_bytes: 8 * MIB as u64,
        list_segments: 32,
        audit_segments: 64,
    };
}

/// Entry bytes per block: the least that a range request fetches. One entry may be larger.
pub(crate) const BLOCK_BYTES: usize = 256 * 1024;

pub(crate) const BLOCK_ENTRIES_MAX: usize = 1024;

/// Any stored object. Objects are held in memory whole.
pub(crate) const OBJECT_BYTES_MAX: u64 = 16 * MIB as u64;

/// A block, index, list or head after decompression.
pub(crate) const PLAIN_BYTES_MAX: usize = 2 * MIB;

/// Bytes of a roster's journal per object: the most that a small change uploads again.
pub(crate) const ROSTER_PART_BYTES: usize = 256 * 1024;

/// Tips listed per segment. With more, none are listed and readers cannot skip the segment.
pub(crate) const SEGMENT_TIPS_MAX: usize = 256;

/// A manifest in memory: enough for terabytes of entries.
pub(crate) const MANIFEST_BYTES_MAX: usize = 256 * MIB;

/// Small segments that are worth merging.
pub(crate) const MERGE_SEGMENTS_MIN: usize = 8;

/// How often stored segments are compared with the log, so that dropped bodies leave the bucket.
pub(crate) const AUDIT_EVERY_MS: u64 = DAY_MS;

/// How long an unlisted object stays, for readers that still follow an older manifest.
pub(crate) const GARBAGE_KEPT_MS: u64 = DAY_MS;

/// Objects awaiting deletion: as many as fit one object. The rest wait for a later audit.
pub(crate) const GARBAGE_MAX: usize = 20_000;

/// Objects deleted per step of an audit, for each segment that such a step compares.
pub(crate) const DELETIONS_PER_SEGMENT: usize = 4;

/// Segments whose dropped items an audit remembers. The others are read again in the next audit.
pub(crate) const AUDITED_DROPS_MAX: usize = 40_000;

/// Damaged objects remembered until the next upload. An audit or a later read finds the rest.
pub(crate) const DAMAGED_MAX: usize = 4_096;

/// How much of a segment's end is fetched to find its index: enough for most, and then for any.
pub(crate) const INDEX_SEARCH_BYTES: [u64; 2] = [64 * 1024, 3 * MIB as u64];

/// Names in a listing. A service that keeps sending pages is an error.
pub(crate) const LISTED_MAX: usize = 2_000_000;

/// Concurrent requests of one operation. Each may hold a segment in memory.
pub(crate) const REQUESTS_MAX: usize = 4;

/// Retries of a request before its operation fails.
pub(crate) const RETRIES_MAX: usize = 5;

/// How long a service may send nothing.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(30);

/// How often a slow download shows that it is alive, so that its reader keeps waiting.
pub(crate) const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// The slowest transfer that is waited for, in bytes per second.
pub(crate) const RATE_MIN: u64 = 16 * 1024;

/// The longest `Retry-After` that a request waits out. During a longer one, requests fail unsent.
pub(crate) const RETRY_WAIT_MAX: Duration = Duration::from_mins(1);

/// A longer `Retry-After` is cut to this, so that one bad header cannot stop archiving for good.
pub(crate) const RETRY_AFTER_MAX: Duration = Duration::from_hours(1);

/// How much of a service's error response is kept.
pub(crate) const ERROR_BYTES_MAX: usize = 1024;

// The envelopes add less than a byte to each row.
const _: () = assert!(
    osier_core::limit::RUNS_MAX * (osier_core::limit::RUN_ROW_BYTES_MAX + 1) < PLAIN_BYTES_MAX
);
const _: () = assert!(osier_core::limit::ENTRY_WIRE_BYTES_MAX < PLAIN_BYTES_MAX);
const _: () = assert!(Sizes::USUAL.segment_bytes + 2 * (PLAIN_BYTES_MAX as u64) < OBJECT_BYTES_MAX);
