//! The sentences name who, what and how far.

#![cfg(test)]

mod brevity;
mod completion;
mod fixture;

use fixture::{context, every_event, floor, node, provider as drained, state};
use osier::{
    BehindCause, BehindState, Convergence, Position,
    ProviderOutcome::{self, Lost, Refused, Silent, Streaming, Unasked},
    ProviderState, Role,
    SessionPhase::{self, Hello, Sending},
    StateHash, TopicId, TopicInfo, TopicPhase, TopicState,
};
use osier_api::{BadgeKind, Message, Topic};
use serde_json::json;

fn info(state: TopicState) -> TopicInfo {
    TopicInfo {
        id: TopicId::from_bytes([9; 32]),
        name: "lobby".to_owned(),
        owner: node(1),
        owned: false,
        writing: osier::Writing::Open,
        may_write: true,
        role: state.role,
        rule: state.rule,
        entries: state.entries,
        authors: state.authors,
        holes: state.holes,
        state_hash: state.state_hash,
        coverage: state.coverage,
        end: Position::START,
        own_seq: 0,
        state: Some(state),
    }
}

fn topic(phase: TopicPhase, change: impl FnOnce(&mut TopicState)) -> Topic {
    let mut state = TopicState { phase, ..state() };
    change(&mut state);
    Topic::new(&info(state), &context())
}

fn why(phase: TopicPhase, change: impl FnOnce(&mut TopicState)) -> Option<String> {
    topic(phase, change).why
}

fn at(outcome_kind: ProviderOutcome, session_phase: Option<SessionPhase>) -> ProviderState {
    ProviderState {
        outcome_kind,
        session_phase,
        ..drained(1)
    }
}

#[test]
fn complete_needs_no_reason() {
    assert_eq!(why(TopicPhase::Synced, |_| {}), None);
}

#[test]
fn syncing_names_the_awaited_provider() {
    let said = why(TopicPhase::Syncing, |state| {
        state.providers = vec![at(Streaming, Some(Sending)), drained(2)];
        state.waiting = vec![node(1), node(2)];
    });
    let expected = "Waiting for the archive 01010101 and 1 more.";
    assert_eq!(said.unwrap(), expected);
    let said = why(TopicPhase::Syncing, |state| state.search_ms = Some(9));
    assert!(said.unwrap().starts_with("Waiting for a trusted provider"));
}

#[test]
fn behind_says_how_it_is_known_and_how_far() {
    let said = why(TopicPhase::Behind, |state| {
        state.waiting = vec![node(1)];
        state.providers = vec![at(Unasked, None)];
        state.behind = Some(BehindState {
            cause: BehindCause::Watermark,
            lag_entries: 12,
            age_ms: 1,
        });
    });
    let said = said.unwrap();
    assert!(said.contains("a trusted node holds more"), "{said}");
    assert!(said.contains("at least 12 entries missing"), "{said}");
    assert!(said.contains("it has not been asked yet"), "{said}");
}

#[test]
fn failed_gives_each_reason() {
    let said = why(TopicPhase::Failed, |state| {
        let refused = ProviderState {
            detail: "it is overloaded".into(),
            ..at(Refused, None)
        };
        state.providers = vec![at(Silent, Some(Hello)), refused];
    });
    let said = said.unwrap();
    let start = "No trusted provider could complete it. The owner 01010101 does not answer. ";
    assert!(said.starts_with(start), "{said}");
    assert!(said.contains("refused: it is overloaded"), "{said}");
    let said = why(TopicPhase::Failed, |state| {
        let lost = ProviderState {
            session: None,
            ..at(Lost, None)
        };
        state.providers = vec![lost];
        state.behind = Some(BehindState {
            cause: BehindCause::Watermark,
            lag_entries: 2,
            age_ms: 1,
        });
    });
    let end = " is not connected. Also, a trusted node holds more (at least 2 entries missing).";
    assert!(said.clone().unwrap().ends_with(end), "{said:?}");
    let said = why(TopicPhase::Failed, |state| state.providers.clear());
    assert!(said.unwrap().contains("nobody can vouch"));
}

#[test]
fn diverged_names_the_providers_that_disagree() {
    let said = why(TopicPhase::Diverged, |state| {
        let camp = |n| (StateHash::from_bytes([n; 32]), vec![node(n)]);
        state.camps = vec![camp(1), camp(2)];
    });
    assert!(said.unwrap().contains("01010101 against 02020202"));
}

#[test]
fn recent_history_is_not_complete() {
    let status = topic(TopicPhase::Synced, |state| {
        state.synced.as_mut().unwrap().coverage = floor();
        state.providers[0].role = Role::Replay;
    })
    .status;
    assert_eq!(
        (status.complete, status.badge.kind, status.missing),
        (false, BadgeKind::Floor, None)
    );
    assert!(status.details.contains("No trusted archive can be reached"));
}

#[test]
fn retries_of_a_failing_provider_read_alike() {
    let shown = |outcome, connected| {
        let provider = ProviderState {
            connected,
            expected: None,
            ..at(outcome, Some(Hello))
        };
        let topic = topic(TopicPhase::Failed, |state| state.providers = vec![provider]);
        (
            topic.providers[0].badge.clone(),
            topic.status.brief,
            topic.why,
        )
    };
    assert_eq!(shown(Streaming, false), shown(Lost, false));
    assert_eq!(shown(Streaming, false), shown(Silent, false));
    assert_eq!(shown(Streaming, true), shown(Silent, true));
}

#[test]
fn a_replay_node_is_not_suggested_for_trust() {
    for phase in [TopicPhase::Syncing, TopicPhase::Failed] {
        for connected in [false, true] {
            let why = why(phase, |state| {
                state.providers[0].connected = connected;
                state.providers.push(ProviderState {
                    trusted: false,
                    role: Role::Replay,
                    ..drained(2)
                });
            });
            assert!(!why.unwrap().contains("trust add"));
        }
    }
}

#[test]
fn events_read_as_sentences() {
    use osier::{Event, SyncEvent, Synced};
    let synced = || state().synced.unwrap();
    let variations = [
        SyncEvent::HistorySynced(Synced {
            coverage: floor(),
            dangling: 2,
            ..synced()
        }),
        SyncEvent::HistorySynced(Synced {
            session: None,
            convergence: Convergence::Unverified,
            ..synced()
        }),
        SyncEvent::HistorySyncFailed { reasons: vec![] },
    ]
    .map(Event::Sync);
    let mut lines = Vec::new();
    for event in every_event().into_iter().chain(variations) {
        let json = json!(Message::new(
            &context(),
            "0-0000000000000000".parse().unwrap(),
            &event
        ));
        let Message {
            tone, event, text, ..
        } = serde_json::from_value(json).unwrap();
        lines.push(format!("{} ({tone:?}): {text:?}", event.name()));
    }
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
fn a_topic_from_an_older_node_is_readable() {
    let mut json = json!(topic(TopicPhase::Synced, |_| {}));
    for (object, newer) in [
        (
            "/status",
            "complete_until away withheld_items recovering duplicate_key next_step",
        ),
        (
            "",
            "status has_everything declared_complete forks more_forks",
        ),
        ("/synced", "away"),
        ("/providers/0", "addresses badge"),
    ] {
        let object = json.pointer_mut(object).unwrap().as_object_mut().unwrap();
        for field in newer.split(' ') {
            object.remove(field).unwrap();
        }
        serde_json::from_value::<Topic>(json.clone()).unwrap();
    }
}
