//! A node that listens everywhere, on a machine whose network comes up after it.

use crate::support::{
    network::Network,
    node::{Folder, Node, is_complete},
};

#[test]
#[ignore = "needs root"]
fn nodes_are_quiet_without_a_network_and_find_each_other_when_it_comes() {
    let network = Network::new();
    let program = network.everywhere();
    let folder = Folder::new();
    // Made while no node runs, the ticket holds no address: only mDNS can find the owner.
    program.ok(&folder.path(), &["topic", "new", "lobby"]);
    let ticket = program.ok(&folder.path(), &["topic", "ticket", "lobby"]);
    let owner = Node::start_of(&program, folder);
    let joiner = Node::joined(&program, ticket.trim(), "peer");
    joiner.until_status("lobby", |status| status["phase"] == "failed");
    assert!(!owner.log().contains("WARN"), "{}", owner.log());
    assert!(owner.ok(&["doctor"]).contains("no network"));

    network.plug_in();
    joiner.until_status("lobby", is_complete);
    assert!(owner.ok(&["doctor"]).contains("mDNS is on"));
    let status = owner.ok(&["status"]);
    for address in ["192.0.2.1:", "[2001:db8::1]:"] {
        assert!(status.contains(address), "{status}");
    }
}
