//! What people type is accepted, or refused with the cause.

use osier_nostr::testing;

use crate::support::{
    client::Client,
    fails, json,
    node::{Folder, Node},
    ok, osier,
};

const TOPIC: &str = "lobby";

/// NIP-19's examples.
const NPUB: &str = "npub10elfcs4fr0l0r8af98jlmgdh9c8tcxjvz9qkw038js35mp4dma8qzvjptg";
const NSEC: &str = "nsec1vl029mgpspedva04g90vltkh6fvh240zqtv9k0t9af8935ke9laqsnlfe5";

#[test]
fn a_tilde_is_the_home_directory() {
    let home = tempfile::tempdir().expect("a folder");
    let mut command = osier("~/osier".as_ref());
    command.env("HOME", home.path()).current_dir(&home);
    assert!(
        command
            .args(["topic", "new", TOPIC])
            .output()
            .is_ok_and(|output| output.status.success())
    );
    assert!(home.path().join("osier/key").exists());
    assert!(!home.path().join("~").exists());
}

#[test]
fn a_ticket_mangled_by_chat_or_mail_is_accepted() {
    let owner = Folder::new();
    let made = json(&owner.path(), &["topic", "new", "Caf\u{e9}"]);
    let ticket = made["ticket"].as_str().expect("a ticket");
    let member = Folder::new();
    for pasted in [
        ticket.to_uppercase(),
        format!("<{ticket}>"),
        format!("`{ticket}`."),
    ] {
        assert_eq!(
            json(&member.path(), &["topic", "join", &pasted])["id"],
            made["id"]
        );
    }
    assert_eq!(
        json(&member.path(), &["status", "cafe\u{301}"])["id"],
        made["id"]
    );
    let (_, said) = fails(
        &member.path(),
        &["topic", "join", &ticket[..ticket.len() - 9]],
    );
    assert!(!said.contains("128 bytes"), "{said}");
}

#[test]
fn a_name_must_be_visible_and_cannot_change_the_text_direction() {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "new", "gro\u{202e}up"]);
    assert!(!ok(&folder.path(), &["status"]).contains('\u{202e}'));
    for (name, cause) in [("  ", "visible"), ("\u{200b}", "visible"), ("..", "URLs")] {
        let (code, said) = fails(&folder.path(), &["topic", "new", name]);
        assert!(code == 2 && said.contains(cause), "{name:?}: {said}");
    }
}

#[test]
fn a_space_has_a_ticket_and_an_entry_a_limit() {
    let folder = Folder::new();
    let made = json(&folder.path(), &["space", "new", "club"]);
    let ticket = ok(&folder.path(), &["space", "ticket", "club"]);
    let joined = json(&Folder::new().path(), &["space", "join", &ticket]);
    assert_eq!(joined["id"], made["id"]);
    let node = Node::start();
    let file = node.data().join("large");
    std::fs::write(&file, vec![b'x'; 5_000_000]).expect("the folder takes a file");
    let (_, said) = fails(&node.data(), &["publish", TOPIC, &file.to_string_lossy()]);
    assert!(said.contains("1 MiB") && !said.contains("ENT-"), "{said}");
}

#[test]
fn relay_urls_and_keys_are_taken_as_written_and_a_secret_is_not_repeated() {
    let relay = Node::start();
    let folder = Folder::new();
    Client::connect(&relay).publish_all([&testing::event(1, 10, 1, &[], "note")]);
    ok(&folder.path(), &["topic", "new", TOPIC]);
    let url = format!(" WS://{} ", relay.relay());
    let filter = format!(r#"{{"authors":["{NPUB}"]}}"#);
    let pull = |more: &[&str]| json(&folder.path(), &[&["nostr", "pull", &url], more].concat());
    assert_eq!(pull(&["--filter", &filter])["stored"], 0);
    assert_eq!(pull(&[])["stored"], 1);

    let (_, said) = fails(&folder.path(), &["moderate", "ban", "key", NSEC]);
    assert!(
        said.contains("secret") && !said.contains(&NSEC[5..20]),
        "{said}"
    );
}
