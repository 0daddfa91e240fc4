//! Moves what may exist nowhere else from a replaced store into the restored store's leftovers (`STO-233`).
//!
//! Each function returns whether it could read everything. Entries are verified, because that store may be damaged.

use std::collections::BTreeSet;

use osier_core::{
    Entry, EntryHash, Head, KeyCache, NodeId, Retraction, Role, Seq, SignedEntry, TopicId,
    Verified, WireEntry,
};
use osier_view::{View, ViewError};

use super::{attempt, try_read};
use crate::{
    error::Result,
    schema::Tables,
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

    fn read(&self, view: &impl View) -> Result<Option<WireEntry>, ViewError> {
        match self {
            Self::Log(hash) => view.entry(hash),
            Self::Quarantine(head) => view.quarantined_entry(head),
        }
    }
}

/// The replaced store's leftovers are newer than those of the backup, and take their places.
pub(super) fn keep_leftovers(restored: &mut Tables<'_>, replaced: &Store) -> Result<bool> {
    let Some(topics) = attempt(|| replaced.topics_with_leftover().ok()) else {
        return Ok(false);
    };
    let mut keys = KeyCache::default();
    let mut is_readable = true;
    for topic in topics {
        let Some(mut kept) = attempt(|| replaced.leftover(topic).ok()) else {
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
                Some(entry) => kept.push(&mut restored.leftover_entry, topic, &entry.to_wire())?,
                None => is_readable = false,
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
    let Some(record) = attempt(|| replaced.topic(topic).ok()) else {
        return Ok(false);
    };
    let Some(record) = record.filter(|record| record.role != Role::Archive) else {
        return Ok(true);
    };
    let Some(view) = attempt(|| replaced.snapshot(topic).ok()) else {
        return Ok(false);
    };
    let Some(places) = attempt(|| own_places(&view, me).ok()) else {
        return Ok(false);
    };
    let space = record
        .parsed_ticket()
        .and_then(|ticket| ticket.closed_space());

    let mut kept = Leftover::take(restored, topic)?;
    let mut keys = KeyCache::default();
    let mut is_readable = true;
    let own: BTreeSet<EntryHash> = places.iter().map(Place::hash).collect();
    let no = restored.number_or_unknown(&topic)?;
    for place in places {
        if restored.find(no, &place.hash())?.is_some() {
            continue;
        }
        let entry = attempt(|| verify(place.read(&view).ok()??, &mut keys));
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

fn own_places(view: &impl View, me: NodeId) -> Result<Vec<Place>, ViewError> {
    let logged = view.chain(&me, None, usize::MAX)?.into_iter();
    let logged = logged.map(|(_, hash)| Place::Log(hash));
    let quarantined = view.quarantined_chain(&me, Seq::FIRST)?.into_iter();
    Ok(logged.chain(quarantined.map(Place::Quarantine)).collect())
}

fn verify(wire: WireEntry, keys: &mut KeyCache) -> Option<Verified<Entry>> {
    SignedEntry::parse(wire).ok()?.verify(keys).ok()
}
