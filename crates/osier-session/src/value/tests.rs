//! Queries between the two machines.

use osier_core::{
    Entry, Instant, Retraction, Signed, SubjectId, Timestamp, Verified,
    testing::{Chain, secret},
};
use osier_view::Mark;

use crate::{
    Anchor, ClientEnd, CutReason, Excerpt, ExcerptProvider, ExcerptSession, Extent, Fault, Message,
    Query, QueryMarker, RequestKind, Session, SessionOutput, ValueQuery, ValueSet, Violation,
    limit::{EXCERPT_BYTES_MAX, EXCERPT_SIDE_BYTES, MESSAGE_VALUES},
    testing::{MemorySource, PairConfig},
};

fn chain(author: u64) -> Chain {
    Chain::in_topic(author, PairConfig::topic())
}

fn sent(machine: &mut dyn Session) -> Vec<Message> {
    let mut messages = Vec::new();
    while let Some(SessionOutput::Send(message)) = machine.poll() {
        messages.push(message);
    }
    messages.extend(std::iter::from_fn(|| machine.poll_bulk(Instant::START)));
    messages
}

/// The client asks `query`, and the provider answers `served`. `tamper` edits the answer.
fn exchange(
    entries: &[Verified<Entry>],
    (query, served): (&Query, &Query),
    tamper: impl FnOnce(&mut Vec<Message>),
) -> ClientEnd {
    exchange_in(query.kind(), entries, (query, served), tamper)
}

fn exchange_in(
    kind: RequestKind,
    entries: &[Verified<Entry>],
    (query, served): (&Query, &Query),
    tamper: impl FnOnce(&mut Vec<Message>),
) -> ClientEnd {
    let now = Instant::START;
    let config = PairConfig::new(&MemorySource::new(1), &MemorySource::with(2, entries));
    let mut client = ExcerptSession::new(config.client_config(), query.clone(), kind, now).unwrap();
    let [Message::Hello(hello), Message::Query(_)] = &sent(&mut client)[..] else {
        panic!("the request is two messages");
    };
    let mut provider = ExcerptProvider::accept(config.provider_config(), hello, now).unwrap();
    provider.handle(Message::Query(Box::new(served.clone())), now);
    let mut answer = sent(&mut provider);
    tamper(&mut answer);
    for message in answer {
        client.handle(message, now);
    }
    client.stream_closed(now);
    let end = std::iter::from_fn(|| client.poll()).find_map(|output| match output {
        SessionOutput::ClientEnded(end) => Some(end),
        _ => None,
    });
    end.expect("a closed stream ends it")
}

fn fetch(entries: &[Verified<Entry>], query: &Query) -> Excerpt {
    match exchange(entries, (query, query), |_| {}) {
        ClientEnd::Excerpted(excerpt) => *excerpt,
        other => panic!("{other:?}"),
    }
}

fn list(limit: u32, upto: Option<Mark>) -> Query {
    let query = ValueQuery {
        subject: SubjectId::of_name("list"),
        members: None,
        upto,
        limit,
    };
    let with_grants = false;
    Query::Values { query, with_grants }
}

fn screen(older: u32) -> Query {
    Query::MessagesWithValues(Extent {
        anchor: Anchor::At(Mark::at(Timestamp::from_millis(1 << 50))),
        older,
        newer: 0,
        with_grants: false,
    })
}

fn only_set(excerpt: &Excerpt) -> &ValueSet {
    let sets = &excerpt.subjects().unwrap().sets;
    assert_eq!(sets.len(), 1);
    sets.values().next().unwrap()
}

/// `VAL-7`.
#[test]
fn pages_have_each_current_value_once_and_all_have_the_count() {
    let mut writer = chain(3);
    let mut entries = Vec::new();
    for text in [Some("old"), Some("new")] {
        entries.extend((0..25).map(|n| writer.set("list", &n.to_string(), text)));
    }
    entries.push(writer.set("list", "0", None));
    entries.push(writer.set("other list", "0", Some("elsewhere")));
    let mut seen = Vec::new();
    let mut upto = None;
    for expected in [11, 10, 4] {
        let excerpt = fetch(&entries, &list(10, upto));
        let page = only_set(&excerpt);
        assert_eq!((page.slots.len(), page.count()), (expected, 24));
        seen.extend(page.slots.values().map(|value| value.entry().hash()));
        upto = page.older;
    }
    assert_eq!(upto, None);
    seen.sort_unstable();
    let mut current: Vec<_> = entries[26..51].iter().map(|entry| entry.hash()).collect();
    current.sort_unstable();
    assert_eq!(seen, current);
    assert_eq!(only_set(&fetch(&entries, &list(0, None))).count(), 24);
    assert_eq!(only_set(&fetch(&[], &list(10, None))).count(), 0);
}

/// `VAL-7`.
#[test]
fn a_member_with_many_or_large_values_leaves_the_others_their_places() {
    let message = chain(3).next(b"text");
    let large = "x".repeat(60_000);
    for (count, text) in [(100, Some("yes")), (5, Some(&*large)), (100, None)] {
        let mut entries = vec![message.clone()];
        entries.extend((10..20).map(|n| chain(n).set_on(&message, "reaction", Some("yes"))));
        let mut flooder = chain(4);
        flooder.at(1 << 45);
        entries.extend((0..count).map(|n| flooder.set_on(&message, &n.to_string(), text)));
        let excerpt = fetch(&entries, &screen(1));
        let set = only_set(&excerpt);
        let of_others = set
            .slots
            .keys()
            .filter(|(author, _)| *author != secret(4).node_id());
        assert_eq!(of_others.count(), 10);
        assert!(set.omitted_digest.is_some());
    }
}

/// `VAL-14`: release 0.3.0 adds up the declared sizes, and knows no digests.
#[test]
fn an_answer_in_version_9_has_no_more_erased_bytes_than_its_client_accepts() {
    let large = "x".repeat(60_000);
    let mut writer = chain(3);
    let values =
        (0..600).map(|n| Retraction::erase(&writer.set("list", &n.to_string(), Some(&large))));
    let entries: Vec<_> = values.collect();
    let query = list(10_000, None);
    assert!(only_set(&fetch(&entries, &query)).is_whole());
    let ClientEnd::Excerpted(excerpt) =
        exchange_in(RequestKind::Query, &entries, (&query, &query), |_| {})
    else {
        panic!("it is answered");
    };
    let set = only_set(&excerpt);
    let declared: usize = set.slots.values().map(|value| value.entry().size()).sum();
    assert!(declared < EXCERPT_BYTES_MAX && set.omitted_digest.is_none());
}

/// `VAL-7`: the client is node 1.
#[test]
fn the_values_of_the_author_and_the_reader_come_on_top() {
    let mut writer = chain(3);
    let message = writer.next(b"text");
    let mut entries = vec![
        message.clone(),
        writer.set_on(&message, "edit", Some("edited")),
        chain(1).set_on(&message, "reaction", Some("mine")),
    ];
    entries.extend((0..200).map(|n| chain(5_000 + n).set_on(&message, "reaction", Some("yes"))));
    let excerpt = fetch(&entries, &screen(1));
    let set = only_set(&excerpt);
    assert_eq!(set.slots.len(), MESSAGE_VALUES.values as usize + 2);
    assert_eq!(set.count(), 202);
    for favoured in [1, 3].map(|n| secret(n).node_id()) {
        assert!(set.slots.keys().any(|(author, _)| *author == favoured));
    }
}

/// `VAL-8`.
#[test]
fn large_values_shorten_the_range_and_no_message_comes_without_its_own() {
    let large = "x".repeat(60_000);
    let mut writer = chain(3);
    let mut entries = Vec::new();
    for _ in 0..50 {
        let message = writer.next(b"text");
        entries.push(writer.set_on(&message, "edit", Some(&large)));
        entries.push(message);
    }
    let excerpt = fetch(&entries, &screen(50));
    let sets = &excerpt.subjects().unwrap().sets;
    assert_eq!(excerpt.messages().len(), EXCERPT_SIDE_BYTES / 60_000 + 1);
    assert_eq!(sets.len(), excerpt.messages().len());
    assert!(sets.values().all(|set| set.slots.len() == 1));
    let first = excerpt.messages().keys().next().copied();
    assert_eq!(excerpt.marker().range.unwrap().from, first);
}

/// `VAL-8`.
#[test]
fn an_answer_that_differs_from_its_marker_or_query_proves_nothing() {
    let mut writer = chain(3);
    let entries = [
        writer.set("list", "a", Some("1")),
        writer.set("list", "b", Some("2")),
    ];
    let stray = writer.set("other list", "a", Some("3"));
    let query = list(10, None);
    let tampered = |tamper: &dyn Fn(&mut Message)| {
        exchange(&entries, (&query, &query), |answer| {
            answer.iter_mut().for_each(tamper);
        })
    };
    let violation = |violation: Violation| ClientEnd::Fault(Fault::from(violation));

    let end = tampered(&|message| {
        if let Message::Entries(batch) = message {
            batch.entries.pop();
        }
    });
    assert_eq!(
        end,
        ClientEnd::Cut {
            reason: CutReason::Set
        }
    );
    let end = tampered(&|message| {
        if let Message::Entries(batch) = message {
            batch.entries.push(stray.to_wire());
        }
    });
    assert_eq!(end, violation(Violation::UnaskedValue));
    let end = tampered(&|message| {
        if let Message::QueryEnd(end) = message {
            end.findings.values = None;
        }
    });
    assert_eq!(end, violation(Violation::MarkerRequest));
    let end = tampered(&|message| {
        if let Message::QueryEnd(end) = message {
            end.marker = Signed::sign(&secret(9), &QueryMarker { digest: [0; 32] });
        }
    });
    assert_eq!(end, violation(Violation::MarkerSigner));
    let short = list(1, None);
    let end = exchange(&entries, (&query, &short), |answer| {
        answer.retain(|message| !matches!(message, Message::Counts(_)));
    });
    assert_eq!(end, violation(Violation::MarkerRequest));
    let end = exchange(&entries, (&short, &short), |answer| {
        answer.retain(|message| !matches!(message, Message::Counts(_)));
    });
    assert_eq!(end, violation(Violation::MarkerRequest));
}
