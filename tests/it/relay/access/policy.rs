//! ACC-1: read and write policies.

use osier_nostr::testing::{event, note, pubkey};
use serde_json::json;

use super::{assert_refused, reload, start, user};
use crate::{
    relay::nips::document,
    support::client::{Client, ids},
};

#[test]
fn only_the_chosen_audience_may_write() {
    let node = start("write = 'authenticated'");
    let mut anonymous = Client::connect(&node);
    let mut former = user(&node, 2);
    assert_eq!(document(&node)["limitation"]["restricted_writes"], true);
    assert_refused(&mut anonymous, &note(2, 1, ""), "auth-required: ");
    former.publish_all([&note(2, 1, "")]);

    reload(
        &node,
        &format!("write = 'listed'\nlisted_keys = ['{}']", pubkey(1)),
    );
    assert_refused(&mut former, &note(2, 2, ""), "restricted: ");
    assert_refused(&mut former, &event(2, 2, 20_001, &[], ""), "restricted: ");
    let kept = [note(3, 4, "rebroadcast"), note(1, 3, "without AUTH")];
    user(&node, 1).publish_all([&kept[0]]);
    anonymous.publish_all([&kept[1]]);

    let vanish = |n| event(n, 9, 62, &[&["relay", "ALL_RELAYS"]], "");
    anonymous.publish_all([&vanish(2)]);
    assert_refused(&mut former, &event(2, 10, 5, &[], "spam"), "restricted: ");
    assert_refused(&mut anonymous, &vanish(4), "auth-required: ");
    assert_eq!(
        anonymous.req("s", &[json!({ "kinds": [1] })]).ids,
        ids(&kept)
    );
}

/// ACC-201
#[test]
fn a_former_user_cannot_pass_the_limit_by_backdating() {
    let node = start("");
    let mut former = Client::connect(&node);
    former.publish_all([&note(2, 500, "")]);
    reload(
        &node,
        &format!("write = 'listed'\nlisted_keys = ['{}']", pubkey(1)),
    );
    let deletion = |at| event(2, at, 5, &[], "spam");
    former.publish_all(&(1..=100).map(deletion).collect::<Vec<_>>());
    assert_refused(&mut former, &deletion(101), "auth-required: ");
    former.publish_all([&event(2, 600, 62, &[&["relay", "ALL_RELAYS"]], "")]);
}

#[test]
fn allowed_kinds_count_as_restricted_writes() {
    let node = start("");
    assert_eq!(document(&node)["limitation"]["restricted_writes"], false);
    node.ok(&["moderate", "allow", "kind", "1"]);
    assert_eq!(document(&node)["limitation"]["restricted_writes"], true);
}

/// ACC-202.
#[test]
fn only_the_chosen_audience_may_read() {
    let listed = |n| format!("read = 'listed'\nlisted_keys = ['{}']\n", pubkey(n));
    let node = start(&(listed(1) + "auth_grace_ms = 60000"));
    assert_eq!(document(&node)["limitation"]["auth_required"], true);
    let all = [json!({})];
    let stored = note(3, 1, "");
    let mut anonymous = Client::connect(&node);
    anonymous.publish_all([&stored]);
    assert!(
        anonymous
            .refused("COUNT", "c", &all)
            .starts_with("auth-required: ")
    );
    let mut other = user(&node, 2);
    assert!(other.refused("REQ", "s", &all).starts_with("restricted: "));

    // Like Damus: one request, before `AUTH`.
    let mut reader = Client::connect(&node);
    reader.ask("REQ", "s", &all);
    assert!(reader.authenticate(1).0);
    assert_eq!(reader.stored("s").ids, ids([&stored]));

    reload(&node, &(listed(2) + "auth_grace_ms = 0"));
    anonymous.publish_all([&note(3, 2, "")]);
    assert_eq!(reader.expect_any("s")[0], "CLOSED");
    assert_eq!(other.req("s", &all).ids.len(), 2);
    anonymous.send(&json!(["NEG-OPEN", "n", {}, "6100000200"]));
    assert_eq!(anonymous.expect_any("n")[0], "NEG-ERR");
    assert!(
        anonymous
            .refused("REQ", "s", &all)
            .starts_with("auth-required: ")
    );
}
