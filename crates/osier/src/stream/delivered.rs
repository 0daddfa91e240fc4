//! A cache can fetch an entry again, at a new position (`LGT-3`). An open stream must not repeat it.

use std::collections::{BTreeSet, VecDeque};

use osier_core::{Entry, EntryHash, OrderKey};
use osier_session::{Lsn, View, is_message};
use osier_status::EntryPhase;

use crate::{
    error::{Error, Result},
    position::Position,
};

/// Twice the largest cache. Beyond it the oldest is forgotten, since no refresh brings that again.
const HASHES_MAX: usize = 4096;

/// Bytes of the log that are read at once.
const PAGE_BYTES: usize = 256 * 1024;

/// What a stream of a light node has delivered, or has begun after.
#[derive(Debug, Default)]
pub(crate) struct Delivered {
    hashes: BTreeSet<EntryHash>,
    order: VecDeque<EntryHash>,
    /// The end and the floor of the log when the stream began, unless it wants the history.
    began: Option<(Position, OrderKey)>,
}

impl Delivered {
    pub(crate) fn before(view: &dyn View, from: Position) -> Result<Self> {
        let mut delivered = Self::default();
        let end = Position::new(view.point().last);
        let floor = view.summary().coverage.floor();
        delivered.began = floor
            .filter(|_| from > Position::START)
            .map(|floor| (end, floor));
        let mut after = Lsn::START;
        while after < from.lsn() {
            let page = view
                .log(after, HASHES_MAX, PAGE_BYTES)
                .map_err(Error::read)?;
            for (position, entry) in page.entries {
                after = position;
                if position <= from.lsn() {
                    delivered.insert(entry.hash());
                }
            }
            if page.done {
                break;
            }
        }
        Ok(delivered)
    }

    /// Returns whether the stream should deliver this entry.
    pub(super) fn admit(&mut self, position: Position, entry: &Entry, phase: EntryPhase) -> bool {
        let is_history = self
            .began
            .is_some_and(|(end, floor)| position > end && entry.order_key() < floor);
        if is_history && phase == EntryPhase::Backfill && is_message(entry) {
            return false;
        }
        // Its text may come later, and is then news.
        !entry.has_all_text() && !self.hashes.contains(&entry.hash()) || self.insert(entry.hash())
    }

    fn insert(&mut self, hash: EntryHash) -> bool {
        if !self.hashes.insert(hash) {
            return false;
        }
        self.order.push_back(hash);
        if self.order.len() > HASHES_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.hashes.remove(&oldest);
        }
        true
    }

    /// A revoked entry is delivered again if a new grant brings it back.
    pub(super) fn forget(&mut self) {
        self.hashes.clear();
        self.order.clear();
    }
}
