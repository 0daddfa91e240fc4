//! Authenticates part of a chain without its end (`TML-15`).
//!
//! An author can sign an entry badly and vouch for it in the next (`ENT-10`), which may lie outside
//! an excerpt or a cache. The client then asks once for the successors' headers.

use std::collections::BTreeSet;

use osier_core::{
    Entry, EntryHash, Item, KeyCache, NodeId, SignedEntry, TopicId, WireEntry, authenticate,
};
use osier_view::{View, ViewError};

use crate::{
    excerpt::stored_entry,
    fault::Fault,
    intake::Intake,
    limit::UNAUTHENTIC_MAX,
    message::{Entries, Message, Want},
};

/// The entries that authentic successors name, with their authors.
#[derive(Debug, Default)]
pub(crate) struct Links(BTreeSet<(EntryHash, NodeId)>);

impl Links {
    /// Reads the provider's answer.
    pub(crate) fn of(headers: Entries, topic: TopicId) -> Result<Self, Fault> {
        // A revocation may have removed the successors since the marker.
        if headers.entries.is_empty() {
            return Ok(Self::default());
        }
        let headers = Intake::new(topic, None).parse(headers.entries)?;
        let authentic = authenticate(headers, &mut KeyCache::new(), &|_, _| false).verified;
        let links = authentic
            .iter()
            .filter_map(|entry| Some((entry.header().prev()?, entry.signer())));
        Ok(Self(links.collect()))
    }

    pub(crate) fn contains(&self, hash: &EntryHash, author: &NodeId) -> bool {
        self.0.contains(&(*hash, *author))
    }
}

/// Asks about the last entry of each chain among the `unauthentic` ones.
pub(crate) fn request(unauthentic: &[SignedEntry]) -> Message {
    let linked: BTreeSet<(EntryHash, NodeId)> = unauthentic
        .iter()
        .filter_map(|entry| Some((entry.claimed_prev()?, entry.claimed_author())))
        .collect();
    let ends = unauthentic
        .iter()
        .filter(|entry| !linked.contains(&(entry.hash(), entry.claimed_author())));
    Message::Want(Want {
        hashes: ends.map(SignedEntry::hash).take(UNAUTHENTIC_MAX).collect(),
        last: true,
    })
}

/// The headers that lead from each wanted entry to a valid signature.
pub(crate) fn answer(view: &dyn View, want: &Want) -> Result<Message, ViewError> {
    let mut headers = Vec::new();
    let mut room = UNAUTHENTIC_MAX;
    for hash in want.hashes.iter().take(UNAUTHENTIC_MAX) {
        let Some(start) = stored_entry(view, hash)? else {
            continue;
        };
        let mut reached = BTreeSet::from([Some(*hash)]);
        for (_, later) in view.chain(&start.signer(), Some(start.header().seq()), room)? {
            room = room.saturating_sub(1);
            let later = stored_entry(view, &later)?;
            let Some(successor) = later.filter(|later| reached.contains(&later.header().prev()))
            else {
                continue;
            };
            reached.insert(Some(successor.hash()));
            let header = without_items(&successor);
            // An entry with many items has a large header, and the answer must fit one frame.
            room = room.saturating_sub(header.size() / 1024);
            headers.push(header.clone());
            if room == 0 || is_well_signed(header) {
                break;
            }
        }
    }
    Ok(Message::Entries(Entries {
        entries: headers,
        token: None,
    }))
}

fn is_well_signed(wire: WireEntry) -> bool {
    let parsed = SignedEntry::parse(wire).into_iter().collect();
    !authenticate(parsed, &mut KeyCache::new(), &|_, _| false)
        .verified
        .is_empty()
}

pub(crate) fn without_items(entry: &Entry) -> WireEntry {
    let items = entry.items().iter().map(|item| Item::Dropped(item.hash()));
    WireEntry::from_parts(
        entry.header_bytes().clone(),
        &entry.signature(),
        items.collect(),
    )
}
