//! Chooses the providers to ask (`POL-218`).
//!
//! The best ranked one transfers alone, and the next steps in if it fails or is slow. The others
//! are asked once it has drained, when they usually have nothing left to send.

use std::cmp::Reverse;

use osier_core::{Instant, NodeId, Role};

use crate::{
    candidate::{self, Candidate},
    deadline::{hedge_at, silent_at},
    facts::{Facts, ProviderFacts, ProviderWait},
    limit,
    outcome::{Outcome, Proof},
    rule::Rule,
};

/// Returns the providers to open sessions with now, keeping trusted sessions within
/// `in_flight_max`. Call again whenever a fact changes, and at [`wake_at`].
pub fn next_to_ask<P: Proof>(
    rule: Rule,
    facts: &Facts<P>,
    now: Instant,
    in_flight_max: usize,
) -> Vec<NodeId> {
    if in_flight_max == 0 {
        return Vec::new();
    }
    let mut next = trusted_to_ask(rule, facts, now, in_flight_max);
    if facts.me.has_everything && facts.provider_wait == ProviderWait::Ongoing {
        // A starting archive waits for its known peers (`POL-5`). Ask them in parallel, or a dead
        // one would use up the whole provider wait.
        for (node, provider) in &facts.providers {
            let is_archive = provider
                .trust
                .is_some_and(|standing| standing.role == Role::Archive);
            if provider.may_be_ahead
                && !is_archive
                && is_ready(provider, now)
                && !next.contains(node)
            {
                next.push(*node);
            }
        }
    }
    next
}

fn trusted_to_ask<P: Proof>(
    rule: Rule,
    facts: &Facts<P>,
    now: Instant,
    in_flight_max: usize,
) -> Vec<NodeId> {
    let candidates = candidate::candidates(facts);
    let streams = || {
        candidates
            .iter()
            .filter(|candidate| is_streaming(candidate.provider))
    };
    let free = in_flight_max.saturating_sub(streams().count());
    let mut ready: Vec<_> = candidates
        .iter()
        .filter(|candidate| is_ready(candidate.provider, now))
        .collect();
    // The bulk has arrived, so the rest can be verified in parallel.
    if candidates
        .iter()
        .any(|candidate| candidate.proof().is_some())
    {
        let is_needed = |candidate: &Candidate<'_, P>| rule.needs(candidate.standing.role);
        ready.sort_by_key(|candidate| {
            (Reverse(is_needed(candidate)), was_tried(candidate.provider))
        });
        ready.truncate(free);
        return nodes(&ready);
    }
    if streams().any(|candidate| !candidate.provider.outcome.is_slow(now)) {
        return Vec::new();
    }
    if ready.is_empty() {
        return untrusted(facts, now);
    }
    ready.sort_by_key(|candidate| was_tried(candidate.provider));
    ready.truncate(free.min(1));
    nodes(&ready)
}

/// The next deadline or retry after `now`.
pub fn wake_at<P>(facts: &Facts<P>, now: Instant) -> Option<Instant> {
    let times = facts.providers.values().flat_map(|provider| {
        let (first, second) = match &provider.outcome {
            Outcome::Streaming {
                since,
                last_progress,
                ..
            } => (
                Some(silent_at(*last_progress)),
                Some(hedge_at(*since, *last_progress)),
            ),
            Outcome::Refused { retry_at, .. } => (*retry_at, provider.ask_after),
            Outcome::Drained(_) => (None, None),
            _ => (None, provider.ask_after),
        };
        [first, second].into_iter().flatten()
    });
    times.filter(|at| *at > now).min()
}

/// Whether a provider may be asked now (`POL-219`).
fn is_ready<P>(provider: &ProviderFacts<P>, now: Instant) -> bool {
    let is_paced = provider.ask_after.is_some_and(|at| at > now);
    if !provider.connected || is_paced {
        return false;
    }
    match &provider.outcome {
        Outcome::Unasked => true,
        Outcome::Refused { retry_at, .. } => retry_at.is_some_and(|at| at <= now),
        Outcome::Cut(_) | Outcome::Silent { .. } | Outcome::Lost => provider.ask_after.is_some(),
        Outcome::Streaming { .. } | Outcome::Drained(_) => false,
    }
}

/// Falls back to untrusted peers, from which a new node can learn the grants (`POL-203`). Their
/// entries are authenticated as usual, but their markers do not count.
fn untrusted<P>(facts: &Facts<P>, now: Instant) -> Vec<NodeId> {
    let untrusted = || {
        let all = facts.providers.iter();
        all.filter(|(_, provider)| provider.trust.is_none())
    };
    let streaming = untrusted()
        .filter(|(_, provider)| is_streaming(provider))
        .count();
    let mut ready: Vec<_> = untrusted()
        .filter(|(_, provider)| is_ready(provider, now))
        .collect();
    ready.sort_by_key(|(_, provider)| was_tried(provider));
    ready.truncate(limit::UNTRUSTED_SESSIONS_MAX.saturating_sub(streaming));
    ready.into_iter().map(|(node, _)| *node).collect()
}

const fn is_streaming<P>(provider: &ProviderFacts<P>) -> bool {
    provider.connected && matches!(provider.outcome, Outcome::Streaming { .. })
}

/// Sort key: providers that have failed go last, whatever their rank.
const fn was_tried<P>(provider: &ProviderFacts<P>) -> bool {
    !matches!(provider.outcome, Outcome::Unasked)
}

fn nodes<P>(candidates: &[&Candidate<'_, P>]) -> Vec<NodeId> {
    candidates.iter().map(|candidate| candidate.node).collect()
}

#[cfg(test)]
mod tests;
