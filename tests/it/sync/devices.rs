//! The values of a member with two devices, through the command line (`CLO-9`).

use serde_json::Value;

use super::closed::{Club, has};
use crate::support::{
    fails,
    node::{Node, lines},
    ok, run, wait_until,
};

fn set(node: &Node, key: &str, text: &str) {
    node.ok(&["value", "set", "general", "profile", key, text]);
}

/// Waits for exactly these, and returns their marks.
fn until_proven(node: &Node, expected: &[&str]) -> Vec<String> {
    let mut values = Vec::new();
    wait_until(&format!("the profile has {expected:?}"), || {
        let page = node.get("/v1/topics/general/values?subject=profile");
        let page: Value = serde_json::from_str(&page).expect("it is JSON");
        values.clone_from(page["values"].as_array().expect("they are a list"));
        let texts = values.iter().map(|value| &value["item"]["text"]);
        page["status"]["proven"] == true && texts.eq(expected)
    });
    let marks = values.iter().filter_map(|value| value["mark"].as_str());
    marks.map(str::to_owned).collect()
}

/// The light device has neither value in its cache.
#[test]
fn a_retracted_value_does_not_bring_back_that_of_another_device() {
    let club = Club::found();
    let laptop = club.admit();
    let link = || laptop.ok(&["space", "device-link", "club"]);
    let tablet = Node::start();
    tablet.ok(&["space", "join", link().trim()]);
    wait_until("the tablet reads the history", || has(&tablet, "first"));
    for key in ["name", "status", "town"] {
        set(&laptop, key, "old");
    }
    until_proven(&tablet, &["old"; 3]);
    for key in ["name", "status", "town"] {
        set(&tablet, key, key);
    }
    let marks = until_proven(&club.owner, &["name", "status", "town"]);
    club.owner.publish_lines("general", &lines("later", 1_500));

    tablet.ok(&["retract", "general", &marks[0]]);
    until_proven(&club.server, &["status", "town"]);
    club.owner.ok(&["retract", "general", &marks[1]]);
    until_proven(&club.server, &["town"]);

    let phone = Node::start();
    phone.ok(&["space", "join", link().trim(), "--role", "light"]);
    wait_until("the phone has the topic", || {
        run(&phone.data(), &["status", "general"]).status.success()
    });
    until_proven(&phone, &["town"]);
    let (_, error) = fails(
        &phone.data(),
        &["retract", "general", "--author", &tablet.id()],
    );
    assert!(error.contains("only the newest part"), "{error}");
    phone.ok(&["retract", "general", &marks[2]]);
    until_proven(&club.server, &[]);
}

/// The tablet clears the key offline, and so cannot retract the laptop's value then.
#[test]
fn a_cleared_key_stays_cleared_when_its_device_retracts_everything() {
    let club = Club::found();
    let laptop = club.admit();
    let link = laptop.ok(&["space", "device-link", "club"]);
    let tablet = Node::start();
    tablet.ok(&["space", "join", link.trim()]);
    wait_until("the tablet reads the history", || has(&tablet, "first"));
    let (id, data) = (tablet.id(), tablet.data());
    let folder = tablet.stop();
    for key in ["name", "town"] {
        set(&laptop, key, key);
    }
    until_proven(&club.server, &["name", "town"]);
    ok(&data, &["value", "clear", "general", "profile", "name"]);
    let tablet = Node::start_in(folder);
    until_proven(&club.server, &["town"]);

    tablet.ok(&["retract", "general", "--author", &id]);
    set(&tablet, "status", "back");
    until_proven(&club.server, &["town", "back"]);
}
