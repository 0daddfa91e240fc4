//! The values on a proven screen, compared with the logs on the disks (`VAL-9`).
//!
//! It reads whole logs, and uses neither the stores' index nor the code that chooses values.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{
    Entry, EntryHash, Label, NodeId, Retraction, Seq, Slot, SubjectId, TopicId, ValueContent,
    Verified,
};
use osier_roster::Log;
use osier_session::{Mark, limit::REACTION_NAMES_MAX};
use osier_sync::{Message, Reaction, Values};

/// The latest entry in each slot of a subject.
type Slots<'a> = BTreeMap<(NodeId, Slot), &'a Verified<Entry>>;

/// Whose entries are one person's, and who may retract them (`RET-2`, `CLO-9`).
#[derive(Debug, Clone, Copy)]
pub(crate) enum Authorship<'a> {
    /// With the topic's owner.
    Nodes(NodeId),
    Members(&'a Log, TopicId),
}

impl Authorship<'_> {
    pub(crate) fn are_one_person(self, one: NodeId, other: NodeId) -> bool {
        self.person(one) == self.person(other)
    }

    fn person(self, device: NodeId) -> [u8; 32] {
        match self {
            Self::Members(log, _) if let Some(member) = log.roster().member_of(device) => {
                *member.as_bytes()
            }
            _ => *device.as_bytes(),
        }
    }
}

/// The values and retractions of some logs.
#[derive(Debug)]
pub(crate) struct ValueLog<'r> {
    authorship: Authorship<'r>,
    /// Of several copies, one with content.
    values: BTreeMap<EntryHash, (Label, Verified<Entry>)>,
    /// The replies of which some copy has its content, each with its parent.
    replies: BTreeMap<EntryHash, EntryHash>,
    /// Targets and signers.
    records: Vec<(EntryHash, NodeId)>,
    /// The entries of which some copy has no content.
    emptied: Vec<EntryHash>,
    /// The entries whose content an archive has yet to get. It counts them (`VAL-6`).
    withheld: BTreeSet<EntryHash>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WrongValue {
    Lacks(EntryHash),
    ShowsOverwritten(EntryHash),
    ShowsRetracted(EntryHash),
    ShowsWhatNobodyHas(EntryHash),
    /// With the right count.
    Miscounts(SubjectId, u64),
    MiscountsReplies(EntryHash, u64),
    MiscountsReactions(EntryHash),
}

impl<'r> ValueLog<'r> {
    pub(crate) fn of<'a>(
        authorship: Authorship<'r>,
        entries: impl Iterator<Item = &'a Verified<Entry>>,
    ) -> Self {
        let mut log = Self {
            authorship,
            values: BTreeMap::new(),
            replies: BTreeMap::new(),
            records: Vec::new(),
            emptied: Vec::new(),
            withheld: BTreeSet::new(),
        };
        for entry in entries {
            if let Some(record) = Retraction::of(entry) {
                log.records.push((record.target(), entry.signer()));
            } else if let Some(label) = Label::of(entry) {
                if entry.has_all_text() || !log.values.contains_key(&entry.hash()) {
                    log.values.insert(entry.hash(), (label, entry.clone()));
                }
            } else if let Some(parent) = entry.reply_to() {
                log.replies.insert(entry.hash(), parent);
            }
            if !entry.has_all_text() {
                log.emptied.push(entry.hash());
            }
        }
        log
    }

    pub(crate) fn with_withheld(self, withheld: BTreeSet<EntryHash>) -> Self {
        Self { withheld, ..self }
    }

    /// Whether a record retracts this value, or the message that it is about.
    pub(crate) fn retracts(&self, value: &Entry) -> bool {
        let Some(label) = Label::of(value) else {
            return false;
        };
        let mut targets = vec![(value.hash(), value.header().author())];
        targets.extend(label.message());
        targets.iter().any(|(hash, author)| {
            let is_moderated = match self.authorship {
                Authorship::Nodes(owner) => self.records.contains(&(*hash, owner)),
                Authorship::Members(log, topic) => log
                    .roster()
                    .topics()
                    .get(&topic)
                    .is_some_and(|topic| topic.retracted.contains(hash)),
            };
            is_moderated
                || self.records.iter().any(|(target, signer)| {
                    target == hash && self.authorship.are_one_person(*signer, *author)
                })
        })
    }

    fn latest(&self, subject: SubjectId) -> Slots<'_> {
        let mut latest: BTreeMap<_, &Verified<Entry>> = BTreeMap::new();
        for (label, entry) in self.values.values() {
            let slot = (entry.signer(), label.slot);
            let is_later = latest
                .get(&slot)
                .is_none_or(|held| version(held) < version(entry));
            if label.subject == subject && is_later {
                latest.insert(slot, entry);
            }
        }
        latest
    }

    fn is_set(&self, entry: &Entry) -> bool {
        let is_set = Label::of(entry).is_some_and(|label| label.is_set);
        is_set && !self.emptied.contains(&entry.hash()) && !self.retracts(entry)
    }

    /// The later entries in which the same person has set or cleared a value's key on another device.
    fn successors<'a>(
        &'a self,
        slots: &'a Slots<'a>,
        value: &'a Entry,
    ) -> impl Iterator<Item = &'a Verified<Entry>> {
        let device = value.header().author();
        slots.values().copied().filter(move |later| {
            later.signer() != device
                && self.authorship.are_one_person(later.signer(), device)
                && Mark::of(later) > Mark::of(value)
                && key_of(later).is_some_and(|key| key_of(value) == Some(key))
                && !self.retracts(later)
        })
    }

    /// Whether nothing that a reader may know of takes an entry's key from it.
    fn stands_firm(&self, slots: &Slots<'_>, entry: &Verified<Entry>) -> bool {
        slots.values().any(|latest| latest.hash() == entry.hash())
            && !self.emptied.contains(&entry.hash())
            && !self.retracts(entry)
            && !matches!(self.authorship, Authorship::Members(log, _) if log.disputes(entry))
    }

    /// `self` has what the screen must reflect. `allowed` also has what it may.
    pub(crate) fn refutes(
        &self,
        allowed: &Self,
        subject: SubjectId,
        shown: &Values,
    ) -> Vec<WrongValue> {
        let mut wrong = Vec::new();
        let (required, possible) = (self.latest(subject), allowed.latest(subject));
        let mut unseen = required.clone();
        for value in shown.list.iter() {
            let hash = value.mark.hash();
            let Some((label, entry)) = allowed.values.get(&hash) else {
                wrong.push(WrongValue::ShowsWhatNobodyHas(hash));
                continue;
            };
            let content = entry.items()[1]
                .bytes()
                .map(|bytes| ValueContent::parse(bytes));
            let is_as_written = content
                .and_then(Result::ok)
                .is_none_or(|content| (&content.key, &content.bytes) == (&value.key, &value.bytes));
            let latest = unseen.remove(&(entry.signer(), label.slot));
            if label.subject != subject || !label.is_set || !is_as_written {
                wrong.push(WrongValue::ShowsWhatNobodyHas(hash));
            } else if self.retracts(entry) {
                wrong.push(WrongValue::ShowsRetracted(hash));
            } else if latest.is_some_and(|latest| version(latest) > version(entry))
                || self
                    .successors(&required, entry)
                    .any(|later| allowed.stands_firm(&possible, later))
            {
                wrong.push(WrongValue::ShowsOverwritten(hash));
            }
        }
        for (slot, entry) in unseen {
            let is_on_page = shown.older.is_none_or(|older| older < Mark::of(entry));
            let is_ended = allowed.values.values().any(|(label, later)| {
                (label.subject, (later.signer(), label.slot)) == (subject, slot)
                    && version(later) >= version(entry)
                    && (!allowed.is_set(later) || shown.older >= Some(Mark::of(later)))
            });
            let is_replaced = [&required, &possible]
                .iter()
                .any(|latest| self.successors(latest, entry).next().is_some());
            let is_withheld = shown.withheld > 0
                && matches!(self.authorship, Authorship::Members(log, _) if log.disputes(entry));
            if self.is_set(entry) && is_on_page && !is_withheld && !is_ended && !is_replaced {
                wrong.push(WrongValue::Lacks(entry.hash()));
            }
        }
        // Only archives that agree have one count.
        let count = self.count(subject);
        let is_agreed = required == possible && count == allowed.count(subject);
        if is_agreed && shown.withheld == 0 && shown.count != count {
            wrong.push(WrongValue::Miscounts(subject, count));
        }
        wrong
    }

    /// The same for the numbers of a message's replies and reactions.
    pub(crate) fn refutes_counts(&self, allowed: &Self, shown: &Message) -> Vec<WrongValue> {
        let mut wrong = Vec::new();
        let hash = shown.hash();
        let replies = self.replies_to(hash);
        let is_contested = |reply: &EntryHash| {
            allowed.emptied.contains(reply)
                || allowed.records.iter().any(|(target, _)| target == reply)
        };
        let is_agreed = replies == allowed.replies_to(hash) && !replies.iter().any(is_contested);
        if is_agreed
            && shown
                .replies
                .is_some_and(|count| count != replies.len() as u64)
        {
            wrong.push(WrongValue::MiscountsReplies(hash, replies.len() as u64));
        }
        let subject = SubjectId::of_message(hash);
        let reactions = self.reactions(subject);
        let is_agreed = self.latest(subject) == allowed.latest(subject)
            && reactions == allowed.reactions(subject)
            && shown.values.withheld == 0
            && shown.removed.is_none();
        let Some(counted) = shown.reactions.as_ref().filter(|_| is_agreed) else {
            return wrong;
        };
        // Of very many names, the rarest are left out.
        let has_all_names = counted.len() == reactions.len() || counted.len() >= REACTION_NAMES_MAX;
        let is_right = |found: &Reaction| reactions.get(&found.name) == Some(&found.count);
        if !has_all_names || !counted.iter().all(is_right) {
            wrong.push(WrongValue::MiscountsReactions(hash));
        }
        wrong
    }

    fn replies_to(&self, message: EntryHash) -> Vec<EntryHash> {
        let replies = self
            .replies
            .iter()
            .filter(|(_, parent)| **parent == message);
        replies.map(|(reply, _)| *reply).collect()
    }

    fn reactions(&self, subject: SubjectId) -> BTreeMap<String, u64> {
        let latest = self.latest(subject);
        let mut by_person = BTreeMap::new();
        for entry in latest.values().filter(|entry| !self.retracts(entry)) {
            let name =
                key_of(entry).and_then(|key| Some(key.strip_prefix("reaction/")?.to_owned()));
            let last = by_person
                .entry((self.authorship.person(entry.signer()), name))
                .or_insert(entry);
            *last = std::cmp::max_by_key(*last, entry, |entry| Mark::of(entry));
        }
        let mut counts = BTreeMap::new();
        for ((_, name), entry) in by_person {
            if let Some(name) = name.filter(|_| self.is_set(entry)) {
                *counts.entry(name).or_default() += 1;
            }
        }
        counts
    }

    /// The values that are set and not replaced, also if their content is withheld.
    fn count(&self, subject: SubjectId) -> u64 {
        let latest = self.latest(subject);
        let counted = latest.values().filter(|entry| {
            let is_withheld = self.withheld.contains(&entry.hash())
                && Label::of(entry).is_some_and(|label| label.is_set)
                && !self.retracts(entry);
            (self.is_set(entry) || is_withheld) && self.successors(&latest, entry).next().is_none()
        });
        counted.count() as u64
    }
}

fn version(entry: &Entry) -> (Seq, EntryHash) {
    (entry.header().seq(), entry.hash())
}

fn key_of(value: &Entry) -> Option<String> {
    Some(ValueContent::parse(value.items()[1].bytes()?).ok()?.key)
}
