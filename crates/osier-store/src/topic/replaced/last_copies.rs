//! Moves what may exist nowhere else from a replaced store into the restored store's leftovers (`STO-233`).
//!
//! Each function returns whether it could read everything. Entries are verified, because that store may be damaged.

use std::collections::BTreeSet;

use osier_core::{
    Entry, EntryHash, Head, KeyCache, NodeId, Retraction, Role, Seq, SignedEntry, TopicId,
    Verified, WireEntry,
};
use osier_view::{View, ViewError};

use super::try_read;
use crate::{
    error::{Cause, Result},
    schema::{ReadTables, Tables},
    store::Store,
    topic::leftover::{self, Leftover},
};

/// Where the replaced store has one of the node's own entries.
enum Place {
    Log(EntryHash),
    Quarantine(Head),
}

impl Place {
    const fn hash(&self) -> EntryHash {
        match self {
            Self::Log(hash) => *hash,
            Self::Quarantine(head) => head.hash,
        }
    }
}

/// The replaced store's leftovers are newer than those of the backup, and take their places.
pub(super) fn keep_leftovers(restored: &mut Tables<'_>, replaced: &Store) -> Result<bool> {
    let Some(topics) = try_read(replaced, |_| {
        Ok(replaced
            .topics_with_leftover()
            .map_err(|error| error.reason)?)
    }) else {
        return Ok(false);
    };
    let mut keys = KeyCache::default();
    let mut is_readable = true;
    for topic in topics {
        let Some(mut kept) = try_read(replaced, |_| {
            Ok(replaced.leftover(topic).map_err(|error| error.reason)?)
        }) else {
            is_readable = false;
            continue;
        };
        Leftover::take(restored, topic)?;
        for index in 0..std::mem::take(&mut kept.entries) {
            let Some(wire) = try_read(replaced, |tables| leftover::entry_at(tables, topic, index))
            else {
                is_readable = false;
                break;
            };
            match verify(wire, &mut keys) {
                Ok(entry) => kept.push(&mut restored.leftover_entry, topic, &entry.to_wire())?,
                Err(_) => is_readable = false,
            }
        }
        kept.put(restored, topic)?;
    }
    Ok(is_readable)
}

/// Keeps a member's own entries that the backup lacks. A member announces nothing, so no node would wait for them.
pub(super) fn keep_own(
    restored: &mut Tables<'_>,
    replaced: &Store,
    topic: TopicId,
    me: NodeId,
) -> Result<bool> {
    let found = try_read(replaced, |tables| {
        let space = tables
            .ticket(tables.number_or_unknown(&topic)?)?
            .and_then(|ticket| ticket.closed_space());
        Ok((own_places((replaced, tables), topic, me)?, space))
    });
    let Some((places, space)) = found else {
        return Ok(false);
    };
    let mut kept = Leftover::take(restored, topic)?;
    let mut keys = KeyCache::default();
    let mut is_readable = true;
    let own: BTreeSet<EntryHash> = places.iter().map(Place::hash).collect();
    let no = restored.number_or_unknown(&topic)?;
    for place in places {
        if restored.find(no, &place.hash())?.is_some() {
            continue;
        }
        let entry = try_read(replaced, |_| {
            let view = replaced.snapshot(topic).map_err(|error| error.reason)?;
            let wire = match &place {
                Place::Log(hash) => view.entry(hash),
                Place::Quarantine(head) => view.quarantined_entry(head),
            };
            let wire = wire.map_err(damaged)?.ok_or(Cause::Damaged("a chain"))?;
            verify(wire, &mut keys)
        });
        let Some(entry) = entry else {
            is_readable = false;
            continue;
        };
        // A thief may have retracted what other devices wrote, so a return to the space must ask first (`CLO-17`).
        if let (Some(space), Some(retraction)) = (space, Retraction::of(&entry))
            && !own.contains(&retraction.target())
        {
            let (_, targets) = kept.erases.get_or_insert((space, Vec::new()));
            targets.push(retraction.target());
        }
        kept.push(&mut restored.leftover_entry, topic, &entry.to_wire())?;
    }
    kept.put(restored, topic)?;
    Ok(is_readable)
}

fn own_places(
    (replaced, tables): (&Store, &ReadTables),
    topic: TopicId,
    me: NodeId,
) -> Result<Vec<Place>> {
    let record = tables.record(tables.number_or_unknown(&topic)?)?;
    if record.is_none_or(|record| record.role == Role::Archive) {
        return Ok(Vec::new());
    }
    let view = replaced.snapshot(topic).map_err(|error| error.reason)?;
    let chain = view.chain(&me, None, usize::MAX).map_err(damaged)?;
    let quarantined = view.quarantined_chain(&me, Seq::FIRST).map_err(damaged)?;
    let logged = chain.into_iter().map(|(_, hash)| Place::Log(hash));
    Ok(logged
        .chain(quarantined.into_iter().map(Place::Quarantine))
        .collect())
}

fn verify(wire: WireEntry, keys: &mut KeyCache) -> Result<Verified<Entry>> {
    let entry = SignedEntry::parse(wire).map_err(Cause::invalid)?;
    entry
        .verify(keys)
        .map_err(|_| Cause::Damaged("a signature"))
}

fn damaged(_: ViewError) -> Cause {
    Cause::Damaged("a chain")
}
