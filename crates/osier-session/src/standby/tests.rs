//! A standby between the two machines, with the test in the engine's place.

use std::assert_matches;

use osier_core::{
    Currency, Entry, Instant, Seq, StoreId, Tips, Verified, Version,
    testing::{Chain, secret},
};
use osier_view::Source;

use super::*;
use crate::{
    CacheGoal, CacheSize, ClientEnd, FailureReason, Message, ScreenGoal, Session, SessionOutput,
    Violation,
    limit::STANDBY_TOPICS_MAX,
    testing::{MemorySource, PairConfig},
};

const NOW: Instant = Instant::START;
const PROVIDER: u64 = 2;

fn history() -> Vec<Verified<Entry>> {
    let mut chain = Chain::in_topic(3, PairConfig::topic());
    (100..104)
        .map(|time| chain.at(time).next(b"text"))
        .collect()
}

fn checkpoint() -> Checkpoint {
    let view = MemorySource::with(2, &history()).view(PairConfig::topic());
    let summary = view.unwrap().summary();
    Checkpoint {
        topic: PairConfig::topic(),
        store: StoreId::from_bytes([2; 16]),
        run: 1,
        run_start: 0,
        version: Version::default(),
        time: Timestamp::from_millis(500),
        set: summary.set,
        state: summary.state,
        tips: Tips::default(),
        currency: Currency::Current,
        complete_until: None,
        covers: Vec::new(),
    }
}

fn digest_of(checkpoint: &Checkpoint) -> TopicDigest {
    TopicDigest::of(checkpoint, Digest::of_hashes(&[]))
}

fn order() -> StandbyOrder {
    let size = CacheSize {
        entries: 5,
        bytes: 1 << 20,
    };
    let goal = CacheGoal {
        whole: size,
        whole_controls: 1,
        newest: size,
        may_deepen: true,
        horizon: Timestamp::from_millis(1_000),
        matched: None,
        records: Digest::of_hashes(&[]),
    };
    StandbyOrder {
        keys: PairConfig::keys(),
        refresh: RefreshOrder {
            goal: Some(goal),
            screen: ScreenGoal::default(),
            starts_over: false,
            outbox: Seq::FIRST,
            may_write: true,
            own_record: None,
            retracts_first: false,
            page: None,
        },
        checkpoints: None,
        last: (Signed::sign(&secret(PROVIDER), &checkpoint()), checkpoint()),
    }
}

fn outputs(machine: &mut dyn Session) -> Vec<SessionOutput> {
    while machine.work(NOW) {}
    std::iter::from_fn(|| machine.poll()).collect()
}

fn sent(machine: &mut dyn Session) -> Vec<Message> {
    let sent = outputs(machine)
        .into_iter()
        .filter_map(|output| match output {
            SessionOutput::Send(message) => Some(message),
            _ => None,
        });
    sent.collect()
}

/// Both machines, once the provider has the request.
fn asked(cached: &[Verified<Entry>], places: usize) -> (StandbyClient, StandbyProvider) {
    let pair = PairConfig::new(&MemorySource::with(1, cached), &MemorySource::new(2));
    let mut client = StandbyClient::new(pair.client_config(), None, vec![order(); places], NOW);
    let [hello, standby] = sent(&mut client).try_into().unwrap();
    let (hello, _) = hello.into_hello().unwrap();
    let mut provider = StandbyProvider::accept(pair.provider_config(), &hello, NOW).unwrap();
    provider.handle(standby, NOW);
    (client, provider)
}

fn answer(provider: &mut StandbyProvider, digests: Vec<Option<TopicDigest>>) -> Message {
    let news = StandbyNews::Answer {
        session: SessionId::from_bytes([5; 16]),
        time: Timestamp::from_millis(900),
        digests,
    };
    provider.announce(news, NOW);
    sent(provider).pop().unwrap()
}

fn fault_of(outputs: &[SessionOutput]) -> Option<String> {
    match outputs.last()? {
        SessionOutput::ClientEnded(ClientEnd::Fault(fault)) => Some(fault.to_string()),
        _ => None,
    }
}

#[test]
fn a_digest_ignores_when_a_checkpoint_was_signed_and_nothing_that_it_says() {
    let mut later = checkpoint();
    later.version.sequence += 1;
    later.time = Timestamp::from_millis(501);
    later.complete_until = Some(later.time);
    assert_eq!(digest_of(&later), digest_of(&checkpoint()));

    let changes: [fn(&mut Checkpoint); 5] = [
        |checkpoint| checkpoint.store = StoreId::from_bytes([3; 16]),
        |checkpoint| checkpoint.run += 1,
        |checkpoint| checkpoint.version.position += 1,
        |checkpoint| checkpoint.set.remove(&history()[0].hash()),
        |checkpoint| checkpoint.currency = Currency::Outdated,
    ];
    for change in changes {
        let mut changed = checkpoint();
        change(&mut changed);
        assert_ne!(digest_of(&changed), digest_of(&checkpoint()));
    }
}

/// `LGT-23`.
#[test]
fn a_cache_that_lacks_an_entry_is_recalled_although_its_provider_has_not_changed() {
    let (mut client, mut provider) = asked(&history()[1..], 1);
    client.handle(
        answer(&mut provider, vec![Some(digest_of(&checkpoint()))]),
        NOW,
    );
    let outputs = outputs(&mut client);
    let [SessionOutput::AtPlace(0, only)] = &outputs[..] else {
        panic!("{outputs:?}");
    };
    assert_matches!(**only, SessionOutput::Recalled);
}

#[test]
fn a_marker_about_another_state_proves_nothing() {
    let (mut client, mut provider) = asked(&history(), 1);
    let other = Checkpoint {
        run: 2,
        ..checkpoint()
    };
    client.handle(answer(&mut provider, vec![Some(digest_of(&other))]), NOW);
    let outputs = outputs(&mut client);
    assert_eq!(outputs.len(), 1);
    assert!(
        fault_of(&outputs)
            .unwrap()
            .contains(&Violation::MarkerSnapshot.to_string())
    );
}

#[test]
fn a_place_that_was_not_asked_for_is_a_fault() {
    let (mut client, mut provider) = asked(&history(), 1);
    client.handle(answer(&mut provider, vec![None, None]), NOW);
    assert!(fault_of(&outputs(&mut client)).unwrap().contains("LGT-22"));
}

#[test]
fn a_request_with_too_many_topics_is_a_fault() {
    let (_, provider) = asked(&history(), STANDBY_TOPICS_MAX);
    assert!(!provider.is_over());
    let (_, provider) = asked(&history(), STANDBY_TOPICS_MAX + 1);
    assert!(provider.is_over());
}

#[test]
fn a_cancelled_provider_shows_that_it_is_still_there() {
    let (mut client, mut provider) = asked(&history(), 1);
    provider.cancel(FailureReason::NotProvider, NOW);
    client.handle(sent(&mut provider).pop().unwrap(), NOW);
    let outputs = outputs(&mut client);
    assert_matches!(
        outputs[..],
        [SessionOutput::ClientEnded(ClientEnd::Refused { .. })]
    );
}
