//! Refreshes and deliveries between the two machines, with one flight of messages tampered with.

mod answer;
mod audit;
mod cache;
mod marker;
mod pair;
mod receipt;
mod request;

use osier_core::{
    Instant, KeyCache, Kind, Signed, WireEntry, decode_canonical, encode_canonical,
    testing::{Chain, secret, with_bad_signature},
};

use self::pair::{ANSWER, Case, FOLLOW_UP, Outcome, REPLY, REQUEST, checkpoint};
use super::*;
use crate::{
    ClientEnd, CutReason, Entries, Fault, Message, ProviderEnd, Refuse, RefuseReason, Session,
    ViewError, Violation, cache_coverage,
    testing::{PairConfig, without_text},
};

const CLIENT: u64 = 1;
const PROVIDER: u64 = 2;
const OTHER_REQUEST: RequestId = RequestId::from_bytes([0; 16]);

type Edit<T> = fn(&mut T);

fn chain(author: u64) -> Chain {
    Chain::in_topic(author, PairConfig::topic())
}

fn written(author: u64, times: impl IntoIterator<Item = u64>) -> Vec<Verified<Entry>> {
    let mut chain = chain(author);
    times
        .into_iter()
        .map(|time| chain.at(time).next(b"text"))
        .collect()
}

/// Ten messages of another author, dated 100 to 190.
fn theirs() -> Vec<Verified<Entry>> {
    written(3, (100..200).step_by(10))
}

/// The client's messages, which lie below its floor.
fn own() -> Vec<Verified<Entry>> {
    written(CLIENT, [10, 20, 30])
}

/// A refresh that fetches, evicts and uploads, so that a wrongly accepted answer has an effect.
fn stale() -> Case {
    let (theirs, own) = (theirs(), own());
    let held = [&own[..], &theirs[2..8]].concat();
    let mut case = Case::new(Some(120), &held, &[&own[..1], &theirs[..]].concat());
    case.order.outbox = seq(2);
    case
}

/// A cache that has matched the provider's present set.
fn current() -> Case {
    let theirs = theirs();
    let mut case = Case::new(Some(141), &theirs[5..], &theirs);
    case.goal().matched = Some(Digest::of(&sum(&theirs)));
    case
}

fn delivery(outbox: &[Verified<Entry>]) -> Case {
    let mut case = Case::new(None, outbox, &[]);
    case.order.goal = None;
    case
}

/// An entry with an invalid signature, and the successor that vouches for it, dated 1.
fn badly_signed(time: u64) -> [Verified<Entry>; 2] {
    let mut author = chain(4);
    let bad = with_bad_signature(author.at(time).signed(b"text"));
    author.follow(&bad);
    [bad.trust_stored(), author.at(1).next(b"successor")]
}

fn control(time: u64) -> Verified<Entry> {
    chain(5)
        .at(time)
        .next_of(Kind::CONTROL, vec!["a record".into()])
}

fn seq(n: u64) -> Seq {
    Seq::new(n).unwrap()
}

fn at(ms: u64) -> Timestamp {
    Timestamp::from_millis(ms)
}

fn hashes(entries: &[Verified<Entry>]) -> Vec<EntryHash> {
    entries.iter().map(|entry| entry.hash()).collect()
}

fn sum(entries: &[Verified<Entry>]) -> SetSum {
    entries.iter().map(|entry| entry.hash()).collect()
}

fn batch(flight: &mut [Message]) -> &mut Vec<WireEntry> {
    let Some(Message::Entries(batch)) = flight.last_mut() else {
        panic!("the entries come last");
    };
    &mut batch.entries
}

fn batch_of(entries: Vec<WireEntry>) -> Message {
    Message::Entries(Entries {
        entries,
        token: None,
    })
}

/// Batches that no receiver takes, with the fault of each (`SES-10`).
fn invalid_batches() -> [(Vec<WireEntry>, Fault); 3] {
    let entry = chain(3).next(b"text");
    let items = chain(3).next(b"else").items().to_vec();
    let altered = WireEntry::from_parts(entry.header_bytes().clone(), &entry.signature(), items);
    let malformed = osier_core::SignedEntry::parse(altered.clone()).unwrap_err();
    let foreign = Chain::new(3).next(b"text").to_wire();
    [
        (Vec::new(), Violation::BatchForm.into()),
        (
            vec![entry.to_wire(), foreign],
            Violation::ForeignTopic.into(),
        ),
        (vec![entry.to_wire(), altered], malformed.into()),
    ]
}

fn marker_of(answer: &mut [Message]) -> &mut Signed<RefreshMarker> {
    let Message::RefreshMarker(signed) = &mut answer[0] else {
        panic!("the marker comes first");
    };
    signed
}

fn resign<T: Payload + Clone>(signed: &mut Signed<T>, signer: u64, change: impl FnOnce(&mut T)) {
    let mut payload = signed
        .clone()
        .verify(&mut KeyCache::new())
        .unwrap()
        .into_inner();
    change(&mut payload);
    *signed = Signed::sign(&secret(signer), &payload);
}

/// The envelopes that differ from this one in one byte of the signer, signature or payload.
fn corruptions<T: Payload>(signed: &Signed<T>) -> Vec<Signed<T>> {
    let bytes = encode_canonical(signed);
    let corrupt = |index: usize| {
        let mut bytes = bytes.clone();
        bytes[index] ^= 1;
        decode_canonical(T::WHAT, &bytes, usize::MAX).ok()
    };
    let all: Vec<_> = (0..bytes.len()).filter_map(corrupt).collect();
    assert_eq!(all.len(), 32 + 64 + signed.payload_bytes());
    all
}

fn fault(fault: impl Into<Fault>) -> ClientEnd {
    ClientEnd::Fault(fault.into())
}

fn unexpected(message: &'static str) -> ClientEnd {
    fault(Fault::unexpected(message, "refreshing a cache"))
}

fn cut(reason: CutReason) -> ClientEnd {
    ClientEnd::Cut { reason }
}

fn refused(refuse: Refuse) -> ClientEnd {
    ClientEnd::Refused {
        reason: refuse.reason,
        retry_after_ms: refuse.retry_after_ms,
    }
}

/// `LGT-5`, `LGT-6`, `LGT-7`.
#[test]
fn an_honest_refresh_fetches_uploads_and_evicts() {
    let (theirs, own) = (theirs(), own());
    let outcome = stale().run();
    assert_eq!(outcome.names(REQUEST), ["Hello", "Refresh"]);
    assert_eq!(
        outcome.names(ANSWER),
        ["RefreshMarker", "Peers", "Checkpoints", "Entries"]
    );
    assert_eq!(outcome.names(FOLLOW_UP), ["Checkpoints", "Entries"]);
    assert_eq!(outcome.names(REPLY), ["Receipt"]);
    assert_eq!(outcome.ingested, own[1..]);
    assert_eq!(outcome.archived, [2, 3]);
    assert_eq!(outcome.provider_ends, [ProviderEnd::Answered]);
    assert_eq!(outcome.evidence().coverage(), cache_coverage(Some(at(141))));
    assert_eq!(
        outcome.evidence().set(),
        sum(&[&own[..1], &theirs[..]].concat())
    );
    let expected = Refreshed {
        page: None,
        floor: Some(at(141)),
        held: 9,
        lacked: 0,
        entries: theirs[8..].to_vec(),
        evicted: hashes(&[&own[..1], &theirs[2..5]].concat()),
        erased: Vec::new(),
        rejected: Vec::new(),
        own_rejected: Vec::new(),
        quarantine: QuarantineEdit::default(),
        writers: vec![secret(3).node_id()],
        own_evicted: Vec::new(),
        uncached: Some(Uncached {
            set: sum(&[&own[..1], &theirs[..5]].concat()),
            has_skipped: false,
        }),
        is_trimmed: true,
        has_leftovers: true,
        screen: None,
        saved_views: Vec::new(),
    };
    assert_eq!(outcome.result(), expected);
}

/// `LGT-8`.
#[test]
fn an_honest_delivery_archives_the_pending_entries() {
    let mut case = delivery(&own());
    case.order.outbox = seq(2);
    let outcome = case.run();
    assert_eq!(outcome.names(REQUEST), ["Hello", "Entries"]);
    assert_eq!(outcome.ingested, own()[1..]);
    assert_eq!(outcome.archived, [2, 3]);
    assert_eq!(outcome.client_ends, [ClientEnd::Delivered]);
    assert_eq!(outcome.refreshed, None);
}

/// `LGT-7`.
#[test]
fn a_result_that_is_not_stored_is_no_evidence() {
    let case = Case {
        client_stores: false,
        ..stale()
    };
    assert_eq!(case.run().client_ends, [fault(ViewError::not_stored())]);
}

/// `SES-13`.
#[test]
fn each_side_gives_up_on_a_silent_peer() {
    use crate::limit::{PEER_SILENT, PEER_STALLED};

    let case = Case {
        closes: false,
        ..stale()
    };
    // A batch may be on a slow link, so whoever has sent one waits longer.
    for (flight, waits) in [
        (REQUEST, [PEER_SILENT, PEER_SILENT]),
        (ANSWER, [PEER_SILENT, PEER_STALLED]),
        (REPLY, [PEER_STALLED, PEER_STALLED]),
    ] {
        let outcome = case.tampered(flight, |messages| drop(messages.pop()));
        assert_eq!(
            outcome.deadlines,
            waits.map(|wait| Instant::START.after(wait))
        );
        assert_eq!(outcome.provider_ends, [ProviderEnd::Silent]);
        assert_eq!(outcome.failure(), ClientEnd::Silent);
    }
}
