//! Maps between event ids and the documents of one segment.

use osier_nostr::EventId;
use tantivy::{
    DocId, DocSet, SegmentReader, TERMINATED, Term, columnar::Column, schema::IndexRecordOption,
};

use crate::fulltext::{error::Result, schema};

pub(super) struct Columns {
    id: [Column<u64>; 4],
    time: Column<u64>,
    audience: Column<u64>,
}

impl Columns {
    pub(super) fn open(segment: &SegmentReader) -> Result<Self> {
        let [a, b, c, d] = schema::ID_COLUMNS.map(|name| segment.fast_fields().u64(name));
        Ok(Self {
            id: [a?, b?, c?, d?],
            time: segment.fast_fields().u64(schema::TIME_COLUMN)?,
            audience: segment.fast_fields().u64(schema::AUDIENCE_COLUMN)?,
        })
    }

    pub(super) fn id(&self, doc: DocId) -> EventId {
        let mut id = [0; 32];
        for (part, column) in id.as_chunks_mut().0.iter_mut().zip(&self.id) {
            *part = column.values.get_val(doc).to_be_bytes();
        }
        EventId::from_bytes(id)
    }

    pub(super) fn audience(&self, doc: DocId) -> u64 {
        self.audience.values.get_val(doc)
    }

    pub(super) fn time(&self, doc: DocId) -> u64 {
        self.time.values.get_val(doc)
    }
}

/// The document with this key, which may be marked as deleted. A segment has at most one.
pub(super) fn find(segment: &SegmentReader, key: &Term) -> Result<Option<DocId>> {
    let keys = segment.inverted_index(schema::KEY)?;
    let postings = keys.read_postings(key, IndexRecordOption::Basic)?;
    Ok(postings
        .map(|postings| postings.doc())
        .filter(|doc| *doc != TERMINATED))
}

/// The ids of the live documents that start with this byte.
pub(super) fn ids_with_prefix(segment: &SegmentReader, prefix: u8) -> Result<Vec<EventId>> {
    let keys = segment.inverted_index(schema::KEY)?;
    let columns = Columns::open(segment)?;
    let mut terms = keys.terms().range().ge([prefix]).into_stream()?;
    let mut ids = Vec::new();
    while let Some((key, info)) = terms.next()
        && key.starts_with(&[prefix])
    {
        let postings = keys.read_postings_from_terminfo(info, IndexRecordOption::Basic)?;
        if !segment.is_deleted(postings.doc()) {
            ids.push(columns.id(postings.doc()));
        }
    }
    Ok(ids)
}
