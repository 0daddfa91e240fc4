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
    proof::Drained,
    reason,
    topic::{
        base::Base,
        buckets,
        buckets::{Buckets, RemoteBucket},
        history::History,
    },
};

impl Buckets {
    pub(crate) fn fallback(
        &self,
        base: &Base,
        history: &History,
        facts: &Facts<Drained>,
        verdict: &Verdict<Drained>,
    ) -> Option<Fallback> {
        if self.by_writer.is_empty() || !base.mode.compares() || is_conclusive(base, verdict) {
            return None;
        }
        let verified = self.by_writer.keys().filter_map(|writer| {
            let (_, marker) = self.valid_marker(base, history, *writer)?;
            Some((*writer, (marker.time, marker.summary.state)))
        });
        let buckets = BucketFacts {
            open: self
                .matching(|writer, bucket| bucket.is_open() && history.needs_bucket(base, writer)),
            verified: verified.collect(),
        };
        fallback(base.rule(), facts, verdict, &buckets)
    }

    /// A writer's marker and the read that verified it, if it can confirm the history.
    pub(crate) fn valid_marker(
        &self,
        base: &Base,
        history: &History,
        writer: NodeId,
    ) -> Option<(SessionId, &BucketMarker)> {
        let (session, marker) = self.by_writer.get(&writer)?.evidence.as_ref()?;
        let is_valid = objection(base, history, writer, marker).is_none();
        is_valid.then_some((*session, &**marker))
    }

    /// Builds the payload of `HistorySynced` for [`Fallback::Confirmed`].
    pub(crate) fn synced_as_of(
        &self,
        base: &Base,
        history: &History,
        writer: NodeId,
        still_pending: u32,
    ) -> Synced {
        let (session, marker) = self
            .valid_marker(base, history, writer)
            .expect("only a valid marker confirms");
        let mut away = history.list_away(base, marker.completeness.away(), |_, _| true);
        away.retain(|archive| archive.node != base.me);
        if let Some(listed) = away.iter_mut().find(|archive| archive.node == writer) {
            listed.since = listed.since.max(marker.time);
        }
        Synced {
            provider: writer,
            session: Some(session),
            still_pending,
            coverage: base.commits.held().summary.coverage,
            convergence: Convergence::Unverified,
            entries: base.commits.entries(),
            state_hash: marker.summary.state,
            dangling: base.commits.held().holes,
            away,
            as_of: Some(marker.time),
        }
    }

    /// Why each bucket falls short, for `HistorySyncFailed`.
    pub(crate) fn failures(
        &self,
        base: &Base,
        history: &History,
    ) -> impl Iterator<Item = (NodeId, DegradedReason)> {
        let ended = self
            .by_writer
            .iter()
            .filter(|(_, bucket)| !bucket.is_open());
        ended.map(move |(writer, bucket)| {
            let problem = problem(base, history, *writer, bucket);
            let reason = problem
                .unwrap_or_else(|| "its bucket does not satisfy the completion rule".to_owned());
            (*writer, DegradedReason::Failed { reason })
        })
    }

    pub(crate) fn states(&self, base: &Base, history: &History, now: Instant) -> Vec<BucketState> {
        let states = self.by_writer.iter().map(|(writer, bucket)| BucketState {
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
            problem: problem(base, history, *writer, bucket),
            retry_ms: (!bucket.is_open()).then(|| bucket.due.since(now).as_millis()),
        });
        states.collect()
    }
}

/// Whether buckets have nothing to add. A replay node's evidence begins at its own floor, and a
/// marker could reach no further.
pub(crate) fn is_conclusive(base: &Base, verdict: &Verdict<Drained>) -> bool {
    match verdict {
        Verdict::Synced { coverage, .. } => coverage.reaches(&base.commits.held().summary.coverage),
        _ => verdict.is_conclusive(),
    }
}

/// Why a verified marker cannot confirm the history, if it cannot.
fn objection(
    base: &Base,
    history: &History,
    writer: NodeId,
    marker: &BucketMarker,
) -> Option<String> {
    let live = base.peers.get(&writer).and_then(|peer| peer.proof());
    let why = if !base.authority.is_archive(writer) {
        "it is not trusted as an archive".to_owned()
    } else if !marker.completeness.is_complete() || !marker.summary.coverage.is_complete() {
        "it could not confirm the whole history then".to_owned()
    } else if live.is_some_and(|proof| matches!(proof.completeness, Completeness::Outdated { .. }))
    {
        "it has fallen behind since".to_owned()
    } else if base.commits.is_unreadable() {
        "this node cannot read all of its entries".to_owned()
    } else if buckets::is_own_bucket_rolled_back(base, writer, marker.time) {
        "it was rolled back: this node has read a later upload".to_owned()
    } else if writer == base.me && history.is_recovering() {
        "other nodes may hold what it took later".to_owned()
    } else {
        let ahead = history.archives_ahead(base).pop()?;
        format!(
            "that is stale: {} has announced more entries",
            ahead.short()
        )
    };
    let time = reason::time(marker.time);
    Some(format!("its bucket has what it held at {time}, but {why}"))
}

fn problem(
    base: &Base,
    history: &History,
    writer: NodeId,
    bucket: &RemoteBucket,
) -> Option<String> {
    match &bucket.fault {
        Some(fault) => Some(reason::bucket_fault(fault)),
        None => objection(base, history, writer, &bucket.evidence.as_ref()?.1),
    }
}
