//! How far the history is proven, and the next step (`CMP-44`).

use osier::{Away, CompletionDetail, NextStep, Timestamp};
use osier_api::{Status, TopicContext};

use super::{fixture::full_context, *};

const NOON: Timestamp = Timestamp::from_millis(1_700_049_600_000);

fn failed(context: &TopicContext) -> Status {
    let state = TopicState {
        phase: TopicPhase::Failed,
        synced: None,
        providers: vec![at(Lost, None)],
        ..state()
    };
    Status::new(context, &state)
}

fn with(change: impl FnOnce(&mut CompletionDetail)) -> TopicContext {
    let mut context = context();
    change(&mut context.detail);
    context
}

fn away(n: u8, since_ms: u64) -> Away {
    let node = node(n);
    let since = Timestamp::from_millis(since_ms);
    Away { node, since }
}

#[test]
fn a_member_sees_up_to_when_its_history_is_proven() {
    let status = failed(&with(|detail| {
        detail.complete_until = Some(NOON);
        detail.next_step = Some(NextStep::ReachArchives(vec![node(1)]));
    }));
    assert!(!status.complete);
    assert_eq!(
        status.details,
        "Everything up to 2023-11-15T12:00:00.000Z is here. The owner 01010101 is not connected. \
         Start the owner with `osier run`, or make it reachable."
    );
    assert_eq!(status.brief, "proven up to 2023-11-15T12:00:00.000Z");
}

#[test]
fn a_synced_topic_names_the_remedy_for_an_absent_server() {
    let text = |absent| {
        let mut context = with(|detail| detail.away = vec![away(absent, 1_700_000_000_000)]);
        context.sequencer = Some(node(2));
        Status::new(&context, &state()).details
    };
    assert!(text(2).ends_with("`osier space replace-server`."));
    assert!(!text(3).contains("replace-server"), "another archive");
}

#[test]
fn a_node_that_is_never_complete_warns_of_an_absent_server_too() {
    let mut context = with(|detail| detail.complete_until = None);
    context.sequencer = Some(node(2));
    let mut state = state();
    state.synced.as_mut().unwrap().away = vec![away(2, 1_700_000_000_000)];
    let status = Status::new(&context, &state);
    assert_eq!(status.warnings, ["away"]);
    assert!(status.details.ends_with("`osier space replace-server`."));
}

#[test]
fn archives_that_left_earlier_qualify_the_proof() {
    let text = failed(&with(|detail| {
        detail.complete_until = Some(NOON);
        detail.away = vec![away(1, 1_700_000_000_000)];
        detail.next_step = Some(NextStep::ReachArchives(vec![node(3)]));
    }))
    .details;
    let start = "Everything up to 2023-11-15T12:00:00.000Z is here, except what the owner took \
                 after 2023-11-14T22:13:20.000Z. ";
    assert!(text.starts_with(start), "{text}");
}

#[test]
fn an_unknown_time_is_not_printed_as_1970() {
    let mut state = state();
    let synced = state.synced.as_mut().unwrap();
    synced.away = vec![away(2, 0)];
    let floor = json!({ "from": { "floor": { "time": 0, "hash": node(1) } } });
    synced.coverage = serde_json::from_value(floor).unwrap();
    let event = osier_api::Synced::new(synced).to_string();
    let status = Status::new(&context(), &state);
    for text in [&event, &status.details] {
        assert!(text.contains("02020202"), "{text}");
    }
    for text in [event, status.details, status.brief] {
        assert!(!text.contains("1970"), "{text}");
    }
}

#[test]
fn each_step_has_its_action_and_command() {
    let trust = format!("`osier trust add 09090909 {} --role archive`", node(2));
    let declare = "`osier topic declare-complete 09090909`";
    let two = json!([node(2)]);
    let none = json!([]);
    let check = "`osier archive 09090909 --check`";
    let status = "`osier status 09090909`";
    for (step, action, nodes, command) in [
        (
            NextStep::ReachArchives(vec![node(2)]),
            "reach_archives",
            &two,
            "`osier run`",
        ),
        (
            NextStep::ReachMembers(vec![node(2)]),
            "reach_members",
            &two,
            "`osier run`",
        ),
        (NextStep::RepairBucket, "repair_bucket", &none, check),
        (
            NextStep::TrustArchive(node(2)),
            "trust_archive",
            &two,
            &trust,
        ),
        (NextStep::AskArchive(node(2)), "ask_archive", &two, status),
        (
            NextStep::DeclareComplete,
            "declare_complete",
            &none,
            declare,
        ),
    ] {
        let status = failed(&with(|detail| detail.next_step = Some(step)));
        let expected = json!({ "action": action, "nodes": nodes });
        assert_eq!(json!(status)["next_step"], expected);
        assert!(status.details.contains(command), "{}", status.details);
        let may_declare = matches!(action, "reach_members" | "declare_complete");
        assert_eq!(status.details.contains(declare), may_declare, "{action}");
        let is_final = status.details.contains("waiting will not help");
        assert_eq!(is_final, action == "declare_complete", "{action}");
    }
    assert!(!failed(&context()).details.contains('`'));
}

#[test]
fn only_a_trusted_archive_is_told_how_to_give_up_on_others() {
    let absent = (1..=7).map(node).collect();
    let mut context = with(|detail| detail.next_step = Some(NextStep::ReachArchives(absent)));
    let reach = "Start the owner and the archives 02020202, 03030303, 04040404 and 3 \
                 more with `osier run`, or make them reachable";
    let text = failed(&context).details;
    assert!(text.ends_with(&format!("{reach}.")), "{text}");
    context.may_give_up = true;
    let give_up =
        "only if they are gone for good, run `osier topic declare-complete 09090909` here";
    let text = failed(&context).details;
    assert!(text.ends_with(&format!("{reach}; {give_up}.")), "{text}");
    context.sequencer = Some(node(1));
    let text = failed(&context).details;
    assert!(text.contains("`osier space replace-server`"), "{text}");
    assert!(!text.contains("declare-complete"), "{text}");
}

#[test]
fn warnings_are_shown_whether_or_not_the_history_is_complete() {
    for (context, warning) in [
        (full_context(), "this node's key"),
        (full_context(), "writes are held back"),
        (with(|detail| detail.withheld_items = 3), "3 items are here"),
        (
            with(|detail| detail.clock_error_ms = 46_800_000),
            "about 13 hours ahead",
        ),
    ] {
        for status in [failed(&context), Status::new(&context, &state())] {
            assert!(status.details.contains(warning), "{}", status.details);
        }
    }
}

#[test]
fn an_owner_is_told_to_revoke_unless_its_writes_are_held_back() {
    let mut context =
        with(|detail| detail.next_step = Some(NextStep::ReachArchives(vec![node(2)])));
    context.revocable = vec![(node(2), context.topic)];
    let revoke = format!("`osier revoke 09090909 {}`", node(2));
    assert!(failed(&context).details.contains(&revoke));
    context.detail.is_recovering = true;
    assert!(!failed(&context).details.contains("revoke"));
}

#[test]
fn every_event_that_reports_a_phase_carries_the_evidence() {
    let mut carriers = Vec::new();
    for event in every_event() {
        let sent = json!(Message::new(
            &full_context(),
            "0-0000000000000000".parse().unwrap(),
            &event
        ));
        let message = json!(serde_json::from_value::<Message>(sent.clone()).unwrap());
        assert_eq!(message, sent);
        let evidence = message.get("status").unwrap_or(&message);
        if evidence.get("complete_until").is_none() {
            continue;
        }
        assert_eq!(evidence["complete_until"], 2000);
        assert_eq!(evidence["withheld_items"], 3);
        assert_eq!(evidence["recovering"], true);
        assert_eq!(evidence["duplicate_key"], true);
        assert_eq!(evidence["next_step"]["action"], "reach_members");
        // `history_synced` lists the archives that its own confirmation names.
        let away = match message["type"].as_str() {
            Some("history_synced") => json!([]),
            _ => json!([{ "node": node(2), "since": 1000 }]),
        };
        assert_eq!(evidence["away"], away);
        carriers.push(message["type"].clone());
    }
    let expected = "state history_synced history_sync_failed diverged behind caught_up";
    assert_eq!(carriers, expected.split(' ').collect::<Vec<_>>());
}

#[test]
fn a_node_that_asks_for_a_declaration_says_what_it_has_lost() {
    let context = with(|detail| {
        detail.next_step = Some(NextStep::DeclareComplete);
        detail.entries_before_loss = Some(340);
    });
    let text = failed(&context).details;
    assert!(text.contains("this node's data had 340 entries"), "{text}");
}
