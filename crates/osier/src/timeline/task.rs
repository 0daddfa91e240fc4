//! The task behind a timeline. It follows the engine and the log, and publishes each change.

use std::{
    future::pending,
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::FutureExt;
use osier_core::TopicId;
use osier_runtime::{EventStream, TimelineFeed, wall_clock};
use osier_session::{Anchor, Lsn, MessageSet};
use osier_status::{EntryPhase, SyncEvent, TopicPhase};
use osier_sync::{Composer, News, Unproven, Wanted};
use osier_task::sleep;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::{
    Backlog,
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

/// How often to look whether a window has changed although nothing was reported.
const LOOK_AGAIN_EVERY: Duration = Duration::from_secs(10);

pub(super) struct Task {
    /// Weak, so that a timeline keeps neither the node running nor its store open.
    node: Weak<Inner>,
    /// `None` while offline.
    engine: Option<(TimelineFeed, EventStream)>,
    topic: TopicId,
    requests: watch::Receiver<Request>,
    discards: watch::Receiver<()>,
    /// The last request that the composer has seen.
    request: Request,
    /// The last that the engine has seen.
    wanted: Wanted,
    /// Shared only with the blocking thread that this task waits for.
    composer: Arc<Mutex<Composer>>,
    news: News,
    phase: Option<TopicPhase>,
    is_complete: bool,
    backlog: Arc<Mutex<Backlog>>,
}

impl Task {
    pub(super) async fn start(
        topic: &Topic,
        mut wanted: Wanted,
        requests: watch::Receiver<Request>,
        backlog: Arc<Mutex<Backlog>>,
    ) -> Result<Self> {
        let request = *requests.borrow();
        wanted.anchor = locate(topic, wanted.anchor).await?;
        let mut engine = None;
        if let Some(node) = topic.inner.running() {
            // A topic that a space is joining is in the store a moment before the engine has it.
            let _joined = topic.inner.lock_topic(topic.id()).await;
            let feed = node.timeline(topic.id(), wanted.clone()).await?;
            engine = Some((feed, node.events(topic.id()).await?));
        }
        let mut composer = Composer::new(topic.inner.id(), topic.authors()?, wanted.clone());
        if engine.is_none() {
            composer.archived = topic.stored_archived().await?;
            composer.first_undelivered = topic.stored_first_undelivered().await?;
        }
        Ok(Self {
            node: Arc::downgrade(&topic.inner),
            engine,
            topic: topic.id(),
            requests,
            discards: topic.inner.discards.subscribe(),
            request,
            wanted,
            composer: Arc::new(Mutex::new(composer)),
            news: News::default(),
            phase: None,
            is_complete: false,
            backlog,
        })
    }

    /// Runs until the timeline is dropped, the topic is left or the node stops.
    pub(super) async fn run(mut self, updates: watch::Sender<TimelineUpdate>) {
        loop {
            let is_timed = changes_with_time(&updates.borrow());
            let goes_on = tokio::select! {
                () = updates.closed() => false,
                goes_on = self.wait(is_timed) => goes_on,
            };
            if !goes_on {
                return;
            }
            let update = self.update().await;
            let mut backlog = self.backlog.lock();
            match update {
                Ok(update) => publish(&updates, &mut backlog, update),
                Err(Error::Stopped) => return,
                Err(error) => return backlog.error = Some(error),
            }
        }
    }

    /// Waits until the window may have changed. Returns `false` if the timeline is over.
    async fn wait(&mut self, is_timed: bool) -> bool {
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
            Ok(()) = self.discards.changed() => {
                self.news.has_removals = true;
                return true;
            }
            () = sleep(LOOK_AGAIN_EVERY), if is_timed => return true,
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
        let store = node.store()?;
        let replacements = Arc::clone(&node.replacements);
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
        let composition = blocking(compose).await?;
        replacements.note(&composition.values);
        for message in &composition.messages {
            replacements.note(&message.values);
        }
        let has_other_unfetched = self.composer.lock().wanted.unfetched != self.wanted.unfetched;
        if has_other_unfetched {
            let node = self.node.upgrade().ok_or(Error::Stopped)?;
            self.tell_engine(&node).await?;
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
                withheld_labels: composition.withheld_labels,
                lost_before: self.composer.lock().lost_before(self.topic),
            },
            place: composition.place,
            revision: self.request.revision,
            read_mark: composition.read_mark.in_topic(self.topic),
            values: composition.values,
            unread: composition.unread,
        })
    }

    /// Tells the engine of new pages and live messages. Its next state then speaks of them.
    async fn resize(&mut self, node: &Inner) -> Result<()> {
        let request = *self.requests.borrow_and_update();
        if request.revision > self.request.revision {
            let wanted = &mut self.composer.lock().wanted;
            // A page continues from what is shown, which includes what has arrived live.
            let (older, newer) = wanted.sides();
            wanted.older = older + (request.window.older - self.request.window.older);
            wanted.newer = newer + (request.window.newer - self.request.window.newer);
            wanted.grown = 0;
        }
        self.request = request;
        self.tell_engine(node).await
    }

    async fn tell_engine(&mut self, node: &Inner) -> Result<()> {
        let wanted = self.composer.lock().wanted.clone();
        if let (Some((feed, _)), Some(running)) = (&self.engine, node.running())
            && std::mem::replace(&mut self.wanted, wanted.clone()) != wanted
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
    let stored =
        topic.read(move |view| MessageSet::Topic.mark_of(view, &hash).map_err(Error::read));
    match stored.await? {
        Some(mark) => Ok(Some(Anchor::At(mark))),
        None => Ok(anchor),
    }
}

/// No event says that the clock has reached a message from the future, or that the store's index is whole.
fn changes_with_time(update: &TimelineUpdate) -> bool {
    update.messages.last().is_some_and(|last| last.is_future)
        || update.status.unproven == Some(Unproven::Indexing)
}

/// Wakes the reader, unless nothing has changed for it.
fn publish(
    updates: &watch::Sender<TimelineUpdate>,
    backlog: &mut Backlog,
    mut new: TimelineUpdate,
) {
    let has_live = !new.live.is_empty();
    backlog.live.extend(new.live.drain(..));
    let excess = backlog.live.len().saturating_sub(LIVE_WAITING_MAX);
    backlog.live.drain(..excess);
    updates.send_if_modified(|old| {
        let is_news = has_live || *old != new;
        *old = new;
        is_news
    });
}
