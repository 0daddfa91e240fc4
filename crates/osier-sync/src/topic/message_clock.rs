//! Dates this node's messages so that each follows those that it has seen, whichever clock is wrong
//! (`TML-17`).
//!
//! It owns the readings of the archives' clocks, and the times of the newest messages.
//! A message is dated after every message that was seen, except those far in the future.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Duration, Entry, Instant, Kind, NodeId, Timestamp, Verified};
use osier_policy::Ledger;

use crate::{
    context::Context,
    engine::Now,
    limit::{
        CLOCK_CORRECTION_MAX, CLOCK_READING_TAKES_MAX, MESSAGE_TIMES_MAX, TIMELINE_CLOCK_TOLERANCE,
    },
    topic::authority::Authority,
};

#[derive(Debug, Default)]
pub(crate) struct MessageClock {
    /// What each archive's clock showed, and when.
    readings: Vec<(NodeId, Timestamp, Instant)>,
    /// How far this node's clock is behind each archive's, as last known. It stands in for the readings after a start or a
    /// suspension. A lead is not kept, since an old checkpoint looks the same.
    known_lags_ms: BTreeMap<NodeId, u64>,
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

    /// Takes what the stored checkpoints say of the archives' clocks.
    pub(super) fn recall_lags(&mut self, ledger: &Ledger, wall: Timestamp) {
        for signer in ledger.signers() {
            let lag_ms = ledger.clock_lag_ms(signer, wall);
            self.known_lags_ms.extend(lag_ms.map(|ms| (signer, ms)));
        }
    }

    /// The slowest archive decides, so that one wrong clock among them changes nothing.
    pub(super) fn known_lag(&self, authority: &Authority, me: NodeId) -> Duration {
        let known = self.known_lags_ms.iter();
        let of_archives = known.filter(|(node, _)| authority.is_archive(**node));
        let lag_ms = of_archives.map(|(_, lag_ms)| *lag_ms).min().unwrap_or(0);
        let lead_ms = 0_i64.saturating_sub_unsigned(lag_ms);
        let counts = is_noticeable(lead_ms) && can_correct(authority, lead_ms, me);
        Duration::from_millis(if counts { lag_ms } else { 0 })
    }

    /// `agreed` is the time by the archives' clocks.
    fn next(&self, wall: Timestamp, agreed: Timestamp) -> Timestamp {
        // The archives' time is never used to date a message in the future, in case they are wrong.
        let mut time = wall.min(agreed);
        if let Some(newest) = self.seen.range(..future_from(wall.max(agreed))).next_back() {
            time = time.max(shifted(*newest, 1));
        }
        // One that is further ahead was written before the clock was corrected.
        if self.written < future_from(time) {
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

    pub(super) fn message_time(&self, authority: &Authority, cx: &Context<'_>) -> Timestamp {
        self.next(cx.wall, self.agreed_time(authority, cx))
    }

    pub(super) fn note_message_times<'e>(
        &mut self,
        authority: &Authority,
        entries: impl IntoIterator<Item = &'e Verified<Entry>>,
        cx: &Context<'_>,
    ) {
        let now = future_from(cx.wall.max(self.agreed_time(authority, cx)));
        for entry in entries {
            let header = entry.header();
            match (is_dated_in_order(header.kind()), entry.signer() == cx.me) {
                (false, _) => {}
                // A value can be dated after one that is far ahead, which says nothing of this clock (`VAL-15`).
                (true, true) if header.kind() == Kind::VALUE && header.time() >= now => {}
                (true, true) => self.written = header.time(),
                (true, false) => self.see(header.time(), now),
            }
        }
    }

    /// `time` is that of a checkpoint which the archive has signed since `asked`.
    pub(super) fn read(
        &mut self,
        archive: NodeId,
        time: Timestamp,
        asked: Instant,
        cx: &Context<'_>,
    ) {
        if cx.now.since(asked) <= CLOCK_READING_TAKES_MAX {
            self.readings.retain(|(read, ..)| *read != archive);
            self.readings.push((archive, time, cx.now));
            let lag_ms = time.as_millis().saturating_sub(cx.wall.as_millis());
            self.known_lags_ms.insert(archive, lag_ms);
        }
    }

    /// This node's time, corrected by the archives' if it may be.
    fn agreed_time(&self, authority: &Authority, cx: &Context<'_>) -> Timestamp {
        if self.readings.is_empty() {
            let lag_ms = self.known_lag(authority, cx.me).as_millis();
            return Timestamp::from_millis(cx.wall.as_millis().saturating_add(lag_ms));
        }
        let lead_ms = self.clock_lead_ms(authority, cx.now, cx.wall);
        if can_correct(authority, lead_ms, cx.me) {
            shifted(cx.wall, -lead_ms)
        } else {
            cx.wall
        }
    }

    /// The difference that this node does not make up for.
    pub(super) fn clock_error_ms(&self, authority: &Authority, node: NodeId, now: Now) -> i64 {
        let lead_ms = self.clock_lead_ms(authority, now.at, now.wall);
        if can_correct(authority, lead_ms, node) {
            0
        } else {
            lead_ms
        }
    }

    /// How far this node's clock is ahead of the nearest archive's, or 0 if that is close enough.
    fn clock_lead_ms(&self, authority: &Authority, now: Instant, wall: Timestamp) -> i64 {
        let mut leads_ms = Vec::new();
        for (archive, time, read_at) in &self.readings {
            if authority.is_archive(*archive) {
                let theirs_ms = time
                    .as_millis()
                    .saturating_add(now.since(*read_at).as_millis());
                leads_ms.extend(wall.as_millis().checked_signed_diff(theirs_ms));
            }
        }
        let nearest = leads_ms
            .into_iter()
            .min_by_key(|lead_ms| lead_ms.unsigned_abs());
        nearest
            .filter(|lead_ms| is_noticeable(*lead_ms))
            .unwrap_or(0)
    }

    /// The monotonic clock may have stood still during a suspension.
    pub(super) fn forget_readings_before(&mut self, woke: Instant) {
        self.readings.retain(|(.., read_at)| *read_at >= woke);
    }

    pub(super) fn assert_invariants(&self) {
        assert!(self.seen.len() <= MESSAGE_TIMES_MAX);
    }
}

/// Half the tolerance, so that two members who are left uncorrected stay within it.
const fn is_noticeable(lead_ms: i64) -> bool {
    lead_ms.unsigned_abs() > TIMELINE_CLOCK_TOLERANCE.as_millis() / 2
}

/// An archive's clock is as good as any other archive's.
fn can_correct(authority: &Authority, lead_ms: i64, node: NodeId) -> bool {
    !authority.is_archive(node) && lead_ms.unsigned_abs() <= CLOCK_CORRECTION_MAX.as_millis()
}

/// Whether readers see entries of this kind in the order of their dates: messages, and values such as replies.
pub(super) fn is_dated_in_order(kind: Kind) -> bool {
    kind == Kind::APPLICATION || kind == Kind::VALUE
}

/// Timelines show later messages as dated in the future (`TML-9`).
fn future_from(now: Timestamp) -> Timestamp {
    Timestamp::from_millis(
        now.as_millis()
            .saturating_add(TIMELINE_CLOCK_TOLERANCE.as_millis()),
    )
}

fn shifted(time: Timestamp, by_ms: i64) -> Timestamp {
    Timestamp::from_millis(time.as_millis().saturating_add_signed(by_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_follows_one_that_is_slightly_ahead_but_not_one_far_ahead() {
        let now = Timestamp::from_millis(1_000_000);
        for (lead_ms, expected_ms) in [(100, 101), (86_400_000, 0)] {
            let clock = MessageClock::new(Some(shifted(now, lead_ms)));
            assert_eq!(clock.next(now, now), shifted(now, expected_ms));
        }
    }
}
