//! Runs, and points in them (`CMP-208`).
//!
//! A *run* is one start of a node. A store can be copied or rolled back, so its id and a log
//! position do not say which entries it had. A run happens once, so its id and a position do.

use serde::{Deserialize, Serialize};

use crate::{
    domain::Domain,
    envelope::{NodeSecret, Payload, Signed},
    id::{NodeId, TopicId},
    limit::RUNS_PER_LIST_MAX,
    version_vector::VersionVector,
};

/// In this file, the field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RunId {
    pub node: NodeId,
    /// Random.
    pub number: u64,
}

/// Everything that a node had when one of its runs reached a log position.
///
/// It has no order, because points of different runs cannot be compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point {
    pub run: RunId,
    pub position: u64,
}

/// How far a node has accounted for one run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunRow {
    pub run: RunId,
    /// The node holds the point at this position.
    pub held: u64,
    /// A person has declared lost whatever is missing of the point at this position.
    pub given_up: u64,
}

impl RunRow {
    pub const fn holding(point: Point) -> Self {
        Self {
            run: point.run,
            held: point.position,
            given_up: 0,
        }
    }

    pub const fn giving_up(point: Point) -> Self {
        Self {
            run: point.run,
            held: 0,
            given_up: point.position,
        }
    }

    /// Whether it says that `point` is held.
    pub fn holds(&self, point: Point) -> bool {
        self.run == point.run && point.position <= self.held
    }

    /// Whether it says that `point` is held or given up.
    pub fn settles(&self, point: Point) -> bool {
        self.run == point.run && point.position <= self.held.max(self.given_up)
    }
}

/// The rows that a node asks an archive for (`SES-33`).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunQuery {
    pub runs: Vec<RunId>,
    /// Also all rows that have changed at this revision of the archive's vector, or later.
    pub changed_since: Option<u64>,
}

/// Rows in a bucket (`BKT-208`). They are true of every node that holds `point`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunList {
    pub topic: TopicId,
    pub point: Point,
    pub rows: Vec<RunRow>,
}

impl Payload for RunList {
    const DOMAIN: Domain = Domain::RunList;
    const WHAT: &'static str = "list of runs";
}

/// A node's vector, and the point at which its log ended then.
#[derive(Debug, Clone)]
pub struct RunSnapshot {
    pub point: Point,
    pub vector: VersionVector,
}

impl RunSnapshot {
    /// Signs the rows in lists that each fit an envelope.
    pub fn sign(&self, topic: TopicId, secret: &NodeSecret) -> Vec<Signed<RunList>> {
        let rows: Vec<RunRow> = self.vector.rows().collect();
        let lists = rows.chunks(RUNS_PER_LIST_MAX).map(|rows| RunList {
            topic,
            point: self.point,
            rows: rows.to_vec(),
        });
        lists.map(|list| Signed::sign(secret, &list)).collect()
    }
}
