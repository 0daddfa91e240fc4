//! Computes the verdict after the facts have changed, and opens the sessions that it still needs.
//!
//! It has no state of its own. No other part reports a verdict, and a timer is set for the next moment at which time alone
//! could change it.

use osier_policy::{Failure, Verdict, next_to_ask, no_provider_at, verdict, wake_at};

use crate::{
    context::Context,
    limit,
    schedule::TopicTimer,
    topic::{base::Base, buckets::as_of, completion::Completion, light, links, sessions},
};

/// Shortens the deadline of an unanswered dial whose archive has vouched through its bucket.
fn time_out_writers(base: &mut Base, completion: &Completion, cx: &mut Context<'_>) {
    for writer in completion.buckets.matching(|writer, _| {
        completion
            .buckets
            .valid_marker(base, &completion.history, writer)
            .is_some()
    }) {
        let peer = base.peers.get(&writer);
        if peer.is_some_and(|peer| {
            peer.is_connected() && !peer.is_reached() && peer.outcome().is_slow(cx.now)
        }) {
            cx.cancel(TopicTimer::Silence(writer));
            sessions::on_timeout(base, completion, writer, cx);
        }
    }
}

/// The last verdict stands while the topic stores its new id, stops, or turns its cache into a replica.
pub(super) fn may_run(base: &Base, completion: &Completion, cx: &Context<'_>) -> bool {
    base.is_running() && !light::is_becoming_replica(base, completion, cx)
}

/// Computes the verdict, reports any change, and opens the sessions that are still needed.
pub(super) fn run(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    // These steps can change the facts, so they run before the facts are collected.
    completion.update_provider_wait(base, cx.now);
    links::dial_lost(base, completion, cx);
    time_out_writers(base, completion, cx);
    links::ask_members(base, completion, cx);
    completion.ask_about_runs(base, cx);
    completion.update_recovery(base, cx);
    completion.let_announcements_settle(base, cx);
    let facts = completion.facts(base, cx.now);
    let verdict = verdict(base.rule(), &facts);
    // Buckets are a fallback for providers that cannot confirm the history. The exception is
    // this node's own bucket: if it is ahead, it holds entries that this node has lost.
    if as_of::is_conclusive(base, &verdict) && !completion.history.own_bucket().is_ahead() {
        completion.buckets.reset(base, &completion.history, cx);
    } else {
        completion.buckets.read_next(base, &completion.history, cx);
    }
    let fallback = completion
        .buckets
        .fallback(base, &completion.history, &facts, &verdict);
    let was_complete = completion.is_complete();
    let was_stuck = completion.is_stuck(base);
    if base.commits.local_fault().is_some() {
        let failed = Verdict::Failed {
            failure: Failure::Exhausted,
            reasons: Vec::new(),
            still_pending: verdict.still_pending(),
        };
        completion.report_verdict(base, failed, None, cx);
    } else {
        completion.report_verdict(base, verdict, fallback, cx);
    }
    completion.end_doubt(base);
    if !was_complete && completion.is_complete() && completion.history.vouches_for_itself(base) {
        // Clients that found this archive incomplete ask again when they hear its watermark.
        base.reset_trickle(cx);
    }
    // An archive that is stuck has more members to ask than the call above knew of, and looks harder.
    if !was_stuck && completion.is_stuck(base) {
        links::ask_members(base, completion, cx);
        completion.history.repeat_inspection();
        completion.inspect_tips(base, cx);
    }
    completion.schedule_comparisons(base, cx);
    open_planned_sessions(base, completion, cx);
}

/// Opens the sessions that the policy plans, and sets the timer for its next deadline.
fn open_planned_sessions(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    // Reporting the verdict may have reset the outcomes of providers, so the facts are
    // collected again.
    let facts = completion.facts(base, cx.now);
    let room = limit::SESSIONS_ASKED_PER_TOPIC_MAX;
    for node in next_to_ask(base.rule(), &facts, cx.now, room) {
        let peer = base.peers.get(&node);
        if peer.is_some_and(|peer| peer.may_ask(cx.now)) && !base.is_serving_untrusted(node) {
            sessions::open(base, completion, node, false, cx);
        }
    }
    // Time alone can change the verdict, so evaluate again at the earliest deadline.
    let deadlines = [
        Some(no_provider_at(completion.waiting_since())),
        completion.settles_until(),
        completion.cover_awaited_until(),
        wake_at(&completion.facts(base, cx.now), cx.now),
    ];
    if let Some(at) = deadlines
        .into_iter()
        .flatten()
        .filter(|at| *at > cx.now)
        .min()
    {
        cx.wake_at(TopicTimer::Evaluate, at);
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, MEMBER, OWNER, node};

    #[test]
    fn a_member_asks_a_connected_archive_once_and_is_not_complete_meanwhile() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        let cx = &mut fixture.cx();
        links::add_neighbor(&mut base, &mut completion.history, node(OWNER), cx);
        for _ in 0..2 {
            run(&mut base, &mut completion, cx);
        }
        assert_eq!(fixture.take_asked(), [node(OWNER)]);
        assert!(!completion.is_complete());
    }
}
