//! Keeps many idle connections alive in one burst.
//!
//! QUIC's own keep-alives fire at each connection's own time, and every one wakes a cold process
//! several times. Sending slightly sooner, on all connections at once, pre-empts them at both ends.

use std::{sync::LazyLock, time::Duration};

use iroh::endpoint::Connection;
use osier_task::{Instant, sleep_until};

use super::Probation;
use crate::limit::{CONNECTION_WINDOW_BYTES, HEARTBEAT_EVERY, HEARTBEAT_PEERS_MIN};

/// Never resolves.
///
/// Only a node with many `peers` sends. Otherwise those peers would wake it at their own times.
pub(crate) async fn heartbeat(
    connection: &Connection,
    probation: &Probation,
    peers: impl Fn() -> usize,
) {
    loop {
        shared_tick(HEARTBEAT_EVERY).await;
        if probation.has_passed() && peers() >= HEARTBEAT_PEERS_MIN {
            // iroh exposes no ping, and unread datagrams pile up at the peer. A window that grows
            // back is announced in a frame, which the peer only acknowledges.
            connection.set_receive_window((CONNECTION_WINDOW_BYTES - 1).into());
            connection.set_receive_window(CONNECTION_WINDOW_BYTES.into());
        }
    }
}

/// Sleeps for a half to one and a half periods, and wakes with all others that use this `period`.
pub(crate) async fn shared_tick(period: Duration) {
    static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);
    sleep_until(*EPOCH + next_tick(EPOCH.elapsed(), period)).await;
}

fn next_tick(elapsed: Duration, period: Duration) -> Duration {
    let earliest = (elapsed + period / 2).as_nanos();
    Duration::from_nanos_u128(earliest.next_multiple_of(period.as_nanos()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_ticks_fall_on_multiples_of_the_period() {
        let tick = |at| next_tick(Duration::from_secs(at), Duration::from_secs(10)).as_secs();
        assert_eq!([0, 1, 5, 6, 10, 11].map(tick), [10, 10, 10, 20, 20, 20]);
    }
}
