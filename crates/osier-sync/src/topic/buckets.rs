//! Reads buckets while no reachable archive confirms the history (`POL-40`).
//!
//! It owns each writer's bucket, with its read and that read's result. A bucket outlives its read. To the driver and to
//! watchers, a read is a session with the bucket's writer.

pub(super) mod as_of;

use std::collections::BTreeMap;

use osier_core::{Instant, NodeId, RunList, SessionId, Signed, Timestamp};
use osier_policy::{Backoff, Doubt, HEDGE_AFTER_START, Heard, SILENT_AFTER, TextSource};
use osier_session::{BucketEvidence, BucketFault, LastRead, Lsn, Mode, ReadGoal};
use osier_status::{ProviderOutcome, SyncEvent};

use crate::{
    context::Context,
    input::SessionKey,
    limit,
    output::{Output, ReadBucket},
    routes::Side,
    schedule::TopicTimer,
    topic::{
        base::{Base, NamedBuckets},
        history::History,
        peers::peer::SessionProgress,
    },
};

#[derive(Debug, Default)]
pub(crate) struct Buckets {
    by_writer: BTreeMap<NodeId, RemoteBucket>,
}

/// One writer's bucket, as a source of history.
#[derive(Debug, Default)]
pub(crate) struct RemoteBucket {
    /// One or two, tried in turn.
    urls: Vec<String>,
    failures: usize,
    read: Option<Read>,
    progress: SessionProgress,
    /// The checkpoint that came with the manifest being read.
    checkpoint: Option<Box<Heard>>,
    /// The last verified marker, and the read that verified it.
    evidence: Option<(SessionId, BucketEvidence)>,
    /// Why the last read failed. It stands until a retry brings something new.
    fault: Option<BucketFault>,
    /// The earliest time for the next read.
    due: Instant,
    backoff: Backoff,
}

#[derive(Debug)]
struct Read {
    key: SessionKey,
    /// The local entry count at its start.
    held: u64,
    is_stalled: bool,
    /// When progress was last reported.
    reported: Instant,
}

/// Why a read has made no progress in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stall {
    OfDisk,
    First,
    Repeated,
}

impl RemoteBucket {
    fn url(&self) -> &str {
        &self.urls[self.failures % self.urls.len()]
    }

    /// Whether it has yet to give a result.
    pub(super) fn is_open(&self) -> bool {
        self.evidence.is_none() && self.fault.is_none()
    }

    pub(super) const fn fault(&self) -> Option<&BucketFault> {
        self.fault.as_ref()
    }

    pub(super) const fn progress(&self) -> SessionProgress {
        self.progress
    }
}

impl Buckets {
    /// Applies the list of buckets in the ticket and the owner's records.
    pub(super) fn update(&mut self, base: &mut Base, history: &History, cx: &mut Context<'_>) {
        let current = base.authority.records().buckets(base.ticket()).into_iter();
        let mut named: BTreeMap<_, _> = current.map(|(writer, url)| (writer, vec![url])).collect();
        if !history.completeness().has_everything {
            // The records so far may be older than the ticket, with the later ones in its bucket.
            for (writer, url) in base.ticket().buckets() {
                let urls = named.entry(writer).or_default();
                urls.push(url.to_owned());
                urls.dedup();
            }
        }
        // A node that has never had the history cannot have uploaded it.
        let may_have_uploaded = history.completeness().has_everything || history.is_recovering();
        if let Some(url) = history.own_bucket().url()
            && may_have_uploaded
        {
            named.entry(cx.me).or_insert_with(|| vec![url.clone()]);
        }
        self.by_writer
            .retain(|writer, bucket| bucket.read.is_some() || named.contains_key(writer));
        let due = cx.now.after(if base.commits.held().summary.set.is_empty() {
            limit::BUCKET_COLD_START
        } else {
            HEDGE_AFTER_START
        });
        for (writer, urls) in named {
            let new = RemoteBucket {
                due,
                ..RemoteBucket::default()
            };
            self.by_writer.entry(writer).or_insert(new).urls = urls;
        }
        base.set_named_buckets(if self.by_writer.contains_key(&cx.me) {
            NamedBuckets::Own
        } else if self.by_writer.is_empty() {
            NamedBuckets::None
        } else {
            NamedBuckets::OnlyOthers
        });
    }

    /// Starts the next read that is due, unless an archive can do the work.
    pub(super) fn read_next(&mut self, base: &Base, history: &History, cx: &mut Context<'_>) {
        // One download at a time: the next bucket then has little left to send.
        let is_busy =
            |bucket: &RemoteBucket| bucket.read.as_ref().is_some_and(|read| !read.is_stalled);
        if self.by_writer.is_empty()
            || !base.mode.compares()
            || self.by_writer.values().any(is_busy)
            || has_active_archive(base) && !history.own_bucket().is_ahead()
        {
            return;
        }
        let idle = self.by_writer.iter().filter(|(writer, bucket)| {
            bucket.read.is_none() && history.needs_bucket(base, **writer)
        });
        match idle.map(|(writer, bucket)| (bucket.due, *writer)).min() {
            Some((due, writer)) if due <= cx.now => self.start_read(base, history, writer, cx),
            Some((due, writer)) => cx.wake_at(TopicTimer::Bucket(writer), due),
            None => {}
        }
    }

    /// Cancels all reads. The next one skips the parts that were stored.
    pub(super) fn cancel_reads(
        &mut self,
        base: &mut Base,
        history: &History,
        cx: &mut Context<'_>,
    ) {
        for writer in self.matching(|_, bucket| bucket.read.is_some()) {
            self.end_read(base, history, writer, ProviderOutcome::Superseded, cx);
        }
    }

    /// Forgets all results, so that buckets are read afresh when they are next needed.
    pub(super) fn reset(&mut self, base: &mut Base, history: &History, cx: &mut Context<'_>) {
        self.cancel_reads(base, history, cx);
        for bucket in self.by_writer.values_mut() {
            bucket.evidence = None;
            bucket.fault = None;
            bucket.due = bucket.due.min(cx.now);
        }
    }

    fn start_read(&mut self, base: &Base, history: &History, writer: NodeId, cx: &mut Context<'_>) {
        let key = cx.next_session(writer, Side::Bucket);
        let mut seen = base.peers.bucket_time(writer);
        if writer == cx.me {
            // A node takes whatever its own bucket still has, also after a rollback.
            seen = Some(Timestamp::default());
        }
        let held = base.commits.entries();
        let ticket = base.ticket().clone();
        let text_after = Lsn::new(history.ledger().text_asked(writer, TextSource::Bucket));
        let with_runs = self.needs_runs(base, history, writer);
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

    pub(super) fn read_opened(
        &mut self,
        base: &mut Base,
        history: &mut History,
        writer: NodeId,
        time: Timestamp,
        expected: u64,
        cx: &mut Context<'_>,
    ) {
        let is_rolled_back = is_own_bucket_rolled_back(base, writer, time);
        if !is_rolled_back && base.peers.set_bucket_time(writer, time) {
            history.save_peer(base, writer, cx);
            if self.bucket_mut(writer).fault.take().is_some() {
                base.facts_changed.set();
            }
        }
        let session = SessionId::from_bytes(cx.random_bytes());
        let progress = &mut self.bucket_mut(writer).progress;
        progress.session = Some(session);
        progress.expected = Some(expected);
        let mode = match expected {
            0 => Mode::Equal,
            _ if base.commits.held().summary.set.is_empty() => Mode::Empty,
            _ => Mode::Heads,
        };
        base.emit(
            SyncEvent::SyncStarted {
                provider: writer,
                session,
                mode,
                resumed: false,
            },
            cx,
        );
    }

    pub(super) fn read_progress(
        &mut self,
        base: &mut Base,
        writer: NodeId,
        received: u64,
        cx: &mut Context<'_>,
    ) {
        let Some(RemoteBucket {
            read: Some(read),
            progress,
            fault,
            ..
        }) = self.by_writer.get_mut(&writer)
        else {
            return;
        };
        if (std::mem::take(&mut read.is_stalled) || base.commits.entries() > read.held)
            && fault.take().is_some()
        {
            base.facts_changed.set();
        }
        progress.received = received;
        let expected = progress.expected;
        let is_due =
            cx.now.since(read.reported) >= limit::PROGRESS_EVERY || expected == Some(received);
        if is_due && let Some(session) = progress.session {
            read.reported = cx.now;
            base.emit(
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

    /// Records in the ledger that a bucket's whole snapshot is held, with all of its text
    /// (`POL-224`).
    fn cover_snapshot(
        &mut self,
        base: &mut Base,
        history: &mut History,
        writer: NodeId,
        snapshot: &BucketEvidence,
    ) {
        if writer == base.me {
            history.note_own_bucket_read();
        } else if !base.authority.is_archive(writer) {
            return;
        }
        history.note_text_read(base, writer);
        let Some(heard) = self.bucket_mut(writer).checkpoint.take() else {
            return;
        };
        // The checkpoint is an object of its own, and may be from a later upload than the head.
        let checkpoint = &heard.checkpoint;
        let held = snapshot.summary.set;
        let is_included = checkpoint.set == held
            || checkpoint.time <= snapshot.time && checkpoint.set.count() <= held.count();
        let is_own_store = writer == base.me && checkpoint.store == history.ledger().store();
        if is_included
            && !is_own_store
            && (writer != base.me || history.ledger().has_signed(base.me))
        {
            history.cover(base, &heard);
        }
    }

    pub(super) fn read_succeeded(
        &mut self,
        base: &mut Base,
        history: &History,
        writer: NodeId,
        cx: &mut Context<'_>,
    ) {
        let bucket = self.bucket_mut(writer);
        bucket.fault = None;
        bucket.due = cx.now.after(limit::BUCKET_POLL);
        bucket.backoff = Backoff::default();
        self.end_read(base, history, writer, ProviderOutcome::Drained, cx);
    }

    pub(super) fn end_read(
        &mut self,
        base: &mut Base,
        history: &History,
        writer: NodeId,
        outcome: ProviderOutcome,
        cx: &mut Context<'_>,
    ) {
        let bucket = self.bucket_mut(writer);
        let Read { key, .. } = bucket.read.take().expect("only an open read ends");
        cx.cancel(TopicTimer::Bucket(writer));
        cx.abandon_session(key);
        if let Some(session) = bucket.progress.session {
            let outcome = outcome.into();
            base.emit(
                SyncEvent::SyncEnded {
                    provider: writer,
                    session,
                    outcome,
                },
                cx,
            );
        }
        self.update(base, history, cx);
        base.facts_changed.set();
    }

    pub(super) fn matching(&self, matches: impl Fn(NodeId, &RemoteBucket) -> bool) -> Vec<NodeId> {
        let matching = self
            .by_writer
            .iter()
            .filter(|(id, bucket)| matches(**id, bucket));
        matching.map(|(id, _)| *id).collect()
    }

    fn bucket_mut(&mut self, writer: NodeId) -> &mut RemoteBucket {
        self.by_writer
            .get_mut(&writer)
            .expect("a bucket outlives its read")
    }

    /// Whether a writer's bucket was read, and said that it had the whole history.
    pub(super) fn has_complete_bucket(&self, writer: NodeId) -> bool {
        let evidence = self
            .by_writer
            .get(&writer)
            .and_then(|bucket| bucket.evidence.as_ref());
        evidence.is_some_and(|(_, evidence)| evidence.includes_complete_snapshot())
    }

    pub(super) fn check_own_bucket(
        &self,
        base: &Base,
        history: &mut History,
        cx: &mut Context<'_>,
    ) {
        let Some(bucket) = self.by_writer.get(&cx.me) else {
            return;
        };
        if history.needs_bucket(base, cx.me) {
            return;
        }
        let key = cx.next_session(cx.me, Side::Bucket);
        history.begin_own_check(key);
        cx.wake_at(TopicTimer::OwnBucket, cx.now.after(SILENT_AFTER));
        cx.push(Output::ReadBucket(ReadBucket {
            key,
            ticket: base.ticket().clone(),
            writer: cx.me,
            url: bucket.url().to_owned(),
            goal: ReadGoal::Manifest,
        }));
    }

    pub(super) fn on_bucket_ahead(
        &mut self,
        base: &mut Base,
        history: &mut History,
        url: String,
        cx: &mut Context<'_>,
    ) {
        if history.note_bucket_ahead(url) {
            self.update(base, history, cx);
            self.reset(base, history, cx);
            base.facts_changed.set();
        }
    }

    /// Whether the bucket has nothing more for this node, or there is none.
    pub(super) fn has_read_own_bucket(&self, base: &Base) -> bool {
        // The owner names a bucket only after an upload, so that one is not empty but unreachable.
        let is_in_ticket = base.ticket().buckets().any(|(writer, _)| writer == base.me);
        let was_written = !is_in_ticket
            && base
                .authority
                .records()
                .buckets(base.ticket())
                .contains_key(&base.me);
        self.by_writer.get(&base.me).is_none_or(|bucket| {
            let was_never_written = matches!(bucket.fault, Some(BucketFault::Missing(_)))
                && !was_written
                && bucket.progress.session.is_none();
            bucket.evidence.is_some() || was_never_written
        })
    }

    /// Whether the next read of a bucket should fetch its runs. A member that joins does without.
    fn needs_runs(&self, base: &Base, history: &History, writer: NodeId) -> bool {
        let bucket = self.by_writer.get(&writer);
        if bucket.is_some_and(|bucket| bucket.evidence.is_some()) {
            return base.commits.is_whole()
                && matches!(history.ledger().doubt(writer), Some(Doubt::Unlisted(_)));
        }
        let was_cut_off = history.completeness().has_everything && history.ledger().has_uncovered();
        base.keeps_all_runs() || was_cut_off
    }

    pub(super) fn get(&self, writer: NodeId) -> Option<&RemoteBucket> {
        self.by_writer.get(&writer)
    }

    /// Keeps the checkpoint that came with the manifest being read.
    pub(super) fn set_checkpoint(&mut self, writer: NodeId, heard: Option<Heard>) {
        self.bucket_mut(writer).checkpoint = heard.map(Box::new);
    }

    /// Ends a read whose entries are all durable.
    pub(super) fn read_verified(
        &mut self,
        base: &mut Base,
        history: &mut History,
        writer: NodeId,
        evidence: BucketEvidence,
        cx: &mut Context<'_>,
    ) {
        self.cover_snapshot(base, history, writer, &evidence);
        let bucket = self.bucket_mut(writer);
        bucket.evidence = bucket.progress.session.zip(Some(evidence));
        self.read_succeeded(base, history, writer, cx);
        // A bucket that was withdrawn during the read has gone with its end.
        if self.needs_runs(base, history, writer)
            && let Some(bucket) = self.by_writer.get_mut(&writer)
        {
            bucket.due = cx.now;
        }
    }

    /// Handles the deadline of a read. Returns `None` if none is running.
    pub(super) fn note_stall(
        &mut self,
        base: &Base,
        writer: NodeId,
        cx: &mut Context<'_>,
    ) -> Option<Stall> {
        let read = self.by_writer.get_mut(&writer)?.read.as_mut()?;
        cx.wake_at(
            TopicTimer::Bucket(writer),
            cx.now.after(limit::BUCKET_STALLED),
        );
        Some(if base.commits.is_storing_for(read.key) {
            Stall::OfDisk
        } else if std::mem::replace(&mut read.is_stalled, true) {
            Stall::Repeated
        } else {
            Stall::First
        })
    }

    pub(super) fn count_failure(&mut self, writer: NodeId, cx: &mut Context<'_>) {
        let bucket = self.bucket_mut(writer);
        bucket.failures += 1;
        bucket.due = bucket.backoff.failed(cx.now, None, cx.random_u64());
    }

    /// Returns whether the bucket had no fault before.
    pub(super) fn note_fault(&mut self, writer: NodeId, fault: BucketFault) -> bool {
        let bucket = self.bucket_mut(writer);
        if bucket.progress.session.is_some() {
            // There is a newer snapshot, whose entries we are known to lack.
            bucket.evidence = None;
        }
        bucket.fault.replace(fault).is_none()
    }

    pub(super) fn assert_invariants(&self, cx: &Context<'_>) {
        for bucket in self.by_writer.values() {
            assert!(!bucket.urls.is_empty(), "a bucket has a URL");
            if let Some(read) = &bucket.read {
                assert!(cx.is_routed(read.key, Side::Bucket), "a read can end");
            }
        }
    }
}

fn has_active_archive(base: &Base) -> bool {
    // Such a node asks no archive, and the verdict would wait for a read that never begins.
    if base.authority.is_superseded() {
        return false;
    }
    base.peers.iter().any(|(node, peer)| {
        let outcome = peer.reported_outcome();
        peer.is_reached()
            && outcome.is_open()
            && !outcome.is_crawling()
            && base.authority.is_archive(*node)
    })
}

/// Whether a head of this node's own bucket is older than one that it has read. The node takes
/// its entries, but it confirms nothing (`CMP-211`).
fn is_own_bucket_rolled_back(base: &Base, writer: NodeId, time: Timestamp) -> bool {
    writer == base.me
        && base
            .peers
            .bucket_time(base.me)
            .is_some_and(|seen| time < seen)
}

/// Lists that do not verify are left out, like a damaged checkpoint.
pub(super) fn on_bucket_runs(
    base: &mut Base,
    history: &mut History,
    writer: NodeId,
    lists: Vec<Signed<RunList>>,
    cx: &mut Context<'_>,
) {
    if writer != cx.me && !base.authority.is_archive(writer) {
        return;
    }
    let mut point = None;
    let mut rows = Vec::new();
    for signed in lists {
        if let Ok(list) = signed.verify(cx.keys)
            && list.signer() == writer
            && list.topic == base.id()
            && list.point.run.node == writer
            && *point.get_or_insert(list.point) == list.point
        {
            rows.extend(list.into_inner().rows);
        }
    }
    if let Some(point) = point {
        history.learn_runs_of_bucket(base, point, rows);
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, OWNER, at};

    #[test]
    fn an_own_bucket_is_read_only_once_it_is_ahead() {
        let mut fixture = Fixture::new(OWNER, Writing::Open);
        fixture.setup.own_bucket = Some("file:///b".to_owned());
        let (mut base, mut completion) = fixture.parts();
        let (buckets, history) = (&mut completion.buckets, &mut completion.history);
        buckets.update(&mut base, history, &mut fixture.cx());
        fixture.now.at = at(99);
        buckets.read_next(&base, history, &mut fixture.cx());
        assert!(fixture.take_outputs().is_empty());
        buckets.on_bucket_ahead(
            &mut base,
            history,
            "file:///b".to_owned(),
            &mut fixture.cx(),
        );
        buckets.read_next(&base, history, &mut fixture.cx());
        assert_matches!(fixture.take_outputs()[..], [Output::ReadBucket(_)]);
    }
}
