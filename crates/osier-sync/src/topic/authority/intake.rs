//! Whose entries a closed topic takes, and what its store must know of the roster (`CLO-7`).
//!
//! The store enforces write access as in a granted topic. It gets a note for an author together with that author's
//! first entry, and another whenever the roster changes the author's access. So members who have not written in a
//! topic cost it nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{
    Entry, EntryHash, Kind, NodeId, Note, TopicId, TopicNotes, Verified, WriteAccess,
};
use osier_roster::{Log, Record, Request};

use crate::{
    input::BatchId,
    limit::TURNED_AWAY_MAX,
    topic::authority::{
        Authority,
        roster::{Disputes, Freeze, RosterAuthority},
    },
};

#[derive(Debug)]
pub(crate) struct Intake {
    /// The last roster that the store reflects.
    pub(super) applied: Option<Arc<Log>>,
    /// Whether the store could not be brought in line with a later one.
    pub(super) has_failed: bool,
    /// What the store has for each author. `None` while a commit may be changing it.
    pub(super) access: BTreeMap<NodeId, Option<WriteAccess>>,
    pub(super) retracted: BTreeSet<EntryHash>,
    /// The devices of each [`Note::Dismissed`] since the start, unless their access has changed again.
    dismissed: BTreeSet<NodeId>,
    /// Of the applied roster. Every event asks for it.
    pub(super) disputes: Disputes,
    pub(super) freeze: Freeze,
    /// The last commit with entries that was in flight when the freeze began.
    pub(super) before_freeze: Option<BatchId>,
    pub(super) turned_away: BTreeSet<NodeId>,
}

/// What the roster says about one commit.
#[derive(Debug, Default)]
pub(crate) struct Screening {
    pub(crate) notes: Vec<Note>,
    /// The entries that were taken out of it. They are reported as withheld.
    pub(crate) turned_away: Vec<EntryHash>,
}

/// How a store tells the entries that a cut counts from others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CutCheck {
    /// It follows the chain that the cut names.
    FollowsChain,
    /// It has pruned, and keeps only what links to the cut or comes from an archive (`CLO-8`).
    DropsUnlinked,
    /// It is a cache, for which an archive has decided.
    LeftToArchive,
}

/// How far the store is from the roster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Application {
    NeedsCommit,
    Done,
    /// An admin may have taken entries that this node lacks, whose span must shrink.
    NeedsReview,
}

impl Intake {
    pub(super) fn new(stored: &mut TopicNotes) -> Self {
        let access = std::mem::take(&mut stored.access).into_iter();
        Self {
            applied: None,
            has_failed: false,
            access: access.map(|(node, access)| (node, Some(access))).collect(),
            retracted: std::mem::take(&mut stored.retracted),
            dismissed: BTreeSet::new(),
            disputes: Disputes::default(),
            freeze: Freeze::default(),
            before_freeze: None,
            turned_away: BTreeSet::new(),
        }
    }

    pub(super) const fn applied(&self) -> Option<&Arc<Log>> {
        self.applied.as_ref()
    }

    /// Whether applications may know a removal that the store does not. Normally they see a roster only after it
    /// has been applied.
    pub(super) const fn is_behind(&self) -> bool {
        self.applied.is_none() || self.has_failed
    }

    pub(super) const fn has_failed(&self) -> bool {
        self.has_failed
    }

    pub(super) const fn disputes(&self) -> Disputes {
        self.disputes
    }

    fn is_frozen(&self, author: NodeId) -> bool {
        self.freeze.is_total || self.freeze.devices.contains(&author)
    }

    /// What the store lacks of a roster.
    fn due_notes(&self, topic: TopicId, log: &Log, me: NodeId) -> Vec<Note> {
        // A removed topic has no cuts any more. What this node has of it stays as it is.
        let Some(listed) = log.roster().topics().get(&topic) else {
            return Vec::new();
        };
        let mut notes = Vec::new();
        for author in self.affected_authors(topic, log) {
            let access = log.write_access(topic, author);
            if self.access.get(&author).and_then(Option::as_ref) != Some(&access) {
                notes.push(Note::Access(author, access));
            }
        }
        let retracted = listed
            .retracted
            .difference(&self.retracted)
            .filter(|message| !log.holds_back_retraction(topic, **message));
        notes.extend(retracted.copied().map(Note::Retracted));
        for message in log.reinstated(topic, me) {
            if self.retracted.contains(&message) {
                notes.push(Note::Reinstated(message));
            }
        }
        // The cuts must have set their entries aside first.
        if notes.is_empty() {
            let is_archive = log.roster().archives().contains_key(&me);
            for (device, _, is_dismissed) in log.roster().erasers(topic) {
                if (is_dismissed || is_archive) && !self.dismissed.contains(&device) {
                    notes.push(Note::Dismissed(device));
                }
            }
        }
        notes
    }

    /// The authors whose access a roster may have changed. A record that is no decision affects only its signer, so
    /// a join costs the same however many have written.
    fn affected_authors(&self, topic: TopicId, log: &Log) -> BTreeSet<NodeId> {
        let applied = self.applied.as_ref().filter(|applied| {
            !self.has_failed
                && applied.halt() == log.halt()
                && applied.roster().last_decision() == log.roster().last_decision()
                && log.contains(applied.roster().head())
        });
        let Some(applied) = applied else {
            // A saved screen can show an author of whom the log has nothing.
            let erased = log.roster().erased_writers(topic);
            return self.access.keys().copied().chain(erased).collect();
        };
        let added = &log.records()[applied.records().len()..];
        let requests = added.iter().filter_map(Record::request);
        let signers = requests.map(Request::signer);
        signers
            .filter(|signer| self.access.contains_key(signer))
            .collect()
    }
}

impl RosterAuthority {
    /// Runs for each commit, which begins with `notes`. It takes out the entries that must not reach the store now.
    pub(crate) fn screen(
        &mut self,
        entries: &mut Vec<Verified<Entry>>,
        notes: Vec<Note>,
        check: CutCheck,
        is_vouched_for: bool,
    ) -> Screening {
        let drops_unlinked = check == CutCheck::DropsUnlinked;
        let is_cache = check == CutCheck::LeftToArchive;
        let mut screening = Screening {
            notes,
            turned_away: Vec::new(),
        };
        // The Nostr relay indexes every entry of that kind, and would serve it (`CLO-6`).
        let events = entries.extract_if(.., |entry| entry.header().kind() == Kind::NOSTR);
        screening.turned_away = events.map(|entry| entry.hash()).collect();
        let authors: BTreeSet<NodeId> = entries.iter().map(Verified::signer).collect();
        let mut refused = BTreeSet::new();
        for author in authors {
            let access = self.write_access(author);
            let is_taken = match access {
                None => false,
                Some(WriteAccess::UpTo(_) | WriteAccess::Erased) => {
                    is_vouched_for || !drops_unlinked
                }
                Some(WriteAccess::All) => !self.intake.is_frozen(author),
            };
            if !is_taken && !is_cache {
                refused.insert(author);
                continue;
            }
            // A cache has the entries of a newcomer before it has that one's record.
            let access = access.unwrap_or(WriteAccess::All);
            if !is_vouched_for || is_cache {
                self.doubt.vouched.remove(&author);
            } else if !self.intake.access.contains_key(&author) {
                self.doubt.vouched.insert(author, access.clone());
            }
            if self.intake.access.get(&author).and_then(Option::as_ref) != Some(&access) {
                screening.notes.push(Note::Access(author, access));
            }
        }
        let mut has_cut = false;
        for note in &screening.notes {
            let Note::Access(author, access) = note else {
                continue;
            };
            self.intake.access.insert(*author, None);
            has_cut |= *access != WriteAccess::All;
            if self.doubt.vouched.get(author) != Some(access) {
                self.doubt.vouched.remove(author);
            }
        }
        if has_cut && drops_unlinked {
            screening.notes.push(Note::DropUnlinked);
        }
        let turned_away = entries.extract_if(.., |entry| refused.contains(&entry.signer()));
        screening
            .turned_away
            .extend(turned_away.map(|entry| entry.hash()));
        let room = TURNED_AWAY_MAX.saturating_sub(self.intake.turned_away.len());
        self.intake
            .turned_away
            .extend(refused.into_iter().take(room));
        screening
    }

    pub(crate) fn due_notes(&self, me: NodeId) -> Vec<Note> {
        let notes = self
            .log
            .as_ref()
            .map(|log| self.intake.due_notes(self.audience.topic(), log, me));
        notes.unwrap_or_default()
    }

    /// Counts the roster as applied, if the store lacks nothing of it.
    pub(crate) fn apply(&mut self, me: NodeId) -> Application {
        let Some(log) = &self.log else {
            return Application::Done;
        };
        if !self.due_notes(me).is_empty() {
            return Application::NeedsCommit;
        }
        let topic = self.audience.topic();
        let before = self.intake.applied.replace(Arc::clone(log));
        self.intake.has_failed = false;
        self.intake.disputes = Disputes::of(log.roster(), topic);
        let erasers = |log: &Log| log.roster().erasers(topic).count();
        if before.is_some_and(|before| erasers(&before) > erasers(log)) {
            Application::NeedsReview
        } else {
            Application::Done
        }
    }

    pub(crate) fn is_applied(&self) -> bool {
        let both = self.intake.applied().zip(self.log.as_ref());
        both.is_some_and(|(applied, log)| Arc::ptr_eq(applied, log))
    }

    pub(crate) const fn is_store_behind(&self) -> bool {
        self.intake.is_behind()
    }

    /// Returns whether erased text is wanted again.
    pub(crate) fn on_notes_stored(&mut self, notes: Vec<Note>) -> bool {
        let mut wants_text = false;
        for note in notes {
            match note {
                Note::Access(author, access) => {
                    self.intake.access.insert(author, Some(access));
                    self.intake.dismissed.remove(&author);
                }
                Note::Retracted(entry) => _ = self.intake.retracted.insert(entry),
                Note::Reinstated(entry) => wants_text |= self.intake.retracted.remove(&entry),
                Note::Dismissed(device) => wants_text |= self.intake.dismissed.insert(device),
                _ => {}
            }
        }
        wants_text
    }

    pub(crate) const fn on_notes_not_stored(&mut self) {
        self.intake.has_failed = true;
    }

    /// `in_flight` is the last commit with entries that is not durable yet.
    pub(crate) fn freeze(&mut self, freeze: Freeze, in_flight: Option<BatchId>) {
        self.intake.freeze = freeze;
        self.intake.before_freeze = in_flight;
    }

    pub(crate) const fn before_freeze(&self) -> Option<BatchId> {
        self.intake.before_freeze
    }

    /// Forgets the authors whose entries were turned away and would be taken now. Returns whether there may be any.
    pub(crate) fn readmit_turned_away(&mut self) -> bool {
        let mut waiting = std::mem::take(&mut self.intake.turned_away);
        let before = waiting.len();
        waiting.retain(|author| {
            self.write_access(*author).is_none() || self.intake.is_frozen(*author)
        });
        let has_overflowed = before == TURNED_AWAY_MAX;
        let may_be_taken = waiting.len() < before;
        if !has_overflowed {
            self.intake.turned_away = waiting;
        }
        may_be_taken || has_overflowed
    }
}

impl Authority {
    pub(crate) fn is_frozen(&self, author: NodeId) -> bool {
        let closed = self.roster();
        closed.is_some_and(|closed| closed.intake.is_frozen(author))
    }
}
