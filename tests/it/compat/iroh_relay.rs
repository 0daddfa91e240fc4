//! The built-in iroh relay between versions, whose iroh may offer different handshakes.

use crate::support::{
    network::Network,
    node::{Folder, Node, is_complete},
    program::Program,
    release::Release,
};

#[test]
#[ignore = "needs root; needs a release"]
fn a_released_member_syncs_through_a_new_relay() {
    for release in Release::programs(Release::V0_2..) {
        sync_through_the_relay(Program::present(), release);
    }
}

#[test]
#[ignore = "needs root; needs a release"]
fn a_new_member_syncs_through_a_released_relay() {
    for release in Release::programs(Release::V0_3..) {
        sync_through_the_relay(release, Program::present());
    }
}

/// The server has no UDP, so its relay is the only way to it.
fn sync_through_the_relay(of_server: Program, of_member: Program) {
    let internet = Network::new();
    let (_router, home) = internet.home_behind_nat(1);
    internet.publish_tcp_only("203.0.113.9", 7777);
    let settings = [
        ("OSIER_IROH_RELAY_SERVE", "true"),
        ("OSIER_IROH_RELAY_LISTEN", "0.0.0.0:7777"),
        ("OSIER_IROH_RELAY_URL", "http://203.0.113.9:7777/"),
    ];
    let of_server = of_server.at_host_of(&internet.everywhere());
    let server = Node::start_of_with(&of_server, Folder::new(), &settings);
    let ticket = server.new_topic("chat");
    server.ok(&["publish", "chat", "--text", "welcome"]);

    let member = Node::start_of(&of_member.at_host_of(&home.everywhere()), Folder::new());
    member.ok(&["topic", "join", &ticket, "--use-relay"]);
    member.until_status("chat", |status| {
        is_complete(status) && status["entries"] == 1
    });
    member.ok(&["publish", "chat", "--text", "thank you"]);
    server.until_status("chat", |status| status["entries"] == 2);
}
