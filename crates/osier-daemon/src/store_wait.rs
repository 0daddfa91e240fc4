//! Waits for a store that another process holds only briefly.

use std::time::{Duration, Instant};

use osier::ErrorKind;

/// Long enough for a command on a stopped node to end, or for a node to start. A script does both at once, since a
/// service manager returns before the node runs.
const WAIT_MAX: Duration = Duration::from_secs(3);

const PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy)]
pub struct StoreWait {
    began: Instant,
}

impl StoreWait {
    pub fn begin() -> Self {
        Self {
            began: Instant::now(),
        }
    }

    /// How long to pause before the next attempt. `None` if this error is final.
    pub fn pause_after(self, error: &osier::Error) -> Option<Duration> {
        (error.kind() == ErrorKind::Locked && self.began.elapsed() < WAIT_MAX).then_some(PAUSE)
    }
}
