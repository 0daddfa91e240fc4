//! Deleted text appears in no stream. The library's own tests retract among nodes.

use osier_nostr::testing;

use crate::support::{
    client::Client,
    node::{Folder, Node},
};

/// RET-8: the relay is set never to purge, so the log keeps the text.
#[test]
fn a_deleted_event_is_in_no_stream_before_it_is_purged() {
    let node = Node::start_with(Folder::new(), &[("OSIER_RELAY_DROP_HIDDEN", "false")]);
    let secret = testing::note(1, 1, "regretted");
    let kept = testing::note(1, 2, "kept");
    let deletion = testing::event(1, 3, 5, &[&["e", &secret.id().to_string()]], "");
    let mut client = Client::connect(&node);
    for event in [&secret, &kept, &deletion] {
        client.publish_all([event]);
    }
    assert!(node.get("/v1/topics/lobby/entries").contains("regretted"));

    let mut watcher = node.watch("lobby");
    let first = watcher.until("entry", |_| true);
    assert_eq!(first["entry"]["items"][0]["gone"]["why"], "deleted");
    let second = watcher.until("entry", |_| true);
    assert!(second.to_string().contains("kept"), "{second}");
    let exported = node.ok(&["export", "lobby"]);
    assert!(exported.contains("kept") && !exported.contains("regretted"));
}
