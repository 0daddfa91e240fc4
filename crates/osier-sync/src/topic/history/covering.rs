//! Finds out which checkpoints this node covers (`CMP-206`, `CMP-207`).
//!
//! A session proves it for its own snapshot. Otherwise the local state hash does, or a lookup of the checkpoint's tips. The
//! ledger adds what the covered checkpoints say of each other.

use std::sync::Arc;

use osier_core::{Instant, NodeId, StateHash};
use osier_policy::{Account, Heard};
use osier_session::{LogEnd, Summary};

use crate::topic::{base::Base, history::History, peers::claim::agree};

impl History {
    /// What the ledger says of a node, or of this node's earlier stores.
    pub(crate) fn account(&self, base: &Base, node: NodeId) -> Account {
        // A former archive could not declare lost what it has announced, and nobody counts on that any more.
        let is_former_archive = base.authority.is_closed()
            && self.ledger.is_own(node)
            && !base.authority.is_barred()
            && !base.answers_as_archive();
        if !base.commits.is_whole() || is_former_archive {
            return Account::Settled;
        }
        self.ledger.account(node, base.peers.is_drained(node))
    }

    /// The archives that have announced entries which are not held. This node may be among them.
    pub(crate) fn archives_ahead(&self, base: &Base) -> Vec<NodeId> {
        let mut ahead = base
            .peers
            .matching(|node, _| base.authority.is_archive(node));
        ahead.push(base.me);
        ahead.retain(|node| self.account(base, *node) == Account::Ahead);
        ahead
    }

    /// Records that a session has proved that this node holds all of a peer's checkpoint.
    pub(crate) fn cover_presented(&mut self, base: &mut Base, heard: &Arc<Heard>) {
        if let Some(peer) = base.peers.get_mut(&heard.node) {
            peer.cover_presented(heard);
        }
        if base.authority.is_archive(heard.node) {
            self.cover(base, heard);
        }
    }

    /// The same for a session that this node served. Its snapshot may hold commits of which
    /// watchers have not been told, and `complete_until` must not run ahead of them.
    pub(crate) fn cover_once_reported(&mut self, base: &mut Base, heard: Arc<Heard>) {
        let last = base.commits.batches_with_entries().next_back();
        match last {
            Some(last) => {
                self.awaited_covers.insert(heard.node, (last, heard));
            }
            None => self.cover_presented(base, &heard),
        }
    }

    /// Covers the checkpoints whose commits have all been reported.
    pub(crate) fn cover_reported(&mut self, base: &mut Base) {
        let progress = base.commits.report_progress();
        for (node, (last, heard)) in std::mem::take(&mut self.awaited_covers) {
            if progress.has_reported(last) {
                self.cover_presented(base, &heard);
            } else {
                self.awaited_covers.insert(node, (last, heard));
            }
        }
    }

    pub(crate) fn cover(&mut self, base: &mut Base, heard: &Heard) {
        if base.commits.is_whole() {
            self.ledger.cover(heard);
            self.on_ledger_news(base);
        }
    }

    /// Records that a session has brought the first `entries` that a node has announced without a checkpoint.
    pub(crate) fn cover_hint(&mut self, base: &Base, node: NodeId, entries: u64) {
        self.ledger.cover_hint(node, entries);
        // A node that prunes has not kept them, so the session has only corrected the count.
        if !base.commits.is_whole() {
            self.ledger.reopen_hint(node);
        }
    }

    /// Records that a cache holds an archive's whole log.
    pub(crate) fn cover_log(&mut self, archive: NodeId, end: &LogEnd) {
        self.ledger.cover_point(end.point);
        self.ledger.cover_hint(archive, end.summary.set.count());
    }

    /// Called when the store has dropped its first entries.
    pub(crate) fn forget_coverage(&mut self) {
        self.ledger.forget_coverage();
    }

    /// Called when a commit has extended the log.
    pub(crate) fn follow_log(&mut self, base: &Base) {
        self.ledger.advance(base.commits.held().last.get());
    }

    /// Remembers a summary that an archive has shown without a checkpoint.
    pub(crate) fn note_summary(
        &mut self,
        base: &mut Base,
        node: NodeId,
        theirs: &Summary,
        now: Instant,
    ) {
        let entries = theirs.set.count();
        if agree(&base.commits.held().summary, theirs) {
            if base.commits.is_whole() && self.ledger.cover_hint(node, entries) {
                base.facts_changed.set();
            }
        } else {
            self.hint(base, node, entries, Some(theirs.state), now);
        }
    }

    /// Remembers that an archive has announced one more entry.
    pub(crate) fn note_announced_entry(&mut self, base: &mut Base, node: NodeId, now: Instant) {
        let entries = self.ledger.announced(node).saturating_add(1);
        self.hint(base, node, entries, None, now);
    }

    fn hint(
        &mut self,
        base: &mut Base,
        node: NodeId,
        entries: u64,
        state: Option<StateHash>,
        now: Instant,
    ) {
        if base.authority.is_archive(node)
            && base.commits.is_whole()
            && self.ledger.hint(node, entries, state)
        {
            base.peer_mut(node, now).comparison.note_announcement(now);
            base.facts_changed.set();
        }
    }

    /// Called when the ledger has a new checkpoint, or covers more.
    pub(crate) fn on_ledger_news(&mut self, base: &mut Base) {
        self.inspections.repeat();
        self.cover_by_state(base);
        base.facts_changed.set();
    }

    /// Called whenever the local state changes, since the next commit may change it again.
    pub(crate) fn cover_by_state(&mut self, base: &mut Base) {
        let Summary { set, state, .. } = base.commits.held().summary;
        if !base.commits.is_whole() {
            return;
        }
        let had_hint =
            base.commits.held().holes == 0 && self.ledger.cover_state_without_holes(state);
        if self.ledger.cover_state(set, state) || had_hint {
            base.facts_changed.set();
        }
    }
}
