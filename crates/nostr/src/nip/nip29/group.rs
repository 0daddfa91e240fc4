//! The state of one group: a map of last-writer-wins registers (`GRP-1`).

use std::{cmp::Ordering, collections::BTreeMap};

use strum::{AsRefStr, EnumString};

use super::record::{Record, Slot};
use crate::{
    key::{EventId, PublicKey},
    kind::EventKind,
    nip::nip01::Version,
    tag::Tag,
    time::Seconds,
};

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Group {
    origin: Box<str>,
    slots: BTreeMap<Slot, (Version, Box<[Tag]>)>,
}

/// Each role has the rights of those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, AsRefStr, EnumString)]
#[strum(serialize_all = "lowercase")]
pub(super) enum Role {
    Member,
    Moderator,
    Admin,
}

#[derive(Debug, Clone, Copy, AsRefStr, EnumString)]
#[strum(serialize_all = "lowercase")]
pub(super) enum Flag {
    /// Only members read messages.
    Private,
    /// Only members write.
    Restricted,
    /// Only members read metadata.
    Hidden,
    /// Joining takes an invite.
    Closed,
}

impl Group {
    pub(super) fn new(origin: &str) -> Self {
        Self {
            origin: origin.into(),
            slots: BTreeMap::new(),
        }
    }

    /// Returns whether the state changed.
    pub(super) fn merge(&mut self, record: &Record<'_>) -> bool {
        // Mixing two creations would make each creator an admin of the other's group.
        match record.origin.cmp(self.origin()) {
            Ordering::Less => *self = Self::new(record.origin),
            Ordering::Equal => {}
            Ordering::Greater => return false,
        }
        let known = self.slots.get(&record.slot);
        let is_newer = known.is_none_or(|(version, _)| record.version.beats(version));
        if is_newer {
            let register = (record.version, record.value.into());
            self.slots.insert(record.slot.clone(), register);
        }
        is_newer
    }

    pub(super) fn origin(&self) -> &str {
        &self.origin
    }

    pub(super) fn records(&self) -> usize {
        self.slots.len()
    }

    pub(super) fn value(&self, slot: &Slot) -> Option<&[Tag]> {
        self.slots.get(slot).map(|(_, value)| &**value)
    }

    pub(super) fn written_at(&self, slot: &Slot) -> Option<Seconds> {
        self.slots.get(slot).map(|(version, _)| version.created_at)
    }

    pub(super) fn is_deleted(&self) -> bool {
        self.slots.contains_key(&Slot::Deleted)
    }

    /// All flags count as set until the metadata has synced.
    pub(super) fn is(&self, flag: Flag) -> bool {
        let metadata = self.value(&Slot::Metadata);
        metadata.is_none_or(|tags| tags.iter().any(|tag| tag.name() == flag.as_ref()))
    }

    pub(super) fn supports(&self, kind: EventKind) -> bool {
        let metadata = self.value(&Slot::Metadata).unwrap_or_default();
        let kinds = metadata.iter().find(|tag| tag.name() == "supported_kinds");
        kinds.is_none_or(|tag| tag.strings().any(|it| it.parse() == Ok(kind.get())))
    }

    pub(super) fn role(&self, key: PublicKey) -> Option<Role> {
        first_value(self.value(&Slot::Member(key))?)?.parse().ok()
    }

    pub(super) fn members(&self) -> impl Iterator<Item = (PublicKey, Role)> {
        self.slots
            .iter()
            .filter_map(|(slot, (_, value))| match slot {
                Slot::Member(key) => Some((*key, first_value(value)?.parse().ok()?)),
                _ => None,
            })
    }

    /// The event that created an invite.
    pub(super) fn invite(&self, slot: &Slot) -> Option<EventId> {
        EventId::from_hex(first_value(self.value(slot)?)?)
    }
}

fn first_value(tags: &[Tag]) -> Option<&str> {
    tags.first()?.value()
}
