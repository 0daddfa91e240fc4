//! Whom a recovery waits for, and the signs that this store was copied or replaced (`STO-212`).

use osier_core::{Checkpoint, Instant, NodeId, Role, StoreId, Timestamp};
use osier_policy::{Account, Heard, Recovery};

use crate::{
    context::Context,
    input::CommandId,
    output::Reply,
    topic::{base::Base, history::History, peers::peer::Peer},
};

impl History {
    /// The log may lack entries, so nothing that the ledger has covered is known to be here.
    pub(crate) fn lose_entries(&mut self, cx: &mut Context<'_>) {
        self.completeness.has_everything = false;
        self.ledger.lose_entries(cx.random_u64(), cx.random_u64());
    }

    pub(crate) fn begin_recovery(&mut self, unmet: Vec<NodeId>) {
        self.ledger.set_recovery(Recovery {
            unmet: unmet.into_iter().collect(),
            allows_writes: false,
        });
    }

    pub(crate) fn end_recovery(&mut self) {
        self.ledger.end_recovery();
    }

    /// Whether this node recovers, and no archive saw one of its earlier stores go (`POL-205`).
    pub(crate) fn has_unseen_run(&self, base: &Base) -> bool {
        self.is_recovering() && self.ledger.has_open_store(base.me)
    }

    /// Takes in a checkpoint of an earlier store of this node. One that was rolled back is known to have left.
    pub(crate) fn learn_own(&mut self, heard: &Heard, was_rolled_back: bool) {
        self.ledger.learn_own(heard);
        if was_rolled_back {
            self.ledger.leave_own(heard.checkpoint.store);
        }
    }

    /// Records that a member has sent all that it holds.
    pub(crate) fn mark_met(&mut self, base: &mut Base, member: NodeId) {
        if let Some(mut recovery) = self.ledger.recovery().cloned() {
            if recovery.unmet.remove(&member) {
                base.facts_changed.set();
            }
            self.ledger.set_recovery(recovery);
        }
    }

    /// The members that a recovering node has yet to sync with.
    pub(crate) fn unmet(&self, base: &Base) -> Vec<NodeId> {
        let recovery = self.ledger.recovery().into_iter();
        let unmet = recovery.flat_map(|recovery| &recovery.unmet);
        unmet
            .copied()
            .filter(|node| self.is_waited_for(base, *node))
            .collect()
    }

    /// A recovery waits for an absent member, unless that is an archive which was seen to leave, or
    /// a replay node. Most of those are visitors that may never come back (`CMP-222`).
    pub(crate) fn is_waited_for(&self, base: &Base, node: NodeId) -> bool {
        let is_answering = |peer: &Peer| {
            peer.is_reached() || peer.is_connected() && peer.reported_outcome().is_open()
        };
        if !base.authority.is_barred() && !base.authority.admits(node) {
            // No session with a device that a roster has removed can take place.
            false
        } else if base.peers.get(&node).is_some_and(is_answering) {
            true
        } else if base.authority.is_archive(node) {
            self.account(base, node) != Account::Settled || self.ledger.since(node).is_none()
        } else {
            !self.ledger.is_replay_node(node)
        }
    }

    /// An archive stores which members are replay nodes, to know that after a rollback.
    pub(crate) fn remember_role(
        &mut self,
        base: &mut Base,
        member: NodeId,
        role: Role,
        cx: &mut Context<'_>,
    ) {
        let is_replay_node = role == Role::Replay;
        if !base.acts_as_archive() || self.ledger.is_replay_node(member) == is_replay_node {
            return;
        }
        let is_known = |node: &NodeId| base.peers.contains(node);
        self.ledger
            .set_replay_node(member, is_replay_node, is_known);
        // A backup that has the member must have its role too.
        if base.is_stored_member(member) {
            self.save_ledger(base, cx);
        } else {
            self.ledger_file.hurry();
        }
    }

    /// An archive that has drained has returned all it can, even if its own earlier store is not
    /// accounted for. Two archives that recover together would otherwise wait for each other.
    pub(crate) fn has_nothing_to_return(&self, base: &Base, archive: NodeId) -> bool {
        match self.account(base, archive) {
            Account::Settled => true,
            Account::Open => base.peers.is_drained(archive),
            Account::Ahead => false,
        }
    }

    /// Handles a person's decision to write before the recovery has ended.
    pub(crate) fn allow_writes(
        &mut self,
        base: &mut Base,
        command: CommandId,
        cx: &mut Context<'_>,
    ) {
        self.own_bucket.give_up();
        if let Some(mut recovery) = self.ledger.recovery().cloned() {
            recovery.allows_writes = true;
            self.ledger.set_recovery(recovery);
        }
        base.facts_changed.set();
        cx.reply(command, Ok(Reply::Done));
    }

    /// The old store may have held more than this one, which must not answer for it.
    pub(crate) fn take_new_store_id(&mut self, cx: &mut Context<'_>) {
        self.ledger.renew(StoreId::from_bytes(cx.random_bytes()));
        self.completeness.complete_until = Timestamp::default();
    }

    /// A peer has given this node's connection to another process with the same key.
    pub(crate) const fn note_replacement(&mut self) {
        self.run.was_replaced = true;
    }

    /// Whether an own checkpoint comes from a run that the disk has no record of: one that was rolled back, ran from a
    /// copy, or crashed before it could store its ledger.
    pub(crate) fn is_of_unknown_run(&self, checkpoint: &Checkpoint) -> bool {
        // The runs that this disk remembers stayed at or below `earlier_sequence`.
        checkpoint.store != self.ledger.store()
            || checkpoint.version.sequence > self.run.earlier_sequence
    }

    /// Looks whether an own checkpoint of another run comes from a process that is running now.
    pub(crate) fn watch_for_duplicate(&mut self, checkpoint: &Checkpoint, cx: &Context<'_>) {
        // A time far ahead only shows that the clock has been set back since.
        let is_recent = !checkpoint.time.is_far_ahead_of(cx.wall);
        // To a copy of a running node, the original looks like its own earlier run.
        let is_other_process = self.is_of_unknown_run(checkpoint) || self.run.was_replaced;
        if is_other_process && checkpoint.time > self.run.started && is_recent {
            self.duplicate_seen = Some(cx.now);
        }
    }

    /// Whether to renew a store that another has replaced. A process does so once: real clones would take turns for ever,
    /// also where a wrong clock hides them from each other.
    pub(crate) fn take_renewal(&mut self, now: Instant) -> bool {
        let renews = !self.has_duplicate(now)
            && !self.run.has_renewed_replaced_store
            && self.ledger.is_store_replaced();
        self.run.has_renewed_replaced_store |= renews;
        // A copy that has been complete stops waiting for those stores once it has recovered alone.
        // Any other needs the word of an archive that waits for them too (`POL-205`).
        if renews && !self.completeness.has_everything {
            self.ledger.leave_successors();
        }
        renews
    }
}
