//! The resume point of a space's stream.

use std::{collections::BTreeMap, fmt, str::FromStr};

use osier_core::TopicId;

use crate::cursor::{Cursor, CursorTextInvalid};

/// A [`Cursor`] for each topic of a space. Save it as text, and pass it to
/// [`Space::resume_messages`](crate::Space::resume_messages).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceCursor(BTreeMap<u64, Cursor>);

impl SpaceCursor {
    /// Before the first message of every topic.
    pub const START: Self = Self(BTreeMap::new());

    pub(super) fn get(&self, topic: TopicId) -> Option<Cursor> {
        self.0.get(&short(topic)).copied()
    }

    pub(super) fn set(&mut self, topic: TopicId, cursor: Cursor) {
        self.0.insert(short(topic), cursor);
    }
}

/// Every message of a stream repeats all topics, so they go by the start of their ids.
fn short(topic: TopicId) -> u64 {
    u64::from_be_bytes(*topic.as_bytes().first_chunk().expect("an id is longer")) >> 16
}

impl fmt::Display for SpaceCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("start")?;
        for (topic, cursor) in &self.0 {
            write!(f, "_{topic:x}.{cursor}")?;
        }
        Ok(())
    }
}

impl FromStr for SpaceCursor {
    type Err = CursorTextInvalid;

    fn from_str(text: &str) -> Result<Self, CursorTextInvalid> {
        let invalid = || CursorTextInvalid::new(text);
        let mut parts = text.split('_');
        if parts.next() != Some("start") {
            return Err(invalid());
        }
        let mut topics = BTreeMap::new();
        for part in parts {
            let (topic, cursor) = part.split_once('.').ok_or_else(invalid)?;
            topics.insert(
                u64::from_str_radix(topic, 16).map_err(|_| invalid())?,
                cursor.parse()?,
            );
        }
        Ok(Self(topics))
    }
}
