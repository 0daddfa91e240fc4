//! How far the history is proven, and the one step that would complete it (`CMP-44`, `CMP-210`).

use osier_core::{Away, Completeness, NodeId, Role};
use osier_policy::{Account, Lack};
use osier_status::{CompletionDetail, NextStep};

use crate::{
    engine::Now,
    topic::{
        base::Base, completion::Completion, history::History, peers::peer::Peer,
        subscribers::Subscribers,
    },
};

pub(crate) fn detail(
    base: &Base,
    completion: &Completion,
    subscribers: &Subscribers,
    now: Now,
) -> CompletionDetail {
    let as_of = completion.synced().and_then(|synced| synced.as_of);
    let complete_until = if completion.is_complete() {
        Some(completion.history.ledger().proven_until(now.wall))
    } else if base.commits.is_whole() && !base.commits.is_unreadable() {
        // The bucket of an older release has no checkpoint.
        completion.history.complete_until(base).or(as_of)
    } else {
        None
    };
    let complete_until = complete_until.filter(|time| time.as_millis() > 0);
    let synced_away = completion.synced().map(|synced| &synced.away[..]);
    let mut away = completion
        .history
        .list_away(base, synced_away.unwrap_or_default(), |_, _| true);
    away.retain(|Away { since, .. }| Some(*since) < complete_until);
    let mut detail = CompletionDetail::default();
    detail.complete_until = complete_until;
    detail.away = away;
    detail.lost_before = completion
        .history
        .lost_before(base)
        .or(base.authority.authors().lost_before(base.id()));
    detail.withheld_items = base.commits.held().missing_text.items;
    detail.is_recovering = completion.history.is_recovering();
    if completion.history.account(base, base.me) == Account::Ahead
        && let Lack::Entries(entries) = completion.history.ledger().lack(base.me)
    {
        detail.entries_before_loss = Some(entries);
    }
    detail.has_duplicate = completion.history.has_duplicate(now.at);
    detail.pending_entries = completion.history.pending_entries(base);
    detail.refused_by = refused_by(base, completion);
    detail.light_members = subscribers.members();
    detail.refusal = base.commits.lack_of_room().map(str::to_owned);
    detail.clock_error_ms = base.clock.clock_error_ms(&base.authority, base.me, now);
    detail.next_step = next_step(base, completion);
    detail
}

/// The archive that has no room for the pending entries, or does not count them.
fn refused_by(base: &Base, completion: &Completion) -> Option<NodeId> {
    let first_pending = completion.history.first_pending(base)?;
    match base.mode.light() {
        Some(light) => light.outbox.refused_by(),
        None => base
            .peers
            .matching(|_, peer| peer.is_connected() && peer.uptake.refuses(first_pending))
            .pop(),
    }
}

fn next_step(base: &Base, completion: &Completion) -> Option<NextStep> {
    // Another archive's word can make this one synced, and yet it vouches for nothing until it has read its bucket.
    let own_bucket = completion.buckets.get(base.me);
    if completion.is_synced()
        && completion.history.own_bucket().is_ahead()
        && own_bucket.is_some_and(|bucket| bucket.fault().is_some())
    {
        return Some(NextStep::RepairBucket);
    }
    // A node that has pruned is never complete, but can hope for more than a bucket's word.
    let rests_on_bucket = completion
        .synced()
        .is_some_and(|synced| synced.as_of.is_some());
    if !(completion.is_stuck(base) || rests_on_bucket)
        || base.commits.lack_of_room().is_some()
        || base.authority.is_cut_off()
    {
        return None;
    }
    if base.commits.is_unreadable() {
        return Some(NextStep::RepairBucket);
    }
    let archives = base
        .peers
        .matching(|node, _| base.authority.is_archive(node));
    let absent = absent_archives(base, &completion.history, &archives);
    if !absent.is_empty() {
        return Some(NextStep::ReachArchives(absent));
    }
    // An archive that is in reach but has not finished is retried, and the status says why.
    let is_retried = |node: &NodeId| {
        let peer = &base.peers[node];
        peer.is_reached() && peer.proof().is_none() && !peer.has_left_topic()
    };
    if archives.iter().any(is_retried) {
        return None;
    }
    // An owner that has joined again as a peer has nobody else to ask. It has to become an archive first.
    let is_only_decider = base.role() == Role::Peer && base.is_only_archive();
    if !may_decide(base, &completion.history, &archives) && !is_only_decider {
        let mut drained = archives
            .iter()
            .filter(|node| base.peers[*node].proof().is_some());
        return drained.next().map(|archive| NextStep::AskArchive(*archive));
    }
    step_of_archive(base, completion, &archives)
}

/// Whether a declaration belongs here. An archive that the owner has not granted leaves it to
/// one that all members trust, if one is in reach and has yet to decide.
fn may_decide(base: &Base, history: &History, archives: &[NodeId]) -> bool {
    if !base.acts_as_archive() || !base.commits.is_whole() {
        return false;
    }
    let decides_for_all = |node: &NodeId| {
        let peer = &base.peers[node];
        let is_granted = base.authority.is_closed()
            || *node == base.ticket().owner()
            || base.authority.records().grant(*node) == Some(true);
        is_granted && peer.proof().is_some() && peer.claimed_role() == Role::Archive
    };
    // No other archive waits for what this one has announced, so none will give that up.
    let has_own_loss_left = history.archives_ahead(base) == [base.me]
        && archives.iter().any(|node| {
            let proof = base.peers[node].proof();
            proof.is_some_and(|proof| proof.completeness.is_complete())
        });
    base.authority.is_archive(base.me)
        || archives.is_empty()
        || has_own_loss_left
        || history.has_everything(base) && !archives.iter().any(decides_for_all)
}

/// The archives out of reach whose return would help.
fn absent_archives(base: &Base, history: &History, archives: &[NodeId]) -> Vec<NodeId> {
    let is_absent = |node: &NodeId| {
        let peer = base.peers.get(node);
        *node != base.me && peer.is_none_or(|peer| !peer.is_reached() || peer.has_left_topic())
    };
    let mut absent: Vec<NodeId> = archives.iter().copied().filter(is_absent).collect();
    let proofs = || archives.iter().filter_map(|node| base.peers[node].proof());
    // One that left in sync adds nothing, unless nobody else has ever been complete.
    let has_source = history.has_everything(base) && base.acts_as_archive()
        || proofs().any(|proof| proof.completeness != Completeness::Partial);
    // A busy archive has yet to say whether it is one, and is asked again soon.
    let awaits_turn = archives.iter().any(|node| base.peers[node].is_overloaded());
    if has_source || awaits_turn {
        absent.retain(|node| history.account(base, *node) != Account::Settled);
    }
    for proof in proofs() {
        if let Completeness::Outdated { unseen, .. } = &proof.completeness {
            absent.extend(unseen.iter().copied().filter(is_absent));
        }
    }
    // An archive that has just started lists members too, and a light node keeps no link to those.
    absent.retain(|node| base.mode.stays_in_swarm() || base.authority.is_archive(*node));
    absent.sort_unstable();
    absent.dedup();
    absent
}

/// The step for an archive that has heard every other archive that could help.
fn step_of_archive(base: &Base, completion: &Completion, archives: &[NodeId]) -> Option<NextStep> {
    let is_settled = archives
        .iter()
        .all(|node| completion.history.account(base, *node) == Account::Settled);
    if completion.history.vouches_for_itself(base) && is_settled {
        // Only the rule is unsatisfied, which takes the word of another archive.
        let is_incomplete = |node: &NodeId| {
            base.peers[node]
                .proof()
                .is_some_and(|proof| !proof.completeness.is_complete())
        };
        return archives
            .iter()
            .copied()
            .find(is_incomplete)
            .map(NextStep::AskArchive);
    }
    if let Some(bucket) = completion.buckets.get(base.me)
        && completion.history.needs_bucket(base, base.me)
        && !completion.buckets.has_read_own_bucket(base)
    {
        return bucket.fault().is_some().then_some(NextStep::RepairBucket);
    }
    let mut unmet = completion.members_to_meet(base);
    if unmet
        .iter()
        .any(|node| base.peers.get(node).is_some_and(Peer::is_reached))
    {
        return None;
    }
    unmet.retain(|node| !archives.contains(node));
    let mut untrusted = base.peers.matching(|node, peer| {
        let is_complete = peer
            .proof()
            .is_some_and(|proof| proof.completeness.is_complete());
        is_complete && peer.claimed_role() == Role::Archive && !base.authority.trusts(node)
    });
    if let Some(archive) = untrusted.pop()
        && !completion.history.has_everything(base)
    {
        return Some(NextStep::TrustArchive(archive));
    }
    if !unmet.is_empty() {
        return Some(NextStep::ReachMembers(unmet));
    }
    Some(NextStep::DeclareComplete)
}
