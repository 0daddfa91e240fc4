//! What to ask an archive about runs, and what its answers mean (`CMP-225`).
//!
//! A checkpoint lists only the latest runs. A member asks about an announcement that those do not
//! settle. An archive fetches all rows, so that it can answer when the others are gone.

use std::{collections::BTreeMap, sync::Arc};

use osier_core::{NodeId, Point, RunId, RunQuery, RunRow, VersionVector};

use super::{Heard, Ledger, statement::Statement};

#[derive(Debug, Clone, Default)]
pub(super) struct Answers {
    /// Each waits until its point is held. They are not stored.
    waiting: BTreeMap<(NodeId, Source), Answer>,
    /// The revision up to which each archive's rows are merged.
    merged: BTreeMap<NodeId, u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    NamedRuns,
    Changes,
    Bucket,
}

/// Rows that are true of whoever holds `point`.
#[derive(Debug, Clone)]
struct Answer {
    point: Point,
    rows: Arc<BTreeMap<RunId, RunRow>>,
    /// Set if these are all changes up to that revision.
    revision: Option<u64>,
}

/// Announcements that would stay unsettled even if an archive were drained.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Doubt {
    /// The archive has said nothing of these runs.
    Unlisted(Vec<RunId>),
    /// It follows the runs of these points, and may be about to reach them.
    Lagging(Vec<Point>),
}

impl Ledger {
    /// `None` also if the archive's release cannot be asked.
    pub fn doubt(&self, archive: NodeId) -> Option<Doubt> {
        self.revision_of(archive)?;
        let latest = self.stores.latest(archive)?;
        // An answer counts only for a node that holds its point. Draining the archive does not lead there if its checkpoint has no
        // room for the run that gave the answer, or has given that run up.
        let is_usable = |answer: Point| {
            answer.run.node == archive && latest.listed().any(|row| row.holds(answer))
        };
        let mut unlisted = Vec::new();
        let mut lagging = Vec::new();
        for owed in self.announcements.owed(&self.vector) {
            let mut answered = self.answers.settling(owed);
            if self.stores.is_signer_in_reach(owed)
                || owed.is_settled_by(latest.listed())
                || answered.any(is_usable)
            {
                continue;
            }
            if latest.rows.iter().any(|row| row.run == owed.point.run) {
                lagging.push(owed.point);
            } else {
                unlisted.push(owed.point.run);
            }
        }
        if !unlisted.is_empty() {
            return Some(Doubt::Unlisted(unlisted));
        }
        (!lagging.is_empty()).then_some(Doubt::Lagging(lagging))
    }

    /// The revision of an archive's vector. A new one may answer what the last could not.
    pub fn revision_of(&self, archive: NodeId) -> Option<u64> {
        self.stores.latest(archive)?.revision
    }

    /// Whether an archive has rows that this node has not fetched.
    pub fn lacks_rows_of(&self, archive: NodeId) -> bool {
        let waiting = self.answers.waiting.get(&(archive, Source::Changes));
        let fetched = match waiting {
            Some(answer) => answer.revision,
            None => self.answers.merged.get(&archive).copied(),
        };
        let revision = self.revision_of(archive);
        revision.is_some() && revision != fetched
    }

    /// Asks about all that is owed and, `with_changes`, for all rows that were not fetched.
    pub fn query(&self, archive: NodeId, with_changes: bool) -> RunQuery {
        let owed = self.announcements.owed(&self.vector);
        let names = owed.flat_map(|statement| statement.names());
        let mut since = self.answers.merged.get(&archive).copied();
        if since > self.revision_of(archive) {
            // Its revisions have started again.
            since = None;
        }
        RunQuery {
            runs: names.map(|point| point.run).collect(),
            changed_since: with_changes.then(|| since.unwrap_or(0)),
        }
    }

    /// Takes in the answer to `query`, which came with the archive's checkpoint `heard`.
    pub fn answered(&mut self, query: &RunQuery, heard: &Heard, rows: Vec<RunRow>) {
        let Some(statement) = self.add(heard) else {
            return;
        };
        let (source, revision) = match query.changed_since {
            Some(_) => (Source::Changes, statement.revision),
            None => (Source::NamedRuns, None),
        };
        self.answers.add(source, statement.point, rows, revision);
        self.conclude();
    }

    /// Takes in the rows that an archive had at `point`, from its bucket.
    pub fn read_from_bucket(&mut self, point: Point, rows: Vec<RunRow>) {
        self.answers.add(Source::Bucket, point, rows, None);
        self.conclude();
    }
}

impl Answers {
    pub(super) const fn restore(merged: BTreeMap<NodeId, u64>) -> Self {
        let waiting = BTreeMap::new();
        Self { waiting, merged }
    }

    pub(super) const fn merged(&self) -> &BTreeMap<NodeId, u64> {
        &self.merged
    }

    /// The points whose answers would settle a checkpoint.
    pub(super) fn settling(&self, statement: &Statement) -> impl Iterator<Item = Point> {
        let settling = self.waiting.values().filter(|answer| {
            let row_of = |point: Point| answer.rows.get(&point.run).copied();
            statement.is_settled_by(statement.names().filter_map(row_of))
        });
        settling.map(|answer| answer.point)
    }

    /// Removes the answers whose points are settled, and returns the rows of those that are held.
    pub(super) fn take_due(&mut self, vector: &VersionVector) -> Vec<RunRow> {
        let mut rows: Vec<RunRow> = Vec::new();
        let is_due = |_: &_, answer: &mut Answer| vector.settles(answer.point);
        for ((node, _), answer) in self.waiting.extract_if(.., is_due) {
            if vector.holds(answer.point) {
                rows.extend(answer.rows.values());
                if let Some(revision) = answer.revision {
                    self.merged.insert(node, revision);
                }
            }
        }
        // A full vector forgets the rows that it got first, which should be those of early runs.
        rows.sort_by_key(|row| row.held.max(row.given_up));
        rows
    }

    fn add(&mut self, source: Source, point: Point, rows: Vec<RunRow>, revision: Option<u64>) {
        let answer = Answer {
            point,
            rows: Arc::new(rows.into_iter().map(|row| (row.run, row)).collect()),
            revision,
        };
        self.waiting.insert((point.run.node, source), answer);
    }
}
