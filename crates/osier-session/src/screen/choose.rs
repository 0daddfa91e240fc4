//! The provider chooses a saved screen, and says how the client's differs (`LGT-20`).

use std::{cmp::Reverse, collections::BTreeSet};

use osier_core::{Entry, EntryHeader, Kind, NodeId, Timestamp, WireEntry};
use osier_view::{LinkedDevices, Mark, View, ViewError};

use super::{Fingerprint, ScreenChange, ScreenRequest};
use crate::{
    excerpt::{headers_before, stored_entry},
    fault::{Fault, Violation},
    limit::{
        OUTDATED_BYTES_DIVISOR, PLACEHOLDER_BYTES_MAX, QUERY_MEMBERS_MAX, SCREEN_BODY_BYTES_MAX,
        SCREEN_BYTES_MAX, SCREEN_ENTRIES_MAX, SCREEN_MESSAGES_MAX, SCREEN_VIEWS_MAX,
    },
    successors::without_items,
    transfer::damaged,
    value::{Lookup, ValueQuery},
};

/// Messages get one part in this many of the bytes.
const MESSAGES_DIVISOR: usize = 4;

/// Views likewise. What is left goes to the values that others have set for the messages.
const VIEWS_DIVISOR: usize = 2;

struct Choice<'a> {
    view: &'a dyn View,
    members: LinkedDevices,
    reader: NodeId,
    floor: Timestamp,
    held: BTreeSet<Fingerprint>,
    chosen: BTreeSet<Fingerprint>,
    added: Vec<WireEntry>,
    /// The bytes that are left. Placeholders come on top.
    room: usize,
}

/// A message is shown with its edits or not at all.
struct Candidate {
    mark: Mark,
    /// The message, and the values of its member and of the reader's.
    entries: Vec<WireEntry>,
    others_values: Vec<WireEntry>,
}

pub(crate) fn answer(
    view: &dyn View,
    request: &ScreenRequest,
    reader: NodeId,
) -> Result<ScreenChange, Fault> {
    let names_too_many = |query: &ValueQuery| {
        let members = query.members.as_ref();
        members.is_some_and(|members| members.len() > QUERY_MEMBERS_MAX)
    };
    if request.views.len() > SCREEN_VIEWS_MAX
        || request.views.iter().any(names_too_many)
        || request.held.len() > SCREEN_ENTRIES_MAX
    {
        return Err(Violation::RefreshForm.into());
    }
    let bytes = screen_bytes(request.bytes);
    let mut choice = Choice {
        view,
        members: view.linked_devices()?,
        reader,
        floor: request.floor,
        held: BTreeSet::new(),
        chosen: BTreeSet::new(),
        added: Vec::new(),
        room: bytes,
    };
    choice.held.extend(&request.held);
    let count = usize::try_from(request.messages).unwrap_or(usize::MAX);
    let end = Mark::at(request.floor.min(request.horizon));
    let mut others_values = choice.add_messages(
        (end, count.min(SCREEN_MESSAGES_MAX)),
        bytes / MESSAGES_DIVISOR,
    )?;
    choice.add_views(&request.views, bytes / VIEWS_DIVISOR)?;
    // A few large ones must not take the place of a message's reactions.
    others_values.sort_by_key(WireEntry::size);
    for value in others_values {
        choice.add_all(vec![value]);
    }
    let places = request.held.iter().enumerate();
    let dropped = places.filter(|(_, held)| !choice.chosen.contains(held));
    Ok(ScreenChange {
        dropped: dropped.map(|(place, _)| place).collect(),
        added: choice.added,
    })
}

pub(super) fn screen_bytes(wanted: u64) -> usize {
    usize::try_from(wanted).map_or(SCREEN_BYTES_MAX, |bytes| bytes.min(SCREEN_BYTES_MAX))
}

impl Choice<'_> {
    /// The smallest keep their content. Returns the values that others have set for those.
    fn add_messages(
        &mut self,
        (end, count): (Mark, usize),
        mut room: usize,
    ) -> Result<Vec<WireEntry>, ViewError> {
        let mut candidates = Vec::new();
        for (mark, header) in headers_before(self.view, end, count)? {
            match self.candidate(mark, &header)? {
                Some(candidate) => candidates.push(candidate),
                None => self.add_placeholder(mark)?,
            }
        }
        let mut others_values = Vec::new();
        while let Some(message) = take_smallest(&mut candidates, |message| size(&message.entries)) {
            if let Some(left) = room.checked_sub(size(&message.entries)) {
                room = left;
                self.add_all(message.entries);
                others_values.extend(message.others_values);
            } else {
                self.add_placeholder(message.mark)?;
            }
        }
        Ok(others_values)
    }

    /// `None` if its content is not to be saved.
    fn candidate(&self, mark: Mark, header: &EntryHeader) -> Result<Option<Candidate>, ViewError> {
        let hash = mark.hash();
        let is_large = header.body_len() as usize > SCREEN_BODY_BYTES_MAX;
        // A store cannot tell which Nostr events a deletion erases. And missing text may come with any reason (`CMP-43`).
        if header.kind() != Kind::APPLICATION
            || is_large && self.view.dropped_items(&hash)? == 0
            || !self.view.missing_items(&hash)?.is_empty()
        {
            return Ok(None);
        }
        let message = self.view.entry(&hash)?.ok_or_else(|| damaged(&hash))?;
        let mut candidate = Candidate {
            mark,
            entries: vec![message],
            others_values: Vec::new(),
        };
        let lookup = Lookup::of_message(hash, mark.author(), self.reader);
        for value in lookup.read(self.view, &self.members)?.slots.values() {
            let entry = value.entry();
            if !self.is_below_floor(entry) {
                continue;
            }
            if lookup.favours(entry.signer(), &self.members) {
                candidate.entries.push(entry.to_wire());
            } else {
                candidate.others_values.push(entry.to_wire());
            }
        }
        Ok(Some(candidate))
    }

    /// Making one reads and hashes the content, which is spared if the client has it.
    fn add_placeholder(&mut self, mark: Mark) -> Result<(), ViewError> {
        let hash = mark.hash();
        let fingerprint = Fingerprint::of_placeholder(&hash);
        if self.held.contains(&fingerprint) {
            self.chosen.insert(fingerprint);
            return Ok(());
        }
        let message = stored_entry(self.view, &hash)?.ok_or_else(|| damaged(&hash))?;
        let placeholder = without_items(&message);
        if placeholder.size() <= PLACEHOLDER_BYTES_MAX {
            self.chosen.insert(fingerprint);
            self.added.push(placeholder);
        }
        Ok(())
    }

    /// The views share the room equally, and what one does not need goes to the rest.
    fn add_views(&mut self, queries: &[ValueQuery], mut room: usize) -> Result<(), ViewError> {
        let mut views = Vec::new();
        for query in queries {
            views.push((query, self.values(query, room)?));
        }
        while let Some((query, mut values)) = take_smallest(&mut views, |(_, values)| size(values))
        {
            let mut part = room / (views.len() + 1);
            if size(&values) > part {
                values = self.values(query, part)?;
            }
            for value in values {
                if let Some(left) = part.checked_sub(value.size()) {
                    part = left;
                    room -= value.size();
                    self.add_all(vec![value]);
                }
            }
        }
        Ok(())
    }

    /// Newest first. They take about `bytes`, but the newest of all comes on top (`VAL-7`).
    fn values(&self, query: &ValueQuery, bytes: usize) -> Result<Vec<WireEntry>, ViewError> {
        let for_current = bytes - bytes / (OUTDATED_BYTES_DIVISOR + 1);
        let lookup = Lookup::of_query(&query.with_all_devices(&self.members)).within(for_current);
        let set = lookup.read(self.view, &self.members)?;
        let mut values: Vec<_> = set.slots.values().collect();
        values.retain(|value| self.is_below_floor(value.entry()));
        values.sort_unstable_by_key(|value| Reverse(Mark::of(value.entry())));
        Ok(values.iter().map(|value| value.entry().to_wire()).collect())
    }

    fn is_below_floor(&self, entry: &Entry) -> bool {
        Mark::of(entry).time() < self.floor
    }

    /// Adds none unless all fit.
    fn add_all(&mut self, entries: Vec<WireEntry>) {
        let Some(left) = self.room.checked_sub(size(&entries)) else {
            return;
        };
        self.room = left;
        for entry in entries {
            let fingerprint = Fingerprint::of(&entry.hash(), entry.items());
            if self.chosen.insert(fingerprint) && !self.held.contains(&fingerprint) {
                self.added.push(entry);
            }
        }
    }
}

fn size(entries: &[WireEntry]) -> usize {
    entries.iter().map(WireEntry::size).sum()
}

/// Among equals it takes the last, which of messages is the newest.
fn take_smallest<T>(all: &mut Vec<T>, size_of: impl Fn(&T) -> usize) -> Option<T> {
    let place = (0..all.len()).rev().min_by_key(|at| size_of(&all[*at]))?;
    Some(all.remove(place))
}
