//! What the quarantine holds of authors whose write access has ended (`ENT-242`).

use osier_core::{Entry, Head, TopicId, Verified};

use super::{access, quarantine};
use crate::{
    Store, StoreError,
    commit::topic_txn::TopicTxn,
    error::Result,
    retraction,
    schema::{ReadTables, key, key::TopicNo, table::Scan},
};

impl Store {
    /// The last such entry of each author, and the number of them.
    pub fn set_aside(&self, topic: TopicId) -> Result<Vec<(Head, u64)>, StoreError> {
        self.read_topic("read what is set aside in", topic, read)
    }

    /// Keeps revoked entries that an upload is about to take out of the bucket. If they were offloaded, those are the last
    /// copies (`TIE-203`). Returns false if one of their authors may write again.
    pub fn set_aside_uploaded(
        &self,
        id: TopicId,
        entries: &[Verified<Entry>],
    ) -> Result<bool, StoreError> {
        self.write("set revoked entries aside in", |txn| {
            let no = txn.tables.number_or_unknown(&id)?;
            let mut topic = TopicTxn::open(txn, id, no)?;
            let mut are_revoked = true;
            for entry in entries {
                let author = entry.signer();
                if access::cut(topic.tables, no, &author)?.is_none() {
                    are_revoked = false;
                } else if !access::keeps_nothing(topic.tables, no, &author)?
                    && topic.tables.find(no, &entry.hash())?.is_none()
                {
                    let entry = retraction::without_retracted_text(&mut topic, entry)?;
                    quarantine::set_aside(topic.tables, no, &entry)?;
                }
            }
            Ok(are_revoked)
        })
    }
}

pub(crate) fn read(tables: &ReadTables, no: TopicNo) -> Result<Vec<(Head, u64)>> {
    let mut found = Vec::new();
    for author in quarantine::authors(tables, no)? {
        if access::read(tables, no, &author)?.is_none_or(|row| row.revoked.is_none()) {
            continue;
        }
        let last = tables
            .waiting
            .keys(key::prefix((no, author)))?
            .next_back()
            .transpose()?;
        if let Some((author, seq, hash)) = last {
            let entries = quarantine::usage(tables, no, &author)?.entries;
            found.push((Head { author, seq, hash }, entries.into()));
        }
    }
    Ok(found)
}
