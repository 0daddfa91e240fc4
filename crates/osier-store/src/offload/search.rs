//! Reads back what an older release has offloaded, to find the values among it (`VAL-4`).

use std::sync::atomic::Ordering;

use osier_core::{Entry, TopicId};
use osier_view::{Copies, Lsn};

use super::{
    DOING,
    step::{OffloadStep, STEP_ROWS},
    storage::unavailable,
    sweep::Sweep,
};
use crate::{
    error::{Result, StoreError},
    log,
    schema::{ReadTables, Tables, key::TopicNo},
    store::{Store, WriteTxn},
    value::{
        ValueKey,
        search::{adopt, doubtful_stubs, set_unindexed},
    },
};

impl Store {
    /// Has the next steps of offloading search the topic.
    pub(crate) fn ask_for_search(&self, no: TopicNo) {
        let offloader = self.offloader();
        if offloader.searched_for.lock().insert(no)
            && let Some(storage) = offloader.storage.get()
        {
            storage.wake();
        }
    }

    pub(super) fn next_search_step(
        &self,
        topic: TopicId,
        no: TopicNo,
        sweep: Sweep,
    ) -> Result<Option<OffloadStep>, StoreError> {
        // A step that fails is repeated only if somebody asks again, so that offloading goes on.
        if !self.offloader().searched_for.lock().remove(&no) {
            return Ok(None);
        }
        self.read(DOING, |txn| {
            let tables = ReadTables::lazy(txn);
            let Some(range) = tables.unindexed(no)? else {
                return Ok(None);
            };
            let wanted = doubtful_stubs(&tables, no, range, STEP_ROWS)?;
            let last = match wanted.last() {
                Some((last, _)) if wanted.len() == STEP_ROWS => *last,
                _ => range.1,
            };
            Ok(Some(OffloadStep {
                topic,
                no,
                sweep,
                wanted,
                last,
                is_search: true,
            }))
        })
    }

    pub(super) fn finish_search_step(
        &self,
        step: &OffloadStep,
        copies: Result<Copies, String>,
    ) -> Result<bool, StoreError> {
        let copies = copies.map_err(|why| self.error(DOING, unavailable(why)))?;
        let no = step.no;
        let mut answered = 0;
        self.write(DOING, |WriteTxn { tables, .. }| {
            let Some((_, end)) = tables.unindexed(no)? else {
                return Ok(());
            };
            for ((lsn, key), copy) in step.wanted.iter().zip(&copies.entries) {
                // An entry that the bucket lacks may be a value, so the search ends before it.
                let Some(copy) = copy.as_ref().filter(|copy| copy.hash() == key.hash) else {
                    break;
                };
                answered += 1;
                if let Some(stub) = tables.stub_at(no, *lsn)? {
                    let entry = log::trusted(stub.restore(copy))?;
                    self.adopt_value(tables, no, *lsn, &entry)?;
                }
            }
            let reached = match step.wanted.get(answered) {
                Some((unanswered, _)) => Lsn::new(unanswered.get() - 1),
                None => step.last,
            };
            set_unindexed(tables, no, (reached < end).then_some((reached, end)))
        })?;
        if answered > 0 {
            self.offloader().searched_for.lock().insert(no);
        }
        Ok(true)
    }

    /// Keeps an entry that is back from the bucket if it is a value, and returns whether it is.
    pub(super) fn adopt_value(
        &self,
        tables: &mut Tables<'_>,
        no: TopicNo,
        lsn: Lsn,
        entry: &Entry,
    ) -> Result<bool> {
        if ValueKey::of(entry).is_none() {
            return Ok(false);
        }
        if adopt(tables, no, lsn, entry)? {
            self.inner.retraction_flag.store(true, Ordering::SeqCst);
        }
        Ok(true)
    }
}
