//! Lists text as missing that was erased for a record which the space has not taken (`CLO-17`).

use osier_core::{EntryHash, NodeId, Retraction, Seq};

use super::due;
use crate::{
    acl::quarantine,
    cache::screen,
    commit::topic_txn::TopicTxn,
    error::Result,
    log::{self, missing_text},
    value,
};

/// An entry and the values about it, unless another record removes them too.
pub(super) fn target(topic: &mut TopicTxn<'_, '_>, target: EntryHash) -> Result<()> {
    let no = topic.no;
    screen::forget(topic, target)?;
    for lsn in topic.tables.named_by(no, (target, NodeId::NOBODY))? {
        if let Some(stub) = topic.tables.stub_at(no, lsn)? {
            let items: Vec<u16> = stub.gone.into_keys().collect();
            missing_text::set(topic.tables, no, lsn, &items)?;
            due::add(topic, lsn)?;
            continue;
        }
        let entry = log::trusted(topic.tables.entry_at(no, lsn)?)?;
        if !topic.tables.is_retracted(no, &entry)? {
            missing_text::note(topic.tables, no, lsn, &entry)?;
            value::index(topic.tables, no, lsn, &entry)?;
        }
    }
    Ok(())
}

/// What the entries that are set aside of a device retract. Its retractions of its own entries always count.
pub(super) fn targets_of(topic: &mut TopicTxn<'_, '_>, device: NodeId) -> Result<()> {
    let no = topic.no;
    for place in quarantine::chain(topic.tables, no, device, Seq::FIRST)? {
        if let Some(entry) = quarantine::get(topic.tables, no, &place)?
            && let Some(record) = Retraction::of(&*log::trusted(entry)?)
            && let Some(lsn) = topic.tables.find(no, &record.target())?
            && topic.tables.header_at(no, lsn)?.0.author() != device
        {
            target(topic, record.target())?;
        }
    }
    Ok(())
}
