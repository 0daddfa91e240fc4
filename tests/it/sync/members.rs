//! The members of a topic know each other, so the topic outlives its owner's presence (`SES-21`,
//! `GOS-8`). Every ticket here names the owner alone, unless the test is about tickets.

use std::{
    fs,
    net::UdpSocket,
    time::{Duration, Instant},
};

use crate::support::{
    network::Network,
    node::{Folder, Node, is_complete, lines, reaches},
    program::Program,
};

const TOPIC: &str = "lobby";

/// The owner, and members in these roles at hosts 2, 3 and so on. Archives are granted. All are complete.
fn topic_of<const N: usize>(roles: [&str; N], host: impl Fn(u8) -> Program) -> (Node, [Node; N]) {
    let owner = Node::start_of(&host(1), Folder::new());
    let ticket = owner.ticket(TOPIC);
    owner.publish_lines(TOPIC, &lines("before", 10));
    let mut number = 1;
    let members = roles.map(|role| {
        number += 1;
        let member = Node::joined(&host(number), &ticket, role);
        if role == "archive" {
            owner.ok(&["grant", TOPIC, &member.id()]);
        }
        member
    });
    all_complete(&members, entries(&owner), 30);
    (owner, members)
}

fn entries(node: &Node) -> u64 {
    node.status(TOPIC)["entries"].as_u64().expect("a number")
}

fn all_complete<'a>(nodes: impl IntoIterator<Item = &'a Node>, entries: u64, within_secs: u64) {
    let limit = Instant::now() + Duration::from_secs(within_secs);
    for node in nodes {
        node.status_by(limit, TOPIC, |status| {
            status["entries"] == entries && is_complete(status)
        });
    }
}

#[test]
fn an_entry_reaches_the_archives_after_the_owner_has_left() {
    let (owner, [b, c, d]) = topic_of(["archive", "archive", "peer"], |_| Program::present());
    // The members have heard of each other from the owner, and must connect before it goes.
    for (member, archive) in [(&b, &c), (&c, &b), (&d, &b), (&d, &c)] {
        member.until_status(TOPIC, |status| reaches(status, &archive.id()));
    }
    let gone = owner.id();
    let all = entries(&owner) + 1;
    let watchers = [&b, &c, &d].map(|node| {
        let mut watcher = node.watch(TOPIC);
        watcher.until_synced();
        watcher
    });
    owner.kill();
    d.publish_lines(TOPIC, &lines("after", 1));
    let limit = Instant::now() + Duration::from_secs(15);
    for archive in [&b, &c] {
        archive.status_by(limit, TOPIC, |status| status["entries"] == all);
    }
    // The first "complete" that does without the owner has the entry.
    for mut watcher in watchers {
        let synced = watcher.until("history_synced", |event| event["away"][0]["node"] == gone);
        assert_eq!(synced["coverage"], "complete", "{synced}");
        assert_eq!(synced["entries"], all, "{synced}");
    }
}

#[test]
fn case_n2_34_an_owner_on_another_port_finds_its_member_again() {
    let (owner, [member]) = topic_of(["peer"], |_| Program::present());
    let folder = owner.stop();
    let port = fs::read_to_string(folder.path().join("p2p.port")).unwrap();
    let _taken = UdpSocket::bind(format!("127.0.0.1:{}", port.trim())).unwrap();
    member.publish_lines(TOPIC, &lines("meanwhile", 1));
    let owner = Node::start_in(folder);
    all_complete([&owner, &member], 11, 30);
}

#[test]
#[ignore = "needs root"]
fn a_partition_heals_while_the_owner_is_away() {
    let network = Network::new();
    let roles = ["archive", "peer", "archive", "peer"];
    let (owner, members) = topic_of(roles, |host| network.host(host));
    let [b, d, c, e] = &members;
    let before = entries(&owner);
    b.until_status(TOPIC, |status| reaches(status, &c.id()));
    owner.stop();
    network.cut(&[2, 3], &[4, 5]);
    for (here, there) in [(b, [c, e]), (d, [c, e]), (c, [b, d]), (e, [b, d])] {
        here.until_status(TOPIC, |status| {
            !there.iter().any(|node| reaches(status, &node.id()))
        });
    }
    d.publish_lines(TOPIC, &lines("left", 1));
    e.publish_lines(TOPIC, &lines("right", 2));
    b.until_status(TOPIC, |status| status["entries"] == before + 1);
    c.until_status(TOPIC, |status| status["entries"] == before + 2);
    network.heal();
    all_complete(&members, before + 3, 45);
}

#[test]
fn a_ticket_lists_every_archive_and_works_without_its_creator() {
    let (owner, archives) = topic_of(["archive", "archive"], |_| Program::present());
    let ticket = owner.ticket(TOPIC);
    let all = entries(&owner);
    let parsed: osier_core::Ticket = ticket.parse().unwrap();
    let listed: Vec<String> = parsed.bootstrap().map(|peer| peer.0.to_string()).collect();
    for node in archives.iter().chain([&owner]) {
        assert!(listed.contains(&node.id()), "{listed:?}");
    }
    owner.stop();
    let late = Node::joined(&Program::present(), &ticket, "peer");
    all_complete([&late], all, 30);
}
