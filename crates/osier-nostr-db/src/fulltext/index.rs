//! The handle for queries, and the thread that keeps it current.

use std::{
    convert::Infallible,
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use osier_nostr::SearchText;
use parking_lot::Mutex;
use tantivy::Searcher;

use crate::{
    EventIndex,
    fulltext::{error::Result, follower::Follower, limit},
    write::journal::Journal,
};

/// A shared handle for [`Search`](super::Search) and [`SearchCount`](super::SearchCount).
#[derive(Debug, Clone)]
pub struct SearchIndex(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    journal: Journal,
    has_groups: bool,
    /// `None` until the files are open.
    snapshot: Mutex<Option<Snapshot>>,
    /// Why the last step failed, if it did.
    fault: Mutex<Option<String>>,
}

#[derive(Debug, Clone)]
pub(super) struct Snapshot {
    pub(super) searcher: Searcher,
    /// Whether it lacks nothing but the journal's backlog.
    pub(super) is_swept: bool,
}

/// The indexing thread. Dropping this stops it after its current commit, without waiting.
#[derive(Debug)]
pub struct Indexer {
    index: SearchIndex,
    running: SyncSender<Infallible>,
    thread: JoinHandle<()>,
}

impl Indexer {
    /// Opens or builds the index in the background. Until then, searches report themselves partial.
    pub fn start(dir: PathBuf, events: EventIndex) -> Result<Self> {
        // Private, since the index holds the words of private groups.
        osier_fs::create_private_dir(&dir)?;
        let index = SearchIndex::new(&events)?;
        let (running, stopped) = sync_channel(0);
        let followed = index.clone();
        let run = move || {
            let attempt = || follow(&dir, &events, &followed, &stopped);
            let panicked = |_| Err(io::Error::other("the indexer panicked").into());
            while let Err(error) = catch_unwind(AssertUnwindSafe(attempt)).unwrap_or_else(panicked)
            {
                tracing::error!(%error, "the search index is not being updated; will retry");
                *followed.0.fault.lock() = Some(error.to_string());
                if !pause(&stopped, limit::RETRY_AFTER) {
                    break;
                }
            }
        };
        let thread = thread::Builder::new().name("osier-search".to_owned());
        Ok(Self {
            index,
            running,
            thread: thread.spawn(run)?,
        })
    }

    pub fn index(&self) -> SearchIndex {
        self.index.clone()
    }

    /// Blocks until the thread has released the store and the files.
    pub fn stop(self) {
        drop(self.running);
        let _ = self.thread.join();
    }
}

fn follow(
    dir: &Path,
    events: &EventIndex,
    index: &SearchIndex,
    stopped: &Receiver<Infallible>,
) -> Result<()> {
    let mut follower = Follower::open(dir, events.clone(), index.clone())?;
    loop {
        let time = if follower.step(Instant::now())? {
            Duration::ZERO
        } else {
            limit::COMMIT_EVERY
        };
        *index.0.fault.lock() = None;
        if !pause(stopped, time) {
            return Ok(());
        }
    }
}

/// Returns whether to go on.
fn pause(stopped: &Receiver<Infallible>, time: Duration) -> bool {
    stopped.recv_timeout(time) == Err(RecvTimeoutError::Timeout)
}

impl SearchIndex {
    pub(super) fn new(events: &EventIndex) -> Result<Self> {
        Ok(Self(Arc::new(Shared {
            journal: events.journal(SearchText::covers)?,
            has_groups: events.db().settings().gate.groups().is_some(),
            snapshot: Mutex::default(),
            fault: Mutex::default(),
        })))
    }

    /// Why the index is not being updated, if it is not.
    pub fn fault(&self) -> Option<String> {
        self.0.fault.lock().clone()
    }

    pub(super) fn journal(&self) -> &Journal {
        &self.0.journal
    }

    pub(super) fn has_groups(&self) -> bool {
        self.0.has_groups
    }

    pub(super) fn snapshot(&self) -> Option<Snapshot> {
        self.0.snapshot.lock().clone()
    }

    pub(super) fn publish(&self, snapshot: Snapshot) {
        *self.0.snapshot.lock() = Some(snapshot);
    }
}
