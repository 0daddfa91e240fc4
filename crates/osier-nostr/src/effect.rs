//! The effects of events on other events: replacement, deletion and vanish requests.
//!
//! Effects only grow (newer version, later cutoff, more ids), so the result does not depend on
//! arrival order (`NOS-27`). They last even after the event that caused them is hidden or dropped.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    error::Error,
};

use crate::{
    event::Event,
    key::{EventId, PublicKey},
    nip::{
        nip01::Version,
        nip09::{self, Deletion},
        nip42::RelayUrls,
        nip62,
    },
    tag::Address,
    time::Seconds,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Replaces older versions of the address (`NOS-204`).
    Replaces { address: Address, version: Version },
    /// Deletes the event, if `by` is allowed to (`NOS-205`).
    DeletesEvent { id: EventId, by: PublicKey },
    /// Deletes versions of the address through `until` (`NOS-205`).
    DeletesAddress { address: Address, until: Seconds },
    /// Deletes the key's events through `until` (`NOS-207`).
    Vanishes { pubkey: PublicKey, until: Seconds },
}

/// The effects of an event on a relay with these URLs.
pub fn effects(event: &Event, urls: &RelayUrls) -> Vec<Effect> {
    let by = event.pubkey();
    let mut effects = Vec::new();
    if let Some(address) = event.address() {
        let version = Version::of(event);
        effects.push(Effect::Replaces { address, version });
    }
    for deletion in nip09::deletions(event) {
        effects.push(match deletion {
            Deletion::Event(id) => Effect::DeletesEvent { id, by },
            Deletion::Address { address, until } => Effect::DeletesAddress { address, until },
        });
    }
    if let Some(nip62::Vanish { pubkey, until }) = nip62::vanish(event, urls) {
        effects.push(Effect::Vanishes { pubkey, until });
    }
    effects
}

/// Lookups in the accumulated effects of a set of events.
pub trait Effects {
    type Error: Error + 'static;

    /// The winning version of an address.
    fn newest(&self, address: &Address) -> Result<Option<Version>, Self::Error>;

    /// Whether this key has asked to delete the event.
    fn deletes_event(&self, id: &EventId, by: &PublicKey) -> Result<bool, Self::Error>;

    /// The inclusive deletion cutoff of an address.
    fn address_deleted_until(&self, address: &Address) -> Result<Option<Seconds>, Self::Error>;

    /// The inclusive vanish cutoff of a key.
    fn vanished_until(&self, pubkey: &PublicKey) -> Result<Option<Seconds>, Self::Error>;

    /// Whether a moderator has removed the event (`MOD-3`). No event has this effect.
    fn removes(&self, _event: &Event) -> Result<bool, Self::Error> {
        Ok(false)
    }
}

/// In-memory [`Effects`], for batches and for checking the index. The caller bounds its size.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Ledger {
    newest: BTreeMap<Address, Version>,
    deleted_events: BTreeSet<(EventId, PublicKey)>,
    deleted_addresses: BTreeMap<Address, Seconds>,
    vanished: BTreeMap<PublicKey, Seconds>,
}

impl Ledger {
    pub fn record(&mut self, effect: Effect) {
        match effect {
            Effect::Replaces { address, version } => {
                let best = self.newest.entry(address).or_insert(version);
                *best = (*best).min(version);
            }
            Effect::DeletesEvent { id, by } => {
                self.deleted_events.insert((id, by));
            }
            Effect::DeletesAddress { address, until } => {
                let latest = self.deleted_addresses.entry(address).or_insert(until);
                *latest = (*latest).max(until);
            }
            Effect::Vanishes { pubkey, until } => {
                let latest = self.vanished.entry(pubkey).or_insert(until);
                *latest = (*latest).max(until);
            }
        }
    }

    pub fn record_event(&mut self, event: &Event, urls: &RelayUrls) {
        for effect in effects(event, urls) {
            self.record(effect);
        }
    }

    /// The recorded effects, without those that a stronger one superseded.
    pub fn into_effects(self) -> impl Iterator<Item = Effect> {
        let replaces = |(address, version)| Effect::Replaces { address, version };
        let deletes_event = |(id, by)| Effect::DeletesEvent { id, by };
        let deletes_address = |(address, until)| Effect::DeletesAddress { address, until };
        let vanishes = |(pubkey, until)| Effect::Vanishes { pubkey, until };
        self.newest
            .into_iter()
            .map(replaces)
            .chain(self.deleted_events.into_iter().map(deletes_event))
            .chain(self.deleted_addresses.into_iter().map(deletes_address))
            .chain(self.vanished.into_iter().map(vanishes))
    }
}

impl Effects for Ledger {
    type Error = Infallible;

    fn newest(&self, address: &Address) -> Result<Option<Version>, Infallible> {
        Ok(self.newest.get(address).copied())
    }

    fn deletes_event(&self, id: &EventId, by: &PublicKey) -> Result<bool, Infallible> {
        Ok(self.deleted_events.contains(&(*id, *by)))
    }

    fn address_deleted_until(&self, address: &Address) -> Result<Option<Seconds>, Infallible> {
        Ok(self.deleted_addresses.get(address).copied())
    }

    fn vanished_until(&self, pubkey: &PublicKey) -> Result<Option<Seconds>, Infallible> {
        Ok(self.vanished.get(pubkey).copied())
    }
}
