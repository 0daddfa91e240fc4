//! The values in an excerpt: which ones a provider sends, and how a client checks them (`VAL-8`).

use std::{
    collections::{BTreeMap, btree_map},
    sync::Arc,
};

use osier_core::{EntryHash, NodeId, SetSum, SubjectId, Thread};
use osier_view::{LinkedDevices, Mark, View, ViewError};

use super::{
    answer::Answer,
    query::{Counts, Omission, Query, ValueFindings},
};
use crate::{
    fault::Violation,
    limit::EXCERPT_SIDE_BYTES,
    thread::{ReplyCount, Threads},
    value::{Labelled, Lookup, Subjects, ValueSet, withheld_labels},
    version::RequestKind,
};

/// Looks up the values of one answer.
struct Search<'a> {
    view: &'a dyn View,
    threads: Threads<'a>,
    members: LinkedDevices,
    reader: NodeId,
    kind: RequestKind,
    found: Subjects,
}

/// The values that a store has for a query. It may shorten the range of `answer` to make room for them.
pub(super) fn select(
    view: &dyn View,
    (query, kind): (&Query, RequestKind),
    answer: &mut Answer,
    reader: NodeId,
) -> Result<Option<Subjects>, ViewError> {
    if matches!(query, Query::Messages(_) | Query::Unread { .. }) || view.has_unindexed_values()? {
        return Ok(None);
    }
    let mut search = Search {
        view,
        threads: Threads::new(view)?,
        members: view.linked_devices()?,
        reader,
        kind,
        found: Subjects {
            sets: BTreeMap::new(),
            withheld_labels: withheld_labels(view)?,
            has_counts: kind == RequestKind::Values,
        },
    };
    match (query, answer.anchor) {
        // A message without its values would show a text that was edited, so both come or neither does.
        (Query::MessagesWithValues(_) | Query::Replies(..), Some(anchor)) => {
            let marks = answer.messages.keys().copied();
            let (mut older, newer): (Vec<Mark>, Vec<Mark>) = marks.partition(|mark| *mark < anchor);
            older.reverse();
            let taken = search.fill_side(&older)?;
            if taken < older.len() {
                answer.start_at(older[taken - 1]);
            }
            let taken = search.fill_side(&newer)?;
            if taken < newer.len() {
                answer.end_before(newer[taken]);
            }
        }
        // The client may not know all of a member's devices yet.
        (Query::Values { query, .. }, _) if kind == RequestKind::Values => {
            search.add(Lookup::of_query(&query.with_all_devices(&search.members)))?;
        }
        _ => {
            for lookup in lookups(query, [].iter(), reader) {
                search.add(lookup)?;
            }
        }
    }
    Ok(Some(search.found))
}

impl Search<'_> {
    /// Returns how many of the messages have room for their values: at least one, if there is one.
    fn fill_side(&mut self, nearest_first: &[Mark]) -> Result<usize, ViewError> {
        let mut bytes = 0;
        for (taken, mark) in nearest_first.iter().enumerate() {
            if bytes > EXCERPT_SIDE_BYTES {
                return Ok(taken);
            }
            bytes += self.add(Lookup::of_message(mark.hash(), mark.author(), self.reader))?;
        }
        Ok(nearest_first.len())
    }

    /// Returns the bytes that it adds.
    fn add(&mut self, mut lookup: Lookup) -> Result<usize, ViewError> {
        let btree_map::Entry::Vacant(place) = self.found.sets.entry(lookup.subject) else {
            return Ok(0);
        };
        if self.kind != RequestKind::Values {
            lookup = lookup.counting_erased_bytes();
        }
        let mut set = lookup.read(self.view, &self.members)?;
        if set.message_author.is_some() && self.found.has_counts {
            let thread = Thread(EntryHash::from_bytes(*lookup.subject.as_bytes()));
            set.replies = self.threads.count(thread, self.reader)?;
        }
        let listed: usize = set.slots.values().map(|value| lookup.size_of(value)).sum();
        let counted = counts_of(lookup.subject, &set).map_or(0, |counts| counts.size());
        place.insert(Arc::new(set));
        Ok(listed + counted)
    }
}

/// What a query asks about, given the messages of its answer.
pub(super) fn lookups<'a>(
    query: &Query,
    messages: impl Iterator<Item = &'a Mark>,
    reader: NodeId,
) -> Vec<Lookup> {
    match query {
        Query::MessagesWithValues(_) | Query::Replies(..) => messages
            .map(|mark| Lookup::of_message(mark.hash(), mark.author(), reader))
            .collect(),
        Query::ValuesOf(messages) => messages
            .iter()
            .map(|(hash, author)| Lookup::of_message(*hash, *author, reader))
            .collect(),
        Query::Values { query, .. } => vec![Lookup::of_query(query)],
        Query::Messages(_) | Query::Unread { .. } => Vec::new(),
    }
}

pub(super) fn all(subjects: &Subjects) -> impl Iterator<Item = &Labelled> {
    subjects.sets.values().flat_map(|set| set.slots.values())
}

pub(super) fn findings(subjects: &Subjects) -> ValueFindings {
    let mut partial = Vec::new();
    for (subject, set) in &subjects.sets {
        if !set.is_whole() {
            partial.push(Omission {
                subject: *subject,
                omitted: set.omitted,
                older: set.older,
            });
        }
    }
    ValueFindings {
        sum: all(subjects).map(|value| value.entry().hash()).collect(),
        partial,
        withheld_labels: subjects.withheld_labels,
    }
}

/// None for a client of release 0.3.0.
pub(super) fn counts(subjects: &Subjects) -> Vec<Counts> {
    let sets = subjects.sets.iter().filter(|_| subjects.has_counts);
    sets.filter_map(|(subject, set)| counts_of(*subject, set))
        .collect()
}

/// `None` if the listed values say it all.
fn counts_of(subject: SubjectId, set: &ValueSet) -> Option<Counts> {
    (!set.is_whole() || set.replies != ReplyCount::default()).then(|| Counts {
        subject,
        omitted: set.omitted_digest,
        reactions: set.omitted_reactions.clone(),
        replies: set.replies,
    })
}

/// Sorts the authentic values by subject. Returns `None` if they are not those that the provider has signed
/// for. Whether their authors were asked for is left to the engine, which has the roster.
pub(super) fn verify(
    lookups: &[Lookup],
    received: Vec<Labelled>,
    findings: &ValueFindings,
    counts: Option<Vec<Counts>>,
) -> Result<Option<Subjects>, Violation> {
    let mut sets: BTreeMap<SubjectId, ValueSet> = BTreeMap::new();
    for lookup in lookups {
        sets.insert(lookup.subject, lookup.nothing());
    }
    for value in received {
        let asked = sets.get_mut(&value.label().subject);
        asked.ok_or(Violation::UnaskedValue)?.merge(value);
    }
    for omission in &findings.partial {
        let asked = sets.get_mut(&omission.subject);
        let set = asked.ok_or(Violation::UnaskedValue)?;
        set.omitted = omission.omitted;
        set.older = omission.older;
    }
    let has_counts = counts.is_some();
    for counts in counts.unwrap_or_default() {
        let set = sets
            .get_mut(&counts.subject)
            .ok_or(Violation::UnaskedValue)?;
        set.omitted_digest = counts.omitted;
        set.omitted_reactions = counts.reactions;
        set.replies = counts.replies;
    }
    let sets = sets.into_iter();
    let subjects = Subjects {
        sets: sets.map(|(id, set)| (id, Arc::new(set))).collect(),
        withheld_labels: findings.withheld_labels,
        has_counts,
    };
    let arrived: SetSum = all(&subjects).map(|value| value.entry().hash()).collect();
    Ok((arrived == findings.sum).then_some(subjects))
}
