//! A space's unread counts, kept current (`VAL-17`).
//!
//! One task follows the list of topics, and one more for each topic counts again when that may give another number.

use std::{collections::BTreeMap, pin::pin, sync::Arc, time::Duration};

use futures_util::FutureExt;
use osier_core::TopicId;
use osier_runtime::{EventStream, NodeError};
use osier_status::{CommandError, SyncEvent};
use osier_sync::Unproven;
use osier_task::{AbortHandle, JoinSet, sleep, timeout};
use tokio::sync::{Semaphore, mpsc};

use super::{RosterWatch, Space, SpaceEvent, SpaceWatch};
use crate::{
    error::{Error, Result},
    topic::Topic,
    unread::{TOPICS_AT_ONCE, Unread, check_limit},
};

/// Queued counts. When it is full, the counting waits for the reader.
const CHANGES_WAITING_MAX: usize = 64;

/// The shortest time between two counts of a topic, each of which is a request to every archive.
const COUNT_EVERY: Duration = Duration::from_secs(1);

/// After this long without an answer, the last count stops being proven. With the pause, that is within `TML-12`'s 5 s.
const COUNT_OVERDUE: Duration = Duration::from_secs(3);

/// The same after a provider was lost, which the node has taken long enough to notice.
const COUNT_OVERDUE_AFTER_LOSS: Duration = Duration::from_millis(250);

/// No event says that two archives agree again. So a count that has failed is repeated, at most this long after the last.
const RETRY_MAX: Duration = Duration::from_secs(30);

/// A live view on the unread counts of a space. [`Space::watch_unread`] opens one, and dropping it closes it.
#[derive(Debug)]
pub struct UnreadWatch {
    space: Space,
    limit: u32,
    changes: mpsc::Receiver<Change>,
    sender: mpsc::Sender<Change>,
    tasks: JoinSet<()>,
    turns: Arc<Semaphore>,
    /// `None` until the space's list is here.
    listed: Option<BTreeMap<TopicId, Listed>>,
    /// Whether the node is still asking for that list.
    awaits_list: bool,
    reported: Option<UnreadUpdate>,
    is_over: bool,
}

/// An [`UnreadWatch`] at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnreadUpdate {
    /// The topics that have been counted, by id.
    pub topics: Vec<UnreadTopic>,
    /// Why a count may be wrong or missing. `None` if all are proven.
    pub unproven: Option<Unproven>,
}

/// One topic of an [`UnreadUpdate`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnreadTopic {
    /// Its id.
    pub id: TopicId,
    /// Its present name.
    pub name: String,
    /// Its count.
    pub unread: Unread,
}

#[derive(Debug)]
struct Listed {
    name: String,
    count: Count,
    counter: AbortHandle,
}

#[derive(Debug)]
enum Count {
    Awaited,
    Known(Unread),
    /// This node has left the topic.
    NotJoined,
}

#[derive(Debug)]
enum Change {
    List(BTreeMap<TopicId, String>),
    NoList { is_awaited: bool },
    Count(TopicId, Count),
    Ended(Option<Error>),
}

struct Counter {
    space: Space,
    id: TopicId,
    limit: u32,
    turns: Arc<Semaphore>,
    sender: mpsc::Sender<Change>,
    last: Option<Unread>,
}

impl Space {
    /// Follows the unread counts of all listed topics, up to `limit` each, from the marks that [`Topic::mark_read`] has
    /// saved. It downloads no messages. While the link to the archive works, a count shows a change within five seconds, or
    /// stops being proven.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// # let space = node.create_space("club").await?;
    /// # space.create_topic(osier::Writing::Open, "general").await?;
    /// let mut badges = space.watch_unread(99).await?;
    /// while let Some(update) = badges.next().await {
    ///     let update = update?;
    ///     for topic in &update.topics {
    ///         println!("{}: {}", topic.name, topic.unread.count);
    ///     }
    /// #   if update.unproven.is_none() { break }
    /// }
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If `limit` exceeds 10,000, and as for [`Space::watch`].
    pub async fn watch_unread(&self, limit: u32) -> Result<UnreadWatch> {
        check_limit(limit)?;
        let (sender, changes) = mpsc::channel(CHANGES_WAITING_MAX);
        let mut tasks = JoinSet::new();
        tasks.spawn(follow_list(self.watch().await?, sender.clone()));
        Ok(UnreadWatch {
            space: self.clone(),
            limit,
            changes,
            sender,
            tasks,
            turns: Arc::new(Semaphore::new(TOPICS_AT_ONCE)),
            listed: None,
            awaits_list: true,
            reported: None,
            is_over: false,
        })
    }
}

impl UnreadWatch {
    /// Returns all counts at first, and then after each change. A slow reader skips the states between.
    ///
    /// Returns `None` once the space is left or the node is shut down. Cancel-safe.
    pub async fn next(&mut self) -> Option<Result<UnreadUpdate>> {
        while !self.is_over {
            let mut change = self.changes.try_recv().ok();
            if change.is_none() {
                let update = self.update();
                if self.reported.as_ref() != Some(&update) {
                    self.reported = Some(update.clone());
                    return Some(Ok(update));
                }
                change = self.changes.recv().await;
            }
            if let Err(error) = self.apply(change?) {
                return Some(Err(error));
            }
        }
        None
    }

    fn apply(&mut self, change: Change) -> Result<()> {
        match change {
            Change::List(names) => self.follow(names),
            Change::NoList { is_awaited } => self.awaits_list = is_awaited,
            Change::Count(id, count) => {
                if let Some(topic) = self.listed.as_mut().and_then(|all| all.get_mut(&id)) {
                    topic.count = count;
                }
            }
            Change::Ended(error) => {
                self.is_over = true;
                self.tasks.abort_all();
                return error.map_or(Ok(()), Err);
            }
        }
        Ok(())
    }

    fn follow(&mut self, names: BTreeMap<TopicId, String>) {
        let mut earlier = self.listed.take().unwrap_or_default();
        let mut listed = BTreeMap::new();
        for (id, name) in names {
            let topic = match earlier.remove(&id) {
                Some(known) => Listed { name, ..known },
                None => Listed {
                    name,
                    count: Count::Awaited,
                    counter: self.start_counter(id),
                },
            };
            listed.insert(id, topic);
        }
        for unlisted in earlier.values() {
            unlisted.counter.abort();
        }
        while let Some(Some(_)) = self.tasks.join_next().now_or_never() {}
        self.listed = Some(listed);
    }

    fn start_counter(&mut self, id: TopicId) -> AbortHandle {
        let counter = Counter {
            space: self.space.clone(),
            id,
            limit: self.limit,
            turns: Arc::clone(&self.turns),
            sender: self.sender.clone(),
            last: None,
        };
        self.tasks.spawn(counter.run())
    }

    fn update(&self) -> UnreadUpdate {
        let loading = Unproven::Waiting(Vec::new());
        let mut is_loading = self.listed.is_none() && self.awaits_list;
        let mut unproven = self.listed.is_none().then(|| Unproven::Failed(Vec::new()));
        let mut topics = Vec::new();
        for (id, Listed { name, count, .. }) in self.listed.iter().flatten() {
            match count {
                Count::Awaited => is_loading = true,
                Count::NotJoined => {}
                Count::Known(unread) => {
                    is_loading |= matches!(unread.unproven, Some(Unproven::Waiting(_)));
                    unproven = unproven.or_else(|| unread.unproven.clone());
                    topics.push(UnreadTopic {
                        id: *id,
                        name: name.clone(),
                        unread: unread.clone(),
                    });
                }
            }
        }
        UnreadUpdate {
            topics,
            unproven: is_loading.then_some(loading).or(unproven),
        }
    }
}

/// A [`SpaceWatch`] must not be cancelled in the middle of a step, so it has a task.
async fn follow_list(mut watch: SpaceWatch, sender: mpsc::Sender<Change>) {
    let mut sent = None;
    loop {
        let change = match watch.next().await {
            Some(SpaceEvent::State(state)) if state.version.is_none() => Change::NoList {
                is_awaited: state.control == osier_policy::TopicState::Pending,
            },
            Some(SpaceEvent::State(state)) => {
                let mut names = BTreeMap::new();
                for topic in state.topics {
                    names.insert(topic.id, topic.name);
                }
                if sent.as_ref() == Some(&names) {
                    continue;
                }
                sent = Some(names.clone());
                Change::List(names)
            }
            Some(SpaceEvent::Synced { .. } | SpaceEvent::Withdrawn(_)) => continue,
            Some(SpaceEvent::Broken(error)) => Change::Ended(Some(error)),
            None => Change::Ended(None),
        };
        let is_last = matches!(change, Change::Ended(_));
        if sender.send(change).await.is_err() || is_last {
            return;
        }
    }
}

impl Counter {
    async fn run(mut self) {
        loop {
            match self.follow().await {
                // The topic is being opened again, as after a change of role. If the node stops, so does the list.
                Ok(()) | Err(Error::Stopped) => self.doubt_last().await,
                Err(error) => match self.space.node.topic(self.id) {
                    Err(Error::UnknownTopic(_)) => {
                        self.last = None;
                        self.report(Count::NotJoined).await;
                    }
                    _ if is_reopening(&error) => self.doubt_last().await,
                    _ => {
                        let _ = self.sender.send(Change::Ended(Some(error))).await;
                        return;
                    }
                },
            }
            sleep(COUNT_EVERY).await;
        }
    }

    /// Returns when the topic's events end.
    async fn follow(&mut self) -> Result<()> {
        let topic = self.space.node.topic(self.id)?;
        let mut events = {
            // A topic that the space is joining is in the store a moment before the engine has it.
            let _joined = topic.inner.lock_topic(self.id).await;
            topic.inner.node().await?.events(self.id).await?
        };
        let mut marks = topic.inner.read_marks.subscribe();
        let mut roster = self.space.watch_roster().ok();
        let mut retry = COUNT_EVERY;
        let mut cause = None;
        loop {
            let mut is_after_loss = cause.take().is_some_and(|event| is_loss(&event));
            while let Some(Some((_, event))) = events.next().now_or_never() {
                is_after_loss |= is_loss(&event);
            }
            let marked = marks.borrow_and_update().get(&self.id).copied();
            let recorded = topic.roster_record()?;
            let unread = self.count(&topic, is_after_loss).await?;
            let has_failed = matches!(unread.unproven, Some(Unproven::Failed(_)));
            retry = if has_failed {
                RETRY_MAX.min(2 * retry)
            } else {
                COUNT_EVERY
            };
            self.last = Some(unread.clone());
            self.report(Count::Known(unread)).await;
            sleep(COUNT_EVERY).await;
            tokio::select! {
                event = next_change(&mut events) => match event {
                    Some(event) => cause = Some(event),
                    None => return Ok(()),
                },
                () = marks.wait_for(|marks| marks.get(&self.id).copied() != marked).map(drop) => {}
                changed = next_record(&topic, roster.as_mut(), recorded) => changed?,
                () = sleep(retry), if has_failed => {}
            }
        }
    }

    async fn count(&mut self, topic: &Topic, is_after_loss: bool) -> Result<Unread> {
        let patience = if is_after_loss {
            COUNT_OVERDUE_AFTER_LOSS
        } else {
            COUNT_OVERDUE
        };
        let (turns, limit) = (Arc::clone(&self.turns), self.limit);
        let mut counting = pin!(async move {
            let _turn = turns.acquire().await;
            topic.unread(&topic.read_mark().await?, limit).await
        });
        if let Ok(counted) = timeout(patience, &mut counting).await {
            return counted;
        }
        self.doubt_last().await;
        counting.await
    }

    async fn doubt_last(&mut self) {
        if let Some(last) = self.last.as_mut().filter(|last| last.unproven.is_none()) {
            last.unproven = Some(Unproven::Waiting(Vec::new()));
            let doubted = Count::Known(last.clone());
            self.report(doubted).await;
        }
    }

    async fn report(&self, count: Count) {
        // Without a reader, this task is about to be aborted.
        let _ = self.sender.send(Change::Count(self.id, count)).await;
    }
}

const fn is_loss(event: &SyncEvent) -> bool {
    matches!(
        event,
        SyncEvent::ProviderDown { .. } | SyncEvent::Behind { .. }
    )
}

fn is_reopening(error: &Error) -> bool {
    matches!(
        error,
        Error::Node(NodeError::Command(CommandError::UnknownTopic(_)))
    )
}

/// Waits for an event after which a count may differ.
async fn next_change(events: &mut EventStream) -> Option<SyncEvent> {
    while let Some((_, event)) = events.next().await {
        let is_about_progress = matches!(
            event,
            SyncEvent::SyncStarted { .. }
                | SyncEvent::Progress { .. }
                | SyncEvent::HistorySyncDegraded { .. }
        );
        if !is_about_progress {
            return Some(event);
        }
    }
    None
}

/// An admin's retraction is a record of the roster, and no event of its topic.
async fn next_record(
    topic: &Topic,
    mut roster: Option<&mut RosterWatch>,
    known: Option<osier_roster::Topic>,
) -> Result<()> {
    while topic.roster_record()? == known {
        RosterWatch::changed(roster.as_deref_mut()).await;
    }
    Ok(())
}

impl Topic {
    fn roster_record(&self) -> Result<Option<osier_roster::Topic>> {
        let log = self.roster_log()?;
        Ok(log.and_then(|log| log.roster().topics().get(&self.id()).cloned()))
    }
}
