//! Keeps a task that goes through all topics after each change from doing so for each of many changes.

use std::time::Duration;

use osier_task::{Instant, sleep};

/// The task then takes a tenth of a core at most, and the time for many changes grows no faster than their number.
const REST_PER_WORK: u32 = 9;

/// The work may have waited for something, and a change must not wait that much longer.
const REST_MAX: Duration = Duration::from_secs(2);

/// The pause that some work has earned.
#[derive(Debug, Clone, Copy)]
pub struct Rest(Instant);

impl Rest {
    /// For work that ends now.
    pub fn after(work: Duration) -> Self {
        Self(Instant::now() + (work * REST_PER_WORK).min(REST_MAX))
    }

    /// Waits for what is left of it.
    pub async fn end(self) {
        let left = self.0.saturating_duration_since(Instant::now());
        // A timer takes a millisecond at least.
        if left >= Duration::from_millis(1) {
            sleep(left).await;
        }
    }
}
