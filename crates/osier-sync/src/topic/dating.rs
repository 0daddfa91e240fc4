//! Dates this node's entries so that a replay node's store keeps them (`STO-224`).
//!
//! It has no state of its own. No entry is dated below a floor that the store has, or may get from a prune that is under way.

use osier_core::{Coverage, Kind, Role, Timestamp};

use crate::{
    context::Context,
    topic::{base::Base, commits::near_future, message_clock::is_dated_in_order},
};

/// The dates of entries that are signed now.
#[derive(Debug, Clone, Copy)]
pub(super) struct Dates {
    of_messages: Timestamp,
    of_records: Timestamp,
}

impl Dates {
    /// The store would reject an entry below a floor that it has yet to report.
    pub(super) fn for_writing(base: &Base, cx: &Context<'_>) -> Self {
        let by_clock = Self::by_clock(base, cx);
        let floor_max = base.commits.floor_max().unwrap_or_default();
        Self {
            of_messages: by_clock.of_messages.max(floor_max),
            of_records: by_clock.of_records.max(floor_max),
        }
    }

    /// Ignores the prunes that are under way. Otherwise commits that overlap would hand on a wrong clock's date for good.
    pub(super) fn by_clock(base: &Base, cx: &Context<'_>) -> Self {
        Self {
            of_messages: stamp(base, base.clock.message_time(&base.authority, cx)),
            of_records: stamp(base, cx.wall),
        }
    }

    pub(super) fn of(self, kind: Kind) -> Timestamp {
        if is_dated_in_order(kind) {
            self.of_messages
        } else {
            self.of_records
        }
    }

    pub(super) fn earliest(self) -> Timestamp {
        self.of_messages.min(self.of_records)
    }
}

/// The timestamp for local entries, normally `wall` (`STO-12`). A replay node with a slow clock
/// would prune its own writes at once, so it stamps them above its floor and its newest entry.
fn stamp(base: &Base, wall: Timestamp) -> Timestamp {
    let floor = match base.commits.held().summary.coverage {
        // A cache keeps its writes below its floor, which may lie in the future. Until its first refresh,
        // a light node's store keeps any floor that it has from its time as a replay node.
        _ if is_stored_as_cache(base) || base.mode.light().is_some() && base.commits.is_whole() => {
            return wall;
        }
        Coverage::From { floor } => floor.time,
        Coverage::Complete if base.role() == Role::Replay => Timestamp::default(),
        Coverage::Complete => return wall,
    };
    let near = base
        .commits
        .recent()
        .filter(|recent| *recent <= near_future(wall));
    // The floor can rise to one millisecond past the newest entry.
    let after = near.map(|recent| Timestamp::from_millis(recent.as_millis().saturating_add(1)));
    wall.max(floor).max(after.unwrap_or_default())
}

fn is_stored_as_cache(base: &Base) -> bool {
    base.mode
        .light()
        .is_some_and(|light| light.cache.is_stored())
}
