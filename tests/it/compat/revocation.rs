//! A member of release 0.3.0 reads a revocation without its cut record.

use crate::support::{
    node::{Folder, Node, is_complete, lines},
    ok,
    program::Program,
    release::Release,
    wait_until,
};

const TOPIC: &str = "news";

fn until_holds(node: &Node, messages: usize) {
    wait_until(&format!("it has {messages} messages"), || {
        node.ok(&["export", TOPIC]).matches("branch").count() == messages
    });
}

/// ENT-241.
#[test]
#[ignore = "needs a release"]
fn a_member_of_0_3_keeps_one_branch_and_has_both_once_it_is_upgraded() {
    let owner = Node::start();
    owner.ok(&["topic", "new", TOPIC, "--writing", "granted"]);
    let member = Node::joined(&Release::V0_3.program(), &owner.ticket(TOPIC), "peer");
    let writer = Node::joined(&Program::present(), &owner.ticket(TOPIC), "peer");
    let writer_id = writer.id();
    for id in [&writer_id, &member.id()] {
        owner.ok(&["grant", TOPIC, id, "--role", "writer"]);
    }
    for node in [&writer, &member] {
        node.until_state(TOPIC, |state| state["may_write"] == true);
    }
    // It has written nothing, so the record names no real entry.
    owner.ok(&["revoke", TOPIC, &member.id()]);
    member.until_state(TOPIC, |state| {
        state["may_write"] == false && is_complete(state)
    });

    let folder = writer.stop();
    let copy = Folder::copy_of(&folder.path());
    ok(&copy.path(), &["publish", TOPIC, "--text", "short branch"]);
    let writer = Node::start_in(folder);
    writer.publish_lines(TOPIC, &lines("long branch", 3));
    until_holds(&owner, 3);
    writer.stop();
    let writer = Node::start_in(copy);
    until_holds(&owner, 4);
    until_holds(&member, 4);
    writer.stop();

    owner.ok(&["revoke", TOPIC, &writer_id]);
    until_holds(&member, 3);
    until_holds(&owner, 4);
    owner.stop();
    let upgraded = Node::start_in(member.stop());
    until_holds(&upgraded, 4);
    upgraded.ok(&["check"]);
}
