//! Reads buckets while no reachable archive confirms the history (`POL-40`).
//!
//! To the driver and to watchers, a read is a session with the bucket's writer. What its result is
//! worth is decided in `as_of`.
//!
//! `as_of` decides what a verified read proves. `own` checks this node's own bucket for a rollback.

pub(crate) mod as_of;
pub(crate) mod own;

use std::collections::BTreeMap;

use osier_core::{Instant, NodeId, SessionId, Timestamp};
use osier_policy::{Backoff, HEDGE_AFTER_START, Heard, SILENT_AFTER, TextSource};
use osier_session::{
    BucketEvidence, BucketFault, FailureReason, LastRead, Lsn, Mode, ReadEnd, ReadEvent, ReadGoal,
};
use osier_status::{DegradedReason, ProviderOutcome, SyncEvent};

use super::{Topic, ingest::Origin};
use crate::{
    context::Context,
    input::SessionKey,
    limit,
    output::{Output, ReadBucket},
    reason,
    routes::Side,
    schedule::TopicTimer,
    topic::peers::peer::SessionProgress,
};

/// One writer's bucket, as a source of history.
#[derive(Debug, Default)]
pub(super) struct RemoteBucket {
    /// One or two, tried in turn.
    urls: Vec<String>,
    failures: usize,
    pub(super) read: Option<Read>,
    pub(super) progress: SessionProgress,
    /// The checkpoint that came with the manifest being read.
    checkpoint: Option<Box<Heard>>,
    /// The last verified marker, and the read that verified it.
    pub(super) evidence: Option<(SessionId, BucketEvidence)>,
    /// Why the last read failed. It stands until a retry brings something new.
    pub(super) fault: Option<BucketFault>,
    /// The earliest time for the next read.
    pub(super) due: Instant,
    backoff: Backoff,
}

#[derive(Debug)]
pub(super) struct Read {
    key: SessionKey,
    /// The local entry count at its start.
    held: u64,
    is_stalled: bool,
    /// When progress was last reported.
    reported: Instant,
}

impl RemoteBucket {
    pub(super) fn url(&self) -> &str {
        &self.urls[self.failures % self.urls.len()]
    }

    /// Whether it has yet to give a result.
    pub(super) fn is_open(&self) -> bool {
        self.evidence.is_none() && self.fault.is_none()
    }
}

impl Topic {
    /// Applies the list of buckets in the ticket and the owner's records.
    pub(super) fn update_buckets(&mut self, cx: &mut Context<'_>) {
        let current = self.access.buckets(&self.ticket).into_iter();
        let mut named: BTreeMap<_, _> = current.map(|(writer, url)| (writer, vec![url])).collect();
        if !self.completeness.has_everything {
            // The records so far may be older than the ticket, with the later ones in its bucket.
            for (writer, url) in self.ticket.buckets() {
                let urls = named.entry(writer).or_default();
                urls.push(url.to_owned());
                urls.dedup();
            }
        }
        // A node that has never had the history cannot have uploaded it.
        let may_have_uploaded = self.completeness.has_everything || self.is_recovering();
        if let Some(url) = &self.own_bucket.url
            && may_have_uploaded
        {
            named.entry(cx.me).or_insert_with(|| vec![url.clone()]);
        }
        self.buckets
            .retain(|writer, bucket| bucket.read.is_some() || named.contains_key(writer));
        let due = cx.now.after(if self.held.summary.set.is_empty() {
            limit::BUCKET_COLD_START
        } else {
            HEDGE_AFTER_START
        });
        for (writer, urls) in named {
            let new = RemoteBucket {
                due,
                ..RemoteBucket::default()
            };
            self.buckets.entry(writer).or_insert(new).urls = urls;
        }
    }

    /// Starts the next read that is due, unless an archive can do the work.
    pub(super) fn read_buckets(&mut self, cx: &mut Context<'_>) {
        // One download at a time: the next bucket then has little left to send.
        let is_busy =
            |bucket: &RemoteBucket| bucket.read.as_ref().is_some_and(|read| !read.is_stalled);
        if self.buckets.is_empty()
            || self.is_light()
            || self.buckets.values().any(is_busy)
            || self.has_active_archive() && !self.own_bucket.is_ahead
        {
            return;
        }
        let idle = self
            .buckets
            .iter()
            .filter(|(writer, bucket)| bucket.read.is_none() && self.needs_bucket(**writer, cx.me));
        match idle.map(|(writer, bucket)| (bucket.due, *writer)).min() {
            Some((due, writer)) if due <= cx.now => self.start_read(writer, cx),
            Some((due, writer)) => cx.wake_at(TopicTimer::Bucket(writer), due),
            None => {}
        }
    }

    /// A node's own bucket has nothing for it, unless it has lost history.
    pub(super) fn needs_bucket(&self, writer: NodeId, me: NodeId) -> bool {
        writer != me || !self.lists_everything() || self.is_recovering() || self.own_bucket.is_ahead
    }

    fn has_active_archive(&self) -> bool {
        self.peers.iter().any(|(node, peer)| {
            let outcome = peer.reported_outcome();
            peer.is_reached()
                && outcome.is_open()
                && !outcome.is_crawling()
                && self.is_archive(*node)
        })
    }

    /// Cancels all reads. The next one skips the parts that were stored.
    pub(super) fn cancel_reads(&mut self, cx: &mut Context<'_>) {
        for writer in self.buckets_where(|_, bucket| bucket.read.is_some()) {
            self.end_read(writer, ProviderOutcome::Superseded, cx);
        }
    }

    /// Forgets all results, so that buckets are read afresh when they are next needed.
    pub(super) fn reset_buckets(&mut self, cx: &mut Context<'_>) {
        self.cancel_reads(cx);
        for bucket in self.buckets.values_mut() {
            bucket.evidence = None;
            bucket.fault = None;
            bucket.due = bucket.due.min(cx.now);
        }
    }

    fn start_read(&mut self, writer: NodeId, cx: &mut Context<'_>) {
        let key = cx.next_session(writer, Side::Bucket);
        let mut seen = self.bucket_times.get(&writer).copied();
        if writer == cx.me {
            // A node takes whatever its own bucket still has, also after a rollback.
            seen = Some(Timestamp::default());
        }
        let held = self.held.summary.set.count();
        let ticket = self.ticket.clone();
        let text_after = Lsn::new(self.ledger.text_asked(writer, TextSource::Bucket));
        let with_runs = self.needs_runs_of_bucket(writer, cx.me);
        let bucket = self.bucket_mut(writer);
        let verified = bucket
            .evidence
            .as_ref()
            .map(|(_, evidence)| Box::new(evidence.clone()));
        let last = seen.map(|time| LastRead { time, verified });
        bucket.read = Some(Read {
            key,
            held,
            is_stalled: false,
            reported: cx.now,
        });
        bucket.progress = SessionProgress::default();
        let url = bucket.url().to_owned();
        cx.wake_at(TopicTimer::Bucket(writer), cx.now.after(SILENT_AFTER));
        cx.push(Output::ReadBucket(ReadBucket {
            key,
            ticket,
            writer,
            url,
            goal: ReadGoal::Entries {
                last,
                text_after,
                with_runs,
            },
        }));
    }

    pub(super) fn on_read_event(
        &mut self,
        (writer, key): (NodeId, SessionKey),
        event: ReadEvent,
        cx: &mut Context<'_>,
    ) {
        if self.own_bucket.check == Some(key) {
            return self.on_check_event(event, cx);
        }
        // The runs precede the manifest, whose deadline is shorter.
        if !matches!(event, ReadEvent::Runs(_)) {
            cx.wake_at(
                TopicTimer::Bucket(writer),
                cx.now.after(limit::BUCKET_STALLED),
            );
        }
        match event {
            ReadEvent::Runs(lists) => self.on_bucket_runs(writer, lists, cx),
            ReadEvent::Announced { checkpoint, .. } => {
                let signed = checkpoint.filter(|signed| signed.claimed_signer() == writer);
                let heard = signed.clone().and_then(|signed| self.verify(signed, cx));
                self.bucket_mut(writer).checkpoint = heard.map(Box::new);
                if let Some(signed) = signed {
                    self.on_checkpoint(signed, cx);
                }
            }
            ReadEvent::Opened { time, .. } if time.is_far_ahead_of(cx.wall) => {
                let time = reason::time(time);
                let why = format!("it is dated {time}; check this node's clock and its writer's");
                self.read_failed(writer, BucketFault::Denied(why), cx);
            }
            ReadEvent::Opened { time, expected } => self.read_opened(writer, time, expected, cx),
            ReadEvent::Progress { received } => self.read_progress(writer, received, cx),
            ReadEvent::Ingest(ingest) => {
                let origin = Origin::Session((writer, key), ingest.batch, None);
                self.commit(ingest.entries, origin, cx);
            }
            // Commits are ordered. After this one, watchers have seen every entry that the evidence
            // covers, and a restart cannot forget the marker's time.
            ReadEvent::Ended(ReadEnd::Verified(evidence)) => {
                self.unsaved.insert(writer);
                self.commit(Vec::new(), Origin::BucketRead(key, evidence), cx);
            }
            ReadEvent::Ended(ReadEnd::Unchanged) => self.read_succeeded(writer, cx),
            ReadEvent::Ended(ReadEnd::Failed(fault)) => self.read_failed(writer, fault, cx),
        }
    }

    /// Whether a head of this node's own bucket is older than one that it has read. The node takes
    /// its entries, but it confirms nothing (`CMP-211`).
    fn is_own_bucket_rolled_back(&self, writer: NodeId, time: Timestamp, me: NodeId) -> bool {
        writer == me && self.bucket_times.get(&me).is_some_and(|seen| time < *seen)
    }

    fn read_opened(
        &mut self,
        writer: NodeId,
        time: Timestamp,
        expected: u64,
        cx: &mut Context<'_>,
    ) {
        let is_rolled_back = self.is_own_bucket_rolled_back(writer, time, cx.me);
        if !is_rolled_back && self.bucket_times.insert(writer, time) != Some(time) {
            self.save_peer(writer, cx);
            self.facts_changed |= self.bucket_mut(writer).fault.take().is_some();
        }
        let session = SessionId::from_bytes(cx.random_bytes());
        let progress = &mut self.bucket_mut(writer).progress;
        progress.session = Some(session);
        progress.expected = Some(expected);
        let mode = match expected {
            0 => Mode::Equal,
            _ if self.held.summary.set.is_empty() => Mode::Empty,
            _ => Mode::Heads,
        };
        self.emit(
            SyncEvent::SyncStarted {
                provider: writer,
                session,
                mode,
                resumed: false,
            },
            cx,
        );
    }

    fn read_progress(&mut self, writer: NodeId, received: u64, cx: &mut Context<'_>) {
        let Some(RemoteBucket {
            read: Some(read),
            progress,
            fault,
            ..
        }) = self.buckets.get_mut(&writer)
        else {
            return;
        };
        if std::mem::take(&mut read.is_stalled) || self.held.summary.set.count() > read.held {
            self.facts_changed |= fault.take().is_some();
        }
        progress.received = received;
        let expected = progress.expected;
        let is_due =
            cx.now.since(read.reported) >= limit::PROGRESS_EVERY || expected == Some(received);
        if is_due && let Some(session) = progress.session {
            read.reported = cx.now;
            self.emit(
                SyncEvent::Progress {
                    provider: writer,
                    session,
                    received,
                    expected,
                },
                cx,
            );
        }
    }

    /// Ends a verified read with the result of its final commit, unless it was cancelled meanwhile.
    pub(super) fn read_stored(
        &mut self,
        key: SessionKey,
        stored: Result<BucketEvidence, BucketFault>,
        cx: &mut Context<'_>,
    ) {
        let Some(route) = cx.routes.session(key) else {
            return;
        };
        match stored {
            Ok(evidence) => {
                self.cover_snapshot(route.peer, &evidence, cx.me);
                let bucket = self.bucket_mut(route.peer);
                bucket.evidence = bucket.progress.session.zip(Some(evidence));
                self.read_succeeded(route.peer, cx);
                // A bucket that was withdrawn during the read has gone with its end.
                if self.needs_runs_of_bucket(route.peer, cx.me)
                    && let Some(bucket) = self.buckets.get_mut(&route.peer)
                {
                    bucket.due = cx.now;
                }
            }
            Err(fault) => self.read_failed(route.peer, fault, cx),
        }
    }

    /// Records in the ledger that a bucket's whole snapshot is held, with all of its text
    /// (`POL-224`).
    fn cover_snapshot(&mut self, writer: NodeId, snapshot: &BucketEvidence, me: NodeId) {
        if writer == me {
            self.own_bucket.is_ahead = false;
        } else if !self.is_archive(writer) {
            return;
        }
        let asked_upto = self.held.missing_text.last.get();
        self.ledger
            .set_text_asked(writer, TextSource::Bucket, asked_upto);
        let Some(heard) = self.bucket_mut(writer).checkpoint.take() else {
            return;
        };
        // The checkpoint is an object of its own, and may be from a later upload than the head.
        let checkpoint = &heard.checkpoint;
        let held = snapshot.summary.set;
        let is_included = checkpoint.set == held
            || checkpoint.time <= snapshot.time && checkpoint.set.count() <= held.count();
        let is_own_store = writer == me && checkpoint.store == self.ledger.store();
        if is_included && !is_own_store && (writer != me || self.ledger.has_signed(me)) {
            self.cover(&heard);
        }
    }

    /// Called when a read is due, or has made no progress in time.
    pub(super) fn bucket_due(&mut self, writer: NodeId, cx: &mut Context<'_>) {
        self.facts_changed = true;
        let Some(read) = self
            .buckets
            .get_mut(&writer)
            .and_then(|bucket| bucket.read.as_mut())
        else {
            return;
        };
        cx.wake_at(
            TopicTimer::Bucket(writer),
            cx.now.after(limit::BUCKET_STALLED),
        );
        if self.batches.values().any(|batch| batch.is_of(read.key)) {
            let cause = "writes cannot keep up with the download from the bucket".to_owned();
            self.report_degraded(writer, None, DegradedReason::LocalDisk { cause }, cx);
        } else if std::mem::replace(&mut read.is_stalled, true) {
            self.read_failed(writer, BucketFault::Stalled, cx);
        } else {
            self.report_fault(writer, BucketFault::Stalled, cx);
        }
    }

    fn read_succeeded(&mut self, writer: NodeId, cx: &mut Context<'_>) {
        let bucket = self.bucket_mut(writer);
        bucket.fault = None;
        bucket.due = cx.now.after(limit::BUCKET_POLL);
        bucket.backoff = Backoff::default();
        self.end_read(writer, ProviderOutcome::Drained, cx);
    }

    fn read_failed(&mut self, writer: NodeId, fault: BucketFault, cx: &mut Context<'_>) {
        let bucket = self.bucket_mut(writer);
        bucket.failures += 1;
        bucket.due = bucket.backoff.failed(cx.now, None, cx.random_u64());
        self.report_fault(writer, fault, cx);
        self.end_read(writer, ProviderOutcome::Cut, cx);
    }

    fn report_fault(&mut self, writer: NodeId, fault: BucketFault, cx: &mut Context<'_>) {
        let bucket = self.bucket_mut(writer);
        let session = bucket.progress.session;
        let reason = reason::bucket_fault(&fault);
        if session.is_some() {
            // There is a newer snapshot, whose entries we are known to lack.
            bucket.evidence = None;
        }
        if bucket.fault.replace(fault).is_none() {
            self.report_degraded(writer, session, DegradedReason::Failed { reason }, cx);
        }
    }

    fn end_read(&mut self, writer: NodeId, outcome: ProviderOutcome, cx: &mut Context<'_>) {
        let bucket = self.bucket_mut(writer);
        let Read { key, .. } = bucket.read.take().expect("only an open read ends");
        cx.routes.forget_session(key);
        cx.cancel(TopicTimer::Bucket(writer));
        let reason = FailureReason::Cancelled;
        cx.push(Output::CancelSession { key, reason });
        if let Some(session) = bucket.progress.session {
            let outcome = outcome.into();
            self.emit(
                SyncEvent::SyncEnded {
                    provider: writer,
                    session,
                    outcome,
                },
                cx,
            );
        }
        self.update_buckets(cx);
        self.facts_changed = true;
    }

    pub(super) fn buckets_where(
        &self,
        matches: impl Fn(NodeId, &RemoteBucket) -> bool,
    ) -> Vec<NodeId> {
        let matching = self
            .buckets
            .iter()
            .filter(|(id, bucket)| matches(**id, bucket));
        matching.map(|(id, _)| *id).collect()
    }

    fn bucket_mut(&mut self, writer: NodeId) -> &mut RemoteBucket {
        self.buckets
            .get_mut(&writer)
            .expect("a bucket outlives its read")
    }
}
