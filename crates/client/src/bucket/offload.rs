//! Lets a replay node keep its old entries in the topic's buckets (`TIE-1`).

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use osier_bucket::{Archive, Cache, Lookup};
use osier_core::{Control, Entry, NodeId, OrderKey, Role, TopicId, Verified};
use osier_engine::AccessList;
use osier_node::topic_ticket;
use osier_proto::View;
use osier_store::{ColdStorage, ControlRow, Store, TopicNo};
use parking_lot::Mutex;
use tokio::{runtime::Handle, sync::watch, time::timeout};

use super::Buckets;
use crate::{
    error::{Error, Result},
    node::{Inner, Osier},
    page::blocking,
    topic::trust_list,
};

/// How often replay topics are looked at. One that waits for an upload costs a request each time.
const INTERVAL: Duration = Duration::from_secs(5);

/// The store's way to the buckets.
pub(crate) struct Lookups {
    buckets: Arc<Buckets>,
    runtime: Handle,
    cache: OnceLock<Arc<Cache>>,
    topics: Mutex<BTreeMap<TopicNo, Arc<[Arc<Lookup>]>>>,
}

/// Why a topic's archives are used.
enum Origin {
    Chosen,
    /// By the ticket or the owner.
    Named,
    /// Withdrawn or distrusted, but they may hold what was offloaded before.
    Former,
}

impl Lookups {
    pub(crate) async fn attach(buckets: &Arc<Buckets>, store: Store) -> Result<()> {
        let lookups = Self {
            buckets: Arc::clone(buckets),
            runtime: Handle::current(),
            cache: OnceLock::new(),
            topics: Mutex::default(),
        };
        blocking(move || Ok(store.set_cold_storage(Arc::new(lookups))?)).await
    }

    /// The archives that this node may read, those of the operator first.
    fn archives(&self, store: &Store, id: TopicId) -> Result<(Vec<Archive>, Origin)> {
        let buckets = &self.buckets;
        let record = store.topic(id)?.ok_or(Error::UnknownTopic(id))?;
        let (ticket, rows) = (topic_ticket(&record)?, store.control(id)?);
        let access = AccessList::read(rows.iter().map(ControlRow::parts));
        let (mut named, mut archives) = (access.buckets(&ticket), Vec::new());
        let own = buckets
            .destination(id, record.role)?
            .map(|it| (buckets.me, it.url));
        let source = buckets.home.source(id)?.map(|it| (it.writer, it.url));
        for (writer, url) in own.into_iter().chain(source) {
            named.remove(&writer);
            archives.push(buckets.open_trusted(&ticket, writer, &url)?);
        }
        let origin = if archives.is_empty() {
            Origin::Named
        } else {
            Origin::Chosen
        };
        // A writer can drop bodies later, so only an archive is relied on.
        let trusted = trust_list(store, &ticket, &access)?;
        named.retain(|writer, _| {
            trusted
                .iter()
                .any(|it| it.node == *writer && it.role == Some(Role::Archive))
        });
        // The topic's status says why a URL is not allowed.
        let open = |(writer, url): (NodeId, String)| buckets.open_named(&ticket, writer, &url).ok();
        archives.extend(named.into_iter().filter_map(open));
        if !archives.is_empty() {
            return Ok((archives, origin));
        }
        let mut former = AccessList::default().buckets(&ticket);
        former.extend(
            rows.iter()
                .filter_map(|row| match Control::parse(&row.bytes) {
                    Ok(Control::Bucket { writer, url }) => Some((writer, url?)),
                    _ => None,
                }),
        );
        Ok((
            former.into_iter().filter_map(open).collect(),
            Origin::Former,
        ))
    }

    fn open(&self, archive: Archive) -> Arc<Lookup> {
        let Buckets { home, settings, .. } = &*self.buckets;
        let new = || {
            Arc::new(Cache::new(
                home.dir().join("bucket-cache"),
                settings.cache_bytes,
            ))
        };
        let cache = Arc::clone(self.cache.get_or_init(new));
        Arc::new(Lookup::new(archive, cache, self.runtime.clone()))
    }

    fn of(&self, topic: TopicNo) -> Result<Arc<[Arc<Lookup>]>, String> {
        let none = "none is named any more; run `osier topic join TICKET --bucket URL`";
        self.topics
            .lock()
            .get(&topic)
            .cloned()
            .ok_or_else(|| none.to_owned())
    }
}

impl ColdStorage for Lookups {
    fn connect(&self, store: &Store, id: TopicId, topic: TopicNo) -> bool {
        let (archives, origin) = match self.archives(store, id) {
            Ok((archives, _)) if archives.is_empty() => return false,
            Ok(found) => found,
            Err(error) => {
                tracing::warn!(topic = ?id, %error, "cannot open the topic's bucket");
                // Pruning cannot be undone.
                return true;
            }
        };
        let is_new = !self.topics.lock().contains_key(&topic) && !matches!(origin, Origin::Former);
        if is_new
            && store
                .snapshot(id)
                .is_ok_and(|it| !it.summary().coverage.is_complete())
        {
            tracing::warn!(topic = ?id, "to serve what was pruned before it had a bucket, join again");
        }
        let mut topics = self.topics.lock();
        let lookups = topics.entry(topic).or_default();
        let reuse = |archive| {
            let known = lookups.iter().find(|it| it.reads(&archive));
            known.cloned().unwrap_or_else(|| self.open(archive))
        };
        *lookups = archives.into_iter().map(reuse).collect();
        match origin {
            Origin::Chosen => true,
            // Somebody else's private or empty bucket must not make this node keep everything.
            Origin::Named => !lookups.iter().all(|it| it.is_unusable()),
            Origin::Former => false,
        }
    }

    fn is_slow(&self, topic: TopicNo) -> bool {
        self.of(topic)
            .is_ok_and(|lookups| lookups.iter().any(|it| it.is_slow()))
    }

    fn entry(
        &self,
        topic: TopicNo,
        key: &OrderKey,
    ) -> Result<Option<Arc<Verified<Entry>>>, String> {
        let mut absent = Ok(None);
        for lookup in &*self.of(topic)? {
            match lookup.entry(key) {
                Ok(Some(entry)) => return Ok(Some(entry)),
                other => absent = absent.and(other),
            }
        }
        absent.map_err(|error| error.to_string())
    }

    fn refresh(&self, topic: TopicNo) -> Result<u64, String> {
        let (mut revision, mut failure) = (0_u64, None);
        for lookup in &*self.of(topic)? {
            match lookup.refresh() {
                Ok(time) => revision = revision.wrapping_add(time.as_millis()),
                Err(error) => failure = Some(error.to_string()),
            }
        }
        failure.filter(|_| revision == 0).map_or(Ok(revision), Err)
    }
}

impl Osier {
    /// The task sleeps for as long as no topic has the replay role.
    pub(crate) fn start_offloading(&self) {
        tokio::spawn(run(Arc::downgrade(&self.inner), self.topic_changes()));
    }
}

async fn run(node: Weak<Inner>, mut changes: watch::Receiver<u64>) {
    let mut problems = BTreeMap::new();
    loop {
        let topics = match with_store(&node, |store| Ok(store.offloading_topics()?)).await {
            Ok(topics) => topics,
            Err(Error::Stopped) => return,
            Err(error) => return tracing::error!(%error, "cannot move entries to buckets"),
        };
        for &topic in &topics {
            match offload(&node, topic).await {
                Ok(()) => drop(problems.remove(&topic)),
                Err(Error::Stopped) => return,
                Err(error) => {
                    if problems.insert(topic, error.to_string()) != Some(error.to_string()) {
                        tracing::warn!(?topic, %error, "entries stay where they are; will retry");
                    }
                }
            }
        }
        match with_store(&node, |store| Ok(store.reclaim_offloaded()?)).await {
            Ok(()) | Err(Error::Stopped) => {}
            Err(error) => tracing::warn!(%error, "cannot return free space to the file system"),
        }
        let pause = if topics.is_empty() {
            Duration::MAX
        } else {
            INTERVAL
        };
        // If the node is gone, the next round finds out.
        let _ = timeout(pause, changes.changed()).await;
    }
}

async fn offload(node: &Weak<Inner>, topic: TopicId) -> Result<()> {
    while with_store(node, move |store| Ok(store.offload_step(topic)?)).await? {}
    Ok(())
}

/// Holds the store for one step only. A shutdown waits for it, to leave the data directory free.
async fn with_store<T: Send + 'static>(
    node: &Weak<Inner>,
    step: impl FnOnce(Store) -> Result<T> + Send + 'static,
) -> Result<T> {
    let node = node.upgrade().ok_or(Error::Stopped)?;
    let _step = node.buckets.offloading.lock().await;
    let store = node.store()?;
    blocking(move || step(store)).await
}
