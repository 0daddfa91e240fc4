//! Agreement: converged nodes hold the same entries, and their state hashes are equal exactly when
//! their tips are.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{AuthorTips, EntryHash, Head, NodeId, OrderKey, StateHash, state_hash};

use super::exemption::Exemption;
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
                    let is_forked =
                        self.is_hostile(author) || has_forked(self, both, topic, author);
                    let is_excused = is_forked && self.checks.excuses(Exemption::PrunedFork)
                        || is_gone(self, members, topic, author)
                            && self.checks.excuses(Exemption::VanishedEntry);
                    !is_excused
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

/// Whether `author` lost its disk and forked its chain by writing before it had resynced. A replay
/// node that pruned one branch cannot detect the fork (`STO-12`).
fn has_forked(world: &World, nodes: [NodeIndex; 2], topic: usize, author: &NodeId) -> bool {
    let index = world.index_of(*author);
    index.is_some_and(|index| world.checks.has_lost_disk(index))
        && nodes.into_iter().any(|node| {
            let chain = world.view(node, topic).chain(author, None, usize::MAX);
            let chain = chain.expect("memory is read");
            chain.windows(2).any(|pair| pair[0].0 == pair[1].0)
        })
}

/// Whether an entry of `author` vanished with a lost or stolen disk, or a liar: a full node links to it, and
/// no member holds it.
fn is_gone(world: &World, members: &[NodeIndex], topic: usize, author: &NodeId) -> bool {
    let is_held = |hash: &EntryHash| {
        let mut views = members.iter().map(|node| world.view(*node, topic));
        views.any(|view| view.holds(hash).expect("memory is read"))
    };
    let id = world.topic(topic);
    let mut whole = members
        .iter()
        .filter(|node| world.checks.floor(**node, id).is_none());
    let mut all = 0..world.node_count();
    all.any(|node| {
        world.checks.has_lost_disk(node) || world.is_stolen(node) || world.checks.is_liar(node)
    }) && whole.any(|node| {
        let view = world.view(*node, topic);
        let holes = view.holes(None, usize::MAX).expect("memory is read");
        let mut own = holes.into_iter().filter(|hole| {
            let links = view.links(author, hole);
            links.expect("memory is read")
        });
        own.any(|hole| !is_held(&hole))
    })
}
