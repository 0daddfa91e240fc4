//! `TML-13`: what a subscriber accepts as the continuation of a log.

use std::assert_matches;

use osier_core::{Entry, Instant, Point, RunId, SetSum, Signed, StoreId, Verified, testing::Chain};
use osier_view::Summary;

use super::*;
use crate::{
    ClientEnd, Entries, Fault, LogEnd, LogPrefix, Session, SessionOutput, SubscriptionClient,
    Update, Violation, limit::UPDATE_ENTRIES_MAX,
};

const NOW: Instant = Instant::START;

const START: LogPrefix = LogPrefix {
    store: StoreId::from_bytes([1; 16]),
    run: 7,
    position: 0,
    set: SetSum::EMPTY,
};

/// What an archive sends after it has appended two entries.
struct Sent {
    signer: osier_core::NodeSecret,
    end: LogEnd,
    announced: u32,
    entries: Vec<Verified<Entry>>,
}

/// The subscriber's last output.
fn result(tamper: impl FnOnce(&mut Sent)) -> SessionOutput {
    let (client, provider) = stores(&[], &[]);
    let pair = PairConfig::new(&client, &provider);
    let config = pair.client_config();
    let mut chain = Chain::in_topic(5, config.topic);
    let entries = vec![chain.next(b"one"), chain.next(b"two")];
    let run = RunId {
        node: config.provider,
        number: START.run,
    };
    let mut sent = Sent {
        signer: pair.provider_config().me,
        end: LogEnd {
            topic: config.topic,
            store: START.store,
            run: START.run,
            point: Point { run, position: 2 },
            summary: Summary {
                set: entries.iter().map(|entry| entry.hash()).collect(),
                ..Summary::empty()
            },
        },
        announced: 2,
        entries,
    };
    tamper(&mut sent);
    let mut subscriber = SubscriptionClient::new(config, START, None, NOW);
    let update = Update {
        end: Signed::sign(&sent.signer, &sent.end),
        entries: sent.announced,
    };
    subscriber.handle(Message::Update(update), NOW);
    let batch = Entries {
        entries: sent.entries.iter().map(|entry| entry.to_wire()).collect(),
        token: None,
    };
    subscriber.handle(Message::Entries(batch), NOW);
    std::iter::from_fn(|| subscriber.poll()).last().unwrap()
}

fn end(tamper: impl FnOnce(&mut Sent)) -> ClientEnd {
    match result(tamper) {
        SessionOutput::ClientEnded(end) => end,
        other => panic!("it goes on: {other:?}"),
    }
}

#[test]
fn entries_that_add_up_are_reported() {
    assert_matches!(result(|_| {}), SessionOutput::Appended(got) if got.entries.len() == 2);
}

#[test]
fn anything_but_a_plain_append_ends_it() {
    let changes: [fn(&mut Sent); 5] = [
        |sent| sent.announced = 0,
        |sent| sent.entries[1] = sent.entries[0].clone(),
        |sent| sent.end.run += 1,
        |sent| sent.end.point.position += 1,
        |sent| sent.end.store = StoreId::from_bytes([2; 16]),
    ];
    for change in changes {
        assert_eq!(end(change), ClientEnd::LogChanged);
    }
}

#[test]
fn another_signer_or_too_many_entries_are_faults() {
    let fault = |violation| ClientEnd::Fault(Fault::PeerMisbehaved(violation));
    assert_eq!(
        end(|sent| sent.signer = secret(77)),
        fault(Violation::MarkerSigner)
    );
    for announced in [1, UPDATE_ENTRIES_MAX + 1] {
        assert_eq!(
            end(|sent| sent.announced = announced),
            fault(Violation::TooManyEntries)
        );
    }
}
