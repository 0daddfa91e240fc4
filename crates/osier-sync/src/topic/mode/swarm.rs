//! What a light node needs to go on by gossip while no archive is in reach (`LGT-11`).

use std::collections::{BTreeSet, VecDeque};

use osier_core::{Entry, Head, Instant, NodeId, Retraction, Verified};
use osier_policy::Archived;
use osier_session::PeerAddress;

use crate::{
    context::Context,
    limit::{
        GOSSIP_PAYLOAD_BYTES_MAX, LIVE_AUTHORS_MAX, MEMBERS_INTRODUCED_MAX,
        OWN_ENTRIES_REPEATED_MAX, SWARM_OF_CROWD_AFTER,
    },
    schedule::TopicTimer,
};

#[derive(Debug)]
pub(crate) struct Swarm {
    pub(super) is_joined: bool,
    /// When to join it, unless an archive is back by then.
    join_at: Option<Instant>,
    /// Whom to join it through, as the home archive has said.
    pub(super) members: Vec<PeerAddress>,
    /// The authors that an archive has lately counted. A cache lacks their grants.
    pub(super) writers: BTreeSet<NodeId>,
    /// The latest own entries, for neighbours that come after they were written.
    pub(super) written: VecDeque<Verified<Entry>>,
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
    pub(crate) fn is_due(&mut self, is_needed: bool, cx: &mut Context<'_>) -> bool {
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

    pub(crate) fn set_writers(&mut self, writers: &[NodeId]) {
        self.writers = writers.iter().copied().take(LIVE_AUTHORS_MAX).collect();
    }

    pub(crate) fn add_writers(&mut self, entries: &[Verified<Entry>]) {
        let room = LIVE_AUTHORS_MAX.saturating_sub(self.writers.len());
        self.writers
            .extend(entries.iter().take(room).map(Verified::signer));
    }

    pub(crate) const fn set_joined(&mut self, is_joined: bool) {
        self.is_joined = is_joined;
    }

    pub(crate) fn set_members(&mut self, members: Vec<PeerAddress>) {
        self.members = members;
    }

    pub(crate) fn contacts(&self) -> impl Iterator<Item = (NodeId, Vec<String>)> {
        self.members
            .iter()
            .map(|member| (member.node, member.addresses.clone()))
    }

    pub(crate) fn has_writer(&self, author: NodeId) -> bool {
        self.writers.contains(&author)
    }

    pub(crate) fn remember_written(&mut self, entries: &[Verified<Entry>]) {
        let small = entries
            .iter()
            .filter(|entry| entry.size() <= GOSSIP_PAYLOAD_BYTES_MAX);
        self.written.extend(small.cloned());
        self.written
            .drain(..self.written.len().saturating_sub(OWN_ENTRIES_REPEATED_MAX));
    }

    /// The latest own entries that are neither archived nor retracted.
    pub(crate) fn pending_written(&mut self, archived: &Archived) -> Vec<Verified<Entry>> {
        let retracted: Vec<_> = self
            .written
            .iter()
            .filter_map(|entry| Retraction::of(entry))
            .map(|record| record.target())
            .collect();
        self.written.retain(|entry| {
            let mut targets = Retraction::targets_for(entry);
            !archived.contains(entry.header().seq())
                && !targets.any(|(target, _)| retracted.contains(&target))
        });
        self.written.iter().cloned().collect()
    }

    pub(crate) const fn is_joined(&self) -> bool {
        self.is_joined
    }
}
