//! Takes moderation actions, shares their records, and erases what they remove (`MOD-3`).

use std::{
    collections::BTreeSet,
    panic::resume_unwind,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use bytes::Bytes;
use osier::{Osier, TopicId};
use osier_nostr::{
    PublicKey,
    moderation::{Action, Category, ENTRY_KIND, Pasted, Subject, Verb},
};
use osier_nostr_db::{Decision, EventIndex, EventView, Moderated};
use tokio::{
    sync::Notify,
    task::block_in_place,
    time::{Instant, sleep, sleep_until},
};

use crate::{error::RelayError, ingest::target::Target, relay::Relay, settings::Settings};

/// Records per entry: at most 512 KiB, half of an entry's limit. The rest go in further entries.
const ENTRY_RECORDS_MAX: usize = 64;

/// The shortest pause after erasing, so that a run of removals shares one pass over the free pages.
const ERASE_PAUSE: Duration = Duration::from_secs(1);

/// The pause in multiples of the time that erasing took. Whoever creates a group can remove its
/// events, and must not keep a core busy that way.
const ERASE_PAUSE_FACTOR: u32 = 4;

/// Seconds between repeated scrubs. A reader pins the old pages, and a query may last ten minutes.
const RESCRUB_AFTER_S: [u64; 3] = [2, 60, 600];

#[derive(Debug, Clone)]
pub struct Moderator {
    osier: Osier,
    index: EventIndex,
    /// Neither it nor its events can be banned or removed.
    pub relay_key: Option<PublicKey>,
}

/// Actions that are in force on this node.
#[derive(Debug, Clone)]
pub struct Acted {
    pub decisions: Vec<Decision>,
    /// How many visible events they removed here.
    pub removed: u64,
    /// The topics that should get the records, each with the error if it did not.
    pub topics: Vec<(TopicId, Option<String>)>,
}

impl Moderator {
    pub(crate) fn new(osier: &Osier, index: &EventIndex, settings: &Settings) -> Self {
        Self {
            osier: osier.clone(),
            index: index.clone(),
            relay_key: settings.identity.relay_key,
        }
    }

    /// A snapshot of rules, log and reports. Blocks on the disk.
    pub fn view(&self) -> Result<EventView, RelayError> {
        Ok(self.index.view()?)
    }

    /// Reads what a person has pasted. Blocks on the disk.
    pub fn subject(&self, category: Category, text: &str) -> Result<Subject, RelayError> {
        match Pasted::parse(category, text)? {
            Pasted::Subject(subject) => Ok(subject),
            Pasted::Version(address) => self
                .view()?
                .newest_at(&address)?
                .map(Subject::Event)
                .ok_or(RelayError::UnknownAddress),
        }
    }

    /// Enforces actions here. With a `target`, also shares them in its topics and in those that held
    /// a removed event. Runs to its end even if the caller is cancelled.
    pub async fn act(
        &self,
        actions: Vec<Action>,
        by: Option<PublicKey>,
        target: Option<Target>,
    ) -> Result<Acted, RelayError> {
        block_in_place(|| self.protect_records(&actions))?;
        let this = self.clone();
        let task = tokio::spawn(async move {
            let moderated = block_in_place(|| this.index.moderate(&actions, by, now_ms()))?;
            let topics = match target {
                Some(target) => this.share(&moderated, &target).await?,
                None => Vec::new(),
            };
            Ok(Acted {
                decisions: moderated.decisions,
                removed: moderated.removed,
                topics,
            })
        });
        match task.await.map_err(tokio::task::JoinError::try_into_panic) {
            Ok(acted) => acted,
            Err(Ok(panic)) => resume_unwind(panic),
            // The runtime is shutting down, and drops the caller too.
            Err(Err(_)) => std::future::pending().await,
        }
    }

    /// Refuses to ban or remove the relay's own key or its events, or to remove the last records of groups (`MOD-204`).
    fn protect_records(&self, actions: &[Action]) -> Result<(), RelayError> {
        let view = self.view()?;
        for action in actions {
            if let (Verb::Remove, Subject::Key(key)) = (action.verb(), action.subject())
                && Some(key) != self.relay_key
                && view.has_last_records_of(key)?
            {
                return Err(RelayError::LastRecords);
            }
            let key = match (action.verb(), action.subject()) {
                (Verb::Ban | Verb::Remove, Subject::Key(key)) => Some(key),
                (Verb::Remove, Subject::Event(id)) => view.author_of(&id)?,
                _ => None,
            };
            if key.is_some() && key == self.relay_key {
                return Err(RelayError::OwnKey);
            }
        }
        Ok(())
    }

    /// Writes records to the topics that other nodes read them from (`MOD-201`).
    async fn share(
        &self,
        moderated: &Moderated,
        target: &Target,
    ) -> Result<Vec<(TopicId, Option<String>)>, RelayError> {
        let records = moderated
            .decisions
            .iter()
            .filter(|decision| decision.record.is_shareable());
        let items: Vec<Bytes> = records
            .map(|decision| decision.record.to_json().into())
            .collect();
        let mut outcomes = Vec::new();
        if items.is_empty() {
            return Ok(outcomes);
        }
        let mut topics: BTreeSet<TopicId> = target.route_ids().collect();
        topics.extend(block_in_place(|| self.index.topics_of(moderated))?);
        for id in topics {
            let entries = items.chunks(ENTRY_RECORDS_MAX).map(<[_]>::to_vec).collect();
            let published = async {
                self.osier
                    .topic(id)?
                    .publish_entries(ENTRY_KIND, entries)
                    .await
            };
            outcomes.push((id, published.await.err().map(|error| error.to_string())));
        }
        Ok(outcomes)
    }

    /// Erases removed events in the background. Has no timer while nothing is removed.
    pub async fn run(self) {
        let changed = changes(&self.index);
        let health = self.osier.health("purge", "erase");
        let mut delays = RESCRUB_AFTER_S.iter();
        let mut next = None;
        loop {
            let has_removals = self.index.take_removal_flag();
            if has_removals {
                delays = RESCRUB_AFTER_S.iter();
            }
            if has_removals || next.is_some_and(|next| next <= Instant::now()) {
                let started = Instant::now();
                let erased = self.erase();
                health.record("removed events are hidden but still on disk", &erased);
                if erased.is_err() {
                    delays = RESCRUB_AFTER_S[1..].iter();
                }
                next = delays
                    .next()
                    .map(|s| Instant::now() + Duration::from_secs(*s));
                sleep(ERASE_PAUSE.max(started.elapsed() * ERASE_PAUSE_FACTOR)).await;
            }
            tokio::select! {
                () = changed.notified() => {}
                () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {}
            }
        }
    }

    /// Does now what [`Self::run`] would do shortly.
    pub fn erase(&self) -> Result<(), RelayError> {
        block_in_place(|| self.index.erase_removed())?;
        block_in_place(|| self.index.store().scrub()).map_err(osier::Error::from)?;
        Ok(())
    }
}

/// Has open connections check their address and keys again whenever the lists change.
pub(crate) async fn refresh_clients(relay: Arc<Relay>) {
    let changed = changes(&relay.index);
    let mut applied = Arc::default();
    loop {
        let lists = relay.index.lists();
        if !Arc::ptr_eq(&lists, &applied) {
            applied = lists;
            relay.hub.refresh_clients();
            relay.membership.review_list();
        }
        changed.notified().await;
    }
}

fn changes(index: &EventIndex) -> Arc<Notify> {
    let changed = Arc::new(Notify::new());
    let waker = Arc::clone(&changed);
    index.on_moderation(move || waker.notify_one());
    changed
}

fn now_ms() -> u64 {
    let elapsed = UNIX_EPOCH.elapsed().unwrap_or_default();
    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
}
