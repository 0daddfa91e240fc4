//! The chain of records that a node follows, and whom the node may serve.
//!
//! Terms can continue any record, so the records of a space form a tree. A node keeps the one branch with the
//! highest precedence that it has seen, and remembers what it has lost with the others.

mod loss;
mod precedence;

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{LinkKey, NodeId, RecordHash, TopicId, WriteAccess};

use self::{
    loss::Loss,
    precedence::{Choice, Precedence},
};
use crate::{
    record::{Body, Record},
    refusal::Refusal,
    removal::Removal,
    request::{Request, RequestHash},
    roster::Roster,
};

/// It depends on all that was offered, and not only on [`Log::records`]. So a store must also keep the dropped
/// records and the proof of a fork, and offer them again in their order.
#[derive(Debug, Clone)]
pub struct Log {
    chain: Chain,
    /// A second record that the sequencer has signed for a position of the current term.
    fork: Option<Record>,
    /// Each takes a term, so the owner limits their number.
    losses: Vec<Loss>,
}

#[derive(Debug, Clone)]
struct Chain {
    records: Vec<Record>,
    /// What each record has taken away.
    removals: Vec<BTreeSet<Removal>>,
    positions: BTreeMap<RecordHash, usize>,
    requests: BTreeMap<RequestHash, usize>,
    roster: Roster,
}

/// Who asks for records. It has proven that it has the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recipient {
    Node(NodeId),
    Link(LinkKey),
}

/// Why a node does not work as usual.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Halt {
    /// Nothing is served or changed until the owner signs a term (`ROS-16`).
    Forked,
    /// A term has dropped a removal. An admin must repeat it, or the user must accept the loss (`ROS-18`).
    LostRemoval,
}

/// Why offered records were not taken. Those before the one at fault may have been.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    #[error("the records do not continue one that this node has")]
    Unconnected,
    #[error("a later term has replaced these records")]
    Superseded,
    #[error("these records hand the space over in another way than this node has seen")]
    RivalTransfer,
    #[error(
        "the sequencer has signed another record for this position; the owner must sign a new term"
    )]
    Forked,
    #[error("record {hash} is not valid: {refusal}")]
    Invalid { hash: RecordHash, refusal: Refusal },
}

impl Log {
    /// Begins with a first record. The caller must compare its hash with the space that it expects.
    pub fn found(first: Record) -> Result<Self, Rejection> {
        Ok(Self {
            chain: Chain::found(first)?,
            fork: None,
            losses: Vec::new(),
        })
    }

    /// Takes in consecutive records from anybody. They may begin with some that this node has. A branch must come
    /// in one call up to the term that makes it win.
    pub fn offer(&mut self, records: &[Record]) -> Result<(), Rejection> {
        let is_known = |record: &&Record| self.chain.positions.contains_key(&record.hash());
        let new = &records[records.iter().take_while(is_known).count()..];
        let Some(first) = new.first() else {
            return Ok(());
        };
        let parent = first
            .prev()
            .and_then(|prev| self.chain.positions.get(&prev));
        let shared = parent.ok_or(Rejection::Unconnected)? + 1;
        if !new.is_sorted_by(|record, next| next.prev() == Some(record.hash())) {
            return Err(Rejection::Unconnected);
        }
        if shared == self.chain.records.len() {
            return self.extend(new);
        }
        // Before any replay, so that a branch without a winning term costs little.
        let held = Precedence::of(&self.chain.records)?;
        let offered = Precedence::of(self.chain.records[..shared].iter().chain(new))?;
        match held.choose(&offered) {
            Choice::Offered => self.switch(shared, new),
            Choice::Held => Err(Rejection::Superseded),
            Choice::RivalTransfer => Err(Rejection::RivalTransfer),
            Choice::SameTerm => Err(self.note_fork(first)),
        }
    }

    fn extend(&mut self, records: &[Record]) -> Result<(), Rejection> {
        for record in records {
            self.chain.push(record)?;
            if record.term().is_some() {
                self.fork = None;
            }
            for loss in &mut self.losses {
                loss.follow(&self.chain, self.chain.records.len() - 1);
            }
        }
        Ok(())
    }

    fn switch(&mut self, shared: usize, branch: &[Record]) -> Result<(), Rejection> {
        let last_term = branch.iter().rposition(|record| record.term().is_some());
        let (head, tail) = branch.split_at(last_term.map_or(0, |at| at + 1));
        let mut chain = Chain::found(self.chain.records[0].clone())?;
        for record in self.chain.records[1..shared].iter().chain(head) {
            chain.push(record)?;
        }
        let dropped = std::mem::replace(&mut self.chain, chain);
        for earlier in std::mem::take(&mut self.losses) {
            self.losses.extend(earlier.against(&self.chain));
        }
        self.losses.extend(Loss::new(dropped, &self.chain));
        self.fork = None;
        self.extend(tail)
    }

    /// The sequencer's signature is proof enough, whatever the record says. It takes no effect, so whoever has
    /// asked for it must not be told that it has.
    fn note_fork(&mut self, record: &Record) -> Rejection {
        if record.signer() != self.roster().sequencer() {
            return invalid(record, Refusal::NotSequencer(record.signer()));
        }
        self.fork.get_or_insert_with(|| record.clone());
        Rejection::Forked
    }

    pub const fn roster(&self) -> &Roster {
        &self.chain.roster
    }

    pub fn records(&self) -> &[Record] {
        &self.chain.records
    }

    /// Whether the chain has a record, such as the one that a link or a marker names.
    pub fn contains(&self, record: RecordHash) -> bool {
        self.chain.positions.contains_key(&record)
    }

    /// The record that has carried out a request.
    pub fn record_of(&self, request: &Request) -> Option<&Record> {
        let position = self.chain.requests.get(&request.hash())?;
        Some(&self.chain.records[*position])
    }

    /// The proof of a fork. Offer it to peers after the chain.
    pub const fn fork(&self) -> Option<&Record> {
        self.fork.as_ref()
    }

    pub fn halt(&self) -> Option<Halt> {
        if self.fork.is_some() {
            return Some(Halt::Forked);
        }
        let has_lost_removal = self.contradicted_removals().next().is_some();
        has_lost_removal.then_some(Halt::LostRemoval)
    }

    /// The records that this node has had, and that a term has dropped (`ROS-17`).
    pub fn lost_records(&self) -> Vec<&Record> {
        // Two dropped branches may begin alike.
        let mut seen = BTreeSet::new();
        let all = self.losses.iter().flat_map(Loss::records);
        all.filter(|record| seen.insert(record.hash())).collect()
    }

    /// What the roster grants, although dropped records have taken it away, or it rests on what they have.
    pub fn lost_removals(&self) -> BTreeSet<Removal> {
        self.contradicted_removals().collect()
    }

    fn contradicted_removals(&self) -> impl Iterator<Item = Removal> {
        let all = self.losses.iter().flat_map(Loss::removals).copied();
        all.filter(|removal| self.roster().still_grants(*removal))
    }

    /// The user has decided to go on without what was lost.
    pub fn accept_losses(&mut self) {
        self.losses.clear();
    }

    /// Whether anything of a topic may go to a node, by any path (`ROS-19`).
    pub fn may_receive(&self, topic: TopicId, node: NodeId) -> bool {
        let is_kept = |removal| !self.losses.iter().any(|loss| loss.has(removal));
        self.fork.is_none() && self.roster().admits(topic, node, &is_kept)
    }

    /// Whether this device may write now. After a lost removal, archives would pass its entry on to the wrong node.
    pub fn may_publish(&self, topic: TopicId, me: NodeId) -> bool {
        self.halt().is_none() && self.roster().write_access(topic, me) == WriteAccess::All
    }

    /// The records that may go to a recipient (`ROS-19`).
    pub fn records_for(&self, recipient: Recipient) -> &[Record] {
        let mut count = self.roster().records_for(recipient);
        let is_party = self.roster().is_party(recipient, &|_| true);
        for loss in &self.losses {
            let is_kept = |removal| !loss.has(removal);
            if is_party && !self.roster().is_party(recipient, &is_kept) {
                count = count.min(loss.shared());
            }
        }
        &self.chain.records[..count]
    }

    /// The term that follows a record. It may go to anybody who names that record, so that a node whose admission
    /// it has dropped can learn of that (`ROS-19`).
    pub fn term_after(&self, record: RecordHash) -> Option<&Record> {
        let next = self
            .chain
            .records
            .get(self.chain.positions.get(&record)? + 1)?;
        next.term().map(|_| next)
    }
}

impl Chain {
    fn found(first: Record) -> Result<Self, Rejection> {
        let roster = Roster::found(&first).map_err(|refusal| invalid(&first, refusal))?;
        Ok(Self {
            positions: [(first.hash(), 0)].into(),
            records: vec![first],
            removals: vec![BTreeSet::new()],
            requests: BTreeMap::new(),
            roster,
        })
    }

    fn push(&mut self, record: &Record) -> Result<(), Rejection> {
        let applied = self.roster.apply(record);
        let removals = applied.map_err(|refusal| invalid(record, refusal))?;
        let position = self.records.len();
        if let Body::Change { request, .. } = record.body() {
            self.requests.insert(request.hash(), position);
        }
        self.positions.insert(record.hash(), position);
        self.records.push(record.clone());
        self.removals.push(removals);
        Ok(())
    }
}

fn invalid(record: &Record, refusal: Refusal) -> Rejection {
    let hash = record.hash();
    Rejection::Invalid { hash, refusal }
}
