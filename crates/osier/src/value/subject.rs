//! What a value is about.

use std::ops::RangeInclusive;

use osier_core::{EntryHash, SubjectId};
use osier_session::Mark;

use crate::error::{Error, Result};

/// A mark is longer, so a damaged one is refused and does not pass for a name.
const NAME_BYTES_MAX: usize = 128;

/// So many hex digits are far more likely a damaged hash than a name.
const HASH_LIKE_DIGITS: RangeInclusive<usize> = 56..=72;

/// What a value is about: a message, or a name such as `profile`.
///
/// A message is given by its [`EntryHash`] or its [`Mark`]. To write about a hash that this node does not store,
/// it must ask an archive who wrote the message. A mark says that itself, and so also works offline.
///
/// A text is taken for a hash or a mark if it is one. Otherwise it is a name, of 1 to 128 bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject(pub(super) Form);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Form {
    Name(String),
    Hash(EntryHash),
    Mark(Mark),
}

impl Subject {
    /// `None` for a name.
    pub(super) const fn mark(&self) -> Option<Mark> {
        match self.0 {
            Form::Mark(mark) => Some(mark),
            Form::Hash(_) | Form::Name(_) => None,
        }
    }

    pub(super) fn id(&self) -> Result<SubjectId> {
        let name = match &self.0 {
            Form::Hash(hash) => return Ok(SubjectId::of_message(*hash)),
            Form::Mark(mark) => return Ok(SubjectId::of_message(mark.hash())),
            Form::Name(name) => name,
        };
        let bytes = name.len();
        if !(1..=NAME_BYTES_MAX).contains(&bytes) {
            return Err(Error::invalid(format!(
                "a subject is a message's hash or mark, or a name of 1 to {NAME_BYTES_MAX} bytes, not of {bytes}"
            )));
        }
        if HASH_LIKE_DIGITS.contains(&bytes) && name.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(Error::invalid(format!(
                "the subject has {bytes} hex digits, and a hash has 64; if it is a name, give it a prefix"
            )));
        }
        Ok(SubjectId::of_name(name))
    }
}

impl From<EntryHash> for Subject {
    fn from(hash: EntryHash) -> Self {
        Self(Form::Hash(hash))
    }
}

impl From<Mark> for Subject {
    fn from(mark: Mark) -> Self {
        Self(Form::Mark(mark))
    }
}

impl From<&str> for Subject {
    fn from(text: &str) -> Self {
        if let Ok(hash) = text.trim().parse::<EntryHash>() {
            return hash.into();
        }
        match text.trim().parse::<Mark>() {
            // The numbers of a mark may be short, so only its own text is one.
            Ok(mark) if mark.to_string() == text.trim() => mark.into(),
            _ => Self(Form::Name(text.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::Chain;

    use super::*;

    #[test]
    fn a_hash_and_a_mark_name_one_subject_and_damaged_ones_are_refused() {
        let message = Chain::new(1).next(b"text");
        let hash = message.hash().to_string();
        let mark = Mark::of(&message).to_string();
        let id = |text: &str| Subject::from(text).id().ok();
        let expected = Some(SubjectId::of_message(message.hash()));
        assert_eq!([id(&hash), id(&mark)], [expected; 2]);
        for refused in ["", &hash[1..], &mark[1..], &"n".repeat(NAME_BYTES_MAX + 1)] {
            assert_eq!(id(refused), None, "{refused}");
        }
        let name = format!("thread/{hash}");
        assert_eq!(id(&name), Some(SubjectId::of_name(&name)));
    }
}
