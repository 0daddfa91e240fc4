//! Expired events that are not purged yet, and so remain in cached counts and sets.

use std::{collections::VecDeque, task::Poll};

use osier_nostr::{EventId, Seconds};
use redb::ReadableTable;

use crate::{
    layout::{
        key,
        row::{EventRow, damaged},
    },
    limit,
    query::{view::Snapshot, work_budget::WorkBudget},
};

/// A cursor in order of expiration.
#[derive(Debug)]
pub(crate) struct Expired {
    from: Option<[u8; 40]>,
    to: [u8; 40],
    ahead: VecDeque<EventId>,
}

impl Expired {
    pub(crate) fn by(now: Seconds) -> Self {
        Self {
            from: Some([0; 40]),
            to: key::expiry(now, &EventId::from_bytes([0xff; 32])),
            ahead: VecDeque::new(),
        }
    }

    pub(crate) fn next(
        &mut self,
        snapshot: &Snapshot,
        budget: &mut WorkBudget,
    ) -> Poll<Result<Option<(EventId, EventRow)>, redb::Error>> {
        if budget.is_exhausted() {
            return Poll::Pending;
        }
        if self.ahead.is_empty() {
            self.read(snapshot, budget)?;
        }
        let Some(id) = self.ahead.pop_front() else {
            return Poll::Ready(Ok(None));
        };
        budget.charge_rows(1);
        let row = snapshot.row(&id)?;
        let row = row.ok_or_else(|| damaged("an event that expires"))?;
        Poll::Ready(Ok(Some((id, row))))
    }

    fn read(&mut self, snapshot: &Snapshot, budget: &mut WorkBudget) -> Result<(), redb::Error> {
        let Some(from) = self.from.take() else {
            return Ok(());
        };
        for row in snapshot.tables.expiry.range(&from..=&self.to)? {
            let (key, _) = row?;
            if self.ahead.len() == limit::CURSOR_ROWS_MAX {
                self.from = Some(*key.value());
                break;
            }
            self.ahead.push_back(key::decode_expiry(key.value()));
        }
        budget.charge_rows(self.ahead.len());
        Ok(())
    }
}
