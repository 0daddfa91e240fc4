//! Recovery: this node has lost entries, or finds out that it has (`STO-212`).
//!
//! It takes a new store id, confirms nothing and does not write, since a write could fork its
//! chain. Recovery ends when another archive confirms the history, or a person decides. An archive
//! also ends it by reading its bucket, meeting its members and accounting for the other archives.

use osier_core::{Currency, NodeId, Timestamp};
use osier_policy::{Account, Heard, Outcome, Proof, confirming_archive, no_provider_at};
use osier_session::MissingText;

use crate::{
    context::Context,
    topic::{
        base::Base,
        completion::Completion,
        history::{Loss, replaced},
        peers::evidence::Invalidation,
    },
};

impl Completion {
    /// Acts on what a restore or a check has left in the topic's notes.
    pub(crate) fn account_for_stored_loss(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        let loss = self.history.take_loss();
        let stores = self.history.take_replaced();
        let mut earlier = Vec::new();
        if base.answers_as_archive() {
            if stores.is_empty() && matches!(loss, Some(Loss::Entries)) {
                earlier.extend(self.history.checkpoint_of_backup(base, cx));
            }
            for store in stores {
                earlier.extend(replaced::checkpoints(store, cx));
            }
        }

        match loss {
            Some(Loss::Entries) => self.on_loss(base, cx),
            Some(Loss::Everything) => self.begin_recovery(base, cx),
            None => {}
        }
        for heard in earlier {
            self.on_own_checkpoint(base, &heard, cx);
            self.history.on_ledger_news(base);
        }
    }

    /// Entries may be lost, so every earlier comparison is void.
    pub(crate) fn on_loss(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        self.history.lose_entries(cx);
        self.renew_store(base, cx);
        self.history.on_new_run(base, cx);
    }

    /// Every archive is asked for the text again, as if it had never arrived (`CMP-209`).
    pub(crate) fn on_text_lost(
        &mut self,
        base: &mut Base,
        missing: MissingText,
        cx: &mut Context<'_>,
    ) {
        base.commits.note_missing_text(missing);
        self.history.forget_text_asked();
        self.fetch_again(base, cx);
    }

    pub(super) fn renew_store(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        self.history.take_new_store_id(cx);
        self.begin_recovery(base, cx);
    }

    pub(crate) fn begin_recovery(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        // Any member may hold the only other copy of a lost entry. An untrusted node that is known
        // only from another peer's list does not count: it may not exist, and would hold up the
        // recovery.
        let is_member =
            |node: &NodeId| base.peers[node].is_reached() || base.is_stored_member(*node);
        let unmet: Vec<NodeId> = base
            .peers
            .recent(&base.authority)
            .into_iter()
            .filter(is_member)
            .collect();
        // Earlier sessions were with the store as it was before the loss, so they prove nothing.
        for node in &unmet {
            let peer = base.peer_mut(*node, cx.now);
            // One that is about to be asked keeps its turn, or a series of recoveries would put it off forever.
            if *peer.reported_outcome() != Outcome::Unasked {
                peer.invalidate(Invalidation::Obsolete);
            }
        }
        // With nobody new to wait for, a report that is due must not be put off (`POL-17`).
        let is_new = |node: &NodeId| {
            let peer = &base.peers[node];
            let is_under_way = peer.session().is_some() || base.is_serving_untrusted(*node);
            // One that was lost is dialled again only after a backoff, which can outlast the wait.
            let is_asked_now = peer.is_connected() && peer.retry_at().is_none();
            base.authority.admits(*node) && !is_under_way && is_asked_now
        };
        if unmet.iter().any(is_new) || no_provider_at(self.waiting_since) <= cx.now {
            self.waiting_since = cx.now;
        }
        self.history.begin_recovery(unmet);
        self.buckets.update(base, &self.history, cx);
        self.fetch_again(base, cx);
    }

    /// Handles a checkpoint that this node's key has signed.
    pub(super) fn on_own_checkpoint(
        &mut self,
        base: &mut Base,
        heard: &Heard,
        cx: &mut Context<'_>,
    ) {
        let checkpoint = &heard.checkpoint;
        let is_this_store = checkpoint.store == self.history.ledger().store();
        // Peers echo the checkpoints of the current run. They show no loss, but one from before a
        // renewal can be the old store's last, which this node must list as having left.
        if checkpoint.run == self.history.ledger().run().run {
            if !is_this_store && base.answers_as_archive() {
                self.history.learn_own(heard, false);
            }
            return;
        }
        self.history.watch_for_duplicate(checkpoint, cx);
        if is_this_store {
            // The copy may date from before the store was first complete, and no other archive can confirm it again.
            let was_complete = checkpoint.currency != Currency::Partial
                && base.commits.is_whole()
                && base.is_only_archive();
            // Without new entries since the copy, only this shows the rollback.
            let has_forgotten_that = was_complete
                && !self.history.completeness().has_everything
                && self.history.is_of_unknown_run(checkpoint);
            if self.history.ledger().holds(heard) && !has_forgotten_that {
                // Nothing was lost.
                return self.history.supersede(checkpoint);
            }
            // The ledger accounts for the difference, as after any rollback (`CMP-222`).
            if was_complete {
                self.history.set_has_everything(true);
            }
            self.renew_store(base, cx);
        } else if !self.history.completeness().has_everything && !self.history.is_recovering() {
            // It has joined again after losing its disk.
            self.begin_recovery(base, cx);
        }
        // The ledger then counts what the earlier store announced as missing until it is held.
        if base.answers_as_archive() {
            self.history.learn_own(heard, is_this_store);
            self.history.recall_declaration(base, cx);
        }
    }

    /// Takes a new store id if the present one has been replaced, even though nothing is lost. The two
    /// stores would otherwise list each other, and pass for clones of which one is always away.
    fn renew_replaced_store(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        if self.history.take_renewal(cx.now) {
            self.renew_store(base, cx);
        }
    }

    /// The members to sync with before anybody gives history up: those that a recovery waits for
    /// and, on an archive that cannot complete, all others that it has heard of.
    pub(crate) fn members_to_meet(&self, base: &Base) -> Vec<NodeId> {
        let mut members = self.history.unmet(base);
        if !base.acts_as_archive() || !self.is_stuck(base) {
            return members;
        }
        for node in base.peers.recent(&base.authority) {
            let peer = &base.peers[&node];
            let is_member = peer.reached() > Timestamp::default()
                && !peer.has_left_topic()
                && !peer.serves_nobody();
            // Since an earlier meeting, it may have taken entries that an archive has then lost.
            let is_recent =
                peer.is_reached() || Some(peer.comparison.exchanged()) >= self.archive_renewed;
            let is_met = is_recent
                && peer
                    .presented()
                    .is_some_and(|presented| presented.is_covered);
            // One that is in reach but never finishes must not hide the next step.
            let has_failed = peer.is_reached() && !peer.reported_outcome().is_open();
            if is_member
                && !is_met
                && !has_failed
                && self.history.is_waited_for(base, node)
                && !base.authority.is_archive(node)
                && !members.contains(&node)
            {
                members.push(node);
            }
        }
        members
    }

    /// Begins or ends a recovery, and records that this store has been complete.
    pub(crate) fn update_recovery(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        self.renew_replaced_store(base, cx);
        // An earlier store of this node has announced entries, or may have held some, that are not
        // known to be here.
        if !self.history.is_recovering() && self.history.account(base, cx.me) != Account::Settled {
            self.begin_recovery(base, cx);
        }
        // A store that has never been complete waits for the same evidence as a recovery: a session
        // with an archive that can confirm the history.
        let is_filling = !self.history.completeness().has_everything && base.commits.is_whole();
        if !is_filling && !self.history.is_recovering() {
            return;
        }
        let confirming = confirming_archive(base.rule(), &self.facts(base, cx.now));
        let proof = confirming.and_then(|archive| base.peers.get(&archive)?.proof());
        let has_whole_history = proof.is_some_and(|proof| proof.coverage().is_complete());
        if self.history.is_recovering() && (confirming.is_some() || self.has_recovered_alone(base))
        {
            self.history.end_recovery();
        }
        // The entries are durable by the time that a session yields evidence, so this note cannot
        // reach the disk before them (`STO-22`).
        if is_filling && has_whole_history {
            self.history.set_has_everything(true);
            self.history.note_complete(cx.wall);
            self.buckets.update(base, &self.history, cx);
            self.history.save_notes(base, cx);
        }
    }

    /// Whether this node has heard everybody who could have what it lost, although no other archive
    /// has confirmed its history.
    fn has_recovered_alone(&self, base: &Base) -> bool {
        let others = base
            .peers
            .matching(|node, _| base.authority.is_archive(node));
        let can_decide = if base.acts_as_archive() {
            self.history.has_everything(base)
                && self.buckets.has_read_own_bucket(base)
                && others
                    .iter()
                    .all(|node| self.history.has_nothing_to_return(base, *node))
        } else {
            // Without an archive, nobody could declare it complete.
            others.is_empty()
        };
        can_decide
            && self.history.account(base, base.me) != Account::Ahead
            && self.history.unmet(base).is_empty()
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;
    use osier_session::Lsn;

    use crate::{
        fixture::{Fixture, MEMBER, OWNER, at, node},
        input::SessionKey,
        topic::peers::session::SessionStart,
    };

    #[test]
    fn an_archive_that_has_lost_entries_neither_vouches_nor_writes() {
        let mut fixture = Fixture::new(OWNER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        let store = completion.history.ledger().store();
        assert!(completion.history.vouches_for_itself(&base));
        completion.on_loss(&mut base, &mut fixture.cx());
        let history = &completion.history;
        assert!(!history.vouches_for_itself(&base) && history.holds_writes());
        assert_ne!(history.ledger().store(), store);
    }

    /// `POL-17`.
    #[test]
    fn a_recovery_prolongs_the_wait_only_for_a_member_that_is_not_being_asked() {
        for (is_asked, since) in [(false, at(4)), (true, at(1))] {
            let mut fixture = Fixture::new(OWNER, Writing::Open);
            fixture.setup.ticket = fixture.setup.ticket.with_address(node(MEMBER), "sim:1");
            let (mut base, mut completion) = fixture.parts();
            if is_asked {
                let start = SessionStart {
                    key: SessionKey(1),
                    verifies: false,
                    with_token: false,
                    text_after: Lsn::START,
                    own: None,
                    state: base.commits.held().summary.state,
                    replay: None,
                };
                base.peer_mut(node(MEMBER), at(1))
                    .begin_session(start, at(1), fixture.now.wall);
            }
            fixture.now.at = at(4);
            completion.begin_recovery(&mut base, &mut fixture.cx());
            assert_eq!(completion.waiting_since(), since);
        }
    }
}
