//! No earlier release can serve a closed space unguarded (`CLO-1`, `CLO-12`).

use crate::support::{node::Node, program::Program};

#[test]
#[ignore = "needs the earlier releases"]
fn the_releases_refuse_the_links_and_the_store_of_a_closed_space() {
    let owner = Node::start();
    owner.ok(&["space", "new", "club", "--closed"]);
    let invite = owner.ok(&["space", "invite", "club"]);
    let folder = owner.stop();
    for release in Program::releases() {
        let elsewhere = tempfile::tempdir().unwrap();
        let joined = release.run(elsewhere.path(), &["space", "join", invite.trim()]);
        assert!(!joined.status.success(), "{joined:?}");
        let opened = release.run(&folder.path(), &["topic", "ls"]);
        assert!(!opened.status.success(), "{opened:?}");
    }
    Node::start_in(folder).ok(&["space", "invite", "club"]);
}
