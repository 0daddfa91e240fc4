//! Excerpts between the two machines, and selection against a sorted list.

use std::{assert_matches, sync::Arc};

use osier_core::{
    Entry, Instant, KeyCache, Kind, Signed, Timestamp, Verified,
    testing::{Chain, secret},
};
use osier_view::{Source, is_message};

use super::*;
use crate::{
    ClientEnd, CutReason, Fault, Message, RequestKind, Session, SessionOutput, Violation,
    limit::{PEER_SILENT, PEER_STALLED},
    testing::{MemorySource, PairConfig},
};

fn chain(author: u64) -> Chain {
    Chain::in_topic(author, PairConfig::topic())
}

/// Three authors, with many entries in each millisecond, and records among them.
fn history() -> Vec<Verified<Entry>> {
    let mut chains = [chain(3), chain(4), chain(5)];
    let mut entries = Vec::new();
    for n in 0..240_u64 {
        let chain = chains[usize::try_from(n % 3).unwrap()].at(1_000 + n / 40);
        if n % 7 == 0 {
            entries.push(chain.next_of(Kind::from_u16(86), vec!["a record".into()]));
        } else {
            entries.push(chain.next(&vec![0; usize::try_from(n * 37 % 200).unwrap()]));
        }
    }
    entries
}

fn sorted_marks(entries: &[Verified<Entry>]) -> Vec<Mark> {
    let messages = entries.iter().filter(|entry| is_message(entry));
    let mut marks: Vec<Mark> = messages.map(|entry| Mark::of(entry)).collect();
    marks.sort_unstable();
    marks
}

fn newest(count: u32) -> Extent {
    Extent {
        anchor: Anchor::At(Mark::at(Timestamp::from_millis(1 << 50))),
        older: count,
        newer: count,
        with_grants: false,
    }
}

fn sent(machine: &mut dyn Session) -> Vec<Message> {
    let mut messages = Vec::new();
    while let Some(SessionOutput::Send(message)) = machine.poll() {
        messages.push(message);
    }
    messages.extend(std::iter::from_fn(|| machine.poll_bulk(Instant::START)));
    messages
}

/// The client asks for `extent`, and the provider answers `served`. `tamper` edits the answer.
fn exchange(
    source: &Arc<MemorySource>,
    extents: (Extent, Extent),
    tamper: impl FnOnce(&mut Vec<Message>),
) -> ClientEnd {
    exchange_between(
        &PairConfig::new(&MemorySource::new(1), source),
        extents,
        tamper,
    )
}

fn exchange_between(
    config: &PairConfig,
    (extent, served): (Extent, Extent),
    tamper: impl FnOnce(&mut Vec<Message>),
) -> ClientEnd {
    let now = Instant::START;
    let mut client = ExcerptSession::new(
        config.client_config(),
        Query::Messages(extent),
        RequestKind::Excerpt,
        now,
    )
    .unwrap();
    let [Message::Hello(hello), Message::Extent(_)] = &sent(&mut client)[..] else {
        panic!("the request is two messages");
    };
    assert_matches!(
        hello.kind(),
        Some(RequestKind::Excerpt | RequestKind::Query)
    );
    let mut provider = ExcerptProvider::accept(config.provider_config(), hello, now).unwrap();
    provider.handle(Message::Extent(served), now);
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

fn fetch(entries: &[Verified<Entry>], extent: Extent) -> Excerpt {
    match exchange(&MemorySource::with(2, entries), (extent, extent), |_| {}) {
        ClientEnd::Excerpted(excerpt) => *excerpt,
        other => panic!("{other:?}"),
    }
}

fn resign(answer: &mut Vec<Message>, signer: u64, change: impl FnOnce(&mut ExcerptMarker)) {
    let Some(Message::ExcerptEnd(signed)) = answer.pop() else {
        panic!("the marker comes last");
    };
    let mut marker = signed.verify(&mut KeyCache::new()).unwrap().into_inner();
    change(&mut marker);
    answer.push(Message::ExcerptEnd(Signed::sign(&secret(signer), &marker)));
}

fn leave_out(answer: &mut [Message], entry: &Entry) {
    for message in answer {
        if let Message::Entries(batch) = message {
            batch.entries.retain(|wire| wire.hash() != entry.hash());
        }
    }
}

/// `TML-1`.
#[test]
fn a_marks_text_parses_and_sorts_as_the_mark_does() {
    let marks = sorted_marks(&history());
    let texts: Vec<String> = marks.iter().map(Mark::to_string).collect();
    assert!(texts.is_sorted());
    for (mark, text) in marks.iter().zip(&texts) {
        assert_eq!(text.parse(), Ok(*mark));
    }
    assert!("12-34".parse::<Mark>().is_err());
}

/// `TML-1`.
#[test]
fn a_batch_keeps_its_order() {
    let mut chain = chain(3);
    let batch: Vec<_> = (0..20).map(|_| chain.at(5).next(b"same")).collect();
    let excerpt = fetch(&batch, newest(20));
    assert!(excerpt.messages().values().eq(&batch));
}

#[test]
fn a_selection_equals_a_slice_of_the_sorted_messages() {
    let entries = history();
    let marks = sorted_marks(&entries);
    let view = MemorySource::with(2, &entries)
        .view(PairConfig::topic())
        .unwrap();
    for (at, mark) in marks.iter().enumerate().step_by(5) {
        for (count, bytes_max) in [(0, 1), (1, 1), (7, 1 << 20), (60, 1 << 20), (500, 3_000)] {
            let older = MessageSet::Topic
                .before(&*view, *mark, count, bytes_max)
                .unwrap();
            let start = at - older.messages.len();
            assert!(older.messages.keys().eq(&marks[start..at]));
            assert_eq!(older.next, start.checked_sub(1).map(|next| marks[next]));
            let newer = MessageSet::Topic
                .at_or_after(&*view, *mark, count, bytes_max)
                .unwrap();
            let end = at + newer.messages.len();
            assert!(newer.messages.keys().eq(&marks[at..end]));
            assert_eq!(newer.next, marks.get(end).copied());
            if bytes_max != 3_000 {
                assert_eq!(start, at.saturating_sub(count));
                assert_eq!(end, marks.len().min(at + count));
            }
        }
    }
}

/// `TML-2`, `TML-3`, `TML-4`.
#[test]
fn an_excerpt_has_the_messages_on_both_sides_of_its_anchor() {
    let entries = history();
    let marks = sorted_marks(&entries);
    let named = entries.iter().find(|entry| Mark::of(entry) == marks[100]);
    for anchor in [
        Anchor::At(marks[100]),
        Anchor::Message(named.unwrap().hash()),
    ] {
        let excerpt = fetch(
            &entries,
            Extent {
                anchor,
                ..newest(30)
            },
        );
        assert!(excerpt.messages().keys().eq(&marks[70..130]));
        let range = excerpt.marker().range.unwrap();
        assert_eq!(
            (range.from, range.until),
            (Some(marks[70]), Some(marks[130]))
        );
    }
    assert_eq!(
        fetch(&entries, newest(999)).marker().range,
        Some(MarkRange::ALL)
    );
    let anchor = Anchor::Message(EntryHash::MIN);
    assert_eq!(
        fetch(
            &entries,
            Extent {
                anchor,
                ..newest(1)
            }
        )
        .marker()
        .range,
        None
    );
}

/// `TML-5`: the entry between is dated outside the range, and its header shows that.
#[test]
fn a_wrong_clock_leaves_no_gap_in_the_proof() {
    let mut author = chain(3);
    let times = [10, 500, 1, 501];
    let entries = times.map(|time| author.at(time).next(b"text"));
    let excerpt = fetch(&entries, newest(2));
    assert!(excerpt.messages().values().eq([&entries[1], &entries[3]]));
}

/// `TML-5`, `TML-6`.
#[test]
fn a_message_that_is_left_out_is_noticed() {
    let mut author = chain(3);
    let entries: Vec<_> = (0..10).map(|n| author.at(n).next(b"text")).collect();
    let source = MemorySource::with(2, &entries);
    let extents = (newest(5), newest(5));
    let end = exchange(&source, extents, |answer| leave_out(answer, &entries[7]));
    let reason = CutReason::Count {
        said: 5,
        received: 4,
    };
    assert_eq!(end, ClientEnd::Cut { reason });

    let end = exchange(&source, extents, |answer| {
        leave_out(answer, &entries[7]);
        resign(answer, 2, |marker| {
            marker.messages.remove(&entries[7].hash());
        });
    });
    let reason = CutReason::Holes { open: 1 };
    assert_eq!(end, ClientEnd::Cut { reason });
}

/// `TML-6`.
#[test]
fn a_marker_for_anything_else_is_a_fault() {
    let entries = history();
    let source = MemorySource::with(2, &entries);
    let fault = |violation| ClientEnd::Fault(Fault::PeerMisbehaved(violation));
    let extents = (newest(5), newest(5));
    let end = exchange(&source, extents, |answer| resign(answer, 9, |_| {}));
    assert_eq!(end, fault(Violation::MarkerSigner));
    let end = exchange(&source, extents, |answer| {
        resign(answer, 2, |marker| {
            marker.request = RequestId::from_bytes([0; 16]);
        });
    });
    assert_eq!(end, fault(Violation::MarkerRequest));

    let anchor = Anchor::At(sorted_marks(&entries)[50]);
    let elsewhere = Extent {
        anchor,
        newer: 0,
        ..newest(5)
    };
    for served in [elsewhere, newest(0), newest(6)] {
        let end = exchange(&source, (newest(5), served), |_| {});
        assert_eq!(end, fault(Violation::ExcerptRange), "{served:?}");
    }
    let end = exchange(&source, extents, |answer| drop(answer.pop()));
    assert_eq!(end, ClientEnd::Lost);
}

#[test]
fn messages_travel_only_if_the_client_has_others_or_other_text() {
    let mut author = chain(3);
    let all: Vec<_> = (0..6).map(|_| author.next(b"text")).collect();
    let mut erased = all.clone();
    let header = crate::successors::without_items(&all[4]);
    erased[4] = osier_core::SignedEntry::parse(header)
        .unwrap()
        .trust_stored();
    let cases = [
        (&all[2..], &all, false),
        (&all[..5], &all, true),
        (&all[..], &erased, true),
        (&erased[..], &all, true),
    ];
    for (held, served, travel) in cases {
        let config = PairConfig::new(&MemorySource::with(1, held), &MemorySource::with(2, served));
        let end = exchange_between(&config, (newest(3), newest(3)), |answer| {
            assert_eq!(
                answer
                    .iter()
                    .any(|message| matches!(message, Message::Entries(_))),
                travel
            );
        });
        let ClientEnd::Excerpted(excerpt) = end else {
            panic!("{end:?}");
        };
        assert!(excerpt.messages().values().eq(&served[3..]));
    }
}

#[test]
fn a_provider_waits_for_a_slow_link_to_take_its_answer() {
    let config = PairConfig::new(&MemorySource::new(1), &MemorySource::with(2, &history()));
    let now = Instant::START;
    let query = Query::Messages(newest(50));
    let mut client =
        ExcerptSession::new(config.client_config(), query, RequestKind::Excerpt, now).unwrap();
    let [Message::Hello(hello), extent] = &sent(&mut client)[..] else {
        panic!("the request is two messages");
    };
    let mut provider = ExcerptProvider::accept(config.provider_config(), hello, now).unwrap();
    assert_eq!(provider.deadline(), Some(now.after(PEER_SILENT)));

    provider.handle(extent.clone(), now);
    assert_eq!(provider.deadline(), Some(now.after(PEER_STALLED)));
}
