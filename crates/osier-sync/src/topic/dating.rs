//! Dates this node's entries so that a replay node's store keeps them (`STO-224`).
//!
//! It has no state of its own. No entry is dated below a floor that the store has, or may get from a commit in flight.

use osier_core::{Coverage, Kind, Role, Timestamp};

use crate::{
    context::Context,
    topic::{base::Base, commits::near_future, message_clock::is_dated_in_order},
};

/// The date for each kind of entry that is signed now.
pub(super) fn dates(base: &Base, cx: &Context<'_>) -> impl Fn(Kind) -> Timestamp + use<> {
    // The store would reject an entry below a floor that it has yet to report.
    let floor_max = base.commits.floor_max().unwrap_or_default();
    let message_time = base.clock.message_time(&base.authority, cx);
    let of_records = stamp(base, cx.wall).max(floor_max);
    let of_messages = stamp(base, message_time).max(floor_max);
    move |kind| {
        if is_dated_in_order(kind) {
            of_messages
        } else {
            of_records
        }
    }
}

/// No entry is dated earlier, unless the clock is corrected.
pub(super) fn earliest_date(base: &Base, cx: &Context<'_>) -> Timestamp {
    let message_time = base.clock.message_time(&base.authority, cx);
    stamp(base, cx.wall).min(stamp(base, message_time))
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
