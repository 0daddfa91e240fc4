//! Snapshots of a topic, for new watchers and `status`.

use osier_core::{Instant, NodeId, StateHash};
use osier_policy::{
    Account, Convergence, Fallback, Outcome, Verdict, no_provider_at, silent_at, verdict,
};
use osier_status::{ProviderOutcome, ProviderState, Synced, TopicPhase, TopicState};

use crate::{
    proof::Drained,
    reason,
    topic::{Topic, completion::groups_as_pairs, peers::peer::Peer},
};

impl Topic {
    pub(crate) fn state(&self, me: NodeId, now: Instant) -> TopicState {
        let held = &self.held;
        let phase = self.completion.phase();
        let facts = self.facts(me, now);
        let verdict = verdict(self.rule, &facts);
        let fallback = self.fallback(&facts, &verdict, me);
        let groups = agreement_groups(self, &verdict);
        let (waiting, provider_wait_ms) = waited_for(self, verdict, fallback, now);
        let synced = self.completion.synced();
        let behind = if phase == TopicPhase::Behind {
            self.completion.behind_state(now)
        } else {
            None
        };
        let peers = self
            .peers
            .iter()
            .filter(|(node, _)| **node != me && self.admits(**node));
        TopicState {
            phase,
            role: self.role,
            rule: self.rule,
            entries: held.summary.set.count(),
            authors: held.summary.authors,
            holes: held.holes,
            state_hash: held.summary.state,
            coverage: held.summary.coverage,
            synced: synced.map(|synced| as_of_now(self, synced)),
            providers: peers
                .map(|(node, peer)| provider(self, *node, peer, now))
                .collect(),
            waiting,
            search_ms: provider_wait_ms,
            behind,
            camps: groups,
            upto: held.last,
            has_everything: self.has_everything(),
            declared: self.completeness.declared,
            forks: self.forks.clone(),
            buckets: self.bucket_states(me, now),
        }
    }

    /// Why an archive cannot confirm the whole history, if it is incomplete or away.
    pub(crate) fn caveat(&self, node: NodeId) -> Option<String> {
        let peer = self.peers.get(&node)?;
        if !self.is_archive(node) {
            return None;
        }
        let is_waited_for = peer.is_connected() && peer.reported_outcome().is_open();
        match (self.account(node), peer.proof()) {
            // A cache is meant to lack entries.
            (Account::Ahead, _) if self.is_light() && !self.is_whole() => None,
            (Account::Ahead, _) if !is_waited_for => Some(reason::ahead(self.ledger.lack(node))),
            (Account::Open, Some(_)) => {
                Some("it has lost entries, and no archive knows how many it had before".to_owned())
            }
            (_, Some(proof)) => reason::incomplete(proof),
            (_, None) if peer.is_connected() || !self.has_everything() => None,
            (Account::Settled, None) => self.ledger.since(node).map(reason::away),
            (_, None) => Some("it may hold entries that this node has not seen".to_owned()),
        }
    }
}

/// The disagreeing groups, even if the rule is satisfied (`POL-210`).
fn agreement_groups(topic: &Topic, verdict: &Verdict<Drained>) -> Vec<(StateHash, Vec<NodeId>)> {
    match verdict {
        Verdict::Synced {
            convergence: Convergence::Diverged { camps: groups },
            ..
        } if topic.completion.is_synced() => groups_as_pairs(groups.clone()),
        _ => topic.completion.agreement_groups(),
    }
}

/// The awaited providers, and the time left to find one.
fn waited_for(
    topic: &Topic,
    verdict: Verdict<Drained>,
    fallback: Option<Fallback>,
    now: Instant,
) -> (Vec<NodeId>, Option<u64>) {
    let waiting = match (fallback, verdict) {
        (Some(Fallback::Pending(waiting)), _) | (None, Verdict::Pending { waiting, .. })
            if !topic.completion.is_failed() =>
        {
            waiting
        }
        _ => return (Vec::new(), None),
    };
    let ends = no_provider_at(topic.completion.waiting_since);
    let waits_for_any = waiting.is_empty() && now < ends;
    (waiting, waits_for_any.then(|| ends.since(now).as_millis()))
}

fn provider(topic: &Topic, node: NodeId, peer: &Peer, now: Instant) -> ProviderState {
    let standing = topic.trust.trusted(node);
    // Nothing waits for a background retry, so its age and deadline would mislead.
    let in_background =
        peer.retrying.is_some() && (topic.completion.is_failed() || !peer.is_connected());
    let session = if peer.is_answering() && !in_background {
        peer.session.as_ref()
    } else {
        None
    };
    let deadline = session.map(|session| silent_at(session.last_progress));
    ProviderState {
        node,
        trusted: standing.is_some(),
        rank: standing.map(|standing| standing.rank.get()),
        role: standing.map_or(peer.claimed_role, |standing| standing.role),
        connected: peer.is_reached(),
        outcome_kind: outcome_kind(peer),
        session_phase: match *peer.reported_outcome() {
            Outcome::Streaming { phase, .. } | Outcome::Silent { phase } => Some(phase),
            _ => None,
        },
        outcome: outcome_kind(peer).into(),
        detail: detail(topic, node, peer),
        caveat: topic.caveat(node),
        session: peer.progress.session,
        received: peer.progress.received,
        expected: peer.progress.expected,
        session_age_ms: session.map(|session| now.since(session.opened).as_millis()),
        deadline_ms: deadline.map(|at| at.since(now).as_millis()),
        retry_ms: retry_at(peer, now).map(|at| at.since(now).as_millis()),
        addresses: peer.addresses.clone(),
    }
}

/// When a peer will be asked again, or `now` while a retry is unanswered.
fn retry_at(peer: &Peer, now: Instant) -> Option<Instant> {
    match peer.session {
        Some(_) => peer.retrying.is_some().then_some(now),
        None if peer.proof().is_some() => None,
        None => peer.retry_at,
    }
}

/// A node that vouches for itself vouches for what it holds now.
fn as_of_now(topic: &Topic, synced: &Synced) -> Synced {
    let mut synced = synced.clone();
    if synced.session.is_none() {
        synced.entries = topic.held.summary.set.count();
        synced.state_hash = topic.held.summary.state;
        synced.dangling = topic.held.holes;
    }
    synced
}

pub(crate) fn outcome_kind(peer: &Peer) -> ProviderOutcome {
    match peer.reported_outcome() {
        Outcome::Unasked => ProviderOutcome::Unasked,
        Outcome::Streaming { .. } => ProviderOutcome::Streaming,
        Outcome::Drained(_) => ProviderOutcome::Drained,
        Outcome::Cut(_) => ProviderOutcome::Cut,
        Outcome::Refused { .. } => ProviderOutcome::Refused,
        Outcome::Silent { .. } => ProviderOutcome::Silent,
        Outcome::Lost => ProviderOutcome::Lost,
    }
}

fn detail(topic: &Topic, node: NodeId, peer: &Peer) -> String {
    match peer.reported_outcome() {
        Outcome::Unasked | Outcome::Lost => String::new(),
        Outcome::Streaming { phase, .. } | Outcome::Silent { phase } => phase.as_str().to_owned(),
        Outcome::Drained(proof) => reason::entries(proof.evidence.entries()),
        Outcome::Cut(reason) => reason::cut(*reason),
        Outcome::Refused { .. } if topic.trusts(node) && topic.refuses_cache(node) => {
            reason::NO_CACHE.to_owned()
        }
        Outcome::Refused { reason, .. } => reason::refused(*reason).to_owned(),
    }
}
