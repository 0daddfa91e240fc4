//! The promise to applications: never "complete" when it is not, never waiting without saying why.

use osier_core::{Coverage, EntryHash, OrderKey, SessionId, TopicId};
use osier_session::Lsn;
use osier_status::{BehindCause, ProviderOutcome, SyncEvent, Synced};
use osier_sync::SessionKey;

use super::{Checks, EventCheck, LogPrefix};
use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
};

/// Allowed silence while waiting for a provider or starting a session (`POL-17`).
const START: Time = 5 * SEC;

/// Allowed silence after progress.
const PROGRESS: Time = 5 * SEC;

/// Allowed silence in total, across a provider wait and several unhelpful providers.
const ANSWER: Time = 20 * SEC;

impl Checks {
    pub(crate) fn opened(&mut self, now: Time, node: NodeIndex, topic: TopicId, delivered: Lsn) {
        let watch = EventCheck::opened(now, self.slack, delivered);
        self.watches.insert((node, topic), watch);
    }

    pub(crate) fn stopped(&mut self, now: Time, node: NodeIndex) {
        self.history.stopped(now, node);
        self.rosters.stopped(node);
        self.watches.retain(|(of, _), _| *of != node);
        self.published.retain(|(of, _), _| *of != node);
        self.unanswered.retain(|(of, _), _| *of != node);
    }

    /// A suspended node owes no events.
    pub(crate) fn suspended(&mut self, node: NodeIndex, span: Time) {
        self.rosters.suspended(node, span);
        for ((of, _), watch) in &mut self.watches {
            if *of == node {
                watch.due = watch.due.map(|due| due + span + START);
                watch.due_max += span + START;
                watch.bucket_due += span;
            }
        }
    }

    /// Extends the deadline for a new session or provider wait (`POL-17`).
    pub(crate) fn asked(&mut self, now: Time, node: NodeIndex, topic: TopicId) {
        if let Some(watch) = self.watches.get_mut(&(node, topic)) {
            watch.asked(now, self.slack);
        }
    }

    pub(crate) fn session_opened(
        &mut self,
        now: Time,
        node: NodeIndex,
        topic: TopicId,
        key: SessionKey,
    ) {
        self.unanswered.insert((node, key), topic);
        self.asked(now, node, topic);
    }

    /// A provider's first answer is progress (`POL-215`), although no event reports the session before the second.
    pub(crate) fn session_progressed(&mut self, now: Time, node: NodeIndex, key: SessionKey) {
        if let Some(topic) = self.unanswered.remove(&(node, key)) {
            self.asked(now, node, topic);
        }
    }

    /// Extends the deadline while a bucket is being read (`POL-222`).
    pub(crate) fn awaits_bucket(&mut self, node: NodeIndex, topic: TopicId, until: Time) {
        if let Some(watch) = self.watches.get_mut(&(node, topic)) {
            watch.bucket_due = until + self.slack;
        }
    }

    pub(crate) fn overdue(&mut self, now: Time) {
        let late = self
            .watches
            .iter()
            .find(|(_, watch)| watch.due.is_some_and(|due| now > due.max(watch.bucket_due)));
        if let Some(((node, topic), _)) = late {
            let what = format!("n{node}: {topic:?} emitted no event by its deadline");
            self.fail(now, what);
        }
    }

    /// A synced node must report gossip lag immediately (`GOS-8`). Checking later would miss the
    /// bug, because a peer's session can repair the loss.
    pub(crate) fn lagged(&mut self, now: Time, node: NodeIndex, topic: TopicId) {
        let cause = BehindCause::GossipLagged;
        let latest = self.events.iter().rev().take_while(|(at, ..)| *at == now);
        let doubts = latest.filter(|(_, of, at, _)| (*of, *at) == (node, topic)).any(
            |(.., event)| matches!(event, SyncEvent::Behind { cause: events, .. } if *events == cause),
        );
        if !doubts {
            self.fail(now, format!("n{node} stays synced over a lag of gossip"));
        }
    }

    pub(crate) fn emitted(
        &mut self,
        now: Time,
        node: NodeIndex,
        topic: TopicId,
        upto: Lsn,
        event: SyncEvent,
    ) {
        let Some(watch) = self.watches.get_mut(&(node, topic)) else {
            return self.fail(
                now,
                format!("n{node}: an event of a topic that is not open"),
            );
        };
        if let Some(what) = watch.observe(now, self.slack, upto, &event) {
            self.fail(now, format!("n{node}: {what}"));
        }
        if let SyncEvent::HistorySynced(synced) = &event {
            self.check_synced(now, node, topic, upto, synced);
        }
        self.events.push((now, node, topic, event));
    }

    /// Checks that the node holds everything in the reported coverage.
    fn check_synced(
        &mut self,
        now: Time,
        node: NodeIndex,
        topic: TopicId,
        upto: Lsn,
        synced: &Synced,
    ) {
        if let Some(time) = synced.as_of {
            if let Some(what) = self.refutes_checkpoint(synced.provider, time, node, topic, upto) {
                self.fail(
                    now,
                    format!("n{node}: HistorySynced by a bucket, and {what}"),
                );
            }
            return;
        }
        if synced.coverage == Coverage::Complete
            && let Some(what) = self.lacks_history(now, node, topic, upto)
        {
            return self.fail(now, format!("n{node}: HistorySynced, complete, and {what}"));
        }
        let Some(session) = synced.session else {
            return;
        };
        let floor = match synced.coverage {
            Coverage::Complete => OrderKey::MIN,
            Coverage::From { floor } => floor,
        };
        if let Some(what) = self.lacks(node, topic, session, floor, Some(upto)) {
            self.fail(
                now,
                format!("n{node}: HistorySynced by {session:?}, and {what}"),
            );
        }
    }

    /// Finds an entry of the session's snapshot that `node` lacks.
    pub(super) fn lacks(
        &self,
        node: NodeIndex,
        topic: TopicId,
        session: SessionId,
        floor: OrderKey,
        upto: Option<Lsn>,
    ) -> Option<String> {
        let prefix = self.snapshots.get(&session)?;
        if prefix.topic != topic {
            return Some("the session is of another topic".to_owned());
        }
        self.lacks_of(prefix, node, floor, upto, |_| false)
    }

    pub(super) fn lacks_of(
        &self,
        prefix: &LogPrefix,
        node: NodeIndex,
        floor: OrderKey,
        upto: Option<Lsn>,
        is_excused: impl Fn(&EntryHash) -> bool,
    ) -> Option<String> {
        let topic = prefix.topic;
        assert_eq!(
            prefix.disk_generation, self.disks[prefix.provider],
            "wiped ones are forgotten"
        );
        let theirs = self.holdings.get(&(prefix.provider, topic))?;
        let mine = self.holdings.get(&(node, topic));
        if prefix.floor.is_some_and(|theirs| theirs > floor) {
            return Some(format!("n{} begins at a later floor", prefix.provider));
        }
        let own_floor = mine.and_then(|mine| mine.floor).unwrap_or(OrderKey::MIN);
        let from = floor.max(own_floor);
        let mut needed = theirs.log[..prefix.len]
            .iter()
            .filter(|(hash, key)| *key >= from && theirs.at.contains_key(hash));
        let omits_controls =
            self.caches.contains(&(node, topic)) && mine.is_some_and(|mine| mine.floor.is_some());
        let lacking = needed.find(|(hash, _)| {
            if omits_controls && self.known[hash].is_control {
                return false;
            }
            let place = mine.and_then(|mine| mine.at.get(hash));
            place.is_none_or(|place| upto.is_some_and(|upto| *place > upto))
                && !self.is_withdrawn_for(node, hash)
                && !is_excused(hash)
        });
        lacking.map(|(hash, _)| format!("{hash:?} of n{}'s snapshot is not held", prefix.provider))
    }
}

impl EventCheck {
    pub(crate) fn opened(now: Time, slack: Time, delivered: Lsn) -> Self {
        Self {
            delivered,
            due: Some(now + START + slack),
            due_max: now + ANSWER,
            ..Self::default()
        }
    }

    pub(crate) fn due(&self) -> Option<Time> {
        self.due
    }

    pub(crate) fn asked(&mut self, now: Time, slack: Time) {
        let extended = (now + START + slack).min(self.due_max);
        self.due = self.due.map(|due| due.max(extended));
    }

    fn expect_by(&mut self, now: Time, due: Time) {
        self.due = Some(due);
        self.due_max = now + ANSWER;
    }

    /// Returns the violation that `event` commits, if any.
    pub(crate) fn observe(
        &mut self,
        now: Time,
        slack: Time,
        upto: Lsn,
        event: &SyncEvent,
    ) -> Option<String> {
        if let Some(what) = self.resync.observe(event) {
            return Some(what.to_owned());
        }
        match event {
            SyncEvent::Appended {
                from, upto: last, ..
            } => {
                if last < from {
                    return Some(format!("Appended from {from:?} to {last:?}"));
                }
                if *last > upto {
                    return Some("Appended beyond the log".to_owned());
                }
                self.delivered = self.delivered.max(*last);
                self.progress(now, slack);
            }
            SyncEvent::SyncStarted { session, .. } => {
                if self.ended.contains(session) || self.begun.insert(*session, 0).is_some() {
                    return Some(format!("{session:?} starts twice"));
                }
                self.progress(now, slack);
            }
            SyncEvent::Progress {
                session, received, ..
            } => {
                let Some(before) = self.begun.get_mut(session) else {
                    return Some(format!("progress of {session:?}, which is not under way"));
                };
                if *received < *before {
                    return Some(format!("progress of {session:?} goes backwards"));
                }
                *before = *received;
                self.progress(now, slack);
            }
            SyncEvent::SyncEnded {
                session, outcome, ..
            } => {
                // That was progress, and the other archives are still to be asked (`POL-209`).
                if *outcome == <&str>::from(ProviderOutcome::Drained) {
                    self.due_max = now + ANSWER;
                }
                if self.begun.remove(session).is_none() || !self.ended.insert(*session) {
                    return Some(format!("{session:?} ends and was not under way"));
                }
            }
            SyncEvent::HistorySynced(_)
            | SyncEvent::Diverged { .. }
            | SyncEvent::CaughtUp { .. }
            | SyncEvent::HistorySyncFailed { .. } => self.due = None,
            SyncEvent::HistorySyncDegraded { .. } if self.due.is_some() => {
                self.expect_by(now, now + START + slack);
            }
            SyncEvent::Behind { .. } => self.expect_by(now, now + START + SEC + slack),
            SyncEvent::AuthorForked { author, .. } => {
                if !self.forked.insert(*author) {
                    return Some(format!("the fork of {author:?} is reported twice"));
                }
            }
            // A fork is reported again if its author is revoked and granted again.
            SyncEvent::Withdrawn { .. } => self.forked.clear(),
            SyncEvent::State(_)
            | SyncEvent::HistorySyncDegraded { .. }
            | SyncEvent::HistoryTruncated { .. }
            | SyncEvent::ProviderUp { .. }
            | SyncEvent::ProviderDown { .. }
            | SyncEvent::Lagged { .. } => {}
        }
        None
    }

    /// Progress extends the deadline even beyond `due_max`.
    fn progress(&mut self, now: Time, slack: Time) {
        if let Some(due) = self.due {
            self.due = Some(due.max(now + PROGRESS + slack));
        }
    }

    pub(crate) fn open_sessions(&self) -> usize {
        self.begun.len()
    }
}
