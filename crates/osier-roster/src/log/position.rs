//! How much of a roster a node has, and which records another should send it (`CLO-5`).

use osier_core::RecordHash;

use super::{
    Log, Recipient,
    precedence::{Precedence, beats},
};
use crate::{change::Server, record::Record};

/// The default is that of a node without records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Position {
    pub(crate) terms: Vec<Record>,
    pub(crate) count: u64,
    /// The last record, then earlier ones at doubling distances, and the first. A peer on another branch finds a
    /// common record among them.
    pub(crate) samples: Vec<RecordHash>,
    /// Whether its node runs release 0.3.0, which cannot read an upgraded roster.
    pub is_outdated: bool,
}

impl Position {
    pub fn terms(&self) -> &[Record] {
        &self.terms
    }

    /// The sequencer that its terms name, if the owners of `space` have signed them.
    pub fn sequencer(&self, space: RecordHash) -> Option<&Server> {
        if self.terms.first()?.hash() != space {
            return None;
        }
        Precedence::of(&self.terms).ok()?;
        Some(&self.terms.last()?.term()?.draft().sequencer)
    }

    fn last_term(&self) -> Option<RecordHash> {
        self.terms.last().map(Record::hash)
    }
}

impl Log {
    pub fn position(&self) -> Position {
        self.position_of_first(self.records().len())
    }

    /// The position to state to a peer. One that was removed learns nothing of the records since, apart from the
    /// terms (`ROS-19`).
    pub fn position_for(&self, recipient: Recipient) -> Position {
        match self.records_for(recipient).len() {
            0 => self.position(),
            count => Position {
                terms: self.terms(),
                ..self.position_of_first(count)
            },
        }
    }

    /// The position of a peer that has the chain up to this record.
    pub fn position_at(&self, record: RecordHash) -> Option<Position> {
        let at = self.chain.positions.get(&record)?;
        Some(self.position_of_first(at + 1))
    }

    fn position_of_first(&self, count: usize) -> Position {
        let records = &self.chain.records[..count];
        let mut samples = Vec::new();
        let mut distance = 1;
        while distance < count {
            samples.push(records[count - distance].hash());
            distance *= 2;
        }
        samples.push(self.roster().space());
        let terms = self.chain.terms.iter().filter_map(|at| records.get(*at));
        Position {
            terms: terms.cloned().collect(),
            count: count as u64,
            samples,
            is_outdated: false,
        }
    }

    /// Those of the `permitted` first records that a peer may lack. One that is further on gets none.
    pub fn lacking_at<'a>(&self, peer: &Position, permitted: &'a [Record]) -> &'a [Record] {
        let terms = self.terms();
        let is_same_term = peer.last_term() == terms.last().map(Record::hash);
        let is_further = is_same_term && peer.count > self.records().len() as u64;
        if is_further || beats(&peer.terms, &terms) {
            return &[];
        }
        permitted.get(self.shared_with(peer)..).unwrap_or_default()
    }

    /// The records that the terms of a peer may have dropped. A node whose join is among them gets no other branch.
    pub fn superseded_by(&self, peer: &Position) -> &[Record] {
        if !beats(&peer.terms, &self.terms()) {
            return &[];
        }
        &self.records()[self.shared_with(peer)..]
    }

    /// How many of the first records a peer is known to have.
    fn shared_with(&self, peer: &Position) -> usize {
        let common = peer
            .samples
            .iter()
            .find_map(|hash| self.chain.positions.get(hash));
        common.map_or(0, |at| at + 1)
    }

    /// Whether a peer at this position has the record, as far as this chain can tell.
    pub fn is_held_at(&self, peer: &Position, record: RecordHash) -> bool {
        let positions = &self.chain.positions;
        let head = peer.samples.first().and_then(|head| positions.get(head));
        head.is_some() && head >= positions.get(&record)
    }
}
