//! A closed space from its server's token to a member's removal, with one process for each node.

use std::{
    env,
    path::Path,
    process::{Child, Command, Output, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use serde_json::Value;
use tempfile::TempDir;

const PATIENCE: Duration = Duration::from_secs(30);

/// How long a node that must not get a message is given to get it.
const QUIET: Duration = Duration::from_secs(1);

#[test]
fn only_members_get_the_messages_of_a_closed_space() {
    let [server, owner, member, stranger] = [(); 4].map(|()| Node::start());
    let token = server.ok(&["space", "server-token", "--expires", "1h"]);
    let made = owner.run(&["space", "new", "club", "--closed", "--server", &token]);
    assert_advises_saving(&made);
    owner.ok(&["space", "topic", "club", "general"]);
    owner.publish("first");

    let invite = owner.ok(&["space", "invite", "club"]);
    let error = member.fails(&["topic", "join", &invite]);
    assert!(error.contains("osier space join"), "{error}");
    assert_advises_saving(&member.run(&["space", "join", &invite]));
    wait_until("the member reads the history", || member.has("first"));

    let ticket = owner.ok(&["space", "ticket", "club"]);
    let error = stranger.fails(&["space", "join", &ticket]);
    assert!(error.contains("admits nobody"), "{error}");
    let error = stranger.fails(&["space", "join", &invite]);
    assert!(error.contains("used"), "{error}");
    assert!(!error.contains(&invite), "{error}");

    let roster = member.roster();
    owner.ok(&[
        "space",
        "remove-member",
        "club",
        &roster["me"].as_str().unwrap()[..8],
    ]);
    wait_until("the member learns of its removal", || {
        member.roster()["membership"] == "removed"
    });
    let shown = member.ok(&["space", "show", "club"]);
    assert!(shown.contains("no longer in the space"), "{shown}");

    owner.publish("second");
    wait_until("the server has the next message", || server.has("second"));
    sleep(QUIET);
    assert!(member.has("first"));
    assert!(!member.has("second"));
    assert!(!stranger.has("first"));
}

fn assert_advises_saving(output: &Output) {
    assert!(output.status.success(), "{output:?}");
    let notes = String::from_utf8_lossy(&output.stderr);
    assert!(notes.contains("osier space recovery-link"), "{notes}");
}

/// `osier run` on loopback, in a data directory of its own.
struct Node {
    child: Child,
    data: TempDir,
}

impl Node {
    fn start() -> Self {
        let data = tempfile::tempdir().expect("a data directory");
        let mut command = osier(data.path());
        command.arg("run").stdout(Stdio::null());
        for flag in ["--listen-p2p", "--listen-api", "--listen-relay"] {
            command.args([flag, "127.0.0.1:0"]);
        }
        let child = command.spawn().expect("osier starts");
        let node = Self { child, data };
        wait_until("the node is ready", || {
            let run = std::fs::read(node.data.path().join("run.json"));
            run.is_ok_and(|run| serde_json::from_slice::<Value>(&run).is_ok())
        });
        node
    }

    fn run(&self, args: &[&str]) -> Output {
        osier(self.data.path())
            .args(args)
            .output()
            .expect("osier starts")
    }

    fn ok(&self, args: &[&str]) -> String {
        let output = self.run(args);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    fn fails(&self, args: &[&str]) -> String {
        let output = self.run(args);
        assert!(!output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stderr).into_owned()
    }

    fn roster(&self) -> Value {
        serde_json::from_str(&self.ok(&["--json", "space", "members", "club"])).expect("it is JSON")
    }

    fn publish(&self, text: &str) {
        self.ok(&["publish", "general", "--text", text]);
    }

    /// False also if the node does not have the topic.
    fn has(&self, text: &str) -> bool {
        let output = self.run(&["export", "general"]);
        String::from_utf8_lossy(&output.stdout)
            .lines()
            .any(|line| line == text)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The command, without the settings of whoever runs the test.
fn osier(data: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_osier"));
    for (variable, _) in env::vars_os() {
        if variable.to_string_lossy().starts_with("OSIER_") {
            command.env_remove(variable);
        }
    }
    command.env("NO_COLOR", "1").arg("--data-dir").arg(data);
    command
}

fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let limit = Instant::now() + PATIENCE;
    while !holds() {
        assert!(Instant::now() < limit, "timed out waiting until {what}");
        sleep(Duration::from_millis(50));
    }
}
