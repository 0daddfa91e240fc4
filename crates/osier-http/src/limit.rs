//! The limits of these routes.

/// Default request size: sixteen entries of the largest size. Beyond it: status 413.
pub const REQUEST_BYTES_MAX: usize = 16 * 1024 * 1024;

/// A larger `limit` is clamped to this.
pub(crate) const PAGE_ENTRIES_MAX: usize = 1000;

pub(crate) const PAGE_ENTRIES_DEFAULT: usize = 100;

/// Messages in a timeline or a page: about a screen.
pub(crate) const MESSAGES_DEFAULT: u32 = 50;

/// Unread messages that are counted in a topic: more than any badge shows.
pub(crate) const UNREAD_DEFAULT: u32 = 1000;

/// How often a timeline of a topic that is not synced looks whether the topic's status has changed.
pub(crate) const TIMELINE_STATUS_EVERY_MS: u64 = 1000;

/// Lines per write, so that a batch fits one commit of the engine.
pub(crate) const BATCH_LINES_MAX: usize = 4096;

/// Bytes per write of lines. A longer line is written alone.
pub(crate) const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// A pause this long flushes the batch: longer than gaps in an upload, too short to notice.
pub(crate) const BATCH_DELAY_MS: u64 = 50;

/// Idle time before a stream sends a comment, so that both ends notice a dead connection.
#[cfg(not(target_family = "wasm"))]
pub(crate) const KEEP_ALIVE_EVERY: std::time::Duration = std::time::Duration::from_secs(15);

/// Entries of one JSON request: what the engine signs in one go, while its other topics wait. A larger
/// request is refused.
pub(crate) const REQUEST_ENTRIES_MAX: usize = 8192;

pub(crate) const ENTRY_BYTES_MAX: usize = osier::internal::core::limit::ENTRY_BODY_BYTES_MAX;

pub(crate) const WRITE_KEY_BYTES_MAX: usize = 128;
