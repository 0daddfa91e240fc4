//! Following a space: one stream for all of its topics.

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::AssertUnwindSafe,
    time::Duration,
};

use futures_util::FutureExt;
use osier_core::{Control, Kind, Retraction, TopicId};
use osier_policy::{
    Shortfall, SpaceChange, SpaceFacts, SpaceManifest, SpaceVerdict, TopicState, WithdrawReason,
    space_change, space_verdict,
};
use osier_status::SyncEvent;
use osier_task::{JoinSet, sleep};
use tokio::sync::mpsc;

use super::{
    RosterWatch, Space, SpaceCompletion, SpaceCursor, SpaceMessage, SpaceUpdate,
    closed::AdminRetractions,
    completion::{Observed, TopicVerdict},
    tickets_in,
};
use crate::{
    cursor::Cursor,
    error::{Error, Result},
    event::Event,
    position::Position,
    stream::{Reported, Watch},
    topic::Topic,
};

/// Queued changes of all topics, each of which may be a message of 1 MiB. When it is full, the topics'
/// streams wait and lose nothing.
const CHANGES_WAITING_MAX: usize = 32;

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
    Verdict(TopicId, TopicVerdict),
    Manifest,
    Access(TopicId),
    /// For a stream with messages, with its topic and the resume point after it.
    Update(TopicId, Cursor, Box<SpaceUpdate>),
    Broken(Error),
}

/// The stream of a space.
#[derive(Debug)]
pub struct SpaceWatch {
    space: Space,
    changes: mpsc::Receiver<Change>,
    sender: mpsc::Sender<Change>,
    /// A closed space lists its topics there, and not in its control topic.
    roster: Option<RosterWatch>,
    /// Only a stream with messages, of a closed space, has them.
    retractions: Option<AdminRetractions>,
    /// Each task returns its topic's id when the topic needs a new stream, and how far it has read.
    streams: JoinSet<(TopicId, Option<Cursor>)>,
    followed: BTreeSet<TopicId>,
    has_messages: bool,
    /// Where each topic's next stream of messages begins. For one that is missing, at its start.
    cursors: BTreeMap<TopicId, Cursor>,
    /// How far the reader has got, which is behind the topics' streams.
    pub(super) delivered: SpaceCursor,
    /// Topics whose updates were left out while they were off the list.
    skipped: BTreeSet<TopicId>,
    observed: Observed,
    /// Whether `observed` may differ from what was reported. A message does not change it.
    is_report_due: bool,
    states: States,
    reported: Option<SpaceState>,
    completion: SpaceCompletion,
    waiting: Option<SpaceEvent>,
    broken: bool,
}

/// Which states a watch reports. Each takes time for every topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum States {
    All,
    /// None while further changes wait.
    Latest,
}

impl Space {
    /// Follows the space, and joins topics as its owner lists them.
    ///
    /// # Errors
    /// If the node is offline, or there are too many watchers.
    pub async fn watch(&self) -> Result<SpaceWatch> {
        SpaceWatch::start(self, None).await
    }
}

impl SpaceWatch {
    /// Only a stream with messages has a point to start `from`.
    pub(super) async fn start(space: &Space, from: Option<SpaceCursor>) -> Result<Self> {
        let (sender, changes) = mpsc::channel(CHANGES_WAITING_MAX);
        let in_roster = from
            .as_ref()
            .filter(|_| space.is_closed())
            .map(SpaceCursor::without_topics);
        let mut watch = Self {
            space: space.clone(),
            retractions: in_roster.clone().map(AdminRetractions::new),
            changes,
            sender,
            roster: space
                .is_closed()
                .then(|| space.watch_roster())
                .transpose()?,
            streams: JoinSet::new(),
            followed: BTreeSet::new(),
            has_messages: from.is_some(),
            delivered: in_roster.unwrap_or(SpaceCursor::START),
            cursors: BTreeMap::new(),
            skipped: BTreeSet::new(),
            observed: Observed::default(),
            is_report_due: true,
            states: States::All,
            reported: None,
            completion: Observed::default().completion(space),
            waiting: None,
            broken: false,
        };
        if let Some(from) = from {
            for topic in space.joined_topics()? {
                if let Some(cursor) = from.get(topic.id()) {
                    topic.resume(cursor).await?;
                    watch.cursors.insert(topic.id(), cursor);
                    watch.delivered.set(topic.id(), cursor);
                }
            }
        }
        let control = watch.watch_control().await?;
        watch.follow(&space.control, control);
        Ok(watch)
    }

    /// The next event; none when the space was left or the node was shut down.
    pub async fn next(&mut self) -> Option<SpaceEvent> {
        loop {
            if let SpaceUpdate::Event(event) = self.next_update().await? {
                return Some(event);
            }
        }
    }

    pub(super) async fn next_update(&mut self) -> Option<SpaceUpdate> {
        loop {
            if self.broken {
                return None;
            }
            if let Some(event) = self.due_event() {
                return Some(SpaceUpdate::Event(event));
            }
            if let Some(update) = self.due_retraction() {
                return Some(update);
            }
            if let Some(topic) = self.take_listed_again() {
                return Some(SpaceUpdate::Gap(Box::new(topic)));
            }
            // This end of the channel is kept, so it does not close by itself.
            let taken = tokio::select! {
                change = self.changes.recv() => self.take(change?).await,
                () = RosterWatch::changed(self.roster.as_mut()) => self.take(Change::Manifest).await,
                Some(ended) = self.streams.join_next(), if !self.streams.is_empty() => {
                    let mut followed = Ok(None);
                    if let Ok((id, cursor)) = ended {
                        followed = self.follow_again(id, cursor).await.map(|()| None);
                    }
                    if followed.is_ok() && self.streams.is_empty() {
                        return None;
                    }
                    followed
                }
            };
            match taken {
                Ok(Some(update)) => return Some(*update),
                Ok(None) => {}
                Err(error) => {
                    self.broken = true;
                    // Whatever was under way fails when the space is left, or the node stops.
                    let known = self.space.node.topic(self.space.id());
                    let is_over = matches!(error, Error::Stopped)
                        || matches!(known, Err(Error::UnknownTopic(_) | Error::Stopped));
                    return (!is_over).then_some(SpaceUpdate::Event(SpaceEvent::Broken(error)));
                }
            }
        }
    }

    fn due_event(&mut self) -> Option<SpaceEvent> {
        if let Some(event) = self.waiting.take() {
            return Some(event);
        }
        let is_outdated = self.states == States::Latest && !self.changes.is_empty();
        if is_outdated || !std::mem::take(&mut self.is_report_due) {
            return None;
        }
        let state = self.observed.state(&self.space);
        let completion = self.observed.completion(&self.space);
        if self.reported.as_ref() == Some(&state) && self.completion == completion {
            return None;
        }
        Some(self.report(&state, completion))
    }

    fn due_retraction(&mut self) -> Option<SpaceUpdate> {
        loop {
            let due = self.retractions.as_mut()?.next()?;
            if let Some(record) = due.record {
                self.delivered.set_record(record);
            }
            if let Ok(topic) = self.space.node.topic(due.topic) {
                return Some(SpaceUpdate::Retracted(Box::new(topic), due.message));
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
            self.states = States::Latest;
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
        if before == state.verdict && self.completion.incomplete != completion.incomplete {
            before = SpaceVerdict::ControlPending;
        }
        self.completion = completion;
        if let Some(change) = space_change(&before, &state.verdict) {
            self.waiting = Some(change.into());
        }
        SpaceEvent::State(state.clone())
    }

    /// Applies a change, or returns the update that it carries.
    async fn take(&mut self, change: Change) -> Result<Option<Box<SpaceUpdate>>> {
        match change {
            Change::Verdict(id, verdict) => {
                self.is_report_due = true;
                let has_failed = verdict.has_failed();
                self.observed.topics.insert(id, verdict);
                if id == self.space.id() {
                    // A state can precede the entries that it counts.
                    self.read_manifest().await?;
                    self.help_failed_topics().await?;
                } else if has_failed && self.observed.is_listed(id) {
                    self.space.introduce_archives(id).await?;
                }
            }
            Change::Manifest => {
                self.read_manifest().await?;
                self.space.copy_after_fork()?;
            }
            Change::Access(id) if id == self.space.id() => self.space.copy_after_fork()?,
            Change::Access(_) => {}
            Change::Update(id, cursor, mut update) if self.observed.is_listed(id) => {
                // The topic's stream has the handle from before any rename.
                if let Some(topic) = update.topic_mut()
                    && self
                        .observed
                        .names
                        .get(&id)
                        .is_some_and(|name| name != topic.name())
                    && let Ok(renamed) = self.space.node.topic(id)
                {
                    *topic = renamed;
                }
                self.delivered.set(id, cursor);
                if let (Some(retractions), SpaceUpdate::Message(message)) =
                    (&mut self.retractions, &*update)
                {
                    retractions.note_delivery(id, message.entry.hash());
                }
                return Ok(Some(update));
            }
            Change::Update(id, ..) => _ = self.skipped.insert(id),
            Change::Broken(error) => return Err(error),
        }
        Ok(None)
    }

    fn take_listed_again(&mut self) -> Option<Topic> {
        let id = *self
            .skipped
            .iter()
            .find(|id| self.observed.is_listed(**id))?;
        self.skipped.remove(&id);
        self.space.node.topic(id).ok()
    }

    /// The control topic may have found an archive since these topics were joined.
    async fn help_failed_topics(&mut self) -> Result<()> {
        for (&id, verdict) in &self.observed.topics {
            if verdict.has_failed() && self.observed.is_listed(id) {
                self.space.introduce_archives(id).await?;
            }
        }
        Ok(())
    }

    /// Reads the newest list, then joins and follows its new topics.
    async fn read_manifest(&mut self) -> Result<()> {
        let Some(manifest) = self.space.manifest()? else {
            return Ok(());
        };
        let mut topics = Vec::new();
        for listed in tickets_in(Some(&manifest))? {
            topics.push(self.space.join_listed(&listed).await?);
        }
        if let Some(retractions) = &mut self.retractions {
            retractions.read(&self.space)?;
        }
        self.is_report_due = true;
        self.observed.manifest = Some(SpaceManifest {
            version: manifest.version(),
            topics: topics.iter().map(Topic::id).collect(),
        });
        for topic in topics {
            self.observed
                .names
                .insert(topic.id(), topic.name().to_owned());
            if !self.followed.contains(&topic.id()) {
                let watch = self.watch_listed(&topic).await;
                self.follow_once_open(&topic, watch);
            }
        }
        Ok(())
    }

    /// Handles the end of a topic's stream: it was left or reopened, or the node stopped.
    async fn follow_again(&mut self, id: TopicId, cursor: Option<Cursor>) -> Result<()> {
        self.is_report_due = true;
        self.followed.remove(&id);
        if let Some(cursor) = cursor {
            self.cursors.insert(id, cursor);
        }
        let topic = match self.space.node.topic(id) {
            Ok(topic) => topic,
            Err(Error::UnknownTopic(_)) => {
                self.observed.topics.remove(&id);
                self.cursors.remove(&id);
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
            self.watch_listed(&topic).await
        };
        self.follow_once_open(&topic, watch);
        Ok(())
    }

    async fn watch_listed(&mut self, topic: &Topic) -> Result<Watch> {
        if !self.has_messages {
            return topic.watch_events().await;
        }
        let mut from = Position::START;
        if let Some(&cursor) = self.cursors.get(&topic.id()) {
            match topic.resume(cursor).await {
                Ok(position) => from = position,
                Err(error) if error.must_start_over() => {}
                Err(error) => return Err(error),
            }
        }
        topic.raise_demand(osier_session::Demand::New).await?;
        // This stream reads an admin's retractions itself, for all topics.
        topic.watch_stored(from, Reported::None).await
    }

    /// Follows a topic, or retries later if it is being left or reopened.
    fn follow_once_open(&mut self, topic: &Topic, watch: Result<Watch>) {
        let id = topic.id();
        if let Ok(watch) = watch {
            self.follow(topic, watch);
        } else if self.followed.insert(id) {
            self.observed.topics.remove(&id);
            self.streams.spawn(async move {
                sleep(RETRY_DELAY).await;
                (id, None)
            });
        }
    }

    /// Takes the position before reading the manifest, so that a concurrent update is not missed.
    async fn watch_control(&mut self) -> Result<Watch> {
        let control = self.space.control.clone();
        let end = control.info().await?.end;
        self.read_manifest().await?;
        control.watch_stored(end, Reported::None).await
    }

    fn follow(&mut self, topic: &Topic, mut watch: Watch) {
        let id = topic.id();
        let topic = topic.clone();
        let sender = self.sender.clone();
        self.followed.insert(id);
        let mut is_beginning =
            self.has_messages && id != self.space.id() && watch.position() == Position::START;
        self.streams.spawn(async move {
            let mut before = watch.cursor();
            'stream: while let Some(event) = watch.next().await {
                // A topic is promised from its first message, which a light or replay node may not keep.
                let is_synced = matches!(event, Event::Sync(SyncEvent::HistorySynced(_)));
                let is_first =
                    before.position() < watch.position() && before.position() == Position::START;
                let lacks_beginning =
                    is_beginning && (is_first || is_synced) && has_floor(&topic).await;
                is_beginning &= !lacks_beginning && !is_synced;
                let gap = (lacks_beginning || watch.follows_gap()).then(|| {
                    Change::Update(
                        id,
                        before,
                        Box::new(SpaceUpdate::Gap(Box::new(topic.clone()))),
                    )
                });
                before = watch.cursor();
                for change in gap
                    .into_iter()
                    .chain(change_in(&topic, before, event).await)
                {
                    if sender.send(change).await.is_err() {
                        break 'stream;
                    }
                }
            }
            (id, Some(watch.cursor()))
        });
    }
}

/// Errs towards a gap if the store cannot be read.
async fn has_floor(topic: &Topic) -> bool {
    let info = topic.info().await;
    !info.is_ok_and(|info| info.coverage.is_complete())
}

async fn change_in(topic: &Topic, at: Cursor, event: Event) -> Option<Change> {
    let update = |update| Some(Change::Update(topic.id(), at, Box::new(update)));
    match event {
        // The removed messages may have been delivered.
        Event::Sync(SyncEvent::Withdrawn { .. }) => {
            update(SpaceUpdate::Gap(Box::new(topic.clone())))
        }
        Event::Entry {
            entry,
            position,
            phase,
        } => {
            if matches!(entry.header().kind(), Kind::APPLICATION | Kind::NOSTR) {
                return update(SpaceUpdate::Message(Box::new(SpaceMessage {
                    topic: topic.clone(),
                    entry,
                    position,
                    phase,
                })));
            }
            if let Some(record) = Retraction::of(&entry) {
                return match topic.may_retract(entry.signer(), record.target()).await {
                    Ok(true) => update(SpaceUpdate::Retracted(
                        Box::new(topic.clone()),
                        record.target(),
                    )),
                    Ok(false) => None,
                    // Only an archive could say who wrote the target.
                    Err(Error::EntryOutOfReach(_)) => {
                        update(SpaceUpdate::Gap(Box::new(topic.clone())))
                    }
                    Err(error) => Some(Change::Broken(error)),
                };
            }
            // Reading the list again for each of a thousand grants would take quadratic time.
            match Control::of(&entry)? {
                Control::Space(_) => Some(Change::Manifest),
                Control::Grant { .. } | Control::Revoke { .. } => Some(Change::Access(topic.id())),
                _ => None,
            }
        }
        Event::Sync(event) => Some(Change::Verdict(topic.id(), verdict_after(&event)?)),
        Event::Broken(error) => Some(Change::Broken(error)),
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

fn verdict_after(event: &SyncEvent) -> Option<TopicVerdict> {
    match event {
        SyncEvent::State(state) => Some(TopicVerdict::of(state)),
        // `CaughtUp` does not say to what extent. This event follows it.
        SyncEvent::HistorySynced(synced) => Some(TopicVerdict::synced(synced)),
        SyncEvent::HistorySyncFailed { .. } => Some(TopicVerdict::incomplete(Shortfall::Failed)),
        SyncEvent::Diverged { .. } => Some(TopicVerdict::incomplete(Shortfall::Diverged)),
        SyncEvent::Behind { .. } => Some(TopicVerdict::PENDING),
        _ => None,
    }
}
