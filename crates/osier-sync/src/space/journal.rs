//! What a store keeps of a change to the roster (`CLO-12`).

use osier_core::{KeyCache, RecordHash, RosterStep, TopicId};
use osier_roster::{Log, Record, Staged};

use super::further_devices;

/// `rows` lead from `before` to `after`.
pub(super) fn step(before: Option<&Log>, after: &Log, rows: Vec<Vec<u8>>) -> RosterStep {
    let is_new = |record: &&Record| before.is_none_or(|old| !old.contains(record.hash()));
    let added = after.records().iter().rev().take_while(is_new).count();
    RosterStep {
        rows,
        devices: further_devices(after, after.records().len() - added),
        created: Vec::new(),
        is_upgraded: after.roster().is_upgraded(),
    }
}

/// Takes the records of the journal that a restore has replaced, as if a peer had brought them (`STO-233`). A removal
/// may be known nowhere else. Returns `None` if they change nothing.
pub fn carry_roster(
    space: TopicId,
    stored: Option<&Log>,
    replaced: &[Vec<u8>],
) -> Option<RosterStep> {
    let replaced = Log::replay(replaced).ok()??;
    let mut keys = KeyCache::default();
    // That store may be damaged, and a replay checks no signature.
    let is_intact = |record: &&Record| Record::parse(&record.to_bytes(), &mut keys).is_ok();
    let records = replaced.records().iter().take_while(is_intact);
    let mut staged = Staged::new(RecordHash::first_of(space), stored);
    // Those before a rejected one still count.
    _ = staged.offer(&records.cloned().collect::<Vec<_>>());
    let (log, rows) = staged.finish()?;
    Some(step(stored, &log, rows))
}
