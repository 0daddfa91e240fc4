//! Exemptions from the agreement check for replay nodes, after a disk was lost or a liar left.

use osier_core::{EntryHash, NodeId};

use crate::{event::NodeIndex, world::World};

/// Whether `author` lost its disk and forked its chain by writing before it had resynced. A replay
/// node that pruned one branch cannot detect the fork (`STO-12`).
pub(super) fn has_forked(
    world: &World,
    nodes: [NodeIndex; 2],
    topic: usize,
    author: &NodeId,
) -> bool {
    let index = world.index_of(*author);
    index.is_some_and(|index| world.checks.has_lost_disk(index))
        && nodes.into_iter().any(|node| {
            let chain = world.view(node, topic).chain(author, None, usize::MAX);
            let chain = chain.expect("memory is read");
            chain.windows(2).any(|pair| pair[0].0 == pair[1].0)
        })
}

/// Whether an entry of `author` vanished with a lost disk or a liar: a full node links to it, and
/// no member holds it.
pub(super) fn is_gone(world: &World, members: &[NodeIndex], topic: usize, author: &NodeId) -> bool {
    let is_held = |hash: &EntryHash| {
        let mut views = members.iter().map(|node| world.view(*node, topic));
        views.any(|view| view.holds(hash).expect("memory is read"))
    };
    let id = world.topic(topic);
    let mut whole = members
        .iter()
        .filter(|node| world.checks.floor(**node, id).is_none());
    let mut all = 0..world.node_count();
    all.any(|node| world.checks.has_lost_disk(node) || world.checks.is_liar(node))
        && whole.any(|node| {
            let view = world.view(*node, topic);
            let holes = view.holes(None, usize::MAX).expect("memory is read");
            let mut own = holes.into_iter().filter(|hole| {
                let links = view.links(author, hole);
                links.expect("memory is read")
            });
            own.any(|hole| !is_held(&hole))
        })
}
