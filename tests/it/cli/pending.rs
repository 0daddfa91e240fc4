//! Messages that no archive has are shown, and are not deleted unasked.

use crate::support::{
    fails,
    node::{Node, is_complete, lines},
    ok,
};

#[test]
fn pending_messages_are_shown_and_deleted_only_on_request() {
    let owner = Node::start();
    let member = Node::start();
    let space = owner.ok(&["space", "new", "club"]);
    owner.ok(&["space", "topic", "club", "general"]);
    member.ok(&["space", "join", &space]);
    member.ok(&["space", "watch", "club", "--until-synced"]);
    member.join(&owner.new_topic("notes"));
    member.until_status("notes", is_complete);
    owner.stop();
    for topic in ["general", "notes"] {
        member.publish_lines(topic, &lines("unsent", 10));
    }
    let pending = "no archive has confirmed 10 messages";
    assert_eq!(member.ok(&["status"]).matches(pending).count(), 2);
    assert_eq!(fails(&member.data(), &["topic", "leave", "notes"]).0, 2);

    let folder = member.stop();
    assert!(ok(&folder.path(), &["status", "notes"]).contains(pending));
    for (kind, name) in [("topic", "notes"), ("space", "club")] {
        let (_, error) = fails(&folder.path(), &[kind, "leave", name]);
        assert!(
            error.contains(pending) && error.contains("--delete-history"),
            "{error}"
        );
        ok(&folder.path(), &[kind, "leave", name, "--delete-history"]);
    }
}

#[test]
fn a_script_can_publish_and_leave_while_an_archive_is_in_reach() {
    let owner = Node::start();
    let member = Node::start();
    member.join(&owner.new_topic("notes"));
    member.until_status("notes", is_complete);
    member.publish_lines("notes", &lines("last words", 10));
    member.ok(&["topic", "leave", "notes"]);
    assert_eq!(owner.status("notes")["entries"], 10);
}
