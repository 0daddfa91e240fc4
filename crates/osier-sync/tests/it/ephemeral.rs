//! Ephemeral messages (`GOS-10`).

use bytes::Bytes;
use osier_core::{Kind, Role, TopicId, testing::secret};
use osier_session::{
    Gossip, GossipMessage, encode_gossip,
    limit::{EPHEMERAL_BYTES_MAX, GOSSIP_PAYLOAD_BYTES_MAX},
};
use osier_status::PassedOn;
use osier_sync::{CommandId, Input, Output, Reply, limit};

use crate::harness::{Harness, ticket};

impl Harness {
    /// Sends an item of this size. Returns the outcome and the broadcast count.
    fn send_ephemeral(&mut self, bytes: usize) -> (PassedOn, usize) {
        self.outputs.clear();
        self.input(Input::PassOn {
            command: CommandId(9),
            topic: self.topic,
            kind: Kind::NOSTR,
            item: vec![b'x'; bytes].into(),
        });
        let mut passed = None;
        let mut broadcasts = 0;
        for output in self.outputs.drain(..) {
            match output {
                Output::Reply { result, .. } => {
                    assert!(passed.is_none(), "one answer");
                    match result {
                        Ok(Reply::PassedOn(outcome)) => passed = Some(outcome),
                        other => panic!("{other:?}"),
                    }
                }
                Output::Broadcast { bytes, .. } => {
                    assert!(bytes.len() <= GOSSIP_PAYLOAD_BYTES_MAX);
                    broadcasts += 1;
                }
                Output::Commit(commit) => panic!("stored: {commit:?}"),
                _ => {}
            }
        }
        (passed.expect("an answer"), broadcasts)
    }

    /// Gossips an ephemeral message from node `by`. Returns the number delivered.
    fn receive_ephemeral(&mut self, by: u64, topic: TopicId, sequence: u64) -> usize {
        self.outputs.clear();
        let message = GossipMessage {
            topic,
            sequence,
            body: Gossip::Ephemeral {
                kind: Kind::NOSTR,
                item: Bytes::from_static(b"hello"),
            },
        };
        let bytes = encode_gossip(&secret(by), &message, GOSSIP_PAYLOAD_BYTES_MAX);
        let bytes = bytes.expect("it fits");
        let topic = self.topic;
        self.input(Input::Gossip { topic, bytes });
        let outputs = self.outputs.drain(..);
        outputs
            .filter(|output| matches!(output, Output::Ephemeral { item, .. } if item == "hello"))
            .count()
    }
}

/// GOS-209: the publisher learns of an oversized item, an exceeded rate, or a lack of neighbours.
#[test]
fn an_ephemeral_item_is_passed_on_or_its_publisher_is_told() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    assert_eq!(harness.send_ephemeral(10), (PassedOn::Alone, 0));
    let peer = secret(2).node_id();
    let topic = harness.topic;
    let up = true;
    harness.input(Input::Neighbor { topic, peer, up });
    assert_eq!(
        harness.send_ephemeral(EPHEMERAL_BYTES_MAX),
        (PassedOn::Sent, 1)
    );
    let over = EPHEMERAL_BYTES_MAX + 1;
    assert_eq!(harness.send_ephemeral(over), (PassedOn::TooLarge, 0));
    let burst = limit::EPHEMERAL_SENT.burst as usize - 1;
    let sent = (0..burst * 2).filter(|_| harness.send_ephemeral(10) == (PassedOn::Sent, 1));
    assert_eq!(sent.count(), burst);
    assert_eq!(harness.send_ephemeral(10), (PassedOn::TooMany, 0));
    harness.advance(1_000);
    assert_eq!(harness.send_ephemeral(10), (PassedOn::Sent, 1));
}

/// GOS-208: the rate limit is per signer. GOS-206: our own messages and those of other topics are
/// dropped.
#[test]
fn ephemeral_items_are_heard_up_to_a_rate_of_each_signer() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    let topic = harness.topic;
    let burst = u64::from(limit::EPHEMERAL_RECEIVED.burst);
    let heard: usize = (0..burst * 3)
        .map(|n| harness.receive_ephemeral(2, topic, n))
        .sum();
    assert_eq!(heard as u64, burst);
    assert_eq!(harness.receive_ephemeral(3, topic, 1), 1);
    assert_eq!(harness.receive_ephemeral(1, topic, 1), 0);
    assert_eq!(harness.receive_ephemeral(3, ticket(9).topic(), 2), 0);
    harness.advance(1_000);
    assert_eq!(harness.receive_ephemeral(2, topic, burst * 3), 1);
    let state = harness.engine.state(topic, harness.clock());
    assert_eq!(state.map(|state| state.entries), Some(0));
}
