//! The furthest checkpoint of each run (`CMP-206`).
//!
//! One that is neither held nor given up is *owed*. It is never dropped, unless a checkpoint that
//! includes it is owed in its place.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{NodeId, Point, RunId, RunRow, VersionVector};
use serde::{Deserialize, Serialize};

use super::{answers::Answers, statement::Statement, stores::Stores};
use crate::limit::{ANNOUNCEMENTS_MAX, SPARE_ANNOUNCEMENTS_MAX};

#[derive(Debug, Clone, Default)]
pub(super) struct Announcements {
    by_run: BTreeMap<RunId, Announcement>,
    /// The nodes of which an announcement found no room. They stay ahead until a person decides.
    overflowed: BTreeSet<NodeId>,
}

#[derive(Debug, Clone)]
pub(super) struct Announcement {
    pub(super) statement: Arc<Statement>,
    pub(super) debt: Debt,
}

/// How an announcement stands in for others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Debt {
    /// Up to this position, the run includes announcements of other runs that are owed.
    pub(super) assumed_upto: u64,
    /// Another archive whose announcement includes this one. It counts while that one is trusted.
    passed_to: Option<NodeId>,
}

impl Announcement {
    fn is_owed(&self, vector: &VersionVector) -> bool {
        self.debt.passed_to.is_none() && !self.statement.is_settled(vector)
    }
}

impl Announcements {
    pub(super) fn restore(all: Vec<Announcement>, overflowed: BTreeSet<NodeId>) -> Self {
        let by_run = all.into_iter().map(|one| (one.statement.point.run, one));
        Self {
            by_run: by_run.collect(),
            overflowed,
        }
    }

    /// Returns whether more is owed than before.
    pub(super) fn add(&mut self, statement: &Arc<Statement>, vector: &VersionVector) -> bool {
        let Point { run, position } = statement.point;
        let is_owed = !statement.is_settled(vector);
        if let Some(known) = self.by_run.get_mut(&run) {
            let is_further = position > known.statement.point.position;
            if statement.checkpoint.version > known.statement.checkpoint.version {
                known.statement = Arc::clone(statement);
            }
            if is_further {
                known.debt.passed_to = None;
            }
            return is_further && is_owed;
        }
        if self.by_run.len() >= ANNOUNCEMENTS_MAX && is_owed {
            return self.overflowed.insert(run.node);
        }
        let announcement = Announcement {
            statement: Arc::clone(statement),
            debt: Debt::default(),
        };
        self.by_run.insert(run, announcement);
        is_owed
    }

    pub(super) fn remove(&mut self, run: RunId) {
        self.by_run.remove(&run);
    }

    pub(super) fn retain(&mut self, counts: impl Fn(NodeId) -> bool) {
        self.by_run.retain(|run, _| counts(run.node));
        self.overflowed.retain(|node| counts(*node));
        for announcement in self.by_run.values_mut() {
            announcement.debt.passed_to.take_if(|node| !counts(*node));
        }
    }

    pub(super) fn forgive_overflow(&mut self, node: NodeId) {
        self.overflowed.remove(&node);
    }

    /// Lets the newest checkpoints stand in for the earlier runs that they include. A replay node
    /// holds no checkpoint, and would otherwise collect one for every run.
    pub(super) fn compact(&mut self, stores: &Stores, answers: &Answers, vector: &VersionVector) {
        let newest: BTreeSet<RunId> = stores.newest().map(|known| known.point.run).collect();
        let mut earlier = Vec::new();
        for (run, announcement) in &mut self.by_run {
            if newest.contains(run) {
                announcement.debt.passed_to = None;
            } else {
                earlier.push(Arc::clone(&announcement.statement));
            }
        }
        for statement in &earlier {
            let listing = stores.newest();
            let listing = listing.filter(|later| statement.is_settled_by(later.listed()));
            let listing = listing.map(|later| later.point);
            let successors = listing.chain(answers.settling(statement));
            let successors = successors.filter(|point| newest.contains(&point.run));
            // Its own signer's checkpoint counts for exactly as long as it does itself.
            if let Some(successor) = successors.max_by_key(|point| point.run.node == statement.node)
            {
                self.replace(statement.point.run, successor, vector);
            }
        }
        self.evict_spare(earlier, vector);
    }

    fn replace(&mut self, run: RunId, successor: Point, vector: &VersionVector) {
        let is_owed = self.by_run[&run].is_owed(vector);
        if is_owed {
            let Some(heir) = self.by_run.get_mut(&successor.run) else {
                return;
            };
            if !heir.is_owed(vector) || heir.statement.point.position < successor.position {
                return;
            }
            heir.debt.assumed_upto = heir.debt.assumed_upto.max(successor.position);
        }
        if successor.run.node == run.node {
            self.by_run.remove(&run);
        } else if is_owed && let Some(replaced) = self.by_run.get_mut(&run) {
            replaced.debt.passed_to = Some(successor.run.node);
        }
    }

    /// A few that are not owed stay, to be shown to their signer. It may have lost them.
    fn evict_spare(&mut self, mut earlier: Vec<Arc<Statement>>, vector: &VersionVector) {
        earlier.retain(|statement| {
            let kept = self.by_run.get(&statement.point.run);
            kept.is_some_and(|announcement| !announcement.is_owed(vector))
        });
        earlier.sort_by_key(|statement| Reverse(statement.at));
        for statement in earlier.iter().skip(SPARE_ANNOUNCEMENTS_MAX) {
            self.by_run.remove(&statement.point.run);
        }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Announcement> {
        self.by_run.values()
    }

    pub(super) fn statements(&self) -> impl Iterator<Item = &Arc<Statement>> {
        self.all().map(|announcement| &announcement.statement)
    }

    pub(super) fn owed(&self, vector: &VersionVector) -> impl Iterator<Item = &Arc<Statement>> {
        let owed = self.all().filter(|one| one.is_owed(vector));
        owed.map(|announcement| &announcement.statement)
    }

    pub(super) fn owed_by(
        &self,
        node: NodeId,
        vector: &VersionVector,
    ) -> impl Iterator<Item = &Announcement> {
        let run = |number| RunId { node, number };
        let of_node = self.by_run.range(run(0)..=run(u64::MAX));
        of_node
            .map(|(_, one)| one)
            .filter(|one| one.is_owed(vector))
    }

    /// The row of the run of `point`, without what others claim beyond its furthest announcement.
    pub(super) fn announced_part(&self, point: Point, vector: &VersionVector) -> RunRow {
        let known = self.by_run.get(&point.run);
        let furthest = known.map_or(point, |announcement| announcement.statement.point);
        let mut row = vector.row(point.run);
        row.held = row.held.min(furthest.position);
        row.given_up = row.given_up.min(furthest.position);
        row
    }

    pub(super) const fn overflowed(&self) -> &BTreeSet<NodeId> {
        &self.overflowed
    }
}
