//! `finish` and exact counts on a relay of several nodes (`NOS-60`, `NOS-262`).

use std::{
    fs,
    io::Write,
    ops::Range,
    thread,
    time::{Duration, Instant},
};

use osier_nostr::testing;

use super::{
    Background, ask, ask_at, follow_advice, is_finished, notes, until_advised, until_answer,
    until_finish, until_no_finish,
};
use crate::support::{
    client::Client,
    network::Network,
    node::{Folder, Node, arg, is_complete},
    program::Program,
    random::Random,
};

/// How long an event or a partition may stay unnoticed.
const NOTICED_WITHIN: Duration = Duration::from_secs(20);

fn granted_archive(program: &Program, owner: &Node) -> Node {
    let archive = Node::joined(program, &owner.ticket("lobby"), "archive");
    owner.ok(&["grant", "lobby", &archive.id(), "--role", "archive"]);
    archive.until_status("lobby", is_complete);
    archive
}

fn notes_at(times: Range<u64>) -> String {
    let lines: Vec<String> = times
        .map(|time| testing::note(1, time, "").json().to_owned())
        .collect();
    lines.join("\n")
}

/// Imports notes with these times, and then `tail`. Returns whether the command has succeeded.
fn import(program: &Program, node: &Node, times: Range<u64>, tail: &str) -> bool {
    let file = node.data().with_file_name("events.jsonl");
    fs::write(&file, format!("{}\n{tail}", notes_at(times))).expect("the folder is ours");
    program
        .run(&node.data(), &["import", "lobby", &arg(&file)])
        .status
        .success()
}

fn pipe(node: &Node, times: Range<u64>) {
    let mut import = Background::start(node, &["import", "lobby", "-"]);
    let mut input = import.0.stdin.take().expect("it is piped");
    writeln!(input, "{}", notes_at(times)).expect("it reads");
    drop(input);
    assert!(import.0.wait().expect("it ends").success());
}

const CUT_OFF: &str = r#"{"id":"ab"#;

#[test]
fn an_absent_archive_may_have_accepted_events() {
    let first = Node::start();
    let second = granted_archive(&Program::present(), &first);
    until_finish(&first);
    let second = second.stop();
    until_no_finish(&first);
    let first = first.stop();
    let second = Node::start_in(second);
    Client::connect(&second).publish_all([&testing::note(1, 1, "only here")]);
    drop(second);

    let first = Node::start_in(first);
    first.until_status("lobby", is_complete);
    assert!(ask_at(&first, &notes()).hints.is_null());
    assert_eq!(
        Client::connect(&first).count(&[notes()])["approximate"],
        true
    );
    let metrics = first.get("/metrics");
    assert!(
        metrics
            .lines()
            .any(|line| line.starts_with("osier_topic_archives_away{") && line.ends_with(" 1")),
        "{metrics}"
    );
    follow_advice(&first, "revoke");
    until_finish(&first);
}

#[test]
fn an_unfinished_import_counts_on_every_node_until_it_is_repeated_or_given_up() {
    let program = Program::present();
    let first = Node::start();
    let second = granted_archive(&program, &first);
    assert!(!import(&program, &first, 0..3, CUT_OFF));
    until_advised(&second, "import");
    assert!(import(&program, &first, 0..1, "") && import(&program, &first, 10..20, ""));
    pipe(&first, 0..1);
    for node in [&first, &second] {
        assert!(ask_at(node, &notes()).hints.is_null());
        assert_eq!(Client::connect(node).count(&[notes()])["approximate"], true);
    }
    pipe(&first, 0..5);
    assert_eq!(until_finish(&second).ids.len(), 15);
    assert!(!import(&program, &first, 10..12, CUT_OFF));
    until_advised(&second, "import");
    assert!(import(&program, &first, 10..20, ""));
    assert_eq!(until_finish(&second).ids.len(), 15);

    assert!(!import(&program, &second, 30..31, CUT_OFF));
    let first = Node::start_in(first.stop());
    follow_advice(&first, "import");
    for node in [&first, &second] {
        assert_eq!(until_finish(node).ids.len(), 16);
    }
}

/// Three archives at hosts 1 to 3. A stopped one is its folder.
struct Trio {
    network: Network,
    nodes: Vec<Result<Node, Folder>>,
    /// The notes have the times from 0. Each was acknowledged, or was in the missing part of an import, at this moment.
    owed: Vec<Instant>,
    /// The times of an import that is unfinished.
    unfinished: Option<Range<u64>>,
}

impl Trio {
    fn client(&self, node: &Node) -> Client {
        Client::unchallenged(self.network.tunnel(node.relay()), "")
    }

    fn toggle(&mut self, host: u8, stop: fn(Node) -> Folder) {
        let at = usize::from(host - 1);
        let toggled = match self.nodes.remove(at) {
            Ok(node) => Err(stop(node)),
            Err(folder) => Ok(Node::start_of(&self.network.host(host), folder)),
        };
        self.nodes.insert(at, toggled);
    }

    /// Interrupts an import, or repeats the interrupted one.
    fn import(&mut self, host: u8) {
        let Ok(node) = &self.nodes[usize::from(host - 1)] else {
            return;
        };
        let program = self.network.host(host);
        if let Some(times) = self.unfinished.take() {
            assert!(import(&program, node, times, ""));
        } else {
            let next = self.owed.len() as u64;
            assert!(!import(&program, node, next..next + 1, CUT_OFF));
            self.unfinished = Some(next..next + 2);
            self.owed.extend([Instant::now(); 2]);
        }
    }

    fn publish_everywhere(&mut self) {
        for node in self.nodes.iter().flatten() {
            self.client(node)
                .publish_all([&testing::note(1, self.owed.len() as u64, "")]);
            self.owed.push(Instant::now());
        }
    }

    fn check_for(&self, span: Duration) {
        let until = Instant::now() + span;
        while Instant::now() < until {
            for node in self.nodes.iter().flatten() {
                let due = self
                    .owed
                    .partition_point(|since| since.elapsed() >= NOTICED_WITHIN)
                    as u64;
                let answer = ask(&mut self.client(node), &notes());
                let missing = (0..due).find(|time| {
                    !answer
                        .ids
                        .contains(&testing::note(1, *time, "").id().to_string())
                });
                assert!(
                    !is_finished(&answer) || missing.is_none(),
                    "{} says finish without note {missing:?}",
                    node.id()
                );
            }
            thread::sleep(Duration::from_millis(500));
        }
    }

    fn repair(&mut self) {
        self.network.heal();
        for host in 1..=3 {
            if self.nodes[usize::from(host - 1)].is_err() {
                self.toggle(host, Node::stop);
            }
        }
        if self.unfinished.is_some() {
            until_advised(
                self.nodes.iter().flatten().next().expect("all run"),
                "import",
            );
            self.import(1);
        }
        for node in self.nodes.iter().flatten() {
            until_answer(
                || ask(&mut self.client(node), &notes()),
                |answer| is_finished(answer) && answer.ids.len() == self.owed.len(),
            );
        }
    }
}

#[test]
#[ignore = "needs root; takes long"]
fn no_finish_lacks_an_older_event_after_random_partitions_stops_and_imports() {
    let network = Network::new();
    let owner = Node::start_of(&network.host(1), Folder::new());
    let [second, third] = [2, 3].map(|host| granted_archive(&network.host(host), &owner));
    let mut trio = Trio {
        network,
        nodes: vec![Ok(owner), Ok(second), Ok(third)],
        owed: Vec::new(),
        unfinished: None,
    };
    let mut random = Random(1);
    for _ in 0..8 {
        trio.repair();
        for pause_s in [random.pick(&[0, 3, 23]), 23] {
            let (host, others) = random.pick(&[(1, [2, 3]), (2, [3, 1]), (3, [1, 2])]);
            let fault = random.pick(&["isolate", "cut", "stop", "kill", "import"]);
            println!("{fault} {host}, and wait {pause_s} s");
            match fault {
                "isolate" => trio.network.cut(&[host], &others),
                "cut" => trio.network.cut(&[host], &others[..1]),
                "stop" => trio.toggle(host, Node::stop),
                "kill" => trio.toggle(host, Node::kill),
                _ => trio.import(host),
            }
            trio.publish_everywhere();
            trio.check_for(Duration::from_secs(pause_s));
        }
    }
    trio.repair();
}
