//! The effects that each topic holds by itself (`NOS-211`).
//!
//! Queries apply the effects of all served topics, but a peer may have only one of them. Whether a
//! body can leave a topic therefore depends on that topic's effects alone.

use osier_nostr::{
    Address, Effect, Effects, Event, EventId, PublicKey, Seconds,
    nip::{nip01::Version, nip09},
};
use osier_store::TopicNo;
use redb::{ReadableTable, StorageError};

use crate::{
    layout::{
        key::{self, Facet},
        row,
    },
    schema::{TableSet, Tables, Transaction},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Replace = 0,
    DeleteEvent = 1,
    DeleteAddress = 2,
    Vanish = 3,
}

/// An action and its subject. Each topic stores its strongest effect per slot, as a [`Version`]:
/// the last second that the effect reaches, and the event that caused it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Slot(pub(crate) Action, pub(crate) Facet);

impl Slot {
    /// The slot of an effect, and the last second that it reaches.
    pub(crate) fn of(effect: &Effect) -> (Self, Seconds) {
        let (action, subject, until) = match effect {
            Effect::Replaces { address, version } => {
                (Action::Replace, key::address(address), version.created_at)
            }
            Effect::DeletesEvent { id, by } => {
                (Action::DeleteEvent, key::deletion(id, by), Seconds::MAX)
            }
            Effect::DeletesAddress { address, until } => {
                (Action::DeleteAddress, key::address(address), *until)
            }
            Effect::Vanishes { pubkey, until } => (Action::Vanish, key::author(pubkey), *until),
        };
        (Self(action, subject), until)
    }

    /// The slots whose effects can hide an event.
    pub(crate) fn affecting(event: &Event) -> Vec<Self> {
        let mut slots = Vec::new();
        for owner in nip09::owners(event) {
            slots.push(Self(Action::Vanish, key::author(&owner)));
            if !event.kind().is_removal() {
                slots.push(Self(
                    Action::DeleteEvent,
                    key::deletion(&event.id(), &owner),
                ));
            }
        }
        if let Some(address) = event.address() {
            let subject = key::address(&address);
            slots.extend([
                Self(Action::Replace, subject),
                Self(Action::DeleteAddress, subject),
            ]);
        }
        slots
    }

    pub(crate) fn key(self, topic: TopicNo) -> [u8; 21] {
        key::concat(&[&self.1, &[self.0 as u8], &topic.get().to_be_bytes()])
    }

    pub(crate) fn get(
        self,
        tables: &TableSet<impl Transaction>,
        topic: TopicNo,
    ) -> Result<Option<Version>, StorageError> {
        let row = tables.topic_effect.get(&self.key(topic))?;
        Ok(row.map(|row| row::decode_version(row.value())))
    }

    /// The request that hides `event` through this slot in another topic, if none does in `topic`.
    pub(crate) fn missing_cause(
        self,
        tables: &TableSet<impl Transaction>,
        topic: TopicNo,
        event: &Event,
    ) -> Result<Option<EventId>, StorageError> {
        // A newer version is never copied: its content may be private to its topic.
        if self.0 == Action::Replace {
            return Ok(None);
        }
        let hides = |effect: &Version| effect.created_at >= event.created_at();
        if self.get(tables, topic)?.as_ref().is_some_and(hides) {
            return Ok(None);
        }
        let [from, to] = [0, u32::MAX].map(|topic| self.key(TopicNo::new(topic)));
        let mut effects = Vec::new();
        for row in tables.topic_effect.range(&from..=&to)? {
            effects.push(row::decode_version(row?.1.value()));
        }
        Ok(effects
            .into_iter()
            .min()
            .filter(hides)
            .map(|effect| effect.id))
    }
}

pub(crate) struct TopicEffects<'a, 'txn> {
    pub(crate) tables: &'a Tables<'txn>,
    pub(crate) topic: TopicNo,
}

impl TopicEffects<'_, '_> {
    fn until(&self, slot: Slot) -> Result<Option<Seconds>, StorageError> {
        Ok(slot
            .get(self.tables, self.topic)?
            .map(|effect| effect.created_at))
    }
}

impl Effects for TopicEffects<'_, '_> {
    type Error = StorageError;

    fn newest(&self, address: &Address) -> Result<Option<Version>, StorageError> {
        Slot(Action::Replace, key::address(address)).get(self.tables, self.topic)
    }

    fn deletes_event(&self, id: &EventId, by: &PublicKey) -> Result<bool, StorageError> {
        let slot = Slot(Action::DeleteEvent, key::deletion(id, by));
        Ok(self.until(slot)?.is_some())
    }

    fn address_deleted_until(&self, address: &Address) -> Result<Option<Seconds>, StorageError> {
        self.until(Slot(Action::DeleteAddress, key::address(address)))
    }

    fn vanished_until(&self, pubkey: &PublicKey) -> Result<Option<Seconds>, StorageError> {
        self.until(Slot(Action::Vanish, key::author(pubkey)))
    }
}
