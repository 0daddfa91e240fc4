//! The resume point of a space's stream.

use std::{collections::BTreeMap, fmt, str::FromStr};

use osier_core::{RecordHash, TopicId};

use crate::cursor::{Cursor, CursorTextInvalid};

/// A [`Cursor`] for each topic of a space. Save it as text, and pass it to
/// [`Space::resume_messages`](crate::Space::resume_messages).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceCursor {
    topics: BTreeMap<u64, Cursor>,
    /// In a closed space: the record of the last retraction by an admin that was delivered.
    record: Option<u64>,
}

impl SpaceCursor {
    /// Before the first message of every topic.
    pub const START: Self = Self {
        topics: BTreeMap::new(),
        record: None,
    };

    pub(super) fn get(&self, topic: TopicId) -> Option<Cursor> {
        self.topics.get(&short(topic.as_bytes())).copied()
    }

    pub(super) fn set(&mut self, topic: TopicId, cursor: Cursor) {
        self.topics.insert(short(topic.as_bytes()), cursor);
    }

    pub(super) fn is_at_record(&self, record: RecordHash) -> bool {
        self.record == Some(short(record.as_bytes()))
    }

    pub(super) fn set_record(&mut self, record: RecordHash) {
        self.record = Some(short(record.as_bytes()));
    }

    /// Keeps only the place in the roster.
    pub(super) fn without_topics(&self) -> Self {
        Self {
            record: self.record,
            ..Self::START
        }
    }
}

/// Every message of a stream repeats all topics, so they go by the start of their ids.
fn short(id: &[u8; 32]) -> u64 {
    u64::from_be_bytes(*id.first_chunk().expect("an id is longer")) >> 16
}

impl fmt::Display for SpaceCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("start")?;
        for (topic, cursor) in &self.topics {
            write!(f, "_{topic:x}.{cursor}")?;
        }
        if let Some(record) = self.record {
            write!(f, "_r.{record:x}")?;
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
        let mut record = None;
        for part in parts {
            if let Some(digits) = part.strip_prefix("r.") {
                record = Some(u64::from_str_radix(digits, 16).map_err(|_| invalid())?);
                continue;
            }
            let (topic, cursor) = part.split_once('.').ok_or_else(invalid)?;
            topics.insert(
                u64::from_str_radix(topic, 16).map_err(|_| invalid())?,
                cursor.parse()?,
            );
        }
        Ok(Self { topics, record })
    }
}
