//! Providers that disagree (`POL-211`), and peers that become trusted.

use osier_core::{NodeId, Role, testing::Chain};
use osier_policy::Rule;
use osier_session::{
    ClientEnd, Gossip, Lsn, Mode, RefuseReason, Summary, Watermark, testing::PairConfig,
};
use osier_status::TopicPhase;
use osier_sync::{Input, SessionEvent};

use crate::harness::{Harness, empty_watermark, node};

/// Two archives under the majority rule, after a divergence probe. The owner has an entry that the
/// other archive and this node lack.
fn disputed() -> Harness {
    let mut harness = Harness::open(2, 1, Role::Peer);
    harness.input(Input::SetRule {
        topic: harness.topic,
        rule: Rule::StrictMajority,
    });
    harness.trust_archive(3);
    let entry = Chain::in_topic(9, PairConfig::topic()).next(b"x");
    let theirs = |provider| {
        if provider == node(1) {
            vec![entry.clone()]
        } else {
            Vec::new()
        }
    };
    for _ in 0..4 {
        for (provider, key) in harness.take_opened() {
            harness.drain_session(key, &theirs(provider));
        }
        harness.advance(1_000);
    }
    harness.outputs.clear();
    assert_eq!(harness.phase(), TopicPhase::Diverged);
    harness.advance(12_000);
    assert_eq!(
        harness.take_opened(),
        [],
        "it has been looked into, and nothing has changed"
    );
    harness
}

/// Gossip changed the local state, so a divergent provider may now agree.
#[test]
fn divergence_is_rechecked_after_a_local_change() {
    let mut harness = disputed();
    let entry = Chain::in_topic(9, harness.topic).next(b"gossiped");
    harness.receive_gossip(9, Gossip::Live(entry.to_wire()));
    harness.finish_commits();
    harness.advance(12_000);
    let asked: Vec<NodeId> = harness
        .take_opened()
        .into_iter()
        .map(|(node, _)| node)
        .collect();
    assert!(asked.contains(&node(1)), "{asked:?}");
}

/// The provider gossips a matching watermark. That is not proof, so a session verifies it.
#[test]
fn divergence_is_rechecked_after_a_matching_watermark() {
    let mut harness = disputed();
    let summary = Summary::empty();
    let last = Lsn::START;
    harness.receive_gossip(1, Gossip::Watermark(Watermark { summary, last }));
    harness.advance(12_000);
    let asked: Vec<NodeId> = harness
        .take_opened()
        .into_iter()
        .map(|(node, _)| node)
        .collect();
    assert_eq!(asked, [node(1)]);
}

/// A lost untrusted peer is not dialled. It is asked once it is back and trusted.
#[test]
fn a_returning_stranger_is_asked_once_trusted() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    let unreachable = |harness: &mut Harness| {
        for (provider, key) in harness.take_opened() {
            assert_eq!(provider, node(1));
            harness.fail_dial(key);
        }
    };
    unreachable(&mut harness);
    let topic = harness.topic;
    let peer = node(3);
    let neighbor = |up| Input::Neighbor { topic, peer, up };
    harness.input(neighbor(true));
    let (asked, key) = harness.take_opened().pop().expect("there is nobody else");
    assert_eq!(asked, peer);
    harness.start_session(key, Mode::Equal);
    harness.drain_session(key, &[]);
    harness.input(Input::PeerLost { peer });
    harness.input(neighbor(false));
    harness.advance(1_000);
    unreachable(&mut harness);
    harness.receive_request(3);
    harness.input(neighbor(true));
    harness.outputs.clear();
    harness.trust_archive(3);
    let asked: Vec<NodeId> = harness
        .take_opened()
        .into_iter()
        .map(|(node, _)| node)
        .collect();
    assert!(asked.contains(&peer), "{asked:?}");
}

#[test]
fn a_recheck_that_was_superseded_is_repeated() {
    let mut harness = disputed();
    harness.receive_gossip(1, empty_watermark());
    harness.advance(3_000);
    let [(_, key)] = harness.take_opened()[..] else {
        panic!("it asks the owner again");
    };
    let event = SessionEvent::ClientEnded(ClientEnd::Refused {
        reason: RefuseReason::Superseded,
        retry_after_ms: 500,
    });
    harness.input(Input::Session { key, event });
    harness.advance(4_000);
    assert_eq!(harness.count_opened(), 1);
}
