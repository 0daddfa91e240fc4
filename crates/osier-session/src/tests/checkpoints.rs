//! `SES-23`: the `Checkpoints` frame, between nodes of every wire version.

use osier_core::{
    Checkpoint, Cover, Currency, EntryHash, Sequel, SetSum, StateHash, StoreId, Timestamp, Tips,
    Version,
    limit::{CHECKPOINT_COVERS_MAX, CHECKPOINT_TIPS_MAX},
};

use super::*;
use crate::{
    Checkpoints, ClientEnd, Fault, Gossip, GossipMessage, ProviderEnd, Violation, decode_gossip,
    encode_frame, encode_gossip,
    limit::{CHECKPOINTS_PASSED_ON_MAX, FRAME_BYTES_MAX, GOSSIP_PAYLOAD_BYTES_MAX},
};

const FAULT: Fault = Fault::PeerMisbehaved(Violation::CheckpointsForm);

/// The largest well-formed checkpoint.
pub(super) fn largest() -> Checkpoint {
    let store = StoreId::from_bytes([1; 16]);
    let time = Timestamp::from_millis(u64::MAX);
    let version = Version {
        position: u64::MAX,
        sequence: u64::MAX,
    };
    let cover = Cover {
        node: secret(3).node_id(),
        store,
        version,
        time,
        sequel: Sequel::Left,
    };
    Checkpoint {
        topic: topic(),
        store,
        run: u64::MAX,
        run_start: u64::MAX,
        version,
        time,
        set: SetSum::from_parts(u64::MAX, [2; 32]),
        state: StateHash::empty(),
        tips: Tips {
            after: u64::MAX,
            hashes: vec![EntryHash::MAX; CHECKPOINT_TIPS_MAX],
        },
        currency: Currency::Current,
        complete_until: Some(time),
        covers: vec![cover; CHECKPOINT_COVERS_MAX],
    }
}

pub(super) fn with_passed_on(count: usize) -> Checkpoints {
    Checkpoints {
        own: Signed::sign(&secret(2), &largest()),
        passed_on: vec![Signed::sign(&secret(3), &largest()); count],
    }
}

/// Both sides have entries that the other lacks.
fn config() -> PairConfig {
    let (client, provider) = stores(&entries(3, 4), &entries(4, 5));
    PairConfig {
        checkpoints: Some(with_passed_on(1)),
        ..PairConfig::new(&client, &provider)
    }
}

#[test]
fn each_side_sends_its_checkpoints_once_and_before_any_entry() {
    let most = with_passed_on(CHECKPOINTS_PASSED_ON_MAX);
    assert!(encode_frame(&Message::Checkpoints(most.clone())).len() < FRAME_BYTES_MAX);
    let few = entries(3, 2);
    let more = entries(3, 4);
    let many: Vec<_> = (100..350).flat_map(|author| entries(author, 1)).collect();
    let modes = [
        (&more[..], &more[..]),
        (&[], &more),
        (&few, &more),
        (&more, &few),
        (&many[1..], &many[..249]),
    ];
    for (ours, theirs) in modes {
        let (client, provider) = stores(ours, theirs);
        let mut pair = Pair::new(PairConfig {
            checkpoints: Some(most.clone()),
            ..PairConfig::new(&client, &provider)
        });
        assert_eq!(pair.run().evidence().version(), 3);
        let both = [Direction::ToClient, Direction::ToProvider];
        assert_eq!(pair.checkpoints_told, both.map(|side| (side, most.clone())));
        for side in both {
            let sent = pair.sent.iter().filter(|(to, _)| *to == side);
            assert_eq!(sent.map(|(_, name)| *name).nth(1), Some("Checkpoints"));
        }
    }
}

#[test]
fn a_node_of_version_1_or_2_is_sent_none_and_still_syncs() {
    for (offered, version) in [(vec![2, 1], 2), (vec![1], 1)] {
        let config = config();
        let tamper = move |_, mut message| {
            if let Message::Hello(hello) = &mut message {
                assert_eq!(hello.versions, [3, 2, 1], "an older provider finds its own");
                hello.versions.clone_from(&offered);
            }
            Transit::Deliver(vec![message])
        };
        let mut pair = Pair::with_tamper(config.clone(), Box::new(tamper));
        assert_eq!(pair.run().evidence().version(), version);
        assert_equal(&config.client, &config.provider);
        assert!(pair.sent.iter().all(|(_, name)| *name != "Checkpoints"));
    }
}

#[test]
fn too_many_too_large_or_repeated_checkpoints_are_a_fault() {
    let mut oversize = largest();
    oversize.tips.hashes = vec![EntryHash::MAX; GOSSIP_PAYLOAD_BYTES_MAX / 32];
    let oversize = Signed::sign(&secret(2), &oversize);
    let mut own = with_passed_on(0);
    let mut passed_on = with_passed_on(0);
    own.own = oversize.clone();
    passed_on.passed_on.push(oversize);
    let cases = [
        vec![with_passed_on(CHECKPOINTS_PASSED_ON_MAX + 1)],
        vec![own],
        vec![passed_on],
        vec![with_passed_on(0); 2],
    ];
    for frames in cases {
        for victim in [Direction::ToClient, Direction::ToProvider] {
            let sent: Vec<_> = frames.iter().cloned().map(Message::Checkpoints).collect();
            let tamper = move |direction, message| match message {
                Message::Checkpoints(_) if direction == victim => Transit::Deliver(sent.clone()),
                other => Transit::Deliver(vec![other]),
            };
            let mut pair = Pair::with_tamper(config(), Box::new(tamper));
            pair.run();
            let is_fault = match victim {
                Direction::ToClient => {
                    matches!(pair.client_end(), ClientEnd::Fault(fault) if *fault == FAULT)
                }
                Direction::ToProvider => {
                    matches!(&pair.provider_ends[..], [ProviderEnd::Fault(fault)] if *fault == FAULT)
                }
            };
            assert!(is_fault, "{:?}, {:?}", pair.client_ends, pair.provider_ends);
            let told = pair.checkpoints_told.iter().filter(|(to, _)| *to == victim);
            assert_eq!(told.count(), frames.len() - 1);
        }
    }
}

/// `CMP-42`, `GOS-4`.
#[test]
fn the_largest_checkpoint_fits_a_gossip_message() {
    let mut more_tips = largest();
    let mut more_covers = largest();
    more_tips.tips.hashes.push(EntryHash::MIN);
    more_covers.covers.push(largest().covers[0]);
    assert!(largest().is_well_formed());
    assert!(!more_tips.is_well_formed() && !more_covers.is_well_formed());

    let message = GossipMessage {
        topic: topic(),
        sequence: u64::MAX,
        body: Gossip::Checkpoint(Signed::sign(&secret(2), &largest())),
    };
    let bytes = encode_gossip(&secret(1), &message, GOSSIP_PAYLOAD_BYTES_MAX).unwrap();
    let read = decode_gossip(&bytes, GOSSIP_PAYLOAD_BYTES_MAX, &mut KeyCache::new());
    assert_eq!(*read.unwrap(), message);
}
