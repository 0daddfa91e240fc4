//! Stores what refreshes and subscriptions bring, and ties a provider's evidence to both (`LGT-7`).

use std::collections::BTreeSet;

use osier_core::{Entry, EntryHash, NodeId, Retraction, Verified};
use osier_policy::{Proof, TrustList};
use osier_session::{
    Appended, CacheEdit, ClientEnd, LogEnd, OwnBudget, Refreshed, RefuseReason, cache_coverage,
};
use osier_status::BehindCause;

use crate::{
    context::Context,
    input::SessionKey,
    output::ControlRecord,
    topic::{
        base::Base,
        commits::Origin,
        completion::Completion,
        history::History,
        light::{delivery, fallback},
        peers::{evidence::Invalidation, session::OutboundSession},
        sessions,
        sessions::{follow, result, result::SessionResult},
    },
};

pub(super) fn refresh_if_due(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    // A trusted peer goes on feeding the cache while no archive is in reach.
    let provider = base.home().or_else(|| base.followed().pop());
    let releases_leftovers = base
        .mode
        .light()
        .is_some_and(|light| light.cache.has_pinned_leftovers())
        && completion.history.pending_entries(base) == 0
        && base.authority.write_denial(cx.me).is_none();
    let (Some(provider), Some(light)) = (provider, base.mode.light_mut()) else {
        return;
    };
    if releases_leftovers {
        light.cache.release_leftovers();
    }
    let is_lost = |node: &NodeId| base.peers.get(node).is_none_or(|peer| !peer.is_reached());
    light.cache.forget_lost(provider, is_lost, cx.now);
    let has_listing = light.listings.next_page().is_some() && !base.commits.is_editing_cache();
    if (light.cache.is_refresh_due(cx) || has_listing)
        && base.peers.has_room_to_ask(provider, cx.now)
    {
        sessions::open_quiet(base, completion, provider, cx);
    }
}

/// Asks the archives that keep a rejected entry in the cache. One without evidence is asked anyway.
pub(super) fn ask_about_rejected(
    base: &mut Base,
    completion: &mut Completion,
    cx: &mut Context<'_>,
) {
    let Some(light) = base.mode.light_mut() else {
        return;
    };
    for archive in light.cache.unaware_of_rejections() {
        let has_evidence = base.peers.is_drained(archive) && base.authority.is_archive(archive);
        if has_evidence
            && !base.commits.is_editing_cache()
            && base.peers.has_room_to_ask(archive, cx.now)
        {
            sessions::open_quiet(base, completion, archive, cx);
        }
    }
}

pub(crate) fn on_refreshed(
    base: &mut Base,
    completion: &mut Completion,
    (node, key): (NodeId, SessionKey),
    mut refreshed: Refreshed,
    cx: &mut Context<'_>,
) {
    if !base.authority.trusts(node) {
        store_unproven(base, completion, refreshed.entries, cx);
        let refusal = ClientEnd::Refused {
            reason: RefuseReason::NotProvider,
            retry_after_ms: 0,
        };
        return sessions::cancel(base, completion, node, refusal.into(), cx);
    }
    // It has compared a cache that is about to change.
    if base.commits.is_editing_cache() {
        return sessions::cancel(base, completion, node, SessionResult::Superseded(0), cx);
    }
    delivery::confirm_evicted(base, &mut completion.history, node, &refreshed.own_evicted);
    delivery::on_own_rejected(base, &mut completion.history, node, &refreshed.own_rejected);
    let withdrawn = withdrawn(base, node, &refreshed.rejected);
    let uncompared =
        (base.commits.entries() + base.commits.entries_in_flight()).saturating_sub(refreshed.held);
    let (Some(light), Some(session)) = (base.mode.light_mut(), base.peers.session_mut(node)) else {
        return;
    };
    session.begin_commit();
    if let Some((page, listing)) = refreshed.page.take() {
        light.listings.answer(page, listing, cx);
    }
    light.swarm.set_writers(&refreshed.writers);
    if let Some(granted) = session.granted() {
        light.cache.sources.note_set(node, granted.snapshot.set);
    }
    if refreshed.is_trimmed {
        light.cache.sources.note_offered(session.opened());
        light.cache.on_trimmed(
            uncompared,
            refreshed.lacked,
            refreshed.has_leftovers,
            cx.budget,
        );
    }
    if !light.cache.starts_over() {
        let sent: BTreeSet<EntryHash> =
            refreshed.entries.iter().map(|entry| entry.hash()).collect();
        refreshed.evicted.retain(|hash| !sent.contains(hash));
    }
    refreshed.evicted.append(&mut refreshed.erased);
    let Refreshed {
        floor,
        entries,
        evicted,
        uncached,
        quarantine,
        screen,
        saved_views,
        ..
    } = refreshed;
    light.cache.views.note_saved(saved_views);
    if !entries.is_empty() {
        // The other providers may lack them.
        light.cache.forget_matches();
    }
    let keeps_shape =
        light.cache.is_stored() && cache_coverage(floor) == base.commits.held().summary.coverage;
    let keeps_entries = entries.is_empty() && evicted.is_empty() && withdrawn.is_empty();
    let keeps_rest = uncached.is_none() && !quarantine.changes_quarantine() && screen.is_none();
    if keeps_shape && keeps_entries && keeps_rest {
        return sessions::on_stored(base, (node, key), 0, Ok(Vec::new()), cx);
    }
    if cache_coverage(floor).floor() < base.commits.held().summary.coverage.floor() {
        // The others have not been compared that far back.
        light.cache.forget_matches();
        for other in base
            .peers
            .matching(|other, peer| other != node && peer.proof().is_some())
        {
            base.peer_mut(other, cx.now)
                .invalidate(Invalidation::CacheDeepened);
        }
    }
    let edit = CacheEdit::Refresh {
        floor,
        evicted,
        withdrawn,
        uncached,
        quarantine: Box::new(quarantine),
        own: OwnBudget {
            bytes: cx.budget.own_bytes(),
            outbox: follow::delivery_order(base, &completion.history).outbox,
        },
        screen: screen.map(Box::new),
    };
    completion
        .history
        .commit(base, entries, Origin::Edit(Some((node, key)), edit), cx);
    completion.review_store_state(base);
}

/// The rejected entries that no other provider in reach counts.
fn withdrawn(base: &mut Base, node: NodeId, rejected: &[EntryHash]) -> Vec<EntryHash> {
    let others = base.peers.matching(|other, peer| {
        let has_say = peer.proof().is_some() || peer.reported_outcome().is_open();
        other != node && base.authority.is_archive(other) && peer.is_reached() && has_say
    });
    let Some(light) = base.mode.light_mut() else {
        return Vec::new();
    };
    light.cache.note_rejected(node, rejected, &others)
}

pub(crate) fn on_refresh_stored(
    base: &mut Base,
    completion: &mut Completion,
    (node, key): (NodeId, SessionKey),
    cx: &mut Context<'_>,
) {
    if let Some(light) = base.mode.light_mut() {
        light.cache.mark_stored();
        cancel_refreshes(base, completion, Some(key), cx);
    }
    base.facts_changed.set();
    sessions::on_stored(base, (node, key), 0, Ok(Vec::new()), cx);
}

/// Has the running refreshes start again.
pub(super) fn cancel_refreshes(
    base: &mut Base,
    completion: &mut Completion,
    except: Option<SessionKey>,
    cx: &mut Context<'_>,
) {
    let is_outdated = |session: &OutboundSession| Some(session.key()) != except;
    for node in base
        .peers
        .matching(|_, peer| peer.session().is_some_and(is_outdated))
    {
        sessions::cancel(base, completion, node, SessionResult::Redundant, cx);
    }
}

pub(crate) fn store_appended(
    base: &mut Base,
    history: &mut History,
    stream @ (node, _): (NodeId, SessionKey),
    mut appended: Appended,
    cx: &mut Context<'_>,
) {
    let home = base.home();
    let is_home = home == Some(node);
    // Without a home, trusted peers feed the cache. All new entries lie below a floor that a wrong clock has set.
    let feeds_cache = is_home || home.is_none();
    // An archive that is catching up appends old entries, which readers have had long ago.
    if let Some(floor) = base.commits.held().summary.coverage.floor()
        && !(feeds_cache && base.peers.has_said_complete(node))
    {
        appended.entries.retain(|entry| {
            entry.order_key() >= floor || !Retraction::is_retractable(entry.header().kind())
        });
    }
    let Some(light) = base
        .mode
        .light_mut()
        .filter(|light| light.ending_since().is_none())
    else {
        return;
    };
    light.swarm.add_writers(&appended.entries);
    light.cache.sources.note_set(node, appended.end.summary.set);
    if is_home || !appended.is_cached {
        light.cache.grow(&appended.entries);
    }
    // A commit in flight may evict the entries, or have yet to report them.
    if (appended.is_cached || appended.entries.is_empty()) && base.commits.is_idle() {
        on_appended_stored(base, history, stream, &appended.end);
    } else {
        history.commit(
            base,
            appended.entries,
            Origin::Subscription(stream, Box::new(appended.end)),
            cx,
        );
    }
}

pub(crate) fn on_appended_stored(
    base: &mut Base,
    history: &mut History,
    (node, key): (NodeId, SessionKey),
    end: &LogEnd,
) {
    // A refresh may have replaced the subscription meanwhile, because entries lay between the two.
    let continues_refresh =
        base.subscriptions.key(node) == Some(key) && base.subscriptions.feeds_cache(node);
    let proof = base.peers.get(&node).and_then(|peer| peer.proof());
    let Some(proof) = proof.filter(|_| continues_refresh) else {
        return forget_matches(base);
    };
    if base.commits.is_whole() && proof.coverage().is_complete() && base.authority.is_archive(node)
    {
        history.cover_log(node, end);
    }
    if let Some(light) = base.mode.light_mut() {
        light.cache.note_match(node, end.summary.set);
    }
}

/// Providers that were refreshed at different moments disagree, until their logs show otherwise.
pub(crate) fn settle_disagreement(base: &mut Base) {
    if base.mode.light().is_none() {
        return;
    }
    let proofs = base.peers.values().filter_map(|peer| peer.proof());
    if proofs.map(Proof::state).collect::<BTreeSet<_>>().len() < 2 {
        return;
    }
    for (node, peer) in base.peers.iter_mut() {
        if let Some(state) = base.subscriptions.followed_state(*node)
            && peer.follow_state(state)
        {
            base.facts_changed.set();
        }
    }
}

/// Stores entries for which no archive has spoken. The next refresh offers them to one.
pub(crate) fn store_unproven(
    base: &mut Base,
    completion: &mut Completion,
    mut entries: Vec<Verified<Entry>>,
    cx: &mut Context<'_>,
) {
    entries.retain(|entry| fallback::may_have_access(base, entry.signer()));
    let is_served = base
        .peers
        .values()
        .any(|peer| peer.is_reached() && peer.proof().is_some());
    let Some(light) = base.mode.light_mut() else {
        return;
    };
    if !is_served && !entries.is_empty() && light.cache.has_room(cx.budget) {
        light.cache.grow(&entries);
        light.cache.forget_matches();
        // A refresh that is running has not seen them.
        completion.void_running_sessions(cx.now);
        completion.history.commit(base, entries, Origin::Gossip, cx);
    }
}

pub(crate) fn note_stored_records(base: &mut Base, records: &[ControlRecord]) {
    if let Some(light) = base.mode.light_mut() {
        light.cache.note_stored_records(records);
    }
}

/// Has the next refresh compare the whole cache.
pub(crate) fn forget_matches(base: &mut Base) {
    if let Some(light) = base.mode.light_mut() {
        light.cache.forget_matches();
    }
}

/// A provider that has lost its trust may have sent entries that no archive counts (`LGT-7`).
pub(crate) fn recheck_cache_after_distrust(
    base: &mut Base,
    completion: &mut Completion,
    before: &TrustList,
    cx: &mut Context<'_>,
) {
    if base.mode.light().is_none() {
        return;
    }
    let distrusted = base
        .peers
        .matching(|node, _| before.trusted(node).is_some() && !base.authority.trusts(node));
    if let Some(light) = base.mode.light_mut().filter(|_| !distrusted.is_empty()) {
        light.cache.forget_matches();
        completion.fall_behind(base, BehindCause::Gap, cx);
    }
}

/// The cache no longer follows a provider's log, so that provider's evidence ends.
pub(crate) fn on_cache_unsubscribed(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    why: SessionResult,
    cx: &mut Context<'_>,
) {
    if base.is_stopping() || base.mode.light().is_none() {
        return;
    }
    end_evidence(base, completion, node, why, cx);
}

fn end_evidence(
    base: &mut Base,
    completion: &mut Completion,
    node: NodeId,
    why: SessionResult,
    cx: &mut Context<'_>,
) {
    match why {
        SessionResult::Redundant => completion.fall_behind(base, BehindCause::Gap, cx),
        // The archive has just served a refresh, so if it refuses the roster, a new record has come between. If the
        // rosters still differ, the next refresh reports that (`CLO-4`).
        failure => result::fail_provider(base, completion, node, failure.excusing_roster(), cx),
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{Duration, SetSum, Writing};
    use osier_policy::Outcome;
    use osier_session::LogPrefix;

    use super::*;
    use crate::{
        fixture::{Fixture, MEMBER, OWNER, at, drained, node},
        limit::ROSTER_RETRY_MS,
        topic::{peers::link::Setback, subscriptions::Subscription},
    };

    #[test]
    fn an_update_of_a_replaced_subscription_covers_nothing() {
        let (replaced, running) = (SessionKey(1), SessionKey(2));
        let (mut base, mut completion) = Fixture::new(MEMBER, Writing::Open).parts();
        let (archive, history) = (node(OWNER), &mut completion.history);
        let mut end = history.log_end(&base);
        end.point.run.node = archive;
        end.point.position = 11;
        let start = LogPrefix {
            store: end.store,
            run: end.run,
            position: 0,
            set: SetSum::EMPTY,
        };
        let subscription = Subscription::new(running, start, at(0), true, None);
        base.subscriptions.insert(archive, subscription);
        base.peer_mut(archive, at(0))
            .conclude(Outcome::Drained(drained(at(0))));
        for (key, held) in [(replaced, 0), (running, 11)] {
            on_appended_stored(&mut base, history, (archive, key), &end);
            assert_eq!(history.ledger().vector().row(end.point.run).held, held);
        }
    }

    #[test]
    fn a_subscription_that_is_refused_for_its_roster_is_followed_by_a_refresh_at_once() {
        let (mut fixture, archive) = (Fixture::new(MEMBER, Writing::Open), node(OWNER));
        let (mut base, mut completion) = fixture.parts();
        let peer = base.peer_mut(archive, at(0));
        for _ in 0..10 {
            peer.back_off(Setback::Unanswered, at(0), None, u64::MAX);
        }
        peer.conclude(Outcome::Drained(drained(at(0))));
        let refusal = ClientEnd::Refused {
            reason: RefuseReason::Roster,
            retry_after_ms: ROSTER_RETRY_MS,
        };
        let cx = &mut fixture.cx();
        end_evidence(&mut base, &mut completion, archive, refusal.into(), cx);
        let peer = base.peer_mut(archive, cx.now);
        assert_eq!(*peer.outcome(), Outcome::Unasked);
        assert!(peer.may_ask(cx.now.after(Duration::from_secs(1))));
    }
}
