//! Timelines: a live, ordered window on a topic's messages, and what is proven about it.
//!
//! | module | contents |
//! | --- | --- |
//! | `window` | which messages an application asks for |
//! | `update` | what it gets: messages and their status |
//! | `task` | follows the engine and the log, and publishes each change |
//!
//! Which messages are shown is decided by [`Composer`](osier_sync::Composer), which the simulator runs too.

mod task;
mod update;
mod window;

use std::{collections::VecDeque, sync::Arc};

use osier_core::{Entry, EntryHash, Verified};
use osier_session::stored_entry;
use osier_sync::Wanted;
pub use osier_sync::{Message, Reaction, Removal, Unproven};
use parking_lot::Mutex;
use tokio::sync::watch;

use self::{task::Task, window::Request};
pub use self::{
    update::{TimelineStatus, TimelineUpdate},
    window::{Place, TIMELINE_MESSAGES_MAX, Window},
};
use crate::{
    error::{Error, Result},
    topic::Topic,
};

/// A live, ordered window on a topic's messages. [`Topic::timeline`] opens one, and dropping it
/// closes it.
///
/// The node fetches and proves the window before the rest of the history. So the newest messages of
/// a long channel appear at once, and a replay node can scroll back beyond what it keeps.
///
/// ```
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let dir = tempfile::tempdir()?;
/// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
/// # let member = osier::Osier::builder().data_dir(dir.path().join("member")).open().await?;
/// use osier::Window;
///
/// # let owners = node.create_topic("lobby").await?;
/// # owners.publish_many((1..=200).map(|n| format!("message {n}").into()).collect()).await?;
/// # let topic = member.join(&owners.ticket()?).await?;
/// let mut timeline = topic.timeline(Window::newest(50)).await?;
/// while let Some(update) = timeline.next().await {
///     let update = update?;
///     // An application would redraw here, and go on.
///     if update.status.is_proven() {
///         assert_eq!(update.messages[49].text(), Some("message 200"));
///         break;
///     }
/// }
///
/// // The user scrolls up.
/// let update = timeline.older(50).await?;
/// assert_eq!(update.messages[0].text(), Some("message 101"));
/// # node.shutdown().await;
/// # member.shutdown().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Timeline {
    updates: watch::Receiver<TimelineUpdate>,
    backlog: Arc<Mutex<Backlog>>,
    pager: Pager,
}

/// What a reader must not miss, although it may skip updates.
#[derive(Debug, Default)]
struct Backlog {
    live: VecDeque<Message>,
    error: Option<Error>,
}

/// Widens a [`Timeline`] from another task, without waiting for the page.
#[derive(Debug, Clone)]
pub struct Pager {
    requests: watch::Sender<Request>,
}

impl Topic {
    /// Opens a timeline. Its first update has what this node holds, and does not wait for the
    /// network.
    ///
    /// # Errors
    /// If the window is empty or too large, too many timelines are open, or the store cannot be
    /// read.
    pub async fn timeline(&self, window: Window) -> Result<Timeline> {
        self.open_timeline(Request::new(window)?, window.wanted())
            .await
    }

    pub(crate) async fn timeline_without_messages(&self, wanted: Wanted) -> Result<Timeline> {
        self.open_timeline(Request::NOTHING, wanted).await
    }

    async fn open_timeline(&self, request: Request, wanted: Wanted) -> Result<Timeline> {
        let (requests, requested) = watch::channel(request);
        let backlog = Arc::default();
        let mut task = Task::start(self, wanted, requested, Arc::clone(&backlog)).await?;
        let (publisher, mut updates) = watch::channel(task.update().await?);
        updates.mark_changed();
        osier_task::spawn(task.run(publisher));
        Ok(Timeline {
            updates,
            backlog,
            pager: Pager { requests },
        })
    }

    /// Looks up an entry by its hash. A node that lacks part of the history asks the archives for
    /// it, if it is a message.
    ///
    /// # Errors
    /// If the store cannot be read, or the entry is not here and no archive can say whether it
    /// exists.
    pub async fn entry(&self, hash: EntryHash) -> Result<Option<Verified<Entry>>> {
        let stored = self.read(move |view| stored_entry(view, &hash).map_err(Error::read));
        if let Some(entry) = stored.await? {
            return Ok(Some(entry));
        }
        let timeline = self.timeline(Window::around(hash, 0, 1)).await?;
        let update = timeline.loaded().await?;
        let mut messages = update.messages.iter();
        let found = messages.find(|message| message.hash() == hash);
        match (found, update.status.unproven) {
            (Some(message), _) => Ok(Some(message.entry.clone())),
            // A saved screen has given it a place, and it was revoked since.
            (None, None | Some(Unproven::NoSuchMessage | Unproven::Offline)) => Ok(None),
            (None, _) => Err(Error::EntryOutOfReach(hash)),
        }
    }
}

impl Timeline {
    /// Waits for a change, and returns the whole window. A slow reader skips the states between,
    /// but not their [`TimelineUpdate::live`] messages, up to 1,024.
    ///
    /// Returns `None` once the topic is left or the node is shut down. Cancel-safe.
    pub async fn next(&mut self) -> Option<Result<TimelineUpdate>> {
        if self.updates.changed().await.is_err() {
            return self.backlog.lock().error.take().map(Err);
        }
        // The task holds the same lock while it publishes, so the two belong together.
        let mut backlog = self.backlog.lock();
        let mut update = self.updates.borrow_and_update().clone();
        update.live = backlog.live.drain(..).collect();
        Some(Ok(update))
    }

    /// Waits until the window is proven, or the node has found that it cannot prove it now.
    /// [`Timeline::next`] still delivers that update.
    ///
    /// # Errors
    /// If the timeline has ended.
    pub async fn loaded(&self) -> Result<TimelineUpdate> {
        let revision = self.pager.requests.borrow().revision;
        let is_loaded =
            |update: &TimelineUpdate| update.revision >= revision && !update.status.is_loading();
        let mut updates = self.updates.clone();
        let loaded = updates.wait_for(is_loaded).await.map(|found| found.clone());
        loaded.map_err(|_| self.backlog.lock().error.take().unwrap_or(Error::Stopped))
    }

    /// Adds up to `count` older messages to the window, and waits as [`Timeline::loaded`] does.
    ///
    /// # Errors
    /// As [`Pager::older`] and [`Timeline::loaded`].
    pub async fn older(&self, count: u32) -> Result<TimelineUpdate> {
        self.pager.older(count)?;
        self.loaded().await
    }

    /// Adds up to `count` newer messages. A window that has reached the end follows it.
    ///
    /// # Errors
    /// As [`Timeline::older`].
    pub async fn newer(&self, count: u32) -> Result<TimelineUpdate> {
        self.pager.newer(count)?;
        self.loaded().await
    }

    /// A handle for paging while another task reads the updates.
    pub fn pager(&self) -> Pager {
        self.pager.clone()
    }
}

impl Pager {
    /// Asks for up to `count` older messages. Returns the [`TimelineUpdate::revision`] from which on
    /// the updates have them, or are loading them.
    ///
    /// # Errors
    /// If that side of the window would exceed [`TIMELINE_MESSAGES_MAX`].
    pub fn older(&self, count: u32) -> Result<u64> {
        self.widen(count, 0)
    }

    /// The same for newer messages.
    ///
    /// # Errors
    /// As [`Pager::older`].
    pub fn newer(&self, count: u32) -> Result<u64> {
        self.widen(0, count)
    }

    fn widen(&self, older: u32, newer: u32) -> Result<u64> {
        let mut result = Err(Error::Stopped);
        self.requests.send_if_modified(|request| {
            result = request.widen(older, newer);
            result.is_ok()
        });
        result
    }
}
