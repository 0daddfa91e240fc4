//! What the events of a bucket's read mean for the verdict and for watchers.

use osier_core::{Checkpoint, NodeId, Signed, Writing};
use osier_session::{BucketEvidence, BucketFault, ReadEnd, ReadEvent};
use osier_status::{DegradedReason, ProviderOutcome};

use crate::{
    context::Context,
    input::SessionKey,
    limit, reason,
    schedule::TopicTimer,
    topic::{
        base::Base,
        buckets,
        buckets::Stall,
        commits::Origin,
        completion::{Completion, checkpoint},
    },
};

impl Completion {
    pub(crate) fn on_read_event(
        &mut self,
        base: &mut Base,
        (writer, key): (NodeId, SessionKey),
        event: ReadEvent,
        cx: &mut Context<'_>,
    ) {
        if self.history.own_bucket().check() == Some(key) {
            return self.on_check_event(base, event, cx);
        }
        // The runs precede the manifest, whose deadline is shorter.
        if !matches!(event, ReadEvent::Runs(_)) {
            cx.wake_at(
                TopicTimer::Bucket(writer),
                cx.now.after(limit::BUCKET_STALLED),
            );
        }
        match event {
            ReadEvent::Runs(lists) => {
                buckets::on_bucket_runs(base, &mut self.history, writer, lists, cx);
            }
            ReadEvent::Announced { checkpoint, .. } => {
                let signed = checkpoint.filter(|signed| signed.claimed_signer() == writer);
                let heard = signed
                    .clone()
                    .and_then(|signed| checkpoint::verify(base, signed, cx));
                let restated = heard
                    .as_ref()
                    .and_then(|heard| self.history.checkpoint_of_upload(heard, cx));
                self.buckets.set_checkpoint(writer, heard);
                if let Some(signed) = signed {
                    self.on_checkpoint(base, signed, cx);
                }
                if let Some(restated) = restated {
                    self.on_own_checkpoint(base, &restated, cx);
                }
            }
            ReadEvent::Opened { time, .. } if time.is_far_ahead_of(cx.wall) => {
                let time = reason::time(time);
                let why = format!("it is dated {time}; check this node's clock and its writer's");
                self.read_failed(base, writer, BucketFault::Denied(why), cx);
            }
            ReadEvent::Opened { time, expected } => {
                self.buckets
                    .read_opened(base, &mut self.history, writer, time, expected, cx);
            }
            ReadEvent::Progress { received } => {
                self.buckets.read_progress(base, writer, received, cx);
            }
            ReadEvent::Ingest(ingest) => {
                let origin = Origin::Session((writer, key), ingest.batch, None);
                self.history.commit(base, ingest.entries, origin, cx);
            }
            // Commits are ordered. After this one, watchers have seen every entry that the evidence
            // covers, and a restart cannot forget the marker's time.
            ReadEvent::Ended(ReadEnd::Verified(evidence)) => {
                base.peers.mark_unsaved(writer);
                self.history
                    .commit(base, Vec::new(), Origin::BucketRead(key, evidence), cx);
            }
            ReadEvent::Ended(ReadEnd::Unchanged) => {
                self.buckets.read_succeeded(base, &self.history, writer, cx);
            }
            ReadEvent::Ended(ReadEnd::Failed(fault)) => self.read_failed(base, writer, fault, cx),
        }
    }

    /// Ends a verified read with the result of its final commit, unless it was cancelled meanwhile.
    pub(crate) fn read_stored(
        &mut self,
        base: &mut Base,
        key: SessionKey,
        stored: Result<BucketEvidence, BucketFault>,
        cx: &mut Context<'_>,
    ) {
        let Some(route) = cx.routes.session(key) else {
            return;
        };
        match stored {
            Ok(evidence) => {
                self.buckets
                    .read_verified(base, &mut self.history, route.peer, evidence, cx);
            }
            Err(fault) => self.read_failed(base, route.peer, fault, cx),
        }
    }

    /// Called when a read is due, or has made no progress in time.
    pub(crate) fn bucket_due(&mut self, base: &mut Base, writer: NodeId, cx: &mut Context<'_>) {
        base.facts_changed.set();
        match self.buckets.note_stall(base, writer, cx) {
            None => {}
            Some(Stall::OfDisk) => {
                let cause = "writes cannot keep up with the download from the bucket".to_owned();
                self.report_degraded(base, writer, None, DegradedReason::LocalDisk { cause }, cx);
            }
            Some(Stall::First) => self.report_fault(base, writer, BucketFault::Stalled, cx),
            Some(Stall::Repeated) => self.read_failed(base, writer, BucketFault::Stalled, cx),
        }
    }

    fn read_failed(
        &mut self,
        base: &mut Base,
        writer: NodeId,
        fault: BucketFault,
        cx: &mut Context<'_>,
    ) {
        self.buckets.count_failure(writer, cx);
        self.report_fault(base, writer, fault, cx);
        self.buckets
            .end_read(base, &self.history, writer, ProviderOutcome::Cut, cx);
    }

    fn report_fault(
        &mut self,
        base: &Base,
        writer: NodeId,
        fault: BucketFault,
        cx: &mut Context<'_>,
    ) {
        let session = self
            .buckets
            .get(writer)
            .and_then(|bucket| bucket.progress().session);
        let reason = reason::bucket_fault(&fault);
        if self.buckets.note_fault(writer, fault) {
            self.report_degraded(base, writer, session, DegradedReason::Failed { reason }, cx);
        }
    }

    /// A bucket that cannot be read shows nothing. The next upload reports why.
    fn on_check_event(&mut self, base: &mut Base, event: ReadEvent, cx: &mut Context<'_>) {
        self.history.end_own_check(base, cx);
        if let ReadEvent::Announced {
            entries,
            checkpoint,
        } = event
        {
            self.on_own_manifest(base, entries, checkpoint, cx);
        }
    }

    fn on_own_manifest(
        &mut self,
        base: &mut Base,
        entries: u64,
        checkpoint: Option<Signed<Checkpoint>>,
        cx: &mut Context<'_>,
    ) {
        if let Some(signed) = checkpoint {
            self.on_checkpoint(base, signed, cx);
        }
        // An older release wrote no checkpoint. Only a revocation makes a history shorter.
        let has_more = entries > base.commits.entries();
        if has_more && base.ticket().writing() == Writing::Open && !self.history.is_recovering() {
            self.renew_store(base, cx);
        }
    }
}
