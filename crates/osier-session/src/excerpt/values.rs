//! The values in an excerpt: which ones a provider sends, and how a client checks them (`VAL-8`).

use std::{
    collections::{BTreeMap, btree_map},
    sync::Arc,
};

use osier_core::{NodeId, SetSum, SubjectId};
use osier_view::{Mark, View, ViewError};

use super::{
    answer::Answer,
    query::{Omission, Query, ValueFindings},
};
use crate::{
    fault::Violation,
    limit::EXCERPT_SIDE_BYTES,
    value::{Labelled, Lookup, Subjects, ValueSet, withheld_labels},
};

/// The values that a store has for a query. It may shorten the range of `answer` to make room for them.
pub(super) fn select(
    view: &dyn View,
    query: &Query,
    answer: &mut Answer,
    reader: NodeId,
) -> Result<Option<Subjects>, ViewError> {
    if matches!(query, Query::Messages(_) | Query::Unread { .. }) || view.has_unindexed_values()? {
        return Ok(None);
    }
    let mut subjects = Subjects {
        sets: BTreeMap::new(),
        withheld_labels: withheld_labels(view)?,
    };
    if let (Query::MessagesWithValues(_), Some(anchor)) = (query, answer.anchor) {
        // A message without its values would show a text that was edited, so both come or neither does.
        let marks = answer.messages.keys().copied();
        let (mut older, newer): (Vec<Mark>, Vec<Mark>) = marks.partition(|mark| *mark < anchor);
        older.reverse();
        let taken = fill_side(view, &older, reader, &mut subjects)?;
        if taken < older.len() {
            answer.start_at(older[taken - 1]);
        }
        let taken = fill_side(view, &newer, reader, &mut subjects)?;
        if taken < newer.len() {
            answer.end_before(newer[taken]);
        }
    } else {
        for lookup in lookups(query, [].iter(), reader) {
            if let btree_map::Entry::Vacant(place) = subjects.sets.entry(lookup.subject) {
                place.insert(Arc::new(lookup.read(view)?));
            }
        }
    }
    Ok(Some(subjects))
}

/// Returns how many of the messages have room for their values: at least one, if there is one.
fn fill_side(
    view: &dyn View,
    nearest_first: &[Mark],
    reader: NodeId,
    subjects: &mut Subjects,
) -> Result<usize, ViewError> {
    let mut bytes = 0;
    for (taken, mark) in nearest_first.iter().enumerate() {
        if bytes > EXCERPT_SIDE_BYTES {
            return Ok(taken);
        }
        let lookup = Lookup::of_message(mark.hash(), mark.author(), reader);
        let set = lookup.read(view)?;
        bytes += set.bytes();
        subjects.sets.insert(lookup.subject, Arc::new(set));
    }
    Ok(nearest_first.len())
}

/// What a query asks about, given the messages of its answer.
pub(super) fn lookups<'a>(
    query: &Query,
    messages: impl Iterator<Item = &'a Mark>,
    reader: NodeId,
) -> Vec<Lookup> {
    match query {
        Query::MessagesWithValues(_) => messages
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
        if set.omitted > 0 || set.older.is_some() {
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

/// Sorts the authentic values by subject. Returns `None` if they are not those that the provider has signed
/// for.
pub(super) fn verify(
    lookups: &[Lookup],
    received: Vec<Labelled>,
    findings: &ValueFindings,
) -> Result<Option<Subjects>, Violation> {
    let mut sets: BTreeMap<SubjectId, (&Lookup, ValueSet)> = BTreeMap::new();
    for lookup in lookups {
        sets.insert(lookup.subject, (lookup, lookup.nothing()));
    }
    for value in received {
        let asked = sets.get_mut(&value.label().subject);
        let (lookup, set) = asked.ok_or(Violation::UnaskedValue)?;
        if !lookup.admits(value.entry().signer()) {
            return Err(Violation::UnaskedValue);
        }
        set.merge(value);
    }
    for omission in &findings.partial {
        let asked = sets.get_mut(&omission.subject);
        let (_, set) = asked.ok_or(Violation::UnaskedValue)?;
        set.omitted = omission.omitted;
        set.older = omission.older;
    }
    let sets = sets.into_iter();
    let subjects = Subjects {
        sets: sets.map(|(id, (_, set))| (id, Arc::new(set))).collect(),
        withheld_labels: findings.withheld_labels,
    };
    let arrived: SetSum = all(&subjects).map(|value| value.entry().hash()).collect();
    Ok((arrived == findings.sum).then_some(subjects))
}
