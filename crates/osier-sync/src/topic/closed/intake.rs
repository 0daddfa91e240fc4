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
    Entry, EntryHash, Kind, NodeId, Note, Role, TopicId, TopicNotes, Verified, WriteAccess,
};
use osier_roster::{Log, Record, Request};
use osier_status::BehindCause;

use super::Freeze;
use crate::{
    context::Context,
    input::BatchId,
    limit::{DISK_SLOW, TURNED_AWAY_MAX},
    schedule::TopicTimer,
    topic::{Topic, ingest::Origin, offer::Disputes},
};

#[derive(Debug)]
pub(super) struct Intake {
    /// The last roster that the store reflects.
    applied: Option<Arc<Log>>,
    /// Whether the store could not be brought in line with a later one.
    has_failed: bool,
    /// What the store has for each author. `None` while a commit may be changing it.
    access: BTreeMap<NodeId, Option<WriteAccess>>,
    retracted: BTreeSet<EntryHash>,
    /// The devices of each [`Note::Dismissed`] since the start, unless their access has changed again.
    dismissed: BTreeSet<NodeId>,
    /// Of the applied roster. Every event asks for it.
    disputes: Disputes,
    freeze: Freeze,
    /// The last commit with entries that was in flight when the freeze began.
    before_freeze: Option<BatchId>,
    turned_away: BTreeSet<NodeId>,
}

/// What the roster says about one commit.
#[derive(Debug, Default)]
pub(crate) struct Screening {
    pub(crate) notes: Vec<Note>,
    /// The entries that were taken out of it. They are reported as withheld.
    pub(crate) turned_away: Vec<EntryHash>,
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
        for author in self.affected_authors(log) {
            let access = log.write_access(topic, author);
            if self.access[&author].as_ref() != Some(&access) {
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
    fn affected_authors(&self, log: &Log) -> BTreeSet<NodeId> {
        let applied = self.applied.as_ref().filter(|applied| {
            !self.has_failed
                && applied.halt() == log.halt()
                && applied.roster().last_decision() == log.roster().last_decision()
                && log.contains(applied.roster().head())
        });
        let Some(applied) = applied else {
            return self.access.keys().copied().collect();
        };
        let added = &log.records()[applied.records().len()..];
        let requests = added.iter().filter_map(Record::request);
        let signers = requests.map(Request::signer);
        signers
            .filter(|signer| self.access.contains_key(signer))
            .collect()
    }
}

impl Topic {
    /// Runs for each commit. It takes out the entries that must not reach the store now.
    pub(in crate::topic) fn screen(
        &mut self,
        entries: &mut Vec<Verified<Entry>>,
        origin: &Origin,
        me: NodeId,
    ) -> Screening {
        let mut screening = Screening::default();
        let drops_unlinked = self.drops_unlinked(me);
        // An archive serves another archive also while it doubts a cut.
        let is_vouched_for = self.is_vouched_for(origin) && !self.is_archive(me);
        // An archive has decided which entries a cache gets.
        let is_cache = self.is_light();
        let topic = self.id();
        let Some(closed) = &mut self.closed else {
            return screening;
        };
        if let (Origin::Roster, Some(log)) = (origin, &closed.log) {
            screening.notes = closed.intake.due_notes(topic, log, me);
        }
        // The Nostr relay indexes every entry of that kind, and would serve it (`CLO-6`).
        let events = entries.extract_if(.., |entry| entry.header().kind() == Kind::NOSTR);
        screening.turned_away = events.map(|entry| entry.hash()).collect();
        let authors: BTreeSet<NodeId> = entries.iter().map(Verified::signer).collect();
        let mut refused = BTreeSet::new();
        for author in authors {
            let access = closed.write_access(author);
            let is_taken = match access {
                None => false,
                Some(WriteAccess::UpTo(_)) => is_vouched_for || !drops_unlinked,
                Some(WriteAccess::All) => !closed.intake.is_frozen(author),
            };
            if !is_taken && !is_cache {
                refused.insert(author);
                continue;
            }
            // A cache has the entries of a newcomer before it has that one's record.
            let access = access.unwrap_or(WriteAccess::All);
            if !is_vouched_for || is_cache {
                closed.doubt.vouched.remove(&author);
            } else if !closed.intake.access.contains_key(&author) {
                closed.doubt.vouched.insert(author, access.clone());
            }
            if closed.intake.access.get(&author).and_then(Option::as_ref) != Some(&access) {
                screening.notes.push(Note::Access(author, access));
            }
        }
        let mut has_cut = false;
        for note in &screening.notes {
            let Note::Access(author, access) = note else {
                continue;
            };
            closed.intake.access.insert(*author, None);
            has_cut |= *access != WriteAccess::All;
            if closed.doubt.vouched.get(author) != Some(access) {
                closed.doubt.vouched.remove(author);
            }
        }
        if has_cut && drops_unlinked {
            screening.notes.push(Note::DropUnlinked);
        }
        let turned_away = entries.extract_if(.., |entry| refused.contains(&entry.signer()));
        screening
            .turned_away
            .extend(turned_away.map(|entry| entry.hash()));
        let room = TURNED_AWAY_MAX.saturating_sub(closed.intake.turned_away.len());
        closed
            .intake
            .turned_away
            .extend(refused.into_iter().take(room));
        screening
    }

    /// A replay node cannot follow a chain from its cut to its start, so it could not tell an entry that a removed
    /// device has signed since (`CLO-8`).
    pub(in crate::topic) fn drops_unlinked(&self, me: NodeId) -> bool {
        let prunes = !self.is_whole() || self.role == Role::Replay;
        self.closed.is_some() && prunes && !self.is_light() && !self.is_archive(me)
    }

    /// Whether the entries come from an archive that had all the cuts that this node knows.
    fn is_vouched_for(&self, origin: &Origin) -> bool {
        let (Origin::Session((node, key), ..), Some(closed)) = (origin, &self.closed) else {
            return false;
        };
        let session = self.peers.get(node).and_then(|peer| peer.session.as_ref());
        self.is_archive(*node)
            && session
                .is_some_and(|session| session.key == *key && session.opened >= closed.narrowed_at)
    }

    /// Brings the store in line with the roster. One such commit is in flight at a time.
    pub(in crate::topic) fn apply_roster(&mut self, cx: &mut Context<'_>) {
        if self.is_storing_roster() {
            return;
        }
        let Some(closed) = &mut self.closed else {
            return;
        };
        let Some(log) = &closed.log else {
            return;
        };
        if closed.intake.due_notes(cx.topic, log, cx.me).is_empty() {
            let before = closed.intake.applied.replace(Arc::clone(log));
            closed.intake.has_failed = false;
            closed.intake.disputes = Disputes::of(log.roster(), cx.topic);
            // An admin may have taken entries that this node lacks, whose span must shrink.
            let erasers = |log: &Log| log.roster().erasers(cx.topic).count();
            if before.is_some_and(|before| erasers(&before) > erasers(log)) {
                closed.note_set_aside();
            }
        } else {
            self.commit(Vec::new(), Origin::Roster, cx);
        }
    }

    pub(in crate::topic) fn on_roster_notes_stored(
        &mut self,
        notes: Vec<Note>,
        cx: &mut Context<'_>,
    ) {
        let Some(closed) = self.closed.as_mut().filter(|_| !notes.is_empty()) else {
            return;
        };
        let mut wants_text = false;
        for note in notes {
            match note {
                Note::Access(author, access) => {
                    closed.intake.access.insert(author, Some(access));
                    closed.intake.dismissed.remove(&author);
                }
                Note::Retracted(entry) => _ = closed.intake.retracted.insert(entry),
                Note::Reinstated(entry) => wants_text |= closed.intake.retracted.remove(&entry),
                Note::Dismissed(device) => wants_text |= closed.intake.dismissed.insert(device),
                _ => {}
            }
        }
        if !closed
            .intake
            .applied()
            .zip(closed.log.as_ref())
            .is_some_and(|(applied, log)| Arc::ptr_eq(applied, log))
        {
            self.apply_roster(cx);
        }
        if wants_text && self.held.missing_text.items > 0 {
            self.on_text_lost(self.held.missing_text, cx);
        }
    }

    pub(in crate::topic) fn on_roster_not_stored(&mut self, cx: &mut Context<'_>) {
        if let Some(closed) = &mut self.closed {
            closed.intake.has_failed = true;
        }
        cx.wake_at(TopicTimer::ApplyRoster, cx.now.after(DISK_SLOW));
    }

    pub(super) fn freeze(&mut self, freeze: Freeze, cx: &mut Context<'_>) {
        let before_freeze = self.batches_with_entries().next_back();
        let Some(closed) = &mut self.closed else {
            return;
        };
        closed.intake.freeze = freeze;
        closed.intake.before_freeze = before_freeze;
        self.refetch_turned_away(cx);
        self.release_writes(cx);
    }

    pub(in crate::topic) fn is_frozen(&self, author: NodeId) -> bool {
        let closed = self.closed.as_ref();
        closed.is_some_and(|closed| closed.intake.is_frozen(author))
    }

    /// Whether the store has every entry that was taken before the freeze.
    pub(crate) fn has_settled_freeze(&self) -> bool {
        let last = self
            .closed
            .as_ref()
            .and_then(|closed| closed.intake.before_freeze);
        last.is_none_or(|last| self.report_progress().has_reported(last))
    }

    pub(super) fn refetch_turned_away(&mut self, cx: &mut Context<'_>) {
        let Some(closed) = &mut self.closed else {
            return;
        };
        let mut waiting = std::mem::take(&mut closed.intake.turned_away);
        let before = waiting.len();
        waiting.retain(|author| {
            closed.write_access(*author).is_none() || closed.intake.is_frozen(*author)
        });
        let has_overflowed = before == TURNED_AWAY_MAX;
        let may_be_taken = waiting.len() < before;
        if !has_overflowed {
            closed.intake.turned_away = waiting;
        }
        if may_be_taken || has_overflowed {
            self.fall_behind(BehindCause::Gap, cx);
        }
    }
}
