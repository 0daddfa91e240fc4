//! Who may read and write, and settings that change while the relay runs.

mod clients;
mod members;
mod plugin;
mod policy;
mod settings;

use std::{fs, path::PathBuf};

use osier_nostr::Event;

use crate::support::{
    client::Client,
    node::{Folder, Node, arg},
};

/// Starts a node whose settings file has these lines under `[relay]`.
fn start(relay: &str) -> Node {
    start_in(Folder::new(), relay)
}

fn start_in(folder: Folder, relay: &str) -> Node {
    let file = configure(folder.path(), relay);
    Node::start_with(folder, &[("OSIER_CONFIG", &arg(&file))])
}

fn configure(mut data: PathBuf, relay: &str) -> PathBuf {
    data.set_file_name("osier.toml");
    fs::write(&data, format!("[relay]\n{relay}")).expect("a settings file");
    data
}

fn reload(node: &Node, relay: &str) -> String {
    configure(node.data(), relay);
    node.ok(&["reload"])
}

fn user(node: &Node, n: u8) -> Client {
    let mut client = Client::connect(node);
    assert!(client.authenticate(n).0);
    client
}

#[track_caller]
fn assert_refused(client: &mut Client, event: &Event, why: &str) {
    let (accepted, reason) = client.publish(event);
    assert!(!accepted && reason.contains(why), "{accepted} {reason}");
}
