//! Leads a replay node through the sessions that spare it a long download (`SES-30`).

use osier_core::{NodeId, Role};
use osier_policy::Outcome;
use osier_session::{Keep, ReplayNext, ReplayStep, SurveyRequest};

use crate::{
    context::Context,
    input::SessionKey,
    limit::SURVEYS_REPEATED_MAX,
    topic::{Topic, peers::claim::Claim, sessions::result::SessionResult},
};

impl Topic {
    /// What this node keeps, if it has no use for anything older. Others count on a trusted archive
    /// to fetch everything. A node that offloads needs everything too, but only the session can tell.
    fn replay_keep(&self, me: NodeId) -> Option<Keep> {
        let prunes = self.role == Role::Replay && !self.is_archive(me) && !self.is_light();
        self.keep.filter(|_| prunes)
    }

    /// The step with which a sync begins.
    pub(crate) fn first_replay_step(&self, cx: &Context<'_>) -> Option<ReplayStep> {
        if self.held.summary.set.is_empty() {
            // An ordinary session would stream the whole log right after the handshake.
            self.survey(self.replay_keep(cx.me), cx)
        } else {
            self.replay_keep(cx.me).map(ReplayStep::Guarded)
        }
    }

    /// Follows a fetch that has brought nothing to prune, so that the store has not taken its floor. An
    /// ordinary session would now download everything.
    fn wider_survey(&mut self, provider: NodeId, cx: &Context<'_>) -> Option<ReplayStep> {
        let own_floor = self.held.summary.coverage.floor();
        let peer = self.peers.get_mut(&provider)?;
        let repeats = std::mem::take(&mut peer.surveys_repeated) + 1;
        let ReplayStep::Fetch { floor } = peer.session.as_ref()?.replay? else {
            return None;
        };
        if own_floor >= Some(floor) || repeats > SURVEYS_REPEATED_MAX {
            return None;
        }
        peer.surveys_repeated = repeats;
        // A survey's counts are estimates, and all that it chose may be tips or records. The node has all
        // of those by now, so twice as many entries include some that it can prune.
        let entries = self.held.summary.set.count().saturating_mul(2);
        self.survey(Some(Keep::Newest { entries }), cx)
    }

    fn survey(&self, keep: Option<Keep>, cx: &Context<'_>) -> Option<ReplayStep> {
        Some(ReplayStep::Survey(SurveyRequest {
            keep: keep?,
            now: cx.wall,
            unreplicated: self.outbox_start(),
        }))
    }

    /// Ends a step and opens the next one. The last is an ordinary session, so the steps never loop.
    pub(crate) fn next_replay_step(
        &mut self,
        provider: NodeId,
        next: ReplayNext,
        cx: &mut Context<'_>,
    ) {
        let step = match next {
            ReplayNext::Survey => self.survey(self.replay_keep(cx.me), cx),
            ReplayNext::Fetch { floor, replicated } => {
                self.mark_replicated(provider, replicated.min(self.last_own(cx.me)));
                Some(ReplayStep::Fetch { floor })
            }
            ReplayNext::Ordinary => self.wider_survey(provider, cx),
        };
        // A fetch leaves holes at its lower end. The next session examines them, and a resync of
        // their own would only void its evidence.
        if self.fetch_of(provider).is_some() {
            self.completion.holes_accepted = self.held.holes;
        }
        self.on_session_end(provider, SessionResult::Continued, cx);
        let verifies = self.peer_mut(provider, cx.now).proof().is_some();
        self.open_step(provider, verifies, step, cx);
        if let Some(session) = &mut self.peer_mut(provider, cx.now).session {
            session.continues = true;
        }
    }

    /// The running fetch from `provider`. The store must prune with each of its commits, so that
    /// the next session starts from the new floor.
    pub(crate) fn fetch_of(&self, provider: NodeId) -> Option<SessionKey> {
        let session = self.peers.get(&provider)?.session.as_ref()?;
        matches!(session.replay, Some(ReplayStep::Fetch { .. })).then_some(session.key)
    }

    /// The most entries that `client` may upload (`SES-32`). There is no limit once this node's own
    /// session has run to its end, since another would achieve nothing.
    pub(crate) fn upload_max(&self, client: NodeId, me: NodeId) -> Option<u64> {
        let outcome = self.peers.get(&client).map(|peer| peer.reported_outcome());
        if matches!(outcome, Some(Outcome::Drained(_) | Outcome::Cut(_))) {
            return None;
        }
        self.replay_keep(me).map(Keep::transfer_max)
    }

    /// Fetches from a client whose upload was declined.
    pub(crate) fn on_upload_declined(&mut self, client: NodeId, cx: &mut Context<'_>) {
        self.record_claim(client, Claim::entry(cx.now), cx);
    }
}
