//! State shared by all connections.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread,
};

use osier_eventdb::EventIndex;
use osier_nostr::{ConnectionId, Settings};

use crate::{
    clock::Clock,
    hub::Hub,
    ingest::Ingest,
    limit,
    memory_budget::MemoryBudget,
    metric::Counters,
    quota::Quota,
    scan::{Read, Reader},
    topics::Completion,
    workers::Workers,
};

#[derive(Debug)]
pub(crate) struct Relay {
    pub(crate) clock: Clock,
    pub(crate) settings: Arc<Settings>,
    pub(crate) hub: Arc<Hub>,
    pub(crate) ingest: Ingest,
    pub(crate) counters: Arc<Counters>,
    pub(crate) quota: Quota,
    pub(crate) readers: Workers<Read>,
    pub(crate) index: EventIndex,
    next_connection: AtomicU64,
}

impl Relay {
    pub(crate) fn start(
        clock: Clock,
        settings: Settings,
        hub: Arc<Hub>,
        index: EventIndex,
        completion: Arc<Completion>,
    ) -> io::Result<Self> {
        let reader = Reader {
            index: index.clone(),
            completion,
            clock,
            neg_items_max: settings.neg_items_max,
            memory: MemoryBudget::new(
                limit::NEG_ITEMS_HELD_MAX,
                limit::NEG_ITEMS_HELD_PER_CLIENT_MAX,
            ),
        };
        let run = move |read: Read| reader.run(read);
        let cores = cores();
        Ok(Self {
            clock,
            counters: Arc::default(),
            quota: Quota::new(&settings.quotas),
            settings: Arc::new(settings),
            hub,
            ingest: Ingest::start(cores)?,
            readers: Workers::start("osier-read", cores + limit::READERS_EXTRA, 1, run)?,
            index,
            next_connection: AtomicU64::new(1),
        })
    }

    pub(crate) fn next_connection(&self) -> ConnectionId {
        ConnectionId(self.next_connection.fetch_add(1, Ordering::Relaxed))
    }
}

pub(crate) fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}
