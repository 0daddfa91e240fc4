//! Recovery: this node has lost entries, or finds out that it has (`STO-212`).
//!
//! It takes a new store id, confirms nothing and does not write, since a write could fork its
//! chain. Recovery ends when another archive confirms the history, or a person decides. An archive
//! also ends it by reading its bucket, meeting its members and accounting for the other archives.

use osier_core::{Currency, Instant, NodeId, Role, StoreId, Timestamp};
use osier_policy::{Account, Heard, Outcome, Proof, Recovery, confirming_archive, no_provider_at};
use osier_session::MissingText;
use osier_status::{BehindCause, CommandError, TopicPhase};

use crate::{
    context::Context,
    input::CommandId,
    limit,
    output::Reply,
    schedule::TopicTimer,
    topic::{Topic, peers::peer::Peer},
};

impl Topic {
    pub(crate) fn is_recovering(&self) -> bool {
        self.ledger.recovery().is_some()
    }

    /// Entries may be lost, so every earlier comparison is void.
    pub(crate) fn on_loss(&mut self, cx: &mut Context<'_>) {
        self.completeness.has_everything = false;
        self.ledger.lose_entries(cx.random_u64(), cx.random_u64());
        self.renew_store(cx);
        self.on_new_run(cx);
    }

    /// Every archive is asked for the text again, as if it had never arrived (`CMP-209`).
    pub(crate) fn on_text_lost(&mut self, missing: MissingText, cx: &mut Context<'_>) {
        self.held.missing_text = missing;
        self.ledger.forget_text_asked();
        self.reset_buckets(cx);
        self.fall_behind(BehindCause::Gap, cx);
        self.facts_changed = true;
    }

    /// The old store may have held more than this one, which must not answer for it.
    pub(crate) fn renew_store(&mut self, cx: &mut Context<'_>) {
        self.ledger.renew(StoreId::from_bytes(cx.random_bytes()));
        self.completeness.complete_until = Timestamp::default();
        self.begin_recovery(cx);
    }

    pub(crate) fn begin_recovery(&mut self, cx: &mut Context<'_>) {
        // Any member may hold the only other copy of a lost entry. An untrusted node that is known
        // only from another peer's list does not count: it may not exist, and would hold up the
        // recovery.
        let is_member = |node: &NodeId| {
            let peer = &self.peers[node];
            let is_in_ticket = self.ticket.bootstrap().any(|(listed, _)| listed == *node);
            peer.is_reached() || peer.reached_saved > Timestamp::default() || is_in_ticket
        };
        let unmet: Vec<NodeId> = self.recent_peers().into_iter().filter(is_member).collect();
        // Earlier sessions were with the store as it was before the loss, so they prove nothing.
        for node in &unmet {
            self.peer_mut(*node, cx.now).reset_outcome();
        }
        // With nobody new to wait for, a report that is due must not be put off (`POL-17`).
        if unmet.iter().any(|node| self.admits(*node))
            || no_provider_at(self.completion.waiting_since) <= cx.now
        {
            self.completion.waiting_since = cx.now;
        }
        self.ledger.set_recovery(Recovery {
            unmet: unmet.into_iter().collect(),
            allows_writes: false,
        });
        self.update_buckets(cx);
        self.reset_buckets(cx);
        self.fall_behind(BehindCause::Gap, cx);
        self.facts_changed = true;
    }

    /// Handles a checkpoint that this node's key has signed.
    pub(crate) fn on_own_checkpoint(&mut self, heard: &Heard, cx: &mut Context<'_>) {
        let checkpoint = &heard.checkpoint;
        let is_this_store = checkpoint.store == self.ledger.store();
        // Peers echo the checkpoints of the current run. They show no loss, but one from before a
        // renewal can be the old store's last, which this node must list as having left.
        if checkpoint.run == self.ledger.run().run {
            if !is_this_store && self.answers_as_archive(cx.me) {
                self.ledger.learn_own(heard);
            }
            return;
        }
        // The runs that this disk remembers stayed at or below `earlier_sequence`. A greater number
        // comes from a run that the disk has no record of: one that was rolled back, ran from a
        // copy, or crashed before it could store its ledger.
        let is_unknown_run =
            !is_this_store || checkpoint.version.sequence > self.run.earlier_sequence;
        // A time far ahead only shows that the clock has been set back since.
        let is_recent = !checkpoint.time.is_far_ahead_of(cx.wall);
        // To a copy of a running node, the original looks like its own earlier run.
        let is_other_process = is_unknown_run || self.run.was_replaced;
        if is_other_process && checkpoint.time > self.run.started && is_recent {
            self.duplicate_seen = Some(cx.now);
        }
        if is_this_store {
            if self.ledger.holds(heard) {
                // Nothing was lost. Later checkpoints must still supersede this one.
                return self.ledger.skip_sequence(checkpoint.version.sequence);
            }
            // The copy may date from before the store was first complete, and no other archive can confirm it again.
            // The ledger accounts for the difference, as after any rollback (`CMP-222`).
            if checkpoint.currency != Currency::Partial
                && self.is_whole()
                && self.is_only_archive(cx.me)
            {
                self.completeness.has_everything = true;
            }
            self.renew_store(cx);
        } else if !self.completeness.has_everything && !self.is_recovering() {
            // It has joined again after losing its disk.
            self.begin_recovery(cx);
        }
        // The ledger then counts what the earlier store announced as missing until it is held.
        if self.answers_as_archive(cx.me) {
            self.ledger.learn_own(heard);
            if is_this_store {
                self.ledger.leave_own(checkpoint.store);
            }
        }
    }

    /// Takes a new store id if the present one has been replaced, even though nothing is lost. The two
    /// stores would otherwise list each other, and pass for clones of which one is always away.
    fn renew_replaced_store(&mut self, cx: &mut Context<'_>) {
        // Real clones would take turns for ever, also where a wrong clock hides them from each other.
        if self.has_duplicate(cx.now) || self.run.has_renewed_replaced_store {
            return;
        }
        if self.ledger.is_store_replaced() {
            self.run.has_renewed_replaced_store = true;
            self.renew_store(cx);
        }
    }

    /// Whether another process was seen with this node's key a short while ago.
    pub(crate) fn has_duplicate(&self, now: Instant) -> bool {
        self.duplicate_seen
            .is_some_and(|at| now.since(at) < limit::DUPLICATE_REPORTED_FOR)
    }

    /// Records that a member has sent all that it holds.
    pub(crate) fn mark_met(&mut self, member: NodeId) {
        if let Some(mut recovery) = self.ledger.recovery().cloned() {
            self.facts_changed |= recovery.unmet.remove(&member);
            self.ledger.set_recovery(recovery);
        }
    }

    /// The members that a recovering node has yet to sync with.
    pub(crate) fn unmet(&self) -> Vec<NodeId> {
        let recovery = self.ledger.recovery().into_iter();
        let unmet = recovery.flat_map(|recovery| &recovery.unmet);
        unmet
            .copied()
            .filter(|node| self.is_waited_for(*node))
            .collect()
    }

    /// A recovery waits for an absent member, unless that is an archive which was seen to leave, or
    /// a replay node. Most of those are visitors that may never come back (`CMP-222`).
    fn is_waited_for(&self, node: NodeId) -> bool {
        let is_answering = |peer: &Peer| {
            peer.is_reached() || peer.is_connected() && peer.reported_outcome().is_open()
        };
        if !self.is_barred() && !self.admits(node) {
            // No session with a device that a roster has removed can take place.
            false
        } else if self.peers.get(&node).is_some_and(|peer| is_answering(peer)) {
            true
        } else if self.is_archive(node) {
            self.account(node) != Account::Settled || self.ledger.since(node).is_none()
        } else {
            !self.ledger.is_replay_node(node)
        }
    }

    /// An archive stores which members are replay nodes, to know that after a rollback.
    pub(crate) fn remember_role(&mut self, member: NodeId, role: Role, me: NodeId) {
        let is_replay_node = role == Role::Replay;
        if self.acts_as_archive(me) && self.ledger.is_replay_node(member) != is_replay_node {
            // A backup that has the member must have its role too.
            self.ledger_file.hurry();
            let is_known = |node: &NodeId| self.peers.contains_key(node);
            self.ledger
                .set_replay_node(member, is_replay_node, is_known);
        }
    }

    /// The members to sync with before anybody gives history up: those that a recovery waits for
    /// and, on an archive that cannot complete, all others that it has heard of.
    pub(crate) fn members_to_meet(&self, me: NodeId) -> Vec<NodeId> {
        let mut members = self.unmet();
        if !self.acts_as_archive(me) || !self.is_stuck() {
            return members;
        }
        for node in self.recent_peers() {
            let peer = &self.peers[&node];
            let is_member = peer.reached > Timestamp::default()
                && !peer.has_left_topic()
                && !peer.serves_nobody();
            let is_met = peer
                .presented
                .as_ref()
                .is_some_and(|presented| presented.is_covered);
            // One that is in reach but never finishes must not hide the next step.
            let has_failed = peer.is_reached() && !peer.reported_outcome().is_open();
            if is_member
                && !is_met
                && !has_failed
                && self.is_waited_for(node)
                && !self.is_archive(node)
                && !members.contains(&node)
            {
                members.push(node);
            }
        }
        members
    }

    /// Begins or ends a recovery, and records that this store has been complete.
    pub(crate) fn update_recovery(&mut self, cx: &mut Context<'_>) {
        self.renew_replaced_store(cx);
        // An earlier store of this node has announced entries, or may have held some, that are not
        // known to be here.
        if !self.is_recovering() && self.account(cx.me) != Account::Settled {
            self.begin_recovery(cx);
        }
        // A store that has never been complete waits for the same evidence as a recovery: a session
        // with an archive that can confirm the history.
        let is_filling = !self.completeness.has_everything && self.is_whole();
        if !is_filling && !self.is_recovering() {
            return;
        }
        let confirming = confirming_archive(&self.facts(cx.me, cx.now));
        let proof = confirming.and_then(|archive| self.peers.get(&archive)?.proof());
        let has_whole_history = proof.is_some_and(|proof| proof.coverage().is_complete());
        if self.is_recovering() && (confirming.is_some() || self.has_recovered_alone(cx.me)) {
            self.ledger.end_recovery();
        }
        // The entries are durable by the time that a session yields evidence, so this note cannot
        // reach the disk before them (`STO-22`).
        if is_filling && has_whole_history {
            self.completeness.has_everything = true;
            self.completeness.complete_until = self.ledger.proven_until(cx.wall);
            self.update_buckets(cx);
            self.save_notes(cx);
        }
    }

    /// Whether this node has heard everybody who could have what it lost, although no other archive
    /// has confirmed its history.
    fn has_recovered_alone(&self, me: NodeId) -> bool {
        let others = self.peers_where(|node, _| self.is_archive(node));
        let can_decide = if self.acts_as_archive(me) {
            self.has_everything()
                && self.has_read_own_bucket(me)
                && others.iter().all(|node| self.has_nothing_to_return(*node))
        } else {
            // Without an archive, nobody could declare it complete.
            others.is_empty()
        };
        can_decide && self.account(me) != Account::Ahead && self.unmet().is_empty()
    }

    /// An archive that has drained has returned all it can, even if its own earlier store is not
    /// accounted for. Two archives that recover together would otherwise wait for each other.
    fn has_nothing_to_return(&self, archive: NodeId) -> bool {
        match self.account(archive) {
            Account::Settled => true,
            Account::Open => self.is_drained(archive),
            Account::Ahead => false,
        }
    }

    pub(crate) fn is_only_archive(&self, me: NodeId) -> bool {
        let others = self.peers_where(|node, _| self.is_archive(node));
        others.is_empty() && self.answers_as_archive(me)
    }

    /// The plan asks untrusted members only as a last resort, but a recovery needs them all.
    pub(crate) fn ask_members(&mut self, cx: &mut Context<'_>) {
        for node in self.members_to_meet(cx.me) {
            let is_left_to_plan = self.trusts(node) || self.is_serving(node);
            let peer = self.peer_mut(node, cx.now);
            // A member that does not know the topic has nothing to send, and a light node sends what
            // it has unasked.
            if peer.has_left_topic() || peer.serves_nobody() {
                self.mark_met(node);
            } else if !is_left_to_plan
                && peer.session.is_none()
                && !cx.schedule.is_set((cx.topic, TopicTimer::Retry(node)))
                && !matches!(peer.outcome, Outcome::Refused { retry_at: None, .. })
            {
                peer.reset_outcome();
                let at = cx.after_jittered(limit::BEHIND_SETTLE);
                self.retry_at(node, at, cx);
            }
        }
    }

    /// Whether writes must wait, because the store may lack this node's last entry.
    pub(crate) fn holds_writes(&self) -> bool {
        match self.ledger.recovery() {
            Some(recovery) => !recovery.allows_writes,
            None => self.own_bucket.is_in_doubt(),
        }
    }

    /// Lets held writes go on, or refuses them once waiting no longer helps.
    pub(crate) fn release_writes(&mut self, cx: &mut Context<'_>) {
        if !self.own.has_waiting() {
            return cx.cancel(TopicTimer::HeldWrites);
        }
        if !self.holds_writes() {
            cx.cancel(TopicTimer::HeldWrites);
            return self.write_own(cx);
        }
        // After a failure no provider is left to end the recovery soon, so the caller is told at
        // once. Otherwise a timer that is already running stays, so that new writes do not prolong
        // the wait of older ones.
        if self.is_recovering() && self.completion.phase() == TopicPhase::Failed {
            self.refuse_held_writes(cx);
        } else if !cx.schedule.is_set((cx.topic, TopicTimer::HeldWrites)) {
            cx.wake_at(TopicTimer::HeldWrites, cx.now.after(limit::WRITE_HELD_MAX));
        }
    }

    pub(crate) fn refuse_held_writes(&mut self, cx: &mut Context<'_>) {
        if !self.holds_writes() {
            return;
        }
        for command in self.own.refuse_waiting() {
            cx.reply(command, Err(CommandError::Recovering));
        }
    }

    /// Handles a person's decision to write before the recovery has ended.
    pub(crate) fn allow_writes(&mut self, command: CommandId, cx: &mut Context<'_>) {
        self.own_bucket.give_up();
        if let Some(mut recovery) = self.ledger.recovery().cloned() {
            recovery.allows_writes = true;
            self.ledger.set_recovery(recovery);
        }
        self.facts_changed = true;
        cx.reply(command, Ok(Reply::Done));
    }
}
