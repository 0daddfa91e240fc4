//! Tells the nodes that follow this node's log where it ends (`TML-13`), and tells the light nodes
//! among them what gossip would (`LGT-10`).
//!
//! It owns one record for each subscriber, and the last signed end, which all of them share.
//! Every subscriber has been told an end.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use osier_core::{Completeness, Instant, Kind, NodeId, Signed, TokenBucket};
use osier_session::{Advance, Gossip, Interest, LogEnd, Lsn, Notice, PeerAddress};

use crate::{
    context::Context,
    input::SessionKey,
    limit,
    output::Output,
    routes::Side,
    schedule::TopicTimer,
    topic::{
        base::Base,
        completion::Completion,
        history::{History, checkpoint::Announcement},
    },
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
    standing: Option<Announcement>,
    checkpoint_at: Option<Instant>,
    /// What a refresh may have told each light node since it last subscribed. `None` if its
    /// requests met different standings: a delivery is admitted like a refresh, but is told nothing.
    refreshed: BTreeMap<NodeId, Option<Announcement>>,
}

#[derive(Debug)]
pub(crate) struct Subscriber {
    node: NodeId,
    /// Only a light node states one.
    interest: Option<Interest>,
    address: Option<String>,
    /// Rate limiter for its ephemeral items.
    ephemeral: TokenBucket,
    /// Whether it has asked to begin with a checkpoint (`LGT-24`).
    is_owed_checkpoint: bool,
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
    pub(super) fn members(&self) -> u64 {
        let light = self
            .all
            .values()
            .filter(|subscriber| subscriber.interest.is_some());
        light.filter(|subscriber| subscriber.gets_entries()).count() as u64
    }

    /// The subscribers that are sent ephemeral items.
    pub(super) fn listeners(&self) -> impl Iterator<Item = SessionKey> {
        let listens =
            |subscriber: &Subscriber| subscriber.is_showing() && subscriber.gets_entries();
        self.all
            .iter()
            .filter(move |(_, subscriber)| listens(subscriber))
            .map(|(key, _)| *key)
    }

    pub(super) fn set_address(&mut self, key: SessionKey, address: String) {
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

    pub(super) fn add(
        &mut self,
        base: &Base,
        history: &History,
        node: NodeId,
        key: SessionKey,
        cx: &mut Context<'_>,
    ) {
        let end = history.log_end(base);
        let to = match &self.told {
            Some((told, advance)) if **told == end => Arc::clone(advance),
            _ => sign(&end, cx),
        };
        if self.all.is_empty() {
            *self = Self {
                told: Some((Box::new(end), Arc::clone(&to))),
                refreshed: std::mem::take(&mut self.refreshed),
                ..Self::default()
            };
        }
        let subscriber = Subscriber {
            node,
            interest: None,
            address: None,
            ephemeral: TokenBucket::default(),
            is_owed_checkpoint: false,
        };
        self.all.insert(key, subscriber);
        cx.push(Output::AdvanceSubscriber { key, to });
    }

    pub(super) fn owe_checkpoint(&mut self, key: SessionKey) {
        if let Some(subscriber) = self.all.get_mut(&key) {
            subscriber.is_owed_checkpoint = true;
        }
    }

    pub(super) fn remove(&mut self, key: SessionKey) {
        self.all.remove(&key);
    }

    /// Runs after every event, so that no kind of change has to remember the subscribers.
    /// `has_news` says that this node's completeness may have changed.
    pub(super) fn keep_up(
        &mut self,
        base: &Base,
        completion: &mut Completion,
        has_news: bool,
        cx: &mut Context<'_>,
    ) {
        if self.all.is_empty() {
            return;
        }
        let end = completion.history.log_end(base);

        let is_told = self.told.as_ref().is_some_and(|(told, _)| **told == end);
        let mut deadlines = Vec::new();
        if !is_told && cx.now < self.not_before {
            deadlines.push(self.not_before);
        } else if !is_told {
            let advance = sign(&end, cx);
            self.advance(&advance, true, cx);
            self.not_before = cx.now.after(limit::UPDATE_GAP);
            self.listing
                .get_or_insert((Arc::clone(&advance), cx.now.after(limit::LISTING_DELAY)));
            self.checkpoint_at
                .get_or_insert(cx.now.after(limit::SUBSCRIBER_CHECKPOINT_AFTER));
            self.told = Some((Box::new(end), advance));
        }
        if let Some((listed, _)) = self.listing.take_if(|(_, at)| *at <= cx.now) {
            self.advance(&listed, false, cx);
            if let Some((_, latest)) = &self.told
                && !Arc::ptr_eq(latest, &listed)
            {
                self.listing = Some((Arc::clone(latest), cx.now.after(limit::LISTING_DELAY)));
            }
        }
        self.announce(base, completion, has_news, cx);
        deadlines.extend(self.listing.as_ref().map(|(_, at)| *at));
        deadlines.extend(self.checkpoint_at);
        if let Some(at) = deadlines.into_iter().min() {
            cx.wake_at(TopicTimer::Subscribers, at);
        }
    }

    /// Sends a checkpoint some time after a change of the log, and at once after one of standing.
    fn announce(
        &mut self,
        base: &Base,
        completion: &mut Completion,
        has_news: bool,
        cx: &mut Context<'_>,
    ) {
        let is_due = self
            .checkpoint_at
            .take_if(|at| *at <= cx.now || base.is_stopping())
            .is_some();
        if !is_due && !has_news && self.standing.is_some() {
            return;
        }
        let completeness = completion.completeness_for(base, NodeId::NOBODY, cx.now);
        let standing = completion.history.announcement(&completeness);
        let before = self.standing.replace(standing);
        let has_changed = before.is_some() && before != self.standing;
        let light = self
            .all
            .iter()
            .filter(|(_, subscriber)| subscriber.interest.is_some());
        if !is_due && !has_changed || light.clone().next().is_none() {
            return;
        }
        let keys: Vec<SessionKey> = light.map(|(key, _)| *key).collect();
        let signed = completion
            .history
            .sign_short_checkpoint(base, &completeness, cx);
        for key in keys {
            cx.notify(key, Notice::Checkpoint(signed.clone()));
        }
    }

    /// Remembers what a refresh says, because that can change before its client subscribes.
    pub(super) fn expect(&mut self, history: &History, node: NodeId, completeness: &Completeness) {
        let standing = history.announcement(completeness);
        let refreshed = &mut self.refreshed;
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

    /// Sends a new subscriber a checkpoint if it has asked for one, or that of its refresh is outdated.
    fn announce_since_refresh(
        &mut self,
        base: &Base,
        completion: &mut Completion,
        node: NodeId,
        key: SessionKey,
        cx: &mut Context<'_>,
    ) {
        let is_owed = self.all.get(&key).is_some_and(|one| one.is_owed_checkpoint);
        let told = self.refreshed.remove(&node);
        if told.is_none() && !is_owed {
            return;
        }
        let completeness = completion.completeness_for(base, node, cx.now);
        if is_owed || told.flatten() != Some(completion.history.announcement(&completeness)) {
            let signed = completion
                .history
                .sign_short_checkpoint(base, &completeness, cx);
            cx.notify(key, Notice::Checkpoint(signed));
        }
    }

    pub(super) fn on_notice(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        key: SessionKey,
        notice: Notice,
        cx: &mut Context<'_>,
    ) {
        let Some(subscriber) = self.all.get_mut(&key) else {
            return;
        };
        match notice {
            Notice::Interest(interest) => {
                let was_showing = subscriber.is_showing();
                // Its listings have lagged behind.
                if let Some((_, latest)) = self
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
                    self.announce_since_refresh(base, completion, node, key, cx);
                }
                if interest.is_shown && !was_showing {
                    self.introduce_members(base, node, key, cx);
                }
            }
            Notice::Ephemeral { kind, item } => {
                if !subscriber.ephemeral.take(limit::EPHEMERAL_RECEIVED, cx.now) {
                    return;
                }
                self.deliver_ephemeral(kind, &item, Some(key), cx);
                if base.peers.neighbors() > 0 && base.broadcaster.admit_ephemeral(cx.now) {
                    base.broadcaster.send(Gossip::Ephemeral { kind, item }, cx);
                }
            }
            Notice::Checkpoint(_) | Notice::Members(_) => {}
        }
    }

    /// Gives another node's item to the local listeners, and to the light nodes but its sender.
    pub(super) fn deliver_ephemeral(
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
        for key in self.listeners().filter(|key| Some(*key) != from) {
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
    fn introduce_members(&self, base: &Base, node: NodeId, key: SessionKey, cx: &mut Context<'_>) {
        let mut members = base.peers.to_share(&base.authority, node, cx);
        members.retain(|member| !base.authority.is_archive(member.node));
        members.truncate(limit::MEMBERS_INTRODUCED_MAX);
        let latest = self.all.values().rev();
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

    pub(super) fn assert_invariants(&self, cx: &Context<'_>) {
        for key in self.all.keys() {
            assert!(
                cx.is_routed(*key, Side::Publisher),
                "a subscriber can leave"
            );
        }
        assert!(
            self.all.is_empty() || self.told.is_some(),
            "a subscriber has been told an end"
        );
        assert!(self.refreshed.len() <= limit::REFRESHES_SERVED_MAX);
    }
}

fn sign(end: &LogEnd, cx: &Context<'_>) -> Arc<Advance> {
    Advance::new(Lsn::new(end.point.position), Signed::sign(cx.secret, end))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use osier_core::Writing;

    use super::*;
    use crate::fixture::{Fixture, OWNER, node};

    #[test]
    fn an_ephemeral_item_goes_to_those_that_show_the_topic_but_not_back() {
        let mut fixture = Fixture::new(OWNER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        let mut all = Subscribers::default();
        for (number, is_shown) in [(2, true), (3, true), (4, false)] {
            let (key, cx) = (SessionKey(number), &mut fixture.cx());
            all.add(&base, &completion.history, node(number), key, cx);
            all.on_notice(
                &mut base,
                &mut completion,
                key,
                Notice::Interest(Interest {
                    is_home: true,
                    is_shown,
                }),
                cx,
            );
        }
        fixture.take_outputs();
        all.deliver_ephemeral(
            Kind::APPLICATION,
            &Bytes::new(),
            Some(SessionKey(2)),
            &mut fixture.cx(),
        );
        assert_matches!(
            fixture.take_outputs()[..],
            [
                Output::Ephemeral { .. },
                Output::Notify {
                    key: SessionKey(3),
                    ..
                }
            ]
        );
    }
}
