//! A node's own bucket shows whether the node was rolled back (`STO-212`).
//!
//! A complete node looks at the manifest when it starts. It reads the entries only if it has lost
//! some, or if an upload finds that the bucket has more.

use osier_core::{Checkpoint, NodeId, Signed, Writing};
use osier_policy::SILENT_AFTER;
use osier_session::{BucketFault, FailureReason, ReadEvent, ReadGoal};

use crate::{
    context::Context,
    input::SessionKey,
    output::{Output, ReadBucket},
    routes::Side,
    schedule::TopicTimer,
    topic::Topic,
};

#[derive(Debug, Default)]
pub(crate) struct OwnBucket {
    /// Where the node uploads to, even if the owner has not named that place.
    pub(crate) url: Option<String>,
    /// The look at the manifest, until it has a result or times out.
    pub(crate) check: Option<SessionKey>,
    /// Whether the bucket is known to have something that this node lacks.
    pub(crate) is_ahead: bool,
    /// Whether a person has decided to go on without that.
    is_given_up: bool,
}

impl OwnBucket {
    pub(crate) fn new(url: Option<String>) -> Self {
        Self {
            url,
            ..Self::default()
        }
    }

    pub(crate) const fn is_in_doubt(&self) -> bool {
        self.check.is_some() || self.is_ahead
    }

    pub(crate) const fn give_up(&mut self) {
        self.is_given_up |= self.is_ahead;
        self.is_ahead = false;
    }
}

impl Topic {
    pub(crate) fn check_own_bucket(&mut self, cx: &mut Context<'_>) {
        let Some(bucket) = self.buckets.get(&cx.me) else {
            return;
        };
        if self.needs_bucket(cx.me, cx.me) {
            return;
        }
        let key = cx.next_session(cx.me, Side::Bucket);
        self.own_bucket.check = Some(key);
        cx.wake_at(TopicTimer::OwnBucket, cx.now.after(SILENT_AFTER));
        cx.push(Output::ReadBucket(ReadBucket {
            key,
            ticket: self.ticket.clone(),
            writer: cx.me,
            url: bucket.url().to_owned(),
            goal: ReadGoal::Manifest,
        }));
    }

    /// A bucket that cannot be read shows nothing. The next upload reports why.
    pub(crate) fn on_check_event(&mut self, event: ReadEvent, cx: &mut Context<'_>) {
        self.end_own_check(cx);
        if let ReadEvent::Announced {
            entries,
            checkpoint,
        } = event
        {
            self.on_own_manifest(entries, checkpoint, cx);
        }
    }

    fn on_own_manifest(
        &mut self,
        entries: u64,
        checkpoint: Option<Signed<Checkpoint>>,
        cx: &mut Context<'_>,
    ) {
        if let Some(signed) = checkpoint {
            self.on_checkpoint(signed, cx);
        }
        // An older release wrote no checkpoint. Only a revocation makes a history shorter.
        let has_more = entries > self.held.summary.set.count();
        if has_more && self.ticket.writing() == Writing::Open && !self.is_recovering() {
            self.renew_store(cx);
        }
    }

    pub(crate) fn end_own_check(&mut self, cx: &mut Context<'_>) {
        let Some(key) = self.own_bucket.check.take() else {
            return;
        };
        cx.routes.forget_session(key);
        cx.cancel(TopicTimer::OwnBucket);
        let reason = FailureReason::Cancelled;
        cx.push(Output::CancelSession { key, reason });
        self.facts_changed = true;
    }

    /// Handles an upload that would have removed entries or text from the bucket at `url`.
    pub(crate) fn on_bucket_ahead(&mut self, url: String, cx: &mut Context<'_>) {
        if self.own_bucket.is_ahead || self.own_bucket.is_given_up || self.is_recovering() {
            return;
        }
        self.own_bucket.url = Some(url);
        self.update_buckets(cx);
        self.reset_buckets(cx);
        self.own_bucket.is_ahead = true;
        self.facts_changed = true;
    }

    /// Whether the bucket has nothing more for this node, or there is none.
    pub(crate) fn has_read_own_bucket(&self, me: NodeId) -> bool {
        // The owner names a bucket only after an upload, so that one is not empty but unreachable.
        let is_in_ticket = self.ticket.buckets().any(|(writer, _)| writer == me);
        let was_written = !is_in_ticket && self.access.buckets(&self.ticket).contains_key(&me);
        self.buckets.get(&me).is_none_or(|bucket| {
            let was_never_written = matches!(bucket.fault, Some(BucketFault::Missing(_)))
                && !was_written
                && bucket.progress.session.is_none();
            bucket.evidence.is_some() || was_never_written
        })
    }
}
