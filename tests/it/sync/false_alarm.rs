//! If the nodes in reach hold all that was ever announced, and every absent archive was seen to
//! leave, they become complete without a person.

mod many_runs;

use std::{
    env,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use crate::support::{
    PATIENCE,
    lobby::{
        TOPIC, away_since, become_and_stay_complete, entries, new_archive, new_member, new_owner,
        provider, stop_in_sight_of, until_complete, until_complete_without, until_drained,
    },
    network::Network,
    node::{Folder, Node, is_complete, lines, now_ms, reaches},
    osier, poll,
    program::Program,
};

#[test]
fn a_rolled_back_archive_does_not_wait_for_an_owner_that_it_saw_leave() {
    let program = Program::present();
    let owner = new_owner(&program);
    let server = new_archive(&program, &owner);
    let member = new_member(&program, &server);
    stop_in_sight_of(owner, &server);
    recovers_from_the_member(server, &member);
}

#[test]
fn a_rolled_back_archive_does_not_wait_for_a_light_visitor() {
    let program = Program::present();
    let owner = new_owner(&program);
    let member = new_member(&program, &owner);
    let visitor = new_light_node(&owner);
    owner.until_state(TOPIC, |state| reaches(state, &visitor.id()));
    visitor.stop();
    recovers_from_the_member(owner, &member);
}

#[test]
fn an_archive_that_left_the_topic_in_sync_is_not_waited_for() {
    let program = Program::present();
    let owner = new_owner(&program);
    let archive = new_archive(&program, &owner);
    let all = entries(&owner);
    archive.ok(&["topic", "leave", TOPIC, "--delete-history"]);
    until_complete_without(&owner, &archive.id());

    let owner = Node::start_in(owner.stop());
    become_and_stay_complete(&[&owner], all);
}

#[test]
#[ignore = "needs root"]
fn an_owner_that_only_visits_a_member_stays_away_for_a_server() {
    owner_visits_only_the_member(|_, server| server);
}

#[test]
#[ignore = "needs root"]
fn an_owner_that_only_visits_a_member_stays_away_for_a_restarted_server() {
    owner_visits_only_the_member(|program, server| Node::start_of(program, server.stop()));
}

#[test]
#[ignore = "takes long"]
fn a_light_node_proves_new_pages_after_the_owner_is_killed() {
    let program = Program::present();
    let owner = new_owner(&program);
    let owner_id = owner.id();
    owner.publish_lines(TOPIC, &lines("early", 200));
    let server = new_archive(&program, &owner);
    let server_id = server.id();
    let light = new_light_node(&owner);
    for archive in [&owner_id, &server_id] {
        light.until_state(TOPIC, |state| {
            provider(state, archive)["outcome"] == "drained"
        });
    }
    // The checkpoints and sessions that follow a join must be over.
    become_and_stay_complete(&[&owner, &server], entries(&owner));
    // For this page the owner signs a checkpoint that only the replay node gets.
    until_page_is_proven(&light, "early 199");

    owner.kill();
    until_complete_without(&server, &owner_id);
    light.until_state(TOPIC, |state| !reaches(state, &owner_id));
    server.ok(&["publish", TOPIC, "late"]);
    until_page_is_proven(&light, "late");
}

/// `CMP-44`: the time at which a checkpoint reaches the newcomer is no bound on when it was signed.
#[test]
#[ignore = "needs libfaketime"]
fn a_checkpoint_from_a_fast_clock_proves_no_more_when_it_is_passed_on() {
    let library = env::var("OSIER_TEST_FAKETIME").expect("OSIER_TEST_FAKETIME names libfaketime");
    let fast_clock = [
        ("LD_PRELOAD", &*library),
        ("FAKETIME", "+5m"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    let program = Program::present();
    let owner = Node::start_with(new_owner(&program).stop(), &fast_clock);
    let member = new_member(&program, &owner);
    let owner = owner.stop();
    let mut publish = osier(&owner.path());
    publish.envs(fast_clock).args(["publish", TOPIC, "unseen"]);
    let output = publish.output().expect("osier starts");
    assert!(output.status.success(), "{output:?}");
    let written = now_ms();

    let newcomer = Node::joined(&program, &member.ticket(TOPIC), "peer");
    newcomer.until_state(TOPIC, |state| {
        let until = state["status"]["complete_until"].as_u64();
        assert!(
            until <= Some(written),
            "it lacks an entry of {written}: {state}"
        );
        state["phase"] == "failed" && state["entries"] == 1
    });
}

/// Rolls the archive back by 20 entries that the member has. It must recover, and write again.
fn recovers_from_the_member(archive: Node, member: &Node) {
    let all = entries(&archive) + 20;
    let original = archive.stop();
    let copy = Folder::copy_of(&original.path());
    let archive = Node::start_in(original);
    archive.publish_lines(TOPIC, &lines("late", 20));
    until_complete(&[&archive, member], all);
    // In the session after a restart, the member is sure to get a checkpoint with these entries.
    let id = archive.id();
    let original = archive.stop();
    member.until_state(TOPIC, |state| !reaches(state, &id));
    let archive = Node::start_in(original);
    until_drained(member, &archive);
    archive.stop();

    let archive = Node::start_in(copy);
    until_complete(&[&archive, member], all);
    archive.ok(&["publish", TOPIC, "after"]);
    until_complete(&[&archive, member], all + 1);
    assert_eq!(member.state(TOPIC)["forks"], json!([]));
}

/// The server sees the owner leave. After `meanwhile`, the owner runs out of the server's reach,
/// and writes nothing.
fn owner_visits_only_the_member(meanwhile: impl FnOnce(&Program, Node) -> Node) {
    let network = Network::new();
    let [of_owner, of_server, of_member] = [1, 2, 3].map(|host| network.host(host));
    let owner = new_owner(&of_owner);
    let owner_id = owner.id();
    let server = new_archive(&of_server, &owner);
    let member = new_member(&of_member, &owner);
    until_drained(&member, &server);
    let all = entries(&owner);
    let owner = stop_in_sight_of(owner, &server);
    let server = meanwhile(&of_server, server);
    until_complete_without(&server, &owner_id);
    until_complete_without(&member, &owner_id);

    network.cut(&[1], &[2]);
    let visited = now_ms();
    let owner = Node::start_of(&of_owner, owner);
    until_drained(&member, &owner);
    owner.stop();
    // Its next session passes the owner's checkpoint on, in case gossip has not.
    let member = Node::start_of(&of_member, member.stop());
    server.until_state(TOPIC, |state| {
        is_complete(state) && away_since(state, &owner_id) >= Some(visited)
    });
    become_and_stay_complete(&[&server, &member], all);
}

/// A synced replay node that keeps 50 entries.
fn new_light_node(owner: &Node) -> Node {
    let light = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "50")]);
    // Its own topic has the same name as the owner's.
    light.ok(&["topic", "leave", TOPIC, "--delete-history"]);
    light.join_as(&owner.ticket(TOPIC), "replay");
    light.until_state(TOPIC, |state| state["phase"] == "synced");
    light
}

/// Asks for more messages than a replay node keeps, until they are proven and end with `newest`.
#[track_caller]
fn until_page_is_proven(light: &Node, newest: &str) {
    poll(
        Instant::now() + PATIENCE,
        Duration::from_millis(500),
        || {
            let page = light.get(&format!("/v1/topics/{TOPIC}/messages?limit=100"));
            let page: Value = serde_json::from_str(&page).expect("it is JSON");
            let status = &page["status"];
            if status["proven"] == true && page["messages"][99]["items"][0]["text"] == newest {
                return Ok(());
            }
            Err(format!("the page up to {newest:?} stays {status}"))
        },
    );
}
