//! Roster streams between a client and a provider, with their messages tampered with.

mod framing;

use std::assert_matches;

use osier_core::{
    EntryHash, LinkKey, MemberId, RecordHash, Seq, Timestamp, encode_canonical, testing::secret,
};
use osier_roster::{
    DeviceCut, Handover, Log, Refusal, Request, Server, Submission, Term, TermDraft,
    limit::SAMPLES_MAX,
};

use super::*;
use crate::{
    RefuseReason, RequestKind,
    testing::{MemorySource, PairConfig},
};

const NOW: Instant = Instant::START;
const SEQUENCER: u64 = 2;
const OWNER_KEY: u64 = 3;
const LINK: u64 = 4;

const BAD_SIGNATURE: Malformed = Malformed::rule(WHAT, "ROS-1: its signatures are valid");
const MISPLACED_LINK: Malformed =
    Malformed::rule(WHAT, "CLO-5: a link's proof is a client's first message");
const SMALL: Exchange = Exchange::Resigned(Ok(()));

/// What a stream tells its engine.
#[derive(Debug, Clone, PartialEq)]
enum Told {
    Message(Box<Exchange>),
    ClientEnded(ClientEnd),
    ProviderEnded(ProviderEnd),
}

fn config() -> PairConfig {
    PairConfig::new(&MemorySource::new(1), &MemorySource::new(2))
}

/// A client with a link, its `Hello`, and the rest of its request.
fn open(config: &ClientConfig) -> (RosterStream, Hello, Vec<Message>) {
    let order = RosterOrder {
        position: Position::default(),
        link: Some(secret(LINK)),
    };
    let mut client = RosterStream::open(config, order);
    assert_eq!(client.poll_bulk(NOW), None, "nothing overtakes the hello");
    let Some(SessionOutput::Send(Message::Hello(hello))) = client.poll() else {
        panic!("the hello comes first");
    };
    assert_eq!(hello.kind(), Some(RequestKind::Roster));
    let request = sent(&mut client);
    (client, hello, request)
}

/// A client, and a provider that has read only its `Hello`.
fn sides() -> [RosterStream; 2] {
    let (client, hello, _) = open(&config().client_config());
    [
        client,
        RosterStream::accept(&config().provider_config(), &hello).unwrap(),
    ]
}

fn sent(stream: &mut RosterStream) -> Vec<Message> {
    std::iter::from_fn(|| stream.poll_bulk(NOW)).collect()
}

fn deliver(stream: &mut RosterStream, messages: impl IntoIterator<Item = Message>) -> Vec<Told> {
    for message in messages {
        stream.handle(message, NOW);
    }
    let outputs = std::iter::from_fn(|| stream.poll());
    let told = outputs.map(|output| match output {
        SessionOutput::Roster(message) => Told::Message(message),
        SessionOutput::ClientEnded(end) => Told::ClientEnded(end),
        SessionOutput::ProviderEnded(end) => Told::ProviderEnded(end),
        other => panic!("{other:?}"),
    });
    told.collect()
}

fn told(message: Exchange) -> Told {
    Told::Message(Box::new(message))
}

fn provider_fault(fault: impl Into<Fault>) -> Told {
    Told::ProviderEnded(ProviderEnd::Fault(fault.into()))
}

/// The fault with which both sides end. Panics if one passes anything on, or ends twice.
#[track_caller]
fn fault_of(messages: &[Message]) -> Fault {
    let [client, provider] = sides().map(|mut side| {
        let told = deliver(&mut side, messages.to_vec());
        side.stream_closed(NOW);
        assert_eq!(deliver(&mut side, [whole(&SMALL.to_bytes())]), []);
        side.exchange(SMALL);
        assert_eq!(sent(&mut side), []);
        assert!(!side.wants_input());
        told
    });
    let [Told::ClientEnded(ClientEnd::Fault(fault))] = &client[..] else {
        panic!("{client:?}");
    };
    assert_eq!(provider, [provider_fault(fault.clone())]);
    fault.clone()
}

fn part(bytes: &[u8], is_last: bool) -> Message {
    Message::Roster(RosterPart {
        bytes: Bytes::copy_from_slice(bytes),
        is_last,
    })
}

fn whole(bytes: &[u8]) -> Message {
    part(bytes, true)
}

fn link_key(node: u64) -> LinkKey {
    LinkKey::from_bytes(*secret(node).node_id().as_bytes())
}

fn link() -> Exchange {
    Exchange::Link(LinkProof::sign(
        &secret(LINK),
        config().client_config().binding,
    ))
}

fn term() -> Term {
    let draft = TermDraft {
        number: 0,
        continues: None,
        sequencer: Server {
            node: secret(SEQUENCER).node_id(),
            addresses: Vec::new(),
        },
        owner: MemberId::from_bytes(*secret(5).node_id().as_bytes()),
        owner_key: link_key(OWNER_KEY),
    };
    draft.sign(&secret(OWNER_KEY)).unwrap()
}

fn log() -> Log {
    Log::found(Record::of_term(&secret(SEQUENCER), term())).unwrap()
}

fn join() -> Request {
    Request::join(&secret(1), log().roster(), &secret(LINK), link_key(6))
}

/// The cuts make a record as large as a test needs. Only the engine asks whether it may follow.
fn record(cuts: u64) -> Record {
    let (topic, device) = (PairConfig::topic(), secret(1).node_id());
    let cut = |n| DeviceCut {
        topic,
        device,
        cut: osier_core::Cut::plain(Some((Seq::new(n).unwrap(), EntryHash::MIN))),
    };
    let place = (term().record_hash(), Timestamp::from_millis(1));
    Record::of_change(
        &secret(SEQUENCER),
        place,
        join(),
        (1..=cuts).map(cut).collect(),
    )
}

fn branch(records: Vec<Record>) -> Exchange {
    Exchange::Records {
        records,
        is_last: true,
    }
}

fn position(position: Position) -> Exchange {
    Exchange::Position {
        position,
        link: None,
    }
}

/// Each message that both sides can send with an envelope in it, and that envelope.
fn signed_messages() -> [(Exchange, Vec<u8>); 5] {
    let first = log().records()[0].clone();
    let submit = |submission| Exchange::Submit { id: 1, submission };
    [
        (position(log().position()), envelope_of(&first)),
        (branch(vec![first, record(0)]), envelope_of(&record(0))),
        (submit(Submission::Request(join())), join().to_bytes()),
        (
            submit(Submission::Term(term(), Handover::Drained)),
            term().to_bytes(),
        ),
        (Exchange::Resign(term()), term().to_bytes()),
    ]
}

/// Leaves out the empty list of cuts.
fn envelope_of(record: &Record) -> Vec<u8> {
    record.to_bytes().strip_suffix(&[0]).unwrap().to_vec()
}

/// `CLO-5`.
#[test]
fn an_honest_stream_carries_every_message_both_ways() {
    let (mut client, _, request) = open(&config().client_config());
    let [_, mut provider] = sides();
    assert_eq!(
        deliver(&mut provider, request),
        [link(), position(Position::default())].map(told)
    );
    let unsigned = [
        SMALL,
        branch(Vec::new()),
        Exchange::Refused {
            id: 1,
            refusal: Refusal::Stale,
        },
    ];
    for message in signed_messages()
        .map(|(message, _)| message)
        .into_iter()
        .chain(unsigned)
    {
        provider.exchange(message.clone());
        assert_eq!(
            deliver(&mut client, sent(&mut provider)),
            [told(message.clone())]
        );
        client.exchange(message.clone());
        assert_eq!(deliver(&mut provider, sent(&mut client)), [told(message)]);
    }
}

/// `CLO-5`: the engine decides who may sign what, and which record may follow.
#[test]
fn valid_messages_reach_the_engine_in_any_order_and_from_any_signer() {
    let resigned = branch(vec![Record::of_term(&secret(9), term())]);
    let messages = [position(log().position()), resigned.clone(), resigned];
    for mut side in sides() {
        let frames = messages.iter().map(|message| whole(&message.to_bytes()));
        assert_eq!(deliver(&mut side, frames), messages.clone().map(told));
    }
}

/// `CLO-5`, `SES-2`.
#[test]
fn a_hello_without_a_proof_for_this_connection_is_refused() {
    let changes: [fn(&mut Hello, &mut ProviderConfig); _] = [
        |hello, _| hello.proof[0] ^= 1,
        |hello, _| hello.request = RequestId::from_bytes([0; 16]),
        |_, provider| provider.binding[0] ^= 1,
        |_, provider| provider.client = secret(9).node_id(),
        |_, provider| provider.me = secret(9),
    ];
    for change in changes {
        let (_, mut hello, _) = open(&config().client_config());
        let mut provider = config().provider_config();
        change(&mut hello, &mut provider);
        let refuse = Refuse {
            request: hello.request,
            reason: RefuseReason::UnknownTopic,
            retry_after_ms: 0,
        };
        assert_eq!(RosterStream::accept(&provider, &hello).unwrap_err(), refuse);
    }
}

/// `SES-12`.
#[test]
fn the_only_other_message_is_the_providers_refusal_of_this_request() {
    let unexpected = |name| Fault::unexpected(name, "exchanging a roster");
    let (_, hello, _) = open(&config().client_config());
    let refuse = Refuse::store_error(hello.request);
    let [client, provider] = sides().map(|mut side| deliver(&mut side, [Message::Refuse(refuse)]));
    let end = ClientEnd::Refused {
        reason: refuse.reason,
        retry_after_ms: refuse.retry_after_ms,
    };
    assert_eq!(client, [Told::ClientEnded(end)]);
    assert_eq!(provider, [provider_fault(unexpected("Refuse"))]);

    let other = Refuse::store_error(RequestId::from_bytes([0; 16]));
    assert_eq!(fault_of(&[Message::Refuse(other)]), unexpected("Refuse"));
    assert_eq!(fault_of(&[Message::Hello(hello)]), unexpected("Hello"));
}

/// `CLO-5`.
#[test]
fn a_link_proof_of_another_connection_is_a_fault() {
    let (_, _, request) = open(&ClientConfig {
        binding: [6; 32],
        ..config().client_config()
    });
    let rule = "CLO-5: a link's proof is for this connection";
    assert_eq!(fault_of(&request), Malformed::rule(WHAT, rule).into());
}

/// `CLO-5`: both sides have the same binding, so the provider would pass for a holder of the link.
#[test]
fn a_link_proof_that_is_sent_back_is_a_fault() {
    let (mut client, _, request) = open(&config().client_config());
    let end = ClientEnd::Fault(MISPLACED_LINK.into());
    assert_eq!(deliver(&mut client, request), [Told::ClientEnded(end)]);
}

/// `CLO-5`.
#[test]
fn a_repeated_or_late_link_proof_is_a_fault() {
    for first in [link(), position(Position::default())] {
        let [_, mut provider] = sides();
        let frames = [whole(&first.to_bytes()), whole(&link().to_bytes())];
        assert_eq!(
            deliver(&mut provider, frames),
            [told(first), provider_fault(MISPLACED_LINK)]
        );
    }
}

/// `CLO-5`, `ROS-1`.
#[test]
fn a_change_to_any_signed_byte_is_a_fault() {
    let proof = (link(), link().to_bytes()[1..].to_vec());
    for (message, envelope) in signed_messages().into_iter().chain([proof]) {
        let bytes = message.to_bytes();
        let start = bytes
            .windows(envelope.len())
            .position(|window| window == envelope)
            .unwrap();
        // The payload's length follows the signer and the signature, and takes one or two bytes.
        let payload = 97 + usize::from(envelope[96] >= 0x80);
        for index in (0..96).chain(payload..envelope.len()) {
            let mut bytes = bytes.clone();
            bytes[start + index] ^= 1;
            assert_eq!(
                fault_of(&[whole(&bytes)]),
                BAD_SIGNATURE.into(),
                "{index} of {message:?}"
            );
        }
    }
}

/// `ROS-1`.
#[test]
fn a_sequencers_signature_does_not_vouch_for_a_forged_term() {
    /// The record of a term, in a form that can hold a forged one.
    #[derive(Serialize, Deserialize)]
    struct Step(u8, osier_core::Signed<TermDraft>);

    impl osier_core::Payload for Step {
        const DOMAIN: osier_core::Domain = osier_core::Domain::RosterRecord;
        const WHAT: &'static str = "roster record";
    }

    let message = |term: &[u8]| {
        let step = Step(
            0,
            osier_core::decode_canonical("term", term, usize::MAX).unwrap(),
        );
        let record = encode_canonical(&(osier_core::Signed::sign(&secret(SEQUENCER), &step), 0_u8));
        encode_canonical(&(2_u8, vec![record], true))
    };
    let mut term = term().to_bytes();
    assert_eq!(message(&term), branch(log().terms()).to_bytes());
    term[32] ^= 1;
    assert_eq!(fault_of(&[whole(&message(&term))]), BAD_SIGNATURE.into());
}

/// `CLO-5`, `ROS-2`.
#[test]
fn an_invalid_record_spoils_its_whole_message() {
    let what = "roster record";
    let valid = record(1).to_bytes();
    let cut_off = &valid[..valid.len() - 1];
    for (invalid, malformed) in [
        (cut_off.to_vec(), Malformed::Undecodable { what }),
        (
            [&valid[..], &[0]].concat(),
            Malformed::NotCanonical { what },
        ),
        (
            [cut_off, &[1]].concat(),
            Malformed::rule(what, "ROS-2: its cuts match their digest"),
        ),
    ] {
        let message = encode_canonical(&(2_u8, vec![&valid, &invalid], true));
        assert_eq!(fault_of(&[whole(&message)]), malformed.into());
    }
}

/// `CLO-5`.
#[test]
fn a_position_has_only_terms_and_few_samples() {
    let message = |terms: &[Vec<u8>], samples| {
        let samples = vec![RecordHash::from_bytes([1; 32]); samples];
        [whole(&encode_canonical(&(
            1_u8,
            terms,
            u64::MAX,
            samples,
            None::<Refusal>,
        )))]
    };
    for mut side in sides() {
        assert_matches!(
            deliver(&mut side, message(&[], SAMPLES_MAX))[..],
            [Told::Message(_)]
        );
    }
    let rule = "CLO-5: a position has terms, and at most 64 samples";
    for invalid in [
        message(&[], SAMPLES_MAX + 1),
        message(&[record(0).to_bytes()], 1),
    ] {
        assert_eq!(fault_of(&invalid), Malformed::rule(WHAT, rule).into());
    }
}
