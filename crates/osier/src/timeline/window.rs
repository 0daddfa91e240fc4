//! Which messages an application asks for.

use std::{collections::BTreeMap, str::FromStr};

use osier_core::{EntryHash, Thread};
use osier_session::{Anchor, Mark, MarkTextInvalid};
use osier_sync::{Scope, Wanted};

use crate::error::{Error, Result};

/// The most messages on one side of a timeline's place: 10,000. Every update carries all of them. To
/// go further, open another timeline around the last one.
pub const TIMELINE_MESSAGES_MAX: u32 = osier_sync::limit::TIMELINE_MESSAGES_MAX;

/// The messages with which a [`Timeline`](crate::Timeline) starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    pub(super) anchor: Option<Anchor>,
    pub(super) older: u32,
    pub(super) newer: u32,
    with_values: bool,
    thread: Option<Thread>,
}

/// A place in a timeline: a [`Mark`], or the [`EntryHash`] of a message. It parses from either.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place(Anchor);

impl Window {
    /// The newest `count` messages. The window grows as new ones arrive.
    ///
    /// Messages that are dated in the future take none of these places. Up to `count` of them
    /// follow the others.
    pub const fn newest(count: u32) -> Self {
        Self {
            anchor: None,
            older: count,
            newer: count,
            with_values: false,
            thread: None,
        }
    }

    /// The `older` messages before a place, and the `newer` ones from it on. A message that stands
    /// at the place is the first of the newer ones.
    pub fn around(place: impl Into<Place>, older: u32, newer: u32) -> Self {
        let Place(anchor) = place.into();
        Self {
            anchor: Some(anchor),
            older,
            // Only the message itself tells where it stands.
            newer: newer.max(u32::from(matches!(anchor, Anchor::Message(_)))),
            with_values: false,
            thread: None,
        }
    }

    /// Brings each message's [values](crate::Message::values) too, under the same proof: the newest 200 of its
    /// author, as many of this node, and 50 of all others. It also counts each message's [reactions](crate::Message::reactions)
    /// and [replies](crate::Message::replies).
    #[must_use]
    pub const fn with_values(mut self) -> Self {
        self.with_values = true;
        self
    }

    /// Takes only the [replies](crate::Topic::reply) to a message, with their values. Its read mark changes nothing.
    #[must_use]
    pub fn in_thread(mut self, parent: impl Into<Place>) -> Self {
        self.thread = Some(Thread(parent.into().hash()));
        self
    }

    pub(super) const fn wanted(self) -> Wanted {
        let scope = match self.thread {
            Some(thread) => Scope::Replies(thread),
            None if self.with_values => Scope::MessagesWithValues,
            None => Scope::Messages,
        };
        Wanted {
            scope,
            anchor: self.anchor,
            older: self.older,
            newer: self.newer,
            grown: 0,
            unfetched: BTreeMap::new(),
            is_lookup: false,
        }
    }
}

impl Place {
    pub(crate) const fn hash(self) -> EntryHash {
        match self.0 {
            Anchor::At(mark) => mark.hash(),
            Anchor::Message(hash) => hash,
        }
    }

    pub(crate) const fn mark(self) -> Option<Mark> {
        match self.0 {
            Anchor::At(mark) => Some(mark),
            Anchor::Message(_) => None,
        }
    }
}

impl From<Mark> for Place {
    fn from(mark: Mark) -> Self {
        Self(Anchor::At(mark))
    }
}

impl From<EntryHash> for Place {
    fn from(hash: EntryHash) -> Self {
        Self(Anchor::Message(hash))
    }
}

impl FromStr for Place {
    type Err = MarkTextInvalid;

    fn from_str(text: &str) -> Result<Self, MarkTextInvalid> {
        match text.parse::<EntryHash>() {
            Ok(hash) => Ok(hash.into()),
            Err(_) => text.parse::<Mark>().map(Self::from),
        }
    }
}

/// A window, with all the pages that were added to it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Request {
    pub(super) window: Window,
    /// The number of pages.
    pub(super) revision: u64,
}

impl Request {
    /// That of a timeline without messages, which nobody can widen.
    pub(super) const NOTHING: Self = Self {
        window: Window::newest(0),
        revision: 0,
    };

    pub(super) fn new(window: Window) -> Result<Self> {
        check(window)?;
        let revision = 0;
        Ok(Self { window, revision })
    }

    /// Returns the new revision.
    pub(super) fn widen(&mut self, older: u32, newer: u32) -> Result<u64> {
        let mut window = self.window;
        window.older = window.older.saturating_add(older);
        window.newer = window.newer.saturating_add(newer);
        check(window)?;
        self.window = window;
        self.revision += 1;
        Ok(self.revision)
    }
}

fn check(window: Window) -> Result<()> {
    // The message that a window names is the first of its newer side, and takes no place.
    let cause = if window.older == 0 && window.newer == 0 {
        "a timeline needs at least one message".to_owned()
    } else if window.older.max(window.newer.saturating_sub(1)) > TIMELINE_MESSAGES_MAX {
        format!(
            "a timeline has at most {TIMELINE_MESSAGES_MAX} messages on each side; to go further, open \
             another one around its first or last message"
        )
    } else {
        return Ok(());
    };
    Err(Error::invalid(cause))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_named_message_takes_no_place_of_its_side() {
        let hash = EntryHash::MIN;
        let around = |older, newer| check(Window::around(hash, older, newer));
        assert!(around(10_000, 10_001).is_ok());
        assert!(around(10_001, 1).is_err());
        assert!(around(0, 10_002).is_err());
    }
}
