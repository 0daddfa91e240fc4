//! What is urgent goes before downloads (`SES-35`).

use super::closed::{invite_of, token_of};
use crate::support::{
    network::Network,
    node::{Folder, Node, lines},
};

/// The downloads alone would take three minutes.
#[test]
#[ignore = "needs root"]
fn a_roster_changes_while_many_channels_download() {
    let internet = Network::new();
    let (_router, home) = internet.home_behind_nat(1);
    internet.publish_tcp_only("203.0.113.9", 7777);
    let settings = [
        ("OSIER_IROH_RELAY_SERVE", "true"),
        ("OSIER_IROH_RELAY_LISTEN", "0.0.0.0:7777"),
        ("OSIER_IROH_RELAY_URL", "http://203.0.113.9:7777/"),
    ];
    let server = Node::start_of_with(&internet.everywhere(), Folder::new(), &settings);
    server.ok(&[
        "space",
        "new",
        "club",
        "--closed",
        "--server",
        &token_of(&server),
    ]);
    for channel in (0..12).map(|number| format!("channel-{number}")) {
        server.ok(&["space", "topic", "club", &channel]);
        server.publish_lines(&channel, &lines(&"a".repeat(20_000), 100));
    }

    internet.limit_link("home1", "1mbit");
    let member = Node::start_of(&home.everywhere(), Folder::new());
    member.ok(&["space", "join", &invite_of(&server), "--use-relay"]);
    member.until_status("channel-0", |status| status["phase"] == "syncing");
    for _ in 0..10 {
        std::thread::sleep(std::time::Duration::from_millis(500));
        member.ok(&["space", "device-link", "club"]);
    }
    assert!(member.status("channel-0")["entries"].as_u64() < Some(100));
}
