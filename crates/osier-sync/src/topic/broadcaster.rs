//! Signs outgoing gossip, and paces ephemeral items (`GOS-10`). No message exceeds gossip's size limit.
//!
//! It owns the sequence number of this node's gossip, and the rate limit of ephemeral items.

use osier_core::{Instant, TokenBucket};
use osier_session::{Gossip, GossipMessage, encode_gossip};

use crate::{
    context::Context,
    limit::{EPHEMERAL_SENT, GOSSIP_PAYLOAD_BYTES_MAX},
    output::Output,
    sequence::SequenceCounter,
};

#[derive(Debug)]
pub(crate) struct Broadcaster {
    sequence: SequenceCounter,
    /// Rate limiter for outgoing ephemeral items.
    ephemeral: TokenBucket,
}

impl Broadcaster {
    pub(super) fn new(random: u64) -> Self {
        Self {
            sequence: SequenceCounter::new(random),
            ephemeral: TokenBucket::default(),
        }
    }

    /// Counts one ephemeral item. Returns `false` if it exceeds the rate.
    pub(super) fn admit_ephemeral(&mut self, now: Instant) -> bool {
        self.ephemeral.take(EPHEMERAL_SENT, now)
    }

    /// Signs and sends a message. Returns `false` if it is too large.
    pub(super) fn send(&mut self, body: Gossip, cx: &mut Context<'_>) -> bool {
        let message = GossipMessage {
            topic: cx.topic,
            sequence: self.sequence.next(cx.wall),
            body,
        };
        let room = GOSSIP_PAYLOAD_BYTES_MAX;
        let Some(bytes) = encode_gossip(cx.secret, &message, room) else {
            return false;
        };
        assert!(
            bytes.len() <= room,
            "an oversize broadcast stops every topic of a node"
        );
        let topic = cx.topic;
        cx.push(Output::Broadcast { topic, bytes });
        true
    }
}

#[cfg(test)]
mod tests {
    use osier_core::{Kind, Writing};

    use super::*;
    use crate::fixture::{Fixture, MEMBER};

    #[test]
    fn an_oversize_message_is_not_sent() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        for (bytes, fits) in [(1, true), (GOSSIP_PAYLOAD_BYTES_MAX, false)] {
            let body = Gossip::Ephemeral {
                kind: Kind::APPLICATION,
                item: vec![0; bytes].into(),
            };
            assert_eq!(Broadcaster::new(0).send(body, &mut fixture.cx()), fits);
            assert_eq!(fixture.take_outputs().len(), usize::from(fits));
        }
    }
}
