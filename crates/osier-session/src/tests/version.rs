//! SES-201: both wire versions interoperate.

use std::assert_matches;

use osier_core::{Away, Completeness, Timestamp};

use super::*;
use crate::{ClientEnd, WIRE_VERSION, WIRE_VERSION_1, peer_address::PeerAddress, testing::Transit};

/// One side of a pair speaks version 1 only: its hello, or its answer, says so.
fn with_old(old: Direction, config: PairConfig) -> Pair {
    let mut pair = Pair::with_tamper(
        config,
        Box::new(move |direction, mut message| {
            if let (Message::Hello(hello), Direction::ToProvider) = (&mut message, direction) {
                // An old provider picks the version that it knows from what a new client offers.
                assert!(old == Direction::ToProvider || hello.versions.contains(&WIRE_VERSION_1));
                hello.versions = vec![WIRE_VERSION_1];
            }
            Transit::Deliver(vec![message])
        }),
    );
    pair.run();
    pair
}

fn config() -> PairConfig {
    let (client, provider) = stores(&entries(3, 4), &entries(4, 5));
    PairConfig::new(&client, &provider)
}

#[test]
fn a_session_with_a_node_of_version_1_moves_everything() {
    for old in [Direction::ToProvider, Direction::ToClient] {
        let config = PairConfig {
            peers: vec![peer(9)],
            ..config()
        };
        let pair = with_old(old, config.clone());
        assert_equal(&config.client, &config.provider);
        let evidence = pair.evidence();
        assert_eq!(evidence.version(), WIRE_VERSION_1);
        assert_eq!(evidence.completeness(), &Completeness::Partial);
        assert_eq!(pair.peers_told, [], "version 1 does not know the message");
    }
}

/// `CMP-3`: the signature covers the provider's completeness claim.
#[test]
fn a_marker_says_how_complete_the_provider_is() {
    let node = secret(7).node_id();
    let since = Timestamp::from_millis(5);
    let said = [
        Completeness::Partial,
        Completeness::Outdated {
            complete_until: since,
            unseen: vec![node],
        },
        Completeness::Complete {
            away: vec![Away { node, since }],
        },
    ];
    for completeness in said {
        let mut pair = Pair::new(PairConfig {
            completeness: completeness.clone(),
            ..config()
        });
        let evidence = pair.run().evidence();
        assert_eq!(evidence.version(), WIRE_VERSION);
        assert_eq!(evidence.completeness(), &completeness);
    }
}

fn peer(node: u64) -> PeerAddress {
    PeerAddress {
        node: secret(node).node_id(),
        addresses: vec!["127.0.0.1:1".to_owned()],
        age_secs: 3,
    }
}

/// `SES-21`: each side sends its peer list once. An oversized list is a fault.
#[test]
fn both_sides_send_their_peers() {
    let peers = vec![peer(8), peer(9)];
    let told = PairConfig {
        peers: peers.clone(),
        ..config()
    };
    let mut pair = Pair::new(told);
    pair.run();
    let both = [Direction::ToClient, Direction::ToProvider];
    assert_eq!(pair.peers_told, both.map(|side| (side, peers.clone())));
    assert_matches!(pair.client_ends[..], [ClientEnd::Drained(_)]);

    let mut crowd = Pair::new(PairConfig {
        peers: (0..=32).map(peer).collect(),
        ..config()
    });
    crowd.run();
    assert_matches!(&crowd.client_ends[..], [ClientEnd::Fault(fault)] if fault.blames_peer());
    assert_eq!(crowd.peers_told, []);
}
