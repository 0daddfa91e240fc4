//! Whether an archive stores what a replica uploads. A session ends before that, so only the next ones show it (`SES-11`).

use osier_core::{Duration, Instant, Seq};

/// The first may have begun before the entry was written, and the second has uploaded it.
const SESSIONS_IN_VAIN_MIN: u8 = 3;

/// A slow disk takes less.
const IN_VAIN_FOR_MIN: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Uptake(Option<Stuck>);

#[derive(Debug, Clone, Copy)]
struct Stuck {
    first_pending: Seq,
    sessions: u8,
    since: Instant,
    last: Instant,
}

impl Uptake {
    /// Call it after each drained session.
    pub(crate) fn note(&mut self, first_pending: Option<Seq>, now: Instant) {
        let earlier = self
            .0
            .filter(|stuck| Some(stuck.first_pending) == first_pending);
        self.0 = first_pending.map(|first_pending| Stuck {
            first_pending,
            sessions: earlier.map_or(0, |stuck| stuck.sessions).saturating_add(1),
            since: earlier.map_or(now, |stuck| stuck.since),
            last: now,
        });
    }

    pub(crate) fn refuses(self, first_pending: Seq) -> bool {
        self.0.is_some_and(|stuck| {
            stuck.first_pending == first_pending
                && stuck.sessions >= SESSIONS_IN_VAIN_MIN
                && stuck.last.since(stuck.since) >= IN_VAIN_FOR_MIN
        })
    }
}
