//! The ledger on disk (`STO-22`): one value, and a table with the rows of its vector.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{
    NodeId, Note, RunChanges, RunId, RunRecord, RunRow, Sequel, StoreId, Timestamp, VersionVector,
    decode_canonical, encode_canonical,
};
use serde::{Deserialize, Serialize};

use super::{
    Change, Heard, Ledger,
    announcements::{Announcement, Announcements, Debt},
    answers::Answers,
    compat,
    dormant::Dormant,
    handshakes::Handshakes,
    hints::Hints,
    own_log::{OwnLog, RunStart},
    recovery::RecoveryState,
    statement::Statement,
    stores::{Presence, Store, Stores},
    text::TextAsked,
};
use crate::{archived::Archived, limit::SEQUENCES_PER_RUN};

/// The first byte of the value.
const FORMAT: u8 = 3;

/// The same value, followed by the handshakes that are ahead of their checkpoints.
const FORMAT_WITH_HANDSHAKES: u8 = 4;

/// A ledger that was read, and is not open yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredLedger {
    pub(super) value: Value,
    /// `None` if the table belongs to this value. Otherwise, what an earlier format knew.
    pub(super) migrated: Option<Vec<compat::Record>>,
}

/// The field order is the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Value {
    pub(super) store: StoreId,
    pub(super) sequence: u64,
    pub(super) runs: Vec<RunStart>,
    /// The next two name these by their index, since most serve both.
    checkpoints: Vec<Heard>,
    stores: Vec<StoreValue>,
    announcements: Vec<(usize, Debt)>,
    overflowed: BTreeSet<NodeId>,
    merged: BTreeMap<NodeId, u64>,
    dormant: Vec<Dormant>,
    pub(super) hints: Hints,
    pub(super) text: TextAsked,
    pub(super) recovery: RecoveryState,
    pub(super) archived: Archived,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct StoreValue {
    newest: usize,
    proven: Option<usize>,
    complete_until: Option<Timestamp>,
    sequel: Sequel,
}

/// What one write has put on disk.
#[derive(Debug, Clone)]
pub struct LedgerWrite {
    run: RunStart,
    changes: RunChanges,
}

impl StoredLedger {
    /// For a topic that has none.
    pub fn new(store: StoreId) -> Self {
        let value = Value {
            store,
            sequence: 0,
            runs: Vec::new(),
            checkpoints: Vec::new(),
            stores: Vec::new(),
            announcements: Vec::new(),
            overflowed: BTreeSet::new(),
            merged: BTreeMap::new(),
            dormant: Vec::new(),
            hints: Hints::default(),
            text: TextAsked::default(),
            recovery: RecoveryState::default(),
            archived: Archived::default(),
        };
        let migrated = Some(Vec::new());
        Self { value, migrated }
    }

    /// `None` if it is damaged, or a later release wrote it.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut stored = match bytes.split_first()? {
            (&FORMAT, rest) => Self {
                value: decode_canonical("ledger", rest, rest.len()).ok()?,
                migrated: None,
            },
            (&FORMAT_WITH_HANDSHAKES, rest) => {
                let (mut value, shown): (Value, _) =
                    decode_canonical("ledger", rest, rest.len()).ok()?;
                value.hints.restore_shown(shown);
                let migrated = None;
                Self { value, migrated }
            }
            (format, rest) => compat::decode(*format, rest)?,
        };
        // The earlier run went on signing after it had stored this number.
        stored.value.sequence = stored.value.sequence.saturating_add(SEQUENCES_PER_RUN);
        stored.value.is_well_formed().then_some(stored)
    }

    pub const fn store(&self) -> StoreId {
        self.value.store
    }

    pub const fn archived(&self) -> &Archived {
        &self.value.archived
    }

    /// Opens it for a new run of the node `me`. `rows` are the contents of the table.
    pub fn open(
        self,
        rows: BTreeMap<RunId, RunRecord>,
        me: NodeId,
        run: RunStart,
        now: Timestamp,
    ) -> Ledger {
        let value = self.value;
        let statements = value.checkpoints.into_iter().map(compat::read);
        let statements: Vec<Arc<Statement>> = statements.map(Arc::new).collect();
        let statement = |index: usize| Arc::clone(&statements[index]);
        let stores = value.stores.into_iter().map(|store| Store {
            newest: statement(store.newest),
            earlier: None,
            proven: store.proven.map(statement),
            complete_until: store.complete_until,
            presence: match store.sequel {
                Sequel::Open => Presence::Unknown,
                Sequel::Left => Presence::Left,
                Sequel::Lost => Presence::Lost,
            },
        });
        let announcements = value.announcements.into_iter();
        let announcements = announcements.map(|(index, debt)| Announcement {
            statement: statement(index),
            debt,
        });
        // With the time in them, a store that was rolled back does not repeat its revisions.
        let revision_min = now.as_millis().saturating_mul(1_000);
        let mut ledger = Ledger {
            vector: VersionVector::new(rows, revision_min),
            announcements: Announcements::restore(announcements.collect(), value.overflowed),
            stores: Stores::restore(stores),
            hints: value.hints,
            handshakes: Handshakes::default(),
            dormant: value.dormant,
            lacks_much_text: false,
            answers: Answers::restore(value.merged),
            own: OwnLog::new(me, value.store, value.sequence, value.runs, run),
            recovery: value.recovery,
            text: value.text,
            archived: value.archived,
            change: Change::None,
        };
        if let Some(records) = self.migrated {
            ledger.migrate(&records);
        }
        // The last run wrote up to the end of the log, however far its stored row had come.
        ledger.merge(ledger.own.log().into_iter().map(RunRow::holding));
        ledger.vector.trim();
        // The next start could work all of this out again.
        ledger.take_change();
        ledger
    }
}

impl Ledger {
    /// The notes to commit together. Pass the second result to [`Self::mark_stored`] afterwards.
    pub fn to_notes(&self) -> ([Note; 2], LedgerWrite) {
        let write = LedgerWrite {
            run: self.run(),
            changes: self.vector.unstored().clone(),
        };
        let value = self.to_value();
        let shown = self.hints.shown();
        // A release that cannot read its ledger has to recover the topic, so the older format is used where it suffices.
        let value = Note::Ledger(if shown.is_empty() {
            encode_canonical(&(FORMAT, value))
        } else {
            encode_canonical(&(FORMAT_WITH_HANDSHAKES, value, shown))
        });
        ([value, Note::Runs(write.changes.clone())], write)
    }

    pub fn mark_stored(&mut self, write: &LedgerWrite) {
        self.vector.mark_stored(&write.changes);
        self.own.mark_stored(write.run);
    }

    fn to_value(&self) -> Value {
        let mut checkpoints: Vec<Heard> = Vec::new();
        let mut announcements = Vec::new();
        for announcement in self.announcements.all() {
            announcements.push((checkpoints.len(), announcement.debt));
            checkpoints.push(announcement.statement.heard.clone());
        }
        let mut index_of = |heard: &Heard| {
            let known = checkpoints.iter().position(|known| known == heard);
            known.unwrap_or_else(|| {
                checkpoints.push(heard.clone());
                checkpoints.len() - 1
            })
        };
        let stores = self.stores.all().map(|store| StoreValue {
            newest: index_of(&store.newest),
            proven: store.proven.as_ref().map(|proven| index_of(proven)),
            complete_until: store.complete_until,
            sequel: match store.presence {
                // A node that is not running sees nothing.
                Presence::Unknown | Presence::InReach(_) => Sequel::Open,
                Presence::Left => Sequel::Left,
                Presence::Lost => Sequel::Lost,
            },
        });
        Value {
            store: self.store(),
            sequence: self.sequence(),
            runs: self.own.starts(),
            stores: stores.collect(),
            checkpoints,
            announcements,
            overflowed: self.announcements.overflowed().clone(),
            merged: self.answers.merged().clone(),
            dormant: self.dormant.clone(),
            hints: self.hints.clone(),
            text: self.text.clone(),
            recovery: self.recovery.clone(),
            archived: self.archived.clone(),
        }
    }
}

impl Value {
    fn is_well_formed(&self) -> bool {
        let exists = |index: usize| index < self.checkpoints.len();
        let is_whole = |store: &StoreValue| exists(store.newest) && store.proven.is_none_or(exists);
        self.archived.is_well_formed()
            && self.runs.is_sorted_by(|a, b| a.position < b.position)
            && self.stores.iter().all(is_whole)
            && self.announcements.iter().all(|(index, _)| exists(*index))
    }
}
