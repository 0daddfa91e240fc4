//! Splits a long download between its provider and other members (`POL-41`).
//!
//! ```text
//! oldest |=== main session ===>            <= helper =|<= helper =|<== helper ==| newest
//! ```
//!
//! The main session runs as it would alone, and nothing ever waits for a helper. When the two ends
//! meet, a new session fetches whatever is left and produces the evidence.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use osier_core::{Instant, NodeId, RequestId, Role};
use osier_session::{ClientEnd, FailureReason, RefuseReason, Span};

use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    limit,
    output::{OpenSession, Output},
    pace,
    routes::Side,
    topic::{Topic, ingest::Origin, peers::peer::Stage, sessions::result::SessionResult},
};

/// Lasts as long as the main session.
#[derive(Debug)]
pub(crate) struct Split {
    provider: NodeId,
    /// Entries in the provider's snapshot.
    total: u64,
    /// The unassigned spans, ascending; `None` until a helper has divided the history.
    spans: Option<Vec<Span>>,
    slices: BTreeMap<NodeId, Slice>,
    /// All helpers so far. Each gets one chance.
    asked: BTreeSet<NodeId>,
    /// New entries stored from helpers.
    stored: u64,
}

/// A helper's current session.
#[derive(Debug)]
pub(crate) struct Slice {
    key: SessionKey,
    spans: Vec<Span>,
    opened: Instant,
    stored: u64,
}

impl Split {
    /// Takes up to `most` of the newest spans, and at most half of the remaining work, so that all
    /// sources finish at about the same time.
    fn assign(&mut self, most: usize, held: u64) -> Vec<Span> {
        let mut left = self.total.saturating_sub(held);
        // Entries that running slices have yet to deliver are spoken for.
        for slice in self.slices.values() {
            let size = slice
                .spans
                .iter()
                .map(|span| span.entries)
                .fold(0, u64::saturating_add);
            left = left.saturating_sub(size.saturating_sub(slice.stored));
        }
        let mut share = left / 2;
        let mut taken = Vec::new();
        while let Some(spans) = &mut self.spans
            && let Some(span) = spans.pop_if(|span| taken.len() < most && span.entries <= share)
        {
            share -= span.entries;
            taken.push(span);
        }
        taken
    }
}

impl Topic {
    /// Starts, widens or ends the split after a session's batch has become durable. The batch had
    /// `sent` entries, of which `known` were held before.
    ///
    /// No session says where in the history it is. The share of known entries shows when one has
    /// reached a part that another has already delivered.
    pub(crate) fn update_split(
        &mut self,
        (peer, key): (NodeId, SessionKey),
        sent: u64,
        known: u64,
        cx: &mut Context<'_>,
    ) {
        // Batches of helpers, of inbound sessions and of sessions that have ended also arrive here.
        // Only a running outbound session for the whole history can be the main one.
        let is_full_session = cx
            .routes
            .session(key)
            .is_some_and(|route| route.side == Side::Client);
        if self.split.is_none() && is_full_session {
            self.split = self.worthwhile_split(peer, cx.now);
        }
        let Some(split) = &mut self.split else {
            return;
        };
        // The key tells the helper's current slice from an earlier one whose last batch was still
        // in flight. A slice counts all entries, which measures how much of its spans is done. The
        // split counts only new ones, which measures what the helpers have saved.
        if let Some(slice) = split.slices.get_mut(&peer).filter(|slice| slice.key == key) {
            slice.stored += sent;
            split.stored += sent - known;
        }
        let provider = split.provider;
        let is_main = is_full_session && peer == split.provider;
        // Gossip can deliver a few entries first, so only a majority of known ones counts.
        let is_repeating = known * 2 > sent;
        // The main session has run into the helpers' entries, or the store is as large as the
        // provider's snapshot. Neither is proof: both only say that little is left.
        let have_met = is_main && is_repeating || self.held.summary.set.count() >= split.total;
        if have_met && split.stored > 0 {
            // The provider would send everything that the helpers have sent. Cancelling ends the
            // split too, and the next session compares the histories and fetches only the gaps.
            // If the helpers have added nothing, there is nothing to skip, and the session goes on.
            self.cancel_session(provider, SessionResult::Redundant, cx);
        } else if is_main {
            // Each batch of the main session is a chance to replace helpers that have dropped out.
            self.recruit(cx);
        } else if is_repeating {
            // This helper has reached entries that are already here.
            self.end_slice((peer, key), cx);
        }
    }

    fn worthwhile_split(&self, provider: NodeId, now: Instant) -> Option<Split> {
        let session = self.peers.get(&provider)?.session.as_ref()?;
        let Stage::Streaming(granted) = &session.stage else {
            return None;
        };
        let total = granted.snapshot.set.count();
        let left = total.saturating_sub(self.held.summary.set.count());
        let keeps_all = self.role != Role::Replay && self.held.summary.coverage.is_complete();
        // With commits queued up, the bottleneck is the local disk.
        let is_worthwhile = keeps_all
            && session.storing == 0
            && pace::is_worth_splitting(now.since(session.opened), session.volume, left);
        is_worthwhile.then(|| Split {
            provider,
            total,
            spans: None,
            slices: BTreeMap::new(),
            asked: BTreeSet::new(),
            stored: 0,
        })
    }

    /// Fills the free places, archives first. Helpers need no trust: entries prove themselves, and
    /// the grants may be at the very end of the history.
    fn recruit(&mut self, cx: &mut Context<'_>) {
        while let Some(split) = &self.split
            && split.slices.len() < limit::HELPERS_MAX
            && split.asked.len() < limit::HELPERS_ASKED_MAX
            && let Some(helper) = self.best_helper(split)
            && !self.stopping
        {
            // An empty slice first, so that no span waits for a dial that may fail.
            self.open_slice(helper, Vec::new(), cx);
        }
    }

    fn best_helper(&self, split: &Split) -> Option<NodeId> {
        let idle = self.peers.iter().filter(|(node, peer)| {
            let is_locatable =
                peer.is_reached() || !peer.addresses.is_empty() || self.is_archive(**node);
            is_locatable
                && peer.is_connected()
                && peer.session.is_none()
                && !split.asked.contains(node)
                && !self.is_serving(**node)
        });
        let best = idle.min_by_key(|(node, peer)| {
            Reverse((
                self.is_archive(**node),
                peer.claimed_role == Role::Archive,
                peer.reached,
            ))
        });
        best.map(|(node, _)| *node)
    }

    fn open_slice(&mut self, helper: NodeId, spans: Vec<Span>, cx: &mut Context<'_>) {
        self.peer_mut(helper, cx.now).has_helped = true;
        if self.stopping {
            return;
        }
        let Some(mut split) = self.split.take() else {
            return;
        };
        let key = cx.next_session(helper, Side::Slice);
        let request = RequestId::from_bytes(cx.random_bytes());
        cx.push(Output::OpenSession(OpenSession {
            slice: Some(spans.clone()),
            ..self.bare_request(key, helper, request)
        }));
        split.asked.insert(helper);
        split.slices.insert(
            helper,
            Slice {
                key,
                spans,
                opened: cx.now,
                stored: 0,
            },
        );
        self.split = Some(split);
    }

    pub(crate) fn on_slice_event(
        &mut self,
        session: (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        let total = self.split.as_ref().map_or(0, |split| split.total);
        match event {
            SessionEvent::Started { summary, .. } => {
                // A replay node, or another newcomer, would leave gaps.
                if !summary.coverage.is_complete() || summary.set.count() < total - total / 8 {
                    self.end_slice(session, cx);
                }
            }
            SessionEvent::Ingest { batch, entries, .. } => {
                self.commit(entries, Origin::Session(session, batch, None), cx);
            }
            SessionEvent::ClientEnded(ClientEnd::Sliced { missing }) => {
                self.next_slice(session, missing, cx);
            }
            // The helper was just asking us, and is refused in turn.
            SessionEvent::ClientEnded(ClientEnd::Refused {
                reason: RefuseReason::Superseded,
                ..
            }) => {
                self.end_slice(session, cx);
                if let Some(split) = &mut self.split {
                    split.asked.remove(&session.0);
                }
            }
            _ => _ = self.end_slice(session, cx),
        }
    }

    fn next_slice(
        &mut self,
        session: (NodeId, SessionKey),
        missing: Vec<Span>,
        cx: &mut Context<'_>,
    ) {
        let Some(last) = self.end_slice(session, cx) else {
            return;
        };
        let Some(split) = &mut self.split else {
            return;
        };
        // A helper that delivered nothing of its spans gets no more. Its first slice has no spans,
        // and is exempt.
        if last.stored == 0 && !last.spans.is_empty() {
            return;
        }
        // The first answer divides the history for all helpers, so that their spans do not overlap.
        if split.spans.is_none() && !missing.is_empty() {
            split.spans = Some(missing);
        }
        // A fast helper gets twice as many spans each time, which saves round trips. A slow one
        // stays at its size, so it never holds much of the remaining work.
        let growth = if cx.now.since(last.opened) < limit::SLICE_DURATION {
            2
        } else {
            1
        };
        let spans = split.assign(
            (last.spans.len() * growth).max(1),
            self.held.summary.set.count(),
        );
        if !spans.is_empty() {
            self.open_slice(session.0, spans, cx);
        }
    }

    /// Ends a helper's session, if it is one. Untouched spans can be assigned again.
    pub(crate) fn end_slice(
        &mut self,
        (helper, key): (NodeId, SessionKey),
        cx: &mut Context<'_>,
    ) -> Option<Slice> {
        let split = self.split.as_mut()?;
        let (_, slice) = split
            .slices
            .extract_if(helper..=helper, |_, slice| slice.key == key)
            .next()?;
        // It is not known which part of a begun slice has arrived. The final session fetches the
        // rest.
        if slice.stored == 0
            && let Some(spans) = &mut split.spans
        {
            spans.extend(&slice.spans);
            spans.sort_unstable();
        }
        cancel(key, cx);
        Some(slice)
    }

    /// Called when the session with `provider` ends.
    pub(crate) fn end_split(&mut self, provider: NodeId, cx: &mut Context<'_>) {
        if let Some(split) = self.split.take_if(|split| split.provider == provider) {
            for slice in split.slices.values() {
                cancel(slice.key, cx);
            }
        }
    }

    /// The entries that helpers have contributed to the session with `provider`.
    pub(crate) fn helped(&self, provider: NodeId) -> u64 {
        let split = self
            .split
            .as_ref()
            .filter(|split| split.provider == provider);
        split.map_or(0, |split| split.stored)
    }

    /// Whether `node` has helped with a download that is still going on. Having seen that we lack
    /// entries, it offers a session of its own, in which it would send them all.
    pub(crate) fn is_helper(&self, node: NodeId, now: Instant) -> bool {
        let is_downloading = || {
            self.peers
                .keys()
                .any(|other| *other != node && self.is_transferring(*other, now))
        };
        self.peers.get(&node).is_some_and(|peer| peer.has_helped)
            && (self.split.is_some() || is_downloading())
    }
}

fn cancel(key: SessionKey, cx: &mut Context<'_>) {
    cx.routes.forget_session(key);
    let reason = FailureReason::Cancelled;
    cx.push(Output::CancelSession { key, reason });
}
