//! What a node that keeps only recent entries may never have seen, for projections that apply old records.

use osier_core::{NodeId, Timestamp};
use redb::ReadTransaction;

use crate::schema::{ReadTables, key::TopicNo};

/// The part of a topic's history that a node has skipped or pruned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unseen {
    pub before: Timestamp,
    /// A replay node fetches moderation records from below its floor, and a light node does not.
    pub includes_moderation: bool,
}

impl Unseen {
    /// `None` if the node `me` keeps all of the topic, or has written all of it.
    pub fn read(
        txn: &ReadTransaction,
        topic: TopicNo,
        me: Option<NodeId>,
    ) -> Result<Option<Self>, redb::Error> {
        let tables = ReadTables::open(txn)?;
        let stats = tables.stats(topic)?;
        let Some(floor) = stats.summary().coverage.floor() else {
            return Ok(None);
        };
        let is_cache = tables.is_cache(topic)?;
        // A ring keeps a tip of every author.
        if let Some(me) = me
            && !is_cache
            && stats.authors == 1
            && tables.head(topic, &me)?.is_some()
        {
            return Ok(None);
        }
        Ok(Some(Self {
            before: floor.time,
            includes_moderation: is_cache,
        }))
    }
}
