//! The parts of the relay that work without its listener.

use osier::{Osier, Topic};
use osier_http::{HiddenItems, NostrRemovals};
use osier_relay::{Attached, Exporter, Importer, Mirror, Moderator, Target};
use parking_lot::RwLock;
use tokio::task::block_in_place;

use super::target::{default_topic, routed};
use crate::{
    config::{Config, RelayConfig},
    error::Result,
};

/// Imports, exports, mirrors and moderates Nostr events for the local API.
#[derive(Debug)]
pub(crate) struct NostrService {
    pub(crate) importer: Importer,
    pub(crate) exporter: Exporter,
    pub(crate) mirror: Mirror,
    moderator: Moderator,
    osier: Osier,
    relay: RwLock<RelayConfig>,
}

impl NostrService {
    pub(crate) fn new(attached: &Attached, osier: &Osier, config: &Config) -> Self {
        Self {
            importer: attached.importer(),
            exporter: attached.exporter(),
            mirror: attached.mirror(),
            moderator: attached.moderator(),
            osier: osier.clone(),
            relay: RwLock::new(config.relay.clone()),
        }
    }

    pub(crate) fn configure(&self, config: &Config) {
        self.relay.write().clone_from(&config.relay);
    }

    pub(crate) fn moderator(&self) -> Moderator {
        let mut moderator = self.moderator.clone();
        // A reload may have created the key.
        moderator.relay_key = self.relay.read().relay_key;
        moderator
    }

    /// Where the relay puts published events.
    pub(crate) fn relay_target(&self) -> Result<Target> {
        let relay = self.relay.read();
        routed(&self.osier, &relay, default_topic(&self.osier, &relay)?)
    }

    /// The relay's routes, with another topic for the events that match none.
    pub(crate) fn routed_target(&self, default: Topic) -> Result<Target> {
        routed(&self.osier, &self.relay.read(), Some(default))
    }
}

impl NostrRemovals for NostrService {
    fn deleted(&self, entry: &osier::Entry) -> osier::Result<HiddenItems> {
        let found = block_in_place(|| self.exporter.deleted_items(entry));
        found.map_err(|error| osier::Error::Read(error.to_string()))
    }

    fn unserved(&self, entry: &osier::Entry) -> osier::Result<HiddenItems> {
        let found = block_in_place(|| self.exporter.hidden_items(entry));
        found.map_err(|error| osier::Error::Read(error.to_string()))
    }
}
