//! Tells the nodes that follow this node's log where it ends (`TML-13`), and tells the light nodes
//! among them what gossip would (`LGT-10`).

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use osier_core::{Completeness, Instant, Kind, NodeId, Signed, TokenBucket};
use osier_session::{Advance, Gossip, Interest, LogEnd, Lsn, Notice, PeerAddress};

use crate::{
    context::Context,
    input::SessionKey,
    limit,
    output::Output,
    schedule::TopicTimer,
    topic::{Topic, completion::checkpoint::Standing},
};

#[derive(Debug, Default)]
pub(crate) struct Subscribers {
    all: BTreeMap<SessionKey, Subscriber>,
    /// The latest end that was signed.
    told: Option<(Box<LogEnd>, Arc<Advance>)>,
    not_before: Instant,
    /// An end for those that only get listings, and when its entries will have reached them.
    listing: Option<(Arc<Advance>, Instant)>,
    /// That of the last checkpoint.
    standing: Option<Standing>,
    checkpoint_at: Option<Instant>,
    /// What a refresh may have told each light node since it last subscribed. `None` if its
    /// requests met different standings: a delivery is admitted like a refresh, but is told nothing.
    refreshed: BTreeMap<NodeId, Option<Standing>>,
}

#[derive(Debug)]
struct Subscriber {
    node: NodeId,
    /// Only a light node states one.
    interest: Option<Interest>,
    address: Option<String>,
    /// Rate limiter for its ephemeral items.
    ephemeral: TokenBucket,
}

impl Subscriber {
    fn gets_entries(&self) -> bool {
        self.interest.is_none_or(|interest| interest.is_home)
    }

    fn is_showing(&self) -> bool {
        self.interest.is_some_and(|interest| interest.is_shown)
    }
}

impl Subscribers {
    /// The light nodes that get their entries here.
    pub(crate) fn members(&self) -> u64 {
        let light = self
            .all
            .values()
            .filter(|subscriber| subscriber.interest.is_some());
        light.filter(|subscriber| subscriber.gets_entries()).count() as u64
    }

    /// The subscribers that are sent ephemeral items.
    pub(crate) fn listeners(&self) -> impl Iterator<Item = SessionKey> {
        let listens =
            |subscriber: &Subscriber| subscriber.is_showing() && subscriber.gets_entries();
        self.all
            .iter()
            .filter(move |(_, subscriber)| listens(subscriber))
            .map(|(key, _)| *key)
    }

    pub(crate) fn set_address(&mut self, key: SessionKey, address: String) {
        if let Some(subscriber) = self.all.get_mut(&key) {
            subscriber.address = Some(address);
        }
    }

    fn advance(&self, to: &Arc<Advance>, with_entries: bool, cx: &mut Context<'_>) {
        for (&key, subscriber) in &self.all {
            if subscriber.gets_entries() == with_entries {
                cx.push(Output::AdvanceSubscriber {
                    key,
                    to: Arc::clone(to),
                });
            }
        }
    }
}

impl Topic {
    pub(crate) fn add_subscriber(&mut self, node: NodeId, key: SessionKey, cx: &mut Context<'_>) {
        let end = self.log_end();
        let to = match &self.subscribers.told {
            Some((told, advance)) if **told == end => Arc::clone(advance),
            _ => sign(&end, cx),
        };
        if self.subscribers.all.is_empty() {
            *self.subscribers = Subscribers {
                told: Some((Box::new(end), Arc::clone(&to))),
                refreshed: std::mem::take(&mut self.subscribers.refreshed),
                ..Subscribers::default()
            };
        }
        let subscriber = Subscriber {
            node,
            interest: None,
            address: None,
            ephemeral: TokenBucket::default(),
        };
        self.subscribers.all.insert(key, subscriber);
        cx.push(Output::AdvanceSubscriber { key, to });
    }

    pub(crate) fn remove_subscriber(&mut self, key: SessionKey) {
        self.subscribers.all.remove(&key);
    }

    /// Runs after every event, so that no kind of change has to remember the subscribers.
    /// `has_news` says that this node's completeness may have changed.
    pub(crate) fn advance_subscribers(&mut self, has_news: bool, cx: &mut Context<'_>) {
        if self.subscribers.all.is_empty() {
            return;
        }
        let end = self.log_end();
        let subscribers = &mut *self.subscribers;
        let is_told = subscribers
            .told
            .as_ref()
            .is_some_and(|(told, _)| **told == end);
        let mut deadlines = Vec::new();
        if !is_told && cx.now < subscribers.not_before {
            deadlines.push(subscribers.not_before);
        } else if !is_told {
            let advance = sign(&end, cx);
            subscribers.advance(&advance, true, cx);
            subscribers.not_before = cx.now.after(limit::UPDATE_GAP);
            subscribers
                .listing
                .get_or_insert((Arc::clone(&advance), cx.now.after(limit::LISTING_DELAY)));
            subscribers
                .checkpoint_at
                .get_or_insert(cx.now.after(limit::SUBSCRIBER_CHECKPOINT_AFTER));
            subscribers.told = Some((Box::new(end), advance));
        }
        if let Some((listed, _)) = subscribers.listing.take_if(|(_, at)| *at <= cx.now) {
            subscribers.advance(&listed, false, cx);
            if let Some((_, latest)) = &subscribers.told
                && !Arc::ptr_eq(latest, &listed)
            {
                subscribers.listing =
                    Some((Arc::clone(latest), cx.now.after(limit::LISTING_DELAY)));
            }
        }
        self.announce_to_subscribers(has_news, cx);
        deadlines.extend(self.subscribers.listing.as_ref().map(|(_, at)| *at));
        deadlines.extend(self.subscribers.checkpoint_at);
        if let Some(at) = deadlines.into_iter().min() {
            cx.wake_at(TopicTimer::Subscribers, at);
        }
    }

    /// Sends a checkpoint some time after a change of the log, and at once after one of standing.
    fn announce_to_subscribers(&mut self, has_news: bool, cx: &mut Context<'_>) {
        let is_due = self
            .subscribers
            .checkpoint_at
            .take_if(|at| *at <= cx.now || self.stopping)
            .is_some();
        if !is_due && !has_news && self.subscribers.standing.is_some() {
            return;
        }
        let completeness = self.completeness_for(NodeId::NOBODY, cx.me, cx.now);
        let standing = self.announced_standing(&completeness);
        let before = self.subscribers.standing.replace(standing);
        let has_changed = before.is_some() && before != self.subscribers.standing;
        let light = self
            .subscribers
            .all
            .iter()
            .filter(|(_, subscriber)| subscriber.interest.is_some());
        if !is_due && !has_changed || light.clone().next().is_none() {
            return;
        }
        let keys: Vec<SessionKey> = light.map(|(key, _)| *key).collect();
        let signed = self.sign_short_checkpoint(&completeness, cx);
        for key in keys {
            cx.notify(key, Notice::Checkpoint(signed.clone()));
        }
    }

    /// Remembers what a refresh says, because that can change before its client subscribes.
    pub(crate) fn expect_subscriber(&mut self, node: NodeId, completeness: &Completeness) {
        let standing = self.announced_standing(completeness);
        let refreshed = &mut self.subscribers.refreshed;
        if let Some(told) = refreshed.get_mut(&node) {
            if told.as_ref() != Some(&standing) {
                *told = None;
            }
            return;
        }
        // Some clients never come.
        if refreshed.len() >= limit::REFRESHES_SERVED_MAX {
            refreshed.pop_first();
        }
        refreshed.insert(node, Some(standing));
    }

    /// Sends a new subscriber a checkpoint if that of its refresh is outdated.
    fn announce_since_refresh(&mut self, node: NodeId, key: SessionKey, cx: &mut Context<'_>) {
        let Some(told) = self.subscribers.refreshed.remove(&node) else {
            return;
        };
        let completeness = self.completeness_for(node, cx.me, cx.now);
        if told != Some(self.announced_standing(&completeness)) {
            let signed = self.sign_short_checkpoint(&completeness, cx);
            cx.notify(key, Notice::Checkpoint(signed));
        }
    }

    pub(crate) fn on_subscriber_notice(
        &mut self,
        key: SessionKey,
        notice: Notice,
        cx: &mut Context<'_>,
    ) {
        let Some(subscriber) = self.subscribers.all.get_mut(&key) else {
            return;
        };
        match notice {
            Notice::Interest(interest) => {
                let was_showing = subscriber.is_showing();
                // Its listings have lagged behind.
                if let Some((_, latest)) = self
                    .subscribers
                    .told
                    .as_ref()
                    .filter(|_| !subscriber.gets_entries() && interest.is_home)
                {
                    cx.push(Output::AdvanceSubscriber {
                        key,
                        to: Arc::clone(latest),
                    });
                }
                let node = subscriber.node;
                let is_new = subscriber.interest.replace(interest).is_none();
                if is_new {
                    self.announce_since_refresh(node, key, cx);
                }
                if interest.is_shown && !was_showing {
                    self.introduce_members(node, key, cx);
                }
            }
            Notice::Ephemeral { kind, item } => {
                if !subscriber.ephemeral.take(limit::EPHEMERAL_RECEIVED, cx.now) {
                    return;
                }
                self.deliver_ephemeral(kind, &item, Some(key), cx);
                if self.neighbors() > 0 && self.ephemeral.take(limit::EPHEMERAL_SENT, cx.now) {
                    self.broadcast(Gossip::Ephemeral { kind, item }, cx);
                }
            }
            Notice::Checkpoint(_) | Notice::Members(_) => {}
        }
    }

    /// Gives another node's item to the local listeners, and to the light nodes but its sender.
    pub(crate) fn deliver_ephemeral(
        &self,
        kind: Kind,
        item: &Bytes,
        from: Option<SessionKey>,
        cx: &mut Context<'_>,
    ) {
        let topic = cx.topic;
        cx.push(Output::Ephemeral {
            topic,
            kind,
            item: item.clone(),
        });
        for key in self
            .subscribers
            .listeners()
            .filter(|key| Some(*key) != from)
        {
            cx.notify(
                key,
                Notice::Ephemeral {
                    kind,
                    item: item.clone(),
                },
            );
        }
    }

    /// Names the latest light nodes that show the topic too, and the nearest members of the swarm.
    fn introduce_members(&self, node: NodeId, key: SessionKey, cx: &mut Context<'_>) {
        let mut members = self.peers_to_share(node, cx);
        members.retain(|member| !self.is_archive(member.node));
        members.truncate(limit::MEMBERS_INTRODUCED_MAX);
        let latest = self.subscribers.all.values().rev();
        let showing = latest.filter(|other| other.is_showing() && other.node != node);
        for other in showing.take(limit::MEMBERS_INTRODUCED_MAX) {
            if let Some(address) = &other.address {
                members.push(PeerAddress {
                    node: other.node,
                    addresses: vec![address.clone()],
                    age_secs: 0,
                });
            }
        }
        if !members.is_empty() {
            cx.notify(key, Notice::Members(members));
        }
    }

    fn log_end(&self) -> LogEnd {
        LogEnd {
            topic: self.id(),
            store: self.ledger.store(),
            run: self.ledger.run().run,
            point: self.ledger.point(),
            summary: self.held.summary,
        }
    }
}

fn sign(end: &LogEnd, cx: &Context<'_>) -> Arc<Advance> {
    Advance::new(Lsn::new(end.point.position), Signed::sign(cx.secret, end))
}
