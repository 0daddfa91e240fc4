//! After a common mistake, a command says what happened and names the command that helps.

use std::{
    fs,
    io::{BufRead, BufReader},
    process::Stdio,
};

use crate::support::{
    fails, json,
    node::{Folder, Node, arg, is_complete, lines},
    ok, osier, run, wait_until,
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
fn flags_of_run_are_reported_before_other_commands() {
    let folder = Folder::new();
    let output = osier(&folder.path())
        .args(["--listen-relay", "off", "topic", "new", "a"])
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
    assert!(stderr.contains("`osier run` only"), "{stderr}");
}

#[test]
fn an_unknown_variable_is_reported() {
    let output = osier(&Folder::new().path())
        .envs([
            ("OSIER_LISTEN_APY", "1"),
            ("OSIER_ROLE", "peer"),
            ("OSIER_BIN", "osier"),
        ])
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
    assert!(!stderr.contains("OSIER_BIN"), "{stderr}");
}

/// As printed, the command would reach the default node.
#[test]
fn advice_says_how_to_reach_the_node_that_it_is_about() {
    let node = Node::start();
    let option = format!("--data-dir {}`", arg(&node.data()));
    let made = node.ok(&["space", "new", "club", "--closed"]);
    assert!(made.contains(&option), "{made}");
    let (_, error) = fails(&node.data(), &["archive", "--check"]);
    assert!(error.contains("`osier archive TOPIC URL`"), "{error}");
    assert!(error.contains(&option), "{error}");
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
fn a_joiner_through_a_replay_node_is_sent_to_the_archive() {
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
        assert!(error.contains("Start the owner"), "{error}");
        assert!(!error.contains("trust add"), "{error}");
    }
    joiner.trust("photos", &replay.id(), "replay");
    joiner.until_status("photos", |status| {
        status["synced"]["coverage"]["from"].is_object()
    });
}

/// A second archive that nobody trusts, as in the first guide, only waits for its owner.
#[test]
fn a_member_without_its_owner_is_told_how_far_history_is_proven() {
    let owner = Node::start();
    let member = Node::start();
    member.join_as(&owner.new_topic("notes"), "archive");
    member.until_status("notes", is_complete);
    let folder = member.stop();
    let id = owner.id();
    owner.stop();
    let member = Node::start_in(folder);
    let state = member.until_state("notes", |state| state["phase"] == "failed");
    let step = serde_json::json!({ "action": "reach_archives", "nodes": [id] });
    assert_eq!(state["status"]["next_step"], step);
    assert!(state["status"]["complete_until"].is_u64(), "{state}");
    let text = member.ok(&["status", "notes"]);
    for words in [
        "held     proven up to 2",
        &format!("is here. The owner {id:.8} is not connected"),
    ] {
        assert!(text.contains(words), "{text}");
    }
    assert!(!text.contains("declare-complete"), "{text}");
}

/// STO-214.
#[test]
fn a_recovering_node_writes_only_when_forced() {
    let owner = Node::start();
    let absent = Folder::new();
    let archive = json(&absent.path(), &["topic", "new", "other"]);
    owner.ok(&["grant", "lobby", archive["owner"].as_str().unwrap()]);
    let backup = arg(&owner.data().with_extension("backup"));
    owner.ok(&["backup", &backup]);
    let folder = owner.stop();
    ok(&folder.path(), &["restore", &backup, "--replace"]);
    let owner = Node::start_in(folder);
    assert_eq!(owner.status("lobby")["status"]["recovering"], true);
    let (code, error) = fails(&owner.data(), &["publish", "lobby", "hello"]);
    assert_eq!(code, 6, "{error}");
    assert!(error.contains("--force"), "{error}");
    owner.ok(&["publish", "lobby", "hello", "--force"]);
    assert_eq!(owner.status("lobby")["entries"], 2);
}

#[test]
fn a_refused_writer_is_told_the_write_grant() {
    let owner = Node::start();
    let writer = Node::start();
    writer.join(&owner.ok(&["topic", "new", "news", "--writing", "granted"]));
    let (_, error) = fails(&writer.data(), &["publish", "news", "hello"]);
    let granted = json(&owner.data(), &suggested(&error));
    assert_eq!(granted["trusted"], false, "{granted}");
    writer.until_status("news", |status| status["may_write"] == true);
    writer.ok(&["publish", "news", "hello"]);
}

#[test]
fn a_grant_and_a_revocation_say_that_the_own_trust_list_overrides_them() {
    let owner = Node::start();
    let second = Node::start();
    let id = second.id();
    owner.ok(&["space", "new", "club"]);
    owner.ok(&["space", "topic", "club", "general"]);
    let is_trusted = || {
        let list = json(&owner.data(), &["trust", "ls", "general"]);
        let mut rows = list["trust"].as_array().unwrap().iter();
        rows.any(|row| row["node"] == id && row["trusted"] == true)
    };
    assert!(!owner.ok(&["grant", "club", &id]).contains("overrides"));
    owner.ok(&["trust", "rm", "general", &id]);

    for (command, trusts) in [("grant", true), ("revoke", false)] {
        let text = owner.ok(&[command, "club", &id]);
        let (_, remedy) = text.split_once("still overrides").expect(&text);
        assert_eq!(is_trusted(), !trusts);
        owner.ok(&suggested(remedy));
        assert_eq!(is_trusted(), trusts);
        assert!(!owner.ok(&[command, "club", &id]).contains("overrides"));
    }
}

#[test]
fn a_mistyped_id_of_a_connected_node_is_refused_with_the_right_one() {
    let owner = Node::start();
    let second = Node::start();
    second.join_as(&owner.new_topic("news"), "archive");
    let id = second.id();
    owner.until_status("news", |state| {
        let mut providers = state["providers"].as_array().unwrap().iter();
        providers.any(|row| row["node"] == id && row["connected"] == true)
    });
    let wrong_digit = if id.ends_with('0') { '1' } else { '0' };
    let mistyped = format!("{}{wrong_digit}", &id[..63]);
    for command in [
        &["grant", "news"][..],
        &["trust", "add", "news"],
        &["moderate", "follow"],
    ] {
        let (_, error) = fails(&owner.data(), &[command, &[&mistyped]].concat());
        assert!(error.contains(&id), "{error}");
        owner.ok(&[command, &[&id]].concat());
    }
    assert!(!owner.ok(&["trust", "ls", "news"]).contains(&mistyped));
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
pub(super) fn suggested(text: &str) -> Vec<&str> {
    let mut commands = text
        .split('`')
        .filter_map(|part| part.strip_prefix("osier "));
    // That one is for the archive's machine.
    let command = commands.find(|command| *command != "run");
    command.expect(text).split(' ').collect()
}

#[test]
fn a_backup_is_refused_where_the_node_would_overwrite_it() {
    let folder = Folder::new();
    let data = folder.path();
    ok(&data, &["topic", "new", "diary"]);
    for name in [
        "store.redb.wal",
        "store.redb.before-restore-1.wal",
        "../data/run.json",
    ] {
        let (_, error) = fails(&data, &["backup", &arg(&data.join(name))]);
        assert!(error.contains("would overwrite"), "{error}");
    }
    ok(&data, &["backup", &arg(&data.join("store.redb.backup"))]);
}

#[test]
fn advice_to_declare_names_the_store_from_before_the_restore() {
    let (folder, files) = (Folder::new(), tempfile::tempdir().unwrap());
    let (data, backup) = (folder.path(), arg(&files.path().join("backup")));
    ok(&data, &["topic", "new", "diary"]);
    ok(&data, &["backup", &backup]);
    ok(&data, &["publish", "diary", "only here"]);
    ok(&data, &["restore", &backup, "--replace"]);
    let kept = arg(&data.join("store.redb.before-restore-1"));
    let node = Node::start_in(folder);
    for status in [&["status"][..], &["status", "diary"]] {
        wait_until("the status names the old store", || {
            String::from_utf8_lossy(&run(&data, status).stderr).contains(&kept)
        });
    }
    let (_, prompt) = fails(&data, &["topic", "declare-complete", "diary"]);
    assert!(prompt.contains(&kept), "{prompt}");

    let _folder = node.stop();
    ok(&data, &["restore", &kept, "--replace"]);
    assert!(ok(&data, &["log", "diary"]).contains("only here"));
}

#[test]
fn a_restore_says_how_the_old_store_compares_with_the_backup() {
    let (folder, files) = (Folder::new(), tempfile::tempdir().unwrap());
    let (data, backup) = (folder.path(), arg(&files.path().join("backup")));
    ok(&data, &["topic", "new", "diary"]);
    ok(&data, &["backup", &backup]);
    let restore_says = |words: &str| {
        let restored = run(&data, &["restore", &backup, "--replace"]);
        let notes = String::from_utf8_lossy(&restored.stderr);
        assert!(
            restored.status.success() && notes.contains(words),
            "{notes}"
        );
    };
    ok(&data, &["topic", "new", "recipes"]);
    ok(&data, &["publish", "recipes", "only here"]);
    restore_says("their only copy: recipes.");
    restore_says("no entry that the backup lacks");
    fs::write(data.join("store.redb"), "these are not pages").unwrap();
    restore_says("Not all of it could be read");
}

#[test]
fn a_backup_restored_without_its_key_gets_one_new_identity() {
    let old = Folder::new();
    let new = Folder::new();
    let backup = arg(&old.path().with_extension("backup"));
    ok(&old.path(), &["topic", "new", "diary"]);
    ok(&old.path(), &["backup", &backup]);
    let output = osier(&new.path())
        .args(["restore", &backup])
        .output()
        .unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("new identity"));
    ok(&new.path(), &["topic", "new", "second"]);
    assert!(ok(&new.path(), &["topic", "ls"]).contains("diary"));
    fs::remove_file(new.path().join("key")).unwrap();
    fails(&new.path(), &["topic", "new", "third"]);
}
