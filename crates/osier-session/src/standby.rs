//! Standbys: a light node that returns learns in one exchange which of its topics have not changed, and later
//! when one does (`LGT-22`).
//!
//! ```text
//! light node                               archive
//!   | Hello (version 14 only), Standby         |  a tag for each topic
//!   |----------------------------------------->|
//!   |                            StandbyMarker |  one signature for all
//!   |<-----------------------------------------|
//!   |                                   Recall |  whenever a topic changes
//!   |<-----------------------------------------|
//! ```
//!
//! For a topic that has not changed, the stream stands in for a refresh and a subscription. Messages name a topic by its
//! *place* in the request.

mod client;
mod provider;
#[cfg(test)]
mod tests;

use osier_core::{
    Checkpoint, Domain, NodeId, Payload, RecordHash, RequestId, SessionId, Signed, Timestamp,
    TopicId, TopicKeys, encode_canonical,
};
use serde::{Deserialize, Serialize};

pub use self::{client::StandbyClient, provider::StandbyProvider};
use crate::{Checkpoints, Digest, RefreshOrder};

/// A topic's number in a [`Standby`], from 0.
pub type Place = u16;

/// A light node's request. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standby {
    /// What a `ClosedHello` for each of the topics would name (`CLO-4`).
    pub roster: Option<RecordHash>,
    pub tags: Vec<Tag>,
}

/// Stands for a topic, and for what the client last heard of it. Only a holder of the topic's secret can make or recognise it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tag {
    /// As in the id of a request (`SES-203`).
    pub prefix: [u8; 2],
    /// A chance match misleads nobody, because the marker has the whole digests.
    proof: [u8; 4],
}

/// Stands for all that a refresh would tell a light node of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TopicDigest {
    pub topic: TopicId,
    hash: [u8; 32],
}

/// Says that the provider is a complete archive of the topics that it does not recall, and that they are as the client last heard.
/// The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandbyMarker {
    pub session: SessionId,
    pub requester: NodeId,
    pub request: RequestId,
    /// By the provider's clock.
    pub time: Timestamp,
    /// Ascending.
    pub recalled: Vec<Place>,
    /// Over the [`TopicDigest`]s of the other places.
    pub digest: [u8; 32],
}

/// A refresh that a [`StandbyClient`] is to do without.
#[derive(Debug, Clone)]
pub struct StandbyOrder {
    pub keys: TopicKeys,
    pub refresh: RefreshOrder,
    /// The client's own, as for that refresh.
    pub checkpoints: Option<Checkpoints>,
    /// The provider's last checkpoint, which the client has verified.
    pub last: (Signed<Checkpoint>, Checkpoint),
}

/// What the engine has a [`StandbyProvider`] say.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StandbyNews {
    Answer {
        session: SessionId,
        time: Timestamp,
        /// For each place. `None` recalls it.
        digests: Vec<Option<TopicDigest>>,
    },
    Recall(Place),
}

impl Tag {
    pub fn new(
        keys: &TopicKeys,
        (client, provider): (NodeId, NodeId),
        request: RequestId,
        digest: TopicDigest,
    ) -> Self {
        let proof = keys.proof(client, provider, &digest.hash, request);
        Self {
            prefix: keys.request_prefix(provider),
            proof: *proof.first_chunk().expect("a proof is longer"),
        }
    }
}

impl TopicDigest {
    /// It leaves out what differs between two checkpoints of an archive at rest: their numbers, times and tips. `records` is as
    /// in [`CacheGoal`](crate::CacheGoal).
    pub fn of(checkpoint: &Checkpoint, records: Digest) -> Self {
        let covers = checkpoint.covers.iter();
        let covers: Vec<_> = covers
            .map(|cover| {
                (
                    cover.node,
                    cover.store,
                    cover.version.position,
                    cover.sequel,
                )
            })
            .collect();
        // The first cover has the time of a declaration (`CMP-229`).
        let declared = checkpoint.covers.first().map(|cover| cover.time);
        let content = (
            checkpoint.topic,
            checkpoint.store,
            checkpoint.run,
            checkpoint.version.position,
            checkpoint.set,
            checkpoint.state,
            checkpoint.currency,
            covers,
            declared,
            records,
        );
        Self {
            topic: checkpoint.topic,
            hash: Domain::StandbyDigest.hash(&[&encode_canonical(&content)]),
        }
    }

    fn of_all(digests: impl Iterator<Item = Self>) -> [u8; 32] {
        let hashes: Vec<u8> = digests.flat_map(|digest| digest.hash).collect();
        Domain::StandbyDigest.hash(&[&hashes])
    }
}

/// The id of the session that a standby stands in for at one place. Applications tell sessions apart by it.
pub fn standby_session(standby: SessionId, place: Place) -> SessionId {
    let hash = Domain::StandbyDigest.hash(&[standby.as_bytes(), &place.to_be_bytes()]);
    SessionId::from_bytes(*hash.first_chunk().expect("a hash is longer"))
}

impl Payload for StandbyMarker {
    const DOMAIN: Domain = Domain::Standby;
    const WHAT: &'static str = "standby marker";
}
