//! The light nodes that have a topic on standby here. Each has at most one seat in a topic.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{NodeId, TopicId};
use osier_session::Place;

use crate::{input::SessionKey, limit::STANDBY_SEATS_MAX};

#[derive(Debug, Default)]
pub(crate) struct ServedStandbys {
    by_topic: BTreeMap<TopicId, BTreeMap<NodeId, Seat>>,
    by_stream: BTreeSet<(SessionKey, TopicId, NodeId)>,
}

/// Where to tell one client that a topic has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Seat {
    pub(crate) stream: SessionKey,
    pub(crate) place: Place,
    /// Whether the client would get its entries here (`LGT-10`).
    pub(crate) is_home: bool,
}

impl ServedStandbys {
    pub(crate) fn is_full(&self) -> bool {
        self.by_stream.len() >= STANDBY_SEATS_MAX
    }

    /// Returns the client's earlier seat.
    pub(crate) fn insert(&mut self, topic: TopicId, client: NodeId, seat: Seat) -> Option<Seat> {
        let earlier = self.remove(topic, client);
        self.by_topic.entry(topic).or_default().insert(client, seat);
        self.by_stream.insert((seat.stream, topic, client));
        earlier
    }

    pub(crate) fn remove(&mut self, topic: TopicId, client: NodeId) -> Option<Seat> {
        let seats = self.by_topic.get_mut(&topic)?;
        let seat = seats.remove(&client)?;
        if seats.is_empty() {
            self.by_topic.remove(&topic);
        }
        self.by_stream.remove(&(seat.stream, topic, client));
        Some(seat)
    }

    pub(crate) fn remove_stream(&mut self, stream: SessionKey) {
        let first = (
            stream,
            TopicId::from_bytes([0; 32]),
            NodeId::from_bytes([0; 32]),
        );
        let seats = self.by_stream.range(first..);
        let seats: Vec<_> = seats.take_while(|seat| seat.0 == stream).copied().collect();
        for (_, topic, client) in seats {
            self.remove(topic, client);
        }
    }

    pub(crate) fn clients(&self, topic: TopicId) -> impl Iterator<Item = NodeId> {
        let seats = self.by_topic.get(&topic).into_iter();
        seats.flat_map(BTreeMap::keys).copied()
    }

    /// The clients that would get a topic's entries here.
    pub(crate) fn members(&self, topic: TopicId) -> u64 {
        let seats = self.by_topic.get(&topic).into_iter();
        let seats = seats.flat_map(BTreeMap::values);
        seats.filter(|seat| seat.is_home).count() as u64
    }
}
