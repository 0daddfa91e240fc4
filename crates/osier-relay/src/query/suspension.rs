//! Notices that the process has not been running (`NOS-227`).
//!
//! The node notices that too, and reports that its topics are no longer complete. But a query that
//! has waited in its socket can be answered before that report arrives.

use std::time::{Instant, SystemTime};

use parking_lot::Mutex;

use crate::limit;

#[derive(Debug)]
pub(crate) struct Suspension(Mutex<Observed>);

#[derive(Debug)]
struct Observed {
    instant: Instant,
    /// The monotonic clock stands still while the machine sleeps.
    wall: SystemTime,
    has_happened: bool,
}

impl Suspension {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(Observed {
            instant: Instant::now(),
            wall: SystemTime::now(),
            has_happened: false,
        }))
    }

    /// Whether there was one since [`Self::forget`]. Must be called at least every
    /// [`limit::SUSPENSION_CHECK_INTERVAL`].
    pub(crate) fn check(&self) -> bool {
        let mut last = self.0.lock();
        let instant = Instant::now();
        let wall = SystemTime::now();
        let on_wall = wall.duration_since(last.wall).unwrap_or_default();
        let gap = on_wall.max(instant - last.instant);
        *last = Observed {
            instant,
            wall,
            has_happened: last.has_happened || gap >= limit::SUSPENSION_MIN,
        };
        last.has_happened
    }

    pub(crate) fn forget(&self) {
        self.0.lock().has_happened = false;
    }
}
