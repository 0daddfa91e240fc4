//! Parses a filter (`NOS-10`). Unknown keys are refused, because ignoring them would widen it.

use super::{Filter, TagCondition, sorted};
use crate::{
    json::{Int, Malformed, Reader},
    key::{EventId, PublicKey},
    kind::EventKind,
    limit,
    reason::{Prefix, Reason},
    tag::Letter,
    time::Seconds,
};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FilterInvalid {
    #[error("in a filter, {0}")]
    Json(#[from] Malformed),
    #[error("a filter has the unknown key {0:?}")]
    UnknownKey(String),
    #[error("search is disabled on this relay")]
    Search,
    #[error("only REQ and COUNT can search")]
    MisplacedSearch,
    /// Refused because parsers disagree on which value counts.
    #[error("a filter has the key {0:?} twice")]
    DuplicateKey(String),
    /// Applies to `ids`, `authors`, `#e` and `#p`.
    #[error("in a filter, {0:?} must contain values of 64 lower-case hex digits")]
    NotHex(String),
    #[error("in a filter, the limit is negative")]
    NegativeLimit,
    #[error("a filter has more than {} values", limit::FILTER_VALUES_MAX)]
    TooManyValues,
}

impl FilterInvalid {
    /// The refusal to send to the client.
    pub fn reason(&self) -> Reason {
        let prefix = match self {
            Self::Search | Self::MisplacedSearch | Self::UnknownKey(_) => Prefix::Unsupported,
            _ => Prefix::Invalid,
        };
        Reason::new(prefix, &self.to_string())
    }
}

#[derive(Debug, Default)]
struct Parts {
    ids: Option<Vec<EventId>>,
    authors: Option<Vec<PublicKey>>,
    kinds: Option<Vec<EventKind>>,
    tags: Vec<(Letter, Vec<Box<str>>)>,
    since: Option<Int>,
    until: Option<Int>,
    limit: Option<Int>,
    search: Option<String>,
    values: usize,
}

impl Filter {
    /// Parses a text that contains exactly one filter, without a search.
    pub fn parse(text: &str) -> Result<Self, FilterInvalid> {
        let mut reader = Reader::new(text);
        let filter = Self::read(&mut reader)?;
        reader.end()?;
        Ok(filter)
    }

    /// Parses a filter embedded in a message, without a search.
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, FilterInvalid> {
        let filter = Self::read_with_search(reader)?;
        match filter.search {
            Some(_) => Err(FilterInvalid::MisplacedSearch),
            None => Ok(filter),
        }
    }

    pub(crate) fn read_with_search(reader: &mut Reader<'_>) -> Result<Self, FilterInvalid> {
        let mut parts = Parts::default();
        reader.object(|reader, key| parts.field(reader, key))?;
        parts.finish()
    }
}

impl Parts {
    fn field(&mut self, reader: &mut Reader<'_>, key: &str) -> Result<(), FilterInvalid> {
        let twice = match key {
            "ids" => {
                let ids = self.hexes(reader, key, EventId::from_hex)?;
                self.ids.replace(ids).is_some()
            }
            "authors" => {
                let authors = self.hexes(reader, key, PublicKey::from_hex)?;
                self.authors.replace(authors).is_some()
            }
            "kinds" => {
                let kinds = self.kinds(reader)?;
                self.kinds.replace(kinds).is_some()
            }
            "since" => self.since.replace(reader.integer()?).is_some(),
            "until" => self.until.replace(reader.integer()?).is_some(),
            "limit" => self.limit.replace(reader.integer()?).is_some(),
            "search" => self.search.replace(reader.string()?.into()).is_some(),
            _ => self.tag(reader, key)?,
        };
        if twice {
            Err(FilterInvalid::DuplicateKey(echo(key)))
        } else {
            Ok(())
        }
    }

    fn tag(&mut self, reader: &mut Reader<'_>, key: &str) -> Result<bool, FilterInvalid> {
        let letter = key.strip_prefix('#').and_then(Letter::from_name);
        let letter = letter.ok_or_else(|| FilterInvalid::UnknownKey(echo(key)))?;
        let mut values: Vec<Box<str>> = Vec::new();
        reader.array(|reader| {
            self.count_value()?;
            let value = reader.string()?;
            if letter.requires_hex() && EventId::from_hex(&value).is_none() {
                return Err(FilterInvalid::NotHex(echo(key)));
            }
            values.push(value.into());
            Ok(())
        })?;
        let twice = self.tags.iter().any(|(own, _)| *own == letter);
        self.tags.push((letter, values));
        Ok(twice)
    }

    fn hexes<T>(
        &mut self,
        reader: &mut Reader<'_>,
        key: &str,
        read: fn(&str) -> Option<T>,
    ) -> Result<Vec<T>, FilterInvalid> {
        let mut values = Vec::new();
        reader.array(|reader| {
            self.count_value()?;
            let value = read(&reader.string()?);
            values.push(value.ok_or_else(|| FilterInvalid::NotHex(echo(key)))?);
            Ok::<_, FilterInvalid>(())
        })?;
        Ok(values)
    }

    /// Skips out-of-range kinds; the others still match (`NOS-10`).
    fn kinds(&mut self, reader: &mut Reader<'_>) -> Result<Vec<EventKind>, FilterInvalid> {
        let mut kinds = Vec::new();
        reader.array(|reader| {
            self.count_value()?;
            if let Int::Value(value) = reader.integer()? {
                kinds.extend(u16::try_from(value).ok().map(EventKind::new));
            }
            Ok::<_, FilterInvalid>(())
        })?;
        Ok(kinds)
    }

    fn count_value(&mut self) -> Result<(), FilterInvalid> {
        self.values += 1;
        if self.values > limit::FILTER_VALUES_MAX {
            return Err(FilterInvalid::TooManyValues);
        }
        Ok(())
    }

    fn finish(self) -> Result<Filter, FilterInvalid> {
        let mut filter = Filter {
            ids: self.ids.map(sorted),
            authors: self.authors.map(sorted),
            kinds: self.kinds.map(sorted),
            ..Filter::default()
        };
        filter.limit = match self.limit {
            None => None,
            Some(Int::Value(limit)) => Some(limit),
            Some(Int::TooLarge) => Some(u64::MAX),
            Some(Int::Negative) => return Err(FilterInvalid::NegativeLimit),
        };
        filter.set_time(self.since, self.until);
        filter.set_tags(self.tags);
        Ok(match self.search {
            Some(query) => filter.with_search(&query),
            None => filter,
        })
    }
}

impl Filter {
    /// An out-of-range bound excludes either no event or all of them (`NOS-10`).
    fn set_time(&mut self, since: Option<Int>, until: Option<Int>) {
        let in_range = |int| match int {
            Int::Value(value) => Seconds::new(value),
            Int::Negative | Int::TooLarge => None,
        };
        self.since = since.and_then(in_range);
        self.until = until.and_then(in_range);
        let since_too_large =
            self.since.is_none() && since.is_some_and(|value| value != Int::Negative);
        if since_too_large || until == Some(Int::Negative) {
            self.ids = Some(Box::default());
        }
    }

    fn set_tags(&mut self, tags: Vec<(Letter, Vec<Box<str>>)>) {
        self.first_value = tags.first().and_then(|(_, values)| values.first().cloned());
        for (letter, values) in tags {
            self.tags.push(TagCondition::new(letter, values));
        }
        if let Some((_, others)) = self.tags.split_first_mut() {
            others.sort_unstable_by_key(|condition| condition.letter);
        }
    }
}

/// Truncates client input for an error message.
fn echo(text: &str) -> String {
    text.chars().take(limit::ECHO_CHARS_MAX).collect()
}
