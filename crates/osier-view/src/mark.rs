//! The order of a topic's messages, which is the same on every node (`TML-1`).

use std::{fmt, str::FromStr};

use osier_core::{Entry, EntryHash, EntryHeader, NodeId, OrderKey, Seq, Timestamp};
use serde::{Deserialize, Serialize};

/// Whether an entry is meant to be shown: application data or Nostr events.
pub fn is_message(entry: &Entry) -> bool {
    entry.header().kind().is_message()
}

/// A place in a timeline. Messages sort by time, then author, then sequence number.
///
/// A mark means the same on every node, and its text sorts as the mark does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Mark {
    time: Timestamp,
    author: NodeId,
    seq: u64,
    /// Orders the two sides of a fork.
    hash: EntryHash,
}

/// The text is not a [`Mark`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a place in a timeline; use the `mark` of a message")]
pub struct MarkTextInvalid(String);

#[deny(missing_docs)]
impl Mark {
    /// The place of an entry.
    pub fn of(entry: &Entry) -> Self {
        Self::of_header(entry.hash(), entry.header())
    }

    #[doc(hidden)]
    pub fn of_header(hash: EntryHash, header: &EntryHeader) -> Self {
        let time = header.time();
        Self::from_parts(OrderKey { time, hash }, header.author(), header.seq().get())
    }

    #[doc(hidden)]
    pub fn from_parts(key: OrderKey, author: NodeId, seq: u64) -> Self {
        Self {
            time: key.time.min(OrderKey::TIME_MAX),
            author,
            seq,
            hash: key.hash,
        }
    }

    /// The place before all messages of this millisecond.
    pub fn at(time: Timestamp) -> Self {
        Self {
            time: time.min(OrderKey::TIME_MAX),
            author: NodeId::NOBODY,
            seq: 0,
            hash: EntryHash::MIN,
        }
    }

    /// The time on the author's clock.
    pub const fn time(&self) -> Timestamp {
        self.time
    }

    #[doc(hidden)]
    pub const fn author(&self) -> NodeId {
        self.author
    }

    #[doc(hidden)]
    pub const fn seq(&self) -> Option<Seq> {
        Seq::new(self.seq)
    }

    #[doc(hidden)]
    pub const fn hash(&self) -> EntryHash {
        self.hash
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            time,
            author,
            seq,
            hash,
        } = self;
        write!(f, "{:016x}-{author}-{seq:016x}-{hash}", time.as_millis())
    }
}

impl FromStr for Mark {
    type Err = MarkTextInvalid;

    fn from_str(text: &str) -> Result<Self, MarkTextInvalid> {
        parse(text).ok_or_else(|| MarkTextInvalid(text.chars().take(100).collect()))
    }
}

fn parse(text: &str) -> Option<Mark> {
    let parts: Vec<&str> = text.splitn(4, '-').collect();
    let [time, author, seq, hash] = parts[..] else {
        return None;
    };
    Some(Mark {
        time: Timestamp::from_millis(u64::from_str_radix(time, 16).ok()?),
        author: author.parse().ok()?,
        seq: u64::from_str_radix(seq, 16).ok()?,
        hash: hash.parse().ok()?,
    })
}

/// An interval of a timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkRange {
    /// Inclusive. `None` if it reaches the beginning.
    pub from: Option<Mark>,
    /// Exclusive. `None` if it reaches the end.
    pub until: Option<Mark>,
}

impl MarkRange {
    pub const ALL: Self = Self {
        from: None,
        until: None,
    };

    /// The range of a request that asks for no messages.
    pub fn empty() -> Self {
        let start = Some(Mark::at(Timestamp::from_millis(0)));
        Self {
            from: start,
            until: start,
        }
    }

    pub fn contains(&self, mark: &Mark) -> bool {
        self.from.is_none_or(|from| from <= *mark) && self.until.is_none_or(|until| *mark < until)
    }

    #[must_use]
    pub fn intersection(self, other: Self) -> Self {
        Self {
            from: self.from.max(other.from),
            until: self.until.into_iter().chain(other.until).min(),
        }
    }
}
