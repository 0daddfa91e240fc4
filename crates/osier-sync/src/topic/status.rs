//! Snapshots of a topic, for new watchers and `status`.
//!
//! It has no state of its own, and changes none.

pub(super) mod next_step;

use osier_core::{Instant, NodeId, StateHash};
use osier_policy::{Convergence, Fallback, Outcome, Verdict, no_provider_at, silent_at, verdict};
use osier_status::{ProviderState, Synced, TopicPhase, TopicState};

use crate::{
    proof::Drained,
    reason,
    topic::{
        base::Base,
        completion::{Completion, report::groups_as_pairs},
        peers::peer::{Peer, outcome_kind},
    },
};

pub(super) fn state(base: &Base, completion: &Completion, now: Instant) -> TopicState {
    let held = base.commits.held();
    let phase = completion.phase();
    let facts = completion.facts(base, now);
    let verdict = verdict(base.rule(), &facts);
    let fallback = completion
        .buckets
        .fallback(base, &completion.history, &facts, &verdict);
    let groups = agreement_groups(completion, &verdict);
    let (waiting, provider_wait_ms) = waited_for(completion, verdict, fallback, now);
    let synced = completion.synced();
    let behind = if phase == TopicPhase::Behind {
        completion.behind_state(now)
    } else {
        None
    };
    let peers = base
        .peers
        .iter()
        .filter(|(node, _)| **node != base.me && base.authority.admits(**node));
    TopicState {
        phase,
        role: base.role(),
        rule: base.rule(),
        entries: held.summary.set.count(),
        authors: held.summary.authors,
        holes: held.holes,
        state_hash: held.summary.state,
        coverage: held.summary.coverage,
        synced: synced.map(|synced| as_of_now(base, synced)),
        providers: peers
            .map(|(node, peer)| provider(base, completion, *node, peer, now))
            .collect(),
        waiting,
        search_ms: provider_wait_ms,
        behind,
        camps: groups,
        upto: held.last,
        has_everything: completion.history.has_everything(base),
        declared: completion.history.completeness().declared,
        forks: base.commits.forks().clone(),
        buckets: completion.buckets.states(base, &completion.history, now),
    }
}

/// The disagreeing groups, even if the rule is satisfied (`POL-210`).
fn agreement_groups(
    completion: &Completion,
    verdict: &Verdict<Drained>,
) -> Vec<(StateHash, Vec<NodeId>)> {
    match verdict {
        Verdict::Synced {
            convergence: Convergence::Diverged { camps: groups },
            ..
        } if completion.is_synced() => groups_as_pairs(groups.clone()),
        _ => completion.agreement_groups(),
    }
}

/// The awaited providers, and the time left to find one.
fn waited_for(
    completion: &Completion,
    verdict: Verdict<Drained>,
    fallback: Option<Fallback>,
    now: Instant,
) -> (Vec<NodeId>, Option<u64>) {
    let waiting = match (fallback, verdict) {
        (Some(Fallback::Pending(waiting)), _) | (None, Verdict::Pending { waiting, .. })
            if !completion.is_failed() =>
        {
            waiting
        }
        _ => return (Vec::new(), None),
    };
    let ends = no_provider_at(completion.waiting_since());
    let waits_for_any = waiting.is_empty() && now < ends;
    (waiting, waits_for_any.then(|| ends.since(now).as_millis()))
}

fn provider(
    base: &Base,
    completion: &Completion,
    node: NodeId,
    peer: &Peer,
    now: Instant,
) -> ProviderState {
    let standing = base.authority.trust().trusted(node);
    // Nothing waits for a background retry, so its age and deadline would mislead.
    let in_background =
        peer.retrying().is_some() && (completion.is_failed() || !peer.is_connected());
    let session = if peer.is_answering() && !in_background {
        peer.session()
    } else {
        None
    };
    let deadline = session.map(|session| silent_at(session.last_progress()));
    ProviderState {
        node,
        trusted: standing.is_some(),
        rank: standing.map(|standing| standing.rank.get()),
        role: standing.map_or(peer.claimed_role(), |standing| standing.role),
        connected: peer.is_reached(),
        outcome_kind: outcome_kind(peer),
        session_phase: match *peer.reported_outcome() {
            Outcome::Streaming { phase, .. } | Outcome::Silent { phase } => Some(phase),
            _ => None,
        },
        outcome: outcome_kind(peer).into(),
        detail: outcome_detail(base, node, peer),
        caveat: completion.caveat(base, node),
        session: peer.progress().session,
        received: peer.progress().received,
        expected: peer.progress().expected,
        session_age_ms: session.map(|session| now.since(session.opened()).as_millis()),
        deadline_ms: deadline.map(|at| at.since(now).as_millis()),
        retry_ms: next_attempt(peer, now).map(|at| at.since(now).as_millis()),
        addresses: peer.addresses().to_vec(),
    }
}

/// A node that vouches for itself vouches for what it holds now.
fn as_of_now(base: &Base, synced: &Synced) -> Synced {
    let mut synced = synced.clone();
    if synced.session.is_none() {
        synced.entries = base.commits.entries();
        synced.state_hash = base.commits.held().summary.state;
        synced.dangling = base.commits.held().holes;
    }
    synced
}

fn outcome_detail(base: &Base, node: NodeId, peer: &Peer) -> String {
    match peer.reported_outcome() {
        Outcome::Unasked | Outcome::Lost => String::new(),
        Outcome::Streaming { phase, .. } | Outcome::Silent { phase } => phase.as_str().to_owned(),
        Outcome::Drained(proof) => reason::entries(proof.evidence.entries()),
        Outcome::Cut(reason) => reason::cut(*reason),
        Outcome::Refused { .. } if base.authority.trusts(node) && base.refuses_cache(node) => {
            reason::NO_CACHE.to_owned()
        }
        Outcome::Refused { reason, .. } => reason::refused(*reason).to_owned(),
    }
}

/// When a peer will be asked again, or `now` while a retry is unanswered.
fn next_attempt(peer: &Peer, now: Instant) -> Option<Instant> {
    match peer.session() {
        Some(_) => peer.retrying().is_some().then_some(now),
        None if peer.proof().is_some() => None,
        None => peer.retry_at(),
    }
}

#[cfg(test)]
mod tests {
    use osier_core::Writing;

    use super::*;
    use crate::{
        fixture::{Fixture, MEMBER, OWNER, node},
        topic::links,
    };

    #[test]
    fn a_status_names_the_awaited_archive() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        let cx = &mut fixture.cx();
        links::add_neighbor(&mut base, &mut completion.history, node(OWNER), cx);
        let state = state(&base, &completion, cx.now);
        assert_eq!(state.phase, TopicPhase::Syncing);
        assert_eq!(state.waiting, [node(OWNER)]);
        assert!(state.providers[0].trusted && state.providers[0].connected);
    }
}
