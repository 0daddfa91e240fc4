//! Decides which of its own entries a replay node must not prune yet: its *outbox* (`STO-225`).
//!
//! An entry stays until a trusted archive has it. In a topic without archives, any node that never
//! prunes will do. Neither gossip nor another replay node is proof of a replica.

use osier_core::{Currency, NodeId, Role, Seq};
use osier_session::{Keep, Summary};

use super::{Topic, peers::peer::Peer};
use crate::limit::{OUTBOX_ENTRIES_MAX, UNREPLICATED_EXTRA_MAX};

/// Whether a peer never prunes. A former replay node of an earlier release still has a floor.
pub(crate) fn keeps_all(role: Role, summary: &Summary) -> bool {
    role != Role::Replay && summary.coverage.is_complete()
}

impl Topic {
    /// Records that a session has shown a node that never prunes to hold the chain up to `upto`.
    pub(super) fn mark_replicated(&mut self, node: NodeId, upto: Option<Seq>) {
        if self.confirms_entries(node) || !self.awaits_archive() {
            self.own.mark_replicated(upto);
        }
    }

    /// The first local entry that must not be pruned. `None` if any may be.
    pub(super) fn unreplicated(&self, me: NodeId) -> Option<(NodeId, Seq)> {
        let is_spared = self.role == Role::Replay
            && (self.excess_entries() <= UNREPLICATED_EXTRA_MAX || self.awaits_archive());
        is_spared.then(|| (me, self.outbox_start()))
    }

    /// Whether this is a replay node with local entries that still need a replica.
    pub(super) fn is_unreplicated(&self) -> bool {
        self.role == Role::Replay && self.own.last() >= Some(self.outbox_start())
    }

    pub(super) fn outbox_start(&self) -> Seq {
        let archived = self.ledger.archived();
        let first = archived.first_pending(self.own.unreplicated());
        if self.awaits_archive() {
            return first;
        }
        // Nobody has undertaken to keep this topic, so the node must not wait for that.
        let last = self.own.last().map_or(0, Seq::get);
        let earliest = Seq::new(last.saturating_sub(OUTBOX_ENTRIES_MAX - 1));
        first.max(earliest.unwrap_or(Seq::FIRST))
    }

    /// Whether another write must be refused, because there is no room to keep it for an archive.
    pub(super) fn is_outbox_full(&self) -> bool {
        // A node that offloads counts more entries than its disk holds.
        let may_offload = !self.is_light() && self.is_whole() && !self.buckets.is_empty();
        if self.role != Role::Replay || may_offload || self.excess_entries() < OUTBOX_ENTRIES_MAX {
            return false;
        }
        let waiting = self.own.last().map_or(0, |last| {
            self.ledger
                .archived()
                .pending_in(self.outbox_start()..=last)
        });
        // An archive in reach may have them already, and be about to say so.
        let is_receiving = |node, peer: &Peer| {
            let is_answering = peer.proof().is_some() || peer.reported_outcome().is_open();
            self.confirms_entries(node) && peer.is_reached() && is_answering
        };
        waiting >= OUTBOX_ENTRIES_MAX
            && self.awaits_archive()
            && self.peers_where(is_receiving).is_empty()
    }

    /// Whether the topic has an archive to wait for.
    fn awaits_archive(&self) -> bool {
        self.closed.is_some() || self.peers.keys().any(|node| self.keeps_entries(*node))
    }

    /// Whether a node is an archive in more than name. A replay node prunes sooner or later, unless it
    /// has a bucket to offload to.
    pub(super) fn keeps_entries(&self, node: NodeId) -> bool {
        let Some(peer) = self.peers.get(&node).filter(|_| self.is_archive(node)) else {
            return false;
        };
        let presented = peer.presented.as_ref();
        let is_partial = presented
            .is_some_and(|presented| presented.heard.checkpoint.currency == Currency::Partial);
        peer.claimed_role != Role::Replay || !self.buckets.is_empty() && !is_partial
    }

    /// How many entries this node holds beyond its size.
    const fn excess_entries(&self) -> u64 {
        let size = match self.keep {
            Some(Keep::Newest { entries }) => entries,
            Some(Keep::Within { .. }) | None => 0,
        };
        self.held.summary.set.count().saturating_sub(size)
    }

    /// The last local entry. `None` without write access, since it may be in quarantine.
    pub(super) fn last_own(&self, me: NodeId) -> Option<Seq> {
        if self.write_denial(me).is_some() {
            return None;
        }
        self.own.last()
    }
}
