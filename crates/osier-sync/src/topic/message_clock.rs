//! Dates this node's messages so that each follows those that it has seen, whichever clock is wrong
//! (`TML-17`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Entry, Instant, Kind, NodeId, Timestamp, Verified};

use super::Topic;
use crate::{
    context::Context,
    engine::Now,
    limit::{
        CLOCK_CORRECTION_MAX, CLOCK_READING_TAKES_MAX, MESSAGE_TIMES_MAX, TIMELINE_CLOCK_TOLERANCE,
    },
};

#[derive(Debug, Default)]
pub(super) struct MessageClock {
    /// What each archive's clock showed, and when.
    readings: BTreeMap<NodeId, (Timestamp, Instant)>,
    /// The time of the newest message of another author, and of the nearest ones in the future.
    seen: BTreeSet<Timestamp>,
    /// The time of this node's last message.
    written: Timestamp,
}

impl MessageClock {
    /// `newest` is the time of the newest stored entry.
    pub(super) fn new(newest: Option<Timestamp>) -> Self {
        Self {
            seen: newest.into_iter().collect(),
            ..Self::default()
        }
    }

    /// `agreed` is the time by the archives' clocks.
    fn next(&self, wall: Timestamp, agreed: Timestamp) -> Timestamp {
        // The archives' time is never used to date a message in the future, in case they are wrong.
        let mut time = wall.min(agreed);
        if let Some(newest) = self.seen.range(..horizon(wall.max(agreed))).next_back() {
            time = time.max(shifted(*newest, 1));
        }
        // One that is further ahead was written before the clock was corrected.
        if self.written < horizon(time) {
            time = time.max(self.written);
        }
        time
    }

    fn see(&mut self, time: Timestamp, now: Timestamp) {
        if time > now
            || self
                .seen
                .first()
                .is_none_or(|first| *first < time || *first > now)
        {
            self.seen.insert(time);
        }
        while self.seen.iter().nth(1).is_some_and(|second| *second <= now) {
            self.seen.pop_first();
        }
        if self.seen.len() > MESSAGE_TIMES_MAX {
            self.seen.pop_last();
        }
    }
}

/// Whether readers see entries of this kind in the order of their dates: messages, and values such as replies.
pub(super) fn is_dated_in_order(kind: Kind) -> bool {
    kind == Kind::APPLICATION || kind == Kind::VALUE
}

impl Topic {
    pub(super) fn message_time(&self, cx: &Context<'_>) -> Timestamp {
        self.clock.next(cx.wall, self.agreed_time(cx))
    }

    pub(super) fn note_message_times<'e>(
        &mut self,
        entries: impl IntoIterator<Item = &'e Verified<Entry>>,
        cx: &Context<'_>,
    ) {
        let now = horizon(cx.wall.max(self.agreed_time(cx)));
        for entry in entries {
            let header = entry.header();
            match (is_dated_in_order(header.kind()), entry.signer() == cx.me) {
                (false, _) => {}
                (true, true) => self.clock.written = header.time(),
                (true, false) => self.clock.see(header.time(), now),
            }
        }
    }

    /// `time` is that of a checkpoint which the archive has signed since `asked`.
    pub(super) fn read_clock_of(
        &mut self,
        archive: NodeId,
        time: Timestamp,
        asked: Instant,
        now: Instant,
    ) {
        if now.since(asked) <= CLOCK_READING_TAKES_MAX {
            self.clock.readings.insert(archive, (time, now));
        }
    }

    /// This node's time, corrected by the archives' if it may be.
    fn agreed_time(&self, cx: &Context<'_>) -> Timestamp {
        let lead_ms = self.clock_lead_ms(cx.now, cx.wall);
        if self.can_correct(lead_ms, cx.me) {
            shifted(cx.wall, -lead_ms)
        } else {
            cx.wall
        }
    }

    /// The difference that this node does not make up for.
    pub(super) fn clock_error_ms(&self, me: NodeId, now: Now) -> i64 {
        let lead_ms = self.clock_lead_ms(now.at, now.wall);
        if self.can_correct(lead_ms, me) {
            0
        } else {
            lead_ms
        }
    }

    /// An archive's clock is as good as any other archive's.
    fn can_correct(&self, lead_ms: i64, me: NodeId) -> bool {
        !self.is_archive(me) && lead_ms.unsigned_abs() <= CLOCK_CORRECTION_MAX.as_millis()
    }

    /// How far this node's clock is ahead of the nearest archive's, or 0 if that is close enough.
    fn clock_lead_ms(&self, now: Instant, wall: Timestamp) -> i64 {
        let mut leads_ms = Vec::new();
        for (archive, (time, read_at)) in &self.clock.readings {
            // The monotonic clock may have stood still during a suspension.
            if self.is_archive(*archive) && *read_at >= self.run.awake_since {
                let theirs_ms = time
                    .as_millis()
                    .saturating_add(now.since(*read_at).as_millis());
                leads_ms.extend(wall.as_millis().checked_signed_diff(theirs_ms));
            }
        }
        let nearest = leads_ms
            .into_iter()
            .min_by_key(|lead_ms| lead_ms.unsigned_abs());
        // Half the tolerance, so that two members who are left uncorrected stay within it.
        nearest
            .filter(|lead_ms| lead_ms.unsigned_abs() > TIMELINE_CLOCK_TOLERANCE.as_millis() / 2)
            .unwrap_or(0)
    }
}

/// Timelines show later messages as dated in the future (`TML-9`).
fn horizon(now: Timestamp) -> Timestamp {
    Timestamp::from_millis(
        now.as_millis()
            .saturating_add(TIMELINE_CLOCK_TOLERANCE.as_millis()),
    )
}

fn shifted(time: Timestamp, by_ms: i64) -> Timestamp {
    Timestamp::from_millis(time.as_millis().saturating_add_signed(by_ms))
}
