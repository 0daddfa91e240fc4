//! Takes back the dropping of text, as far as that is possible (`CMP-43`).

use osier_core::{DropReason, TopicId};
use osier_view::{LogRow, Lsn, MissingText};

use crate::{
    error::StoreError,
    log,
    log::missing_text,
    schema::{Tables, key::TopicNo},
    store::Store,
};

const DOING: &str = "list dropped text as missing in";

/// Log rows visited per transaction.
const STEP_ROWS: usize = 16_384;

/// Like [`STEP_ROWS`], in bytes of entries.
const STEP_BYTES: usize = 16 * 1024 * 1024;

impl Store {
    /// Counts the items on disk that were dropped for `reason` as missing text, so that another
    /// node's copy fills them in. Returns all that the topic then lacks.
    pub fn want_text(&self, topic: TopicId, reason: DropReason) -> Result<MissingText, StoreError> {
        let mut next = Some(Lsn::START);
        while let Some(after) = next {
            next = self.write(DOING, |txn| {
                let no = txn.tables.number_or_unknown(&topic)?;
                step(&mut txn.tables, (no, after), reason)
            })?;
        }
        self.read_topic(DOING, topic, crate::schema::ReadTables::missing_text)
    }
}

/// Returns the position to go on from.
fn step(
    tables: &mut Tables<'_>,
    (no, after): (TopicNo, Lsn),
    reason: DropReason,
) -> crate::error::Result<Option<Lsn>> {
    let page = log::rows(
        (&tables.log, &tables.body),
        (no, after),
        STEP_ROWS,
        STEP_BYTES,
    )?;
    for (lsn, row) in &page.rows {
        let LogRow::Local(entry) = row else { continue };
        let items = entry.items().iter().zip(0..);
        let dropped = items.filter(|(item, _)| item.reason() == Some(reason));
        let mut wanted: Vec<u16> = dropped.map(|(_, number)| number).collect();
        if wanted.is_empty() {
            continue;
        }
        wanted.extend(tables.missing_items(no, *lsn)?);
        wanted.sort_unstable();
        wanted.dedup();
        missing_text::set(tables, no, *lsn, &wanted)?;
    }
    Ok(page.rows.last().map(|(lsn, _)| *lsn))
}
