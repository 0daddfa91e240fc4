//! Whether the topic is a replica or a light node's cache, and the state that only one of them has.
//!
//! A cache can turn into a replica (`LGT-2`), but not back while the topic is open.

mod cache;
mod listings;
pub(super) mod outbox;
pub(super) mod replica;
mod saved_views;
mod sources;
pub(super) mod split;
mod swarm;

use std::collections::BTreeSet;

use osier_core::{Instant, NodeId};
use osier_session::{Demand, Keep};

use crate::{
    context::Context,
    input::{CommandId, TopicSetup},
    limit,
    output::Reply,
    routes::Side,
    topic::mode::{
        cache::Cache, listings::Listings, outbox::Outbox, replica::Replica, split::Split,
        swarm::Swarm,
    },
};

#[derive(Debug)]
pub(crate) struct Light {
    pub(crate) cache: Cache,
    pub(crate) outbox: Outbox,
    pub(crate) listings: Listings,
    pub(super) swarm: Swarm,
    /// Commands that wait for older entries. The driver's queue limits them.
    readers: Vec<CommandId>,
    /// When the topic last began to turn into a replica.
    ending_since: Option<Instant>,
    can_read_buckets: bool,
    /// The archives whose standby has not spared this topic the refresh that is still due.
    recalled_by: BTreeSet<NodeId>,
}

#[derive(Debug)]
pub(crate) enum TopicMode {
    Replica(Replica),
    Cache(Box<Light>),
}

impl Light {
    fn new(setup: &TopicSetup) -> Option<Box<Self>> {
        let light = setup.light?;
        let Some(Keep::Newest { entries }) = setup.keep else {
            return None;
        };
        Some(Box::new(Self {
            cache: Cache::new(light, entries, setup.access.clone()),
            outbox: Outbox::default(),
            listings: Listings::default(),
            swarm: Swarm::new(&setup.heads),
            readers: Vec::new(),
            ending_since: None,
            can_read_buckets: light.can_read_buckets,
            recalled_by: BTreeSet::new(),
        }))
    }

    pub(super) const fn demand(&self) -> Demand {
        self.cache.demand
    }

    /// Whether the store takes entries on an archive's word.
    pub(super) const fn is_stored(&self) -> bool {
        self.cache.is_stored
    }

    /// One that has been refreshed has its last screen, which is worth more than a download of everything.
    pub(super) const fn may_turn_to_buckets(&self) -> bool {
        self.can_read_buckets && !self.is_stored()
    }

    /// Answers a command once the older entries are here, or cannot be had now.
    pub(super) fn await_older(&mut self, command: CommandId, cx: &mut Context<'_>) {
        if self.cache.starts_over {
            self.readers.push(command);
        } else {
            cx.reply(command, Ok(Reply::Done));
        }
    }

    pub(super) fn release_readers(&mut self, cx: &mut Context<'_>) {
        for command in self.readers.drain(..) {
            cx.reply(command, Ok(Reply::Done));
        }
    }

    pub(super) fn may_stand_by(&self, archive: NodeId) -> bool {
        self.is_stored() && !self.cache.starts_over && !self.recalled_by.contains(&archive)
    }

    pub(super) fn note_recalled(&mut self, archive: NodeId) {
        self.recalled_by.insert(archive);
    }

    pub(super) fn on_refresh_drained(&mut self, provider: NodeId, cx: &mut Context<'_>) {
        self.recalled_by.remove(&provider);
        self.cache.starts_over = false;
        self.release_readers(cx);
    }

    /// Returns whether to commit the end of the cache now. A commit that has failed is repeated with a later event.
    pub(super) fn begin_ending(&mut self, now: Instant) -> bool {
        let is_due = self
            .ending_since
            .is_none_or(|since| now.since(since) >= limit::DISK_SLOW);
        if is_due {
            self.ending_since = Some(now);
        }
        is_due
    }

    pub(super) const fn ending_since(&self) -> Option<Instant> {
        self.ending_since
    }
}

impl TopicMode {
    pub(super) fn new(setup: &TopicSetup, is_archive: bool, now: Instant, random: u64) -> Self {
        Light::new(setup).map_or_else(
            || Self::Replica(Replica::new(is_archive, now, random)),
            Self::Cache,
        )
    }

    pub(super) fn light(&self) -> Option<&Light> {
        match self {
            Self::Replica(_) => None,
            Self::Cache(light) => Some(light),
        }
    }

    pub(super) fn light_mut(&mut self) -> Option<&mut Light> {
        match self {
            Self::Replica(_) => None,
            Self::Cache(light) => Some(light),
        }
    }

    pub(super) fn replica(&self) -> Option<&Replica> {
        match self {
            Self::Replica(replica) => Some(replica),
            Self::Cache(_) => None,
        }
    }

    pub(super) fn replica_mut(&mut self) -> Option<&mut Replica> {
        match self {
            Self::Replica(replica) => Some(replica),
            Self::Cache(_) => None,
        }
    }

    /// Whether other nodes can sync from this one.
    pub(super) const fn serves(&self) -> bool {
        matches!(self, Self::Replica(_))
    }

    /// Whether the store is compared with others, by sessions, watermarks and buckets. A cache is refreshed instead.
    pub(super) const fn compares(&self) -> bool {
        matches!(self, Self::Replica(_))
    }

    /// Whether gossip tells this node who comes and goes. A light node has to dial.
    pub(super) const fn stays_in_swarm(&self) -> bool {
        matches!(self, Self::Replica(_))
    }

    /// Whether the store decides which entries count. A cache takes an archive's word, and may hold others meanwhile.
    pub(super) const fn judges_entries(&self) -> bool {
        matches!(self, Self::Replica(_))
    }

    /// Whether a hole, or an announced entry that is not here, means that something is missing.
    pub(super) const fn expects_everything(&self) -> bool {
        matches!(self, Self::Replica(_))
    }

    /// Turns a cache into a replica. Returns `false` if it was none.
    pub(super) fn end_cache(&mut self, is_archive: bool, cx: &mut Context<'_>) -> bool {
        let Self::Cache(light) = self else {
            return false;
        };
        light.release_readers(cx);
        light.listings.give_up(cx);
        light.outbox.cancel(cx);
        *self = Self::Replica(Replica::new(is_archive, cx.now, cx.random_u64()));
        true
    }

    pub(super) fn split(&self) -> Option<&Split> {
        self.replica()?.split.as_deref()
    }

    pub(super) fn split_mut(&mut self) -> Option<&mut Split> {
        self.replica_mut()?.split.as_deref_mut()
    }

    pub(super) fn begin_split(&mut self, split: Split) {
        if let Some(replica) = self.replica_mut() {
            replica.split = Some(Box::new(split));
        }
    }

    /// Ends the split whose main session is with `provider`.
    pub(super) fn end_split(&mut self, provider: NodeId) -> Option<Box<Split>> {
        self.replica_mut()?
            .split
            .take_if(|split| split.provider == provider)
    }

    pub(super) fn assert_invariants(&self, cx: &Context<'_>) {
        match self {
            Self::Replica(replica) => {
                if let Some(split) = &replica.split {
                    split.assert_invariants(cx);
                }
            }
            Self::Cache(light) => {
                if let Some(delivery) = light.outbox.delivery {
                    assert!(
                        cx.is_routed(delivery.key, Side::Delivery),
                        "a delivery can end"
                    );
                }
                assert!(
                    light.readers.is_empty() || light.cache.starts_over,
                    "a reader waits only for a refresh that is due"
                );
            }
        }
    }
}
