//! Following a space: one stream for all of its topics.

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::AssertUnwindSafe,
    time::Duration,
};

use futures_util::FutureExt;
use osier_core::{Kind, TopicId};
use osier_policy::{
    Shortfall, SpaceChange, SpaceFacts, SpaceManifest, SpaceVerdict, TopicHistory, TopicState,
    WithdrawReason, space_change, space_verdict,
};
use osier_status::SyncEvent;
use tokio::{sync::mpsc, task::JoinSet, time::sleep};

use super::{
    Space, SpaceCompletion,
    completion::{Observed, PENDING, history_in, history_when},
};
use crate::{
    error::{Error, Result},
    event::Event,
    stream::Watch,
    topic::Topic,
};

/// Queued changes of all topics. When it is full, the topics' streams wait and lose nothing.
const CHANGES_WAITING_MAX: usize = 256;

/// Delay before retrying a topic that is being reopened.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Delay before restarting a space's broken stream.
const RESTART_DELAY: Duration = Duration::from_secs(5);

/// An item of a [`SpaceWatch`].
#[derive(Debug)]
pub enum SpaceEvent {
    /// The current state, sent first and after each change, also of [`SpaceWatch::completion`].
    State(SpaceState),
    /// Every listed topic has synced, failed or diverged. [`SpaceWatch::completion`] says whether
    /// that makes the space complete, and the event is repeated when the answer changes.
    Synced {
        /// The list's version.
        version: u64,
        /// How many topics it has.
        topics: usize,
        /// The topics that failed or diverged.
        degraded: Vec<TopicId>,
    },
    /// It was synced and no longer is.
    Withdrawn(WithdrawReason),
    /// The stream cannot go on. Always last.
    Broken(Error),
}

/// A snapshot of a space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceState {
    /// The list's version. `None` until one arrives.
    pub version: Option<u64>,
    /// The control topic's state.
    pub control: TopicState,
    /// The listed topics, by id.
    pub topics: Vec<SpaceMember>,
    /// The combined result.
    pub verdict: SpaceVerdict,
}

impl SpaceState {
    pub(super) fn of(facts: &SpaceFacts, names: &BTreeMap<TopicId, String>) -> Self {
        let manifest = facts.manifest.as_ref();
        let listed = manifest.map(|manifest| &manifest.topics);
        let member = |id: &TopicId| SpaceMember {
            id: *id,
            name: names.get(id).cloned().unwrap_or_default(),
            state: *facts.topics.get(id).unwrap_or(&TopicState::Pending),
        };
        Self {
            version: manifest.map(|manifest| manifest.version),
            control: facts.control,
            topics: listed.into_iter().flatten().map(member).collect(),
            verdict: space_verdict(facts),
        }
    }
}

/// One topic of a space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceMember {
    /// The topic's id.
    pub id: TopicId,
    /// Its name.
    pub name: String,
    /// Its sync state.
    pub state: TopicState,
}

#[derive(Debug)]
enum Change {
    History(TopicId, TopicHistory),
    ControlEntry,
    Broken(Error),
}

/// The stream of a space.
#[derive(Debug)]
pub struct SpaceWatch {
    space: Space,
    changes: mpsc::Receiver<Change>,
    sender: mpsc::Sender<Change>,
    /// Each task returns its topic's id when the topic needs a new stream.
    streams: JoinSet<TopicId>,
    followed: BTreeSet<TopicId>,
    observed: Observed,
    reported: Option<SpaceState>,
    completion: SpaceCompletion,
    waiting: Option<SpaceEvent>,
    broken: bool,
}

impl Space {
    /// Follows the space, and joins topics as its owner lists them.
    ///
    /// # Errors
    /// If the node is offline, or there are too many watchers.
    pub async fn watch(&self) -> Result<SpaceWatch> {
        let (sender, changes) = mpsc::channel(CHANGES_WAITING_MAX);
        let mut watch = SpaceWatch {
            space: self.clone(),
            changes,
            sender,
            streams: JoinSet::new(),
            followed: BTreeSet::new(),
            observed: Observed::default(),
            reported: None,
            completion: Observed::default().completion(self),
            waiting: None,
            broken: false,
        };
        let control = watch.watch_control().await?;
        watch.follow(&self.control, control);
        Ok(watch)
    }
}

impl SpaceWatch {
    /// The next event; none when the space was left or the node was shut down.
    pub async fn next(&mut self) -> Option<SpaceEvent> {
        loop {
            if self.broken {
                return None;
            }
            if let Some(event) = self.waiting.take() {
                return Some(event);
            }
            let state = self.observed.state(&self.space);
            let completion = self.observed.completion(&self.space);
            if self.reported.as_ref() != Some(&state) || self.completion != completion {
                return Some(self.report(&state, completion));
            }
            // This end of the channel is kept, so it does not close by itself.
            let change = tokio::select! {
                change = self.changes.recv() => change?,
                Some(ended) = self.streams.join_next(), if !self.streams.is_empty() => {
                    if let Ok(id) = ended
                        && let Err(error) = self.follow_again(id).await
                    {
                        self.broken = true;
                        let is_stopped = matches!(error, Error::Stopped);
                        return (!is_stopped).then_some(SpaceEvent::Broken(error));
                    }
                    if self.streams.is_empty() {
                        return None;
                    }
                    continue;
                }
            };
            if let Err(error) = self.take(change).await {
                self.broken = true;
                return Some(SpaceEvent::Broken(error));
            }
        }
    }

    /// Whether the space was complete at the last event.
    pub fn completion(&self) -> &SpaceCompletion {
        &self.completion
    }

    /// Drives the watch until the space is left, restarting it after errors.
    pub(super) async fn run(mut self) {
        let space = self.space.clone();
        let health = space
            .node
            .inner
            .problems
            .health("space", Some(space.id()), "");
        loop {
            let why = match AssertUnwindSafe(self.next()).catch_unwind().await {
                Ok(None) => return health.succeed(),
                Ok(Some(SpaceEvent::Broken(error))) => match error.hint() {
                    "" => error.to_string(),
                    hint => format!("{error}; {hint}"),
                },
                Ok(Some(SpaceEvent::Synced { .. })) => {
                    health.succeed();
                    continue;
                }
                Ok(Some(_)) => continue,
                Err(_) => "an internal error has occurred".to_owned(),
            };
            health.fail(format_args!(
                "cannot follow the space's list of topics: {why}"
            ));
            let Some(watch) = restart(&space).await else {
                return health.succeed();
            };
            self = watch;
        }
    }

    /// Returns the state event, and queues the transition that it implies.
    fn report(&mut self, state: &SpaceState, completion: SpaceCompletion) -> SpaceEvent {
        let before = self.reported.replace(state.clone());
        let mut before = before.map_or(SpaceVerdict::ControlPending, |state| state.verdict);
        // An equal verdict with another completion is news to those who wait for `Synced`.
        if before == state.verdict && self.completion != completion {
            before = SpaceVerdict::ControlPending;
        }
        self.completion = completion;
        if let Some(change) = space_change(&before, &state.verdict) {
            self.waiting = Some(change.into());
        }
        SpaceEvent::State(state.clone())
    }

    async fn take(&mut self, change: Change) -> Result<()> {
        match change {
            Change::History(id, history) => {
                self.observed.histories.insert(id, history);
                // A state can precede the entries that it counts.
                if id == self.space.id() {
                    self.read_manifest().await?;
                }
            }
            Change::ControlEntry => self.read_manifest().await?,
            Change::Broken(error) => return Err(error),
        }
        Ok(())
    }

    /// Reads the newest list, then joins and follows its new topics.
    async fn read_manifest(&mut self) -> Result<()> {
        let Some(manifest) = self.space.manifest()? else {
            return Ok(());
        };
        let topics = self.space.join_listed(&manifest).await?;
        self.observed.manifest = Some(SpaceManifest {
            version: manifest.version(),
            topics: topics.iter().map(Topic::id).collect(),
        });
        for topic in topics {
            self.observed
                .names
                .insert(topic.id(), topic.name().to_owned());
            if !self.followed.contains(&topic.id()) {
                let watch = topic.watch_events().await;
                self.follow_once_open(&topic, watch);
            }
        }
        Ok(())
    }

    /// Handles the end of a topic's stream: it was left or reopened, or the node stopped.
    async fn follow_again(&mut self, id: TopicId) -> Result<()> {
        self.followed.remove(&id);
        let topic = match self.space.node.topic(id) {
            Ok(topic) => topic,
            Err(Error::UnknownTopic(_)) => {
                self.observed.histories.remove(&id);
                if id == self.space.id() {
                    self.streams.abort_all();
                }
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        let watch = if id == self.space.id() {
            self.watch_control().await
        } else {
            topic.watch_events().await
        };
        self.follow_once_open(&topic, watch);
        Ok(())
    }

    /// Follows a topic, or retries later if it is being left or reopened.
    fn follow_once_open(&mut self, topic: &Topic, watch: Result<Watch>) {
        let id = topic.id();
        if let Ok(watch) = watch {
            self.follow(topic, watch);
        } else if self.followed.insert(id) {
            self.observed.histories.remove(&id);
            self.streams.spawn(async move {
                sleep(RETRY_DELAY).await;
                id
            });
        }
    }

    /// Takes the position before reading the manifest, so that a concurrent update is not missed.
    async fn watch_control(&mut self) -> Result<Watch> {
        let control = self.space.control.clone();
        let end = control.info().await?.end;
        self.read_manifest().await?;
        control.watch(end).await
    }

    fn follow(&mut self, topic: &Topic, mut watch: Watch) {
        let id = topic.id();
        let sender = self.sender.clone();
        self.followed.insert(id);
        self.streams.spawn(async move {
            while let Some(event) = watch.next().await {
                let change = match event {
                    Event::Entry { entry, .. } if entry.header().kind() == Kind::CONTROL => {
                        Some(Change::ControlEntry)
                    }
                    Event::Entry { .. } => None,
                    Event::Sync(event) => {
                        history_after(&event).map(|history| Change::History(id, history))
                    }
                    Event::Broken(error) => Some(Change::Broken(error)),
                };
                if let Some(change) = change
                    && sender.send(change).await.is_err()
                {
                    break;
                }
            }
            id
        });
    }
}

/// Retries until the space can be watched. `None` if it was left or the node stopped.
async fn restart(space: &Space) -> Option<SpaceWatch> {
    loop {
        sleep(RESTART_DELAY).await;
        let known = space.node.topic(space.id());
        if let Err(Error::UnknownTopic(_) | Error::Stopped) = known {
            return None;
        }
        if let Ok(watch) = space.watch().await {
            return Some(watch);
        }
    }
}

impl From<SpaceChange> for SpaceEvent {
    fn from(change: SpaceChange) -> Self {
        match change {
            SpaceChange::Synced {
                version,
                topics,
                degraded,
            } => Self::Synced {
                version,
                topics,
                degraded,
            },
            SpaceChange::Withdrawn(reason) => Self::Withdrawn(reason),
        }
    }
}

fn history_after(event: &SyncEvent) -> Option<TopicHistory> {
    match event {
        SyncEvent::State(state) => Some(history_in(state)),
        // `CaughtUp` does not say to what extent. This event follows it.
        SyncEvent::HistorySynced(synced) => Some(history_when(synced)),
        SyncEvent::HistorySyncFailed { .. } => Some(TopicHistory::Incomplete(Shortfall::Failed)),
        SyncEvent::Diverged { .. } => Some(TopicHistory::Incomplete(Shortfall::Diverged)),
        SyncEvent::Behind { .. } => Some(PENDING),
        _ => None,
    }
}
