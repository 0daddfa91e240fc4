//! Connects the store to the buckets that hold its offloaded entries (`TIE-2`).

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use osier_core::{Control, Entry, NodeId, OrderKey, Role, TopicId, Verified, WireEntry};
use osier_policy::{AccessList, TrustList};
use osier_runtime::{topic_ticket, trust_entry};
use osier_session::{Copies, Offloaded, View};
use osier_store::{ControlRow, OffloadFault, OffloadStorage, Store, TopicNo};
use parking_lot::Mutex;
use tokio::{runtime::Handle, time::timeout};

use super::{
    Buckets, ServiceError,
    error::{Result, blocking},
};
use crate::{Cache, Lookup, OffloadSources, Origin, TopicCopy};

/// How long a page waits for one offloaded entry: less than a caller of the local API does.
const FETCH_TIME_MAX: Duration = Duration::from_secs(45);

/// The store's way to the buckets.
struct Lookups {
    buckets: Arc<Buckets>,
    runtime: Handle,
    cache: OnceLock<Arc<Cache>>,
    sources: Mutex<BTreeMap<TopicNo, Arc<OffloadSources>>>,
}

/// Why a topic's copies are used.
enum Reason {
    Chosen,
    /// By the ticket or the owner.
    Named,
    /// Withdrawn or distrusted, but they may hold what was offloaded before.
    Former,
}

impl Buckets {
    /// It has no copies until the store has connected the topic.
    pub(super) fn sources(&self, topic: TopicId) -> Arc<OffloadSources> {
        Arc::clone(self.sources.lock().entry(topic).or_default())
    }

    /// Fetches an offloaded entry.
    pub async fn fetch(&self, topic: TopicId, stub: &Offloaded) -> Result<WireEntry> {
        let fault = match timeout(FETCH_TIME_MAX, self.sources(topic).entry(&stub.key)).await {
            Ok(Ok(Some(copy))) => return Ok(stub.restore(&copy)),
            Ok(Ok(None)) => OffloadFault::Lost(stub.key.hash),
            Ok(Err(error)) => OffloadFault::Unavailable(error.to_string()),
            Err(_) => OffloadFault::Unavailable("it does not answer".to_owned()),
        };
        Err(ServiceError::read(fault))
    }

    /// Lets the store read the entries that it has offloaded.
    pub async fn attach_to_store(self: &Arc<Self>) -> Result<()> {
        let store = self.store()?;
        let lookups = Lookups {
            buckets: Arc::clone(self),
            runtime: Handle::current(),
            cache: OnceLock::new(),
            sources: Mutex::default(),
        };
        blocking(move || Ok(store.set_offload_storage(Arc::new(lookups))?)).await
    }
}

impl Lookups {
    /// The copies that this node may read, those of the operator first.
    fn copies(&self, store: &Store, id: TopicId) -> Result<(Vec<(NodeId, TopicCopy)>, Reason)> {
        let buckets = &self.buckets;
        let record = store.topic(id)?.ok_or(ServiceError::UnknownTopic(id))?;
        let ticket = topic_ticket(&record)?;
        let rows = store.control(id)?;
        let access = AccessList::read(rows.iter().map(ControlRow::parts));
        let mut named = access.buckets(&ticket);
        let mut copies = Vec::new();
        let own = buckets
            .destination(id, record.role)?
            .map(|own| (buckets.me, own.url));
        let source = buckets
            .choices
            .source(id)?
            .map(|source| (source.writer, source.url));
        for (writer, url) in own.into_iter().chain(source) {
            named.remove(&writer);
            copies.push((writer, buckets.open_trusted(&ticket, writer, &url)?));
        }
        let reason = if copies.is_empty() {
            Reason::Named
        } else {
            Reason::Chosen
        };
        // A writer can drop bodies later, so only an archive is relied on.
        let own_trust = store.trust(id)?.into_iter().map(trust_entry);
        let trust = TrustList::read(ticket.owner(), own_trust, &access);
        named.retain(|writer, _| {
            let standing = trust.trusted(*writer);
            standing.is_some_and(|standing| standing.role == Role::Archive)
        });
        // The topic's status says why a URL is not allowed.
        let open = |(writer, url): (NodeId, String)| {
            Some((writer, buckets.open_named(&ticket, writer, &url).ok()?))
        };
        copies.extend(named.into_iter().filter_map(open));
        if !copies.is_empty() {
            return Ok((copies, reason));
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

    fn open(&self, writer: NodeId, copy: TopicCopy) -> Arc<Lookup> {
        let Buckets {
            data_dir, settings, ..
        } = &*self.buckets;
        let new = || {
            Arc::new(Cache::new(
                data_dir.join("bucket-cache"),
                settings.cache_bytes,
            ))
        };
        let cache = Arc::clone(self.cache.get_or_init(new));
        let origin = if writer == self.buckets.me {
            Origin::Own
        } else {
            Origin::Foreign
        };
        Arc::new(Lookup::new(copy, origin, cache))
    }

    /// A topic that was never connected has no copies, which its first read reports.
    fn sources(&self, topic: TopicNo) -> Arc<OffloadSources> {
        self.sources.lock().get(&topic).cloned().unwrap_or_default()
    }
}

impl OffloadStorage for Lookups {
    fn connect(&self, store: &Store, id: TopicId, topic: TopicNo) -> bool {
        let (copies, reason) = match self.copies(store, id) {
            Ok((copies, _)) if copies.is_empty() => return false,
            Ok(found) => found,
            Err(error) => {
                self.buckets.sources(id).set_unopened(error.to_string());
                self.sources.lock().insert(topic, self.buckets.sources(id));
                // Pruning cannot be undone.
                return true;
            }
        };
        let sources = self.buckets.sources(id);
        let known = sources.lookups();
        let has_floor = || {
            let view = store.snapshot(id);
            view.is_ok_and(|view| !view.summary().coverage.is_complete())
        };
        if known.is_empty() && !matches!(reason, Reason::Former) && has_floor() {
            tracing::warn!(topic = ?id, "to serve what was pruned before it had a bucket, join again");
        }
        let reuse = |(writer, copy)| {
            let same = known.iter().find(|lookup| lookup.reads(&copy));
            same.cloned().unwrap_or_else(|| self.open(writer, copy))
        };
        sources.set_lookups(copies.into_iter().map(reuse).collect());
        self.sources.lock().insert(topic, Arc::clone(&sources));
        match reason {
            Reason::Chosen => true,
            // Somebody else's private or empty bucket must not make this node keep everything.
            Reason::Named => !sources.is_unusable(),
            Reason::Former => false,
        }
    }

    fn cached(&self, topic: TopicNo, key: &OrderKey) -> Option<Arc<Verified<Entry>>> {
        self.sources(topic).cached_or_prefetch(*key, &self.runtime)
    }

    fn entry(
        &self,
        topic: TopicNo,
        key: &OrderKey,
    ) -> Result<Option<Arc<Verified<Entry>>>, String> {
        let entry = self.sources(topic).entry_blocking(*key, &self.runtime);
        entry.map_err(|error| error.to_string())
    }

    fn copies(&self, topic: TopicNo, keys: &[OrderKey]) -> Result<Copies, String> {
        let copies = self.sources(topic).copies_blocking(keys, &self.runtime);
        copies.map_err(|error| error.to_string())
    }

    fn wake(&self) {
        self.buckets.backlog.notify_one();
    }
}
