//! What a node that has lost entries waits for, and a person's decision to stop waiting (`STO-212`).

use std::collections::BTreeSet;

use osier_core::{EntryHash, NodeId, Point, RunRow, StoreId, Timestamp};
use serde::{Deserialize, Serialize};

use super::{
    Account, Change, Heard, Ledger, handshakes::Handshakes, hints::Hints, stores::Presence,
};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RecoveryState {
    recovery: Option<Recovery>,
    /// When a person last declared the history complete, and on which store.
    declared: Option<(Timestamp, StoreId)>,
    /// The members that keep only recent history. The caller limits their number.
    replay_nodes: BTreeSet<NodeId>,
}

/// This node has lost entries, perhaps its own, and has yet to get back what is left of them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// The members that it has not synced with since.
    pub unmet: BTreeSet<NodeId>,
    /// Whether a person has accepted that a write may fork its chain.
    pub allows_writes: bool,
}

/// What was announced and not held at some moment.
#[derive(Debug)]
pub struct Owed {
    points: Vec<Point>,
    overflowed: BTreeSet<NodeId>,
    hints: Hints,
    handshakes: Handshakes,
}

impl Ledger {
    pub const fn recovery(&self) -> Option<&Recovery> {
        self.recovery.recovery.as_ref()
    }

    pub fn set_recovery(&mut self, recovery: Recovery) {
        if self.recovery() != Some(&recovery) {
            self.recovery.recovery = Some(recovery);
            self.note(Change::Standing);
        }
    }

    /// Ends the recovery. Nothing more is expected of this node's earlier stores.
    pub fn end_recovery(&mut self) {
        let me = self.own.node();
        self.recovery.recovery = None;
        self.stores.set_presence(&Presence::Left, |store| {
            store.newest.node == me && !store.has_ended()
        });
        self.note(Change::Standing);
    }

    /// Records that this node has stopped using a store id. It has seen that store go away, like
    /// any archive that meets it under both ids (`POL-205`).
    pub fn leave_own(&mut self, id: StoreId) {
        let key = (self.own.node(), id);
        self.stores.set_presence(&Presence::Left, |store| {
            store.newest.key() == key && !store.has_ended()
        });
        self.note(Change::Standing);
    }

    /// For a restored store. The one that it replaces may have gone unseen, and be known to nobody. Others would then
    /// take the departures of still earlier stores for the whole account of this node (`POL-205`).
    pub fn forget_own_departures(&mut self) {
        let me = self.own.node();
        self.stores.set_presence(&Presence::Unknown, |store| {
            store.newest.node == me && store.presence == Presence::Left
        });
        self.note(Change::Standing);
    }

    /// Whether another store of this node lists the present one, and so has replaced it. The present
    /// one is then a copy that was put back.
    pub fn is_store_replaced(&self) -> bool {
        self.successors().next().is_some()
    }

    /// Records that the stores which had replaced the present one went away when it was put back.
    pub fn leave_successors(&mut self) {
        let successors: Vec<StoreId> = self.successors().collect();
        for id in successors {
            self.leave_own(id);
        }
    }

    fn successors(&self) -> impl Iterator<Item = StoreId> {
        let present = (self.own.node(), self.store());
        self.stores
            .of(self.own.node())
            .filter(move |store| store.newest.key() != present && store.lists(present))
            .map(|store| store.newest.checkpoint.store)
    }

    /// What a declaration would give up now.
    pub fn owed(&self) -> Owed {
        let mut points = Vec::new();
        for statement in self.uncovered() {
            points.push(statement.point);
            points.extend(&statement.log);
        }
        Owed {
            points,
            overflowed: self.announcements.overflowed().clone(),
            hints: self.hints.clone(),
            handshakes: self.handshakes.clone(),
        }
    }

    /// Gives up all that is owed, and whatever the stores that are out of reach may hold.
    pub fn declare_lost(&mut self, now: Timestamp) {
        self.give_up(&self.owed(), now);
    }

    /// Carries out a declaration that was made at `time`. What other nodes have announced since stays owed, because the person
    /// knew nothing of it.
    pub fn give_up(&mut self, owed: &Owed, time: Timestamp) {
        self.recovery.recovery = None;
        self.recovery.declared = Some((time, self.store()));
        let mut ahead = self.announcements.overflowed().clone();
        let nodes = self.stores.newest().map(|newest| newest.node);
        ahead.extend(nodes.filter(|node| self.is_hinted(*node)));
        self.stores.set_presence(&Presence::Lost, |store| {
            let has_more =
                ahead.contains(&store.newest.node) || !store.newest.is_held(&self.vector);
            store.account(&self.vector) != Account::Settled || has_more && store.has_ended()
        });
        self.hints.remove_all_of(&owed.hints);
        self.handshakes.remove_all_of(&owed.handshakes);
        for node in &owed.overflowed {
            self.announcements.forgive_overflow(*node);
        }
        let mut own = self.uncovered();
        own.retain(|statement| self.is_own(statement.node));
        let own = own.iter().map(|statement| statement.point);
        let lost = own.chain(owed.points.iter().copied());
        self.merge(lost.map(RunRow::giving_up));
        self.conclude();
        self.note(Change::Standing);
    }

    /// Whether a person has made such a declaration since this store took its id, and so since its last loss.
    pub fn is_store_declared(&self) -> bool {
        self.recovery
            .declared
            .is_some_and(|(_, store)| store == self.store())
    }

    /// Like [`Self::learn`], for an earlier store of this node. A declaration has given up the
    /// stores that were replaced by then, including those that this node did not know of.
    pub fn learn_own(&mut self, heard: &Heard) {
        let statement = self.add(heard);
        let is_given_up = self.recovery.declared.is_some_and(|(time, store)| {
            heard.checkpoint.store != store && heard.checkpoint.time <= time
        });
        if is_given_up && let Some(statement) = statement {
            let is_owed = !statement.is_settled(&self.vector);
            if is_owed {
                self.merge([RunRow::giving_up(statement.point)]);
                self.note(Change::Standing);
            }
            self.stores.set_presence(&Presence::Lost, |store| {
                store.newest.key() == heard.key() && (is_owed || !store.has_ended())
            });
        }
        self.conclude();
    }

    /// The checkpoints of this node that are neither held nor given up.
    pub fn own_owed(&self) -> Vec<Heard> {
        let owed = self.announcements.owed_by(self.own.node(), &self.vector);
        owed.map(|owed| owed.statement.heard.clone()).collect()
    }

    /// The tips of the checkpoints that this node has signed, and whose entries it may have lost since. Each has its
    /// checkpoint's time.
    pub fn own_lost_tips(&self) -> Vec<(EntryHash, Timestamp)> {
        let mut tips = Vec::new();
        for statement in self.uncovered() {
            if statement.node == self.own.node() {
                let signed = &statement.checkpoint;
                tips.extend(signed.tips.hashes.iter().map(|tip| (*tip, signed.time)));
            }
        }
        tips
    }

    pub fn is_replay_node(&self, member: NodeId) -> bool {
        self.recovery.replay_nodes.contains(&member)
    }

    /// Remembers a member's role, and forgets those of the members that `is_known` rejects.
    pub fn set_replay_node(
        &mut self,
        member: NodeId,
        is_replay_node: bool,
        is_known: impl Fn(&NodeId) -> bool,
    ) {
        let replay_nodes = &mut self.recovery.replay_nodes;
        replay_nodes.retain(|node| *node != member && is_known(node));
        if is_replay_node {
            replay_nodes.insert(member);
        }
        self.note(Change::Progress);
    }
}

impl RecoveryState {
    pub(super) const fn new(
        recovery: Option<Recovery>,
        declared: Option<(Timestamp, StoreId)>,
    ) -> Self {
        Self {
            recovery,
            declared,
            replay_nodes: BTreeSet::new(),
        }
    }

    /// Returns whether the declaration was dated in the future.
    pub(super) fn forget_future(&mut self, now: Timestamp) -> bool {
        match &mut self.declared {
            Some((time, _)) if time.is_far_ahead_of(now) => {
                *time = now;
                true
            }
            _ => false,
        }
    }
}
