//! Divides the room in an answer among members, so that none crowds the others out (`VAL-7`).
//!
//! Each member gets an equal part, and what one does not need goes to the rest.

use std::{cmp::Reverse, collections::BTreeMap};

use osier_core::MemberId;
use osier_view::{ValueRow, ViewError};

use crate::limit::ValueQuota;

/// The latest entry of a slot, and whose it is.
#[derive(Debug, Clone, Copy)]
pub(super) struct Candidate {
    pub(super) row: ValueRow,
    pub(super) member: MemberId,
}

type Cost<'a> = &'a mut dyn FnMut(&ValueRow) -> Result<usize, ViewError>;

/// The candidates that fit. Both lists have the newest first. Places go first, so that few sizes need to be read.
pub(super) fn share(
    candidates: &[Candidate],
    quota: ValueQuota,
    size_of: Cost<'_>,
) -> Result<Vec<Candidate>, ViewError> {
    let placed = fill(candidates, quota.values as usize, &mut |_| Ok(1))?;
    // The newest always fits, or the page that begins with it might never be followed by another.
    let Some((newest, rest)) = placed.split_first() else {
        return Ok(Vec::new());
    };
    let mut chosen = vec![*newest];
    chosen.extend(fill(rest, quota.bytes, size_of)?);
    Ok(chosen)
}

/// Takes turns: next comes the candidate with which its member has used the least. Among equals, the newest does.
fn fill(
    candidates: &[Candidate],
    mut room: usize,
    cost_of: Cost<'_>,
) -> Result<Vec<Candidate>, ViewError> {
    let mut used: BTreeMap<MemberId, usize> = BTreeMap::new();
    let mut turns = Vec::new();
    for candidate in candidates {
        let used = used.entry(candidate.member).or_default();
        if *used < room {
            let cost = cost_of(&candidate.row)?;
            *used += cost;
            turns.push((*used, cost, candidate));
        }
    }
    turns.sort_by_key(|(used, ..)| *used);
    let mut chosen = Vec::new();
    for (_, cost, candidate) in turns {
        let Some(left) = room.checked_sub(cost) else {
            break;
        };
        room = left;
        chosen.push(*candidate);
    }
    chosen.sort_unstable_by_key(|candidate| Reverse(candidate.row.mark));
    Ok(chosen)
}
