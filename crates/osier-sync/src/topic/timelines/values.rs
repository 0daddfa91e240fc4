//! The values that one provider has for a timeline, and how its subscription keeps them current (`VAL-10`).
//!
//! A set that has all slots of its subject can follow the log. One that leaves some out cannot: a new entry
//! may replace one of those, or add to them. Such a subject is *in doubt* until it is fetched again. So is a message
//! whose number of replies may have changed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{Entry, EntryHash, Instant, Label, NodeId, Retraction, SubjectId, Verified};
use osier_session::{Labelled, Lookup, Mark, Subjects, ValueSet, limit::QUERY_MESSAGES_MAX};

use crate::{
    authors::Authors,
    limit::{STALE_PROOF_MAX, VALUES_SURPLUS_MAX},
    timeline::Scope,
};

#[derive(Debug)]
pub(crate) struct ValueEvidence {
    pub(super) subjects: Arc<Subjects>,
    doubts: BTreeMap<SubjectId, DoubtedSubject>,
    /// The messages that the subscription has brought.
    pub(super) appended: BTreeSet<SubjectId>,
    /// An upper bound: a value that was replaced still counts.
    pub(super) bytes: usize,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct DoubtedSubject {
    /// The author of the message, unless the subject is not one of a timeline's.
    pub(super) author: Option<NodeId>,
    pub(super) urgency: Urgency,
}

/// The most urgent sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// Nothing is proven before the answer.
    BlocksProof,
    /// A proof lasts for a little while beyond this.
    AskAt(Instant),
}

/// Who follows a log, and for what.
#[derive(Clone, Copy)]
pub(crate) struct Follower<'a> {
    pub(super) scope: &'a Scope,
    pub(super) me: NodeId,
    pub(super) authors: &'a Authors,
    pub(super) now: Instant,
}

impl ValueEvidence {
    pub(super) fn new(subjects: &Subjects) -> Self {
        let mut evidence = Self {
            subjects: Arc::default(),
            doubts: BTreeMap::new(),
            appended: BTreeSet::new(),
            bytes: 0,
        };
        evidence.adopt(subjects);
        evidence
    }

    /// Takes in an answer, which replaces what was known of its subjects.
    pub(super) fn adopt(&mut self, answer: &Subjects) {
        let subjects = Arc::make_mut(&mut self.subjects);
        subjects.withheld_labels = answer.withheld_labels;
        subjects.has_counts = answer.has_counts;
        for (subject, set) in &answer.sets {
            self.doubts.remove(subject);
            self.bytes += set.bytes();
            if let Some(replaced) = subjects.sets.insert(*subject, Arc::clone(set)) {
                self.bytes = self.bytes.saturating_sub(replaced.bytes());
            }
        }
    }

    /// The provider has appended a message. It had no value about it before, or the subscription would have
    /// ended.
    pub(super) fn add_message(&mut self, mark: Mark, me: NodeId) {
        let lookup = Lookup::of_message(mark.hash(), mark.author(), me);
        if !self.subjects.sets.contains_key(&lookup.subject) {
            let sets = &mut Arc::make_mut(&mut self.subjects).sets;
            sets.insert(lookup.subject, Arc::new(lookup.nothing()));
            self.doubts.remove(&lookup.subject);
            self.appended.insert(lookup.subject);
        }
    }

    /// A message is shown that this provider lacks. It may have values about it all the same.
    pub(super) fn expect(&mut self, mark: Mark, urgency: Urgency) {
        let subject = SubjectId::of_message(mark.hash());
        if self.subjects.sets.contains_key(&subject) {
            return;
        }
        let author = Some(mark.author());
        self.doubts
            .entry(subject)
            .or_insert(DoubtedSubject { author, urgency });
    }

    pub(super) fn was_appended(&self, mark: Mark) -> bool {
        self.appended.contains(&SubjectId::of_message(mark.hash()))
    }

    /// Takes in entries of the subscription. It does no harm if an answer had them already.
    pub(super) fn append(&mut self, entries: &[Verified<Entry>], follower: Follower<'_>) {
        let mut records = BTreeSet::new();
        for entry in entries {
            if let Some(value) = Labelled::new(entry.clone()) {
                self.append_value(value, follower);
            } else if let Some(record) = Retraction::of(entry) {
                records.insert((record.target(), entry.signer()));
            } else if let Some(parent) = entry.reply_to().map(SubjectId::of_message) {
                if self.subjects.has_counts && self.subjects.sets.contains_key(&parent) {
                    self.doubt(parent, follower.now);
                }
            } else if Label::is_withheld(entry) {
                let count = &mut Arc::make_mut(&mut self.subjects).withheld_labels;
                *count = count.saturating_add(1);
            }
        }
        if !records.is_empty() {
            self.retract(&records, follower);
        }
    }

    fn append_value(&mut self, value: Labelled, follower: Follower<'_>) {
        let subject = value.label().subject;
        let Some(set) = self.subjects.sets.get(&subject) else {
            return;
        };
        let lookup = follower.lookup(subject, set);
        let author = value.entry().signer();
        if !lookup.admits(author, follower.authors) || set.reflects(&value) {
            return;
        }
        // Only the provider's index says whether absent content was retracted.
        let is_whole = value.entry().has_all_text();
        let can_follow =
            !is_partial(&lookup, set) && set.slots.len() < lookup.limit() + VALUES_SURPLUS_MAX;
        if !is_whole || !can_follow {
            self.doubt(subject, follower.now);
        }
        // An edit must not wait for the reactions to be counted again.
        if is_whole && (can_follow || lookup.favours(author, follower.authors)) {
            self.bytes += value.entry().size();
            self.edit(subject, |set| set.merge(value));
        }
    }

    /// `records` has targets and signers.
    fn retract(&mut self, records: &BTreeSet<(EntryHash, NodeId)>, follower: Follower<'_>) {
        let is_removed = |value: &Labelled| {
            Retraction::targets_for(value.entry()).any(|(target, author)| {
                let from_target = records.range((target, NodeId::NOBODY)..);
                let mut naming = from_target.take_while(|(named, _)| *named == target);
                naming.any(|(_, signer)| follower.authors.may_retract(*signer, author))
            })
        };
        for (subject, set) in &Arc::clone(&self.subjects).sets {
            let removes_listed = set.slots.values().any(is_removed);
            // A record may name a reply or a value that is left out, or bring back one that a listed value had replaced.
            if set.omitted > 0 || set.replies.count > 0 || removes_listed && !set.is_whole() {
                self.doubt(*subject, follower.now);
            }
            if removes_listed {
                self.edit(*subject, |set| {
                    let removed = set.slots.values_mut().filter(|value| is_removed(value));
                    removed.for_each(Labelled::retract);
                });
            }
        }
    }

    /// Doubts each subject of which something is counted and not listed.
    pub(super) fn doubt_counts(&mut self, now: Instant) {
        for (subject, set) in &Arc::clone(&self.subjects).sets {
            if !set.is_whole() || set.replies.count > 0 {
                self.doubt(*subject, now);
            }
        }
    }

    fn edit(&mut self, subject: SubjectId, change: impl FnOnce(&mut ValueSet)) {
        if let Some(set) = Arc::make_mut(&mut self.subjects).sets.get_mut(&subject) {
            change(Arc::make_mut(set));
        }
    }

    pub(super) fn doubt(&mut self, subject: SubjectId, now: Instant) {
        let set = self.subjects.sets.get(&subject);
        self.doubts.entry(subject).or_insert(DoubtedSubject {
            author: set.and_then(|set| set.message_author),
            urgency: Urgency::AskAt(now),
        });
    }

    pub(super) fn has_doubts(&self) -> bool {
        !self.doubts.is_empty()
    }

    pub(super) fn blocks_proof(&self) -> bool {
        let mut doubts = self.doubts.values();
        doubts.any(|doubt| doubt.urgency == Urgency::BlocksProof)
    }

    /// When each of the other doubts is to be settled.
    pub(super) fn ask_times(&self) -> impl Iterator<Item = Instant> {
        self.doubts
            .values()
            .filter_map(|doubt| match doubt.urgency {
                Urgency::BlocksProof => None,
                Urgency::AskAt(at) => Some(at),
            })
    }

    /// When it stops counting, unless its doubts are settled by then.
    pub(super) fn expires_at(&self) -> Option<Instant> {
        Some(self.ask_times().min()?.after(STALE_PROOF_MAX))
    }

    /// The messages to ask about now, the most urgent first.
    pub(super) fn due_messages(&self, now: Instant) -> Vec<(EntryHash, NodeId)> {
        let mut due = Vec::new();
        for (subject, doubt) in self.due(now) {
            let hash = EntryHash::from_bytes(*subject.as_bytes());
            due.extend(doubt.author.map(|author| (doubt.urgency, hash, author)));
        }
        due.sort_unstable();
        let first = due.into_iter().take(QUERY_MESSAGES_MAX);
        first.map(|(_, hash, author)| (hash, author)).collect()
    }

    /// Whether a message is due about which the provider has never been asked. That request repeats nothing.
    pub(super) fn has_unasked(&self, now: Instant) -> bool {
        let mut due = self.due(now);
        due.any(|(subject, _)| !self.subjects.sets.contains_key(subject))
    }

    /// Whether only the whole request can settle the doubts, or is the cheaper way.
    pub(super) fn needs_new_start(&self, now: Instant) -> bool {
        let repeats = self
            .due(now)
            .filter(|(subject, _)| self.subjects.sets.contains_key(subject));
        self.doubts.values().any(|doubt| doubt.author.is_none())
            || repeats.count() > QUERY_MESSAGES_MAX
    }

    fn due(&self, now: Instant) -> impl Iterator<Item = (&SubjectId, &DoubtedSubject)> {
        let doubts = self.doubts.iter();
        doubts.filter(move |(_, doubt)| doubt.urgency <= Urgency::AskAt(now))
    }
}

impl Follower<'_> {
    fn lookup(&self, subject: SubjectId, set: &ValueSet) -> Lookup {
        if let Scope::Values(query) = self.scope {
            return Lookup::of_query(query);
        }
        let hash = EntryHash::from_bytes(*subject.as_bytes());
        Lookup::of_message(hash, set.message_author.unwrap_or(NodeId::NOBODY), self.me)
    }
}

fn is_partial(lookup: &Lookup, set: &ValueSet) -> bool {
    set.older.is_some() || lookup.upto.is_some()
}
