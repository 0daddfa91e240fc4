//! State shared by all connections.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread,
};

use osier::Osier;
use osier_nostr::{Audience, ConnectionId, PublicKey};
use osier_nostr_db::{EventDbError, EventIndex, fulltext::SearchIndex};
use parking_lot::RwLock;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{
    access::{membership::Membership, plugin::Plugin, quota::Quota},
    clock::Clock,
    ingest::{Ingest, ephemeral::Ephemeral, signer::Signer, target::Target},
    limit,
    live::hub::Hub,
    metric::Counters,
    query::{
        memory_budget::MemoryBudget,
        scan::{Read, Reader},
        topics::Completion,
    },
    server::{Attached, workers::Workers},
    settings::{Effective, Settings},
};

#[derive(Debug)]
pub(crate) struct Relay {
    pub(crate) clock: Clock,
    settings: RwLock<Arc<Effective>>,
    pub(crate) osier: Osier,
    pub(crate) target: watch::Receiver<Target>,
    pub(crate) signer: Signer,
    pub(crate) membership: Arc<Membership>,
    pub(crate) plugin: Arc<Plugin>,
    pub(crate) ephemeral: Arc<Ephemeral>,
    pub(crate) stop: CancellationToken,
    pub(crate) hub: Arc<Hub>,
    pub(crate) ingest: Ingest,
    pub(crate) counters: Arc<Counters>,
    pub(crate) quota: RwLock<Quota>,
    pub(crate) readers: Workers<Read>,
    pub(crate) index: EventIndex,
    next_connection: AtomicU64,
}

impl Relay {
    pub(crate) fn start(
        attached: Attached,
        target: watch::Receiver<Target>,
        hub: Arc<Hub>,
        ephemeral: Arc<Ephemeral>,
        completion: Arc<Completion>,
        search: Option<SearchIndex>,
    ) -> io::Result<Self> {
        let signer = Signer::new(attached.importer(), target.clone());
        let Attached {
            settings,
            osier,
            index,
            clock,
            plugin,
            imports,
            private_groups: _,
            unfinished: _,
        } = attached;
        signer.configure(&settings);
        ephemeral.keep_for(settings.ephemeral_lifetime_s);
        let reader = Reader {
            index: index.clone(),
            search,
            completion,
            imports,
            clock,
            neg_items_max: settings.nostr.neg_items_max,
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
            quota: RwLock::new(Quota::new(&settings.nostr.quotas)),
            settings: RwLock::new(Effective::new(settings)),
            osier,
            target,
            signer,
            membership: Arc::default(),
            plugin,
            ephemeral,
            stop: CancellationToken::new(),
            hub,
            ingest: Ingest::start(cores)?,
            readers: Workers::start("osier-read", cores + limit::READERS_EXTRA, run)?,
            index,
            next_connection: AtomicU64::new(1),
        })
    }

    pub(crate) fn settings(&self) -> Arc<Effective> {
        Arc::clone(&self.settings.read())
    }

    /// Applies settings to new and open connections (`ACC-4`). Blocks on the disk.
    pub(crate) fn reconfigure(&self, mut new: Settings) -> Result<(), EventDbError> {
        let old = self.settings();
        new.listen = old.server.listen;
        new.nostr.gate = old.nostr.gate.clone();
        // First, so that no member is locked out in between.
        self.load_members(&new)?;
        self.signer.configure(&new);
        self.ephemeral.keep_for(new.ephemeral_lifetime_s);
        if new.nostr.quotas != old.server.nostr.quotas {
            *self.quota.write() = Quota::new(&new.nostr.quotas);
        }
        *self.settings.write() = Effective::new(new);
        self.hub.refresh_clients();
        Ok(())
    }

    /// The narrowest audience of a client that has authenticated this key (`ACC-1`).
    pub(crate) fn audience(&self, key: &PublicKey) -> Audience {
        let settings = &self.settings().server;
        let lists = self.index.lists();
        if lists.bans_key(key) {
            Audience::Everyone
        } else if lists.allows_key(key)
            || settings.listed_keys.contains(key)
            || settings.admins.contains(key)
            || settings.identity.relay_key.as_ref() == Some(key)
        {
            Audience::Listed
        } else if self.membership.contains(key) {
            Audience::Members
        } else {
            Audience::Authenticated
        }
    }

    pub(crate) fn has_had_clients(&self) -> bool {
        self.next_connection.load(Ordering::Relaxed) > 1
    }

    pub(crate) fn next_connection(&self) -> ConnectionId {
        ConnectionId(self.next_connection.fetch_add(1, Ordering::Relaxed))
    }
}

pub(crate) fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}
