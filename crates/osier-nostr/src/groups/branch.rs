//! A branch: a whole copy of a group's state, which one node writes (`GRP-1`, `GRP-201`).

use std::collections::BTreeMap;

use data_encoding::HEXLOWER;
use osier_core::NodeId;
use sha2::{Digest, Sha256};

use super::{
    record::{Record, Slot},
    tag,
};
use crate::{key::EventId, nip::nip01::Version, tag::Tag, time::Seconds};

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Branch {
    slots: BTreeMap<Slot, (Version, Box<[Tag]>)>,
    /// The exclusive or of the current records' ids. It shows whether two nodes saw the same ones.
    digest: u128,
    newest: Seconds,
}

impl Branch {
    /// Returns whether the record is the newest version of its slot so far.
    pub(super) fn merge(&mut self, record: &Record<'_>) -> bool {
        if let Some((known, _)) = self.slots.get(&record.slot) {
            if !record.version.beats(known) {
                return false;
            }
            self.digest ^= short_id(&known.id);
        }
        self.digest ^= short_id(&record.version.id);
        self.newest = self.newest.max(record.version.created_at);
        let register = (record.version, record.value.into());
        self.slots.insert(record.slot.clone(), register);
        true
    }

    pub(super) fn value(&self, slot: &Slot) -> Option<&[Tag]> {
        self.slots.get(slot).map(|(_, value)| &**value)
    }

    pub(super) fn written_at(&self, slot: &Slot) -> Option<Seconds> {
        self.slots.get(slot).map(|(version, _)| version.created_at)
    }

    pub(super) fn slots(&self) -> impl ExactSizeIterator<Item = &Slot> {
        self.slots.keys()
    }

    pub(super) fn invites(&self) -> impl Iterator<Item = &[Tag]> {
        let invites = self.slots.range(Slot::Invite(Box::default())..);
        invites.map(|(_, (_, value))| &**value)
    }

    pub(super) fn newest(&self) -> Seconds {
        self.newest
    }

    /// The tag by which a later branch says that it has seen this one as it is now.
    pub(super) fn reference(&self, name: &str) -> Tag {
        tag("replaces", &[name, &format!("{:032x}", self.digest)])
    }

    pub(super) fn replaces(&self, reference: &Tag) -> bool {
        self.value(&Slot::Base)
            .is_some_and(|base| base.contains(reference))
    }
}

/// The name of a new branch. A later generation sorts lower, because older releases read only the
/// lowest branch of a group.
pub(super) fn name(group: &str, generation: u64, writer: NodeId, now: Seconds) -> String {
    let rank = u64::MAX - generation;
    let writer = HEXLOWER.encode(writer.as_bytes());
    // A record's address lacks the group's id.
    let group = HEXLOWER.encode(&Sha256::digest(group)[..16]);
    format!("{MARK}{rank:016x}-{writer}-{:x}-{group}", now.get())
}

/// Zero for the branch of an older release, which any node could write.
pub(super) fn generation(name: &str) -> u64 {
    let rank = name
        .strip_prefix(MARK)
        .and_then(|rest| rest.split('-').next());
    let rank = rank.and_then(|hex| u64::from_str_radix(hex, 16).ok());
    rank.map_or(0, |rank| u64::MAX - rank)
}

pub(super) fn is_written_by(name: &str, node: NodeId) -> bool {
    name.split('-').nth(1) == Some(&HEXLOWER.encode(node.as_bytes()))
}

/// Enough of an id that nobody can mine two events that share it.
pub(super) fn short_id(id: &EventId) -> u128 {
    u128::from_be_bytes(*id.as_bytes().first_chunk().expect("an id has 32 bytes"))
}

/// Sorts before the hex digits with which the names of older releases begin.
const MARK: char = '!';
