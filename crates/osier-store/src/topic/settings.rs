//! A topic's local settings (`STO-228`). Those that earlier releases read stay in its record.

use osier_core::{TopicId, decode_canonical, encode_canonical};
use osier_view::Demand;
use redb::ReadableTable;
use serde::{Deserialize, Serialize};

use crate::{
    error::{Cause, Result, StoreError, ensure},
    schema::{TableSet, Transaction, key, key::TopicNo},
    store::Store,
};

/// The version of the row's encoding.
const VERSION: u8 = 1;

/// The field order is the stored form.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicSettings {
    /// Set if this is a light node, to the most that its application has asked for.
    pub light: Option<Demand>,
}

impl Store {
    /// `None` if none were ever stored.
    pub fn settings(&self, topic: TopicId) -> Result<Option<TopicSettings>, StoreError> {
        self.read_records("read a topic's settings in", |tables| {
            tables.settings(tables.number_or_unknown(&topic)?)
        })
    }

    /// Does nothing if the topic is unknown.
    pub fn edit_settings(
        &self,
        topic: TopicId,
        edit: impl FnOnce(&mut TopicSettings),
    ) -> Result<(), StoreError> {
        self.write("keep a topic's settings in", |txn| {
            if let Some(no) = txn.tables.number(&topic)? {
                let mut settings = txn.tables.settings(no)?.unwrap_or_default();
                edit(&mut settings);
                put(&mut txn.tables, no, settings)?;
            }
            Ok(())
        })
    }
}

pub(super) fn put(
    tables: &mut crate::schema::Tables<'_>,
    no: TopicNo,
    settings: TopicSettings,
) -> Result<()> {
    let row = encode_canonical(&(VERSION, settings));
    tables.settings.insert(&key::topic(no), &*row)?;
    Ok(())
}

impl<T: Transaction> TableSet<T> {
    pub(crate) fn settings(&self, no: TopicNo) -> Result<Option<TopicSettings>> {
        const WHAT: &str = "settings row";
        let Some(row) = self.settings.get(&key::topic(no))? else {
            return Ok(None);
        };
        let read = decode_canonical(WHAT, row.value(), super::TOPIC_RECORD_BYTES_MAX);
        let (version, settings): (u8, TopicSettings) = read.map_err(Cause::invalid)?;
        ensure(version == VERSION, WHAT)?;
        Ok(Some(settings))
    }
}
