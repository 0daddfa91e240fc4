//! The task behind a timeline. It follows the engine and the log, and publishes each change.

use std::{
    future::pending,
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::FutureExt;
use osier_core::{NodeId, TopicId};
use osier_runtime::{EventStream, TimelineFeed, wall_clock};
use osier_session::{Anchor, Lsn, stored_mark};
use osier_status::{EntryPhase, SyncEvent, TopicPhase};
use osier_sync::{Archived, Composer, News, Wanted};
use osier_task::sleep;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::{
    Unread,
    update::{TimelineStatus, TimelineUpdate},
    window::Request,
};
use crate::{
    error::{Error, Result},
    node::Inner,
    page::{self, blocking},
    topic::Topic,
};

/// Live messages that wait for the reader. Beyond it the oldest goes unannounced.
const LIVE_WAITING_MAX: usize = 1024;

/// How often to look whether the clock has reached a message that was dated in the future.
const FUTURE_CHECK_EVERY: Duration = Duration::from_secs(10);

pub(super) struct Task {
    /// Weak, so that a timeline keeps neither the node running nor its store open.
    node: Weak<Inner>,
    /// `None` while offline.
    engine: Option<(TimelineFeed, EventStream)>,
    topic: TopicId,
    me: NodeId,
    /// This node's own messages that are not pending.
    archived: Archived,
    requests: watch::Receiver<Request>,
    /// The last request that the composer has seen.
    request: Request,
    /// The last that the engine has seen.
    wanted: Wanted,
    /// Shared only with the blocking thread that this task waits for.
    composer: Arc<Mutex<Composer>>,
    news: News,
    phase: Option<TopicPhase>,
    is_complete: bool,
    unread: Arc<Mutex<Unread>>,
}

impl Task {
    pub(super) async fn start(
        topic: &Topic,
        requests: watch::Receiver<Request>,
        unread: Arc<Mutex<Unread>>,
    ) -> Result<Self> {
        let request = *requests.borrow();
        let wanted = Wanted {
            anchor: locate(topic, request.window.anchor).await?,
            older: request.window.older,
            newer: request.window.newer,
            grown: 0,
        };
        let mut engine = None;
        if let Some(node) = topic.inner.running() {
            // A topic that a space is joining is in the store a moment before the engine has it.
            let _joined = topic.inner.lock_topic(topic.id()).await;
            let feed = node.timeline(topic.id(), wanted).await?;
            engine = Some((feed, node.events(topic.id()).await?));
        }
        let archived = match engine {
            Some(_) => Archived::default(),
            None => topic.stored_archived().await?,
        };
        let composer = Composer::new(topic.inner.id(), topic.owner(), wanted);
        Ok(Self {
            node: Arc::downgrade(&topic.inner),
            engine,
            topic: topic.id(),
            me: topic.inner.id(),
            archived,
            requests,
            request,
            wanted,
            composer: Arc::new(Mutex::new(composer)),
            news: News::default(),
            phase: None,
            is_complete: false,
            unread,
        })
    }

    /// Runs until the timeline is dropped, the topic is left or the node stops.
    pub(super) async fn run(mut self, updates: watch::Sender<TimelineUpdate>) {
        loop {
            let last = updates.borrow().messages.last().cloned();
            let has_future = last.is_some_and(|last| last.is_future);
            let goes_on = tokio::select! {
                () = updates.closed() => false,
                goes_on = self.wait(has_future) => goes_on,
            };
            if !goes_on {
                return;
            }
            let update = self.update().await;
            let mut unread = self.unread.lock();
            match update {
                Ok(update) => publish(&updates, &mut unread, update),
                Err(Error::Stopped) => return,
                Err(error) => return unread.error = Some(error),
            }
        }
    }

    /// Waits until the window may have changed. Returns `false` if the timeline is over.
    async fn wait(&mut self, has_future: bool) -> bool {
        let engine = async {
            let Some((feed, events)) = &mut self.engine else {
                return pending().await;
            };
            tokio::select! {
                is_open = feed.changed() => is_open.then_some(None),
                event = events.next() => event.map(Some),
            }
        };
        let event = tokio::select! {
            requested = self.requests.changed() => return requested.is_ok(),
            () = sleep(FUTURE_CHECK_EVERY), if has_future => return true,
            event = engine => event,
        };
        if let Some(Some((_, event))) = &event {
            self.note(event);
        }
        event.is_some()
    }

    fn note(&mut self, event: &SyncEvent) {
        let (phase, synced) = match event {
            SyncEvent::Appended { from, upto, phase } => {
                if *phase == EntryPhase::Live {
                    let after = Lsn::new(from.get().saturating_sub(1));
                    self.news.live.push((after, *upto));
                }
                return;
            }
            SyncEvent::Withdrawn { .. } | SyncEvent::Lagged { .. } => {
                return self.news.has_removals = true;
            }
            SyncEvent::State(state) => (state.phase, state.synced.as_ref()),
            SyncEvent::HistorySynced(synced) => (TopicPhase::Synced, Some(synced)),
            SyncEvent::Behind { .. } => (TopicPhase::Behind, None),
            SyncEvent::Diverged { .. } => (TopicPhase::Diverged, None),
            SyncEvent::HistorySyncFailed { .. } => (TopicPhase::Failed, None),
            _ => return,
        };
        self.phase = Some(phase);
        // A bucket knows nothing of what was written after its last upload.
        self.is_complete =
            synced.is_some_and(|synced| synced.coverage.is_complete() && synced.as_of.is_none());
    }

    pub(super) async fn update(&mut self) -> Result<TimelineUpdate> {
        let node = self.node.upgrade().ok_or(Error::Stopped)?;
        self.resize(&node).await?;
        let state = self.engine.as_mut().and_then(|(feed, _)| feed.state());
        while let Some((_, events)) = &mut self.engine
            && let Some(Some((_, event))) = events.next().now_or_never()
        {
            self.note(&event);
        }
        if let Some(state) = &state {
            self.archived.clone_from(&state.archived);
        }
        let store = node.store()?;
        drop(node);
        let news = std::mem::take(&mut self.news);
        let composer = Arc::clone(&self.composer);
        let topic = self.topic;
        let compose = move || {
            let view = page::view(&store, topic)?;
            let composed = composer
                .lock()
                .compose(&*view, state.as_ref(), &news, wall_clock());
            composed.map_err(Error::read)
        };
        let mut composition = blocking(compose).await?;
        for message in composition.messages.iter_mut().chain(&mut composition.live) {
            let seq = message.entry.header().seq();
            message.is_pending = message.author() == self.me && !self.archived.contains(seq);
        }
        Ok(TimelineUpdate {
            messages: composition.messages.into(),
            live: composition.live,
            status: TimelineStatus {
                unproven: composition.unproven,
                has_older: composition.has_older,
                has_newer: composition.has_newer,
                is_topic_complete: self.is_complete,
                topic_phase: self.phase,
                away: composition.away,
            },
            place: composition.place,
            revision: self.request.revision,
        })
    }

    /// Tells the engine of new pages and live messages. Its next state then speaks of them.
    async fn resize(&mut self, node: &Inner) -> Result<()> {
        let request = *self.requests.borrow_and_update();
        let wanted = {
            let wanted = &mut self.composer.lock().wanted;
            if request.revision > self.request.revision {
                // A page continues from what is shown, which includes what has arrived live.
                let (older, newer) = wanted.sides();
                wanted.older = older + (request.window.older - self.request.window.older);
                wanted.newer = newer + (request.window.newer - self.request.window.newer);
                wanted.grown = 0;
            }
            *wanted
        };
        self.request = request;
        if let (Some((feed, _)), Some(running)) = (&self.engine, node.running())
            && std::mem::replace(&mut self.wanted, wanted) != wanted
        {
            feed.resize(running, wanted).await?;
        }
        Ok(())
    }
}

/// Replaces the hash of a stored message by its mark, which means something to a provider even if
/// it lacks that message.
async fn locate(topic: &Topic, anchor: Option<Anchor>) -> Result<Option<Anchor>> {
    let Some(Anchor::Message(hash)) = anchor else {
        return Ok(anchor);
    };
    let stored = topic.read(move |view| stored_mark(view, &hash).map_err(Error::read));
    match stored.await? {
        Some(mark) => Ok(Some(Anchor::At(mark))),
        None => Ok(anchor),
    }
}

/// Wakes the reader, unless nothing has changed for it.
fn publish(updates: &watch::Sender<TimelineUpdate>, unread: &mut Unread, mut new: TimelineUpdate) {
    let has_live = !new.live.is_empty();
    unread.live.extend(new.live.drain(..));
    let excess = unread.live.len().saturating_sub(LIVE_WAITING_MAX);
    unread.live.drain(..excess);
    updates.send_if_modified(|old| {
        let is_news = has_live || *old != new;
        *old = new;
        is_news
    });
}
