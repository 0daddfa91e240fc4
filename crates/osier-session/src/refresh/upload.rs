//! The entries that a light node hands to a provider, batch by batch, and what the receipts say (`LGT-8`).

use std::collections::{BTreeSet, VecDeque};

use osier_core::{
    Entry, EntryHash, Head, Kind, NodeId, Seq, SetSum, SignedEntry, Verified, WireEntry,
};
use osier_view::{View, ViewError};

use super::{Receipt, RefreshOrder};
use crate::{
    excerpt::stored_entry,
    fault::Violation,
    limit::{BATCH_BYTES_TARGET, DELIVERY_ENTRIES_MAX},
    transfer::damaged,
};

#[derive(Debug, Default)]
pub(crate) struct Upload {
    /// These go first, in batches of their own.
    urgent: VecDeque<Head>,
    unsent: VecDeque<Head>,
    /// The batch that awaits its receipt.
    sent: Vec<Head>,
    rejected: BTreeSet<(NodeId, Seq)>,
}

/// One batch, as its receipt divides it.
#[derive(Debug)]
pub(super) struct Answered {
    pub(super) taken: Vec<Head>,
    pub(super) rejected: Vec<Head>,
}

impl Upload {
    pub(crate) fn of(entries: Vec<Head>) -> Self {
        Self {
            unsent: entries.into(),
            ..Self::default()
        }
    }

    /// The pending entries. One that has left the cache is pending again after a revocation or a loss.
    pub(super) fn of_outbox(
        view: &dyn View,
        author: NodeId,
        order: &RefreshOrder,
    ) -> Result<Self, ViewError> {
        let mut outbox = BTreeSet::from_iter(view.quarantined_chain(&author, order.outbox)?);
        for (seq, hash) in view.chain(&author, Seq::new(order.outbox.get() - 1), usize::MAX)? {
            outbox.insert(Head { author, seq, hash });
        }
        let mut upload = Self::default();
        let is_retraction = |entry: Verified<Entry>| entry.header().kind() == Kind::RETRACTION;
        for place in outbox {
            if order.retracts_first && read(view, &place)?.is_some_and(is_retraction) {
                upload.urgent.push_back(place);
            } else {
                upload.unsent.push_back(place);
            }
        }
        Ok(upload)
    }

    /// `None` once all are sent.
    pub(crate) fn next_batch(
        &mut self,
        view: &dyn View,
    ) -> Result<Option<Vec<WireEntry>>, ViewError> {
        let mut entries = Vec::new();
        let mut bytes = 0;
        let queue = if self.urgent.is_empty() {
            &mut self.unsent
        } else {
            &mut self.urgent
        };
        while entries.len() < DELIVERY_ENTRIES_MAX
            && bytes < BATCH_BYTES_TARGET
            && let Some(place) = queue.pop_front()
        {
            if let Some(entry) = read(view, &place)? {
                bytes += entry.size();
                self.sent.push(place);
                entries.push(entry.to_wire());
            }
        }
        Ok((!entries.is_empty()).then_some(entries))
    }

    pub(super) fn on_receipt(&mut self, receipt: &Receipt) -> Result<Answered, Violation> {
        let sum: SetSum = self.sent.iter().map(|place| place.hash).collect();
        if receipt.batch != sum {
            return Err(Violation::MarkerRequest);
        }
        let named: BTreeSet<&EntryHash> = receipt.rejected.iter().collect();
        let (rejected, taken): (Vec<Head>, _) = self
            .sent
            .drain(..)
            .partition(|place| named.contains(&place.hash));
        self.rejected
            .extend(rejected.iter().map(|place| (place.author, place.seq)));
        Ok(Answered { taken, rejected })
    }

    /// After a fork, a position has several entries. It stays pending until the provider has taken them all.
    pub(super) fn archived(&self, answered: &Answered, me: NodeId) -> Vec<Seq> {
        let own = answered.taken.iter().filter(|place| place.author == me);
        let mut positions: BTreeSet<Seq> = own.map(|place| place.seq).collect();
        positions.retain(|seq| !self.rejected.contains(&(me, *seq)));
        for place in self
            .urgent
            .iter()
            .chain(&self.unsent)
            .filter(|place| place.author == me)
        {
            positions.remove(&place.seq);
        }
        Vec::from_iter(positions)
    }
}

fn read(view: &dyn View, place: &Head) -> Result<Option<Verified<Entry>>, ViewError> {
    match stored_entry(view, &place.hash)? {
        None => quarantined_entry(view, place),
        cached => Ok(cached),
    }
}

/// Reads an entry that is outside the log.
pub fn quarantined_entry(
    view: &dyn View,
    place: &Head,
) -> Result<Option<Verified<Entry>>, ViewError> {
    let parsed = view
        .quarantined_entry(place)?
        .map(SignedEntry::parse)
        .transpose();
    let entry = parsed.map_err(|_| damaged(&place.hash))?;
    Ok(entry.map(SignedEntry::trust_stored))
}
