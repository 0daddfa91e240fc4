//! While no archive is in reach, the members that show a topic go on talking by gossip (`LGT-11`).

use osier_core::NodeId;

use crate::{
    context::Context,
    output::Output,
    topic::{
        base::Base,
        completion::Completion,
        links,
        peers::link::{LinkChange, SessionLink},
    },
};

pub(super) fn update_swarm(base: &mut Base, completion: &mut Completion, cx: &mut Context<'_>) {
    let archives = base.peers.matching(|node, peer| {
        peer.link() == SessionLink::Up && base.authority.is_archive(node) && !peer.has_left_topic()
    });
    let has_failed = base.is_in_swarm() || completion.is_failed();
    let is_needed = archives.is_empty() && has_failed && base.is_shown();
    let is_wanted = base
        .mode
        .light_mut()
        .is_some_and(|light| light.swarm.is_due(is_needed, cx));
    if is_wanted == base.is_in_swarm() {
        return;
    }
    let mut bootstrap = base.peers.addresses_of(&base.peers.recent(&base.authority));
    bootstrap.retain(|(node, _)| !base.authority.is_archive(*node));
    let Some(light) = base.mode.light_mut() else {
        return;
    };
    light.swarm.set_joined(is_wanted);
    let topic = cx.topic;
    if is_wanted {
        bootstrap.extend(light.swarm.contacts());
        let swarm = base.swarm();
        return cx.push(Output::JoinGossip {
            topic,
            swarm,
            bootstrap,
        });
    }
    cx.push(Output::LeaveGossip { topic });
    for node in base.peers.matching(|_, peer| peer.neighbor()) {
        links::update_link(
            base,
            &mut completion.history,
            node,
            LinkChange::Neighbor(false),
            cx,
        );
    }
}

/// Whether to take an author's entries without an archive's word.
pub(super) fn may_have_access(base: &Base, author: NodeId) -> bool {
    let light = base.mode.light();
    let was_counted = light.is_some_and(|light| light.swarm.has_writer(author));
    base.authority.write_denial(author).is_none()
        || was_counted && !base.authority.is_closed() && base.authority.grant_of(author).is_none()
}
