//! Random grants and revocations by the owner of a granted topic.

use osier_core::{Control, Kind, NodeId, Role, Writing};
use osier_sync::Revocation;

use crate::{
    clock::{SEC, Time},
    knobs::Knobs,
    rng::Rng,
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
    /// Of all authors.
    TakeSetAside,
}

/// Alternates grants and revocations for most honest nodes and hostile authors.
pub(crate) fn plan_access(knobs: &Knobs, hostile: usize, rng: &mut Rng) -> Vec<(Time, Action)> {
    let mut plan = Vec::new();
    if knobs.granted == 0 {
        return plan;
    }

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
        for _ in 0..knobs.losses / 2 {
            plan.push((
                rng.range(span / 2, span),
                Action::ChangeAccess {
                    topic,
                    author_index: 0,
                    change: AccessChange::TakeSetAside,
                },
            ));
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
        if !self.is_awake(0) {
            return;
        }
        let node = match author_index.checked_sub(self.nodes_honest()) {
            None => self.node_id(author_index),
            Some(author) => self.authors[author].id(),
        };
        let is_light = self.knobs.light_nodes().contains(&(author_index as u64));
        match change {
            AccessChange::Grant => {
                let rank = if is_light { Control::WRITER_RANK } else { 200 };
                let role = Role::Peer;
                self.publish_control(0, topic, &Control::Grant { node, rank, role });
            }
            AccessChange::Revoke { back } => self.revoke(topic, node, back),
            AccessChange::TakeSetAside => self.take_set_aside(topic),
        }
    }

    /// Has the owner revoke a node, without the last `back` of its entries.
    pub fn revoke(&mut self, topic: usize, node: NodeId, back: usize) {
        self.sign_revocation(topic, self.revocation(topic, node, back));
    }

    /// Has the owner take what its status lists as set aside.
    pub fn take_set_aside(&mut self, topic: usize) {
        let listed = self.nodes[0]
            .storage
            .store
            .set_aside(self.topic(topic))
            .expect("memory is read");
        for (last, _) in listed {
            let taken = Revocation::after(
                &*self.view(0, topic),
                Writing::Granted,
                last.author,
                last.hash,
            );
            if let Some(revocation) = taken.expect("memory is read") {
                self.sign_revocation(topic, revocation);
            }
        }
    }

    fn sign_revocation(&mut self, topic: usize, Revocation { records, retracted }: Revocation) {
        for target in retracted {
            self.retract(0, topic, target);
        }
        let entries = records.iter().map(|record| vec![record.to_bytes().into()]);
        self.write(0, topic, Kind::CONTROL, entries.collect());
    }

    /// An owner whose choice is refused names the entry before it.
    fn revocation(&self, topic: usize, author: NodeId, back: usize) -> Revocation {
        let view = self.view(0, topic);
        if back == 0 {
            return Revocation::at_end(&*view, author).expect("memory is read");
        }
        let writing = self.topics[topic].writing();
        let chain = view
            .chain(&author, None, usize::MAX)
            .expect("memory is read");
        let mut choices = chain.iter().rev().skip(back);
        choices
            .find_map(|(_, hash)| {
                Revocation::after(&*view, writing, author, *hash).expect("memory is read")
            })
            .unwrap_or_else(|| Revocation::without_entries(author))
    }
}
