//! `SES-33`: the request for runs.

use std::assert_matches;

use osier_core::{Instant, RunId, RunQuery, RunRow, VersionVector, limit::RUNS_MAX};

use super::{checkpoints::with_passed_on, *};
use crate::{
    ClientEnd, Fault, ProviderEnd, RefuseReason, RunSession, Session, SessionOutput, Violation,
    encode_frame, limit::FRAME_BYTES_MAX,
};

const NOW: Instant = Instant::START;

fn config() -> PairConfig {
    let (client, provider) = stores(&[], &[]);
    PairConfig {
        checkpoints: Some(with_passed_on(1)),
        ..PairConfig::new(&client, &provider)
    }
}

/// Each has the longest encoding.
fn rows(count: usize) -> Vec<RunRow> {
    let node = secret(2).node_id();
    let row = |number| RunRow {
        run: RunId { node, number },
        held: u64::MAX,
        given_up: u64::MAX,
    };
    (1 << 63..).take(count).map(row).collect()
}

/// Delivers what `from` sends, and returns its other outputs.
fn deliver(from: &mut RunSession, to: &mut RunSession) -> Vec<SessionOutput> {
    let mut others = Vec::new();
    while let Some(output) = from.poll() {
        if let SessionOutput::Send(message) = output {
            assert!(encode_frame(&message).len() <= FRAME_BYTES_MAX);
            to.handle(message, NOW);
        } else {
            others.push(output);
        }
    }
    others
}

/// The outputs of the client and of the provider.
fn exchange(query: RunQuery, held: &[RunRow]) -> [Vec<SessionOutput>; 2] {
    let mut vector = VersionVector::default();
    for row in held {
        vector.merge(*row);
    }
    let mut client = RunSession::ask(config().client_config(), query, NOW);
    let Some(SessionOutput::Send(Message::Hello(hello))) = client.poll() else {
        panic!("a request begins with Hello");
    };
    let mut providing = config().provider_config();
    providing.runs = Some(vector);
    let mut provider = RunSession::accept(providing, &hello, NOW).unwrap();
    deliver(&mut client, &mut provider);
    let at_provider = deliver(&mut provider, &mut client);
    [deliver(&mut client, &mut provider), at_provider]
}

#[test]
fn a_whole_vector_takes_one_round_trip() {
    let held = rows(RUNS_MAX);
    let query = RunQuery {
        runs: Vec::new(),
        changed_since: Some(0),
    };
    let [client, provider] = exchange(query, &held);
    assert_matches!(provider[..], [SessionOutput::Checkpoints(_)]);
    assert_matches!(client[0], SessionOutput::Checkpoints(_));
    assert_matches!(&client[1], SessionOutput::ClientEnded(ClientEnd::Runs(got)) if *got == held);
}

#[test]
fn a_query_with_too_many_runs_is_a_fault() {
    let query = RunQuery {
        runs: rows(RUNS_MAX + 1).iter().map(|row| row.run).collect(),
        changed_since: None,
    };
    let [client, provider] = exchange(query, &[]);
    let fault = ProviderEnd::Fault(Fault::PeerMisbehaved(Violation::TooManyRuns));
    assert!(client.is_empty());
    assert_matches!(&provider[1], SessionOutput::ProviderEnded(end) if *end == fault);
}

#[test]
fn a_client_without_the_secret_is_refused() {
    let mut hello = config()
        .client_config()
        .request(osier_view::Summary::empty());
    hello.proof[0] ^= 1;
    let mut providing = config().provider_config();
    providing.runs = Some(VersionVector::default());
    let refusal = RunSession::accept(providing, &hello, NOW).unwrap_err();
    assert_eq!(refusal.reason, RefuseReason::UnknownTopic);
}
