//! `CMP-209`: a session asks for the text of entries that arrived without it.

use osier_view::{Lsn, View};

use super::*;
use crate::{ClientEnd, TextRequest, limit::WANT_HASHES_MAX, testing::without_text};

/// The entries, with those at these indexes stripped of their text.
pub(super) fn stripped(entries: &[Verified<Entry>], indexes: &[usize]) -> Vec<Verified<Entry>> {
    let mut entries = entries.to_vec();
    for at in indexes {
        entries[*at] = without_text(&entries[*at]);
    }
    entries
}

pub(super) fn missing(store: &MemorySource) -> u64 {
    store.snapshot(topic()).missing_text().unwrap().items
}

fn asking(client: &Arc<MemorySource>, provider: &Arc<MemorySource>, after: Lsn) -> PairConfig {
    PairConfig {
        text: TextRequest { after, asks: true },
        ..PairConfig::new(client, provider)
    }
}

/// Runs a session, and returns the position up to which the provider was asked.
fn ask(client: &Arc<MemorySource>, provider: &Arc<MemorySource>, after: u64) -> u64 {
    let mut pair = Pair::new(asking(client, provider, Lsn::new(after)));
    pair.run().evidence().text_asked().get()
}

#[test]
fn an_archive_fills_the_gaps_whether_or_not_the_sets_differ() {
    let all = entries(3, 8);
    for held in [8, 5] {
        let (client, provider) = stores(&stripped(&all[..held], &[1, 3]), &all);
        assert_eq!(ask(&client, &provider, 0), 4);
        assert_eq!(missing(&client), 0);
        let stored = client.snapshot(topic()).entry(&all[3].hash());
        assert_eq!(stored.unwrap(), Some(all[3].to_wire()));
    }
}

#[test]
fn older_releases_answer_too() {
    for version in [1, 2] {
        let all = entries(3, 4);
        let (client, provider) = stores(&stripped(&all, &[1]), &all);
        let tamper = move |_, mut message| {
            if let Message::Hello(hello) = &mut message {
                hello.versions = vec![version];
            }
            Transit::Deliver(vec![message])
        };
        let mut pair = Pair::with_tamper(asking(&client, &provider, Lsn::START), Box::new(tamper));
        assert_eq!(pair.run().evidence().version(), version);
        assert_eq!(missing(&client), 0);
    }
}

#[test]
fn a_provider_that_was_not_asked_does_not_count_as_asked() {
    let all = entries(3, 4);
    let (client, provider) = stores(&stripped(&all, &[1]), &all);
    assert_eq!(run(&client, &provider).evidence().text_asked(), Lsn::START);
    assert_eq!(missing(&client), 1);
}

#[test]
fn missing_text_is_requested_from_a_provider_only_once() {
    let all = entries(3, 6);
    let (client, provider) = stores(&stripped(&all, &[1, 3]), &all);
    assert_eq!(ask(&client, &provider, 2), 4);
    let left = client.snapshot(topic()).missing_text_after(Lsn::START, 9);
    assert_eq!(left.unwrap(), [(Lsn::new(2), all[1].hash())]);
}

#[test]
fn an_archive_that_lacks_the_text_or_the_entry_still_drains() {
    let all = entries(3, 4);
    let ours = [stripped(&all, &[1]), stripped(&entries(4, 1), &[0])].concat();
    let (client, provider) = stores(&ours, &stripped(&all, &[1]));
    assert_eq!(ask(&client, &provider, 0), 5);
    assert_eq!(missing(&client), 2);
}

#[test]
fn entries_just_sent_without_text_cost_no_round_trip() {
    let (client, provider) = stores(&[], &stripped(&entries(3, 4), &[1, 2]));
    let mut pair = Pair::new(asking(&client, &provider, Lsn::START));
    assert_eq!(pair.run().evidence().text_asked(), Lsn::new(3));
    assert!(!pair.sent.contains(&(Direction::ToProvider, "Want")));
}

#[test]
fn a_request_that_is_not_answered_gives_no_evidence() {
    let all = entries(3, 4);
    let (client, provider) = stores(&stripped(&all, &[1]), &all);
    let tamper = |_, message| match message {
        Message::Want(_) => Transit::Cut,
        other => Transit::Deliver(vec![other]),
    };
    let mut pair = Pair::with_tamper(asking(&client, &provider, Lsn::START), Box::new(tamper));
    assert!(!matches!(pair.run().client_end(), ClientEnd::Drained(_)));
}

#[test]
fn missing_text_beyond_one_request_takes_another_session() {
    let all = entries(3, WANT_HASHES_MAX + 2);
    let textless: Vec<_> = all.iter().map(|entry| without_text(entry)).collect();
    let (client, provider) = stores(&textless, &all);
    let asked = ask(&client, &provider, 0);
    assert_eq!((asked, missing(&client)), (WANT_HASHES_MAX as u64, 2));
    assert_eq!(ask(&client, &provider, asked), asked + 2);
    assert_eq!(missing(&client), 0);
}
