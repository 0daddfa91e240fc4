//! Connects the store to the buckets that hold its offloaded entries (`TIE-2`).

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use osier_bucket::{Cache, Lookup, OffloadSources, Origin, TopicCopy};
use osier_core::{Control, Entry, NodeId, OrderKey, Role, TopicId, Verified, WireEntry};
use osier_runtime::topic_ticket;
use osier_session::{Copies, Offloaded, View};
use osier_store::{ControlRow, OffloadFault, OffloadStorage, Store, TopicNo};
use osier_sync::AccessList;
use parking_lot::Mutex;
use tokio::{runtime::Handle, time::timeout};

use super::Buckets;
use crate::{
    error::{Error, Result},
    page::blocking,
    topic::trust_list,
};

/// How long a page waits for one offloaded entry: less than a caller of the local API does.
const FETCH_TIME_MAX: Duration = Duration::from_secs(45);

/// The store's way to the buckets.
pub(crate) struct Lookups {
    buckets: Arc<Buckets>,
    runtime: Handle,
    cache: OnceLock<Arc<Cache>>,
    tiers: Mutex<BTreeMap<TopicNo, Arc<OffloadSources>>>,
}

/// Why a topic's archives are used.
enum Reason {
    Chosen,
    /// By the ticket or the owner.
    Named,
    /// Withdrawn or distrusted, but they may hold what was offloaded before.
    Former,
}

impl Buckets {
    /// It has no archives until the store has connected the topic.
    pub(super) fn tier(&self, topic: TopicId) -> Arc<OffloadSources> {
        Arc::clone(self.tiers.lock().entry(topic).or_default())
    }

    /// Fetches an offloaded entry.
    pub(crate) async fn fetch(&self, topic: TopicId, stub: &Offloaded) -> Result<WireEntry> {
        let fault = match timeout(FETCH_TIME_MAX, self.tier(topic).entry(&stub.key)).await {
            Ok(Ok(Some(copy))) => return Ok(stub.restore(&copy)),
            Ok(Ok(None)) => OffloadFault::Lost(stub.key.hash),
            Ok(Err(error)) => OffloadFault::Unavailable(error.to_string()),
            Err(_) => OffloadFault::Unavailable("it does not answer".to_owned()),
        };
        Err(Error::read(fault))
    }
}

impl Lookups {
    pub(crate) async fn attach(buckets: &Arc<Buckets>, store: Store) -> Result<()> {
        let lookups = Self {
            buckets: Arc::clone(buckets),
            runtime: Handle::current(),
            cache: OnceLock::new(),
            tiers: Mutex::default(),
        };
        blocking(move || Ok(store.set_offload_storage(Arc::new(lookups))?)).await
    }

    /// The archives that this node may read, those of the operator first.
    fn archives(&self, store: &Store, id: TopicId) -> Result<(Vec<(NodeId, TopicCopy)>, Reason)> {
        let buckets = &self.buckets;
        let record = store.topic(id)?.ok_or(Error::UnknownTopic(id))?;
        let ticket = topic_ticket(&record)?;
        let rows = store.control(id)?;
        let access = AccessList::read(rows.iter().map(ControlRow::parts));
        let mut named = access.buckets(&ticket);
        let mut archives = Vec::new();
        let own = buckets
            .destination(id, record.role)?
            .map(|it| (buckets.me, it.url));
        let source = buckets.home.source(id)?.map(|it| (it.writer, it.url));
        for (writer, url) in own.into_iter().chain(source) {
            named.remove(&writer);
            archives.push((writer, buckets.open_trusted(&ticket, writer, &url)?));
        }
        let reason = if archives.is_empty() {
            Reason::Named
        } else {
            Reason::Chosen
        };
        // A writer can drop bodies later, so only an archive is relied on.
        let trusted = trust_list(store, &ticket, &access)?;
        named.retain(|writer, _| {
            trusted
                .iter()
                .any(|it| it.node == *writer && it.role == Some(Role::Archive))
        });
        // The topic's status says why a URL is not allowed.
        let open = |(writer, url): (NodeId, String)| {
            Some((writer, buckets.open_named(&ticket, writer, &url).ok()?))
        };
        archives.extend(named.into_iter().filter_map(open));
        if !archives.is_empty() {
            return Ok((archives, reason));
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
            Reason::Former,
        ))
    }

    fn open(&self, writer: NodeId, archive: TopicCopy) -> Arc<Lookup> {
        let Buckets { home, settings, .. } = &*self.buckets;
        let new = || {
            Arc::new(Cache::new(
                home.dir().join("bucket-cache"),
                settings.cache_bytes,
            ))
        };
        let cache = Arc::clone(self.cache.get_or_init(new));
        let origin = if writer == self.buckets.me {
            Origin::Own
        } else {
            Origin::Foreign
        };
        Arc::new(Lookup::new(archive, origin, cache))
    }

    /// A topic that was never connected has no archives, which its first read reports.
    fn tier(&self, topic: TopicNo) -> Arc<OffloadSources> {
        self.tiers.lock().get(&topic).cloned().unwrap_or_default()
    }
}

impl OffloadStorage for Lookups {
    fn connect(&self, store: &Store, id: TopicId, topic: TopicNo) -> bool {
        let (archives, reason) = match self.archives(store, id) {
            Ok((archives, _)) if archives.is_empty() => return false,
            Ok(found) => found,
            Err(error) => {
                self.buckets.tier(id).set_unopened(error.to_string());
                self.tiers.lock().insert(topic, self.buckets.tier(id));
                // Pruning cannot be undone.
                return true;
            }
        };
        let tier = self.buckets.tier(id);
        let known = tier.lookups();
        let has_floor = || {
            let view = store.snapshot(id);
            view.is_ok_and(|it| !it.summary().coverage.is_complete())
        };
        if known.is_empty() && !matches!(reason, Reason::Former) && has_floor() {
            tracing::warn!(topic = ?id, "to serve what was pruned before it had a bucket, join again");
        }
        let reuse = |(writer, archive)| {
            let same = known.iter().find(|it| it.reads(&archive));
            same.cloned().unwrap_or_else(|| self.open(writer, archive))
        };
        tier.set_lookups(archives.into_iter().map(reuse).collect());
        self.tiers.lock().insert(topic, Arc::clone(&tier));
        match reason {
            Reason::Chosen => true,
            // Somebody else's private or empty bucket must not make this node keep everything.
            Reason::Named => !tier.is_unusable(),
            Reason::Former => false,
        }
    }

    fn cached(&self, topic: TopicNo, key: &OrderKey) -> Option<Arc<Verified<Entry>>> {
        self.tier(topic).cached_or_prefetch(*key, &self.runtime)
    }

    fn entry(
        &self,
        topic: TopicNo,
        key: &OrderKey,
    ) -> Result<Option<Arc<Verified<Entry>>>, String> {
        let entry = self.tier(topic).entry_blocking(*key, &self.runtime);
        entry.map_err(|error| error.to_string())
    }

    fn copies(&self, topic: TopicNo, keys: &[OrderKey]) -> Result<Copies, String> {
        let copies = self.tier(topic).copies_blocking(keys, &self.runtime);
        copies.map_err(|error| error.to_string())
    }

    fn wake(&self) {
        self.buckets.backlog.notify_one();
    }
}
