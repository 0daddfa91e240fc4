//! Resume points that name their log.

use std::{fmt, str::FromStr};

use osier_core::{EntryHash, StoreId, TopicId};
use osier_policy::StoredLedger;
use osier_session::Lsn;
use osier_store::Store;

use crate::{
    error::{Error, Result},
    page::{self, blocking},
    position::Position,
    topic::Topic,
};

/// A [`Position`] together with the log that it belongs to. Keep this across restarts: after a
/// restore, the same position means another entry, and [`Topic::resume`] notices that.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Cursor {
    position: Position,
    /// The start of the store's id, which changes when the node finds that it has lost entries.
    log: u32,
    /// The start of the hash of the entry at the position, or 0. It shows a rollback that the node
    /// has yet to notice.
    entry: u32,
}

/// A text that is not a [`Cursor`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a cursor: use one that an earlier watch gave")]
pub struct CursorTextInvalid(String);

impl CursorTextInvalid {
    pub(crate) fn new(text: &str) -> Self {
        Self(text.chars().take(40).collect())
    }
}

impl Cursor {
    /// The position, without a check that this is still its log.
    pub fn position(self) -> Position {
        self.position
    }

    /// The cursor for a later position of the same log, with the entry there if it is known.
    pub(crate) fn advanced(self, position: Position, entry: Option<EntryHash>) -> Self {
        if position == self.position {
            return self;
        }
        Self {
            position,
            entry: entry.map_or(0, |hash| start_of(hash.as_bytes())),
            ..self
        }
    }

    /// Fails if the position is beyond the log.
    fn read(store: &Store, topic: TopicId, position: Position) -> Result<Self> {
        let view = page::view(store, topic)?;
        page::within_log(&*view, position)?;
        let before = Lsn::new(position.lsn().get().saturating_sub(1));
        let next = view.rows(before, 1, 0).map_err(Error::read)?.rows.pop();
        let here = next.filter(|(lsn, _)| *lsn == position.lsn());
        Ok(Self {
            position,
            log: start_of(log_id(store, topic)?.as_bytes()),
            entry: here.map_or(0, |(_, row)| start_of(row.hash().as_bytes())),
        })
    }

    /// Whether the log that gave `self` is the one that now gives `current` for its position.
    fn is_continued_by(self, current: Self) -> bool {
        // An entry may have been pruned since, and nothing has been read at the start.
        let is_same_entry = self.entry == current.entry || self.entry == 0 || current.entry == 0;
        self.position == Position::START || self.log == current.log && is_same_entry
    }
}

impl Topic {
    /// The cursor for a position of this node's log, such as the `next` of a page.
    ///
    /// # Errors
    /// If the position is beyond the log, or the store cannot be read.
    pub async fn cursor(&self, at: Position) -> Result<Cursor> {
        let store = self.inner.store()?;
        let id = self.id();
        blocking(move || Cursor::read(&store, id, at)).await
    }

    /// The position from which to watch or page, so that no entry after the cursor is missed.
    ///
    /// # Errors
    /// With [`Error::must_start_over`] if the node was restored, or has joined the topic anew.
    pub async fn resume(&self, cursor: Cursor) -> Result<Position> {
        if cursor.is_continued_by(self.cursor(cursor.position).await?) {
            return Ok(cursor.position);
        }
        Err(Error::OtherLog(cursor))
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:08x}{:08x}", self.position, self.log, self.entry)
    }
}

impl FromStr for Cursor {
    type Err = CursorTextInvalid;

    fn from_str(text: &str) -> std::result::Result<Self, CursorTextInvalid> {
        let parse = || {
            let (position, marks) = text.split_once('-')?;
            if marks.len() != 16 {
                return None;
            }
            let (log, entry) = marks.split_at_checked(8)?;
            Some(Self {
                position: position.parse().ok()?,
                log: u32::from_str_radix(log, 16).ok()?,
                entry: u32::from_str_radix(entry, 16).ok()?,
            })
        };
        parse().ok_or_else(|| CursorTextInvalid::new(text))
    }
}

fn log_id(store: &Store, topic: TopicId) -> Result<StoreId> {
    let ledger = store.ledger(topic)?;
    let ledger = ledger.as_deref().and_then(StoredLedger::decode);
    Ok(ledger.map_or(store.id(), |ledger| ledger.store()))
}

fn start_of(bytes: &[u8]) -> u32 {
    bytes.first_chunk().copied().map_or(0, u32::from_be_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cursor(text: &str) -> Cursor {
        text.parse().unwrap()
    }

    #[test]
    fn a_cursor_is_continued_only_by_its_own_log() {
        let seen = cursor("7-000000aa000000bb");
        assert_eq!(seen.to_string(), "7-000000aa000000bb");
        assert!(seen.is_continued_by(seen));
        assert!(seen.is_continued_by(cursor("7-000000aa00000000")), "pruned");
        assert!(
            !seen.is_continued_by(cursor("7-000000ab000000bb")),
            "restored"
        );
        assert!(
            !seen.is_continued_by(cursor("7-000000aa000000bc")),
            "rolled back"
        );
        assert!(cursor("0-000000aa00000000").is_continued_by(cursor("0-000000ab00000000")));
        for text in ["7", "7-", "7-aa", "x-000000aa000000bb", "7-0000000é00000bb"] {
            assert!(text.parse::<Cursor>().is_err(), "{text}");
        }
    }
}
