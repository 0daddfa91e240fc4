//! The filter of NIP-01: <https://github.com/nostr-protocol/nips/blob/master/01.md>.
//!
//! All conditions must hold (`NOS-10`). An empty list matches nothing.

mod parse;
mod search;
mod words;
mod write;

use std::{cell::OnceCell, sync::Arc};

pub use parse::FilterInvalid;
pub use search::{SearchQuery, SearchText};

use crate::{
    event::Event,
    key::{EventId, PublicKey},
    kind::EventKind,
    limit,
    tag::{IndexedTags, Letter},
    time::Seconds,
};

/// Lists are sorted and deduplicated, time bounds are inclusive, and `None` allows any value.
/// [`Filter::default`] matches everything.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Filter {
    ids: Option<Box<[EventId]>>,
    authors: Option<Box<[PublicKey]>>,
    kinds: Option<Box<[EventKind]>>,
    // The client's first tag stays first; the rest are sorted by letter.
    tags: Vec<TagCondition>,
    // The first value of the first tag, from which NIP-45 derives an offset.
    first_value: Option<Box<str>>,
    since: Option<Seconds>,
    until: Option<Seconds>,
    limit: Option<u64>,
    search: Option<Arc<SearchQuery>>,
}

/// An event must have a tag with this letter and one of these values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagCondition {
    letter: Letter,
    values: Box<[Box<str>]>,
}

impl TagCondition {
    fn new(letter: Letter, values: Vec<Box<str>>) -> Self {
        let values = sorted(values);
        Self { letter, values }
    }

    pub fn letter(&self) -> Letter {
        self.letter
    }

    /// Sorted and deduplicated.
    pub fn values(&self) -> &[Box<str>] {
        &self.values
    }
}

impl Filter {
    #[must_use]
    pub fn with_ids(mut self, ids: impl IntoIterator<Item = EventId>) -> Self {
        self.ids = Some(sorted(ids.into_iter().collect()));
        self
    }

    #[must_use]
    pub fn with_authors(mut self, authors: impl IntoIterator<Item = PublicKey>) -> Self {
        self.authors = Some(sorted(authors.into_iter().collect()));
        self
    }

    #[must_use]
    pub fn with_kinds(mut self, kinds: impl IntoIterator<Item = EventKind>) -> Self {
        self.kinds = Some(sorted(kinds.into_iter().collect()));
        self
    }

    /// Replaces all tag conditions with this one.
    #[must_use]
    pub fn with_tag<S: Into<Box<str>>>(
        mut self,
        letter: Letter,
        values: impl IntoIterator<Item = S>,
    ) -> Self {
        let values: Vec<Box<str>> = values.into_iter().map(Into::into).collect();
        self.first_value = values.first().cloned();
        self.tags = vec![TagCondition::new(letter, values)];
        self
    }

    /// Removes the condition on kinds.
    #[must_use]
    pub fn of_any_kind(mut self) -> Self {
        self.kinds = None;
        self
    }

    #[must_use]
    pub fn with_since(mut self, since: Option<Seconds>) -> Self {
        self.since = since;
        self
    }

    #[must_use]
    pub fn with_until(mut self, until: Option<Seconds>) -> Self {
        self.until = until;
        self
    }

    /// A limit of 0 asks for live events only.
    #[must_use]
    pub fn with_limit(mut self, limit: Option<u64>) -> Self {
        self.limit = limit;
        self
    }

    #[must_use]
    pub fn with_search(mut self, query: &str) -> Self {
        self.search = SearchQuery::parse(query).map(Arc::new);
        self
    }

    /// Only the search index can find the stored matches of a filter that has one.
    pub fn search(&self) -> Option<&SearchQuery> {
        self.search.as_deref()
    }

    pub fn ids(&self) -> Option<&[EventId]> {
        self.ids.as_deref()
    }

    pub fn authors(&self) -> Option<&[PublicKey]> {
        self.authors.as_deref()
    }

    pub fn kinds(&self) -> Option<&[EventKind]> {
        self.kinds.as_deref()
    }

    /// The tag conditions, starting with the one that the client wrote first.
    pub fn tags(&self) -> &[TagCondition] {
        &self.tags
    }

    pub fn tag(&self, letter: Letter) -> Option<&TagCondition> {
        self.tags
            .iter()
            .find(|condition| condition.letter == letter)
    }

    /// The first value of the first tag condition, as written by the client (NIP-45).
    pub fn first_tag_value(&self) -> Option<&str> {
        self.first_value.as_deref()
    }

    pub fn since(&self) -> Option<Seconds> {
        self.since
    }

    pub fn until(&self) -> Option<Seconds> {
        self.until
    }

    /// The maximum number of stored events. Does not apply to live events.
    pub fn limit(&self) -> Option<u64> {
        self.limit
    }

    /// Estimates memory use in values: one for the filter, one per value, and one more per
    /// [`limit::VALUE_BYTES`] of a tag value. A search counts as many values.
    pub fn weight(&self) -> usize {
        let tags = self.tags.iter().flat_map(|condition| &condition.values);
        let texts = tags.map(|value| 1 + value.len() / limit::VALUE_BYTES);
        let ids = self.ids().map_or(0, <[_]>::len) + self.authors().map_or(0, <[_]>::len);
        let search = self.search().map_or(0, SearchQuery::weight);
        1 + ids + search + self.kinds().map_or(0, <[_]>::len) + texts.sum::<usize>()
    }

    /// Whether no event at all can match (`NOS-10`).
    pub fn matches_nothing(&self) -> bool {
        self.ids() == Some(&[])
            || self.authors() == Some(&[])
            || self.kinds() == Some(&[])
            || self.tags.iter().any(|tag| tag.values.is_empty())
            || self
                .search()
                .is_some_and(|query| query.phrases().is_empty())
            || matches!((self.since, self.until), (Some(since), Some(until)) if since > until)
    }

    /// Whether events of this kind can match.
    pub fn reaches(&self, kind: EventKind) -> bool {
        allows(self.kinds(), &kind) && (self.search.is_none() || SearchText::covers(kind))
    }

    /// The predicate for both stored and live events (`NOS-10`). Ignores the limit and visibility.
    pub fn matches(&self, event: &Event) -> bool {
        self.matches_prepared(event, &IndexedTags::of(event.tags()), &OnceCell::new())
    }

    /// Like [`Self::matches`], with the event's tags and text prepared once for many filters.
    pub(crate) fn matches_prepared(
        &self,
        event: &Event,
        tags: &IndexedTags<'_>,
        text: &OnceCell<SearchText>,
    ) -> bool {
        let text = || text.get_or_init(|| SearchText::of(event));
        let has = |condition: &TagCondition| tags.contains_any(condition.letter, &condition.values);
        self.since.is_none_or(|since| since <= event.created_at())
            && self.until.is_none_or(|until| event.created_at() <= until)
            && self.reaches(event.kind())
            && allows(self.authors(), &event.pubkey())
            && allows(self.ids(), &event.id())
            && self.tags.iter().all(has)
            && self.search().is_none_or(|query| query.matches(text()))
    }
}

/// Whether a sorted list contains `value`. An absent list allows everything.
fn allows<T: Ord>(list: Option<&[T]>, value: &T) -> bool {
    list.is_none_or(|list| list.binary_search(value).is_ok())
}

fn sorted<T: Ord>(mut values: Vec<T>) -> Box<[T]> {
    values.sort_unstable();
    values.dedup();
    values.into()
}

#[cfg(test)]
mod tests;
