//! Applies the relay's visibility rule (`NOS-27`) to items read straight from the log, where hidden
//! events remain until they are purged.

use osier::{DropReason, Entry, Kind};
use osier_nostr::{Seconds, read_item};
use osier_nostr_db::{Admission, EventIndex};

use crate::{clock::Clock, error::RelayError};

#[derive(Debug, Clone)]
pub struct Exporter {
    pub(crate) index: EventIndex,
    pub(crate) clock: Clock,
}

impl Exporter {
    /// Like [`Self::hidden_items`], but only those that somebody has deleted or removed. It checks
    /// no signature, since hiding a forgery does no harm.
    pub fn deleted_items(
        &self,
        entry: &Entry,
    ) -> Result<Vec<(usize, Option<DropReason>)>, RelayError> {
        let mut deleted = Vec::new();
        if entry.header().kind() != Kind::NOSTR {
            return Ok(deleted);
        }
        let view = self.index.view()?;
        for (index, item) in entry.items().iter().enumerate() {
            let Some(event) = item.bytes().and_then(|bytes| read_item(bytes).ok()) else {
                continue;
            };
            // The time decides only about expiry.
            if let Admission::Hidden(why) = view.admit(&event.trust_stored(), Seconds::ZERO)?
                && let reason @ Some(DropReason::Deleted | DropReason::Vanished) = why.drop_reason()
            {
                deleted.push((index, reason));
            }
        }
        Ok(deleted)
    }

    /// The items of an entry that no client would be shown: each one's index, and the reason unless
    /// the item is simply invalid. Blocks on the disk.
    pub fn hidden_items(
        &self,
        entry: &Entry,
    ) -> Result<Vec<(usize, Option<DropReason>)>, RelayError> {
        let mut hidden = Vec::new();
        if entry.header().kind() != Kind::NOSTR {
            return Ok(hidden);
        }
        let view = self.index.view()?;
        let now = self.clock.now().wall;
        let topics = self.index.db().settings().topics.as_ref();
        let is_served = topics.is_none_or(|topics| topics.contains(&entry.header().topic()));
        for (index, item) in entry.items().iter().enumerate() {
            let Some(bytes) = item.bytes() else { continue };
            // A peer's entry can hold a forgery that borrows the id of an indexed event.
            let Some(event) = read_item(bytes).ok().and_then(|event| event.verify().ok()) else {
                hidden.push((index, None));
                continue;
            };
            match view.admit(&event, now)? {
                Admission::Hidden(why) => hidden.push((index, why.drop_reason())),
                // The index skips a postdated event, and every event of a topic that is not served.
                Admission::New if is_served && view.is_caught_up() => hidden.push((index, None)),
                Admission::New | Admission::Duplicate => {}
            }
        }
        Ok(hidden)
    }
}
