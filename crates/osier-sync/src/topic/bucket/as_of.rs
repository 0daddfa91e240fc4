//! What a bucket's verified snapshot is worth, and what watchers are told of it (`POL-40`,
//! `POL-221`).
//!
//! It speaks of the past. Any amount may have been written since, so a node that relies on one
//! must not confirm the history to others.

use osier_core::{Completeness, Instant, NodeId, SessionId};
use osier_policy::{BucketFacts, Facts, Fallback, Verdict, fallback};
use osier_session::BucketMarker;
use osier_status::{BucketOutcome, BucketState, Convergence, DegradedReason, Synced};

use crate::{
    context::Context,
    proof::Drained,
    reason,
    schedule::TopicTimer,
    topic::{Topic, bucket::RemoteBucket},
};

impl Topic {
    pub(crate) fn fallback(
        &self,
        facts: &Facts<Drained>,
        verdict: &Verdict<Drained>,
        me: NodeId,
    ) -> Option<Fallback> {
        if self.buckets.is_empty() || self.is_light() || self.is_conclusive(verdict) {
            return None;
        }
        let verified = self.buckets.keys().filter_map(|writer| {
            let (_, marker) = self.valid_marker(*writer, me)?;
            Some((*writer, (marker.time, marker.summary.state)))
        });
        let buckets = BucketFacts {
            open: self
                .buckets_where(|writer, bucket| bucket.is_open() && self.needs_bucket(writer, me)),
            verified: verified.collect(),
        };
        fallback(self.rule, facts, verdict, &buckets)
    }

    /// Whether buckets have nothing to add. A replay node's evidence begins at its own floor, and a
    /// marker could reach no further.
    pub(crate) fn is_conclusive(&self, verdict: &Verdict<Drained>) -> bool {
        match verdict {
            Verdict::Synced { coverage, .. } => coverage.reaches(&self.held.summary.coverage),
            _ => verdict.is_conclusive(),
        }
    }

    /// Shortens the deadline of an unanswered dial whose archive has vouched through its bucket.
    pub(crate) fn time_out_writers(&mut self, cx: &mut Context<'_>) {
        for writer in self.buckets_where(|writer, _| self.valid_marker(writer, cx.me).is_some()) {
            let peer = self.peers.get(&writer);
            if peer.is_some_and(|peer| {
                peer.is_connected() && !peer.is_reached() && peer.outcome.is_slow(cx.now)
            }) {
                cx.cancel(TopicTimer::Silence(writer));
                self.on_session_timeout(writer, cx);
            }
        }
    }

    /// A writer's marker and the read that verified it, if it can confirm the history.
    pub(crate) fn valid_marker(
        &self,
        writer: NodeId,
        me: NodeId,
    ) -> Option<(SessionId, &BucketMarker)> {
        let (session, marker) = self.buckets.get(&writer)?.evidence.as_ref()?;
        let is_valid = self.objection(writer, marker, me).is_none();
        is_valid.then_some((*session, &**marker))
    }

    /// Why a verified marker cannot confirm the history, if it cannot.
    fn objection(&self, writer: NodeId, marker: &BucketMarker, me: NodeId) -> Option<String> {
        let live = self.peers.get(&writer).and_then(|peer| peer.proof());
        let why = if !self.is_archive(writer) {
            "it is not trusted as an archive".to_owned()
        } else if !marker.completeness.is_complete() || !marker.summary.coverage.is_complete() {
            "it could not confirm the whole history then".to_owned()
        } else if live
            .is_some_and(|proof| matches!(proof.completeness, Completeness::Outdated { .. }))
        {
            "it has fallen behind since".to_owned()
        } else if self.is_unreadable {
            "this node cannot read all of its entries".to_owned()
        } else if self.is_own_bucket_rolled_back(writer, marker.time, me) {
            "it was rolled back: this node has read a later upload".to_owned()
        } else if writer == me && !self.unmet().is_empty() {
            "members may hold more".to_owned()
        } else {
            let ahead = self.archives_ahead(me).pop()?;
            format!(
                "that is stale: {} has announced more entries",
                ahead.short()
            )
        };
        let time = reason::time(marker.time);
        Some(format!("its bucket has what it held at {time}, but {why}"))
    }

    /// Whether a writer's bucket was read, and said that it had the whole history.
    pub(crate) fn has_complete_bucket(&self, writer: NodeId) -> bool {
        let evidence = self
            .buckets
            .get(&writer)
            .and_then(|bucket| bucket.evidence.as_ref());
        evidence.is_some_and(|(_, evidence)| evidence.includes_complete_snapshot())
    }

    /// Builds the payload of `HistorySynced` for [`Fallback::Confirmed`].
    pub(crate) fn synced_as_of(&self, writer: NodeId, still_pending: u32, me: NodeId) -> Synced {
        let (session, marker) = self
            .valid_marker(writer, me)
            .expect("only a valid marker confirms");
        let mut away = self.list_away(marker.completeness.away(), |_, _| true);
        away.retain(|archive| archive.node != me);
        if let Some(listed) = away.iter_mut().find(|archive| archive.node == writer) {
            listed.since = listed.since.max(marker.time);
        }
        Synced {
            provider: writer,
            session: Some(session),
            still_pending,
            coverage: self.held.summary.coverage,
            convergence: Convergence::Unverified,
            entries: self.held.summary.set.count(),
            state_hash: marker.summary.state,
            dangling: self.held.holes,
            away,
            as_of: Some(marker.time),
        }
    }

    /// Why each bucket falls short, for `HistorySyncFailed`.
    pub(crate) fn bucket_failures(
        &self,
        me: NodeId,
    ) -> impl Iterator<Item = (NodeId, DegradedReason)> {
        let ended = self.buckets.iter().filter(|(_, bucket)| !bucket.is_open());
        ended.map(move |(writer, bucket)| {
            let problem = self.bucket_problem(*writer, bucket, me);
            let reason = problem
                .unwrap_or_else(|| "its bucket does not satisfy the completion rule".to_owned());
            (*writer, DegradedReason::Failed { reason })
        })
    }

    pub(crate) fn bucket_states(&self, me: NodeId, now: Instant) -> Vec<BucketState> {
        let states = self.buckets.iter().map(|(writer, bucket)| BucketState {
            writer: *writer,
            url: bucket.url().to_owned(),
            outcome: match (&bucket.fault, &bucket.evidence, &bucket.read) {
                (Some(_), ..) => BucketOutcome::Failed,
                (None, Some(_), _) => BucketOutcome::Verified,
                (None, None, Some(_)) => BucketOutcome::Reading,
                (None, None, None) => BucketOutcome::Unread,
            },
            as_of: bucket.evidence.as_ref().map(|(_, evidence)| evidence.time),
            received: bucket.progress.received,
            expected: bucket.progress.expected,
            problem: self.bucket_problem(*writer, bucket, me),
            retry_ms: (!bucket.is_open()).then(|| bucket.due.since(now).as_millis()),
        });
        states.collect()
    }

    fn bucket_problem(&self, writer: NodeId, bucket: &RemoteBucket, me: NodeId) -> Option<String> {
        match &bucket.fault {
            Some(fault) => Some(reason::bucket_fault(fault)),
            None => self.objection(writer, &bucket.evidence.as_ref()?.1, me),
        }
    }
}
