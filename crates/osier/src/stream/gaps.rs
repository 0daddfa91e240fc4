//! Notices when a stream of a node that keeps only recent entries may have skipped some (`CMP-227`).
//!
//! The store says which positions it has removed, and when a cache has passed entries over. A replay node
//! has every author's last entry, so what it passes over shows as a broken chain.

use osier_core::EntryHash;
use osier_session::{Hole, Lsn, Omitted, View, ViewError};
use osier_status::EntryPhase;

use crate::position::Position;

/// Late predecessors that a stream waits for. Gossip reorders only a few, so more count as a gap.
const AWAITED_MAX: usize = 256;

#[derive(Debug)]
pub(crate) struct Gaps {
    /// What the reader has been told of, or does not need to be.
    known: Omitted,
    /// The end of the history that a stream from the start begins with. `None` until the first sync, if the
    /// log was empty. That history begins at the floor, which is no gap.
    history_upto: Option<Position>,
    /// The missing predecessors of live entries.
    awaited: Vec<EntryHash>,
}

/// An entry that is about to be delivered.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    pub(super) position: Position,
    pub(super) prev: EntryHash,
    pub(super) phase: EntryPhase,
}

/// How far a stream has come.
#[derive(Debug)]
pub(super) enum Progress {
    /// It has read a page after this position.
    Page(Position, Vec<Link>),
    /// It has delivered everything up to this position, and the topic is synced.
    Synced(Position),
}

impl Gaps {
    pub(crate) fn at(view: &dyn View, from: Position) -> Result<Self, ViewError> {
        let mut known = view.omitted()?;
        let mut history_upto = Some(from);
        if from == Position::START {
            let end = Position::new(view.point().last);
            history_upto = (end > Position::START).then_some(end);
        } else {
            known.upto = Lsn::START;
        }
        Ok(Self {
            known,
            history_upto,
            awaited: Vec::new(),
        })
    }

    /// Returns whether there is a gap that has not been reported.
    pub(super) fn find(&mut self, view: &dyn View, progress: &Progress) -> Result<bool, ViewError> {
        let (read, links, is_synced) = match progress {
            Progress::Page(after, links) => (*after, links.as_slice(), false),
            Progress::Synced(at) => (*at, [].as_slice(), true),
        };
        let omitted = view.omitted()?;
        let known = std::mem::replace(&mut self.known, omitted);
        let Some(history_upto) = self.history_upto else {
            self.history_upto = is_synced.then_some(read);
            return Ok(false);
        };
        let mut has_gap = omitted.skips != known.skips || omitted.upto > known.upto.max(read.lsn());
        // The chains of a cache are broken anyway.
        if omitted.uncached.is_none() {
            let new = links.iter().filter(|link| link.position > history_upto);
            has_gap |= self.has_broken_chain(view, new, is_synced)?;
        }
        Ok(has_gap)
    }

    fn has_broken_chain<'a>(
        &mut self,
        view: &dyn View,
        links: impl Iterator<Item = &'a Link>,
        is_synced: bool,
    ) -> Result<bool, ViewError> {
        let awaited = std::mem::take(&mut self.awaited);
        let awaited = awaited.into_iter().map(|hash| (hash, EntryPhase::Live));
        let mut is_broken = false;
        for (hash, phase) in awaited.chain(links.map(|link| (link.prev, link.phase))) {
            // A session sends a chain in order, and gossip may not.
            let may_follow =
                phase == EntryPhase::Live && !is_synced && self.awaited.len() < AWAITED_MAX;
            match view.hole(&hash)? {
                None => {}
                Some(Hole::Open) if may_follow => self.awaited.push(hash),
                Some(Hole::Open | Hole::Boundary) => is_broken = true,
            }
        }
        Ok(is_broken)
    }
}
