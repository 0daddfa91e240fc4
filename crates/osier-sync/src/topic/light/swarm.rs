//! While no archive is in reach, the members that show a topic go on talking by gossip (`LGT-11`).

use std::collections::{BTreeSet, VecDeque};

use osier_core::{Entry, Head, Instant, NodeId, Retraction, Verified};
use osier_session::PeerAddress;

use crate::{
    context::Context,
    limit::{
        GOSSIP_PAYLOAD_BYTES_MAX, LIVE_AUTHORS_MAX, MEMBERS_INTRODUCED_MAX,
        OWN_ENTRIES_REPEATED_MAX, SWARM_OF_CROWD_AFTER,
    },
    output::Output,
    schedule::TopicTimer,
    topic::{Topic, peers::peer::SessionLink},
};

#[derive(Debug)]
pub(super) struct Swarm {
    is_joined: bool,
    /// When to join it, unless an archive is back by then.
    join_at: Option<Instant>,
    /// Whom to join it through, as the home archive has said.
    pub(super) members: Vec<PeerAddress>,
    /// The authors that an archive has lately counted. A cache lacks their grants.
    writers: BTreeSet<NodeId>,
    /// The latest own entries, for neighbours that come after they were written.
    written: VecDeque<Verified<Entry>>,
}

impl Swarm {
    pub(super) fn new(heads: &[Head]) -> Self {
        Self {
            is_joined: false,
            join_at: None,
            members: Vec::new(),
            writers: heads.iter().map(|head| head.author).collect(),
            written: VecDeque::new(),
        }
    }

    /// Whether it is time to be in a swarm that `is_needed`.
    fn is_due(&mut self, is_needed: bool, cx: &mut Context<'_>) -> bool {
        if !is_needed {
            self.join_at = None;
            return false;
        }
        if self.is_joined || self.members.len() < MEMBERS_INTRODUCED_MAX {
            return true;
        }
        let at = *self
            .join_at
            .get_or_insert_with(|| cx.after_jittered(SWARM_OF_CROWD_AFTER));
        if cx.now < at {
            cx.wake_at(TopicTimer::Swarm, at);
        }
        at <= cx.now
    }

    pub(super) fn set_writers(&mut self, writers: &[NodeId]) {
        self.writers = writers.iter().copied().take(LIVE_AUTHORS_MAX).collect();
    }

    pub(super) fn add_writers(&mut self, entries: &[Verified<Entry>]) {
        let room = LIVE_AUTHORS_MAX.saturating_sub(self.writers.len());
        self.writers
            .extend(entries.iter().take(room).map(Verified::signer));
    }
}

impl Topic {
    pub(crate) fn is_in_swarm(&self) -> bool {
        self.light
            .as_ref()
            .is_none_or(|light| light.swarm.is_joined)
    }

    /// The other nodes that this one could dial, those in reach first.
    pub(crate) fn contacts(&self) -> Vec<(NodeId, Vec<String>)> {
        let mut contacts = self.addresses_of(&self.reached_peers());
        contacts.extend(self.addresses_of(&self.recent_peers()));
        let members = self.light.iter().flat_map(|light| &light.swarm.members);
        contacts.extend(members.map(|member| (member.node, member.addresses.clone())));
        contacts
    }

    pub(super) fn update_swarm(&mut self, cx: &mut Context<'_>) {
        let archives = self.peers_where(|node, peer| {
            peer.link == SessionLink::Up && self.is_archive(node) && !peer.has_left_topic()
        });
        let has_failed = self.is_in_swarm() || self.completion.is_failed();
        let is_needed = archives.is_empty() && has_failed && self.is_shown();
        let is_wanted = self
            .light
            .as_mut()
            .is_some_and(|light| light.swarm.is_due(is_needed, cx));
        if is_wanted == self.is_in_swarm() {
            return;
        }
        let mut bootstrap = self.addresses_of(&self.recent_peers());
        bootstrap.retain(|(node, _)| !self.is_archive(*node));
        let Some(light) = &mut self.light else {
            return;
        };
        light.swarm.is_joined = is_wanted;
        let topic = cx.topic;
        if is_wanted {
            let members = light.swarm.members.iter();
            bootstrap.extend(members.map(|member| (member.node, member.addresses.clone())));
            let swarm = self.swarm();
            return cx.push(Output::JoinGossip {
                topic,
                swarm,
                bootstrap,
            });
        }
        cx.push(Output::LeaveGossip { topic });
        for node in self.peers_where(|_, peer| peer.neighbor) {
            self.update_link(node, |peer| peer.neighbor = false, cx);
        }
    }

    /// Whether to take an author's entries without an archive's word.
    pub(super) fn may_have_access(&self, author: NodeId) -> bool {
        let light = self.light.as_ref();
        let was_counted = light.is_some_and(|light| light.swarm.writers.contains(&author));
        self.write_denial(author).is_none()
            || was_counted && self.closed.is_none() && self.grant_of(author).is_none()
    }

    pub(crate) fn remember_written(&mut self, entries: &[Verified<Entry>]) {
        if let Some(light) = &mut self.light {
            let written = &mut light.swarm.written;
            let small = entries
                .iter()
                .filter(|entry| entry.size() <= GOSSIP_PAYLOAD_BYTES_MAX);
            written.extend(small.cloned());
            written.drain(..written.len().saturating_sub(OWN_ENTRIES_REPEATED_MAX));
        }
    }

    /// Gossips the latest pending entries again. No session would bring them to a new neighbour.
    pub(crate) fn repeat_written(&mut self, cx: &mut Context<'_>) {
        if let Some(light) = &mut self.light {
            let archived = self.ledger.archived();
            let written = &mut light.swarm.written;
            let retracted: Vec<_> = written
                .iter()
                .filter_map(|entry| Retraction::of(entry))
                .map(|record| record.target())
                .collect();
            written.retain(|entry| {
                let mut targets = Retraction::targets_for(entry);
                !archived.contains(entry.header().seq())
                    && !targets.any(|(target, _)| retracted.contains(&target))
            });
            let entries = written.iter().cloned().collect();
            self.gossip_own(entries, cx);
        }
    }
}
