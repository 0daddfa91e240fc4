//! The disk thread merges queued commits into store transactions. Long maintenance jobs run in
//! steps, one after each transaction and continuously while idle. The writes themselves are in
//! `store_writer`.
//!
//! The driver never blocks on this thread. The queue's limit is soft: while it is exceeded, the
//! driver stops reading from peers.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use osier_core::{Forks, TopicId};
use osier_sync::{Commit, DiskError, Input, PruneReport, TopicReport};
use osier_task::{Condvar, Instant, Thread};
use parking_lot::Mutex;
use tokio::sync::mpsc;

use crate::{
    error::NodeError,
    limit::{
        BACKLOG_LULL, COMMIT_BYTES_WAITING_MAX, COMMITS_WAITING_MAX, DISK_CHECK_INTERVAL,
        MERGE_BYTES_MAX, MERGE_ENTRIES_MAX,
    },
    log_throttle::LogThrottle,
    metric::SharedCounters,
};

type CommitOutcome = Result<Vec<TopicReport>, DiskError>;

/// The disk thread's view of the store, which tests replace.
pub(crate) trait CommitWriter: Send + 'static {
    /// Writes all commits atomically, in order, and returns the reports of each.
    fn write(&mut self, commits: &[Commit]) -> Result<Vec<Vec<TopicReport>>, DiskError>;

    /// Takes the next topic whose set of forked authors has changed.
    fn changed_forks(&mut self) -> Option<(TopicId, Forks)> {
        None
    }

    /// Takes the limit for all caches, if it has fallen (`LGT-15`).
    fn lowered_cache_limit(&mut self) -> Option<u64> {
        None
    }

    /// Whether deferred commits (`STO-24`) or a flush of the write-ahead log (`STO-26`) are due at
    /// the next lull.
    fn has_upkeep(&self) -> bool {
        false
    }

    fn do_upkeep(&mut self) {}

    fn needs_maintenance(&self) -> bool {
        false
    }

    /// Runs one maintenance step. Returns a report if it pruned a topic.
    fn maintain(&mut self) -> Option<PruneReport> {
        None
    }

    /// The cause of a permanent failure, if there has been one.
    fn failure(&self) -> Option<String> {
        None
    }
}

/// Resolves to the cause if the disk failed.
pub(crate) type DiskThread = Thread<Option<String>>;

/// The driver's end of the disk thread.
#[derive(Debug)]
pub(crate) struct Disk {
    queue: Arc<Queue>,
    thread: Option<DiskThread>,
    pushed: u64,
    finished: u64,
}

#[derive(Debug, Default)]
struct Queue {
    state: Mutex<QueueState>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct QueueState {
    commits: VecDeque<Commit>,
    bytes: usize,
    closed: bool,
}

impl Disk {
    /// Starts the thread. The `events` channel closes when it exits.
    pub(crate) fn start(
        writer: impl CommitWriter,
        events: mpsc::Sender<Input>,
        counters: SharedCounters,
    ) -> Result<Self, NodeError> {
        let queue = Arc::new(Queue::default());
        let taken = Arc::clone(&queue);
        let work = async move { run(writer, &taken, &events, &counters).await };
        let thread = Thread::start("osier-disk", work)
            .map_err(|error| NodeError::Thread(error.to_string()))?;
        Ok(Self {
            queue,
            thread: Some(thread),
            pushed: 0,
            finished: 0,
        })
    }

    pub(crate) fn push(&mut self, commit: Commit) {
        self.pushed += 1;
        let mut state = self.queue.state.lock();
        assert!(!state.closed, "nothing is committed after the close");
        state.bytes += bytes(&commit);
        state.commits.push_back(commit);
        drop(state);
        self.queue.changed.notify();
    }

    pub(crate) fn on_finished(&mut self) {
        assert!(self.in_flight() > 0, "every answer is to a commit");
        self.finished += 1;
    }

    pub(crate) fn in_flight(&self) -> u64 {
        self.pushed - self.finished
    }

    pub(crate) fn pushed(&self) -> u64 {
        self.pushed
    }

    /// Whether the first `commits` commits have finished. They finish in order.
    pub(crate) fn has_finished(&self, commits: u64) -> bool {
        self.finished >= commits
    }

    /// Whether the driver should stop reading from peers.
    pub(crate) fn is_behind(&self) -> bool {
        let state = self.queue.state.lock();
        state.commits.len() >= COMMITS_WAITING_MAX || state.bytes >= COMMIT_BYTES_WAITING_MAX
    }

    /// Lets the thread exit once the queue is empty.
    pub(crate) fn close(&mut self) -> Option<DiskThread> {
        self.queue.state.lock().closed = true;
        self.queue.changed.notify();
        self.thread.take()
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.close();
    }
}

impl Queue {
    /// Takes one transaction's worth of commits, which is empty after a timeout. Returns `None`
    /// once the queue is closed and drained.
    async fn take(&self, timeout: Duration) -> Option<Vec<Commit>> {
        let idle = |state: &mut QueueState| state.commits.is_empty() && !state.closed;
        self.changed.wait_while(&self.state, idle, timeout).await;
        let mut state = self.state.lock();
        if state.commits.is_empty() && state.closed {
            return None;
        }
        Some(state.take_merge())
    }
}

impl QueueState {
    fn take_merge(&mut self) -> Vec<Commit> {
        let mut merge: Vec<Commit> = Vec::new();
        let mut entries = 0;
        let mut size = 0;
        while let Some(next) = self.commits.front() {
            entries += next.entries.len();
            size += bytes(next);
            let full = entries > MERGE_ENTRIES_MAX || size > MERGE_BYTES_MAX;
            // A commit is atomic, so one that exceeds the limits by itself is still taken whole.
            let stands_alone = merge
                .first()
                .into_iter()
                .chain([next])
                .any(|commit| commit.cache.is_some());
            if (full || stands_alone) && !merge.is_empty() {
                break;
            }
            self.bytes -= bytes(next);
            merge.extend(self.commits.pop_front());
        }
        merge
    }
}

/// Approximate size. The fixed overhead makes empty commits count too.
fn bytes(commit: &Commit) -> usize {
    let entries: usize = commit.entries.iter().map(|entry| entry.size()).sum();
    entries + 64
}

/// Runs until the queue closes or the disk fails, and returns the cause of a failure.
async fn run(
    mut writer: impl CommitWriter,
    queue: &Queue,
    events: &mpsc::Sender<Input>,
    counters: &SharedCounters,
) -> Option<String> {
    let mut throttle = LogThrottle::default();
    // Queued commits are still written after the driver has exited.
    let send = async |input| drop(events.send(input).await);
    loop {
        let has_upkeep = writer.has_upkeep();
        // How long to wait for commits. Maintenance never waits, but yields to whatever is queued.
        // Upkeep waits for a lull, so that it does not delay a burst of writes. An idle thread
        // still wakes up, to notice a failure that a reader has met.
        let idle = if writer.needs_maintenance() {
            Duration::ZERO
        } else if has_upkeep {
            BACKLOG_LULL
        } else {
            DISK_CHECK_INTERVAL
        };
        let commits = queue.take(idle).await?;
        if has_upkeep && commits.is_empty() {
            writer.do_upkeep();
        }
        counters.disk_commits.add(commits.len() as u64);
        let outcomes = write(&mut writer, &commits, counters);
        assert_eq!(outcomes.len(), commits.len(), "every commit has an outcome");
        // A successful write makes the failure check redundant, unless maintenance follows.
        let healthy = !commits.is_empty()
            && outcomes.iter().all(Result::is_ok)
            && !writer.needs_maintenance();
        // Forks go first, so they are in the topic's state by the time their event is emitted.
        while let Some((topic, forks)) = writer.changed_forks() {
            send(Input::Forks { topic, forks }).await;
        }
        // This goes first too, so that a refresh which follows a refused commit asks for less.
        if let Some(bytes) = writer.lowered_cache_limit() {
            send(Input::CacheLimit { bytes }).await;
        }
        // Every commit gets exactly one answer, in order, even if it failed. The driver counts the
        // answers to know which commits have finished.
        for (commit, result) in commits.iter().zip(outcomes) {
            if let Err(error) = &result {
                counters.disk_failures.one();
                if let Some(commits) = throttle.hit(Instant::now()) {
                    tracing::warn!(%error, commits, "cannot write to the store");
                }
            }
            let batch = commit.batch;
            send(Input::Durable { batch, result }).await;
        }
        // One step only, and after the answers, so that no acknowledgement waits for it.
        if let Some(report) = writer.maintain() {
            send(Input::Pruned(report)).await;
        }
        // A failed commit alone does not end the thread, since a full disk can recover. After a
        // permanent failure, returning closes `events`, which stops the driver.
        if !healthy && let Some(cause) = writer.failure() {
            return Some(cause);
        }
    }
}

/// If the merged transaction fails, retries each commit alone to isolate the bad one.
fn write(
    writer: &mut impl CommitWriter,
    commits: &[Commit],
    counters: &SharedCounters,
) -> Vec<CommitOutcome> {
    if commits.is_empty() {
        return Vec::new();
    }
    let entries: usize = commits.iter().map(|commit| commit.entries.len()).sum();
    counters.disk_entries.add(entries as u64);
    counters.disk_transactions.one();
    match writer.write(commits) {
        Ok(reports) => reports.into_iter().map(Ok).collect(),
        Err(error) if commits.len() == 1 => vec![Err(error)],
        // The transaction was atomic, so none of the commits is applied twice.
        Err(_) => commits
            .chunks(1)
            .flat_map(|commit| write(writer, commit, counters))
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use std::{assert_matches, sync::mpsc as sync};

    use osier_core::testing::Chain;
    use osier_session::{Lsn, Summary};
    use osier_sync::BatchId;

    use super::*;

    fn commit(batch: u64, entries: usize) -> Commit {
        let mut chain = Chain::new(batch);
        Commit {
            pruning: osier_sync::Pruning::Periodically,
            spared: None,
            cache: None,
            batch: BatchId(batch),
            topic: osier_core::testing::topic(),
            entries: (0..entries).map(|_| chain.next(b"x")).collect(),
            token: None,
            control: Vec::new(),
            trust: None,
            unreplicated: None,
            notes: Vec::new(),
        }
    }

    /// Waits for the thread's end, and returns the cause of its failure.
    fn finish(disk: &mut Disk) -> Option<String> {
        let runtime = tokio::runtime::Builder::new_current_thread().build();
        let ended = disk.close().unwrap().join();
        runtime.unwrap().block_on(ended).unwrap()
    }

    /// Blocks until released, then records each transaction's batches. Rejects batch 13.
    struct Slow {
        go: sync::Receiver<()>,
        seen: sync::SyncSender<Vec<u64>>,
    }

    impl CommitWriter for Slow {
        fn write(&mut self, commits: &[Commit]) -> Result<Vec<Vec<TopicReport>>, DiskError> {
            self.go.recv().unwrap();
            let batches: Vec<u64> = commits.iter().map(|commit| commit.batch.0).collect();
            if batches.contains(&13) {
                return Err(DiskError::Other("unlucky".to_owned()));
            }
            self.seen.send(batches).unwrap();
            Ok(vec![Vec::new(); commits.len()])
        }
    }

    /// Needs a few maintenance steps, and blocks in the first until released.
    struct Maintaining {
        steps: u64,
        begun: sync::SyncSender<()>,
        go: sync::Receiver<()>,
    }

    impl CommitWriter for Maintaining {
        fn write(&mut self, commits: &[Commit]) -> Result<Vec<Vec<TopicReport>>, DiskError> {
            Ok(vec![Vec::new(); commits.len()])
        }

        fn needs_maintenance(&self) -> bool {
            self.steps > 0
        }

        fn maintain(&mut self) -> Option<PruneReport> {
            if self.steps == 3 {
                self.begun.send(()).unwrap();
                self.go.recv().unwrap();
            }
            self.steps = self.steps.checked_sub(1)?;
            Some(PruneReport {
                topic: osier_core::testing::topic(),
                summary: Summary::empty(),
                last: Lsn::START,
                holes: self.steps,
                missing_text: osier_session::MissingText::default(),
                is_pruning: self.steps > 0,
            })
        }
    }

    /// Blocks in each write until released. Reports each batch, and `None` for the backlog.
    struct Deferring {
        has_backlog: bool,
        go: sync::Receiver<()>,
        seen: sync::SyncSender<Option<u64>>,
    }

    impl CommitWriter for Deferring {
        fn write(&mut self, commits: &[Commit]) -> Result<Vec<Vec<TopicReport>>, DiskError> {
            self.seen.send(Some(commits[0].batch.0)).unwrap();
            self.go.recv().unwrap();
            self.has_backlog = true;
            Ok(vec![Vec::new(); commits.len()])
        }

        fn has_upkeep(&self) -> bool {
            self.has_backlog
        }

        fn do_upkeep(&mut self) {
            self.has_backlog = false;
            self.seen.send(None).unwrap();
        }
    }

    #[test]
    fn a_long_backlog_waits_for_a_lull() {
        let (go, released) = sync::sync_channel(2);
        let (seen, steps) = sync::sync_channel(4);
        let (events, _finished) = mpsc::channel(16);
        let writer = Deferring {
            has_backlog: false,
            go: released,
            seen,
        };
        let mut disk = Disk::start(writer, events, SharedCounters::default()).unwrap();
        disk.push(commit(1, 1));
        assert_eq!(steps.recv(), Ok(Some(1)));
        disk.push(commit(2, 1));
        (0..2).for_each(|_| go.send(()).unwrap());
        assert_eq!(steps.iter().take(2).collect::<Vec<_>>(), [Some(2), None]);
    }

    /// A read has failed on a node that never writes.
    struct Unreadable;

    impl CommitWriter for Unreadable {
        fn write(&mut self, _: &[Commit]) -> Result<Vec<Vec<TopicReport>>, DiskError> {
            unreachable!("nothing is written")
        }

        fn needs_maintenance(&self) -> bool {
            true
        }

        fn failure(&self) -> Option<String> {
            Some("unreadable".to_owned())
        }
    }

    /// Fails permanently at the first write.
    struct Broken;

    impl CommitWriter for Broken {
        fn write(&mut self, _: &[Commit]) -> Result<Vec<Vec<TopicReport>>, DiskError> {
            Err(DiskError::Other("broken".to_owned()))
        }

        fn failure(&self) -> Option<String> {
            Some("broken for good".to_owned())
        }
    }

    #[test]
    fn a_write_failure_stops_the_thread_with_its_cause() {
        let (events, mut finished) = mpsc::channel(16);
        let mut disk = Disk::start(Broken, events, SharedCounters::default()).unwrap();
        disk.push(commit(1, 1));
        let answer = finished.blocking_recv();
        assert_matches!(answer, Some(Input::Durable { result: Err(_), .. }));
        disk.push(commit(2, 1));
        assert!(finished.blocking_recv().is_none());
        let cause = finish(&mut disk);
        assert_eq!(cause.as_deref(), Some("broken for good"));
    }

    #[test]
    fn a_read_failure_stops_the_thread() {
        let (events, mut finished) = mpsc::channel(16);
        let mut disk = Disk::start(Unreadable, events, SharedCounters::default()).unwrap();
        assert!(finished.blocking_recv().is_none());
        let cause = finish(&mut disk);
        assert_eq!(cause.as_deref(), Some("unreadable"));
    }

    #[test]
    fn commits_run_between_maintenance_steps() {
        let (begun, has_begun) = sync::sync_channel(1);
        let (go, released) = sync::sync_channel(1);
        let (events, mut finished) = mpsc::channel(16);
        let writer = Maintaining {
            steps: 3,
            begun,
            go: released,
        };
        let mut disk = Disk::start(writer, events, SharedCounters::default()).unwrap();
        has_begun.recv().unwrap();
        disk.push(commit(7, 1));
        go.send(()).unwrap();
        let order = (0..4).map(|_| match finished.blocking_recv() {
            Some(Input::Durable { batch, .. }) => batch.0,
            Some(Input::Pruned(report)) => report.holes,
            other => panic!("{other:?}"),
        });
        assert_eq!(order.collect::<Vec<_>>(), [2, 7, 1, 0]);
    }

    #[test]
    fn commits_merge_in_order_and_fail_individually() {
        let (go, released) = sync::sync_channel(16);
        let (seen, transactions) = sync::sync_channel(16);
        let (events, mut finished) = mpsc::channel(16);
        let writer = Slow { go: released, seen };
        let mut disk = Disk::start(writer, events, SharedCounters::default()).unwrap();
        disk.push(commit(1, 1));
        go.send(()).unwrap();
        assert_eq!(transactions.recv().unwrap(), [1]);
        for batch in 2..=4 {
            disk.push(commit(batch, 1));
        }
        // The thread may have taken batch 2 before the others came.
        (0..2).for_each(|_| go.send(()).unwrap());
        let mut rest: Vec<u64> = transactions.recv().unwrap();
        if rest.len() < 3 {
            rest.extend(transactions.recv().unwrap());
        } else {
            disk.push(commit(5, 1));
            assert_eq!(transactions.recv().unwrap(), [5]);
        }
        assert_eq!(rest, [2, 3, 4]);
        disk.push(commit(13, 1));
        disk.push(commit(14, 1));
        (0..3).for_each(|_| go.send(()).unwrap());
        finish(&mut disk);
        let mut failed = Vec::new();
        while let Ok(Input::Durable { batch, result }) = finished.try_recv() {
            if result.is_err() {
                failed.push(batch.0);
            }
        }
        assert_eq!(failed, [13]);
    }

    #[test]
    fn a_merge_has_a_bound_and_a_lone_large_commit_is_taken_whole() {
        let mut state = QueueState::default();
        for (batch, entries) in (1..).zip([MERGE_ENTRIES_MAX + 1, MERGE_ENTRIES_MAX - 1, 1, 1]) {
            let mut commit = commit(batch, 1);
            commit.entries = vec![commit.entries[0].clone(); entries];
            state.bytes += bytes(&commit);
            state.commits.push_back(commit);
        }
        for expected in [vec![1], vec![2, 3], vec![4]] {
            let merge = state.take_merge();
            let batches: Vec<u64> = merge.iter().map(|commit| commit.batch.0).collect();
            assert_eq!(batches, expected);
        }
        assert_eq!(state.bytes, 0);
        assert!(state.commits.is_empty());
    }
}
