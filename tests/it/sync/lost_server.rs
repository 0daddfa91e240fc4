//! An owner replaces a lost server, and members bring it what it lacks.

mod leaving;

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::closed::{Club, has, invite_of, publish, roster, token_of};
use crate::support::{
    PATIENCE,
    advice::follow_advice,
    files_have,
    node::{Node, lines, reaches},
    ok, poll, run, wait_until,
};

const TOPIC: &str = "general";

fn recovery_link(owner: &Node) -> String {
    owner
        .ok(&["space", "recovery-link", "club"])
        .trim()
        .to_owned()
}

/// Returns the new server.
fn replace_server(owner: &Node) -> Node {
    let next = Node::start();
    owner.ok(&[
        "space",
        "replace-server",
        &recovery_link(owner),
        &token_of(&next),
    ]);
    next
}

fn page(node: &Node) -> Value {
    serde_json::from_str(&node.get("/v1/topics/general/messages")).expect("it is JSON")
}

fn light_member(admin: &Node) -> Node {
    let member = Node::start();
    member.ok(&["space", "join", &invite_of(admin), "--role", "light"]);
    member
}

/// CLO-15, ROS-22.
#[test]
fn the_owner_of_a_lost_laptop_takes_its_history_from_a_member() {
    let lost = Node::start();
    lost.ok(&["space", "new", "club", "--closed"]);
    lost.ok(&["space", "topic", "club", TOPIC]);
    let (recovery, friend, bot) = (recovery_link(&lost), light_member(&lost), Node::start());
    bot.ok(&["space", "join", &invite_of(&lost)]);
    let friend = friend.stop();
    lost.publish_lines(TOPIC, &lines("history", 1_200));
    bot.until_status(TOPIC, |status| status["entries"] == 1_200);
    let bot = bot.stop();
    drop(lost);

    let (friend, laptop) = (Node::start_in(friend), Node::start());
    laptop.ok(&["space", "replace-server", &recovery, &token_of(&friend)]);
    laptop.ok(&["space", "keep-devices", "club"]);
    let bot = Node::start_in(bot);
    bot.ok(&[
        "space",
        "join",
        laptop.ok(&["space", "ticket", "club"]).trim(),
    ]);
    wait_until("the owner is told", || {
        roster(&laptop)["set_aside"][0]["entries"] == 1_200
    });
    assert!(!bot.ok(&["status", TOPIC]).contains("All of it is here"));

    follow_advice(&laptop, "settle");
    for node in [&bot, &laptop] {
        node.until_status(TOPIC, |status| status["entries"] == 1_200);
        node.ok(&["check"]);
    }
}

/// ROS-23, CLO-5. Nobody is given a new ticket.
#[test]
fn a_join_and_a_removal_outlive_their_server() {
    let club = Club::found();
    let [admin, removed] = [light_member(&club.owner), club.admit()];
    club.owner
        .ok(&["space", "role", "club", &admin.id(), "admin"]);
    let removed_id = removed.id();
    let [owner, removed] = [club.owner.stop(), removed.stop()];
    let newcomer = light_member(&admin);
    publish(&newcomer, "just joined");
    admin.ok(&["space", "remove-member", "club", &removed_id]);
    let away = [admin.stop(), newcomer.stop()];
    drop(club.server);

    let owner = Node::start_in(owner);
    let next = replace_server(&owner);
    let [admin, _newcomer] = away.map(Node::start_in);
    wait_until("the newcomer is a member", || has(&next, "just joined"));
    wait_until("the owner is told", || {
        owner.ok(&["status"]).contains(&removed_id)
    });
    wait_until("the admin goes on", || {
        roster(&admin)["suspended"] != json!([])
    });
    publish(&admin, "the secret plan");
    wait_until("the server has the plan", || has(&next, "the secret plan"));

    let removed = Node::start_in(removed);
    wait_until("the removal stands", || {
        roster(&removed)["membership"] == "removed"
    });
    assert!(!files_have(&removed.stop().path(), "the secret plan"));
    owner.ok(&["space", "remove-member", "club", &removed_id]);
    assert_eq!(roster(&owner)["suspended"], json!([]));
}

/// CLO-11, CLO-15.
#[test]
fn the_old_server_hands_over_and_the_owner_ends_the_notice() {
    let club = Club::found();
    let writer = club.admit();
    let owner = club.owner.stop();
    publish(&writer, "only on the old server");
    wait_until("the server has it", || {
        has(&club.server, "only on the old server")
    });
    drop(writer);
    let old = club.server.stop();

    let owner = Node::start_in(owner);
    let _next = replace_server(&owner);
    let member = light_member(&owner);
    wait_until("the member is told", || {
        let status = &page(&member)["status"];
        status["lost_before"].is_u64()
            && status["details"]
                .as_str()
                .is_some_and(|text| text.contains("may have been lost"))
    });
    assert!(member.ok(&["status"]).contains("may have been lost"));

    let tail = run(&member.data(), &["log", TOPIC, "--tail", "5"]);
    assert!(String::from_utf8_lossy(&tail.stderr).contains("may have been lost"));

    let _old = Node::start_in(old);
    wait_until("the owner is told", || {
        owner
            .ok(&["status"])
            .contains("No old server has anything left")
    });
    assert!(owner.state(TOPIC)["status"]["lost_before"].is_u64());
    owner.ok(&["space", "dismiss-loss", "club"]);
    wait_until("the notice ends", || {
        member.state(TOPIC)["status"]["lost_before"].is_null()
    });
    wait_until("the member has all", || {
        has(&member, "only on the old server")
    });
}

/// CLO-16.
#[test]
fn a_removal_undoes_no_retraction() {
    let club = Club::found();
    let [author, peer] = [club.admit(), club.admit()];
    let password = author.ok(&["publish", TOPIC, "--text", "my password"]);
    wait_until("it has spread", || {
        has(&club.server, "my password") && has(&peer, "my password")
    });
    let away = [club.server.stop(), club.owner.stop()];
    author.ok(&[
        "retract",
        TOPIC,
        password.split_whitespace().last().unwrap(),
    ]);
    wait_until("the peer has erased it", || !has(&peer, "my password"));
    let id = author.id();
    drop(author);
    let peer = peer.stop();

    let [server, owner] = away.map(Node::start_in);
    owner.ok(&["space", "remove-member", "club", &id]);
    let _peer = Node::start_in(peer);
    wait_until("all have erased it", || {
        !has(&server, "my password") && !has(&owner, "my password")
    });
}

/// CLO-17.
#[test]
fn an_admin_is_told_what_taking_would_erase() {
    let club = Club::found();
    let (peer, phone) = (club.admit(), Node::start());
    phone.ok(&[
        "space",
        "join",
        club.owner.ok(&["space", "device-link", "club"]).trim(),
    ]);
    let message = club.owner.ok(&["publish", TOPIC, "--text", "minutes"]);
    wait_until("it has spread", || {
        has(&phone, "minutes") && has(&peer, "minutes")
    });
    let away = [club.server.stop(), club.owner.stop()];
    phone.ok(&["retract", TOPIC, message.split_whitespace().last().unwrap()]);
    wait_until("the peer has erased it", || !has(&peer, "minutes"));
    let holders = [phone.stop(), peer.stop()];

    let [_server, owner] = away.map(Node::start_in);
    owner.ok(&["space", "keep-devices", "club"]);
    let [phone, peer] = holders.map(Node::start_in);
    wait_until("the owner is told", || {
        roster(&owner)["set_aside"][0]["erases"][0].is_string()
    });
    assert!(owner.ok(&["status"]).contains("Taking them erases 1 of"));
    assert!(!has(&owner, "minutes") && !page(&owner).to_string().contains("minutes"));

    wait_until("the phone knows", || {
        roster(&phone)["membership"] == "removed"
    });
    let said = phone.ok(&[
        "space",
        "join",
        owner.ok(&["space", "ticket", "club"]).trim(),
    ]);
    assert!(
        said.contains("removed") && !said.contains("joined"),
        "{said}"
    );

    owner.ok(&[
        "space",
        "settle",
        "club",
        TOPIC,
        &phone.id(),
        "--dismiss",
        "1",
    ]);
    wait_until("the text returns", || {
        has(&peer, "minutes") && has(&owner, "minutes")
    });
    let link = owner.ok(&["space", "device-link", "club"]);
    let refusal = run(&phone.data(), &["space", "join", link.trim()]);
    assert!(
        String::from_utf8_lossy(&refusal.stderr).contains("would erase"),
        "{refusal:?}"
    );
    peer.ok(&["check"]);
}

/// CLO-17.
#[test]
fn a_recovered_device_does_not_deliver_a_thiefs_retraction() {
    let club = Club::found();
    let link = || club.owner.ok(&["space", "device-link", "club"]);
    for role in ["peer", "light"] {
        let phone = Node::start();
        phone.ok(&["space", "join", link().trim(), "--role", role]);
        let message = club.owner.ok(&["publish", TOPIC, "--text", role]);
        wait_until("it has spread", || has(&phone, role));
        let stolen = phone.stop();
        ok(
            &stolen.path(),
            &["retract", TOPIC, message.split_whitespace().last().unwrap()],
        );
        club.owner.ok(&["space", "keep-devices", "club"]);

        let way_back = link();
        let phone = Node::start_in(stolen);
        let refusal = run(&phone.data(), &["space", "join", way_back.trim()]);
        assert!(
            String::from_utf8_lossy(&refusal.stderr).contains("would erase"),
            "{refusal:?}"
        );
        assert!(has(&club.server, role));
    }
}

/// CLO-17.
#[test]
fn an_old_phone_returns_the_last_copies_after_its_removal() {
    let club = Club::found();
    let link = |owner: &Node| {
        owner
            .ok(&["space", "device-link", "club"])
            .trim()
            .to_owned()
    };
    let phone = Node::start();
    phone.ok(&["space", "join", &link(&club.owner)]);
    let published = club.owner.ok(&["publish", TOPIC, "--text", "password"]);
    let password = published.split_whitespace().last().unwrap();
    wait_until("it has spread", || has(&phone, "password"));
    let owner = club.owner.stop();
    phone.ok(&["retract", TOPIC, password]);
    publish(&phone, "last words");
    wait_until("it is delivered", || has(&club.server, "last words"));
    let phone = phone.stop();
    drop(club.server);

    let owner = Node::start_in(owner);
    let _next = replace_server(&owner);
    let removal = run(&owner.data(), &["space", "keep-devices", "club"]);
    assert!(String::from_utf8_lossy(&removal.stderr).contains("last copy"));
    let (way_back, phone) = (link(&owner), Node::start_in(phone));
    let refusal = run(&phone.data(), &["space", "join", &way_back]);
    assert!(
        String::from_utf8_lossy(&refusal.stderr).contains(&password[..8]),
        "{refusal:?}"
    );
    phone.ok(&["space", "leave", "club"]);
    let refusal = run(&phone.data(), &["space", "join", &way_back]);
    assert!(
        String::from_utf8_lossy(&refusal.stderr).contains(&password[..8]),
        "{refusal:?}"
    );
    phone.ok(&["space", "join", &way_back, "--keep-retractions"]);
    wait_until("both have returned", || {
        has(&owner, "last words") && !has(&owner, "password")
    });
}

/// CMP-228, STO-231.
#[test]
fn a_removed_author_keeps_what_was_not_delivered() {
    let club = Club::found();
    for author in [club.admit(), light_member(&club.owner)] {
        publish(&author, "in time");
        author.until_state(TOPIC, |state| state["status"]["pending"] == 0);
        let id = author.id();
        let folder = author.stop();
        ok(&folder.path(), &["publish", TOPIC, "--text", "too late"]);
        club.owner.ok(&["space", "remove-member", "club", &id]);

        let author = Node::start_in(folder);
        author.until_state(TOPIC, |state| state["status"]["undelivered"] == 1);
        let listed = author.ok(&["topic", "undelivered", TOPIC]);
        assert!(
            listed.contains("too late") && !listed.contains("in time"),
            "{listed}"
        );
        author.ok(&["topic", "undelivered", TOPIC, "--discard"]);
        assert_eq!(author.state(TOPIC)["status"]["undelivered"], 0);
        author.ok(&["check"]);
        assert!(!files_have(&author.stop().path(), "too late"));
    }
}

/// STO-231.
#[test]
fn leaving_keeps_an_unsaved_recovery_link() {
    let Club {
        server: _server,
        owner,
    } = Club::found();
    owner.ok(&["space", "leave", "club"]);
    let listed = owner.ok(&["topic", "leftovers"]);
    let link = listed
        .split_whitespace()
        .find(|word| word.starts_with("osier1"))
        .expect("a link");
    owner.ok(&["space", "join", link]);
    assert_eq!(recovery_link(&owner), link);
    owner.ok(&["space", "recovery-link", "club", "--forget"]);
    assert!(!files_have(&owner.stop().path(), link));
}

/// ROS-23. Only the old server has the removal, and the device that asked for it is lost too.
#[test]
fn the_old_server_brings_the_removal_of_a_lost_device() {
    let club = Club::found();
    let [heir, removed] = [club.admit(), club.admit()];
    let (id, recovery) = (removed.id(), recovery_link(&club.owner));
    drop(removed);
    let heir = heir.stop();
    club.owner.ok(&["space", "remove-member", "club", &id]);
    drop(club.owner);
    let old = club.server.stop();

    let (heir, laptop) = (Node::start_in(heir), Node::start());
    laptop.ok(&["space", "replace-server", &recovery, &token_of(&heir)]);
    laptop.ok(&["space", "keep-devices", "club"]);
    let _old = Node::start_in(old);
    wait_until("the member is suspended", || {
        roster(&laptop)["suspended"].to_string().contains(&id)
    });
}

/// CLO-15.
#[test]
fn a_move_takes_along_what_is_set_aside() {
    let club = Club::found();
    let author = club.admit();
    let id = author.id();
    let owner = club.owner.stop();
    publish(&author, "only on the old server");
    wait_until("the server has it", || {
        has(&club.server, "only on the old server")
    });
    drop(author);
    let first = club.server.stop();

    let owner = Node::start_in(owner);
    let _second = replace_server(&owner);
    owner.ok(&["space", "remove-member", "club", &id]);
    let first = Node::start_in(first);
    wait_until("it is set aside", || {
        roster(&owner)["set_aside"][0]["entries"] == 1
    });
    drop(first);

    let third = Node::start();
    let succeeds = |args: &[&str]| run(&owner.data(), args).status.success();
    wait_until("it has moved", || {
        succeeds(&["space", "move", "club", &token_of(&third)])
    });
    wait_until("it is taken", || {
        succeeds(&["space", "settle", "club", TOPIC, &id, "--take", "1"])
    });
    wait_until("it counts", || has(&third, "only on the old server"));
}

/// CLO-5. Neither the old server nor the owner is left to tell it.
#[test]
fn a_member_that_has_missed_a_move_learns_of_it_from_another() {
    let club = Club::found();
    let [absent, present] = [club.admit(), club.admit()];
    absent.until_state(TOPIC, |state| reaches(state, &present.id()));
    let absent = absent.stop();
    let next = Node::start();
    club.owner.ok(&["space", "move", "club", &token_of(&next)]);
    wait_until("a member knows", || roster(&present)["server"] == next.id());
    drop(club);

    let absent = Node::start_in(absent);
    wait_until("the other knows", || roster(&absent)["server"] == next.id());
    publish(&absent, "found it");
    wait_until("the new server has it", || has(&next, "found it"));
}

/// CLO-6.
#[test]
fn a_peer_that_has_missed_a_removal_passes_no_later_message_on() {
    let club = Club::found();
    let [stale, removed] = [club.admit(), club.admit()];
    let removed_id = removed.id();
    stale.until_state(TOPIC, |state| reaches(state, &removed_id));
    let away = [removed.stop(), stale.stop()];
    club.owner
        .ok(&["space", "remove-member", "club", &removed_id]);
    drop(club.server);

    publish(&club.owner, "the secret plan");
    let [removed, stale] = away.map(Node::start_in);
    wait_until("the peer gets messages", || {
        publish(&club.owner, "the secret plan");
        has(&stale, "the secret plan")
    });
    wait_until("the removed device is told", || {
        roster(&removed)["membership"] == "removed"
    });
    assert!(!files_have(&removed.stop().path(), "the secret plan"));
}

/// CLO-5. Its ticket names only the old server, and the owner is gone before it returns.
#[test]
fn a_member_finds_a_replaced_server_through_its_peers() {
    let club = Club::found();
    let [absent, heir] = [club.admit(), club.admit()];
    absent.until_state(TOPIC, |state| reaches(state, &heir.id()));
    let light = light_member(&club.owner);
    wait_until("it has the topic", || has(&light, "first"));
    let away = [absent.stop(), light.stop()];
    drop(club.server);
    club.owner.ok(&[
        "space",
        "replace-server",
        &recovery_link(&club.owner),
        &token_of(&heir),
    ]);
    drop(club.owner);

    let [absent, light] = away.map(Node::start_in);
    wait_until("the peer knows the new server", || {
        roster(&absent)["server"] == heir.id()
    });
    // It has met no member, so nobody in reach can tell it.
    wait_until("the light member is told what to do", || {
        light.ok(&["status"]).contains("osier space join")
    });
    light.ok(&[
        "space",
        "join",
        heir.ok(&["space", "ticket", "club"]).trim(),
    ]);
    wait_until("it knows the new server", || {
        roster(&light)["server"] == heir.id()
    });
}

/// ROS-23. Removing the laptop closes its invite, so the join cannot be recorded again.
#[test]
fn the_owner_takes_the_messages_of_a_join_that_stays_lost() {
    let club = Club::found();
    let [heir, witness] = [club.admit(), club.admit()];
    let (heir, recovery) = (heir.stop(), recovery_link(&club.owner));
    let newcomer = club.admit();
    publish(&newcomer, "just joined");
    wait_until("it has spread", || has(&witness, "just joined"));
    let witness = witness.stop();
    drop((club, newcomer));

    let (heir, laptop) = (Node::start_in(heir), Node::start());
    laptop.ok(&["space", "replace-server", &recovery, &token_of(&heir)]);
    laptop.ok(&["space", "keep-devices", "club"]);
    let witness = Node::start_in(witness);
    witness.ok(&[
        "space",
        "join",
        laptop.ok(&["space", "ticket", "club"]).trim(),
    ]);
    wait_until("the owner is told", || {
        roster(&laptop)["set_aside"][0]["entries"] == 1
    });
    follow_advice(&laptop, "settle");
    wait_until("it counts", || {
        has(&laptop, "just joined") && has(&witness, "just joined")
    });
}

/// ROS-22, ROS-23. After the dismissal, the old server is no witness.
#[test]
fn a_late_old_server_brings_a_lost_joiner_and_lost_changes_of_topics() {
    let club = Club::found();
    let [admin, member] = [club.admit(), club.admit()];
    club.owner
        .ok(&["space", "role", "club", &admin.id(), "admin"]);
    club.owner
        .ok(&["space", "role", "club", &member.id(), "admin"]);
    club.owner.ok(&["space", "topic", "club", "extra"]);
    let owner = club.owner.stop();
    let newcomer = light_member(&admin);
    publish(&newcomer, "just joined");
    wait_until("the server has it", || has(&club.server, "just joined"));
    member.ok(&["space", "rm", "club", "extra"]);
    admin.ok(&["space", "topic", "club", "plans"]);
    let has_plan = |node: &Node| run(&node.data(), &["export", "plans"]).stdout == b"a plan\n";
    wait_until("a member has the topic", || {
        run(&member.data(), &["publish", "plans", "--text", "a plan"])
            .status
            .success()
    });
    wait_until("the server has the plan", || has_plan(&club.server));
    let password = newcomer.ok(&["publish", TOPIC, "--text", "a password"]);
    let password = password.split_whitespace().last().unwrap();
    wait_until("the admin has the password", || has(&admin, "a password"));
    admin.ok(&["retract", TOPIC, password]);
    let id = admin.id();
    drop((admin, member, newcomer));
    let old = club.server.stop();

    let owner = Node::start_in(owner);
    let _next = replace_server(&owner);
    owner.ok(&["space", "remove-member", "club", &id]);
    owner.ok(&["space", "dismiss-loss", "club"]);
    let _old = Node::start_in(old);
    // A server calls a former one only once a minute.
    poll(
        Instant::now() + 5 * PATIENCE,
        Duration::from_millis(250),
        || {
            let roster = roster(&owner);
            let has_both = roster["set_aside"][0]["entries"] == 2
                && roster["suspended"].to_string().contains("extra");
            has_both
                .then_some(())
                .ok_or(format!("the roster stays {roster}"))
        },
    );
    wait_until("all is handed over", || {
        roster(&owner)["awaits_old_server"] != true
    });
    assert!(owner.ok(&["status"]).contains("plans") && !has_plan(&owner));
    assert!(owner.ok(&["space", "members", "club"]).contains(password));
    owner.ok(&[
        "space",
        "accept-losses",
        "club",
        "--recovery-link",
        &recovery_link(&owner),
    ]);
    wait_until("the owner reads the plan", || has_plan(&owner));
    assert_eq!(roster(&owner)["lost"], json!([]));
}
