//! Split and oversized messages, and the bounds on both queues.

use super::*;

const UNDECODABLE: Malformed = Malformed::Undecodable { what: WHAT };
const NOT_CANONICAL: Malformed = Malformed::NotCanonical { what: WHAT };

type Edit = fn(&mut Vec<Message>);

fn one_too_many(what: &'static str, limit: usize) -> Fault {
    Malformed::TooLong {
        what,
        bytes: limit + 1,
        limit,
    }
    .into()
}

/// `CLO-5`.
#[test]
fn a_message_may_be_split_anywhere_but_not_cut_short() {
    let bytes = link().to_bytes();
    for length in 0..bytes.len() {
        let (head, tail) = bytes.split_at(length);
        let [_, mut provider] = sides();
        assert_eq!(deliver(&mut provider, [part(head, false)]), []);
        assert_eq!(deliver(&mut provider, [part(tail, true)]), [told(link())]);
        assert_eq!(fault_of(&[whole(head)]), UNDECODABLE.into());
    }
}

/// `CLO-5`.
#[test]
fn joined_or_unknown_messages_are_malformed() {
    let bytes = SMALL.to_bytes();
    assert_eq!(
        fault_of(&[part(&bytes, false), whole(&bytes)]),
        NOT_CANONICAL.into()
    );
    assert_eq!(fault_of(&[whole(&[8])]), UNDECODABLE.into());
}

/// `CLO-5`.
#[test]
fn a_large_record_needs_each_frame_once_and_in_order() {
    let message = branch(vec![record(9_000)]);
    let [mut client, mut provider] = sides();
    provider.exchange(message.clone());
    let frames = sent(&mut provider);
    assert_eq!(frames.len(), 4);
    assert_eq!(deliver(&mut client, frames.clone()), [told(message)]);
    let changes: [(Edit, _); _] = [
        (|frames| drop(frames.remove(1)), UNDECODABLE),
        (|frames| frames.swap(2, 3), UNDECODABLE),
        (|frames| frames.insert(1, frames[1].clone()), UNDECODABLE),
        (
            |frames| frames.swap(1, 2),
            Malformed::NotCanonical {
                what: "roster record",
            },
        ),
    ];
    for (change, malformed) in changes {
        let mut frames = frames.clone();
        change(&mut frames);
        assert_eq!(fault_of(&frames), malformed.into());
    }
}

/// `CLO-5`.
#[test]
fn a_message_without_its_last_frame_is_not_passed_on() {
    let ends = sides().map(|mut side| {
        side.handle(part(&SMALL.to_bytes(), false), NOW);
        side.stream_closed(NOW);
        deliver(&mut side, [])
    });
    assert_eq!(
        ends,
        [
            [Told::ClientEnded(ClientEnd::Lost)],
            [Told::ProviderEnded(ProviderEnd::Answered)]
        ]
    );
}

/// `CLO-5`.
#[test]
fn an_oversized_frame_is_a_fault() {
    let limit = 256 * 1024;
    for is_last in [false, true] {
        assert_eq!(
            fault_of(&[part(&vec![0; limit + 1], is_last)]),
            one_too_many("roster frame", limit)
        );
    }
}

/// `CLO-5`, `ROS-13`.
#[test]
fn an_oversized_message_is_a_fault_before_it_ends() {
    let bytes = vec![0; EXCHANGE_BYTES_MAX];
    let mut frames: Vec<_> = bytes
        .chunks(100_000)
        .map(|bytes| part(bytes, false))
        .collect();
    frames.push(part(&[0], false));
    assert_eq!(fault_of(&frames), one_too_many(WHAT, EXCHANGE_BYTES_MAX));
}

/// `CLO-5`.
#[test]
fn a_providers_lower_limit_applies_to_each_message() {
    let bytes = SMALL.to_bytes();
    let (_, hello, _) = open(&config().client_config());
    let limited = ProviderConfig {
        upload_max: Some(bytes.len() as u64),
        ..config().provider_config()
    };
    let mut provider = RosterStream::accept(&limited, &hello).unwrap();
    let frames = [
        whole(&bytes),
        whole(&bytes),
        part(&bytes, false),
        part(&[0], false),
    ];
    let end = provider_fault(one_too_many(WHAT, bytes.len()));
    assert_eq!(
        deliver(&mut provider, frames),
        [told(SMALL), told(SMALL), end]
    );
}

/// `CLO-5`, `ROS-15`.
#[test]
fn only_the_last_page_ends_a_branch() {
    let record = record(100);
    let page = ROSTER_PAGE_BYTES / record.size();
    let records = |count, is_last| Exchange::Records {
        records: vec![record.clone(); count],
        is_last,
    };
    for is_last in [true, false] {
        let [mut client, mut provider] = sides();
        provider.exchange(records(page + 1, is_last));
        provider.exchange(SMALL);
        let expected = [records(page, false), records(1, is_last), SMALL];
        assert_eq!(
            deliver(&mut client, sent(&mut provider)),
            expected.map(told)
        );
    }
}

/// `CLO-5`.
#[test]
fn a_stream_is_not_read_while_the_engine_is_behind() {
    for mut side in sides() {
        for _ in 0..ROSTER_MESSAGES_WAITING_MAX {
            assert!(side.wants_input());
            side.handle(whole(&SMALL.to_bytes()), NOW);
        }
        assert!(!side.wants_input());
        side.durable(0, true, NOW);
        assert!(side.wants_input());
    }
}

/// `CLO-5`.
#[test]
fn a_peer_that_reads_nothing_loses_the_stream() {
    for most in [
        vec![SMALL; ROSTER_MESSAGES_UNSENT_MAX],
        vec![
            branch(vec![record(0); 2 * RECORDS_MAX]),
            branch(vec![record(0); RECORDS_MAX]),
            branch(vec![record(0)]),
        ],
    ] {
        let ends = sides().map(|mut side| {
            for message in &most {
                side.exchange(message.clone());
            }
            assert!(!side.is_over());
            side.exchange(SMALL);
            deliver(&mut side, [])
        });
        assert_eq!(
            ends,
            [
                [Told::ClientEnded(ClientEnd::Silent)],
                [Told::ProviderEnded(ProviderEnd::Silent)]
            ]
        );
    }
}
