//! Every status has at most three short sentences.

use osier::{
    Away, BucketOutcome, BucketState, DegradedReason, NextStep, NodeId, Osier, Rule, SpaceEvent,
    SpaceVerdict, Timestamp, Unproven, Window, Writing, internal::RelayUse,
};
use osier_api::{SpaceMessage, Status, TimelineStatus, TopicContext};

use super::*;

/// Words in a sentence. A command counts as one.
const WORDS_MAX: usize = 32;

const NOON: Timestamp = Timestamp::from_millis(1_700_049_600_000);
const ANNOUNCED: &str = "it announced 602 entries, and some of them are missing";

fn assert_short(text: &str) {
    let prose = text
        .split('`')
        .step_by(2)
        .collect::<Vec<_>>()
        .join("command");
    assert!(
        prose.ends_with('.') && prose.split(". ").count() <= 3,
        "{text}"
    );
    for sentence in prose.split(". ") {
        assert!(sentence.split(' ').count() <= WORDS_MAX, "{text}");
    }
}

/// Keeps each case, and adds a copy of it for each change.
fn vary<T: Clone, C>(cases: &mut Vec<T>, changes: &[C], apply: impl Fn(&mut T, &C)) {
    for case in cases.clone() {
        for change in changes {
            let mut case = case.clone();
            apply(&mut case, change);
            cases.push(case);
        }
    }
}

fn many() -> Vec<NodeId> {
    (1..=9).map(node).collect()
}

fn absences() -> [Vec<Away>; 3] {
    let away = |node, since| Away { node, since };
    [
        vec![away(node(2), NOON)],
        vec![away(node(2), Timestamp::from_millis(0))],
        many().into_iter().map(|node| away(node, NOON)).collect(),
    ]
}

fn contexts() -> Vec<TopicContext> {
    let mut all = vec![context()];
    vary(&mut all, &absences(), |context, away| {
        context.detail.complete_until = Some(NOON);
        context.detail.away.clone_from(away);
    });
    let steps = [
        NextStep::ReachArchives(many()),
        NextStep::ReachMembers(many()),
        NextStep::RepairBucket,
        NextStep::TrustArchive(node(2)),
        NextStep::AskArchive(node(2)),
        NextStep::DeclareComplete,
    ];
    vary(&mut all, &steps, |context, step| {
        context.detail.next_step = Some(step.clone());
        context.may_give_up = true;
        context.revocable = vec![(node(2), context.topic)];
    });
    vary(&mut all, &[false, true], |context, has_duplicate| {
        context.space = Some(context.topic);
        context.detail.has_duplicate = *has_duplicate;
        context.detail.is_recovering = true;
        context.detail.withheld_items = 3;
    });
    all
}

fn states() -> Vec<TopicState> {
    use TopicPhase::{Behind, Diverged, Failed, Syncing};

    let mut all = vec![state()];
    vary(
        &mut all,
        &[Syncing, Behind, Diverged, Failed],
        |state, phase| state.phase = *phase,
    );
    let providers = [
        (Lost, "127.0.0.1:1"),
        (Lost, "10.0.0.2:1"),
        (Lost, "https://relay.example/"),
        (Refused, "127.0.0.1:1"),
        (Streaming, "127.0.0.1:1"),
    ];
    vary(&mut all, &providers, |state, (outcome, address)| {
        let provider = |node| ProviderState {
            node,
            connected: *outcome != Lost,
            detail: "it does not serve this topic".to_owned(),
            caveat: Some(ANNOUNCED.to_owned()),
            addresses: vec![(*address).to_owned()],
            ..at(*outcome, None)
        };
        state.providers = many().into_iter().map(provider).collect();
        state.waiting = many();
    });
    vary(
        &mut all,
        &[BucketOutcome::Reading, BucketOutcome::Failed],
        |state, outcome| {
            state.buckets = vec![
                BucketState {
                    writer: node(1),
                    url: "s3://history".to_owned(),
                    outcome: *outcome,
                    as_of: None,
                    received: 0,
                    expected: None,
                    problem: Some("its bucket says: Access denied. Try later.".to_owned()),
                    retry_ms: None,
                };
                4
            ];
        },
    );
    vary(
        &mut all,
        &[osier::Coverage::Complete, floor()],
        |state, coverage| {
            state.holes = 2;
            state.rule = Rule::StrictMajority;
            state.camps = vec![(state.state_hash, many()); 3];
            state.behind = Some(BehindState {
                cause: BehindCause::Gap,
                lag_entries: 2,
                age_ms: 1,
            });
            let synced = state.synced.as_mut().unwrap();
            synced.coverage = *coverage;
            synced.convergence = Convergence::Diverged;
            synced.dangling = 2;
            synced.as_of = Some(NOON);
            synced.away = absences().concat();
        },
    );
    all
}

const DOCUMENTED: &str = include_str!("../../../../docs/reference/status.md");

fn assert_suits_end_user(text: &str) {
    let jargon = [
        "node", "archive", "provider", "entr", "roster", "bucket", "relay", "`",
    ];
    assert!(!jargon.iter().any(|word| text.contains(word)), "{text}");
    assert!(
        !text.contains(|letter: char| letter.is_ascii_digit()),
        "{text}"
    );
}

#[test]
fn a_topic_status_is_short_and_keeps_its_next_step() {
    let states = states();
    for context in contexts() {
        for state in &states {
            let status = Status::new(&context, state);
            assert_suits_end_user(&status.text);
            assert!(
                DOCUMENTED.contains(&format!("| `{}` |", status.code)),
                "{}",
                status.code
            );
            for warning in &status.warnings {
                assert!(
                    DOCUMENTED.contains(&format!("| `{warning}` |")),
                    "{warning}"
                );
            }
            let text = status.details;
            assert_short(&text);
            if context.detail.next_step.is_some() && !context.detail.has_duplicate {
                assert!(
                    text.rsplit(". ").next().unwrap().contains("`osier "),
                    "{text}"
                );
            }
        }
    }
}

/// Only a node can make the status of a timeline or a space.
async fn offline_node(dir: &tempfile::TempDir) -> Osier {
    Osier::builder()
        .data_dir(dir.path())
        .offline()
        .open()
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timeline_status_is_short_and_does_not_deny_an_announcement() {
    let dir = tempfile::tempdir().unwrap();
    let osier = offline_node(&dir).await;
    let room = osier.create_topic("room").await.unwrap();
    let timeline = room.timeline(Window::newest(1)).await.unwrap();
    let mut all = vec![timeline.loaded().await.unwrap().status];
    let lost = DegradedReason::ProviderLost {
        cause: format!("it is not connected; {ANNOUNCED}"),
    };
    let reasons = [
        None,
        Some(Unproven::Waiting(Vec::new())),
        Some(Unproven::Waiting(many())),
        Some(Unproven::Failed(Vec::new())),
        Some(Unproven::Failed(vec![(node(2), lost); 9])),
        Some(Unproven::Diverged),
        Some(Unproven::NoSuchMessage),
    ];
    vary(&mut all, &reasons, |status, reason| {
        status.unproven.clone_from(reason);
    });
    vary(&mut all, &absences(), |status, away| {
        status.away.clone_from(away);
    });
    let mut broken = RelayUse::default();
    broken.failure = Some("it refuses".to_owned());
    for relays in [RelayUse::default(), broken] {
        for status in &all {
            let text = TimelineStatus::new(status, None, &relays).text;
            assert_short(&text);
            assert_suits_end_user(&text);
            assert!(!text.contains("heard from"), "{text}");
        }
    }
    osier.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_space_status_is_short() {
    let dir = tempfile::tempdir().unwrap();
    let osier = offline_node(&dir).await;
    let space = osier.create_space("club").await.unwrap();
    let id = space
        .create_topic(Writing::Open, "general")
        .await
        .unwrap()
        .id();
    // Writing has started the engine. Without it, every topic is pending.
    let space_id = space.id();
    osier.shutdown().await;
    drop((space, osier));
    let osier = offline_node(&dir).await;
    let space = osier.space(space_id).unwrap();
    let (mut state, mut completion) = space.state_with_completion().await.unwrap();
    state.topics = vec![state.topics[0].clone(); 50];
    completion.incomplete = vec![completion.incomplete[0].clone(); 50];
    let synced = |degraded| SpaceVerdict::Synced {
        version: 1,
        topics: 50,
        degraded,
    };
    for verdict in [
        SpaceVerdict::ControlPending,
        SpaceVerdict::ControlDegraded,
        SpaceVerdict::NoManifest,
        SpaceVerdict::Pending {
            version: 1,
            waiting: vec![id],
        },
        synced(Vec::new()),
        synced(vec![id]),
    ] {
        state.verdict = verdict;
        assert_short(
            &SpaceMessage::new(&SpaceEvent::State(state.clone()), &completion).to_string(),
        );
    }
    osier.shutdown().await;
}
