//! Whose retractions count: the author's and the owner's (`RET-2`). In a closed space, those of any device of the
//! author's member do, and the roster takes the owner's place (`CLO-9`).

use std::collections::BTreeSet;

use osier_core::{Entry, EntryHash, NodeId, Note, Retraction};
use osier_view::Lsn;
use redb::ReadableTable;

use super::reinstate;
use crate::{
    commit::topic_txn::TopicTxn,
    error::Result,
    schema::{
        TableSet, Transaction,
        key::{self, TopicNo},
        table::Scan,
    },
    store::WriteTxn,
};

/// The position under which the table `retraction` lists a record of the roster. Its signer is nobody.
pub(super) const IN_ROSTER: Lsn = Lsn::START;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Authority {
    owner: NodeId,
    /// The control topic of the topic's closed space.
    space: Option<TopicNo>,
}

impl Authority {
    pub(crate) fn of(tables: &TableSet<impl Transaction>, no: TopicNo) -> Result<Self> {
        let ticket = tables.ticket(no)?;
        let space = ticket.as_ref().and_then(osier_core::Ticket::closed_space);
        Ok(Self {
            owner: ticket.map_or(NodeId::NOBODY, |ticket| ticket.owner()),
            space: space.map(|id| tables.number_or_unknown(&id)).transpose()?,
        })
    }

    /// Whether only its own signer's entries can be affected by a record.
    pub(crate) fn is_confined(self, signer: NodeId) -> bool {
        signer != self.owner && self.space.is_none()
    }

    /// Whether `signer` may retract what `author` has written.
    pub(crate) fn permits(
        self,
        tables: &TableSet<impl Transaction>,
        signer: NodeId,
        author: NodeId,
    ) -> Result<bool> {
        if signer == author || signer == self.owner {
            return Ok(true);
        }
        let Some(space) = self.space else {
            return Ok(false);
        };
        Ok(tables.member_of(space, signer)? == tables.member_of(space, author)?)
    }

    /// Whether a record removes the content of an entry, which is its target or a value about that.
    pub(crate) fn removes(
        self,
        tables: &TableSet<impl Transaction>,
        (target, signer): (EntryHash, NodeId),
        entry: &Entry,
    ) -> Result<bool> {
        for (named, author) in Retraction::targets_for(entry) {
            if named == target && self.permits(tables, signer, author)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl<T: Transaction> TableSet<T> {
    /// The signers whose records about `target` would count, if `author` has written it.
    pub(super) fn signers_for(
        &self,
        no: TopicNo,
        target: EntryHash,
        author: NodeId,
    ) -> Result<BTreeSet<NodeId>> {
        let authority = Authority::of(self, no)?;
        let mut signers = BTreeSet::from([author, authority.owner]);
        if authority.space.is_some() {
            for row in self.retraction.keys(key::prefix((no, target)))? {
                let (_, signer, _): (EntryHash, NodeId, Lsn) = row?;
                if authority.permits(self, signer, author)? {
                    signers.insert(signer);
                }
            }
        }
        Ok(signers)
    }

    pub(crate) fn retracted_by_roster(&self, no: TopicNo) -> Result<BTreeSet<EntryHash>> {
        let mut targets = BTreeSet::new();
        for row in self.retraction.keys(key::prefix(no))? {
            let (target, _, lsn): (EntryHash, NodeId, Lsn) = row?;
            if lsn == IN_ROSTER {
                targets.insert(target);
            }
        }
        Ok(targets)
    }
}

/// Applies the retractions among a batch's notes, and takes back those that have ended.
pub(crate) fn apply_roster(topic: &mut TopicTxn<'_, '_>, notes: &[Note]) -> Result<()> {
    let no = topic.no;
    let key = |target| key::retraction(no, target, &NodeId::NOBODY, IN_ROSTER);
    for note in notes {
        match note {
            Note::Retracted(target) if !topic.tables.retraction.contains(&key(target))? => {
                topic.tables.retraction.insert(&key(target), ())?;
                super::apply(topic, *target, NodeId::NOBODY)?;
            }
            Note::Reinstated(target) => {
                topic.tables.retraction.remove(&key(target))?;
                reinstate::target(topic, *target)?;
            }
            Note::Dismissed(device) => reinstate::targets_of(topic, *device)?,
            _ => {}
        }
    }
    Ok(())
}

/// A cache can have a device's entries before the record that names its member. Its retractions are then judged again.
pub(crate) fn apply_new_devices(txn: &mut WriteTxn<'_>, notes: &[Note]) -> Result<()> {
    let mut devices = Vec::new();
    for note in notes {
        if let Note::Roster(step) = note {
            devices.extend(step.devices.iter().map(|(device, _)| *device));
        }
    }
    if devices.is_empty() {
        return Ok(());
    }
    let mut caches = BTreeSet::new();
    for row in txn.tables.cache.iter()? {
        let no = TopicNo::new(u32::from_be_bytes(*row?.0.value()));
        for device in &devices {
            if txn.tables.head(no, device)?.is_some() {
                caches.insert(no);
            }
        }
    }
    for no in caches {
        let Some(ticket) = txn.tables.ticket(no)? else {
            continue;
        };
        let records: Vec<(EntryHash, NodeId, Lsn)> = txn
            .tables
            .retraction
            .keys(key::prefix(no))?
            .collect::<Result<_>>()?;
        let topic = &mut TopicTxn::open(txn, ticket.topic(), no)?;
        for (target, signer, _) in records {
            super::apply(topic, target, signer)?;
        }
    }
    Ok(())
}
