//! After a common mistake, a command says what happened and names the command that helps.

use std::{
    fs,
    io::{BufRead, BufReader},
    process::Stdio,
};

use crate::support::{
    fails, json,
    node::{Folder, Node, arg, is_complete, lines},
    ok, osier,
};

#[test]
fn flags_before_run_take_effect() {
    let folder = Folder::new();
    let line = "--listen-p2p 127.0.0.1:5999 --listen-relay off --listen-api 127.0.0.1:1 \
                run --listen-api 127.0.0.1:2 --print-config";
    let settings = json(&folder.path(), &line.split(' ').collect::<Vec<_>>());
    assert_eq!(settings["listen_p2p"]["value"], "127.0.0.1:5999");
    assert_eq!(settings["listen_relay"]["value"], "");
    assert_eq!(settings["listen_api"]["value"], "127.0.0.1:2");
    // A file in place of the directory makes a node fail, should one start by mistake.
    fs::write(folder.path(), "").unwrap();
    ok(&folder.path(), &["--print-config", "run"]);
}

#[test]
fn flags_of_run_are_rejected_before_other_commands() {
    let (code, error) = fails(&Folder::new().path(), &["--listen-relay", "off", "status"]);
    assert_eq!(code, 2, "{error}");
    assert!(error.contains("`osier run` only"), "{error}");
}

#[test]
fn an_unknown_variable_is_reported() {
    let output = osier(&Folder::new().path())
        .envs([("OSIER_LISTEN_APY", "1"), ("OSIER_ROLE", "peer")])
        .arg("--print-config")
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
    assert!(
        stderr.contains("OSIER_LISTEN_APY. Did you mean OSIER_LISTEN_API?"),
        "{stderr}"
    );
    assert!(!stderr.contains("variable OSIER_ROLE"), "{stderr}");
}

#[test]
fn a_watcher_of_a_stopped_node_says_how_to_resume() {
    let node = Node::start();
    let mut watcher = osier(&node.data())
        .args(["watch", "lobby"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    BufReader::new(watcher.stdout.as_mut().unwrap())
        .read_line(&mut String::new())
        .unwrap();
    let folder = node.kill();
    let error = String::from_utf8(watcher.wait_with_output().unwrap().stderr).unwrap();
    let start = format!("`osier run --data-dir {}`", arg(&folder.path()));
    assert!(
        error.contains(&start) && error.contains("--from 0"),
        "{error}"
    );
}

#[test]
fn a_joiner_through_a_replay_node_is_told_how_to_trust_it() {
    let archive = Node::start();
    let ticket = archive.new_topic("photos");
    archive.publish_lines("photos", &lines("photo", 30));
    let replay = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "10")]);
    replay.join_as(&ticket, "replay");
    replay.watch("photos").until_synced();
    archive.kill();

    let joiner = Node::start();
    joiner.join(&replay.ticket("photos"));
    // The first watcher normally sees the failure as an event, the second as its initial state.
    for _ in 0..2 {
        let (_, error) = fails(&joiner.data(), &["watch", "photos", "--until-synced"]);
        assert!(error.contains("`osier trust add"), "{error}");
    }
    joiner.ok(&suggested(&joiner.ok(&["status"])));
    joiner.until_status("photos", |it| it["synced"]["coverage"]["from"].is_object());
}

#[test]
fn a_refused_writer_is_told_the_write_grant() {
    let (owner, writer) = (Node::start(), Node::start());
    writer.join(&owner.ok(&["topic", "new", "news", "--writing", "granted"]));
    let (_, error) = fails(&writer.data(), &["publish", "news", "hello"]);
    assert_eq!(json(&owner.data(), &suggested(&error))["role"], "peer");
    writer.until_status("news", |status| status["may_write"] == true);
    writer.ok(&["publish", "news", "hello"]);
}

#[test]
fn a_complete_topic_is_not_called_unverified() {
    let node = Node::start();
    node.until_status("lobby", is_complete);
    for command in [
        &["status", "lobby"][..],
        &["watch", "lobby", "--until-synced"],
    ] {
        let text = node.ok(command).to_lowercase();
        assert!(
            text.contains("confirmed by") && !text.contains("unverified"),
            "{text}"
        );
    }
}

#[test]
fn a_store_without_its_key_gets_no_new_identity() {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "new", "diary"]);
    let key = folder.path().join("key");
    fs::remove_file(&key).unwrap();
    for command in [
        &["status"][..],
        &["topic", "new", "other"],
        &["run", "--listen-p2p", "127.0.0.1:0"],
    ] {
        let (code, error) = fails(&folder.path(), command);
        assert_eq!(code, 5, "{error}");
        assert!(error.contains(&arg(&key)) && !key.exists(), "{error}");
    }
}

/// The arguments of the first command that `text` suggests.
fn suggested(text: &str) -> Vec<&str> {
    let command = text.split('`').find_map(|part| part.strip_prefix("osier "));
    command.expect(text).split(' ').collect()
}
