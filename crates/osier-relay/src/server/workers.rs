//! A fixed thread pool that serves job owners round-robin.

use std::{
    fmt, io,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    thread::{self, JoinHandle},
};

use parking_lot::{Condvar, Mutex};

use crate::server::fair_queue::FairQueue;

/// A thread takes at least this many queued jobs, if its batch allows: fewer are not worth sharing.
const SHARE_MIN: usize = 16;

pub(crate) trait Job: Send + 'static {
    /// The unit of fairness, usually a connection id.
    fn owner(&self) -> u64;

    /// Whether it takes less time than waking a thread. If the pool is idle, the caller runs it.
    fn is_quick(&self) -> bool {
        false
    }
}

/// Callers bound the queue by pausing clients that have too many jobs.
#[derive(Debug)]
pub(crate) struct Workers<J> {
    queue: Arc<Queue<J>>,
    threads: Vec<JoinHandle<()>>,
}

struct Queue<J> {
    state: Mutex<QueueState<J>>,
    changed: Condvar,
    /// Jobs that are queued or running.
    unfinished: AtomicUsize,
    threads: usize,
    run: Box<dyn Fn(Vec<J>) -> Vec<J> + Send + Sync>,
}

impl<J> fmt::Debug for Queue<J> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Queue({:?} jobs)", self.unfinished)
    }
}

#[derive(Debug)]
struct QueueState<J> {
    jobs: FairQueue<J>,
    closed: bool,
}

impl<J: Job> Workers<J> {
    /// If `run` returns a remainder, it is requeued.
    pub(crate) fn start(
        name: &str,
        count: usize,
        run: impl Fn(J) -> Option<J> + Send + Sync + 'static,
    ) -> io::Result<Self> {
        let each = move |jobs: Vec<J>| jobs.into_iter().filter_map(&run).collect();
        Self::batched(name, count, 1, each)
    }

    /// For jobs that are cheaper together. Each thread takes its share of them, up to `batch`.
    pub(crate) fn batched(
        name: &str,
        count: usize,
        batch: usize,
        run: impl Fn(Vec<J>) -> Vec<J> + Send + Sync + 'static,
    ) -> io::Result<Self> {
        let queue = Arc::new(Queue {
            state: Mutex::new(QueueState {
                jobs: FairQueue::new(),
                closed: false,
            }),
            changed: Condvar::new(),
            unfinished: AtomicUsize::new(0),
            threads: count.max(1),
            run: Box::new(run),
        });
        let mut workers = Self {
            queue,
            threads: Vec::new(),
        };
        for _ in 0..workers.queue.threads {
            let queue = Arc::clone(&workers.queue);
            let work = move || {
                while let Some(jobs) = queue.take(batch) {
                    queue.run(jobs);
                }
            };
            let thread = thread::Builder::new().name(name.to_owned()).spawn(work)?;
            workers.threads.push(thread);
        }
        Ok(workers)
    }

    pub(crate) fn submit(&self, job: J) {
        if self.queue.unfinished.fetch_add(1, Ordering::SeqCst) == 0 && job.is_quick() {
            self.queue.run(vec![job]);
        } else {
            self.queue.push(job);
        }
    }
}

impl<J: Job> Queue<J> {
    fn run(&self, jobs: Vec<J>) {
        let count = jobs.len();
        // A panic loses its jobs, but must not kill the thread.
        let rest = catch_unwind(AssertUnwindSafe(|| (self.run)(jobs))).unwrap_or_default();
        self.unfinished
            .fetch_sub(count - rest.len(), Ordering::SeqCst);
        for job in rest {
            self.push(job);
        }
    }

    fn push(&self, job: J) {
        let mut state = self.state.lock();
        if state.closed {
            // Unlock first: dropping a job runs its destructors.
            drop(state);
            return;
        }
        state.jobs.push(job.owner(), job);
        drop(state);
        self.changed.notify_one();
    }

    /// Blocks until there are jobs. Returns `None` once closed.
    fn take(&self, batch: usize) -> Option<Vec<J>> {
        let mut state = self.state.lock();
        while state.jobs.is_empty() {
            if state.closed {
                return None;
            }
            self.changed.wait(&mut state);
        }
        let jobs = std::iter::from_fn(|| state.jobs.pop());
        let share = (self.unfinished.load(Ordering::SeqCst) / self.threads).max(SHARE_MIN);
        Some(jobs.take(share.min(batch)).collect())
    }
}

impl<J> Drop for Workers<J> {
    /// Discards queued jobs and waits for running ones.
    fn drop(&mut self) {
        let mut state = self.queue.state.lock();
        state.closed = true;
        let unwanted = std::mem::replace(&mut state.jobs, FairQueue::new());
        drop(state);
        // After unlocking: dropping a job runs its destructors.
        drop(unwanted);
        self.queue.changed.notify_all();
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    impl Job for usize {
        fn owner(&self) -> u64 {
            0
        }
    }

    #[test]
    fn every_job_is_done_once() {
        let (done, answers) = mpsc::sync_channel(1_000);
        let workers = Workers::start("test", 3, move |job: usize| {
            done.send(job).unwrap();
            None
        });
        let workers = workers.unwrap();
        (1..=1_000).for_each(|job| workers.submit(job));
        assert_eq!(answers.iter().take(1_000).sum::<usize>(), 500_500);
    }

    #[test]
    fn a_backlog_is_shared_in_batches() {
        let (done, sizes) = mpsc::sync_channel(1_000);
        let gate = Arc::new(Mutex::new(()));
        let closed = gate.lock();
        let waits = Arc::clone(&gate);
        let workers = Workers::batched("test", 2, 100, move |jobs: Vec<usize>| {
            drop(waits.lock());
            done.send(jobs.len()).unwrap();
            Vec::new()
        });
        let workers = workers.unwrap();
        (0..1_000).for_each(|job| workers.submit(job));
        drop(closed);
        let mut total = 0;
        let mut largest = 0;
        while total < 1_000 {
            let size = sizes.recv().unwrap();
            total += size;
            largest = largest.max(size);
        }
        assert_eq!((total, largest), (1_000, 100));
    }

    /// NOS-47.
    #[test]
    fn remainders_are_requeued_fairly() {
        #[derive(Debug)]
        struct Steps(u64, usize);
        impl Job for Steps {
            fn owner(&self) -> u64 {
                self.0
            }
        }
        let (done, order) = mpsc::sync_channel(1_000);
        let (begin, begun) = mpsc::sync_channel::<()>(0);
        let begun = Mutex::new(begun);
        let workers = Workers::start("test", 1, move |Steps(owner, left): Steps| {
            if left == 9 {
                let _ = begun.lock().recv();
            }
            done.send(owner).unwrap();
            (left > 1).then(|| Steps(owner, left - 1))
        });
        let workers = workers.unwrap();
        for job in [Steps(1, 9), Steps(2, 1), Steps(3, 2)] {
            workers.submit(job);
        }
        drop(begin);
        let order: Vec<u64> = order.iter().take(12).collect();
        assert_eq!(order, [1, 2, 3, 1, 3, 1, 1, 1, 1, 1, 1, 1]);
    }

    #[test]
    fn a_quick_job_runs_at_once_but_never_overtakes() {
        struct Quick(bool);
        impl Job for Quick {
            fn owner(&self) -> u64 {
                0
            }

            fn is_quick(&self) -> bool {
                self.0
            }
        }
        let (done, order) = mpsc::sync_channel(3);
        let gate = Arc::new(Mutex::new(()));
        let closed = gate.lock();
        let waits = Arc::clone(&gate);
        let workers = Workers::start("test", 1, move |Quick(quick)| {
            let _open = (!quick).then(|| waits.lock());
            done.send(quick).unwrap();
            None
        })
        .unwrap();
        for quick in [true, false, true] {
            workers.submit(Quick(quick));
        }
        assert!(order.try_iter().eq([true]));
        drop(closed);
        assert!(order.iter().take(2).eq([false, true]));
    }

    #[test]
    fn a_panicking_job_does_not_stop_the_worker() {
        let (done, answers) = mpsc::sync_channel(1_000);
        let workers = Workers::start("test", 1, move |job: usize| {
            assert!(job != 1, "this one is bad");
            done.send(job).unwrap();
            None
        });
        let workers = workers.unwrap();
        (1..=3).for_each(|job| workers.submit(job));
        assert_eq!(answers.iter().take(2).collect::<Vec<_>>(), [2, 3]);
        drop(workers);
    }

    #[test]
    fn drop_discards_queued_jobs() {
        let (begin, begun) = mpsc::sync_channel(1_000);
        let (release, released) = mpsc::sync_channel::<()>(1);
        let released = Mutex::new(released);
        let done = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&done);
        // The remainder of the running job is discarded too.
        let workers = Workers::start("test", 1, move |job: usize| {
            begin.send(()).unwrap();
            let _ = released.lock().recv();
            count.fetch_add(1, Ordering::SeqCst);
            Some(job)
        });
        let workers = workers.unwrap();
        (0..100).for_each(|job| workers.submit(job));
        begun.recv().unwrap();
        let queue = Arc::clone(&workers.queue);
        let ends = thread::spawn(move || drop(workers));
        while !queue.state.lock().closed {
            thread::yield_now();
        }
        drop(release);
        ends.join().unwrap();
        assert_eq!(done.load(Ordering::SeqCst), 1);
    }
}
