//! A light node keeps a verified cache of a topic, and not a replica (`specs/20-light.md`).
//!
//! A *refresh* takes the place of a session, and a subscription that of gossip. So the verdict, its
//! deadlines and its events are those of any node. A provider's evidence counts for as long as the
//! subscription that continues it.
//!
//! | module | what it decides |
//! | --- | --- |
//! | this one | whether the topic can be a cache, and which archive is its home |
//! | `cache` | what the cache should hold, and when to refresh it |
//! | `refresh` | what to store of a refresh and a subscription |
//! | `outbox` | when to deliver this node's entries |
//! | `redial` | which topics return first when an archive does |
//! | `swarm` | talking to other members while no archive is in reach |

mod cache;
mod outbox;
mod redial;
mod refresh;
mod swarm;

use osier_core::{Currency, Domain, Instant, NodeId};
use osier_policy::Outcome;
use osier_session::{CacheEdit, Demand, Interest, Keep, Notice, RefuseReason};
use osier_status::BehindCause;

use self::{cache::Cache, outbox::Outbox, swarm::Swarm};
use super::{Topic, ingest::Origin, sessions::result::SessionResult};
use crate::{
    context::Context,
    input::{CommandId, TopicSetup},
    limit,
    output::{Output, Reply},
};

#[derive(Debug)]
pub(crate) struct Light {
    cache: Cache,
    outbox: Outbox,
    swarm: Swarm,
    /// Commands that wait for older entries. The driver's queue limits them.
    readers: Vec<CommandId>,
    /// When the topic last began to turn into a replica.
    ending_since: Option<Instant>,
}

impl Light {
    pub(crate) fn new(setup: &TopicSetup) -> Option<Box<Self>> {
        let light = setup.light?;
        let Some(Keep::Newest { entries }) = setup.keep else {
            return None;
        };
        Some(Box::new(Self {
            cache: Cache::new(light, entries, setup.access.clone()),
            outbox: Outbox::default(),
            swarm: Swarm::new(&setup.heads),
            readers: Vec::new(),
            ending_since: None,
        }))
    }

    pub(crate) const fn demand(&self) -> Demand {
        self.cache.demand
    }

    /// Whether the store takes entries on an archive's word.
    pub(crate) const fn is_stored(&self) -> bool {
        self.cache.is_stored
    }
}

impl Topic {
    pub(crate) const fn is_light(&self) -> bool {
        self.light.is_some()
    }

    /// Runs after every event.
    pub(super) fn tend_light(&mut self, cx: &mut Context<'_>) {
        if !self.is_light() {
            return;
        }
        if self.stopping || self.completion.is_failed() || self.completion.is_synced() {
            self.release_readers(cx);
        }
        if self.stopping {
            return;
        }
        if self.needs_replica(cx) {
            return self.end_cache(cx);
        }
        self.update_interests(cx);
        self.deliver_outbox(cx);
        self.trim_cache(cx);
        self.update_swarm(cx);
    }

    /// Whether others count on this node, or no archive can serve a cache (`LGT-2`).
    fn needs_replica(&self, cx: &Context<'_>) -> bool {
        // A closed space always has an archive, also while it does not admit this node.
        let has_archive =
            self.closed.is_some() || self.peers.keys().any(|node| self.is_archive(*node));
        let is_served = !self.followed().is_empty();
        let is_refused = self.peers.iter().any(|(node, peer)| match peer.outcome {
            Outcome::Refused {
                reason: RefuseReason::Version,
                ..
            } => self.is_archive(*node) || !is_served && !peer.neighbor,
            Outcome::Refused {
                reason: RefuseReason::NotProvider,
                ..
            } => self.is_archive(*node),
            _ => false,
        });
        is_refused || !has_archive || self.trusts(cx.me) || !cx.budget.has(cx.topic)
    }

    fn end_cache(&mut self, cx: &mut Context<'_>) {
        let Some(light) = &mut self.light else {
            return;
        };
        // A commit that has failed is repeated with a later event.
        let is_due = |since| cx.now.since(since) >= limit::DISK_SLOW;
        if light.ending_since.is_none_or(is_due) {
            light.ending_since = Some(cx.now);
            self.commit(Vec::new(), Origin::Edit(None, CacheEdit::End), cx);
        }
    }

    /// Whether a verdict must wait, because the refusals that it would report are about to lose
    /// their meaning.
    pub(super) fn is_becoming_replica(&self, cx: &Context<'_>) -> bool {
        self.light
            .as_ref()
            .is_some_and(|light| match light.ending_since {
                Some(_) => self.is_editing_cache(),
                None => self.needs_replica(cx),
            })
    }

    /// Goes on as a replay node, once the store is a replica.
    pub(super) fn on_cache_ended(&mut self, cx: &mut Context<'_>) {
        self.release_readers(cx);
        let Some(mut light) = self.light.take() else {
            return;
        };
        light.outbox.cancel(cx);
        self.offers.note_cache_ended();
        let is_archive = self.role == osier_core::Role::Archive || self.is_archive(cx.me);
        self.comparisons = super::Comparisons::new(cx.now);
        self.trickle = super::Trickle::new(cx.now, is_archive, cx.random_u64());
        cx.budget.remove(cx.topic);
        self.timelines.unsubscribe_all(cx);
        for node in self.peers_where(|_, _| true) {
            self.cancel_session(node, SessionResult::Redundant, cx);
            self.peer_mut(node, cx.now).reset_outcome();
        }
        if !self.stopping {
            self.join_swarm(cx);
        }
        self.facts_changed = true;
    }

    /// Handles the application's wish to read more. Answers once the older entries are here, or
    /// cannot be had now.
    pub(super) fn raise_demand(
        &mut self,
        command: CommandId,
        demand: Demand,
        cx: &mut Context<'_>,
    ) {
        let is_whole = self.is_whole();
        let Some(light) = &mut self.light else {
            return cx.reply(command, Ok(Reply::Done));
        };
        let deepens = demand == Demand::Recent && light.demand() < demand;
        let starts_over = deepens && !is_whole;
        light.cache.raise_demand(demand, starts_over);
        cx.budget.add(cx.topic, light.demand());
        if light.cache.starts_over {
            light.readers.push(command);
        } else {
            cx.reply(command, Ok(Reply::Done));
        }
        if deepens && !self.completion.is_complete() {
            // The running refreshes have asked for too little.
            self.cancel_refreshes(None, cx);
            if !is_whole {
                self.fall_behind(BehindCause::Gap, cx);
            }
        }
    }

    fn release_readers(&mut self, cx: &mut Context<'_>) {
        if let Some(light) = &mut self.light {
            for command in light.readers.drain(..) {
                cx.reply(command, Ok(Reply::Done));
            }
        }
    }

    /// Whether a member has refused this node a cache, as one that prunes does. It has no vote (`POL-216`).
    pub(crate) fn refuses_cache(&self, node: NodeId) -> bool {
        self.is_light()
            && !self.is_archive(node)
            && self
                .peers
                .get(&node)
                .is_some_and(|peer| peer.serves_nobody())
    }

    /// Whether a failure should name what an absent archive has announced. A cache is meant to lack entries, which
    /// matters only if a provider in reach lacks them too.
    pub(crate) fn reports_lack(&self) -> bool {
        let mut peers = self.peers.iter();
        !self.is_light()
            || peers.any(|(node, peer)| {
                peer.is_connected() && self.trusts(*node) && !self.refuses_cache(*node)
            })
    }

    /// The providers whose logs keep the cache current.
    fn followed(&self) -> Vec<NodeId> {
        self.peers_where(|node, peer| peer.is_reached() && self.timelines.feeds_cache(node))
    }

    /// The archive that sends this node its entries, and takes its writes. Each member orders the
    /// archives differently, and the same in all topics, so they share the work (`LGT-10`).
    pub(crate) fn home(&self, me: NodeId) -> Option<NodeId> {
        let mut archives = self.followed();
        archives.retain(|node| self.keeps_entries(*node));
        let order = |node: &NodeId| {
            (
                !self.has_said_complete(*node),
                Domain::Home.hash(&[me.as_bytes(), node.as_bytes()]),
            )
        };
        archives.into_iter().min_by_key(order)
    }

    pub(super) fn has_said_complete(&self, node: NodeId) -> bool {
        let presented = self
            .peers
            .get(&node)
            .and_then(|peer| peer.presented.as_ref());
        presented.is_some_and(|presented| presented.heard.checkpoint.currency == Currency::Current)
    }

    fn is_shown(&self) -> bool {
        let light = self.light.as_ref();
        self.timelines.is_any_live() || light.is_some_and(|light| light.demand() > Demand::Screens)
    }

    pub(crate) fn interest_in(&self, node: NodeId, me: NodeId) -> Option<Interest> {
        self.is_light().then(|| Interest {
            is_home: self.home(me).is_none_or(|home| home == node),
            is_shown: self.is_shown(),
        })
    }

    /// Handles what an archive says in a subscription.
    pub(crate) fn on_archive_notice(&mut self, notice: Notice, cx: &mut Context<'_>) {
        let Some(light) = &mut self.light else {
            return;
        };
        match notice {
            Notice::Checkpoint(signed) => self.on_checkpoint(signed, cx),
            Notice::Members(members) => light.swarm.members = members,
            Notice::Ephemeral { kind, item } => {
                let topic = cx.topic;
                cx.push(Output::Ephemeral { topic, kind, item });
            }
            Notice::Interest(_) => {}
        }
    }
}
