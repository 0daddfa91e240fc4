//! What a bucket's verified checkpoint is worth, and what watchers are told of it (`POL-40`).
//!
//! A checkpoint never sets `has_everything`. Any amount may have been written since, so a node that
//! relies on one must not confirm the history to others.

use osier_core::{Away, Completeness, Instant, NodeId, SessionId};
use osier_policy::{BucketFacts, Facts, Fallback, Verdict, fallback};
use osier_proto::Checkpoint;

use super::{Topic, bucket::RemoteBucket};
use crate::{
    context::Context,
    event::{BucketOutcome, BucketState, Convergence, DegradedReason, Synced},
    proof::Drained,
    schedule::TopicTimer,
    word,
};

impl Topic {
    pub(super) fn fallback(
        &self,
        facts: &Facts<Drained>,
        verdict: &Verdict<Drained>,
        me: NodeId,
    ) -> Option<Fallback> {
        if self.buckets.is_empty() || self.is_conclusive(verdict) {
            return None;
        }
        let verified = self.buckets.keys().filter_map(|writer| {
            let (_, checkpoint) = self.valid_checkpoint(*writer)?;
            Some((*writer, (checkpoint.time, checkpoint.summary.state)))
        });
        let buckets = BucketFacts {
            open: self.buckets_where(|writer, it| it.is_open() && self.needs_bucket(writer, me)),
            verified: verified.collect(),
        };
        fallback(self.rule, facts, verdict, &buckets)
    }

    /// Whether buckets have nothing to add. A ring's evidence begins at its own floor, and a
    /// checkpoint could reach no further.
    pub(super) fn is_conclusive(&self, verdict: &Verdict<Drained>) -> bool {
        match verdict {
            Verdict::Synced { coverage, .. } => coverage.reaches(&self.held.summary.coverage),
            _ => verdict.is_conclusive(),
        }
    }

    /// Shortens the deadline of an unanswered dial whose archive has vouched through its bucket.
    pub(super) fn time_out_writers(&mut self, cx: &mut Context<'_>) {
        for writer in self.buckets_where(|writer, _| self.valid_checkpoint(writer).is_some()) {
            let peer = self.peers.get(&writer);
            if peer.is_some_and(|it| {
                it.is_connected() && !it.is_reached() && it.outcome.is_slow(cx.now)
            }) {
                cx.cancel(TopicTimer::Silence(writer));
                self.on_session_timeout(writer, cx);
            }
        }
    }

    /// A writer's checkpoint and the read that verified it, if it can confirm the history.
    pub(super) fn valid_checkpoint(&self, writer: NodeId) -> Option<(SessionId, &Checkpoint)> {
        let (session, checkpoint) = self.buckets.get(&writer)?.evidence.as_ref()?;
        let is_valid = self.objection(writer, checkpoint).is_none();
        is_valid.then_some((*session, &**checkpoint))
    }

    /// Why a verified checkpoint cannot confirm the history, if it cannot.
    fn objection(&self, writer: NodeId, checkpoint: &Checkpoint) -> Option<String> {
        let live = self.peers.get(&writer).and_then(|peer| peer.proof());
        let why = if !self.is_archive(writer) {
            "it is not trusted as an archive".to_owned()
        } else if !checkpoint.completeness.is_complete()
            || !checkpoint.summary.coverage.is_complete()
        {
            "it could not confirm the whole history then".to_owned()
        } else if live.is_some_and(|it| matches!(it.completeness, Completeness::Outdated { .. })) {
            "it has fallen behind since".to_owned()
        } else {
            let ahead = self.archive_ahead_of(checkpoint)?;
            format!("that is stale: {} was seen with more", ahead.short())
        };
        let time = word::time(checkpoint.time);
        Some(format!("its bucket has what it held at {time}, but {why}"))
    }

    /// An archive that showed entries which neither the checkpoint nor anybody else has supplied.
    fn archive_ahead_of(&self, checkpoint: &Checkpoint) -> Option<NodeId> {
        let held = self
            .held
            .summary
            .set
            .count()
            .max(checkpoint.summary.set.count());
        let mut ahead = self.peers_where(|node, peer| {
            peer.entries > held && !peer.is_in_sync() && self.is_archive(node)
        });
        ahead.pop()
    }

    /// Builds the payload of `HistorySynced` for [`Fallback::Confirmed`].
    pub(super) fn synced_as_of(&self, writer: NodeId, still_pending: u32, me: NodeId) -> Synced {
        let (session, checkpoint) = self
            .valid_checkpoint(writer)
            .expect("only a valid checkpoint confirms");
        // Archives that the writer does not list were in sync with it at the time.
        let since = checkpoint.time;
        let archives = self.peers_where(|node, _| self.is_archive(node));
        let mut away: Vec<_> = archives
            .into_iter()
            .map(|node| Away { node, since })
            .collect();
        away.extend(
            checkpoint
                .completeness
                .away()
                .iter()
                .filter(|it| it.node != me),
        );
        Synced {
            provider: writer,
            session: Some(session),
            still_pending,
            coverage: self.held.summary.coverage,
            convergence: Convergence::Unverified,
            entries: self.held.summary.set.count(),
            state_hash: checkpoint.summary.state,
            dangling: self.held.holes,
            away: self.away(&away),
            as_of: Some(checkpoint.time),
        }
    }

    /// Why each bucket falls short, for `HistorySyncFailed`.
    pub(super) fn bucket_failures(&self) -> impl Iterator<Item = (NodeId, DegradedReason)> {
        let ended = self.buckets.iter().filter(|(_, it)| !it.is_open());
        ended.map(|(writer, bucket)| {
            let problem = self.bucket_problem(*writer, bucket);
            let reason =
                problem.unwrap_or_else(|| "its bucket is not enough for the rule".to_owned());
            (*writer, DegradedReason::Failed { reason })
        })
    }

    pub(super) fn bucket_states(&self, now: Instant) -> Vec<BucketState> {
        let states = self.buckets.iter().map(|(writer, bucket)| BucketState {
            writer: *writer,
            url: bucket.url().to_owned(),
            outcome: match (&bucket.fault, &bucket.evidence, &bucket.read) {
                (Some(_), ..) => BucketOutcome::Failed,
                (None, Some(_), _) => BucketOutcome::Verified,
                (None, None, Some(_)) => BucketOutcome::Reading,
                (None, None, None) => BucketOutcome::Unread,
            },
            as_of: bucket.evidence.as_ref().map(|(_, it)| it.time),
            received: bucket.progress.received,
            expected: bucket.progress.expected,
            problem: self.bucket_problem(*writer, bucket),
            retry_ms: (!bucket.is_open()).then(|| bucket.due.since(now).as_millis()),
        });
        states.collect()
    }

    fn bucket_problem(&self, writer: NodeId, bucket: &RemoteBucket) -> Option<String> {
        match &bucket.fault {
            Some(fault) => Some(word::bucket_fault(fault)),
            None => self.objection(writer, &bucket.evidence.as_ref()?.1),
        }
    }
}
