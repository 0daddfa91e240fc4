//! Joining the topic's gossip swarm, and the timers that come with it.

use osier_core::{Domain, Duration, NodeId};

use crate::{context::Context, output::Output, schedule::TopicTimer, topic::base::Base};

impl Base {
    pub(crate) fn join_swarm(&self, cx: &mut Context<'_>) {
        self.enter_swarm(cx);
        self.schedule_watermark(cx);
        self.schedule_periodic(cx);
    }

    /// In an upgraded space, each exclusion begins another swarm. Gossip is passed on unread, so it must not reach a node that
    /// has yet to hear of that record (`CLO-6`).
    pub(crate) fn swarm(&self) -> [u8; 32] {
        let first = self.keys.gossip_topic();
        match self.authority.upgraded_log() {
            Some(log) => {
                Domain::ClosedSwarm.hash(&[&first, log.roster().last_exclusion().as_bytes()])
            }
            None => first,
        }
    }

    pub(crate) fn schedule_watermark(&self, cx: &mut Context<'_>) {
        let Some(replica) = self.mode.replica() else {
            return;
        };
        let at = cx.schedule.coalesce(replica.next_watermark(), cx.now);
        cx.wake_at(TopicTimer::Watermark, at);
    }

    /// Brings the next watermark forward.
    pub(crate) fn reset_trickle(&mut self, cx: &mut Context<'_>) {
        let random = cx.random_u64();
        if let Some(replica) = self.mode.replica_mut() {
            replica.hasten_watermark(cx.now, random);
        }
        self.schedule_watermark(cx);
    }

    pub(crate) fn is_in_swarm(&self) -> bool {
        self.mode
            .light()
            .is_none_or(|light| light.swarm.is_joined())
    }

    /// The other nodes that this one could dial, those in reach first.
    pub(crate) fn contacts(&self) -> Vec<(NodeId, Vec<String>)> {
        let mut contacts = self.peers.addresses_of(&self.peers.reached());
        contacts.extend(self.peers.addresses_of(&self.peers.recent(&self.authority)));
        if let Some(light) = self.mode.light() {
            contacts.extend(light.swarm.contacts());
        }
        contacts
    }

    pub(crate) fn schedule_periodic(&self, cx: &mut Context<'_>) {
        let Some(replica) = self.mode.replica() else {
            return;
        };
        let half = Duration::from_nanos(replica.comparisons.interval().as_nanos() / 2);
        let at = cx.after_jittered(half);
        cx.wake_at(TopicTimer::Periodic, cx.schedule.coalesce(at, cx.now));
    }

    /// Asks these peers to be gossip neighbours.
    pub(crate) fn join_through(&self, nodes: &[NodeId], cx: &mut Context<'_>) {
        if !self.mode.stays_in_swarm() {
            return;
        }
        let topic = self.id();
        let peers = self.peers.addresses_of(nodes);
        cx.push(Output::JoinPeers { topic, peers });
    }

    /// Joins the present swarm, or moves there from an earlier one.
    pub(crate) fn enter_swarm(&self, cx: &mut Context<'_>) {
        cx.push(Output::JoinGossip {
            topic: self.id(),
            swarm: self.swarm(),
            bootstrap: self.peers.addresses_of(&self.peers.recent(&self.authority)),
        });
    }
}
