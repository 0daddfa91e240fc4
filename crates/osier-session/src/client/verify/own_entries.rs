//! Which of the client's own entries a drained provider's snapshot holds (`CMP-219`).
//!
//! If neither side has pruned and nothing was uploaded, it holds them all, and the engine can tell
//! that by itself. This module finds what is proven in the other cases.

use std::{collections::BTreeSet, ops::RangeInclusive};

use osier_core::{EntryHash, Head, NodeId, OrderKey, Seq};
use osier_view::{View, ViewError, tips_of};

use crate::{client::Granted, limit::OWN_ENTRIES_CONFIRMED_MAX, marker::Vouched, window};

/// `view` is a snapshot of the client's store, and `covers` describes the provider's.
pub(super) fn held_by_provider(
    granted: &Granted,
    covers: &Vouched,
    me: NodeId,
    view: &dyn View,
) -> Result<Vec<RangeInclusive<Seq>>, ViewError> {
    // A provider that has pruned will drop these entries too.
    if !covers.coverage.is_complete() {
        return Ok(Vec::new());
    }
    let is_subset = granted.upload.wanted() == 0;
    let floor = view.summary().coverage.floor();
    if is_subset && floor.is_none() {
        return Ok(Vec::new());
    }
    let ours = tips_of(view, me)?;
    let theirs = granted.vouched_heads().filter(|head| head.author == me);
    let theirs: Vec<Head> = theirs.collect();
    // Without holes, a tip stands for its whole chain. After a fork, a position is ambiguous.
    if covers.hole_count == 0
        && ours.len() == 1
        && let Some(tip) = theirs.iter().max_by_key(|head| head.seq)
        && view.holds(&tip.hash)?
    {
        return Ok(vec![Seq::FIRST..=tip.seq]);
    }
    // A long download replaces the snapshot. What was written since has not been compared.
    let is_compared = view.summary() == granted.ours;
    let Some(floor) = floor.filter(|_| is_subset && is_compared) else {
        return Ok(Vec::new());
    };
    let mut unproven = kept_below(view, &floor, &ours)?;
    unproven.retain(|hash| theirs.iter().all(|head| head.hash != *hash));
    let Some(last) = ours.iter().map(|head| head.seq).max() else {
        return Ok(Vec::new());
    };
    let after = Seq::new(last.get().saturating_sub(OWN_ENTRIES_CONFIRMED_MAX as u64));
    let chain = view.chain(&me, after, OWN_ENTRIES_CONFIRMED_MAX)?;
    Ok(ranges_without(&chain, &unproven))
}

/// The entries that a replay node keeps below its floor, and that ranges do not compare (`STO-12`).
fn kept_below(
    view: &dyn View,
    floor: &OrderKey,
    tips: &[Head],
) -> Result<BTreeSet<EntryHash>, ViewError> {
    let mut below: BTreeSet<EntryHash> = view.control_below(floor)?.into_iter().collect();
    for tip in tips {
        let entry = crate::stored_entry(view, &tip.hash)?;
        if entry.is_none_or(|entry| !window::contains(Some(floor), &entry.order_key())) {
            below.insert(tip.hash);
        }
    }
    Ok(below)
}

/// The positions of `chain` at which no entry is in `unproven`.
fn ranges_without(
    chain: &[(Seq, EntryHash)],
    unproven: &BTreeSet<EntryHash>,
) -> Vec<RangeInclusive<Seq>> {
    let mut ranges: Vec<RangeInclusive<Seq>> = Vec::new();
    for entries in chain.chunk_by(|(one, _), (next, _)| one == next) {
        if entries.iter().any(|(_, hash)| unproven.contains(hash)) {
            continue;
        }
        let (seq, _) = entries[0];
        match ranges.last_mut() {
            Some(range) if range.end().next() == Some(seq) => *range = *range.start()..=seq,
            _ => ranges.push(seq..=seq),
        }
    }
    ranges
}
