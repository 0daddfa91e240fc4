//! Random grants and revocations by the owner of a granted topic.

use osier_core::{Control, EntryHash, KeyCache, NodeId, Role, Seq, SignedEntry};

use crate::{
    clock::{SEC, Time},
    knobs::Knobs,
    rng::{Rng, RngStream},
    workload::Action,
    world::World,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessChange {
    Grant,
    /// Also invalidates the author's last `back` entries that the owner holds.
    Revoke {
        back: usize,
    },
}

/// Alternates grants and revocations for most honest nodes and hostile authors.
pub(crate) fn plan_access(seed: u64, knobs: &Knobs, hostile: usize) -> Vec<(Time, Action)> {
    let mut plan = Vec::new();
    if knobs.granted == 0 {
        return plan;
    }
    let mut rng = Rng::new(seed, RngStream::Granting);
    let nodes = usize::try_from(knobs.nodes).expect("few nodes");
    let topics = usize::try_from(knobs.topics).expect("few topics");
    let span = knobs.fault_s * SEC;
    for topic in 0..topics {
        for author_index in 1..nodes + hostile {
            if rng.chance(20) {
                continue;
            }
            let mut at = rng.below(span / 2);
            for change in 0..rng.range(1, 4) {
                let change = if change % 2 == 0 {
                    AccessChange::Grant
                } else {
                    AccessChange::Revoke { back: rng.index(4) }
                };
                plan.push((
                    at,
                    Action::ChangeAccess {
                        topic,
                        author_index,
                        change,
                    },
                ));
                at += rng.below(span / 2);
            }
        }
    }
    plan
}

impl World {
    pub(crate) fn change_access(
        &mut self,
        topic: usize,
        author_index: usize,
        change: AccessChange,
    ) {
        let nodes = self.nodes_honest();
        let node = match author_index.checked_sub(nodes) {
            None => self.node_id(author_index),
            Some(author) => self.authors[author].id(),
        };
        let is_light = self.knobs.light_nodes().contains(&(author_index as u64));
        let control = match change {
            AccessChange::Grant => Control::Grant {
                node,
                rank: if is_light { Control::WRITER_RANK } else { 200 },
                role: Role::Peer,
            },
            AccessChange::Revoke { back } => Control::Revoke {
                node,
                last: self.revocation_point(topic, node, back),
            },
        };
        if self.is_up(0) {
            self.publish_control(0, topic, &control);
        }
    }

    /// The owner's newest validly signed entry of `author`, skipping the last `back`.
    pub fn revocation_point(
        &self,
        topic: usize,
        author: NodeId,
        back: usize,
    ) -> Option<(Seq, EntryHash)> {
        let view = self.view(0, topic);
        let chain = view
            .chain(&author, None, usize::MAX)
            .expect("memory is read");
        let mut keys = KeyCache::new();
        let left = chain.len().checked_sub(back)?;
        let proven = chain[..left].iter().rev().find(|(_, hash)| {
            let entry = view.entry(hash).expect("memory is read");
            let entry = entry.and_then(|wire| SignedEntry::parse(wire).ok());
            entry.is_some_and(|entry| entry.verify(&mut keys).is_ok())
        });
        proven.copied()
    }
}
