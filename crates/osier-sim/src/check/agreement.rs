//! Agreement: converged nodes hold the same entries, and their state hashes are equal exactly when
//! their tips are.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{AuthorTips, Head, NodeId, OrderKey, StateHash, state_hash};

use super::exemption;
use crate::{event::NodeIndex, world::World};

impl World {
    /// Describes the first difference between those of `members` that are replicas.
    pub fn disagreement(&self, members: &[NodeIndex], topic: usize) -> Option<String> {
        let id = self.topic(topic);
        let mut replicas = members.to_vec();
        replicas.retain(|node| !self.is_cache(*node, id));
        let (first, rest) = replicas.split_first()?;
        let (state, tips) = state_and_tips(self, *first, topic);
        for node in rest {
            let (their_state, their_tips) = state_and_tips(self, *node, topic);
            if (their_state == state) != (their_tips == tips) {
                return Some(format!(
                    "n{first} and n{node}: state hash and tips contradict"
                ));
            }
            let mut differing = differing(&tips, &their_tips);
            // A replay node may permanently keep a different branch of a forked chain.
            let has_pruned = [*first, *node].map(|n| self.checks.floor(n, id).is_some());
            if has_pruned.contains(&true) {
                let both = [*first, *node];
                differing.retain(|author| {
                    !self.is_hostile(author)
                        && !exemption::has_forked(self, both, topic, author)
                        && !exemption::is_gone(self, members, topic, author)
                });
            }
            if !differing.is_empty() {
                let counts = [*first, *node].map(|n| self.checks.stored_count(n, id));
                let tips = differing
                    .iter()
                    .map(|author| seqs(author, &tips, &their_tips));
                return Some(format!(
                    "n{first} and n{node} hold {counts:?} entries, and their states differ: {}",
                    tips.collect::<Vec<_>>().join(", ")
                ));
            }
            let floors = [*first, *node].map(|n| self.checks.floor(n, id).unwrap_or(OrderKey::MIN));
            let floor = floors[0].max(floors[1]);
            let above = |node| -> BTreeSet<_> {
                let held = self.checks.held(node, id);
                held.into_iter().filter(|(key, _)| *key >= floor).collect()
            };
            let ours = above(*first);
            let theirs = above(*node);
            if ours != theirs {
                let only = ours.symmetric_difference(&theirs).count();
                return Some(format!(
                    "n{first} and n{node} differ in {only} entries above both floors"
                ));
            }
        }
        None
    }
}

fn differing(ours: &[Head], theirs: &[Head]) -> BTreeSet<NodeId> {
    let ours_only = ours.iter().filter(|tip| !theirs.contains(tip));
    let theirs_only = theirs.iter().filter(|tip| !ours.contains(tip));
    ours_only.chain(theirs_only).map(|tip| tip.author).collect()
}

fn seqs(author: &NodeId, ours: &[Head], theirs: &[Head]) -> String {
    let of = |tips: &[Head]| -> Vec<u64> {
        let own = tips.iter().filter(|tip| tip.author == *author);
        own.map(|tip| tip.seq.get()).collect()
    };
    format!("{} {:?} {:?}", author.short(), of(ours), of(theirs))
}

/// A node's state hash and tips. Asserts that the hash can be recomputed from the tips.
fn state_and_tips(world: &World, node: NodeIndex, topic: usize) -> (StateHash, Vec<Head>) {
    let view = world.view(node, topic);
    let heads = view.heads(None, usize::MAX).expect("memory is read");
    let mut authors: BTreeMap<NodeId, Vec<_>> = BTreeMap::new();
    for head in &heads {
        authors
            .entry(head.author)
            .or_default()
            .push((head.seq, head.hash));
    }
    let authors: Vec<AuthorTips> = authors
        .into_iter()
        .map(|(author, tips)| AuthorTips { author, tips })
        .collect();
    assert_eq!(
        state_hash(&authors),
        view.summary().state,
        "a state hash is made of tips"
    );
    (view.summary().state, heads)
}
