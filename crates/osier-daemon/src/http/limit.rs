//! The local API's limits.

/// Default request size: sixteen entries of the largest size. Beyond it: status 413.
pub(crate) const REQUEST_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Request size without a token, which need only fit a login code. Beyond it: status 413.
pub(crate) const OPEN_REQUEST_BYTES_MAX: usize = 4096;

/// Default number of open streams, each of which buffers a page. Beyond it: status 503.
pub(crate) const STREAMS_MAX: usize = 64;

/// A larger `limit` is clamped to this.
pub(crate) const PAGE_ENTRIES_MAX: usize = 1000;

pub(crate) const PAGE_ENTRIES_DEFAULT: usize = 100;

/// Messages in a timeline or a page: about a screen.
pub(crate) const MESSAGES_DEFAULT: u32 = 50;

/// How often a timeline of a topic that is not synced looks whether the topic's status has changed.
pub(crate) const TIMELINE_STATUS_EVERY_MS: u64 = 1000;

/// Lines per write, so that a batch fits one commit of the engine.
pub(crate) const BATCH_LINES_MAX: usize = 4096;

/// Bytes per write of lines. A longer line is written alone.
pub(crate) const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// A pause this long flushes the batch: longer than gaps in an upload, too short to notice.
pub(crate) const BATCH_DELAY_MS: u64 = 50;

/// Idle time before a stream sends a comment, so that both ends notice a dead connection.
pub(crate) const KEEP_ALIVE_S: u64 = 15;

/// Requests are abandoned after this, so that a stalled client cannot block a shutdown.
pub(crate) const SHUTDOWN_GRACE_S: u64 = 3;

/// Long enough to find the terminal again, but a link in an old log is useless (status 401).
pub(crate) const LINK_LIFETIME_S: u64 = 3600;

/// Unused login links. Beyond it the oldest expires.
pub(crate) const LINKS_MAX: usize = 16;

/// Configured origins, which each request scans. Beyond it the API does not start.
pub(crate) const ORIGINS_MAX: usize = 64;
