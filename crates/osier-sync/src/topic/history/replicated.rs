//! Decides which of its own entries a replay node must not prune yet: its *outbox* (`STO-225`).
//!
//! An entry stays until a trusted archive has it. In a topic without archives, any node that never
//! prunes will do. Neither gossip nor another replay node is proof of a replica.

use osier_core::{Role, Seq};
use osier_session::{Keep, Unreplicated};

use crate::{
    context::Context,
    limit::{OUTBOX_ENTRIES_MAX, UNREPLICATED_EXTRA_MAX},
    topic::{base::Base, dating::Dates, history::History, peers::peer::Peer},
};

impl History {
    /// The local entries that must not be pruned. `None` unless this node prunes. Call it after `Commits::note_dates`, or
    /// the floor stays below the entries of the commit.
    pub(super) fn unreplicated(&self, base: &Base, cx: &Context<'_>) -> Option<Unreplicated> {
        if base.role() != Role::Replay || base.mode.light().is_some() {
            return None;
        }
        let is_spared = excess_entries(base) <= UNREPLICATED_EXTRA_MAX || base.awaits_archive();
        Some(Unreplicated {
            author: base.me,
            from: is_spared.then(|| self.outbox_start(base)),
            floor_max: Dates::by_clock(base, cx).earliest(),
        })
    }

    /// Whether this is a replay node with local entries that still need a replica.
    pub(crate) fn is_unreplicated(&self, base: &Base) -> bool {
        base.role() == Role::Replay && base.own.last() >= Some(self.outbox_start(base))
    }

    pub(crate) fn outbox_start(&self, base: &Base) -> Seq {
        let archived = self.ledger.archived();
        let first = archived.first_pending(base.own.unreplicated());
        if base.awaits_archive() {
            return first;
        }
        // Nobody has undertaken to keep this topic, so the node must not wait for that.
        let last = base.own.last().map_or(0, Seq::get);
        let earliest = Seq::new(last.saturating_sub(OUTBOX_ENTRIES_MAX - 1));
        first.max(earliest.unwrap_or(Seq::FIRST))
    }

    /// Whether another write must be refused, because there is no room to keep it for an archive.
    pub(crate) fn is_outbox_full(&self, base: &Base) -> bool {
        // A node that offloads counts more entries than its disk holds.
        let may_offload = base.mode.compares() && base.commits.is_whole() && base.knows_buckets();
        if base.role() != Role::Replay || may_offload || excess_entries(base) < OUTBOX_ENTRIES_MAX {
            return false;
        }
        let waiting = base.own.last().map_or(0, |last| {
            self.ledger
                .archived()
                .pending_in(self.outbox_start(base)..=last)
        });
        // An archive in reach may have them already, and be about to say so.
        let is_receiving = |node, peer: &Peer| {
            let is_answering = peer.proof().is_some() || peer.reported_outcome().is_open();
            base.confirms_entries(node) && peer.is_reached() && is_answering
        };
        waiting >= OUTBOX_ENTRIES_MAX
            && base.awaits_archive()
            && base.peers.matching(is_receiving).is_empty()
    }
}

/// How many entries this node holds beyond its size.
fn excess_entries(base: &Base) -> u64 {
    let size = match base.keep() {
        Some(Keep::Newest { entries }) => entries,
        Some(Keep::Within { .. }) | None => 0,
    };
    base.commits.entries().saturating_sub(size)
}
