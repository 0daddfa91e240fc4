//! The limits of the local API's server. `osier_http` has those of single routes.

pub(crate) use osier_http::REQUEST_BYTES_MAX;

/// Request size without a token, which need only fit a login code. Beyond it: status 413.
pub(crate) const OPEN_REQUEST_BYTES_MAX: usize = 4096;

/// A body up to this size is read before its route runs, unless it has lines. Any other is left to the route.
pub(crate) const SMALL_BODY_BYTES_MAX: usize = 4096;

/// Default number of open streams, each of which buffers a page. Beyond it: status 503.
pub(crate) const STREAMS_MAX: usize = 64;

/// Requests are abandoned after this, so that a stalled client cannot block a shutdown.
pub(crate) const SHUTDOWN_GRACE_S: u64 = 3;

/// Long enough to find the terminal again, but a link in an old log is useless (status 401).
pub(crate) const LINK_LIFETIME_S: u64 = 3600;

/// Unused login links. Beyond it the oldest expires.
pub(crate) const LINKS_MAX: usize = 16;

/// Configured origins, which each request scans. Beyond it the API does not start.
pub(crate) const ORIGINS_MAX: usize = 64;
