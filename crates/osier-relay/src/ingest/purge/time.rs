//! The time by which events are purged (`NOS-114`).
//!
//! Queries hide by the wall clock, which can be taken back. A purge destroys, so it waits before it
//! believes a jump.

use std::time::Duration;

use osier::{DropReason, Osier};
use osier_nostr::Seconds;
use osier_nostr_db::EventIndex;
use tokio::{task::block_in_place, time::Instant};

use crate::{clock::Clock, error::RelayError};

/// A longer jump ahead is doubted. A node that was off for longer purges that much later.
const JUMP_S_MAX: u64 = 24 * 60 * 60;

/// How long a jump is doubted: enough for NTP, or for a person who notices.
const PROBATION: Duration = Duration::from_hours(1);

/// How far the stored time may lag. It only has to be well within [`JUMP_S_MAX`].
const STORE_EVERY_S: u64 = 60 * 60;

/// The last time that was believed, and when it was.
#[derive(Debug, Clone, Copy)]
struct Belief {
    wall: Seconds,
    at: Instant,
}

impl Belief {
    /// The time to purge by. Follows `wall` unless that has jumped ahead within [`PROBATION`].
    fn update(&mut self, wall: Seconds, at: Instant) -> Seconds {
        let elapsed = at - self.at;
        let expected = self.wall.after(elapsed.as_secs());
        if wall > expected.after(JUMP_S_MAX) && elapsed < PROBATION {
            return expected;
        }
        *self = Self { wall, at };
        wall
    }
}

pub(super) struct PurgeClock {
    osier: Osier,
    index: EventIndex,
    clock: Clock,
    belief: Belief,
    stored: Option<Seconds>,
}

impl PurgeClock {
    pub(super) fn new(osier: &Osier, index: &EventIndex, clock: Clock) -> Self {
        // If the index cannot be read, the purge fails too, and reports it.
        let stored = block_in_place(|| index.believed_time()).unwrap_or_default();
        Self {
            osier: osier.clone(),
            index: index.clone(),
            clock,
            belief: Belief {
                wall: stored.unwrap_or(clock.now().wall),
                at: Instant::now(),
            },
            stored,
        }
    }

    /// The time to purge by. Takes back a purge by a time that has turned out wrong.
    pub(super) async fn read(&mut self) -> Seconds {
        let wall = self.clock.now().wall;
        let time = self.belief.update(wall, Instant::now());
        if time == wall {
            let settled = self.settle(wall).await;
            let health = self.osier.health("purge", "time");
            health.record("cannot store the time of the purge", &settled);
        }
        time
    }

    async fn settle(&mut self, now: Seconds) -> Result<(), RelayError> {
        if let Some(ahead) = block_in_place(|| self.index.purged_ahead_of(now))? {
            self.undo(now, ahead).await?;
        }
        let is_stale = |stored: Seconds| stored.get().abs_diff(now.get()) >= STORE_EVERY_S;
        if self.stored.is_none_or(is_stale) {
            block_in_place(|| self.index.believe(now))?;
            self.stored = Some(now);
        }
        Ok(())
    }

    async fn undo(&self, now: Seconds, ahead: Seconds) -> Result<(), RelayError> {
        // The text first: after a crash between the two, the mark is still there to repeat both.
        for topic in self.osier.topics()? {
            topic.want_text(DropReason::Expired).await?;
        }
        block_in_place(|| self.index.undo_purge(now))?;
        let hours = (ahead.get() - now.get()).div_ceil(3_600);
        self.osier.health("clock", "purge").warn(format_args!(
            "expiring events were purged by a clock {hours} h ahead of the present one. Their text \
             is requested from the other archives; events that no archive has must be published again"
        ));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000;
    const YEAR: u64 = 365 * 24 * 3_600;

    /// The times to purge by, for readings of the wall clock after so many seconds.
    fn believed<const N: usize>(readings: [(u64, u64); N]) -> [u64; N] {
        let wall = Seconds::new(NOW).unwrap();
        let at = Instant::now();
        let mut belief = Belief { wall, at };
        readings.map(|(after_s, wall)| {
            let at = at + Duration::from_secs(after_s);
            belief.update(Seconds::new(wall).unwrap(), at).get()
        })
    }

    #[test]
    fn a_jump_ahead_is_believed_only_if_it_lasts() {
        let brief = believed([(10, NOW + YEAR), (20, NOW + 20)]);
        assert_eq!(brief, [NOW + 10, NOW + 20]);
        let lasting = believed([(3_590, NOW + YEAR), (3_600, NOW + YEAR + 10)]);
        assert_eq!(lasting, [NOW + 3_590, NOW + YEAR + 10]);
    }

    #[test]
    fn small_jumps_and_jumps_back_are_believed_at_once() {
        let readings = [(10, NOW + 80_000), (20, NOW - YEAR)];
        assert_eq!(believed(readings), [NOW + 80_000, NOW - YEAR]);
    }
}
