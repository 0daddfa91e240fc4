//! A light node keeps a verified cache of a topic, and not a replica (`specs/20-light.md`).
//!
//! A *refresh* takes the place of a session, and a subscription that of gossip. So the verdict, its deadlines and its events
//! are those of any node. A provider's evidence counts for as long as the subscription that continues it.
//!
//! It has no state of its own: the cache and its outbox are in `mode`.

pub(super) mod delivery;
mod fallback;
pub(super) mod refresh;

use osier_policy::{Outcome, no_provider_at};
use osier_session::{CacheEdit, ChainPage, Demand, Notice, RefuseReason};
use osier_status::BehindCause;

use crate::{
    context::Context,
    input::CommandId,
    output::{Output, Reply},
    topic::{
        base::Base,
        commits::Origin,
        completion::Completion,
        history::History,
        mode::Light,
        peers::evidence::Invalidation,
        sessions,
        sessions::{result::SessionResult, returning},
    },
};

/// Runs after every event.
pub(super) fn tend(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    let is_settled = base.is_stopping() || completion.is_failed() || completion.is_synced();
    let can_list = !base.is_stopping() && base.home().is_some();
    let Some(light) = base.mode.light_mut() else {
        return;
    };
    if is_settled {
        light.release_readers(cx);
    }
    if !can_list {
        light.listings.give_up(cx);
    }
    if base.is_stopping() {
        return;
    }
    if needs_replica(base, completion, cx) {
        return end_cache(base, &mut completion.history, cx);
    }
    returning::leave_standbys(base, completion, cx);
    update_interests(base, cx);
    delivery::deliver_outbox(base, &completion.history, cx);
    refresh::refresh_if_due(base, completion, cx);
    refresh::ask_about_rejected(base, completion, cx);
    fallback::update_swarm(base, completion, cx);
}

/// Whether others count on this node, or no archive can serve a cache (`LGT-2`).
fn needs_replica(base: &Base, completion: &Completion, cx: &Context<'_>) -> bool {
    // A closed space always has an archive, also while it does not admit this node.
    let has_archive = base.authority.is_closed()
        || base
            .peers
            .keys()
            .any(|node| base.authority.is_archive(*node));
    let is_served = !base.followed().is_empty();
    let is_refused = base.peers.iter().any(|(node, peer)| match *peer.outcome() {
        Outcome::Refused {
            reason: RefuseReason::Version,
            ..
        } => base.authority.is_archive(*node) || !is_served && !peer.neighbor(),
        Outcome::Refused {
            reason: RefuseReason::NotProvider,
            ..
        } => base.authority.is_archive(*node),
        _ => false,
    });
    is_refused
        || !has_archive
        || base.authority.trusts(cx.me)
        || !cx.budget.has(cx.topic)
        || has_only_buckets(base, completion, cx)
}

/// Whether a newcomer has waited in vain for a provider, and could read the history from a bucket.
fn has_only_buckets(base: &Base, completion: &Completion, cx: &Context<'_>) -> bool {
    base.mode.light().is_some_and(Light::may_turn_to_buckets)
        && no_provider_at(completion.waiting_since()) <= cx.now
        && base.ticket().buckets().next().is_some()
        && !base.peers.iter().any(|(_, peer)| peer.is_connected())
}

fn end_cache(base: &mut Base, history: &mut History, cx: &mut Context<'_>) {
    let Some(light) = base.mode.light_mut() else {
        return;
    };
    if light.begin_ending(cx.now) {
        history.commit(base, Vec::new(), Origin::Edit(None, CacheEdit::End), cx);
    }
}

/// Whether a verdict must wait, because the refusals that it would report are about to lose
/// their meaning.
pub(super) fn is_becoming_replica(base: &Base, completion: &Completion, cx: &Context<'_>) -> bool {
    base.mode
        .light()
        .is_some_and(|light| match light.ending_since() {
            Some(_) => base.commits.is_editing_cache(),
            None => needs_replica(base, completion, cx),
        })
}

/// Goes on as a replay node, once the store is a replica.
pub(super) fn on_cache_ended(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    if !base.mode.end_cache(base.answers_as_archive(), cx) {
        return;
    }
    cx.budget.remove(cx.topic);
    base.subscriptions.end_all(cx);
    for node in base.peers.matching(|_, _| true) {
        sessions::cancel(base, completion, node, SessionResult::Redundant, cx);
        base.peer_mut(node, cx.now)
            .invalidate(Invalidation::Obsolete);
    }
    if !base.is_stopping() {
        base.join_swarm(cx);
    }
    base.facts_changed.set();
}

/// Handles the application's wish to read more. Answers once the older entries are here, or
/// cannot be had now.
pub(super) fn raise_demand(
    base: &mut Base,
    completion: &mut Completion,
    command: CommandId,
    demand: Demand,
    cx: &mut Context<'_>,
) {
    let is_whole = base.commits.is_whole();
    let Some(light) = base.mode.light_mut() else {
        return cx.reply(command, Ok(Reply::Done));
    };
    let deepens = demand == Demand::Recent && light.demand() < demand;
    let starts_over = deepens && !is_whole;
    light.cache.raise_demand(demand, starts_over);
    cx.budget.add(cx.topic, light.demand());
    light.await_older(command, cx);
    if deepens && !completion.is_complete() {
        // The running refreshes have asked for too little.
        refresh::cancel_refreshes(base, completion, None, cx);
        if !is_whole {
            completion.fall_behind(base, BehindCause::Gap, cx);
        }
    }
}

/// The next refresh at this node's home answers it.
pub(super) fn list_chain(
    base: &mut Base,
    command: CommandId,
    page: ChainPage,
    cx: &mut Context<'_>,
) {
    match base.mode.light_mut() {
        Some(light) => light.listings.push(command, page),
        None => cx.reply(command, Ok(Reply::Listed(None))),
    }
}

/// Handles what an archive says in a subscription.
pub(super) fn on_archive_notice(
    base: &mut Base,
    completion: &mut Completion,
    notice: Notice,
    cx: &mut Context<'_>,
) {
    let Some(light) = base.mode.light_mut() else {
        return;
    };
    match notice {
        Notice::Checkpoint(signed) => completion.on_checkpoint(base, signed, cx),
        Notice::Members(members) => light.swarm.set_members(members),
        Notice::Ephemeral { kind, item } => {
            let topic = cx.topic;
            cx.push(Output::Ephemeral { topic, kind, item });
        }
        Notice::Interest(_) => {}
    }
}

/// Tells each archive what has changed in a light node's interest.
fn update_interests(base: &mut Base, cx: &mut Context<'_>) {
    for node in base.subscriptions.subscribed() {
        if let Some(interest) = base.interest_in(node) {
            base.subscriptions.set_interest(node, interest, cx);
        }
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{Role, Writing};
    use osier_session::Keep;

    use super::*;
    use crate::{
        LightSetup,
        fixture::{Fixture, MEMBER},
    };

    /// `LGT-2`.
    #[test]
    fn a_cache_without_a_share_of_the_budget_becomes_a_replica_by_one_commit() {
        for (has_share, expected) in [(true, 0), (false, 1)] {
            let mut fixture = Fixture::new(MEMBER, Writing::Open);
            fixture.setup.role = Role::Replay;
            fixture.setup.keep = Some(Keep::Newest { entries: 10 });
            fixture.setup.light = Some(LightSetup {
                demand: Demand::Screens,
                is_cache: true,
                can_read_buckets: true,
            });
            let (mut base, mut completion) = fixture.parts();
            let cx = &mut fixture.cx();
            if has_share {
                cx.budget.add(cx.topic, Demand::Screens);
            }
            for _ in 0..2 {
                tend(&mut base, &mut completion, cx);
                assert_eq!(is_becoming_replica(&base, &completion, cx), !has_share);
            }
            let mut outputs = fixture.take_outputs();
            outputs.retain(|output| matches!(output, Output::Commit(_)));
            assert_eq!(outputs.len(), expected);
        }
    }
}
