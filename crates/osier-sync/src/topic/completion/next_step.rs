//! How far the history is proven, and the one step that would complete it (`CMP-44`, `CMP-210`).

use osier_core::{Away, Completeness, NodeId, Role};
use osier_policy::{Account, Lack};
use osier_status::{CompletionDetail, NextStep, TopicPhase};

use crate::{engine::Now, topic::Topic};

impl Topic {
    pub(crate) fn detail(&self, me: NodeId, now: Now) -> CompletionDetail {
        let as_of = self.completion.synced().and_then(|synced| synced.as_of);
        let complete_until = if self.completion.is_complete() {
            Some(self.ledger.proven_until(now.wall))
        } else if self.is_whole() {
            // The bucket of an older release has no checkpoint.
            self.complete_until().or(as_of)
        } else {
            None
        };
        let complete_until = complete_until.filter(|time| time.as_millis() > 0);
        let synced_away = self.completion.synced().map(|synced| &synced.away[..]);
        let mut away = self.list_away(synced_away.unwrap_or_default(), |_, _| true);
        away.retain(|Away { since, .. }| Some(*since) < complete_until);
        let mut detail = CompletionDetail::default();
        detail.complete_until = complete_until;
        detail.away = away;
        detail.lost_before = self.lost_before().or(self.authors().lost_before(self.id()));
        detail.withheld_items = self.held.missing_text.items;
        detail.is_recovering = self.is_recovering();
        if self.account(me) == Account::Ahead
            && let Lack::Entries(entries) = self.ledger.lack(me)
        {
            detail.entries_before_loss = Some(entries);
        }
        detail.has_duplicate = self.has_duplicate(now.at);
        detail.pending_entries = self.pending_entries(me);
        detail.refused_by = self.refused_by(me);
        detail.light_members = self.subscribers.members();
        detail.refusal = self.refusal.as_ref().map(|refusal| refusal.cause.clone());
        detail.clock_error_ms = self.clock_error_ms(me, now);
        detail.next_step = self.next_step(me);
        detail
    }

    /// Whether the verdict is in, and short of complete.
    pub(crate) fn is_stuck(&self) -> bool {
        match self.completion.phase() {
            TopicPhase::Failed => true,
            TopicPhase::Synced => !self.completion.is_complete() && self.is_whole(),
            TopicPhase::Syncing | TopicPhase::Behind | TopicPhase::Diverged => false,
        }
    }

    fn next_step(&self, me: NodeId) -> Option<NextStep> {
        if !self.is_stuck() || self.refusal.is_some() || self.is_cut_off() {
            return None;
        }
        if self.is_unreadable {
            return Some(NextStep::RepairBucket);
        }
        let archives = self.peers_where(|node, _| self.is_archive(node));
        let absent = self.absent_archives(&archives, me);
        if !absent.is_empty() {
            return Some(NextStep::ReachArchives(absent));
        }
        // An archive that is in reach but has not finished is retried, and the status says why.
        let is_retried = |node: &NodeId| {
            let peer = &self.peers[node];
            peer.is_reached() && peer.proof().is_none() && !peer.has_left_topic()
        };
        if archives.iter().any(is_retried) {
            return None;
        }
        // An owner that has joined again as a peer has nobody else to ask. It has to become an archive first.
        let is_only_decider = self.role == Role::Peer && self.is_only_archive(me);
        if !self.may_decide(&archives, me) && !is_only_decider {
            let mut drained = archives
                .iter()
                .filter(|node| self.peers[*node].proof().is_some());
            return drained.next().map(|archive| NextStep::AskArchive(*archive));
        }
        self.step_of_archive(&archives, me)
    }

    /// Whether a declaration belongs here. An archive that the owner has not granted leaves it to
    /// one that all members trust, if one is in reach and has yet to decide.
    fn may_decide(&self, archives: &[NodeId], me: NodeId) -> bool {
        if !self.acts_as_archive(me) || !self.is_whole() {
            return false;
        }
        let decides_for_all = |node: &NodeId| {
            let peer = &self.peers[node];
            let is_granted = self.closed.is_some()
                || *node == self.ticket.owner()
                || self.access.grant(*node) == Some(true);
            is_granted && peer.proof().is_some() && peer.claimed_role == Role::Archive
        };
        // No other archive waits for what this one has announced, so none will give that up.
        let has_own_loss_left = self.archives_ahead(me) == [me]
            && archives.iter().any(|node| {
                let proof = self.peers[node].proof();
                proof.is_some_and(|proof| proof.completeness.is_complete())
            });
        self.is_archive(me)
            || archives.is_empty()
            || has_own_loss_left
            || self.has_everything() && !archives.iter().any(decides_for_all)
    }

    /// The archives out of reach whose return would help.
    fn absent_archives(&self, archives: &[NodeId], me: NodeId) -> Vec<NodeId> {
        let is_absent = |node: &NodeId| {
            let peer = self.peers.get(node);
            *node != me && peer.is_none_or(|peer| !peer.is_reached() || peer.has_left_topic())
        };
        let mut absent: Vec<NodeId> = archives.iter().copied().filter(is_absent).collect();
        let proofs = || archives.iter().filter_map(|node| self.peers[node].proof());
        // One that left in sync adds nothing, unless nobody else has ever been complete.
        let has_source = self.has_everything() && self.acts_as_archive(me)
            || proofs().any(|proof| proof.completeness != Completeness::Partial);
        // A busy archive has yet to say whether it is one, and is asked again soon.
        let awaits_turn = archives.iter().any(|node| self.peers[node].is_overloaded());
        if has_source || awaits_turn {
            absent.retain(|node| self.account(*node) != Account::Settled);
        }
        for proof in proofs() {
            if let Completeness::Outdated { unseen, .. } = &proof.completeness {
                absent.extend(unseen.iter().copied().filter(is_absent));
            }
        }
        // An archive that has just started lists members too, and a light node keeps no link to those.
        absent.retain(|node| !self.is_light() || self.is_archive(*node));
        absent.sort_unstable();
        absent.dedup();
        absent
    }

    /// The step for an archive that has heard every other archive that could help.
    fn step_of_archive(&self, archives: &[NodeId], me: NodeId) -> Option<NextStep> {
        let is_settled = archives
            .iter()
            .all(|node| self.account(*node) == Account::Settled);
        if self.vouches_for_itself(me) && is_settled {
            // Only the rule is unsatisfied, which takes the word of another archive.
            let is_incomplete = |node: &NodeId| {
                self.peers[node]
                    .proof()
                    .is_some_and(|proof| !proof.completeness.is_complete())
            };
            return archives
                .iter()
                .copied()
                .find(is_incomplete)
                .map(NextStep::AskArchive);
        }
        if let Some(bucket) = self.buckets.get(&me)
            && self.needs_bucket(me, me)
            && !self.has_read_own_bucket(me)
        {
            return bucket.fault.is_some().then_some(NextStep::RepairBucket);
        }
        let mut unmet = self.members_to_meet(me);
        if unmet
            .iter()
            .any(|node| self.peers.get(node).is_some_and(|peer| peer.is_reached()))
        {
            return None;
        }
        unmet.retain(|node| !archives.contains(node));
        let mut untrusted = self.peers_where(|node, peer| {
            let is_complete = peer
                .proof()
                .is_some_and(|proof| proof.completeness.is_complete());
            is_complete && peer.claimed_role == Role::Archive && !self.trusts(node)
        });
        if let Some(archive) = untrusted.pop()
            && !self.has_everything()
        {
            return Some(NextStep::TrustArchive(archive));
        }
        if !unmet.is_empty() {
            return Some(NextStep::ReachMembers(unmet));
        }
        Some(NextStep::DeclareComplete)
    }
}
