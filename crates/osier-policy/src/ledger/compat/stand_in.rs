//! Archives that sign no checkpoints (`CMP-226`).
//!
//! Each session with one stands in for a checkpoint. It has a single run, whose positions are
//! counts of entries.

use osier_core::{
    Checkpoint, Currency, NodeId, RunRow, SetSum, StateHash, StoreId, Timestamp, Tips, TopicId,
    Version,
};

use crate::ledger::{Change, Heard, Ledger, statement::Statement};

impl Heard {
    /// Stands in for the checkpoint of a release that signs none. A session that began at `time`
    /// showed this history.
    pub fn unsigned(
        (topic, node): (TopicId, NodeId),
        (set, state): (SetSum, StateHash),
        currency: Currency,
        time: Timestamp,
    ) -> Self {
        let checkpoint = Checkpoint {
            topic,
            store: StoreId::UNNAMED,
            run: 0,
            run_start: 0,
            // Such a release does not say where its log ends, and the count is the closest thing.
            version: Version {
                position: set.count(),
                sequence: 0,
            },
            time,
            set,
            state,
            tips: Tips {
                after: set.count(),
                hashes: Vec::new(),
            },
            currency,
            complete_until: (currency == Currency::Current).then_some(time),
            covers: Vec::new(),
        };
        Self {
            node,
            checkpoint,
            signed: None,
            at: time,
        }
    }
}

impl Ledger {
    /// Makes way for a stand-in, since the latest session holds. Returns `false` for a partial store
    /// that has shrunk, which is another store.
    pub(in crate::ledger) fn admit_stand_in(&mut self, new: &Statement) -> bool {
        let Some(old) = self.stores.newest_of(new.key()) else {
            return true;
        };
        if new.entries() < old.entries() && new.checkpoint.currency == Currency::Partial {
            return false;
        }
        let is_same = new.point == old.point && new.checkpoint.state == old.checkpoint.state;
        if !is_same && new.entries() <= old.entries() {
            // A revocation has lowered the count, so holding as many entries proves nothing.
            let row = self.vector.row(new.point.run);
            self.vector.set(RunRow { held: 0, ..row });
            self.announcements.remove(new.point.run);
        }
        true
    }

    /// After an upgrade a store has a name. One that is not partial is the same store as before.
    pub(in crate::ledger) fn retire_stand_ins(&mut self) {
        let mut continued = Vec::new();
        for named in self.stores.newest() {
            if let Some(unnamed) = self.stores.newest_of((named.node, StoreId::UNNAMED))
                && named.checkpoint.store != StoreId::UNNAMED
                && named.is_held(&self.vector)
                && named.checkpoint.currency != Currency::Partial
                && unnamed.entries() <= named.entries()
            {
                continued.push((unnamed.key(), unnamed.point.run));
            }
        }
        for (store, run) in continued {
            self.stores.remove(store);
            self.announcements.remove(run);
            self.note(Change::Standing);
        }
    }
}
