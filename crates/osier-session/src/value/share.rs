//! Divides the room in an answer among members, so that none crowds the others out (`VAL-7`).
//!
//! Each member gets an equal part, and what one does not need goes to the rest.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::MemberId;
use osier_view::ViewError;

use crate::limit::ValueQuota;

/// The latest entry of a slot.
#[derive(Debug, Clone, Copy)]
pub(super) struct Candidate {
    /// Its number among the subject's, from the newest.
    pub(super) rank: usize,
    pub(super) member: MemberId,
}

type Cost<'a> = &'a mut dyn FnMut(Candidate) -> Result<usize, ViewError>;

/// The candidates that fit. Both lists have the newest first. Places go first, so that few sizes need to be read.
pub(super) fn share(
    candidates: &[Candidate],
    quota: ValueQuota,
    size_of: Cost<'_>,
) -> Result<Vec<Candidate>, ViewError> {
    let places = quota.values as usize;
    let placed = fill(with_a_chance(candidates, places), places, &mut |_| Ok(1))?;
    // The newest always fits, or the page that begins with it might never be followed by another.
    let Some((newest, rest)) = placed.split_first() else {
        return Ok(Vec::new());
    };
    let mut chosen = vec![*newest];
    chosen.extend(fill(rest, quota.bytes, size_of)?);
    Ok(chosen)
}

/// Once as many members have a candidate as there are places, no older one gets any. This spares sorting a crowd.
fn with_a_chance(candidates: &[Candidate], places: usize) -> &[Candidate] {
    if candidates.len() <= places {
        return candidates;
    }
    let mut members = BTreeSet::new();
    for (index, candidate) in candidates.iter().enumerate() {
        if members.len() == places {
            return &candidates[..index];
        }
        members.insert(candidate.member);
    }
    candidates
}

/// Takes turns: next comes the candidate with which its member has used the least. Among equals, the newest does.
fn fill(
    candidates: &[Candidate],
    mut room: usize,
    cost_of: Cost<'_>,
) -> Result<Vec<Candidate>, ViewError> {
    if all_fit(candidates, room, cost_of)? {
        return Ok(candidates.to_vec());
    }
    let mut used: BTreeMap<MemberId, usize> = BTreeMap::new();
    let mut turns = Vec::new();
    for candidate in candidates {
        let used = used.entry(candidate.member).or_default();
        if *used < room {
            let cost = cost_of(*candidate)?;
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
    chosen.sort_unstable_by_key(|candidate| candidate.rank);
    Ok(chosen)
}

fn all_fit(candidates: &[Candidate], room: usize, cost_of: Cost<'_>) -> Result<bool, ViewError> {
    let mut used = 0;
    for candidate in candidates {
        used += cost_of(*candidate)?;
        if used > room {
            return Ok(false);
        }
    }
    Ok(true)
}
