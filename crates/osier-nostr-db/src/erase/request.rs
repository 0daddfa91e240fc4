//! Tracks the copies of deletion and vanish requests, and of postdated events (`NOS-249`).
//!
//! A request keeps its effects when it expires or is postdated, so the outbox cannot rely on the
//! index of visible events to find it.

use std::{borrow::Borrow, collections::BTreeSet};

use osier_core::{Entry, Verified};
use osier_nostr::{Effect, Effects, Event, EventId, EventKind, nip::nip62};
use osier_store::{ItemLocation, Lsn};
use redb::{ReadableTable, TableDefinition};

use crate::{
    layout::key::{self, Facet},
    write::{apply::EventWriter, postdated, verify::LoggedEvent},
};

/// A request's id and each log position that holds it.
pub(crate) const REQUESTS: TableDefinition<'static, &[u8; 45], ()> =
    TableDefinition::new("nostr_request");

/// Ids of the vanish requests that have taken effect. Rebuilds keep it, so that giving up a URL
/// does not undo the requests that named it.
pub(crate) const HONOURED: TableDefinition<'static, &[u8; 32], ()> =
    TableDefinition::new("honoured_vanish");

/// The subject under which postdated copies are retained, for moderation to find them.
pub(crate) const POSTDATED: Facet = [0; 16];

impl EventWriter<'_> {
    /// Records a batch that was read from `entries`, before it is indexed.
    pub(crate) fn record_copies(
        &mut self,
        batch: &[LoggedEvent],
        entries: &[(Lsn, impl Borrow<Verified<Entry>>)],
    ) -> Result<(), redb::Error> {
        for logged @ LoggedEvent { event, position } in batch {
            if event.kind().is_removal() {
                let copy = key::copy(&event.id(), position);
                self.txn.open_table(REQUESTS)?.insert(&copy, ())?;
            }
            if postdated::is_postdated_in(self.db.settings(), logged, entries) {
                let copy = key::retained(&POSTDATED, event.created_at(), key::position(position));
                self.tables.retained.insert(&copy, ())?;
                if self.tables.removes(event)? {
                    self.queue_erasure(&[*position])?;
                }
            } else if event.kind() == EventKind::VANISH {
                self.honour(event)?;
            }
        }
        Ok(())
    }

    fn honour(&mut self, request: &Event) -> Result<(), redb::Error> {
        let id = request.id();
        let mut honoured = self.txn.open_table(HONOURED)?;
        if nip62::vanish(request, &self.db.settings().urls).is_some() {
            honoured.insert(id.as_bytes(), ())?;
        } else if honoured.get(id.as_bytes())?.is_some() {
            let mut affected = BTreeSet::new();
            self.record(id, vec![vanish_effect(request)], &mut affected)?;
            self.remove_hidden(&affected)?;
        }
        Ok(())
    }

    /// Forgets a copy whose text leaves the log. A request that leaves with its revoked writer is
    /// copied again, if another topic has it.
    pub(crate) fn forget_copy(
        &mut self,
        event: &Event,
        position: &ItemLocation,
        is_revoked: bool,
    ) -> Result<(), redb::Error> {
        self.forget_retained(event, position)?;
        if event.kind().is_removal() {
            let id = event.id();
            let mut requests = self.txn.open_table(REQUESTS)?;
            if requests.remove(&key::copy(&id, position))?.is_some() && is_revoked {
                self.tables
                    .outbox
                    .insert(&key::outbox(position.topic, &id), ())?;
            }
        }
        Ok(())
    }
}

/// The effect of a vanish request, whichever relay it names.
pub(crate) fn vanish_effect(request: &Event) -> Effect {
    Effect::Vanishes {
        pubkey: request.pubkey(),
        until: request.created_at(),
    }
}

/// Every log position of a request.
pub(crate) fn positions(
    txn: &redb::ReadTransaction,
    id: &EventId,
) -> Result<Vec<ItemLocation>, redb::Error> {
    match crate::schema::open_if_exists(txn, REQUESTS)? {
        Some(requests) => positions_in(&requests, id),
        None => Ok(Vec::new()),
    }
}

pub(crate) fn positions_in(
    requests: &impl ReadableTable<&'static [u8; 45], ()>,
    id: &EventId,
) -> Result<Vec<ItemLocation>, redb::Error> {
    let (from, to) = key::copies(id);
    let mut positions = Vec::new();
    for row in requests.range(&from..=&to)? {
        positions.push(key::decode_copy(row?.0.value()));
    }
    Ok(positions)
}
