//! Limits, each with its reason and what happens beyond it.

use std::time::Duration;

/// The pause between commits. It delays erasure, but not results: queries also read the backlog.
pub(super) const COMMIT_EVERY: Duration = Duration::from_secs(2);

/// How long the words of replaced, expired and pruned events stay in the files. They are frequent,
/// and erasing one rewrites its segment.
pub(super) const OUTDATED_KEPT: Duration = Duration::from_hours(1);

/// The pause before the index is reopened after a failure.
pub(super) const RETRY_AFTER: Duration = Duration::from_secs(5);

/// Differences repaired per commit, and the time spent looking for them. Removals wait meanwhile.
pub(super) const SWEEP_EVENTS: usize = 10_000;
pub(super) const SWEEP_TIME: Duration = Duration::from_millis(500);

/// Memory for a new segment, and bytes of events queued for it. Beyond it: an early commit.
pub(super) const WRITER_BYTES: usize = 32 * 1024 * 1024;

/// Segments with more events are not merged again, so that rewriting one stays quick.
pub(super) const MERGED_EVENTS_MAX: usize = 20_000;

/// Events not yet indexed that a query reads one by one. Beyond it: no `finish`.
pub(super) const BACKLOG_EVENTS_MAX: usize = 4_096;

/// Candidates ranked beyond a page, to stand in for hidden ones. Used up: no `finish`.
pub(super) const SPARE_CANDIDATES: usize = 2_000;

/// Matches that a count loads to check their visibility. Beyond it: `CLOSED blocked:`.
pub(super) const COUNT_EVENTS_MAX: u64 = 20_000;

/// Bytes of events loaded per step of a query: a few milliseconds.
pub(super) const STEP_BYTES: usize = 128 * 1024;

/// What a hidden candidate is charged, since its size is unknown.
pub(super) const HIDDEN_BYTES: usize = 1024;
