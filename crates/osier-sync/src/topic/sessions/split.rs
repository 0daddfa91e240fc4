//! Splits a long download between its provider and other members (`POL-41`).
//!
//! ```text
//! oldest |=== main session ===>            <= helper =|<= helper =|<== helper ==| newest
//! ```
//!
//! The main session runs as it would alone, and nothing ever waits for a helper. When the two ends
//! meet, a new session fetches whatever is left and produces the evidence.

use std::cmp::Reverse;

use osier_core::{Instant, NodeId, Role};
use osier_session::{ClientEnd, RefuseReason, Span};

use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    output::{Introduction, Request},
    pace,
    routes::Side,
    topic::{
        base::Base,
        commits::Origin,
        completion::Completion,
        history::History,
        mode::split::{Slice, Split},
        peers::{peer::Peer, session::SessionStage},
        sessions,
        sessions::result::SessionResult,
    },
};

/// Starts, widens or ends the split after a session's batch has become durable. The batch had
/// `sent` entries, of which `known` were held before.
///
/// No session says where in the history it is. The share of known entries shows when one has
/// reached a part that another has already delivered.
pub(crate) fn update(
    base: &mut Base,
    completion: &mut Completion,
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
    if base.mode.split().is_none()
        && is_full_session
        && let Some(split) = worthwhile_split(base, peer, cx.now)
    {
        base.mode.begin_split(split);
    }
    let Some(split) = base.mode.split_mut() else {
        return;
    };
    split.count_batch((peer, key), sent, known);
    let provider = split.provider();
    let is_main = is_full_session && peer == split.provider();
    // Gossip can deliver a few entries first, so only a majority of known ones counts.
    let is_repeating = known * 2 > sent;
    // The main session has run into the helpers' entries, or the store is as large as the
    // provider's snapshot. Neither is proof: both only say that little is left.
    let have_met = is_main && is_repeating || base.commits.entries() >= split.total();
    if have_met && split.stored() > 0 {
        // The provider would send everything that the helpers have sent. Cancelling ends the
        // split too, and the next session compares the histories and fetches only the gaps.
        // If the helpers have added nothing, there is nothing to skip, and the session goes on.
        sessions::cancel(base, completion, provider, SessionResult::Redundant, cx);
    } else if is_main {
        // Each batch of the main session is a chance to replace helpers that have dropped out.
        recruit(base, cx);
    } else if is_repeating {
        // This helper has reached entries that are already here.
        end_slice(base, (peer, key), cx);
    }
}

fn worthwhile_split(base: &Base, provider: NodeId, now: Instant) -> Option<Split> {
    let session = base.peers.get(&provider)?.session()?;
    let SessionStage::Streaming(granted) = session.stage() else {
        return None;
    };
    let total = granted.snapshot.set.count();
    let left = total.saturating_sub(base.commits.entries());
    let keeps_all = base.role() != Role::Replay && base.commits.is_whole();
    // With commits queued up, the bottleneck is the local disk.
    let is_worthwhile = keeps_all
        && session.storing() == 0
        && pace::is_worth_splitting(now.since(session.opened()), session.volume(), left);
    is_worthwhile.then(|| Split::new(provider, total))
}

/// Fills the free places, archives first. Helpers need no trust: entries prove themselves, and
/// the grants may be at the very end of the history.
fn recruit(base: &mut Base, cx: &mut Context<'_>) {
    while let Some(split) = base.mode.split()
        && split.wants_helper()
        && let Some(helper) = best_helper(base, split)
        && !base.is_stopping()
    {
        // An empty slice first, so that no span waits for a dial that may fail.
        open_slice(base, helper, Vec::new(), cx);
    }
}

fn best_helper(base: &Base, split: &Split) -> Option<NodeId> {
    let idle = base.peers.iter().filter(|(node, peer)| {
        let is_locatable =
            peer.is_reached() || !peer.addresses().is_empty() || base.authority.is_archive(**node);
        is_locatable
            && peer.is_connected()
            && peer.session().is_none()
            && !split.has_asked(**node)
            && !base.peers.is_serving(**node)
    });
    let best = idle.min_by_key(|(node, peer)| {
        Reverse((
            base.authority.is_archive(**node),
            peer.claimed_role() == Role::Archive,
            peer.reached(),
        ))
    });
    best.map(|(node, _)| *node)
}

fn open_slice(base: &mut Base, helper: NodeId, spans: Vec<Span>, cx: &mut Context<'_>) {
    base.peer_mut(helper, cx.now).set_has_helped(true);
    if base.is_stopping() {
        return;
    }
    let key = base.open(
        helper,
        Request::Slice(spans.clone()),
        Introduction::default(),
        cx,
    );
    if let Some(split) = base.mode.split_mut() {
        split.begin_slice((helper, key), spans, cx.now);
    }
}

pub(crate) fn on_slice_event(
    base: &mut Base,
    history: &mut History,
    session: (NodeId, SessionKey),
    event: SessionEvent,
    cx: &mut Context<'_>,
) {
    let total = base.mode.split().map_or(0, Split::total);
    match event {
        SessionEvent::Started { summary, .. } => {
            // A replay node, or another newcomer, would leave gaps.
            if !summary.coverage.is_complete() || summary.set.count() < total - total / 8 {
                end_slice(base, session, cx);
            }
        }
        SessionEvent::Ingest { batch, entries, .. } => {
            history.commit(base, entries, Origin::Session(session, batch, None), cx);
        }
        SessionEvent::ClientEnded(ClientEnd::Sliced { missing }) => {
            next_slice(base, session, missing, cx);
        }
        // The helper was just asking us, and is refused in turn.
        SessionEvent::ClientEnded(ClientEnd::Refused {
            reason: RefuseReason::Superseded,
            ..
        }) => {
            end_slice(base, session, cx);
            if let Some(split) = base.mode.split_mut() {
                split.give_another_chance(session.0);
            }
        }
        _ => _ = end_slice(base, session, cx),
    }
}

fn next_slice(
    base: &mut Base,
    session: (NodeId, SessionKey),
    missing: Vec<Span>,
    cx: &mut Context<'_>,
) {
    let Some(last) = end_slice(base, session, cx) else {
        return;
    };
    let Some(split) = base.mode.split_mut() else {
        return;
    };
    let spans = split.spans_after(&last, missing, base.commits.entries(), cx.now);
    if !spans.is_empty() {
        open_slice(base, session.0, spans, cx);
    }
}

/// Ends a helper's session, if it is one.
pub(super) fn end_slice(
    base: &mut Base,
    (helper, key): (NodeId, SessionKey),
    cx: &mut Context<'_>,
) -> Option<Slice> {
    let slice = base.mode.split_mut()?.end_slice((helper, key))?;
    cx.abandon_session(key);
    Some(slice)
}

/// Called when the session with `provider` ends.
pub(super) fn end(base: &mut Base, provider: NodeId, cx: &mut Context<'_>) {
    if let Some(split) = base.mode.end_split(provider) {
        split.cancel(cx);
    }
}

/// The entries that helpers have contributed to the session with `provider`.
pub(super) fn helped(base: &Base, provider: NodeId) -> u64 {
    let split = base
        .mode
        .split()
        .filter(|split| split.provider() == provider);
    split.map_or(0, Split::stored)
}

/// Whether `node` has helped with a download that is still going on. Having seen that we lack
/// entries, it offers a session of its own, in which it would send them all.
pub(crate) fn is_helper(base: &Base, node: NodeId, now: Instant) -> bool {
    let is_downloading = || {
        base.peers
            .keys()
            .any(|other| *other != node && base.peers.is_transferring(&base.authority, *other, now))
    };
    base.peers.get(&node).is_some_and(Peer::has_helped)
        && (base.mode.split().is_some() || is_downloading())
}
