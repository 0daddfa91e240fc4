//! What a node has lost with a branch that a term has dropped (`ROS-17`, `ROS-18`).
//!
//! A removed device is free on the new branch. It can add devices, invite guests, use dropped keys again and even
//! remove itself, so no record there shows that its removal was repeated. The node therefore relies on nothing that
//! was granted after the branches parted, until nothing of that is left or the owner has accepted the loss.
//!
//! A loss depends only on the two branches. It is worked out anew whenever the node changes its branch.

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{EntryHash, NodeId, RecordHash, TopicId, WriteAccess};

use super::{Chain, precedence::beats};
use crate::{
    change::{Change, Erased},
    grant::Grant,
    record::{Body, Record},
    roster::Roster,
};

#[derive(Debug, Clone)]
pub(super) struct Loss {
    dropped: Arc<Chain>,
    /// How many records the branches have in common.
    shared: usize,
    /// The dropped records that have removed something, and are not settled.
    removals: BTreeSet<RecordHash>,
    /// The devices that they have removed, and that could retract what others wrote (`CLO-17`).
    suspects: Vec<NodeId>,
    /// What the new branch has retracted for devices that are no admin's on the dropped one.
    retractions: BTreeSet<(TopicId, EntryHash)>,
    /// Likewise, what it has erased.
    erasures: BTreeSet<Erased>,
    /// What was granted where the branches parted, and has been removed on neither.
    reliable: BTreeSet<Grant>,
    /// Whether the new branch has reached the term that makes it win. Its earlier states may be older than
    /// what was dropped, and so settle nothing.
    has_won: bool,
}

impl Loss {
    /// `trunk` has the records that both branches have.
    pub(super) fn new(dropped: Arc<Chain>, trunk: &Chain) -> Self {
        let shared = trunk.records.len();
        let granted: BTreeSet<Grant> = trunk.roster.grants().into_iter().collect();
        let mut reliable = granted.clone();
        let mut removals = BTreeSet::new();
        let mut suspects = Vec::new();
        let mut has_removed_a_newcomer = false;
        for (record, removed) in dropped.records.iter().zip(&dropped.removed).skip(shared) {
            for grant in removed {
                removals.insert(record.hash());
                if let Grant::Device(node) = grant
                    && dropped.roster.has_sibling(*node)
                {
                    suspects.push(*node);
                }
                reliable.remove(grant);
                has_removed_a_newcomer |=
                    matches!(grant, Grant::Device(_)) && !granted.contains(grant);
            }
        }
        for (key, link) in trunk.roster.links() {
            // No removal has had to close a link that was used up. And an invite admits a device whose removal
            // the new branch lacks.
            let was_closed = !dropped.roster.links().contains_key(key);
            if was_closed || (has_removed_a_newcomer && link.is_invite()) {
                reliable.remove(&Grant::Link(*key));
            }
        }
        Self {
            dropped,
            shared,
            removals,
            suspects,
            retractions: BTreeSet::new(),
            erasures: BTreeSet::new(),
            reliable,
            has_won: false,
        }
    }

    /// Takes in the chain's last record.
    pub(super) fn follow(&mut self, chain: &Chain) {
        if self.is_settled() {
            return;
        }
        let last = chain.records.len() - 1;
        for grant in &chain.removed[last] {
            self.reliable.remove(grant);
        }
        let dropped = &self.dropped.roster;
        if let Body::Change { request, .. } = chain.records[last].body()
            && !dropped
                .live_member_of(request.signer())
                .is_some_and(|member| dropped.is_admin(member))
        {
            match *request.change() {
                Change::Retract { topic, message } => _ = self.retractions.insert((topic, message)),
                Change::Erase(erased) => _ = self.erasures.insert(erased),
                _ => {}
            }
        }
        if !self.has_won && chain.records[last].term().is_some() {
            self.has_won = beats(&chain.records, &self.dropped.records);
        }
        let roster = &chain.roster;
        self.removals.retain(|record| !roster.has_settled(*record));
        if self.has_won && self.is_harmless(roster) {
            self.removals.clear();
        }
    }

    fn is_harmless(&self, roster: &Roster) -> bool {
        if roster
            .topics()
            .keys()
            .any(|topic| self.holds_back(*topic, roster))
        {
            return false;
        }
        let mut unreliable = roster.grants();
        unreliable.retain(|grant| !self.relies_on(*grant, roster));
        // An archive lets nobody in, so a dropped move casts no doubt on anything else.
        let mut removed = self.dropped.removed[self.shared..].iter().flatten();
        unreliable.is_empty()
            || removed
                .all(|grant| matches!(grant, Grant::Archive(_)) && !unreliable.contains(grant))
    }

    /// The owner key has chosen the sequencer, and both must be able to end the halt.
    pub(super) fn relies_on(&self, grant: Grant, roster: &Roster) -> bool {
        self.is_settled()
            || self.reliable.contains(&grant)
            || grant == Grant::Archive(roster.sequencer())
            || grant == Grant::Link(roster.owner_key())
    }

    /// Whether a topic may have retractions that count only because a removal was lost.
    pub(super) fn holds_back(&self, topic: TopicId, roster: &Roster) -> bool {
        let has_cut = |device: &NodeId| self.held_access(topic, *device, roster).is_some();
        !self.is_settled()
            && roster.is_upgraded()
            && (self.retractions.iter().any(|(of, _)| *of == topic)
                || !self.erasures.is_empty()
                || self.suspects.iter().any(has_cut))
    }

    pub(super) fn holds_back_erasure(&self, erased: Erased) -> bool {
        !self.is_settled() && self.erasures.contains(&erased)
    }

    pub(super) fn holds_back_retraction(&self, topic: TopicId, message: EntryHash) -> bool {
        !self.is_settled() && self.retractions.contains(&(topic, message))
    }

    /// The dropped cut of a device, if the present branch has not made the same. Only an upgraded one will answer it. A
    /// device that a thief may have erased keeps its present cut.
    pub(super) fn held_access(
        &self,
        topic: TopicId,
        device: NodeId,
        roster: &Roster,
    ) -> Option<WriteAccess> {
        let dropped = &self.dropped.roster;
        if self.is_settled() || !roster.is_upgraded() {
            return None;
        }
        let mut held = None;
        if self.suspects.contains(&device) && dropped.topics().contains_key(&topic) {
            held =
                Some(dropped.write_access(topic, device)).filter(|held| *held != WriteAccess::All);
        }
        if roster
            .member_of(device)
            .is_some_and(|member| self.erasures.contains(&Erased::Member(member)))
        {
            held = held.or_else(|| roster.cut(topic, device).map(WriteAccess::UpTo));
        }
        held.filter(|held| *held != roster.write_access(topic, device))
    }

    pub(super) fn is_settled(&self) -> bool {
        self.removals.is_empty()
    }

    pub(super) fn is_unsettled(&self, record: &Record) -> bool {
        self.removals.contains(&record.hash())
    }

    pub(super) fn records(&self) -> &[Record] {
        &self.dropped.records[self.shared..]
    }

    pub(super) const fn dropped(&self) -> &Arc<Chain> {
        &self.dropped
    }

    pub(super) const fn shared(&self) -> usize {
        self.shared
    }
}
