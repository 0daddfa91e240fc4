//! The names and codes that scripts rely on.

use serde_json::Value;

use crate::support::{
    fails, json,
    node::{Folder, Node, arg},
    ok,
};

#[test]
fn run_writes_where_it_listens() {
    let node = Node::start();
    let text = std::fs::read(node.data().join("run.json")).expect("a ready node has written it");
    let run: Value = serde_json::from_slice(&text).expect("it is JSON");
    let text = run.to_string();
    assert!(text.contains("127.0.0.1:"), "{text}");
}

#[test]
fn commands_use_the_store_directly_without_a_node() {
    let folder = Folder::new();
    let data = folder.path();
    ok(&data, &["topic", "new", "alone"]);
    ok(&data, &["topic", "ls"]);
    let topics = json(&data, &["topic", "ls"]);
    assert!(topics.to_string().contains("alone"), "{topics}");
    ok(&data, &["check"]);
}

#[test]
fn commands_that_need_a_node_say_how_to_start_one() {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "new", "alone"]);
    let (code, error) = fails(&folder.path(), &["watch", "alone"]);
    assert_eq!(code, 4, "{error}");
    assert!(error.contains("osier run"), "{error}");
}

#[test]
fn commands_that_need_no_settings_ignore_invalid_ones() {
    let folder = Folder::new();
    for command in [&["completions", "bash"][..], &["man"]] {
        let command = [&["--config", "missing.toml"], command].concat();
        ok(&folder.path(), &command);
    }
}

#[test]
fn a_rule_that_was_set_is_shown_without_a_node() {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "new", "alone"]);
    let shown = json(&folder.path(), &["topic", "rule", "alone", "quorum:2"]);
    assert_eq!(shown["rule"], "quorum:2");
}

#[test]
fn an_export_has_only_user_content() {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "new", "news"]);
    ok(&folder.path(), &["grant", "news", &"ab".repeat(32)]);
    assert_eq!(ok(&folder.path(), &["export", "news"]), "");
}

#[test]
fn an_empty_directory_has_nothing_to_compact() {
    let folder = Folder::new();
    let (code, error) = fails(&folder.path(), &["compact"]);
    assert_eq!(code, 4, "{error}");
}

/// A newer ticket brings addresses, not another role; `role` of the settings is for new topics.
#[test]
fn a_topic_that_is_joined_again_keeps_its_role() {
    let folder = Folder::new();
    let data = folder.path();
    let ticket = ok(&data, &["topic", "new", "diary"]);
    let config = data.with_extension("toml");
    std::fs::write(&config, "role = \"replay\"\n").expect("a file is written");
    let config = arg(&config);
    let join = ["--config", &config, "topic", "join", ticket.trim()];
    assert_eq!(json(&data, &join)["role"], "archive");
    assert_eq!(json(&Folder::new().path(), &join)["role"], "replay");
}

#[test]
fn an_unknown_topic_names_the_nearest() {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "new", "garden"]);
    let (code, error) = fails(&folder.path(), &["topic", "show", "gardne"]);
    assert_eq!(code, 3, "{error}");
    assert!(error.contains("garden"), "{error}");
}

#[test]
fn a_backup_is_restored_and_the_previous_store_is_kept() {
    let folder = Folder::new();
    let data = folder.path();
    let copy = arg(&data.join("copy"));
    let publish = |text: &str| {
        let line = data.join("line");
        std::fs::write(&line, text).expect("a file is written");
        ok(&data, &["publish", "diary", &arg(&line)]);
    };
    ok(&data, &["topic", "new", "diary"]);
    publish("before");
    ok(&data, &["backup", &copy]);
    publish("after");

    let (code, error) = fails(&data, &["restore", &copy]);
    assert_eq!(code, 2, "{error}");
    assert!(error.contains("--replace"), "{error}");
    let restored = json(&data, &["restore", &copy, "--replace"]);
    let kept = restored["before"].as_str().expect("it is kept");
    assert!(
        std::fs::exists(kept).expect("it can be looked for"),
        "{kept}"
    );
    assert_eq!(ok(&data, &["export", "diary"]), "before\n");
    ok(&data, &["check"]);
    ok(&data, &["compact"]);

    let node = Node::start_in(folder);
    for command in [&["compact"][..], &["restore", &copy, "--replace"]] {
        let (code, error) = fails(&node.data(), command);
        assert_eq!(code, 5, "{error}");
        assert!(error.contains("another osier is using it"), "{error}");
    }
}

#[cfg(unix)]
#[test]
fn run_prints_no_secret_to_the_journal() {
    use std::os::unix::fs::MetadataExt;

    let printed = |is_journal: bool| {
        let folder = Folder::new();
        let log = tempfile::NamedTempFile::new().unwrap();
        let stream = log.as_file().metadata().unwrap();
        let inode = stream.ino() + u64::from(!is_journal);
        let mut node = crate::support::osier(&folder.path())
            .args(["run", "--until-stdin-closes", "--listen-relay", "off"])
            .args(["--listen-p2p", "127.0.0.1:0", "--listen-api", "127.0.0.1:0"])
            .env("JOURNAL_STREAM", format!("{}:{inode}", stream.dev()))
            .stdin(std::process::Stdio::piped())
            .stdout(log.reopen().unwrap())
            .spawn()
            .unwrap();
        let read = || std::fs::read_to_string(log.path()).unwrap();
        crate::support::wait_until("it has printed", || read().contains("lobby"));
        drop(node.stdin.take());
        node.wait().unwrap();
        read()
    };
    for secret in ["osier1", "/#"] {
        assert!(printed(false).contains(secret));
        assert!(!printed(true).contains(secret));
    }
}

#[cfg(target_os = "linux")]
#[test]
fn run_tells_systemd_once_commands_can_reach_it() {
    let folder = Folder::new();
    let runtime_dir = tempfile::tempdir().unwrap();
    let socket_path = runtime_dir.path().join("notify");
    let systemd = std::os::unix::net::UnixDatagram::bind(&socket_path).unwrap();
    let patience = std::time::Duration::from_mins(1);
    systemd.set_read_timeout(Some(patience)).unwrap();
    let mut node = crate::support::osier(&folder.path())
        .args(["run", "--listen-relay", "off"])
        .args(["--listen-p2p", "127.0.0.1:0", "--listen-api", "127.0.0.1:0"])
        .env("NOTIFY_SOCKET", &socket_path)
        .stdout(std::process::Stdio::null())
        .spawn()
        .unwrap();
    let mut message = [0; 64];
    let received = systemd.recv(&mut message);
    let is_announced = folder.path().join("run.json").exists();
    node.kill().unwrap();
    node.wait().unwrap();
    assert_eq!(&message[..received.unwrap()], b"READY=1\n");
    assert!(is_announced);
}

#[test]
fn a_node_and_a_command_wait_for_a_store_that_is_briefly_in_use() {
    let folder = Folder::new();
    let data = folder.path();
    ok(&data, &["topic", "new", "diary"]);
    let hold_briefly = || {
        let store = std::fs::File::open(data.join("store.redb")).unwrap();
        store.lock().unwrap();
        std::thread::spawn(move || {
            std::thread::sleep(std::time::Duration::from_millis(700));
            drop(store);
        })
    };
    let holder = hold_briefly();
    assert!(ok(&data, &["status"]).contains("diary"));
    holder.join().unwrap();

    let holder = hold_briefly();
    let node = Node::start_in(folder);
    assert_eq!(node.status("diary")["name"], "diary");
    holder.join().unwrap();
}
