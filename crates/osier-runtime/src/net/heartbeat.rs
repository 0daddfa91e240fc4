//! Keeps many idle connections alive in one burst, and notices the dead ones.
//!
//! QUIC's own keep-alives fire at each connection's own time, and every one wakes a cold process
//! several times. Sending slightly sooner, on all connections at once, pre-empts them at both ends.
//!
//! QUIC's idle timeout lasts at least three round trips (RFC 9000, 10.1), and to a process that was
//! suspended, the whole pause can look like one. After a frozen hour, a dead connection would take
//! every session for three more.

use std::{sync::LazyLock, time::Duration};

use iroh::endpoint::Connection;
use osier_task::{Instant, sleep_until};

use super::{Probation, Protocol, pacer::Pacer};
use crate::limit::{HEARTBEAT_EVERY, HEARTBEAT_PEERS_MIN, SILENT_BEATS_MAX};

/// Resolves when the peer has fallen silent.
///
/// Only a node with many `peers` sends. Otherwise those peers would wake it at their own times.
pub(crate) async fn heartbeat(
    connection: &Connection,
    probation: &Probation,
    peers: impl Fn() -> usize,
) {
    // Shared by the whole process, like the tick.
    static PACER: LazyLock<Pacer> = LazyLock::new(Pacer::default);
    let mut received = 0;
    let mut silent_beats = 0;
    while silent_beats < SILENT_BEATS_MAX {
        shared_tick(HEARTBEAT_EVERY).await;
        let before = std::mem::replace(&mut received, connection.stats().udp_rx.datagrams);
        if received == before {
            silent_beats += 1;
        } else {
            silent_beats = 0;
        }
        if probation.has_passed() && peers() >= HEARTBEAT_PEERS_MIN {
            // Each pause is another wake-up, and only the queue for relays needs one.
            if !is_direct(connection) {
                PACER.turn().await;
            }
            // iroh exposes no ping, and unread datagrams pile up at the peer. A window that grows
            // back is announced in a frame, which the peer only acknowledges.
            let window = Protocol::of(connection).window();
            connection.set_receive_window((window - 1).into());
            connection.set_receive_window(window.into());
        }
    }
}

fn is_direct(connection: &Connection) -> bool {
    let paths = connection.paths();
    paths.iter().any(|path| path.is_selected() && path.is_ip())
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
