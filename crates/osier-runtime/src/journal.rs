//! Compares the journal of a roster with a copy of it, as a bucket holds one (`BKT-210`).

use std::{collections::BTreeSet, slice};

use osier_core::{RecordHash, RosterStep, TopicId};
use osier_roster::{Change, Log, Staged};
use osier_sync::further_devices;

use crate::{error::NodeError, topic::replay};

/// What a store with the journal `own` must commit to have all of `copy`. `None` if it lacks nothing, or only
/// records that a later term has replaced.
pub fn roster_step_to(
    space: TopicId,
    own: &[Vec<u8>],
    copy: &[Vec<u8>],
) -> Result<Option<RosterStep>, NodeError> {
    if own.starts_with(copy) {
        return Ok(None);
    }
    let Some(copied) = replay(copy)? else {
        return Ok(None);
    };
    // The rows themselves also have the branches that were dropped.
    if let Some(rows) = copy.strip_prefix(own) {
        return Ok(Some(step(&copied, rows.to_vec())));
    }
    // A store that has got its records from peers has divided them into other rows.
    let held = replay(own)?;
    let mut staged = Staged::new(RecordHash::first_of(space), held.as_ref());
    // A rejected branch leaves no row, unless it proves a fork.
    let _rejected = staged.offer(copied.records());
    if let Some(second) = copied.fork() {
        let _rejected = staged.offer(slice::from_ref(second));
    }
    Ok(staged.finish().map(|(log, rows)| step(&log, rows)))
}

/// The topics that the roster in this journal has removed.
pub fn removed_topics(journal: &[Vec<u8>]) -> Result<BTreeSet<TopicId>, NodeError> {
    let log = replay(journal)?;
    let records = log.iter().flat_map(Log::records);
    let removed = records.filter_map(|record| match record.request()?.change() {
        Change::RemoveTopic(topic) => Some(*topic),
        _ => None,
    });
    Ok(removed.collect())
}

fn step(log: &Log, rows: Vec<Vec<u8>>) -> RosterStep {
    RosterStep {
        rows,
        devices: further_devices(log, 0),
        // A copy does not show that this node holds any topic completely.
        created: Vec::new(),
        is_upgraded: log.roster().is_upgraded(),
    }
}
