//! What this node says of its own history, and a person's declaration (`CMP-3`, `POL-5`).

use std::collections::BTreeMap;

use osier_core::{
    Away, Completeness, CompletenessRecord, Currency, Instant, KnownPeer, NodeId, Note, Role,
    SetSum, StateHash, Timestamp, limit::AWAY_LISTED_MAX,
};
use osier_policy::{Facts, Heard, ProviderWait, stated_declaration};
use osier_session::Summary;
use osier_status::{BehindCause, CommandError};

use crate::{
    context::Context,
    input::CommandId,
    limit::COMPLETE_SAVE_EVERY_MS,
    proof::Drained,
    topic::{
        Topic,
        ingest::Origin,
        peers::{claim::Claim, peer::Peer},
    },
};

/// A person's decision about lost entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Declaration {
    /// What this node holds is all there is.
    Complete,
    /// Its own bucket and its members have all that is left.
    Restored,
    /// The members need no longer be told of an earlier declaration.
    Dismissed,
}

impl Topic {
    /// Whether this store has been complete once, and can still read all of it.
    pub(crate) fn has_everything(&self) -> bool {
        self.lists_everything() && !self.is_unreadable
    }

    /// Whether this store has been complete once, and has dropped nothing since.
    pub(crate) fn lists_everything(&self) -> bool {
        self.completeness.has_everything && self.is_whole()
    }

    /// Only an archive may be complete without a provider.
    pub(crate) fn vouches_for_itself(&self, me: NodeId) -> bool {
        self.acts_as_archive(me) && self.has_everything() && !self.has_lost_entries()
    }

    /// Whether what this node holds proves the topic complete. A closed space may go on without one of its archives.
    pub(super) fn is_own_evidence(&self, me: NodeId) -> bool {
        self.vouches_for_itself(me) && !self.is_cut_off() && !self.doubts_cut(me)
    }

    /// A trusted archive stays one when it moves its old entries to its own bucket (`TIE-1`).
    pub(crate) fn acts_as_archive(&self, me: NodeId) -> bool {
        match self.role {
            Role::Archive => true,
            Role::Replay => self.is_archive(me) && self.buckets.contains_key(&me),
            Role::Peer => false,
        }
    }

    /// The role that peers are told. The members of a closed space do not know an archive's bucket, so they would take
    /// one that offloads for a node that prunes (`CMP-219`).
    pub(crate) fn stated_role(&self, me: NodeId) -> Role {
        if self.closed.is_some() && self.is_whole() && self.acts_as_archive(me) {
            return Role::Archive;
        }
        self.role
    }

    /// Whether this node is an archive, or is taken for one whatever its role.
    pub(crate) fn answers_as_archive(&self, me: NodeId) -> bool {
        self.role == Role::Archive || self.is_archive(me)
    }

    fn has_lost_entries(&self) -> bool {
        self.is_recovering() || self.own_bucket.is_ahead
    }

    /// The completeness to state in a marker for `client`.
    pub(crate) fn completeness_for(
        &self,
        client: NodeId,
        me: NodeId,
        now: Instant,
    ) -> Completeness {
        if !self.has_everything() {
            return Completeness::Partial;
        }
        self.completeness_given(&self.facts(me, now), me, client)
    }

    /// The completeness to state in a bucket. It ignores the comparisons that follow a start, which
    /// a command on a stopped node does not outlive. They guard against a rollback, and an upload
    /// refuses to replace what this node lacks anyway.
    pub(crate) fn completeness_at_rest(&self, me: NodeId, now: Instant) -> Completeness {
        if !self.has_everything() {
            return Completeness::Partial;
        }
        let mut facts = self.facts(me, now);
        facts.provider_wait = ProviderWait::Over;
        facts.me.is_checking_bucket = false;
        self.completeness_given(&facts, me, NodeId::NOBODY)
    }

    fn completeness_given(
        &self,
        facts: &Facts<Drained>,
        me: NodeId,
        client: NodeId,
    ) -> Completeness {
        let complete_until = self.complete_until().unwrap_or_default();
        // Draining other nodes would not make up for these, so the list stays empty.
        if self.has_lost_entries()
            || facts.me.is_checking_bucket
            || self.doubts_cut(me)
            || self.is_superseded()
        {
            return Completeness::Outdated {
                complete_until,
                unseen: Vec::new(),
            };
        }
        let mut unseen = osier_policy::unseen(self.rule, facts);
        // A member that is only awaited after a start cannot be missing its own entries. An archive
        // can, and finds out from the checkpoint whether it is the store that was not seen.
        unseen.retain(|node| *node != client || self.is_archive(client));
        if unseen.is_empty() {
            let is_away = |node, peer: &Peer| node != client && !peer.is_reached();
            return Completeness::Complete {
                away: self
                    .list_away(&[], is_away)
                    .into_iter()
                    .take(AWAY_LISTED_MAX)
                    .collect(),
            };
        }
        Completeness::Outdated {
            complete_until,
            unseen: unseen.into_iter().take(AWAY_LISTED_MAX).collect(),
        }
    }

    /// The latest time up to which the history is proven (`CMP-44`).
    pub(crate) fn complete_until(&self) -> Option<Timestamp> {
        // Even a node that has pruned holds the checkpoint of an empty store.
        if !self.is_whole() {
            return None;
        }
        let own = self
            .has_everything()
            .then_some(self.completeness.complete_until);
        own.max(self.ledger.complete_until())
            .filter(|time| *time > Timestamp::default() && !self.ledger.has_lost_before(*time))
    }

    /// The archives that this node has no valid session with, and those that its voucher lists
    /// (`POL-207`).
    pub(crate) fn away(&self, of_voucher: &[Away]) -> Vec<Away> {
        self.list_away(of_voucher, |node, peer| {
            let is_drained = peer.is_reached() && peer.proof().is_some();
            !is_drained || self.is_whole() && self.ledger.has_more_elsewhere(node)
        })
    }

    /// Each time comes from a covered checkpoint, or else from the voucher. An archive of which
    /// nothing is known has been away since 1970.
    pub(crate) fn list_away(
        &self,
        of_voucher: &[Away],
        is_away: impl Fn(NodeId, &Peer) -> bool,
    ) -> Vec<Away> {
        let mut away = self.away_at_voucher(of_voucher);
        for (node, peer) in &self.peers {
            if !is_away(*node, peer) {
                away.remove(node);
            } else if self.is_archive(*node) {
                let proven = if self.is_whole() {
                    self.ledger.since(*node)
                } else {
                    None
                };
                let since = proven.or(away.get(node).copied());
                away.insert(*node, since.unwrap_or_default());
            }
        }
        away.into_iter()
            .map(|(node, since)| Away { node, since })
            .collect()
    }

    /// A voucher's marker can be older than the end of an archive's trust.
    pub(crate) fn away_at_voucher(&self, listed: &[Away]) -> BTreeMap<NodeId, Timestamp> {
        // The ledger knows only archives that were heard from, and so none with a mistyped id.
        let is_revoked = |node| self.access.grant(node) == Some(false) && !self.is_archive(node);
        listed
            .iter()
            .filter(|away| !self.ledger.has_lost_trust(away.node) && !is_revoked(away.node))
            .map(|away| (away.node, away.since))
            .collect()
    }

    /// Handles the summary in a session's handshake. An archive that arrives with more entries ends
    /// "synced" immediately, since gossip will not deliver them.
    pub(crate) fn on_session_summary(
        &mut self,
        node: NodeId,
        theirs: Summary,
        opened: Timestamp,
        cx: &mut Context<'_>,
    ) {
        self.note_summary(node, &theirs, cx.now);
        if self.is_archive(node) && theirs.state != self.held.summary.state {
            self.ledger
                .await_checkpoint(node, theirs.set.count(), theirs.state, opened);
        }
        if !self.is_whole() && self.is_archive(node) {
            // A timeline must not be proven between the handshake and its checkpoint (`CMP-223`).
            self.ledger
                .hint(node, theirs.set.count(), Some(theirs.state));
        }
        self.confirm_by_summary(node, &theirs, cx.me);
        let has_more = theirs.set.count() > self.held.summary.set.count();
        let peer = self.peer_mut(node, cx.now);
        peer.comparison.stale = None;
        let is_news = has_more && peer.proof().is_none() && self.is_whole();
        if is_news && self.is_archive(node) && self.completion.is_synced() {
            self.record_claim(node, Claim::all(cx.now, theirs), cx);
            self.fall_behind(BehindCause::Watermark, cx);
        }
        self.settle_claims();
    }

    /// Returns the record to add to a commit, if the stored one is stale.
    pub(crate) fn completeness_due(&mut self) -> Option<Note> {
        let until = self.completeness.complete_until.as_millis();
        if until.saturating_sub(self.completeness_saved_ms) < COMPLETE_SAVE_EVERY_MS {
            return None;
        }
        self.completeness_saved_ms = until;
        Some(Note::Completeness(self.completeness))
    }

    /// Fills the ledger from what a release without one has stored. An archive that had left in
    /// sync counts as seen to go away, and one that was in reach does not.
    pub(crate) fn migrate_archives(&mut self, known: &[KnownPeer]) {
        for peer in known {
            if !self.is_archive(peer.node) || peer.reached == Timestamp::default() {
                continue;
            }
            let until = self.completeness.complete_until;
            let time = peer.in_sync_until.map_or(until, |left| left.min(until));
            let nothing = (SetSum::EMPTY, StateHash::empty());
            let heard = Heard::unsigned((self.id(), peer.node), nothing, Currency::Outdated, time);
            self.ledger.meet(&heard);
            self.ledger.cover(&heard);
            if peer.in_sync_until.is_some() {
                self.ledger.leave(peer.node);
            }
        }
        self.ledger.sleep();
    }

    /// Handles a person's declaration. It takes effect once it is durable. That of a closed space's owner comes
    /// with a term, and has no command.
    pub(crate) fn declare(
        &mut self,
        command: Option<CommandId>,
        what: Declaration,
        time: Timestamp,
        cx: &mut Context<'_>,
    ) {
        let mut record = CompletenessRecord::new(true, self.completeness.complete_until);
        record.declared = Some(time);
        let refusal = if !self.acts_as_archive(cx.me) || !self.is_whole() {
            "only an archive that has dropped nothing can be declared complete; join the topic \
             with the role archive, or declare it on a node that did"
        } else if self.is_unreadable {
            "this node's bucket has lost offloaded entries; repair the bucket first"
        } else if what == Declaration::Restored && !self.is_only_archive(cx.me) {
            "another archive can confirm this history"
        } else if what == Declaration::Restored && !self.has_complete_bucket(cx.me) {
            "this node's bucket does not have the whole history"
        } else {
            return self.commit(Vec::new(), Origin::Declared(command, record, what), cx);
        };
        if let Some(command) = command {
            cx.reply(command, Err(CommandError::Invalid(refusal.to_owned())));
        }
    }

    /// The latest declaration that this node or a trusted archive states.
    pub(crate) fn last_declaration(&self) -> Option<Timestamp> {
        let stated = self
            .ledger
            .signers()
            .filter(|node| self.is_archive(*node) && self.peers.contains_key(node))
            .filter_map(|node| stated_declaration(self.ledger.latest(node)?));
        stated.max().max(self.completeness.declared)
    }

    /// The loss to show, unless a roster records it (`CMP-229`). A public topic begins with a declaration, which is none.
    pub(crate) fn lost_before(&self) -> Option<Timestamp> {
        let is_public = self.closed.is_none() && self.ticket.owner() == NodeId::NOBODY;
        if is_public || self.upgraded_log().is_some() {
            return None;
        }
        self.last_declaration()
    }

    pub(crate) fn dismiss_loss(&mut self, command: CommandId, cx: &mut Context<'_>) {
        let refusal = if self.upgraded_log().is_some() {
            "a loss in a closed space is dismissed for the whole space, by its owner"
        } else if self.completeness.declared.is_none() && self.lost_before().is_some() {
            "another archive has declared this loss; dismiss it there"
        } else {
            let mut record = self.completeness;
            record.declared = None;
            return self.commit(
                Vec::new(),
                Origin::Declared(Some(command), record, Declaration::Dismissed),
                cx,
            );
        };
        cx.reply(command, Err(CommandError::Invalid(refusal.to_owned())));
    }

    /// The notes that make a declaration durable.
    pub(crate) fn declaration_notes(
        &self,
        record: CompletenessRecord,
        what: Declaration,
    ) -> [Note; 3] {
        let mut ledger = self.ledger.clone();
        if what == Declaration::Complete
            && let Some(now) = record.declared
        {
            ledger.declare_lost(now);
        }
        let ([ledger, runs], _) = ledger.to_notes();
        [Note::Completeness(record), ledger, runs]
    }

    pub(crate) fn declared(
        &mut self,
        record: CompletenessRecord,
        what: Declaration,
        cx: &mut Context<'_>,
    ) {
        if what == Declaration::Dismissed {
            self.completeness.declared = None;
        } else {
            self.completeness = record;
        }
        // The next checkpoint tells the members.
        self.reset_trickle(cx);
        if what == Declaration::Complete
            && let Some(now) = record.declared
        {
            self.ledger.declare_lost(now);
            self.own_bucket.give_up();
        }
        // A note queued after the declaration may have overwritten it with the old record.
        self.save_notes(cx);
        self.facts_changed = true;
    }
}
