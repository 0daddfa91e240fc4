//! Spreads out what a node sends to many peers at the same moment.
//!
//! iroh has one queue of 256 packets for all relayed connections, and drops what does not fit. The
//! connections then retransmit together, so one message to a thousand members would stall them all.

use osier_task::{Instant, sleep};
use tokio::sync::Mutex;

use crate::limit::{BURST_PAUSE, BURST_SENDS_MAX};

/// When the present burst last sent, and how often. The lock serves its waiters in order.
#[derive(Debug, Default)]
pub(crate) struct Pacer(Mutex<Option<(Instant, u32)>>);

impl Pacer {
    /// Resolves when the caller may send.
    pub(crate) async fn turn(&self) {
        let mut burst = self.0.lock().await;
        let mut sends = match *burst {
            Some((last, sends)) if last.elapsed() < BURST_PAUSE => sends,
            _ => 0,
        };
        if sends >= BURST_SENDS_MAX {
            sleep(BURST_PAUSE).await;
            sends = 0;
        }
        *burst = Some((Instant::now(), sends + 1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_full_burst_is_followed_by_a_pause() {
        let pacer = Pacer::default();
        let start = Instant::now();
        for sends in 0..3 * BURST_SENDS_MAX {
            pacer.turn().await;
            assert_eq!(start.elapsed(), BURST_PAUSE * (sends / BURST_SENDS_MAX));
        }
    }
}
