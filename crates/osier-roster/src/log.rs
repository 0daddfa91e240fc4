//! The chain of records that a node follows, and whom the node may serve.
//!
//! Terms can continue any record, so the records of a space form a tree. A node keeps the one branch with the
//! highest precedence that it has seen, and remembers what it has lost with the others.

mod dropped;
mod loss;
mod position;
mod precedence;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{LinkKey, NodeId, RecordHash, Timestamp, TopicId, WriteAccess};

pub use self::{
    dropped::{Bringer, Dropped, LostCut},
    position::Position,
};
use self::{
    loss::Loss,
    precedence::{Choice, Precedence, beats},
};
use crate::{
    change::Server,
    grant::Grant,
    record::{Body, Record},
    refusal::Refusal,
    request::{Request, RequestHash},
    roster::Roster,
    term::TermDraft,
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
    /// The terms of a branch that beats the chain, and whose other records this node lacks.
    later_terms: Option<Vec<Record>>,
}

#[derive(Debug, Clone)]
struct Chain {
    records: Vec<Record>,
    /// What each record has taken away.
    removed: Vec<BTreeSet<Grant>>,
    positions: BTreeMap<RecordHash, usize>,
    /// The positions of the terms.
    terms: Vec<usize>,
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
    /// A term has dropped a removal. It must be repeated, or the owner or the user must accept the loss (`ROS-18`).
    LostRemoval,
    /// There is a later term, whose records this node lacks. If nobody sends them, it has dropped the node's join.
    Superseded,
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
            later_terms: None,
        })
    }

    /// Takes in consecutive records from anybody. They may begin with some that this node has. A branch must come
    /// in one call up to the term that makes it win.
    pub fn offer(&mut self, records: &[Record]) -> Result<(), Rejection> {
        let is_known = |record: &&Record| self.chain.has(record.hash());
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
                self.on_term();
            }
            for loss in &mut self.losses {
                loss.follow(&self.chain);
            }
        }
        Ok(())
    }

    /// Replays the new branch from the first record, and begins each loss where its branch parts from it.
    fn switch(&mut self, shared: usize, branch: &[Record]) -> Result<(), Rejection> {
        let last_term = branch.iter().rposition(|record| record.term().is_some());
        let (head, tail) = branch.split_at(last_term.map_or(0, |at| at + 1));
        let mut alike: Vec<Arc<Chain>> = self.losses.iter().map(Loss::dropped).cloned().collect();
        alike.push(Arc::new(self.chain.clone()));
        let mut losses: Vec<Loss> = Vec::new();
        let mut chain = Chain::found(self.chain.records[0].clone())?;
        for record in self.chain.records[1..shared].iter().chain(head) {
            for dropped in alike.extract_if(.., |dropped| !dropped.has(record.hash())) {
                // Otherwise the new branch continues it.
                if dropped.records.len() > chain.records.len() {
                    losses.push(Loss::new(dropped, &chain));
                }
            }
            chain.push(record)?;
            for loss in &mut losses {
                loss.follow(&chain);
            }
        }
        self.chain = chain;
        self.losses = losses;
        self.on_term();
        self.extend(tail)
    }

    fn on_term(&mut self) {
        self.fork = None;
        let later_terms = self.later_terms.take();
        self.later_terms = later_terms.filter(|terms| beats(terms, &self.chain.records));
    }

    /// Takes in the [`Log::terms`] of a node that sends no other records.
    pub fn hear_of(&mut self, terms: &[Record]) {
        if self.is_beaten_by(terms) {
            self.later_terms = Some(terms.to_vec());
        }
    }

    /// Whether [`Log::hear_of`] would take them.
    pub(crate) fn is_beaten_by(&self, terms: &[Record]) -> bool {
        let own = self.terms();
        let best = self.later_terms.as_ref().unwrap_or(&own);
        let is_this_space = terms.first().map(Record::hash) == Some(self.roster().space());
        let mut seen = BTreeSet::new();
        let is_new_term = |record: &Record| {
            let sequencer = record.term().map(|term| term.draft().sequencer.node);
            sequencer == Some(record.signer()) && seen.insert(record.hash())
        };
        is_this_space && terms.iter().all(is_new_term) && beats(terms, best)
    }

    /// The sequencer of the latest term that this node has heard of.
    pub fn latest_sequencer(&self) -> &Server {
        &self.latest_draft().sequencer
    }

    pub fn latest_owner_key(&self) -> LinkKey {
        self.latest_draft().owner_key
    }

    fn latest_draft(&self) -> &TermDraft {
        self.latest_term().term().expect("it is a term").draft()
    }

    pub fn latest_term(&self) -> &Record {
        let last = match &self.later_terms {
            Some(terms) => terms.last(),
            None => self.chain.terms.last().map(|at| &self.chain.records[*at]),
        };
        last.expect("both lists have terms")
    }

    /// The time of the last change that an earlier sequencer has recorded.
    pub fn inherited_until(&self) -> Option<Timestamp> {
        let sequencer = self.roster().sequencer();
        let mut inherited = self
            .records()
            .iter()
            .rev()
            .skip_while(|record| record.signer() == sequencer);
        inherited.find_map(|record| match record.body() {
            Body::Change { time, .. } => Some(*time),
            _ => None,
        })
    }

    /// When the present sequencer has ended the writing of each of `devices`, at the earliest. It leaves out those that have had
    /// no write access since another node was the sequencer. It replays the chain.
    pub fn cut_times(
        &self,
        topic: TopicId,
        devices: &BTreeSet<NodeId>,
    ) -> BTreeMap<NodeId, Timestamp> {
        let records = self.records();
        let sequencer = self.roster().sequencer();
        // The time of the first own record that has cut each device, or `None` if another sequencer's did.
        let mut cuts: BTreeMap<NodeId, Option<Timestamp>> = BTreeMap::new();
        let mut time = Timestamp::default();
        let mut chain = Chain::found(records[0].clone()).expect("it was valid before");
        for record in &records[1..] {
            chain.push(record).expect("it was valid before");
            time = record.body().time().unwrap_or(time);
            for &device in devices {
                if chain.roster.cut(topic, device).is_none() {
                    cuts.remove(&device);
                } else if record.signer() == sequencer {
                    cuts.entry(device).or_insert(Some(time));
                } else {
                    cuts.insert(device, None);
                }
            }
        }
        let own = cuts.into_iter();
        own.filter_map(|(device, time)| Some((device, time?)))
            .collect()
    }

    /// Whether any term of the chain names this node.
    pub fn was_sequencer(&self, node: NodeId) -> bool {
        self.chain
            .terms
            .iter()
            .any(|at| self.chain.records[*at].signer() == node)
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
        self.chain.has(record)
    }

    /// Whether the chain has a record, and no exclusion after it.
    pub fn is_after_exclusions(&self, record: RecordHash) -> bool {
        let positions = &self.chain.positions;
        positions.get(&record) >= positions.get(&self.roster().last_exclusion())
    }

    /// The record that has carried out a request.
    pub fn record_of(&self, request: &Request) -> Option<&Record> {
        let position = self.chain.requests.get(&request.hash())?;
        Some(&self.chain.records[*position])
    }

    /// Both records of a fork. A peer has at most one of them, and learns of the fork from the other.
    pub fn rivals(&self) -> Option<[&Record; 2]> {
        let second = self.fork.as_ref()?;
        let parent = self.chain.positions.get(&second.prev()?)?;
        Some([self.chain.records.get(parent + 1)?, second])
    }

    /// The proof of a fork. Offer it to peers after the chain.
    pub const fn fork(&self) -> Option<&Record> {
        self.fork.as_ref()
    }

    pub fn halt(&self) -> Option<Halt> {
        if self.fork.is_some() {
            return Some(Halt::Forked);
        }
        if self.later_terms.is_some() {
            return Some(Halt::Superseded);
        }
        let is_settled = self.losses.iter().all(Loss::is_settled);
        (!is_settled).then_some(Halt::LostRemoval)
    }

    /// The records that this node has had, that a term has dropped, and that nothing has made good (`ROS-17`).
    pub fn lost_records(&self) -> Vec<&Record> {
        // A branch can be dropped twice.
        let mut seen = BTreeSet::new();
        let all = self.losses.iter().flat_map(Loss::records);
        all.filter(|record| !self.has_made_good(record) && seen.insert(record.hash()))
            .collect()
    }

    /// Those of them that are the reason for [`Halt::LostRemoval`].
    pub fn lost_removals(&self) -> Vec<&Record> {
        let mut records = self.lost_records();
        records.retain(|record| self.losses.iter().any(|loss| loss.is_unsettled(record)));
        records
    }

    /// The user has decided to go on without what was lost.
    pub fn accept_losses(&mut self) {
        self.losses.clear();
    }

    /// Whether anything of a topic may go to a node, by any path (`ROS-19`).
    pub fn may_receive(&self, topic: TopicId, node: NodeId) -> bool {
        let relies_on = |grant| self.relies_on(grant);

        self.fork.is_none()
            && !self.holds_back(topic)
            && self.roster().admits(topic, node, &relies_on)
    }

    fn relies_on(&self, grant: Grant) -> bool {
        let mut losses = self.losses.iter();
        losses.all(|loss| loss.relies_on(grant, self.roster()))
    }

    /// Whether this device may write now. After a lost removal, archives would pass its entry on to the wrong node.
    pub fn may_publish(&self, topic: TopicId, me: NodeId) -> bool {
        self.halt().is_none() && self.roster().write_access(topic, me) == WriteAccess::All
    }

    /// The records that may go to a recipient (`ROS-19`).
    pub fn records_for(&self, recipient: Recipient) -> &[Record] {
        let count = self.roster().records_for(recipient);
        let is_in_doubt = |loss: &Loss| !loss.is_settled() && loss.shared() < count;
        let relies_on = |grant| self.relies_on(grant);
        if self.losses.iter().any(is_in_doubt) && !self.roster().is_party(recipient, &relies_on) {
            return &[];
        }
        &self.chain.records[..count]
    }

    /// These may go to anybody who has the space's ticket, so that a device learns that a term has dropped its join
    /// (`ROS-19`).
    pub fn terms(&self) -> Vec<Record> {
        let terms = self.chain.terms.iter();
        terms.map(|at| self.chain.records[*at].clone()).collect()
    }
}

impl Chain {
    fn found(first: Record) -> Result<Self, Rejection> {
        let roster = Roster::found(&first).map_err(|refusal| invalid(&first, refusal))?;
        Ok(Self {
            positions: [(first.hash(), 0)].into(),
            records: vec![first],
            terms: vec![0],
            removed: vec![BTreeSet::new()],
            requests: BTreeMap::new(),
            roster,
        })
    }

    fn push(&mut self, record: &Record) -> Result<(), Rejection> {
        if !self.is_fresh(record) {
            return Err(invalid(record, Refusal::Stale));
        }
        let applied = self.roster.apply(record);
        let removed = applied.map_err(|refusal| invalid(record, refusal))?;
        let position = self.records.len();
        if let Some(request) = record.request() {
            self.requests.insert(request.hash(), position);
        }
        if record.term().is_some() {
            self.terms.push(position);
        }
        self.positions.insert(record.hash(), position);
        self.records.push(record.clone());
        self.removed.push(removed);
        Ok(())
    }

    /// No base guards a carried request. It must be new here, and must not be one that this term's sequencer has held back.
    fn is_fresh(&self, record: &Record) -> bool {
        let Body::Carried { request, .. } = record.body() else {
            return true;
        };
        !self.requests.contains_key(&request.hash())
            && self.positions.get(&request.base()) < self.terms.last()
    }

    fn has(&self, record: RecordHash) -> bool {
        self.positions.contains_key(&record)
    }
}

fn invalid(record: &Record, refusal: Refusal) -> Rejection {
    let hash = record.hash();
    Rejection::Invalid { hash, refusal }
}
