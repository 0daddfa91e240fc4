//! What the trusted archives have announced, how much of it is held here, and which of them were
//! seen to go away (`POL-204`).
//!
//! The ledger exists so that an announcement outlives the connection that brought it. If an archive
//! announces 1,000 entries and then dies, this node must not report "complete" with 100, even after
//! a restart.
//!
//! A checkpoint names a [`Point`], and a [`VersionVector`] says which points are
//! held. Nothing has to notice that a store was copied or rolled back: the run that it lost is in
//! nobody's vector (`CMP-208`).
//!
//! The caller feeds in only checkpoints of trusted archives, and of this node's earlier stores.
//!
//! | module | job |
//! | --- | --- |
//! | `statement` | what one checkpoint says |
//! | `announcements` | the furthest checkpoint of each run, until it is settled |
//! | `stores` | whether each store is in reach, and until when it is proven |
//! | `hints`, `handshakes` | signs of entries whose checkpoint has yet to come |
//! | `answers` | what archives say of runs that their checkpoints do not list |
//! | `dormant` | the checkpoints of archives that have lost trust |
//! | `backup` | what a backup shows of a store that is lost |
//! | `own_log` | this node's store and its runs |
//! | `recovery`, `text` | whom this node has yet to ask for lost entries, and for missing text |
//! | `report` | what follows for verdicts and checkpoints |
//! | `stored` | the form on disk |
//! | `compat` | all that earlier releases need |

mod announcements;
mod answers;
mod backup;
mod compat;
mod dormant;
mod handshakes;
mod hints;
mod own_log;
mod recovery;
mod report;
mod statement;
mod stored;
mod stores;
#[cfg(test)]
mod tests;
mod text;

use std::{ops::RangeInclusive, sync::Arc};

use osier_core::{
    NodeId, Point, RunRow, Seq, SetSum, StateHash, StoreId, Timestamp, VersionVector,
};

use self::{
    announcements::Announcements,
    answers::Answers,
    dormant::Dormant,
    handshakes::Handshakes,
    hints::Hints,
    own_log::OwnLog,
    recovery::RecoveryState,
    statement::Statement,
    stores::{Presence, Store, Stores},
    text::TextAsked,
};
pub use self::{
    answers::Doubt,
    backup::{as_of_backup, as_of_upload},
    compat::{state_declaration, stated_declaration},
    own_log::RunStart,
    recovery::{Owed, Recovery},
    report::{Lack, TipsToCheck},
    statement::Heard,
    stored::{LedgerWrite, StoredLedger},
    text::TextSource,
};
use crate::archived::Archived;

#[derive(Debug, Clone)]
pub struct Ledger {
    vector: VersionVector,
    announcements: Announcements,
    stores: Stores,
    hints: Hints,
    handshakes: Handshakes,
    answers: Answers,
    /// Oldest first.
    dormant: Vec<Dormant>,
    own: OwnLog,
    recovery: RecoveryState,
    text: TextAsked,
    /// Whether so much text is missing that asking for it again takes more than one request.
    lacks_much_text: bool,
    archived: Archived,
    change: Change,
}

/// Whether this node has all that another may hold (`POL-204`). Worse ones sort later.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Account {
    /// Nothing that it has announced is missing, and each of its stores is in reach or was seen to
    /// go away. A node that was never heard of counts too: nothing shows that it holds anything.
    #[default]
    Settled,
    /// Everything announced is held, but a store went out of reach while nobody was watching.
    Open,
    /// It has announced entries that are not known to be held.
    Ahead,
}

/// How soon a change must be stored. More urgent ones sort later.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Change {
    /// Nothing, or only times have moved on.
    #[default]
    None,
    /// An archive holds more than before, or this node covers more.
    Progress,
    /// A store came or went, or this node's own changed.
    Standing,
}

/// A store, by its node and id.
pub type StoreKey = (NodeId, StoreId);

/// News of other nodes.
impl Ledger {
    pub fn is_own(&self, node: NodeId) -> bool {
        node == self.own.node()
    }

    /// Remembers a checkpoint, whoever delivered it (`CMP-206`).
    pub fn learn(&mut self, heard: &Heard) {
        self.add(heard);
        self.conclude();
    }

    /// Records that a node has presented its own checkpoint in a session, and so is in reach.
    pub fn meet(&mut self, heard: &Heard) {
        self.handshakes.retain(|node| node != heard.node);
        if let Some(statement) = self.add(heard) {
            let has_changed = self.stores.meet(&statement);
            self.note_if(has_changed, Change::Standing);
        }
        self.conclude();
    }

    /// The same for a session that began before this node slept. The store has come back, and nobody knows for how long.
    pub fn meet_across_sleep(&mut self, heard: &Heard) {
        self.add(heard);
        let is_back = |store: &Store| store.newest.key() == heard.key() && store.has_ended();
        if self.stores.get(heard.key()).is_some_and(is_back) {
            self.stores.set_presence(&Presence::Unknown, is_back);
            self.note(Change::Standing);
        }
        self.conclude();
    }

    /// Records that a node went out of reach while this one was running.
    pub fn leave(&mut self, node: NodeId) {
        let has_changed = self.stores.leave(node) || self.leave_dormant(node);
        self.note_if(has_changed, Change::Standing);
    }

    /// Records that this node was not running, and so saw nothing.
    pub fn sleep(&mut self) {
        self.stores.lose_contact();
        self.lose_contact_with_dormant();
    }

    /// Records that this node holds everything in a checkpoint (`CMP-207`).
    pub fn cover(&mut self, heard: &Heard) {
        if let Some(statement) = self.add(heard) {
            self.hold(&statement);
        }
        self.conclude();
    }

    fn hold(&mut self, statement: &Arc<Statement>) {
        self.merge([RunRow::holding(statement.point)]);
        // The ledger may keep only later checkpoints of that store.
        self.inherit(statement);
        self.stores.prove(statement);
    }

    /// Records that this node holds an archive's log up to a point.
    pub fn cover_point(&mut self, point: Point) {
        if self.merge([RunRow::holding(point)]) {
            self.conclude();
        }
    }

    /// Covers the checkpoints that describe exactly this history. Returns whether there were any.
    pub fn cover_state(&mut self, set: SetSum, state: StateHash) -> bool {
        // A state hash names only the ends of chains, which can arrive before the rest.
        let had_hint = self.remove_hints(set.count(), state);
        let mut equal = self.uncovered();
        equal.retain(|known| known.checkpoint.set == set && known.checkpoint.state == state);
        for statement in &equal {
            self.hold(statement);
            self.conclude();
        }
        had_hint || !equal.is_empty()
    }

    /// A history without holes has all that its state hash stands for, whatever number a hint has claimed. Returns whether
    /// there was such a hint.
    pub fn cover_state_without_holes(&mut self, state: StateHash) -> bool {
        self.remove_hints(u64::MAX, state)
    }

    fn remove_hints(&mut self, entries: u64, state: StateHash) -> bool {
        self.hints.remove_held(entries, state) | self.handshakes.remove_held(entries, state)
    }

    /// Covers a checkpoint whose tips are held, unless its signer has lost this node's trust since. Returns whether it is
    /// covered, and so is not looked up again.
    pub fn cover_tips(&mut self, checked: &TipsToCheck) -> bool {
        let statement = checked.statement();
        if self.stores.latest(statement.node).is_some() {
            self.hold(statement);
            self.conclude();
        }
        statement.is_held(&self.vector)
    }

    /// Forgets the times that a clock which was ahead has left behind. They prove nothing, and
    /// would pass for the latest ones until real time caught up.
    pub fn forget_future(&mut self, now: Timestamp) {
        let had_declaration = self.recovery.forget_future(now);
        let had_checkpoints = self.stores.forget_future(now);
        self.note_if(had_declaration || had_checkpoints, Change::Standing);
    }

    /// Forgets what was held of other nodes, because this node has begun to prune. What they have
    /// announced is remembered.
    pub fn forget_coverage(&mut self) {
        let me = self.own.node();
        self.forget_held(|node| node != me);
        self.reopen_hints();
    }

    /// The most urgent change since the last call.
    pub fn take_change(&mut self) -> Change {
        std::mem::take(&mut self.change)
    }

    /// Files a checkpoint. Returns what it says, unless it does not count.
    fn add(&mut self, heard: &Heard) -> Option<Arc<Statement>> {
        let statement = Arc::new(compat::read(heard.clone()));
        if heard.signed.is_none() && !self.admit_stand_in(&statement) {
            return None;
        }
        if statement.is_of_backup() && !self.admit_backup(&statement) {
            return None;
        }
        let previous = self.stores.newest_of(heard.key()).cloned();
        self.note_if(previous.is_none(), Change::Standing);
        self.handshakes.learn(&statement);
        if self.stores.learn(&statement) {
            self.supersede_hint(heard.node, statement.entries());
            if previous.is_none_or(|previous| self.may_have_gained_text(&previous, &statement)) {
                self.text.forget_node(heard.node);
            }
        }
        let is_news = self.announcements.add(&statement, &self.vector);
        self.note_if(is_news, Change::Progress);
        Some(statement)
    }

    /// Draws all conclusions from what is known now.
    fn conclude(&mut self) {
        let known = self.statements();
        // Holding is transitive: A's checkpoint can list B's, which lists C's in turn.
        let mut has_grown = true;
        while has_grown {
            let answered = self.answers.take_due(&self.vector);
            has_grown = self.merge(answered);
            for statement in &known {
                has_grown |= self.inherit(statement);
            }
        }
        self.vector.trim();
        self.stores.prove_held(&self.vector);
        for (key @ (node, _), is_lost) in self.stores.adopt_departures() {
            if is_lost {
                self.announcements.forgive_overflow(node);
            }
            // The loss of a replaced store says nothing of what its successor has shown.
            if is_lost
                && self
                    .stores
                    .unreplaced(node)
                    .any(|store| store.newest.key() == key)
            {
                self.hints.retain(|other| other != node);
                self.handshakes.retain(|other| other != node);
            }
            self.note(Change::Standing);
        }
        self.retire_stand_ins();
        self.announcements
            .compact(&self.stores, &self.answers, &self.vector);
    }

    /// Adopts what follows from a checkpoint if it is settled. Returns whether that was news.
    fn inherit(&mut self, statement: &Statement) -> bool {
        let log = statement.log.iter().copied();
        if !statement.is_held(&self.vector) {
            return statement.is_settled(&self.vector) && self.merge(log.map(RunRow::giving_up));
        }
        let mut rows: Vec<RunRow> = log.map(RunRow::holding).collect();
        // This node keeps its own runs when it prunes, so they prove nothing of other nodes.
        if statement.node != self.own.node() {
            rows.extend(&statement.rows);
            rows.extend(self.rows_of_covers(statement));
        }
        self.merge(rows)
    }

    fn merge(&mut self, rows: impl IntoIterator<Item = RunRow>) -> bool {
        let mut is_news = false;
        for row in rows {
            // Only this node's log says how far its present run has come.
            if row.run != self.own.run() {
                is_news |= self.vector.merge(row);
            }
        }
        self.note_if(is_news, Change::Progress);
        is_news
    }

    fn forget_held(&mut self, is_affected: impl Fn(NodeId) -> bool) {
        let mut rows: Vec<RunRow> = self.vector.rows().collect();
        rows.retain(|row| row.held > 0 && is_affected(row.run.node));
        for row in &rows {
            self.vector.set(RunRow { held: 0, ..*row });
        }
        self.stores.forget_proofs();
        self.answers = Answers::default();
        let had_text = self.text.clear();
        self.note_if(had_text || !rows.is_empty(), Change::Standing);
    }

    /// Every checkpoint that is kept, once.
    fn statements(&self) -> Vec<Arc<Statement>> {
        let mut all: Vec<Arc<Statement>> = self.announcements.statements().cloned().collect();
        for statement in self.stores.statements() {
            if !all.contains(statement) {
                all.push(Arc::clone(statement));
            }
        }
        all
    }

    fn uncovered(&self) -> Vec<Arc<Statement>> {
        let mut all = self.statements();
        all.retain(|statement| !statement.is_held(&self.vector));
        all
    }

    fn note(&mut self, change: Change) {
        self.change = self.change.max(change);
    }

    fn note_if(&mut self, has_changed: bool, change: Change) {
        if has_changed {
            self.note(change);
        }
    }
}

/// This node's own entries (`CMP-219`).
impl Ledger {
    pub const fn archived(&self) -> &Archived {
        &self.archived
    }

    /// Records that a trusted archive has stored these entries. Returns whether that is news.
    pub fn mark_archived(&mut self, range: RangeInclusive<Seq>) -> bool {
        let is_news = self.archived.insert(range);
        if is_news {
            self.note(Change::Progress);
        }
        is_news
    }

    /// Makes these positions pending again, because other entries may take them.
    pub fn forget_archived(&mut self, range: RangeInclusive<Seq>) {
        if self.archived.remove(range) {
            self.note(Change::Standing);
        }
    }

    /// The same for everything after `last`.
    pub fn forget_archived_after(&mut self, last: Option<Seq>) {
        let from = last.map_or(Some(Seq::FIRST), Seq::next);
        if let (Some(from), Some(end)) = (from, Seq::new(u64::MAX)) {
            self.forget_archived(from..=end);
        }
    }
}
