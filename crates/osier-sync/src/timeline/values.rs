//! Puts a subject's stored and fetched values together (`VAL-9`).

use std::{borrow::Cow, cmp::Reverse, collections::BTreeMap, sync::Arc};

use osier_core::{Entry, Label, NodeId, Retraction, Seq, SubjectId};
use osier_policy::Archived;
use osier_session::{
    Labelled, Lookup, Lsn, Mark, Members, Subjects, ValueSet, View, ViewError, saved_values,
};

use super::{
    RevokedWriters,
    stored::NEW_ENTRIES_MAX,
    value::{Replaced, Value, Values},
};
use crate::{authors::Authors, log::read_log};

/// Where the values of one composition come from.
pub(super) struct Sources<'a> {
    pub(super) view: &'a dyn View,
    pub(super) fetched: &'a [Arc<Subjects>],
    pub(super) own: OwnEntries<'a>,
    pub(super) authors: &'a Authors,
    pub(super) revoked: &'a RevokedWriters,
    /// Whether the archives decide which values count, so that the store supplies only pending ones.
    pub(super) is_subscribed: bool,
    /// Whether the saved screen counts as stored (`LGT-19`).
    pub(super) shows_saved: bool,
}

/// What is known of this node's own entries.
#[derive(Clone, Copy)]
pub(super) struct OwnEntries<'a> {
    pub(super) me: NodeId,
    pub(super) archived: &'a Archived,
    /// The first that the subscription has yet to bring. Its receipt may come sooner.
    pub(super) awaited: Seq,
    pub(super) first_undelivered: Option<Seq>,
}

/// What the store has of the subjects that are shown, so that an update reads only those that have changed.
#[derive(Debug, Default)]
pub(super) struct StoredValues {
    sets: BTreeMap<SubjectId, (Lookup, ValueSet)>,
    /// The end of the log that this reflects, and the entries that had left it.
    upto: (Lsn, u64),
}

impl OwnEntries<'_> {
    pub(super) fn is_pending(&self, entry: &Entry) -> bool {
        let header = entry.header();
        header.author() == self.me && !self.archived.contains(header.seq())
    }

    pub(super) fn is_undelivered(&self, entry: &Entry) -> bool {
        self.is_pending(entry)
            && self
                .first_undelivered
                .is_some_and(|first| first <= entry.header().seq())
    }

    /// Whether only the store can supply it.
    pub(super) fn is_awaited(&self, entry: &Entry) -> bool {
        let header = entry.header();
        self.is_pending(entry) || (header.author() == self.me && header.seq() >= self.awaited)
    }
}

impl StoredValues {
    /// The values of each lookup, in order.
    pub(super) fn compose(
        &mut self,
        lookups: &[Lookup],
        sources: &Sources<'_>,
    ) -> Result<Vec<Values>, ViewError> {
        self.forget_changed(sources.view)?;
        let mut earlier = std::mem::take(&mut self.sets);
        let mut composed = Vec::new();
        for lookup in lookups {
            let mut local = lookup.clone();
            if sources.is_subscribed {
                local = local.only_of(sources.own.me);
            }
            let stored = match earlier.remove(&lookup.subject) {
                Some((known, stored)) if known == local => stored,
                _ => local.read(sources.view, sources.authors)?,
            };
            let set = combine(lookup, &*with_saved(lookup, &stored, sources)?, sources)?;
            composed.push(show(&set, sources));
            self.sets.insert(lookup.subject, (local, stored));
        }
        Ok(composed)
    }

    fn forget_changed(&mut self, view: &dyn View) -> Result<(), ViewError> {
        let point = view.point();
        let (after, pruned) = std::mem::replace(&mut self.upto, (point.last, point.pruned));
        let new = point.last.get().saturating_sub(after.get());
        if pruned != point.pruned || new > NEW_ENTRIES_MAX || self.sets.is_empty() {
            self.sets.clear();
            return Ok(());
        }
        read_log(view, after, point.last, |entry| {
            if let Some(label) = Label::of(&entry) {
                self.sets.remove(&label.subject);
            } else if Retraction::of(&entry).is_some() {
                self.sets.clear();
            }
            Ok(())
        })
    }
}

fn with_saved<'a>(
    lookup: &Lookup,
    stored: &'a ValueSet,
    sources: &Sources<'_>,
) -> Result<Cow<'a, ValueSet>, ViewError> {
    let mut set = Cow::Borrowed(stored);
    if sources.shows_saved {
        for value in saved_values(sources.view, lookup.subject)? {
            if lookup.admits(value.entry().signer(), sources.authors) {
                set.to_mut().merge(value);
            }
        }
    }
    Ok(set)
}

/// Takes each slot's latest entry among all sources, and chooses among them as a provider does.
fn combine(
    lookup: &Lookup,
    stored: &ValueSet,
    sources: &Sources<'_>,
) -> Result<ValueSet, ViewError> {
    let fetched = sources.fetched.iter();
    let mut answers: Vec<&ValueSet> = fetched
        .filter_map(|subjects| subjects.sets.get(&lookup.subject).map(AsRef::as_ref))
        .collect();
    let mut candidates: Vec<&Labelled> =
        answers.iter().flat_map(|set| set.slots.values()).collect();
    if !sources.is_subscribed {
        candidates.extend(stored_beside(&answers, stored));
        answers.push(stored);
    }
    let mut all = lookup.nothing();
    for value in candidates {
        if !sources.revoked.excludes(value.entry()) {
            all.merge(value.clone());
        }
    }
    // What one answer leaves out, another may list. So their counts cannot be added.
    let partial = answers.iter().filter(|set| set.omitted > 0);
    let count_max = partial.clone().map(|set| set.count()).max().unwrap_or(0);
    let omitted = count_max.saturating_sub(all.count());
    let older = partial.filter_map(|set| set.older).max();
    for value in stored.slots.values() {
        let mark = Mark::of(value.entry());
        let is_on_page = older < Some(mark) && lookup.upto.is_none_or(|upto| mark <= upto);
        // If an archive has it and has left it out, it is counted already. That archive need not be one whose word
        // ends "pending" (`CLO-10`).
        let may_be_counted = omitted > 0
            && !all.slots.contains_key(&value.slot())
            && !lookup.favours(sources.own.me, sources.authors);
        if (sources.own.is_pending(value.entry()) && !may_be_counted)
            || (sources.own.is_awaited(value.entry()) && is_on_page)
        {
            all.merge(value.clone());
        }
    }
    let mut by_mark: BTreeMap<Mark, Labelled> = BTreeMap::new();
    for mut value in all.slots.into_values() {
        // The record may be this node's own, and still pending.
        if value.is_standing() && sources.view.is_retracted(value.entry())? {
            value.retract();
        }
        by_mark.insert(Mark::of(value.entry()), value);
    }
    let rows = by_mark.values().map(Labelled::row).collect();
    let mut chosen = lookup.choose(rows, sources.authors, &mut |row| {
        Ok(by_mark[&row.mark].clone())
    })?;
    chosen.omitted = chosen.omitted.saturating_add(omitted);
    chosen.older = chosen.older.max(older);
    Ok(chosen)
}

/// The stored values that may be shown beside the fetched ones. An answer that has no room for everything may have left
/// out the entry that clears an older one.
fn stored_beside<'a>(answers: &[&ValueSet], stored: &'a ValueSet) -> Vec<&'a Labelled> {
    let partial = answers.iter().filter(|set| !set.is_whole());
    let listed = partial.flat_map(|set| set.slots.values());
    let newest = listed.map(|value| Mark::of(value.entry())).max();
    let mut values: Vec<&Labelled> = stored.slots.values().collect();
    values.retain(|value| {
        Some(Mark::of(value.entry())) > newest
            || answers
                .iter()
                .any(|set| set.slots.contains_key(&value.slot()))
    });
    values
}

/// Of the entries in which a member has set or cleared a key, the latest counts (`CLO-9`).
fn show(set: &ValueSet, sources: &Sources<'_>) -> Values {
    let mut newest_first: Vec<&Labelled> = set.slots.values().collect();
    newest_first.sort_unstable_by_key(|value| Reverse(Mark::of(value.entry())));
    let mut latest = BTreeMap::new();
    let mut list = Vec::new();
    let mut replaced = Vec::new();
    let mut withheld = 0;
    for value in newest_first {
        let entry = value.entry();
        let Some(content) = value.content().filter(|_| !sources.authors.disputes(entry)) else {
            withheld += u64::from(value.is_standing());
            continue;
        };
        let mark = Mark::of(entry);
        let member_and_key = (sources.authors.member(entry.signer()), content.key.clone());
        let by = *latest.entry(member_and_key).or_insert(mark);
        match (value.is_standing(), by == mark) {
            (false, _) => {}
            (true, false) => replaced.push(Replaced {
                key: content.key,
                mark,
                by,
            }),
            (true, true) => list.push(Value {
                author: entry.signer(),
                member: sources.authors.member_of(entry.signer()),
                key: content.key,
                bytes: content.bytes,
                mark,
                is_pending: sources.own.is_pending(entry),
                is_undelivered: sources.own.is_undelivered(entry),
            }),
        }
    }
    list.reverse();
    Values {
        count: set.omitted.saturating_add(list.len() as u64 + withheld),
        list: list.into(),
        withheld,
        older: set.older.filter(|_| set.omitted > 0),
        replaced,
    }
}
