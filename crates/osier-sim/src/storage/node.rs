//! The node: it only carries out what the store, the uploader and the offload sources decide.
//!
//! It calls its history complete whatever has happened to its disk, like an operator who runs
//! `declare-complete` too early. So the bucket's own guards are all that protects the entries.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    sync::Arc,
};

use futures_util::StreamExt;
use osier_bucket::{
    Audit, Cache, Log, Lookup, OffloadSources, Origin, Statement, TopicCopy, Upload, Uploader,
    testing::MemoryService,
};
use osier_core::{
    Checkpoint, Completeness, Currency, Entry, EntryHash, OrderKey, Role, Signed, SignedEntry,
    StoreId, Ticket, Timestamp, Tips, TopicId, TopicSecret, Verified, Version,
    testing::{Chain, secret},
};
use osier_session::{BucketMarker, Copies, LogRow, Lsn, View};
use osier_store::{
    Batch, OffloadStorage, Retention, Store, StoreOptions, TopicNo, TopicRecord, testing::SimDisk,
};
use tokio::{runtime::Handle, time::Instant};

use super::Flaw;
use crate::rng::Rng;

const WRITER: u64 = 1;
const START_MS: u64 = 1_800_000_000_000;

/// The failure of a piece of work, for the trace.
type Done<T = ()> = Result<T, String>;

pub(super) struct WallClock {
    start: Instant,
    pub(super) offset_ms: i64,
}

impl WallClock {
    pub(super) fn right() -> Self {
        Self {
            start: Instant::now(),
            offset_ms: 0,
        }
    }

    fn now(&self) -> Timestamp {
        let elapsed = u64::try_from(self.start.elapsed().as_millis()).expect("weeks at most");
        Timestamp::from_millis((START_MS + elapsed).saturating_add_signed(self.offset_ms))
    }
}

pub(super) struct Node {
    service: MemoryService,
    pub(super) clock: WallClock,
    /// How many entries a replay node keeps on disk. `None` for an archive.
    kept_entries: Option<u64>,
    flaw: Option<Flaw>,
    starts: u8,
    /// The member whose entries arrive. Another one after each start, so that no chain forks.
    member: Chain,
    /// For [`Flaw::OffloadsOnTrust`].
    written: BTreeMap<EntryHash, Arc<Verified<Entry>>>,
    process: Process,
    uploader: Uploader,
}

/// What a restart replaces.
#[derive(Clone)]
struct Process {
    topic: TopicId,
    disk: SimDisk,
    store: Store,
    copy: TopicCopy,
    sources: Arc<OffloadSources>,
}

impl Node {
    pub(super) fn new(
        service: MemoryService,
        clock: WallClock,
        kept_entries: Option<u64>,
        flaw: Option<Flaw>,
    ) -> Self {
        let process = Process::start(&service, SimDisk::new(), kept_entries, 0);
        Self {
            service,
            clock,
            kept_entries,
            flaw,
            starts: 0,
            member: Chain::in_topic(100, process.topic),
            written: BTreeMap::new(),
            uploader: Uploader::new(process.copy.clone()),
            process,
        }
    }

    pub(super) fn start_on(&mut self, disk: SimDisk) {
        self.starts += 1;
        self.process = Process::start(&self.service, disk, self.kept_entries, self.starts);
        self.uploader = Uploader::new(self.topic_copy());
        self.member = Chain::in_topic(100 + u64::from(self.starts), self.process.topic);
    }

    pub(super) const fn disk(&self) -> &SimDisk {
        &self.process.disk
    }

    pub(super) fn topic_copy(&self) -> TopicCopy {
        self.process.copy.clone()
    }

    pub(super) fn has_stranded_segment(&self) -> bool {
        self.uploader.stranded().is_some()
    }

    pub(super) fn entries_on_disk(&self) -> BTreeSet<EntryHash> {
        let view = self.process.store.snapshot(self.process.topic);
        let rows = view
            .expect("a sound disk")
            .rows(Lsn::START, usize::MAX, usize::MAX);
        let rows = rows
            .expect("a sound disk")
            .rows
            .into_iter()
            .map(|(_, row)| row);
        let local = rows.filter(|row| matches!(row, LogRow::Local(_)));
        local.map(|row| row.hash()).collect()
    }

    pub(super) fn write(&mut self, entries: u64, rng: &mut Rng) -> Done {
        let mut batch = Batch::new();
        self.member.at(self.clock.now().as_millis());
        for _ in 0..entries {
            let entry = self.member.next(&vec![7; *rng.pick(&[10, 300, 900])]);
            self.written.insert(entry.hash(), Arc::new(entry.clone()));
            batch.extend([entry]);
        }
        self.process.store.commit(&batch).map(drop).map_err(text)
    }

    pub(super) async fn upload_while_offloading(&mut self, audit: Audit) -> Done {
        let process = self.process.clone();
        let key = secret(WRITER);
        let upload = Upload {
            log: Log::new(
                Arc::new(process.store.clone()),
                process.topic,
                Arc::clone(&process.sources),
            ),
            statement: process.statement(self.clock.now())?,
            revocations: Arc::default(),
            audit,
        };
        let trusted = (self.flaw == Some(Flaw::OffloadsOnTrust)).then_some(&self.written);
        let uploading = self.uploader.upload(&key, upload);
        let offloading = process.offload(trusted);
        let (uploaded, _retried_later) = futures_util::future::join(uploading, offloading).await;
        uploaded.map(drop).map_err(text)
    }

    pub(super) async fn offload(&self) -> Done {
        self.process.offload(None).await
    }

    /// Like `osier archive --check --full`. The next upload repairs what it finds.
    pub(super) async fn check_bucket(&self) {
        let _faults = self.process.copy.check(None).await;
    }

    pub(super) async fn read_own_bucket(&self) -> Done {
        let Process { copy, store, .. } = &self.process;
        if self.flaw == Some(Flaw::NeedsTheHead) {
            copy.manifest().await.map_err(text)?;
        }
        let contents = copy.own_contents(&secret(WRITER), self.clock.now()).await;
        let mut blocks = copy.entries(contents.map_err(text)?.1);
        let mut batch = Batch::new();
        let mut result = Ok(());
        while let Some(block) = blocks.next().await {
            match block {
                Ok(entries) => {
                    let entries = entries.into_iter().flat_map(SignedEntry::parse);
                    batch.extend(entries.map(SignedEntry::trust_stored));
                }
                Err(error) => result = Err(text(error)),
            }
        }
        store.commit(&batch).map_err(text)?;
        result
    }
}

impl Process {
    fn start(
        service: &MemoryService,
        disk: SimDisk,
        kept_entries: Option<u64>,
        number: u8,
    ) -> Self {
        let writer = secret(WRITER).node_id();
        let ticket = Ticket::new(writer, TopicSecret::from_bytes([7; 32]), "minutes");
        let ticket = ticket.expect("a short name");
        let store = disk.open(StoreOptions::default(), StoreId::from_bytes([number; 16]));
        let store = store.expect("a sound disk");
        let record = TopicRecord {
            ticket: ticket.to_string().into_bytes(),
            role: kept_entries.map_or(Role::Archive, |_| Role::Replay),
            retention: kept_entries.map_or(Retention::All, |entries| Retention::Newest { entries }),
            policy: Vec::new(),
        };
        store
            .set_topic(ticket.topic(), &record)
            .expect("a sound disk");
        let copy = TopicCopy::new(&service.bucket(), &ticket, writer).with_small_sizes();
        let lookup = Lookup::new(copy.clone(), Origin::Own, Arc::new(Cache::in_memory()));
        let sources = Arc::new(OffloadSources::default());
        sources.set_lookups(Arc::new([Arc::new(lookup)]));
        let storage = Arc::new(CacheOnlyStorage(Arc::clone(&sources)));
        store.set_offload_storage(storage).expect("a sound disk");
        Self {
            topic: ticket.topic(),
            disk,
            store,
            copy,
            sources,
        }
    }

    async fn offload(&self, trusted: Option<&BTreeMap<EntryHash, Arc<Verified<Entry>>>>) -> Done {
        let maintained = self.sources.maintain().await;
        while let Some(step) = self.store.next_offload_step(self.topic).map_err(text)? {
            let keys = step.keys();
            let copies = match trusted {
                None => self.sources.copies(&keys).await.map_err(text),
                Some(written) => Ok(Copies {
                    revision: 0,
                    entries: keys
                        .iter()
                        .map(|key| written.get(&key.hash).cloned())
                        .collect(),
                }),
            };
            if !self.store.finish_offload_step(step, copies).map_err(text)? {
                break;
            }
        }
        maintained.map_err(text)
    }

    fn statement(&self, time: Timestamp) -> Done<Statement> {
        let view = self.store.snapshot(self.topic).map_err(text)?;
        let complete = Completeness::Complete { away: Vec::new() };
        let marker = BucketMarker::of(self.topic, &view, complete, time).map_err(text)?;
        let point = view.point();
        let checkpoint = Checkpoint {
            topic: self.topic,
            store: point.store,
            run: 1,
            run_start: 0,
            version: Version {
                position: point.last.get(),
                sequence: 0,
            },
            time,
            set: marker.summary.set,
            state: marker.summary.state,
            tips: Tips::default(),
            currency: Currency::Current,
            complete_until: Some(time),
            covers: Vec::new(),
        };
        Ok(Statement {
            marker,
            point,
            checkpoint: Signed::sign(&secret(WRITER), &checkpoint),
            runs: None,
        })
    }
}

/// The store's way to the bucket. With one thread, a store that waited for it would never return.
struct CacheOnlyStorage(Arc<OffloadSources>);

impl OffloadStorage for CacheOnlyStorage {
    fn connect(&self, _: &Store, _: TopicId, _: TopicNo) -> bool {
        true
    }

    fn cached(&self, _: TopicNo, key: &OrderKey) -> Option<Arc<Verified<Entry>>> {
        self.0.cached_or_prefetch(*key, &Handle::current())
    }

    fn entry(&self, _: TopicNo, _: &OrderKey) -> Done<Option<Arc<Verified<Entry>>>> {
        panic!("the store waits for the bucket")
    }

    fn copies(&self, _: TopicNo, _: &[OrderKey]) -> Done<Copies> {
        panic!("the store waits for the bucket")
    }
}

fn text(error: impl Display) -> String {
    error.to_string()
}
