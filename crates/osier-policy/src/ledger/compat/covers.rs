//! How a checkpoint's covers carry runs (`CMP-218`).
//!
//! Nodes of 0.2.0 verify checkpoints and pass them on, so the form has no room for new fields. A
//! run travels as a cover whose store id ends in the run's number. Its first half says what it is.

use std::sync::Arc;

use osier_core::{
    Checkpoint, Cover, Point, RunId, RunRow, Sequel, StoreId, Timestamp, Version,
    limit::CHECKPOINT_COVERS_MAX,
};

use super::{from_halves, halves, unrecorded_run};
use crate::ledger::{
    Heard, Ledger, RunStart, own_log::ends_of, report::cover_of, statement::Statement,
};

/// The first half of the store id in a row. 0.2.0 knows no such store, and ignores the cover.
const ROW: u64 = u64::from_be_bytes(*b"osierrun");

/// What a checkpoint lists. Where room is short, the earlier fields take precedence.
pub(in crate::ledger) struct Listing<'a> {
    pub(in crate::ledger) store: StoreId,
    pub(in crate::ledger) point: Point,
    pub(in crate::ledger) revision: u64,
    pub(in crate::ledger) stores: Vec<Cover>,
    pub(in crate::ledger) rows: Vec<RunRow>,
    /// Oldest first.
    pub(in crate::ledger) earlier_runs: &'a [RunStart],
    pub(in crate::ledger) other_copies: Vec<Cover>,
}

impl Listing<'_> {
    pub(in crate::ledger) fn into_covers(self) -> Vec<Cover> {
        // A row is never open: 0.2.0 would take an open one with its own key for a store that it
        // has lost.
        let mut first = run_cover(ROW, self.point.run, self.point.position, Sequel::Left);
        first.version.sequence = self.revision;
        let mut covers = vec![first];
        covers.extend(self.stores);
        for row in self.rows {
            if row.held > 0 {
                covers.push(run_cover(ROW, row.run, row.held, Sequel::Left));
            }
            if row.given_up > row.held {
                covers.push(run_cover(ROW, row.run, row.given_up, Sequel::Lost));
            }
        }
        let (origin, _) = halves(self.store);
        for start in self.earlier_runs.iter().rev() {
            let run = RunId {
                node: self.point.run.node,
                number: start.run,
            };
            covers.push(run_cover(origin, run, start.position, Sequel::Open));
        }
        covers.extend(self.other_copies);
        covers.truncate(CHECKPOINT_COVERS_MAX);
        covers
    }
}

fn run_cover(prefix: u64, run: RunId, position: u64, sequel: Sequel) -> Cover {
    Cover {
        node: run.node,
        store: from_halves(prefix, run.number),
        version: Version {
            position,
            sequence: 0,
        },
        time: Timestamp::default(),
        sequel,
    }
}

/// States in a checkpoint when a person has declared its store complete (`CMP-229`). No earlier release reads that time.
pub fn state_declaration(checkpoint: &mut Checkpoint, time: Timestamp) {
    if let Some(own_point) = checkpoint.covers.first_mut() {
        own_point.time = time;
    }
}

pub fn stated_declaration(checkpoint: &Checkpoint) -> Option<Timestamp> {
    let own_point = checkpoint
        .covers
        .first()
        .filter(|cover| halves(cover.store).0 == ROW)?;
    Some(own_point.time).filter(|time| *time > Timestamp::default())
}

/// Reads a checkpoint of any release.
pub(in crate::ledger) fn read(heard: Heard) -> Statement {
    let checkpoint = &heard.checkpoint;
    let (origin, _) = halves(checkpoint.store);
    let point_in = |node, number, position| Point {
        run: RunId { node, number },
        position,
    };
    let end = checkpoint.version.position;
    let mut starts = vec![RunStart {
        run: checkpoint.run,
        position: checkpoint.run_start,
    }];
    let mut stated = None;
    let mut rows = Vec::new();
    let mut covers = Vec::new();
    for (index, cover) in checkpoint.covers.iter().enumerate() {
        let (prefix, run) = halves(cover.store);
        let position = cover.version.position;
        if prefix == ROW && index == 0 {
            stated = Some((point_in(heard.node, run, end), cover.version.sequence));
        } else if prefix == ROW && cover.sequel == Sequel::Lost {
            rows.push(RunRow::giving_up(point_in(cover.node, run, position)));
        } else if prefix == ROW {
            rows.push(RunRow::holding(point_in(cover.node, run, position)));
        } else if prefix == origin && cover.node == heard.node {
            starts.push(RunStart { run, position });
        } else {
            covers.push(*cover);
        }
    }
    let (mut log, unlisted_end) = ends_of(heard.node, starts.into_iter(), end);
    let unrecorded = |position| point_in(heard.node, unrecorded_run(checkpoint.store), position);
    let mut alias = None;
    match stated {
        Some((point, _)) if log.first() == Some(&point) => {}
        Some((point, _)) => log.insert(0, point),
        // An earlier release forgets the runs that it does not list.
        None => {
            log.push(unrecorded(unlisted_end));
            alias = Some(unrecorded(end));
        }
    }
    Statement {
        point: log[0],
        alias,
        log,
        rows,
        revision: stated.map(|(_, revision)| revision),
        covers,
        heard,
    }
}

impl Ledger {
    /// What the covers of an earlier release say of runs. They name only a store and a version, so
    /// each counts only if exactly one point is known to have had that version.
    ///
    /// That release can mistake a copy that has grown further for the point. So its word is not
    /// taken where such a copy is known, unless it has a cover of its own.
    pub(in crate::ledger) fn rows_of_covers(&self, statement: &Statement) -> Vec<RunRow> {
        if statement.revision.is_some() {
            return Vec::new();
        }
        let known = self.statements();
        let mut unnamed = known.clone();
        unnamed.retain(|known| {
            !statement
                .covers
                .iter()
                .any(|cover| is_named_by(known, cover))
        });
        let mut rows = Vec::new();
        for cover in &statement.covers {
            let meant = known.iter().filter(|known| is_named_by(known, cover));
            let has_rival = meant.clone().any(|meant| is_outgrown(meant, &unnamed));
            let mut points: Vec<Point> = meant.map(|known| known.point).collect();
            points.dedup();
            match points[..] {
                [point] if cover.sequel == Sequel::Lost => rows.push(RunRow::giving_up(point)),
                [point] if !has_rival => rows.push(RunRow::holding(point)),
                _ => {}
            }
        }
        rows
    }

    /// 0.2.0 takes a cover to include all smaller versions of its store, so a store gets none while
    /// such a version is owed.
    pub(in crate::ledger) fn unambiguous_store_covers(&self) -> Vec<Cover> {
        let mut covers = self.store_covers();
        for owed in self.announcements.owed(&self.vector) {
            covers.retain(|cover| {
                (cover.node, cover.store) != owed.key() || cover.version < owed.checkpoint.version
            });
        }
        covers
    }

    /// 0.2.0 keeps each copy of a store apart, and needs a cover of its own to give one up.
    pub(in crate::ledger) fn covers_of_other_copies(&self) -> Vec<Cover> {
        let mut covers = Vec::new();
        for store in self.stores.all().filter(|store| store.has_ended()) {
            for other in self.announcements.statements() {
                let is_given_up = other.is_settled(&self.vector) && !other.is_held(&self.vector);
                let is_copy =
                    other.key() == store.newest.key() && other.point != store.newest.point;
                if is_copy && is_given_up {
                    covers.push(cover_of(other, Sequel::Lost));
                }
            }
        }
        covers
    }
}

/// Whether its store has signed a greater version that does not list it.
fn is_outgrown(statement: &Statement, known: &[Arc<Statement>]) -> bool {
    known.iter().any(|other| {
        other.key() == statement.key()
            && other.checkpoint.version > statement.checkpoint.version
            && !statement.is_settled_by(other.listed())
    })
}

fn is_named_by(heard: &Heard, cover: &Cover) -> bool {
    let checkpoint = &heard.checkpoint;
    if cover.node != heard.node {
        return false;
    }
    // Each node makes its own stand-ins, whose versions are counts of entries.
    if heard.signed.is_none() {
        return cover.store == checkpoint.store && cover.version >= checkpoint.version;
    }
    let id_as_a_copy = from_halves(halves(checkpoint.store).0, checkpoint.run);
    (cover.store == checkpoint.store || cover.store == id_as_a_copy)
        && cover.version == checkpoint.version
        && cover.time <= checkpoint.time
}
