//! Watches the node's topics for completion and new entries.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use osier::{
    CompletionDetail, Coverage, Fault, Lsn, NodeId, Osier, Role, SyncEvent, Synced, Topic, TopicId,
    TopicPhase, internal::Rest,
};
use osier_nostr::{groups::HeldBack, nip::nip17::Gate};
use osier_nostr_db::EventIndex;
use parking_lot::Mutex;
use tokio::{
    sync::watch,
    task::{AbortHandle, JoinSet},
};

use crate::{
    Attached,
    ingest::gossip::Inbound,
    limit,
    live::feed::LogRange,
    query::{suspension::Suspension, unfinished::UnfinishedImports},
    server::workers::Workers,
};

/// `EOSE` carries `finish` only if every served topic is complete.
#[derive(Debug)]
pub(crate) struct Completion {
    topics: Mutex<BTreeMap<TopicId, ServedTopic>>,
    /// The version of the topic list that `topics` reflects.
    version: AtomicU64,
    changes: watch::Receiver<u64>,
    /// How many topics must be joined: all configured ones, and at least one.
    required: usize,
    suspension: Suspension,
    gate: Gate,
    imports: Arc<UnfinishedImports>,
}

#[derive(Debug)]
struct ServedTopic {
    state: TopicCompletion,
    prunes: bool,
    /// Whether it prunes without a bucket, and so never fetches old records.
    skips_records: bool,
    stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// It has an archive, and has yet to sync for the first time.
    New,
    Recovering,
    Established,
}

impl Stage {
    fn after(self, event: &SyncEvent, detail: &CompletionDetail) -> Self {
        if detail.is_recovering {
            Self::Recovering
        } else if self == Self::New && !ends_first_sync(event) && detail.complete_until.is_none() {
            Self::New
        } else {
            Self::Established
        }
    }
}

impl ServedTopic {
    fn may_lack_records(&self) -> bool {
        self.stage == Stage::Recovering || self.skips_records && !self.state.is_complete()
    }
}

/// From best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
enum TopicCompletion {
    /// Complete, because no other node could hold more.
    Sole,
    /// A trusted provider confirmed the whole history.
    Complete,
    /// Complete but for what this archive, and perhaps others, may have taken while out of reach.
    Away(NodeId),
    /// Some node has not finished an import. No single topic has this state.
    Importing,
    /// Complete as of a bucket's last upload. Events taken since then can have any date, so this
    /// settles no filter.
    Archived,
    /// Confirmed only from some time on.
    From,
    Pending,
    Failed,
    Diverged,
}

impl TopicCompletion {
    const fn is_complete(self) -> bool {
        matches!(self, Self::Sole | Self::Complete | Self::Away(_))
    }

    const fn lacks_nothing(self) -> bool {
        matches!(self, Self::Sole | Self::Complete)
    }

    fn of(phase: TopicPhase, synced: Option<&Synced>) -> Self {
        match (phase, synced) {
            (TopicPhase::Synced, Some(synced)) => Self::synced(synced),
            (TopicPhase::Synced, None) | (TopicPhase::Syncing | TopicPhase::Behind, _) => {
                Self::Pending
            }
            (TopicPhase::Diverged, _) => Self::Diverged,
            (TopicPhase::Failed, _) => Self::Failed,
        }
    }

    fn synced(synced: &Synced) -> Self {
        if synced.coverage != Coverage::Complete {
            Self::From
        } else if synced.as_of.is_some() {
            Self::Archived
        } else if let Some(away) = synced.away.first() {
            Self::Away(away.node)
        } else if synced.session.is_none() {
            Self::Sole
        } else {
            Self::Complete
        }
    }
}

impl Completion {
    pub(crate) fn new(
        changes: watch::Receiver<u64>,
        configured: usize,
        gate: Gate,
        imports: Arc<UnfinishedImports>,
    ) -> Self {
        Self {
            imports,
            gate,
            topics: Mutex::default(),
            // Until the list has been read once, nothing is complete.
            version: AtomicU64::new(u64::MAX),
            changes,
            required: configured.max(1),
            suspension: Suspension::new(),
        }
    }

    pub(crate) fn imports(&self) -> &UnfinishedImports {
        &self.imports
    }

    /// Enough for decisions about groups, which must go on while an archive is away.
    pub(crate) fn is_complete(&self) -> bool {
        self.is_every_topic(TopicCompletion::is_complete)
    }

    /// What `finish` and exact counts need (`NOS-60`).
    pub(crate) fn lacks_nothing(&self) -> bool {
        self.is_every_topic(TopicCompletion::lacks_nothing)
    }

    pub(crate) fn absent_archive(&self) -> Option<(TopicId, NodeId)> {
        self.topics
            .lock()
            .iter()
            .find_map(|(topic, served)| match served.state {
                TopicCompletion::Away(archive) => Some((*topic, archive)),
                _ => None,
            })
    }

    fn is_every_topic(&self, holds: fn(TopicCompletion) -> bool) -> bool {
        // The known states can be outdated in two ways: the node's list of topics has changed and
        // the watcher has not caught up, or the process was suspended.
        let current = self.version.load(Ordering::SeqCst) == *self.changes.borrow()
            && !self.suspension.check();
        let topics = self.topics.lock();
        // `all` is true of no topics, so the configured ones must also be present.
        current
            && topics.len() >= self.required
            && topics.values().all(|served| holds(served.state))
    }

    pub(crate) fn is_topic_complete(&self, topic: TopicId) -> bool {
        if self.suspension.check() {
            return false;
        }
        let topics = self.topics.lock();
        topics
            .get(&topic)
            .is_some_and(|served| served.state.is_complete())
    }

    pub(crate) fn keeps_everything(&self) -> bool {
        !self.topics.lock().values().any(|served| served.prunes)
    }

    /// The state of the topic that is worst off, as one word.
    pub(crate) fn worst_state(&self) -> &'static str {
        let is_outdated = self.suspension.check();
        let is_importing = self.imports.is_any();
        let topics = self.topics.lock();
        let states = topics.values().map(|served| served.state);
        let mut worst = states.max().unwrap_or(TopicCompletion::Pending);
        if is_outdated || topics.len() < self.required {
            worst = worst.max(TopicCompletion::Pending);
        }
        if is_importing {
            worst = worst.max(TopicCompletion::Importing);
        }
        worst.into()
    }

    async fn until_suspended(&self) {
        while !self.suspension.check() {
            tokio::time::sleep(limit::SUSPENSION_CHECK_INTERVAL).await;
        }
    }

    /// Changes the served topics, and tells the gate whether one of them may lack records (`NOS-260`, `GRP-213`).
    fn edit(&self, edit: impl FnOnce(&mut BTreeMap<TopicId, ServedTopic>)) {
        let mut topics = self.topics.lock();
        edit(&mut topics);
        let lacks_records = topics.values().any(ServedTopic::may_lack_records);
        self.gate.set_lacks_records(lacks_records);
        if self.gate.groups().is_none() {
            let is_any_new = topics.values().any(|served| served.stage == Stage::New);
            let elsewhere = self.gate.hosted_elsewhere();
            elsewhere.set_may_lack_records(lacks_records || is_any_new);
        }
    }
}

/// Follows the served topics, including those joined later.
#[derive(Debug)]
pub(crate) struct TopicWatcher {
    osier: Osier,
    /// `None` serves all topics.
    served: Option<BTreeSet<TopicId>>,
    completion: Arc<Completion>,
    changes: watch::Receiver<u64>,
    index: EventIndex,
    feed: Feed,
    inbound: Arc<Inbound>,
    held_back: HeldBack,
    tasks: JoinSet<()>,
    watched: BTreeMap<TopicId, AbortHandle>,
    /// The last position fed per topic. Kept after leaving, since the topic may be rejoined.
    fed: BTreeMap<TopicId, Arc<AtomicU64>>,
}

const RETRY_DELAY: Duration = Duration::from_secs(1);

pub(crate) type Feed = Arc<Workers<LogRange>>;

impl TopicWatcher {
    pub(crate) async fn start(
        attached: &Attached,
        feed: Feed,
        inbound: Arc<Inbound>,
    ) -> osier::Result<Self> {
        let osier = attached.osier.clone();
        let served = attached.settings.topics.clone();
        let gate = attached.settings.nostr.gate.clone();
        let imports = Arc::clone(&attached.unfinished);
        let changes = osier.topic_changes();
        let configured = served.as_ref().map_or(0, BTreeSet::len);
        let held_back = gate.held_back().clone();
        let mut watcher = Self {
            completion: Arc::new(Completion::new(changes.clone(), configured, gate, imports)),
            osier,
            served,
            changes,
            index: attached.index.clone(),
            feed,
            inbound,
            held_back,
            tasks: JoinSet::new(),
            watched: BTreeMap::new(),
            fed: BTreeMap::new(),
        };
        watcher.refresh(Start::Now).await?;
        Ok(watcher)
    }

    pub(crate) fn completion(&self) -> Arc<Completion> {
        Arc::clone(&self.completion)
    }

    pub(crate) async fn run(mut self) {
        let mut current = true;
        let mut rest = Rest::after(Duration::ZERO);
        loop {
            tokio::select! {
                changed = async { rest.end().await; self.changes.changed().await } => {
                    if changed.is_err() {
                        return;
                    }
                }
                // Reopening a topic in another role ends its stream.
                Some(_) = self.tasks.join_next() => {}
                () = tokio::time::sleep(RETRY_DELAY), if !current => {}
                () = self.completion.until_suspended() => self.start_over().await,
            }
            let begun = Instant::now();
            let refreshed = self.refresh(Start::Beginning).await;
            rest = Rest::after(begun.elapsed());
            if let Err(error) = &refreshed {
                // Until a retry succeeds, nothing is complete and live events are delayed.
                tracing::error!(%error, "cannot read the node's topics");
            }
            current = refreshed.is_ok();
        }
    }

    /// Drops what was reported before a suspension, so that each topic's state is asked for again.
    async fn start_over(&mut self) {
        self.tasks.shutdown().await;
        for served in self.completion.topics.lock().values_mut() {
            served.state = TopicCompletion::Pending;
        }
        // Last: the old tasks have ended and their reports are reset, so none can count again.
        self.completion.suspension.forget();
    }

    async fn refresh(&mut self, start: Start) -> osier::Result<()> {
        let version = *self.changes.borrow_and_update();
        let mut topics = self.osier.topics()?;
        // They have no events, and their state is no business of a relay's clients.
        topics.retain(|topic| !topic.is_closed());
        if let Some(served) = &self.served {
            topics.retain(|topic| served.contains(&topic.id()));
        }
        let ids: BTreeSet<TopicId> = topics.iter().map(Topic::id).collect();
        self.forget(|id| !ids.contains(id));
        for topic in topics {
            // Following thousands of topics must not look like a suspension.
            self.completion.suspension.check();
            let ended = |handle: &AbortHandle| handle.is_finished();
            if self.watched.get(&topic.id()).is_none_or(ended) {
                match self.follow(topic, start).await {
                    // Left or reopened meanwhile. It stays pending until the list changes again.
                    Err(error) if error.fault() == Fault::Unknown => {}
                    watcher => watcher?,
                }
            }
        }
        // Last, so that every topic of this version is listed before anything counts as complete.
        self.completion.version.store(version, Ordering::SeqCst);
        Ok(())
    }

    fn forget(&mut self, gone: impl Fn(&TopicId) -> bool) {
        self.completion
            .edit(|topics| topics.retain(|id, _| !gone(id)));
        self.watched.retain(|id, handle| {
            let gone = gone(id);
            if gone {
                handle.abort();
                self.completion.imports.note_change(*id);
                self.held_back.observe_dangling(*id, u64::MAX);
            }
            !gone
        });
    }

    async fn follow(&mut self, topic: Topic, start: Start) -> osier::Result<()> {
        let id = topic.id();
        let served = ServedTopic {
            state: TopicCompletion::Pending,
            prunes: topic.role() == Role::Replay,
            skips_records: self.osier.store()?.omits_entries(id)?,
            stage: Stage::New,
        };
        // Listed as pending before the first await, so that it withholds `finish` from here on.
        self.completion.edit(|topics| _ = topics.insert(id, served));
        let mut events = topic.events().await?;
        let Some((upto, event)) = events.next().await else {
            return Ok(());
        };
        note_dangling(&self.held_back, id, &event);
        update_completion(&self.completion, id, &event, events.completion());
        let before = self.fed.entry(id).or_default();
        if start == Start::Now {
            before.store(upto.get(), Ordering::SeqCst);
        }
        // A recreated log may be shorter than the old one.
        before.fetch_min(upto.get(), Ordering::SeqCst);
        let before = Arc::clone(before);
        let mut ephemeral_items = topic.ephemeral().await?;
        let completion = Arc::clone(&self.completion);
        let feed = Arc::clone(&self.feed);
        let index = self.index.clone();
        let inbound = Arc::clone(&self.inbound);
        let held_back = self.held_back.clone();
        let handle = self.tasks.spawn(async move {
            let feed_up_to = |upto: Lsn| {
                // `fetch_max` hands each position to the feed once, however often it is reported.
                let after = Lsn::new(before.fetch_max(upto.get(), Ordering::SeqCst));
                if upto > after {
                    // Reading the records of imports would make the store index these events first.
                    if !index.are_known_events(id, after, upto) {
                        completion.imports.note_change(id);
                    }
                    feed.submit(LogRange {
                        topic: id,
                        after,
                        upto,
                    });
                }
            };
            feed_up_to(upto);
            loop {
                let next = tokio::select! {
                    next = events.next() => next,
                    Some((kind, item)) = ephemeral_items.next() => {
                        inbound.receive(kind, item);
                        continue;
                    }
                };
                let Some((upto, event)) = next else { return };
                let upto = match event {
                    SyncEvent::Appended { upto: last, .. } => last.max(upto),
                    _ => upto,
                };
                feed_up_to(upto);
                note_dangling(&held_back, id, &event);
                update_completion(&completion, id, &event, events.completion());
            }
        });
        self.watched.insert(id, handle);
        Ok(())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Start {
    /// At startup: clients will read existing events from the index.
    Now,
    /// For a topic joined later: all its events are new to current subscribers.
    Beginning,
}

fn note_dangling(held_back: &HeldBack, topic: TopicId, event: &SyncEvent) {
    let synced = match event {
        SyncEvent::State(state) => state.synced.as_ref(),
        SyncEvent::HistorySynced(synced) => Some(synced),
        _ => None,
    };
    if let Some(synced) = synced {
        held_back.observe_dangling(topic, synced.dangling);
    }
}

fn update_completion(
    completion: &Completion,
    topic: TopicId,
    event: &SyncEvent,
    detail: &CompletionDetail,
) {
    let state = match event {
        SyncEvent::State(state) => TopicCompletion::of(state.phase, state.synced.as_ref()),
        SyncEvent::HistorySynced(synced) => TopicCompletion::synced(synced),
        SyncEvent::HistorySyncFailed { .. } => TopicCompletion::Failed,
        SyncEvent::Diverged { .. } => TopicCompletion::Diverged,
        SyncEvent::Behind { .. } => TopicCompletion::Pending,
        _ => return,
    };
    completion.imports.note_change(topic);
    completion.edit(|topics| {
        if let Some(served) = topics.get_mut(&topic) {
            served.state = state;
            served.stage = served.stage.after(event, detail);
        }
    });
}

/// A topic without an archive, such as a public one, has no sync to wait for.
fn ends_first_sync(event: &SyncEvent) -> bool {
    match event {
        SyncEvent::State(state) => {
            let mut trusted = state.providers.iter().filter(|provider| provider.trusted);
            state.synced.is_some() || trusted.all(|provider| provider.role != Role::Archive)
        }
        SyncEvent::HistorySynced(_) => true,
        _ => false,
    }
}
