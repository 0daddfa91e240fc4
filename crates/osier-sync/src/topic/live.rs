//! Which entries are live (`CMP-50`), and fetching them while the topic stays synced (`GOS-20`).
//!
//! An entry that is too large for gossip comes by a session, as history does. Applications must
//! still notify of it, and must not show a spinner for it.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Entry, EntryHash, Instant, NodeId, Seq, Timestamp, Verified};
use osier_session::Lsn;
use osier_status::{EntryPhase, SyncEvent};

use super::Topic;
use crate::{context::Context, limit, output::Output, schedule::TopicTimer};

#[derive(Debug)]
pub(super) struct Live {
    presence: Presence,
    /// The first entry of each author that gossip has shown while this node was present. It tells
    /// new entries from old ones even if the author's clock is behind.
    first_heard: BTreeMap<NodeId, Seq>,
    /// When a large entry was last announced while the topic was synced.
    announced: Option<Instant>,
    /// Since when holes have waited for a quiet fetch.
    pub(super) holes_deferred: Option<Instant>,
}

/// Whether this node is following the topic as it is written, and since when by the wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Presence {
    /// The topic has been opened, and has no verdict yet.
    Arriving(Timestamp),
    /// It is synced, or only catching up on what gossip has not delivered.
    Present(Timestamp),
    /// It has lost its links, has slept or has failed, and has not been synced since.
    Away,
}

impl Live {
    pub(super) const fn new(opened: Timestamp) -> Self {
        Self {
            presence: Presence::Arriving(opened),
            first_heard: BTreeMap::new(),
            announced: None,
            holes_deferred: None,
        }
    }

    /// Called whenever the verdict is "synced".
    pub(super) const fn on_synced(&mut self, wall: Timestamp) {
        self.presence = match self.presence {
            Presence::Arriving(since) | Presence::Present(since) => Presence::Present(since),
            Presence::Away => Presence::Present(wall),
        };
    }

    pub(super) fn on_away(&mut self) {
        self.presence = Presence::Away;
        self.first_heard.clear();
        self.announced = None;
    }

    /// Records that gossip has carried or announced an entry.
    pub(super) fn heard(&mut self, author: NodeId, seq: Seq) {
        let is_present = matches!(self.presence, Presence::Present(_));
        let has_room = self.first_heard.len() < limit::LIVE_AUTHORS_MAX;
        if let Some(first) = self.first_heard.get_mut(&author) {
            *first = seq.min(*first);
        } else if is_present && has_room {
            self.first_heard.insert(author, seq);
        }
    }

    /// The entries that were written while this node was following the topic.
    pub(super) fn among(
        &self,
        entries: &[Verified<Entry>],
        wall: Timestamp,
    ) -> BTreeSet<EntryHash> {
        let is_live = |entry: &&Verified<Entry>| {
            let time = entry.header().time();
            match self.presence {
                // History may be dated in the future.
                Presence::Arriving(since) => since < time && time <= wall,
                Presence::Present(since) => {
                    let first = self.first_heard.get(&entry.signer());
                    since < time || first.is_some_and(|first| *first <= entry.header().seq())
                }
                Presence::Away => false,
            }
        };
        let live = entries.iter().filter(is_live);
        live.map(|entry| entry.hash()).collect()
    }
}

impl Topic {
    /// Tells watchers of new entries, with one event for each run of the same phase.
    pub(super) fn emit_appended(
        &self,
        appended: &[(Lsn, EntryHash)],
        is_live: impl Fn(&EntryHash) -> bool,
        cx: &mut Context<'_>,
    ) {
        for run in appended.chunk_by(|(_, one), (_, next)| is_live(one) == is_live(next)) {
            let (from, first) = run[0];
            let (upto, _) = run[run.len() - 1];
            let phase = if is_live(&first) {
                EntryPhase::Live
            } else {
                EntryPhase::Backfill
            };
            // The log may go further, but a watcher must not read on before it knows the phases.
            cx.push(Output::Emit {
                topic: self.id(),
                upto,
                event: SyncEvent::Appended { from, upto, phase },
            });
        }
    }

    /// Records that `signer` has announced an entry that is too large for gossip.
    pub(super) fn on_announce(&mut self, signer: NodeId, author: NodeId, seq: Seq, now: Instant) {
        // Nothing else proves that the entry exists, so only its author's word counts.
        if signer == author {
            self.live.heard(author, seq);
        }
        if self.completion.is_synced() {
            self.live.announced = Some(now);
        }
    }

    /// Whether a sign of loss that has waited since `deferred` may wait on, because an announced
    /// entry explains it.
    fn may_defer(&self, deferred: Option<Instant>, now: Instant) -> bool {
        let is_explained = |at| now.since(at) < limit::ANNOUNCEMENT_EXPLAINS_FOR;
        self.completion.is_synced()
            && match deferred {
                Some(since) => now.since(since) < limit::QUIET_FETCH_MAX,
                None => self.live.announced.is_some_and(is_explained),
            }
    }

    /// Answers a trusted peer's claim with a session that leaves the topic synced. Returns `false`
    /// if the topic must fall behind instead. The claim stays until the session has drained.
    pub(super) fn fetch_quietly(&mut self, node: NodeId, cx: &mut Context<'_>) -> bool {
        let deferred = self.peer_mut(node, cx.now).comparison.deferred;
        if !self.may_defer(deferred, cx.now) {
            return false;
        }
        let may_ask = self.has_room_to_ask(node, cx.now);
        let peer = self.peer_mut(node, cx.now);
        peer.comparison.deferred.get_or_insert(cx.now);
        if may_ask {
            self.open_quiet_session(node, cx);
        }
        true
    }

    /// Opens a session that expects a difference, and so leaves the topic synced.
    pub(super) fn open_quiet_session(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let verifies = self.peer_mut(node, cx.now).proof().is_some();
        self.open_session(node, verifies, cx);
        if let Some(session) = &mut self.peer_mut(node, cx.now).session {
            session.is_quiet = true;
        }
    }

    /// Whether a claim has waited too long for its quiet fetch.
    pub(super) fn is_quiet_fetch_overdue(&self, node: NodeId, now: Instant) -> bool {
        let peer = self.peers.get(&node);
        let deferred = peer.and_then(|peer| peer.comparison.deferred);
        deferred.is_some() && !self.may_defer(deferred, now)
    }

    /// Gives a quiet fetch time to close the holes. Returns `false` if the topic must fall behind
    /// instead.
    pub(super) fn defer_holes(&mut self, cx: &mut Context<'_>) -> bool {
        if !self.may_defer(self.live.holes_deferred, cx.now) {
            self.live.holes_deferred = None;
            return false;
        }
        self.live.holes_deferred.get_or_insert(cx.now);
        cx.wake_at(TopicTimer::Holes, cx.now.after(limit::BEHIND_SETTLE));
        true
    }
}
