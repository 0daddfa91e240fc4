//! Leads a replay node through the sessions that spare it a long download (`SES-30`).

use osier_core::{NodeId, Role};
use osier_policy::Outcome;
use osier_session::{Keep, ReplayNext, ReplayStep, SurveyRequest};

use crate::{
    context::Context,
    limit::SURVEYS_REPEATED_MAX,
    topic::{
        base::Base,
        completion::Completion,
        history::History,
        peers::{claim::Claim, peer::Peer},
        sessions,
        sessions::{result, result::SessionResult},
    },
};

/// What this node keeps, if it has no use for anything older. Others count on a trusted archive
/// to fetch everything. A node that offloads needs everything too, but only the session can tell.
fn replay_keep(base: &Base) -> Option<Keep> {
    let prunes =
        base.role() == Role::Replay && !base.authority.is_archive(base.me) && base.mode.compares();
    base.keep().filter(|_| prunes)
}

/// The step with which a sync begins.
pub(super) fn first_replay_step(
    base: &Base,
    history: &History,
    cx: &Context<'_>,
) -> Option<ReplayStep> {
    if base.commits.held().summary.set.is_empty() {
        // An ordinary session would stream the whole log right after the handshake.
        survey(base, history, replay_keep(base), cx)
    } else {
        replay_keep(base).map(ReplayStep::Guarded)
    }
}

/// Follows a fetch that has brought nothing to prune, so that the store has not taken its floor. An
/// ordinary session would now download everything.
fn wider_survey(
    base: &mut Base,
    history: &History,
    provider: NodeId,
    cx: &Context<'_>,
) -> Option<ReplayStep> {
    let own_floor = base.commits.held().summary.coverage.floor();
    let peer = base.peers.get_mut(&provider)?;
    let repeats = peer.surveys_repeated() + 1;
    peer.set_surveys_repeated(0);
    let ReplayStep::Fetch { floor } = peer.session()?.replay()? else {
        return None;
    };
    if own_floor >= Some(floor) || repeats > SURVEYS_REPEATED_MAX {
        return None;
    }
    peer.set_surveys_repeated(repeats);
    // A survey's counts are estimates, and all that it chose may be tips or records. The node has all
    // of those by now, so twice as many entries include some that it can prune.
    let entries = base.commits.entries().saturating_mul(2);
    survey(base, history, Some(Keep::Newest { entries }), cx)
}

fn survey(
    base: &Base,
    history: &History,
    keep: Option<Keep>,
    cx: &Context<'_>,
) -> Option<ReplayStep> {
    Some(ReplayStep::Survey(SurveyRequest {
        keep: keep?,
        now: cx.wall,
        unreplicated: history.outbox_start(base),
    }))
}

/// Ends a step and opens the next one. The last is an ordinary session, so the steps never loop.
pub(super) fn next_replay_step(
    base: &mut Base,
    completion: &mut Completion,
    provider: NodeId,
    next: ReplayNext,
    cx: &mut Context<'_>,
) {
    let step = match next {
        ReplayNext::Survey => survey(base, &completion.history, replay_keep(base), cx),
        ReplayNext::Fetch { floor, replicated } => {
            base.mark_replicated(provider, replicated.min(base.last_own()));
            Some(ReplayStep::Fetch { floor })
        }
        ReplayNext::Ordinary => wider_survey(base, &completion.history, provider, cx),
    };
    // A fetch leaves holes at its lower end. The next session examines them, and a resync of
    // their own would only void its evidence.
    if base.peers.fetch_of(provider).is_some() {
        completion.accept_holes(base);
    }
    result::on_session_end(base, completion, provider, SessionResult::Continued, cx);
    let verifies = base.peer_mut(provider, cx.now).proof().is_some();
    sessions::open_step(base, completion, provider, verifies, step, cx);
    if let Some(session) = base.peers.session_mut(provider) {
        session.mark_continued();
    }
}

/// The most entries that `client` may upload (`SES-32`). There is no limit once this node's own
/// session has run to its end, since another would achieve nothing.
pub(crate) fn upload_max(base: &Base, client: NodeId) -> Option<u64> {
    let outcome = base.peers.get(&client).map(Peer::reported_outcome);
    if matches!(outcome, Some(Outcome::Drained(_) | Outcome::Cut(_))) {
        return None;
    }
    replay_keep(base).map(Keep::transfer_max)
}

/// Fetches from a client whose upload was declined.
pub(crate) fn on_upload_declined(
    base: &mut Base,
    completion: &Completion,
    client: NodeId,
    cx: &mut Context<'_>,
) {
    completion.record_claim(base, client, Claim::entry(cx.now), cx);
}
