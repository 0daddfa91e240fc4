//! Stores moderation records and enforces their rules (`MOD-2`).
//!
//! This node's records, and those of the nodes it follows, are *adopted*: copied into tables that
//! are no projection, and so outlast pruning, rebuilds and backups. Other nodes' records are only
//! *offered*, for as long as the log holds them.

mod erase;
mod report;
pub(crate) mod table;
mod update;

use std::{
    borrow::Borrow,
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use osier_core::{Entry, NodeId, Verified};
use osier_nostr::{
    Address, Effects, EventId, PublicKey, Seconds,
    moderation::{Action, Category, ENTRY_KIND, Lists, Record, Subject, Verb},
};
use osier_store::{LogItems, Lsn};
use parking_lot::{Mutex, RwLock};
use redb::{ReadableTable, WriteTransaction};

use self::update::Update;
pub use self::{
    report::{Reported, Reports},
    table::{Decision, LogCursor},
    update::Moderated,
};
use crate::{
    db::EventDb,
    error::{Context, EventDbError},
    index::EventIndex,
    layout::key,
    limit,
    query::view::EventView,
    schema::open_if_exists,
};

const READING: &str = "read the moderation records of";
const WRITING: &str = "store moderation records in";

type Listener = Box<dyn Fn() + Send + Sync>;

/// Moderation's state in memory.
#[derive(Default)]
pub(crate) struct Shared {
    node: OnceLock<NodeId>,
    lists: RwLock<Arc<Lists>>,
    has_removals: AtomicBool,
    staged: Mutex<Option<Staged>>,
    listeners: Mutex<Vec<Listener>>,
}

/// What takes effect if the open transaction commits.
struct Staged {
    lists: Arc<Lists>,
    has_removals: bool,
}

impl Shared {
    pub(crate) fn node(&self) -> Option<NodeId> {
        self.node.get().copied()
    }

    fn stage(&self, change: impl FnOnce(&mut Staged)) {
        change(self.staged.lock().get_or_insert_with(|| Staged {
            lists: Arc::clone(&self.lists.read()),
            has_removals: false,
        }));
    }

    pub(crate) fn ended(&self, committed: bool) {
        let staged = self.staged.lock().take();
        if committed && let Some(staged) = staged {
            *self.lists.write() = staged.lists;
            self.has_removals
                .fetch_or(staged.has_removals, Ordering::SeqCst);
            self.listeners.lock().iter().for_each(|listener| listener());
        }
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").finish_non_exhaustive()
    }
}

/// Takes in the records among new entries.
pub(crate) fn stored(
    db: &EventDb,
    txn: &WriteTransaction,
    items: &LogItems<'_>,
    entries: &[(Lsn, impl Borrow<Verified<Entry>>)],
) -> Result<(), redb::Error> {
    let decisions = decisions_in(entries);
    if decisions.is_empty() {
        return Ok(());
    }
    let mut update = Update::begin(db, txn, items)?;
    for decision in &decisions {
        update.receive(decision)?;
    }
    update.enforce().map(drop)
}

/// Forgets the offered records of entries that left the log.
pub(crate) fn dropped(
    txn: &WriteTransaction,
    entries: &[(Lsn, Verified<Entry>)],
) -> Result<(), redb::Error> {
    for decision in decisions_in(entries) {
        txn.open_table(table::OFFERED)?
            .remove(&decision.offered_key())?;
    }
    Ok(())
}

fn decisions_in(entries: &[(Lsn, impl Borrow<Verified<Entry>>)]) -> Vec<Decision> {
    let mut decisions = Vec::new();
    for (_, entry) in entries {
        let entry = entry.borrow();
        if entry.header().kind() == ENTRY_KIND {
            let node = entry.header().author();
            let records = entry
                .items()
                .iter()
                .filter_map(|item| Record::parse(item.bytes()?));
            decisions.extend(
                records
                    .filter(Record::is_shareable)
                    .map(|record| Decision { node, record }),
            );
        }
    }
    decisions
}

impl EventIndex {
    /// Names this node, whose records always count, and loads the lists. Call it after attaching.
    pub fn identify(&self, node: NodeId) -> Result<(), EventDbError> {
        let node = *self.db.moderation.node.get_or_init(|| node);
        let txn = self.store.begin_read().context(READING)?;
        if open_if_exists(&txn, table::LOG).context(READING)?.is_none() {
            return Ok(());
        }
        let loaded = self.store.project(WRITING, |txn, items| {
            let mut update = Update::begin(&self.db, txn, items)?;
            update.adopt_offered(node)?;
            update.resume()?;
            update.enforce().map(drop)
        });
        loaded.context(WRITING)
    }

    /// The current ban and allow lists. Reads no disk.
    pub fn lists(&self) -> Arc<Lists> {
        Arc::clone(&self.db.moderation.lists.read())
    }

    /// Calls `listener` whenever a rule has changed or [`Self::erase_removed`] has work. It runs on
    /// the writing thread, so it must only wake another.
    pub fn on_moderation(&self, listener: impl Fn() + Send + Sync + 'static) {
        self.db.moderation.listeners.lock().push(Box::new(listener));
    }

    /// Whether [`Self::erase_removed`] may have got work since the last call.
    pub fn take_removal_flag(&self) -> bool {
        self.db
            .moderation
            .has_removals
            .swap(false, Ordering::SeqCst)
    }

    /// Logs and enforces this node's own actions, in one durable transaction (`MOD-202`).
    pub fn moderate(
        &self,
        actions: &[Action],
        by: Option<PublicKey>,
        now_ms: u64,
    ) -> Result<Moderated, EventDbError> {
        let moderated = self.store.project(WRITING, |txn, items| {
            let mut update = Update::begin(&self.db, txn, items)?;
            let decide = |action| update.decide(action, by, now_ms);
            let decisions = actions.iter().map(decide).collect::<Result<_, _>>()?;
            Ok(Moderated {
                decisions,
                ..update.enforce()?
            })
        });
        moderated.context(WRITING)
    }

    /// Removes events from this node alone. Skips those that are already removed.
    pub fn remove_events(
        &self,
        ids: &[EventId],
        by: PublicKey,
        reason: &str,
        now: Seconds,
    ) -> Result<(), EventDbError> {
        for ids in ids.chunks(limit::PURGE_STEP_EVENTS) {
            let view = self.view()?;
            let mut actions = Vec::new();
            for id in ids {
                if view.rule(Subject::Event(*id))?.is_none() {
                    actions.push(Action::remove_event(*id, reason));
                }
            }
            drop(view);
            if !actions.is_empty() {
                self.moderate(&actions, Some(by), now.get().saturating_mul(1_000))?;
            }
        }
        Ok(())
    }
}

impl EventView {
    /// The newest version at an address, whoever may see it.
    pub fn newest_at(&self, address: &Address) -> Result<Option<EventId>, EventDbError> {
        Ok(self
            .snapshot()
            .tables
            .newest(address)
            .context(READING)?
            .map(|version| version.id))
    }

    /// The signer of an indexed event, whoever may see it.
    pub fn author_of(&self, id: &EventId) -> Result<Option<PublicKey>, EventDbError> {
        let row = self.snapshot().row(id).context(READING)?;
        let event = row.map(|_| self.snapshot().load(id)).transpose();
        Ok(event.context(READING)?.map(|event| event.pubkey()))
    }

    pub fn rule(&self, subject: Subject) -> Result<Option<Verb>, EventDbError> {
        self.snapshot().tables.rule(subject).context(READING)
    }

    /// The decisions in force about subjects of one type.
    pub fn rules(&self, category: Category) -> Result<Vec<Decision>, EventDbError> {
        let snapshot = self.snapshot();
        match open_if_exists(&snapshot.txn, table::LOG).context(READING)? {
            Some(log) => snapshot.tables.rules(&log, category).context(READING),
            None => Ok(Vec::new()),
        }
    }

    /// Up to `limit` adopted decisions, newest first, starting after the cursor.
    pub fn moderation_log(
        &self,
        after: Option<LogCursor>,
        limit: usize,
    ) -> Result<Vec<Decision>, EventDbError> {
        table::log_page(&self.snapshot().txn, after, limit).context(READING)
    }

    /// The nodes that have shared records but are not followed, with the number of records.
    pub fn unfollowed(&self) -> Result<BTreeMap<NodeId, u64>, EventDbError> {
        let mut counts = BTreeMap::new();
        if let Some(offered) =
            open_if_exists(&self.snapshot().txn, table::OFFERED).context(READING)?
        {
            for row in offered.iter().context(READING)? {
                let node = key::part(row.context(READING)?.0.value(), 0);
                *counts.entry(NodeId::from_bytes(node)).or_default() += 1;
                if counts.len() == limit::UNFOLLOWED_NODES_MAX {
                    break;
                }
            }
        }
        Ok(counts)
    }
}
