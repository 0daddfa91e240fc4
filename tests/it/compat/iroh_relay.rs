//! The built-in iroh relay between versions, whose iroh may offer different handshakes.

use super::both_ways;
use crate::support::{
    network::Network,
    node::{Folder, Node, is_complete},
    release::Release,
};

/// The server has no UDP, so its relay is the only way to it.
#[test]
#[ignore = "needs root; needs a release"]
fn a_member_syncs_through_the_relay_of_the_other_version() {
    for (of_server, of_member) in both_ways(Release::V0_2..) {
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
}
