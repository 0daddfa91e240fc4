//! Schedules watermarks with Trickle, RFC 6206: frequent after a change, rare while all agree, and
//! suppressed when others have sent the same (`GOS-204`).
//!
//! Trickle assumes instant broadcast. Gossip takes several hops, so duplicates grow with the swarm.
//! A node that hears too many therefore lengthens its minimum interval.

use osier_core::{Duration, Instant};

/// A change is announced within a second.
const INTERVAL_MIN: Duration = Duration::from_millis(1_000);
/// An idle topic costs one message every four minutes.
const INTERVAL_MAX: Duration = Duration::from_millis(256_000);
/// Consistent messages per interval that suppress ours ("k" in the RFC).
const REDUNDANCY: u32 = 2;
/// More consistent messages than this per interval indicate a crowd.
const CROWD_HEARD: u32 = 8;
/// Initial doublings of a non-archive's minimum interval. They decay if no archive is heard.
const CROWD_START: u32 = 2;
/// Caps the minimum interval at 256 s. Wild guess.
const CROWD_MAX: u32 = 8;
const GROWTH: u64 = 2;
/// An archive is silent for up to 1.5 of its intervals. Growing fourfold makes a member's listening
/// half-interval at least that long, so the archive always sends first.
const CROWD_GROWTH: u64 = 4;

/// One topic's Trickle timer. `random` is always 64 random bits.
#[derive(Debug, Clone)]
pub struct Trickle {
    interval: Duration,
    /// The transmission time within the interval ("t" in the RFC).
    next: Instant,
    ends: Instant,
    decided: bool,
    sent: bool,
    /// Consistent messages in this interval ("c" in the RFC).
    heard: u32,
    /// Those among them that ours could have suppressed.
    crowd_heard: u32,
    /// Doublings of the minimum interval.
    crowd: u32,
}

impl Trickle {
    /// Starts at 1 s for an archive and 4 s for others, so that archives send first.
    pub fn new(now: Instant, is_archive: bool, random: u64) -> Self {
        let mut timer = Self {
            interval: INTERVAL_MIN,
            next: now,
            ends: now,
            decided: false,
            sent: false,
            heard: 0,
            crowd_heard: 0,
            crowd: if is_archive { 0 } else { CROWD_START },
        };
        timer.begin(now, timer.shortest(), random);
        timer
    }

    fn shortest(&self) -> Duration {
        INTERVAL_MIN.times(1 << self.crowd)
    }

    fn longest(&self) -> Duration {
        INTERVAL_MAX.times(1 << self.crowd)
    }

    /// RFC 6206, step 2: a point in the second half of the interval.
    fn begin(&mut self, now: Instant, interval: Duration, random: u64) {
        let half = interval.as_nanos() / 2;
        self.interval = interval;
        self.next = now.after(Duration::from_nanos(half + random % half.max(1)));
        self.ends = now.after(interval);
        self.decided = false;
        self.sent = false;
        self.heard = 0;
        self.crowd_heard = 0;
        assert!(self.next <= self.ends, "the point lies in the interval");
    }

    /// When to call [`Trickle::on_time`].
    pub fn deadline(&self) -> Instant {
        if self.decided { self.ends } else { self.next }
    }

    /// Counts a matching watermark from a node of equal weight.
    pub fn hear_consistent(&mut self) {
        self.heard = self.heard.saturating_add(1);
        self.crowd_heard = self.crowd_heard.saturating_add(1);
    }

    /// Suppresses this interval's watermark.
    pub fn hear_enough(&mut self) {
        self.heard = self.heard.max(REDUNDANCY);
    }

    /// Returns to the minimum interval after an inconsistency (step 6).
    pub fn reset(&mut self, now: Instant, random: u64) {
        if self.interval > self.shortest() {
            self.adapt();
            self.begin(now, self.shortest(), random);
        }
    }

    /// Advances the timer and returns whether to send a watermark now.
    pub fn on_time(&mut self, now: Instant, random: u64) -> bool {
        let mut send = false;
        if !self.decided && now >= self.next {
            self.decided = true;
            send = self.heard < REDUNDANCY;
            self.sent = send;
        }
        if now >= self.ends {
            self.adapt();
            let growth = if self.crowd > 0 { CROWD_GROWTH } else { GROWTH };
            let grown = self.interval.times(growth).max(self.shortest());
            self.begin(now, grown.min(self.longest()), random);
        }
        send
    }

    /// Adapts the minimum interval to the number of duplicates just heard.
    fn adapt(&mut self) {
        if self.crowd_heard > CROWD_HEARD {
            let more = (self.crowd_heard / (CROWD_HEARD / 2)).ilog2();
            self.crowd = (self.crowd + more).min(CROWD_MAX);
        } else if self.sent && self.heard < REDUNDANCY {
            self.crowd = self.crowd.saturating_sub(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Messages sent in ten minutes of calm.
    fn sent_in_ten_minutes(heard_each: u32) -> u32 {
        let mut timer = Trickle::new(Instant::START, true, 3);
        let mut sent = 0;
        loop {
            let now = timer.deadline();
            if now.as_nanos() > Duration::from_secs(600).as_nanos() {
                return sent;
            }
            (0..heard_each).for_each(|_| timer.hear_consistent());
            sent += u32::from(timer.on_time(now, 77));
        }
    }

    #[test]
    fn an_idle_topic_sends_once_per_interval() {
        assert!(
            (8..=11).contains(&sent_in_ten_minutes(0)),
            "{}",
            sent_in_ten_minutes(0)
        );
    }

    #[test]
    fn two_matching_watermarks_suppress_ours() {
        assert_eq!(sent_in_ten_minutes(2), 0);
    }

    #[test]
    fn one_archive_watermark_suppresses_ours() {
        let mut timer = Trickle::new(Instant::START, true, 3);
        for _ in 0..20 {
            timer.hear_enough();
            assert!(!timer.on_time(timer.deadline(), 77));
        }
    }

    #[test]
    fn an_archive_speaks_first() {
        let archive = Trickle::new(Instant::START, true, u64::MAX / 3);
        let other = Trickle::new(Instant::START, false, 0);
        assert!(archive.deadline() <= Instant::START.after(INTERVAL_MIN));
        assert!(other.deadline() >= Instant::START.after(INTERVAL_MIN.times(2)));
    }

    /// However both draw: an archive that tells of a change is heard in the first half of each
    /// interval of the others, so they need not speak.
    #[test]
    fn one_archive_silences_all() {
        for draw in 0..200_u64 {
            let mut random = draw.wrapping_mul(0x9e37_79b9_7f4a_7c15);
            let mut next = || {
                random = random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1);
                random
            };
            let mut archive = Trickle::new(Instant::START, true, next());
            let mut other = Trickle::new(Instant::START, false, next());
            while archive.deadline().as_nanos() < Duration::from_secs(20_000).as_nanos() {
                let first = archive.deadline();
                let now = archive.deadline().min(other.deadline());
                if first == now && archive.on_time(now, next()) {
                    other.hear_enough();
                } else if first != now {
                    assert!(!other.on_time(now, next()), "{draw}: {other:?}");
                }
            }
        }
    }

    /// Ends an interval in which so many others spoke; how long the next shortest one is.
    fn shortest_after(timer: &mut Trickle, heard: u32) -> Duration {
        (0..heard).for_each(|_| timer.hear_consistent());
        timer.on_time(timer.deadline(), 5);
        timer.on_time(timer.deadline(), 5);
        timer.shortest()
    }

    /// `GOS-204`: many at once make a node slow, being needed makes it fast again.
    #[test]
    fn duplicates_lengthen_the_interval() {
        let mut timer = Trickle::new(Instant::START, true, 3);
        assert_eq!(shortest_after(&mut timer, 8), INTERVAL_MIN);
        assert_eq!(shortest_after(&mut timer, 64), INTERVAL_MIN.times(16));
        assert_eq!(shortest_after(&mut timer, 100_000), INTERVAL_MIN.times(256));
        assert_eq!(timer.longest(), INTERVAL_MAX.times(256));
        timer.reset(timer.deadline(), 0);
        assert_eq!(shortest_after(&mut timer, 3), INTERVAL_MIN.times(256));
        assert_eq!(shortest_after(&mut timer, 0), INTERVAL_MIN.times(128));
    }

    #[test]
    fn a_change_is_announced_within_a_second() {
        let mut timer = Trickle::new(Instant::START, true, 0);
        let mut now = Instant::START;
        for _ in 0..20 {
            now = timer.deadline();
            timer.on_time(now, 1);
        }
        timer.reset(now, 5);
        assert!(timer.deadline().since(now) <= INTERVAL_MIN);
    }
}
