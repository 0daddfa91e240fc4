//! Checks a resume token against the log (`CMP-20`).

use osier_core::{EntryHash, SetSum, TopicId};
use osier_view::{Lsn, View, ViewError};

use crate::{
    limit::{RESUME_SCAN_BYTES_MAX, RESUME_SCAN_MAX},
    token::ResumePoint,
};

/// A serviceable token.
#[derive(Debug)]
pub(super) struct Resumption {
    /// Past the entries that the client has received by gossip since.
    pub(super) point: ResumePoint,
    /// The log after the point, if the check has read it. Streaming then need not hash it again.
    pub(super) rest: Vec<(Lsn, EntryHash)>,
}

/// Returns `None` if the token does not describe this store's log. The client holds `theirs`.
pub(super) fn check(
    mut point: ResumePoint,
    view: &dyn View,
    topic: TopicId,
    theirs: SetSum,
) -> Result<Option<Resumption>, ViewError> {
    if !is_in_log(&point, view, topic) {
        return Ok(None);
    }
    if let Some(gossiped) = following(&point, view, theirs.count())? {
        let moved = advanced(point, &gossiped);
        if moved.prefix == theirs {
            point = moved;
        }
    }
    let mut rest = Vec::new();
    if point.prefix == theirs {
        // A store that was rolled back can have other entries before the same position. If the rest
        // of the log is too long to check, the session fails at its end, and leaves a token near it.
        let ours = view.summary().set;
        if point.prefix.count() > ours.count() {
            return Ok(None);
        }
        if let Some(hashes) = following(&point, view, ours.count())? {
            if advanced(point, &hashes).prefix != ours {
                return Ok(None);
            }
            rest = hashes;
        }
    }
    Ok(Some(Resumption { point, rest }))
}

fn is_in_log(point: &ResumePoint, view: &dyn View, topic: TopicId) -> bool {
    let now = view.point();
    point.store == now.store
        && point.topic == topic
        && point.pruned == now.pruned
        && point.lsn <= now.last
}

/// The entries after `point` until its prefix has `count`, or the log ends. `None` if that is not
/// within a bounded scan.
fn following(
    point: &ResumePoint,
    view: &dyn View,
    count: u64,
) -> Result<Option<Vec<(Lsn, EntryHash)>>, ViewError> {
    match count.checked_sub(point.prefix.count()) {
        Some(0) => Ok(Some(Vec::new())),
        Some(ahead) if ahead <= RESUME_SCAN_MAX => {
            let ahead = usize::try_from(ahead).expect("the limit is small");
            view.hashes(point.lsn, ahead, RESUME_SCAN_BYTES_MAX)
        }
        _ => Ok(None),
    }
}

fn advanced(mut point: ResumePoint, past: &[(Lsn, EntryHash)]) -> ResumePoint {
    for (lsn, hash) in past {
        point.lsn = *lsn;
        point.prefix.insert(hash);
    }
    point
}
