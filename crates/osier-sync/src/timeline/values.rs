//! Puts a subject's stored and fetched values together (`VAL-9`).

use std::{borrow::Cow, cmp::Reverse, collections::BTreeMap, sync::Arc};

use osier_core::{Entry, Label, NodeId, Retraction, Seq, SubjectId, Thread};
use osier_policy::Archived;
use osier_session::{
    Labelled, Lookup, Lsn, Mark, Members, Subjects, ValueSet, View, ViewError, saved_values,
};

use super::{
    RevokedWriters,
    message::{Message, Removal},
    reactions,
    replies::StoredReplies,
    stored::NEW_ENTRIES_MAX,
    value::{Reaction, Replaced, Value, Values},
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
    replies: StoredReplies,
    /// The end of the log that this reflects, and the entries that had left it.
    upto: (Lsn, u64),
}

/// What is shown of one subject.
pub(super) struct Composed {
    pub(super) values: Values,
    /// Only of a message, and only if they could all be counted.
    pub(super) reactions: Option<Vec<Reaction>>,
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
        entry.header().author() == self.me && self.awaits(entry.header().seq())
    }

    /// The same for a place in the own chain.
    pub(super) fn awaits(&self, seq: Seq) -> bool {
        !self.archived.contains(seq) || seq >= self.awaited
    }
}

impl StoredValues {
    /// The values of one subject.
    pub(super) fn of_subject(
        &mut self,
        lookup: Lookup,
        sources: &Sources<'_>,
    ) -> Result<Values, ViewError> {
        let composed = self.compose(&[lookup], sources)?.pop();
        Ok(composed.map_or_default(|composed| composed.values))
    }

    /// Gives each message its values, and the numbers of its reactions and replies.
    pub(super) fn add_to(
        &mut self,
        messages: &mut [Message],
        sources: &Sources<'_>,
    ) -> Result<(), ViewError> {
        let mut lookups = Vec::new();
        let mut shown = Vec::new();
        for message in messages.iter_mut() {
            // A value that misstates the message's author has survived its retraction.
            if message.removed == Some(Removal::Retracted) {
                message.reactions = Some(Vec::new());
            } else {
                lookups.push(Lookup::of_message(
                    message.hash(),
                    message.author(),
                    sources.own.me,
                ));
                shown.push(message);
            }
        }
        for (message, composed) in shown.into_iter().zip(self.compose(&lookups, sources)?) {
            message.values = composed.values;
            message.reactions = composed.reactions;
        }
        self.replies.count(messages, sources)
    }

    /// One for each lookup, in order.
    fn compose(
        &mut self,
        lookups: &[Lookup],
        sources: &Sources<'_>,
    ) -> Result<Vec<Composed>, ViewError> {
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
            composed.push(combine(
                lookup,
                &*with_saved(lookup, &stored, sources)?,
                sources,
            )?);
            self.sets.insert(lookup.subject, (local, stored));
        }
        Ok(composed)
    }

    fn forget_changed(&mut self, view: &dyn View) -> Result<(), ViewError> {
        let point = view.point();
        let (after, pruned) = std::mem::replace(&mut self.upto, (point.last, point.pruned));
        let new = point.last.get().saturating_sub(after.get());
        if pruned != point.pruned || new > NEW_ENTRIES_MAX || self.sets.is_empty() {
            self.clear();
            return Ok(());
        }
        read_log(view, after, point.last, |entry| {
            if let Some(label) = Label::of(&entry) {
                self.sets.remove(&label.subject);
            } else if let Some(thread) = Thread::of(&entry) {
                self.replies.forget(thread);
            } else if Retraction::of(&entry).is_some() {
                self.clear();
            }
            Ok(())
        })
    }

    fn clear(&mut self) {
        self.sets.clear();
        self.replies = StoredReplies::default();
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
) -> Result<Composed, ViewError> {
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
    let omitted_reactions = reactions::omitted(partial.clone().copied(), &all, sources);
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
    let is_counted = |subjects: &Arc<Subjects>| {
        let set = subjects.sets.get(&lookup.subject);
        subjects.has_counts || set.is_none_or(|set| set.omitted == 0)
    };
    let has_reactions = chosen.message_author.is_some() && sources.fetched.iter().all(is_counted);
    Ok(Composed {
        values: show(&chosen, sources),
        reactions: has_reactions.then(|| reactions::show(&by_mark, omitted_reactions, sources)),
    })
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
