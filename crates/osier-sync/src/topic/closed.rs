//! Brings a closed topic's store and streams in line with a new roster (`CLO-6`, `CLO-7`).
//!
//! It has no state of its own. Once it has followed a roster, every stream that could carry entries to a node without access is
//! cancelled.

use std::sync::Arc;

use osier_core::{Note, Timestamp};
use osier_roster::Log;
use osier_session::FailureReason;
use osier_status::BehindCause;

use crate::{
    context::Context,
    limit::DISK_SLOW,
    output::Output,
    routes::Side,
    schedule::TopicTimer,
    topic::{
        authority::{
            intake::Application,
            roster::{Freeze, RosterAuthority},
        },
        base::Base,
        collector::Collector,
        commits::Origin,
        completion::Completion,
        following,
        history::History,
        light::{delivery, refresh},
        peers::evidence::Invalidation,
        sessions,
        sessions::result::SessionResult,
        standby,
        timelines::Timelines,
        trust, writer,
    },
};

/// What a space tells its topics.
#[derive(Debug, Clone)]
pub(crate) enum Directive {
    Follow(Arc<Log>),
    /// Applications have been told of that roster.
    Published,
    /// Replaces the last one.
    Freeze(Freeze),
    /// This node has founded the space that the topic controls.
    Found,
    /// The owner has declared lost what this node lacks, at this time. A topic that is complete ignores it.
    Declare(Timestamp),
    /// The same for a control topic that may only seem complete, because another topic shows a run whose end nobody saw.
    DeclareUnseenRun(Timestamp),
    /// Drain the archives again.
    Resync,
}

/// Does nothing in an open topic.
pub(super) fn start(
    base: &mut Base,
    completion: &mut Completion,
    collector: &mut Collector,
    cx: &mut Context<'_>,
) {
    let Some(closed) = base.authority.roster() else {
        return;
    };
    closed.guard_gossip(cx);
    base.peers.locate_archives(&base.authority, cx);
    trust::confine_to_roster(base, completion, cx);
    apply_roster(base, &mut completion.history, collector, cx);
}

pub(super) fn on_directive(
    base: &mut Base,
    completion: &mut Completion,
    timelines: &mut Timelines,
    collector: &mut Collector,
    directive: Directive,
    cx: &mut Context<'_>,
) {
    match directive {
        Directive::Follow(log) => {
            let swarm = base.swarm();
            if base.authority.upgraded_log().is_none() && log.roster().is_upgraded() {
                end_subscribers(base, cx);
            }
            follow_roster(base, completion, timelines, collector, &log, cx);
            if base.swarm() != swarm && base.is_in_swarm() {
                base.enter_swarm(cx);
            }
        }
        Directive::Published => {
            if let Some(closed) = base.authority.roster_mut() {
                closed.note_published();
            }
        }
        Directive::Freeze(new) => freeze(base, completion, new, cx),
        Directive::Found => completion.history.found(base, cx),
        Directive::Declare(_)
            if completion.history.vouches_for_itself(base) && completion.is_complete() => {}
        Directive::Declare(time) | Directive::DeclareUnseenRun(time) => {
            completion.declare_complete(base, None, time, cx);
        }
        Directive::Resync => completion.fall_behind(base, BehindCause::Gap, cx),
    }
}

fn follow_roster(
    base: &mut Base,
    completion: &mut Completion,
    timelines: &mut Timelines,
    collector: &mut Collector,
    log: &Arc<Log>,
    cx: &mut Context<'_>,
) {
    let Some(closed) = base.authority.roster_mut() else {
        return;
    };
    let change = closed.follow(log, cx);
    if base.authority.is_barred() && !change.was_barred {
        completion.history.lose_sight_of_archives();
    }
    if change.is_decided || change.was_barred {
        base.facts_changed.set();
        base.peers.locate_archives(&base.authority, cx);
        timelines.retry_refused(cx.now);
    }
    trust::confine_to_roster(base, completion, cx);
    if change.has_new_archives {
        trust::follow_roster(base, completion, cx);
    }
    if let Some(before) = change.before.filter(|_| change.is_decided) {
        expel(base, cx);
        if before.roster().last_exclusion() != log.roster().last_exclusion() {
            renew_requests(base, completion, cx);
        }
        drop_doubted_answers(base, completion, timelines, &before, log, cx);
    }
    ask_admitted_again(base, cx);
    if change.has_own_access_changed {
        completion.history.on_own_access_changed(base, cx);
    }
    apply_roster(base, &mut completion.history, collector, cx);
    refetch_turned_away(base, completion, cx);
}

/// What an archive has sent under the earlier roster may include entries that the new one cuts.
fn drop_doubted_answers(
    base: &mut Base,
    completion: &mut Completion,
    timelines: &mut Timelines,
    before: &Log,
    log: &Log,
    cx: &mut Context<'_>,
) {
    let Some(closed) = base.authority.roster_mut() else {
        return;
    };
    for node in closed.narrow(before, log, cx.now) {
        timelines.forget(node, cx);
        refresh::forget_matches(base);
        following::end(base, completion, node, SessionResult::Redundant, cx);
    }
}

fn freeze(base: &mut Base, completion: &mut Completion, freeze: Freeze, cx: &mut Context<'_>) {
    let before_freeze = base.commits.batches_with_entries().next_back();
    let Some(closed) = base.authority.roster_mut() else {
        return;
    };
    closed.freeze(freeze, before_freeze);
    refetch_turned_away(base, completion, cx);
    writer::advance_writes(base, completion, cx);
}

/// A refusal because of the roster, by either side, says nothing once that has changed.
fn ask_admitted_again(base: &mut Base, cx: &Context<'_>) {
    let refused = base
        .peers
        .matching(|node, peer| peer.is_refused_by_roster() && base.authority.admits(node));
    for node in refused {
        base.peer_mut(node, cx.now)
            .invalidate(Invalidation::Obsolete);
        base.facts_changed.set();
    }
}

/// Cancels the sessions with nodes that have lost access. Each reports its own end.
fn expel(base: &Base, cx: &mut Context<'_>) {
    let topic = base.id();
    let barred = cx.routes.sessions_where(|route| {
        let may_leak = !matches!(
            route.side,
            Side::Roster | Side::Bucket | Side::Offerer | Side::Collector
        );
        route.topic == topic && may_leak && !base.authority.admits(route.peer)
    });
    for key in barred {
        let reason = FailureReason::Cancelled;
        cx.push(Output::CancelSession { key, reason });
    }
    standby::recall_all(|client| !base.authority.admits(client), cx);
}

/// A request that is still being dialled names a record before the exclusion. A provider that lacks the exclusion would
/// grant it, get the entries written since, and pass them on.
fn renew_requests(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    delivery::cancel(base, cx);
    let asked = base.peers.matching(|node, peer| {
        base.authority.admits(node)
            && peer
                .session()
                .is_some_and(|session| session.granted().is_none())
    });
    for node in asked {
        sessions::cancel(base, completion, node, SessionResult::Superseded(0), cx);
    }
}

/// A subscriber that cannot read the upgrade would go on proving its windows. The others subscribe again.
fn end_subscribers(base: &Base, cx: &mut Context<'_>) {
    for key in cx
        .routes
        .sessions_where(|route| route.topic == base.id() && route.side == Side::Publisher)
    {
        let reason = FailureReason::Cancelled;
        cx.push(Output::CancelSession { key, reason });
    }
}

/// Brings the store in line with the roster. One such commit is in flight at a time.
pub(super) fn apply_roster(
    base: &mut Base,
    history: &mut History,
    collector: &mut Collector,
    cx: &mut Context<'_>,
) {
    if base.commits.is_storing_roster() {
        return;
    }
    let Some(closed) = base.authority.roster_mut() else {
        return;
    };
    match closed.apply(cx.me) {
        Application::NeedsCommit => history.commit(base, Vec::new(), Origin::Roster, cx),
        Application::NeedsReview => collector.ask_for_review(),
        Application::Done => {}
    }
}

pub(super) fn on_roster_notes_stored(
    base: &mut Base,
    completion: &mut Completion,
    collector: &mut Collector,
    notes: Vec<Note>,
    cx: &mut Context<'_>,
) {
    let Some(closed) = base.authority.roster_mut().filter(|_| !notes.is_empty()) else {
        return;
    };
    let wants_text = closed.on_notes_stored(notes);
    if !closed.is_applied() {
        apply_roster(base, &mut completion.history, collector, cx);
    }
    if wants_text && base.commits.held().missing_text.items > 0 {
        completion.on_text_lost(base, base.commits.held().missing_text, cx);
    }
}

pub(super) fn on_roster_not_stored(base: &mut Base, cx: &mut Context<'_>) {
    if let Some(closed) = base.authority.roster_mut() {
        closed.on_notes_not_stored();
    }
    cx.wake_at(TopicTimer::ApplyRoster, cx.now.after(DISK_SLOW));
}

fn refetch_turned_away(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    if base
        .authority
        .roster_mut()
        .is_some_and(RosterAuthority::readmit_turned_away)
    {
        completion.fall_behind(base, BehindCause::Gap, cx);
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, MEMBER, node};

    #[test]
    fn a_node_without_access_loses_its_subscription_and_keeps_its_roster_stream() {
        for (mut fixture, has_access) in [
            (Fixture::closed(), false),
            (Fixture::new(MEMBER, Writing::Open), true),
        ] {
            let base = fixture.base();
            let cx = &mut fixture.cx();
            let subscription = cx.next_session(node(9), Side::Publisher);
            cx.next_session(node(9), Side::Roster);
            expel(&base, cx);
            match &fixture.take_outputs()[..] {
                [] => assert!(has_access),
                [Output::CancelSession { key, .. }] => assert!(!has_access && *key == subscription),
                outputs => panic!("{outputs:?}"),
            }
        }
    }
}
