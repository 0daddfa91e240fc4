//! Carries out a plan with real processes, and shows the oracle what they say.

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    thread,
    time::{Duration, Instant},
};

use osier_nostr::testing;
use serde_json::Value;
use tempfile::TempDir;

use super::{
    oracle::{Oracle, SLEEP_MS, Sighting},
    plan::{Action, Plan, Step, Who},
};
use crate::support::{
    PATIENCE,
    node::{Folder, Node, arg, is_complete, now_ms},
    ok, run,
};

const TOPIC: &str = "lobby";

const LOOK_EVERY: Duration = Duration::from_millis(100);

/// How long an operator lets a next step stand before following it.
const OPERATOR_WAITS: Duration = Duration::from_secs(3);

pub(super) struct World<'a> {
    machines: BTreeMap<Who, Machine>,
    /// Holds the bucket, the backup files and the owner's key.
    shelf: TempDir,
    shares_bucket: bool,
    writes: u64,
    oracle: Oracle,
    journal: &'a mut Vec<String>,
}

struct Machine {
    process: Option<Process>,
    id: String,
    /// A ticket that it printed at the start.
    ticket: String,
    backup: Option<(PathBuf, Folder)>,
}

enum Process {
    Running(Node),
    Suspended { node: Node, at: u64 },
    Stopped(Folder),
}

impl<'a> World<'a> {
    /// Five complete nodes, each with a backup, and the owner's bucket.
    pub(super) fn new(plan: &Plan, journal: &'a mut Vec<String>) -> Self {
        let mut world = Self {
            machines: BTreeMap::new(),
            shelf: tempfile::tempdir().expect("a folder for the bucket"),
            shares_bucket: plan.shares_bucket,
            writes: 0,
            oracle: Oracle::default(),
            journal,
        };
        world.note(&format!(
            "granted: {:?}, bucket shared: {}",
            plan.granted, plan.shares_bucket
        ));
        for who in Who::ALL {
            world.add(who);
        }
        let key = world.data(Who::Owner).join("key");
        fs::copy(key, world.shelf.path().join("key")).expect("the owner has a key");
        for archive in &plan.granted {
            world.act(Who::Owner, Action::Grant(*archive));
        }
        world.act(Who::Owner, Action::Import);
        world.complete_everywhere();
        world.act(Who::Owner, Action::Upload);
        for who in Who::ALL {
            world.back_up(who);
        }
        world.act(Who::Owner, Action::Import);
        world
    }

    fn add(&mut self, who: Who) {
        let folder = Folder::new();
        if who != Who::Owner {
            self.join(who, &folder, Who::Owner);
        }
        let node = self.launch(who, folder);
        self.note(&format!("{who:?} is {:.8}", node.id()));
        let machine = Machine {
            id: node.id(),
            ticket: node.ticket(TOPIC),
            process: Some(Process::Running(node)),
            backup: None,
        };
        self.machines.insert(who, machine);
    }

    pub(super) fn take(&mut self, step: &Step) {
        self.note(&format!("{:?}: {:?}", step.who, step.action));
        self.act(step.who, step.action);
        self.watch_for(step.pause);
    }

    fn act(&mut self, who: Who, action: Action) {
        match action {
            Action::Publish | Action::Import => self.write(who, action),
            Action::Start => self.start(who),
            Action::Oversleep => self.oversleep(who),
            Action::Stop => self.stop(who),
            Action::Kill => self.kill(who),
            Action::Suspend => self.suspend(who),
            Action::Wipe(other) => self.wipe(who, other),
            Action::BackUp => self.back_up(who),
            Action::RestoreFile => self.restore_file(who),
            Action::Upload => self.upload(),
            Action::RestoreBucket => self.restore_bucket(),
            Action::RollBack => self.roll_back(who),
            Action::Duplicate(writer) => self.duplicate(who, writer),
            Action::Grant(archive) => {
                self.oracle.trusted(archive);
                let id = self.machines[&archive].id.clone();
                self.write_with(who, &["grant", TOPIC, &id]);
            }
            Action::Trust(archive) => self.trust(who, archive),
            Action::DropText => self.drop_text(who),
        }
    }

    fn note(&mut self, what: &str) {
        self.journal.push(format!("  {} {what}", now_ms()));
    }
}

/// Processes.
impl World<'_> {
    fn launch(&mut self, who: Who, folder: Folder) -> Node {
        let bucket = self.bucket();
        let mut settings = Vec::new();
        if self.shares_bucket || who == Who::Owner {
            settings.push(("OSIER_BUCKET_ALLOW", &*bucket));
        }
        let at = now_ms();
        let node = Node::start_with(folder, &settings);
        self.oracle.started(who, node.id(), at);
        node
    }

    fn start(&mut self, who: Who) {
        let node = match self.take_process(who) {
            Process::Running(node) => node,
            Process::Stopped(folder) => self.launch(who, folder),
            Process::Suspended { node, at } => {
                self.oracle.resumed(who, at);
                node.resume();
                node
            }
        };
        self.put(who, Process::Running(node));
    }

    fn oversleep(&mut self, who: Who) {
        if let Process::Suspended { at, .. } = self.process(who) {
            let left_ms = (at + SLEEP_MS).saturating_sub(now_ms());
            self.watch_for(Duration::from_millis(left_ms));
        }
        self.start(who);
    }

    fn stop(&mut self, who: Who) {
        let node = self.take_running(who);
        self.put(who, Process::Stopped(node.stop()));
        self.oracle.stopped(who, true);
    }

    fn kill(&mut self, who: Who) {
        let folder = self.halt(who);
        self.put(who, Process::Stopped(folder));
    }

    /// Kills the node, unless it is stopped, and takes its folder.
    fn halt(&mut self, who: Who) -> Folder {
        match self.take_process(who) {
            Process::Stopped(folder) => folder,
            Process::Running(node) | Process::Suspended { node, .. } => {
                let folder = node.kill();
                self.oracle.stopped(who, false);
                folder
            }
        }
    }

    fn suspend(&mut self, who: Who) {
        let node = self.take_running(who);
        node.suspend();
        self.oracle.went_away(who, false);
        self.put(who, Process::Suspended { node, at: now_ms() });
    }

    /// The copy's claims are not checked: it writes nothing, and is gone for good afterwards.
    fn duplicate(&mut self, who: Who, writer: Who) {
        let twin = Node::start_in(self.snapshot(who));
        self.oracle.went_away(who, false);
        if !matches!(self.process(writer), Process::Suspended { .. }) {
            self.write(writer, Action::Publish);
        }
        self.watch_for(Duration::from_secs(2));
        twin.kill();
        self.oracle.went_away(who, false);
    }

    fn process(&self, who: Who) -> &Process {
        self.machines[&who]
            .process
            .as_ref()
            .expect("it was put back")
    }

    fn running(&self, who: Who) -> Option<&Node> {
        match self.process(who) {
            Process::Running(node) => Some(node),
            Process::Suspended { .. } | Process::Stopped(_) => None,
        }
    }

    fn take_process(&mut self, who: Who) -> Process {
        self.machine(who).process.take().expect("it was put back")
    }

    fn take_running(&mut self, who: Who) -> Node {
        match self.take_process(who) {
            Process::Running(node) => node,
            Process::Suspended { .. } | Process::Stopped(_) => panic!("{who:?} does not run"),
        }
    }

    fn put(&mut self, who: Who, process: Process) {
        self.machine(who).process = Some(process);
    }

    fn machine(&mut self, who: Who) -> &mut Machine {
        self.machines.get_mut(&who).expect("every node was added")
    }
}

/// Commands and disks.
impl World<'_> {
    fn write(&mut self, who: Who, action: Action) {
        self.writes += 1;
        let text = format!("write {}", self.writes);
        if matches!(action, Action::Publish) {
            return self.write_with(who, &["publish", TOPIC, "--text", &text]);
        }
        let file = self.shelf.path().join(format!("{}.jsonl", self.writes));
        fs::write(&file, testing::note(1, self.writes, &text).json()).expect("the folder is ours");
        self.write_with(who, &["import", TOPIC, &arg(&file)]);
    }

    /// A node may refuse a write only because it could fork its chain.
    fn write_with(&mut self, who: Who, args: &[&str]) {
        if let Err(said) = self.attempt(who, args) {
            assert!(said.contains("fork"), "{who:?}: {args:?}: {said}");
        }
        self.read_disk(who);
    }

    /// An upload is rightly refused while the node lacks part of the history.
    fn upload(&mut self) {
        let held = self.oracle.held_by(Who::Owner);
        match self.attempt(Who::Owner, &["archive", TOPIC, &self.bucket()]) {
            Ok(()) => self.oracle.uploaded(held),
            Err(said) => {
                let reasons = ["lacks", "fork", "Let it sync first"];
                assert!(reasons.iter().any(|why| said.contains(why)), "{said}");
            }
        }
    }

    fn trust(&mut self, who: Who, archive: Who) {
        self.oracle.trusted(archive);
        ok(
            &self.data(who),
            &["trust", "add", TOPIC, &self.machines[&archive].id],
        );
    }

    fn drop_text(&mut self, who: Who) {
        let exported = ok(&self.data(who), &["export", TOPIC]);
        let mut events = exported
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok());
        if let Some(event) = events.next_back() {
            let id = event["id"].as_str().expect("an event has an id");
            ok(
                &self.data(who),
                &["moderate", "remove", "event", id, "--local"],
            );
        }
    }

    fn back_up(&mut self, who: Who) {
        let file = self.shelf.path().join(format!("{}.backup", now_ms()));
        ok(&self.data(who), &["backup", &arg(&file)]);
        let copy = self.snapshot(who);
        self.machine(who).backup = Some((file, copy));
    }

    /// Copies the data folder as a snapshot of a virtual machine would.
    fn snapshot(&self, who: Who) -> Folder {
        let node = self.running(who);
        node.inspect(|node| node.suspend());
        let copy = Folder::copy_of(&self.data(who));
        node.inspect(|node| node.resume());
        copy
    }

    fn wipe(&mut self, who: Who, other: Who) {
        let folder = self.halt(who);
        folder.wipe();
        self.join(who, &folder, other);
        self.oracle.lost_store(who);
        self.put(who, Process::Stopped(folder));
    }

    fn restore_file(&mut self, who: Who) {
        let folder = self.halt(who);
        let (file, _) = self.machines[&who].backup.as_ref().expect("all have one");
        ok(&folder.path(), &["restore", &arg(file), "--replace"]);
        self.oracle.lost_store(who);
        self.put(who, Process::Stopped(folder));
    }

    fn restore_bucket(&mut self) {
        self.halt(Who::Owner);
        let folder = Folder::new();
        let key = arg(&self.shelf.path().join("key"));
        ok(&folder.path(), &["restore", &self.bucket(), "--key", &key]);
        self.oracle.lost_store(Who::Owner);
        self.put(Who::Owner, Process::Stopped(folder));
    }

    fn roll_back(&mut self, who: Who) {
        self.halt(who);
        let (_, copy) = self.machines[&who].backup.as_ref().expect("all have one");
        let folder = Folder::copy_of(&copy.path());
        self.oracle.rolled_back(who);
        self.put(who, Process::Stopped(folder));
    }

    fn join(&self, who: Who, folder: &Folder, through: Who) {
        let ticket = &self.machines[&through].ticket;
        ok(
            &folder.path(),
            &["topic", "join", ticket, "--role", who.role()],
        );
    }

    /// Runs a command that may be refused, and returns what it said then.
    fn attempt(&mut self, who: Who, args: &[&str]) -> Result<(), String> {
        let output = run(&self.data(who), args);
        if output.status.success() {
            return Ok(());
        }
        let said = String::from_utf8_lossy(&output.stderr).replace('\n', " ");
        self.note(&format!("  refused: {said}"));
        Err(said)
    }

    fn data(&self, who: Who) -> PathBuf {
        match self.process(who) {
            Process::Running(node) | Process::Suspended { node, .. } => node.data(),
            Process::Stopped(folder) => folder.path(),
        }
    }

    fn bucket(&self) -> String {
        arg(&self.shelf.path().join("bucket"))
    }
}

/// Watching, and the operator.
impl World<'_> {
    fn watch_for(&mut self, time: Duration) {
        let end = Instant::now() + time;
        self.look();
        while Instant::now() < end {
            thread::sleep(LOOK_EVERY);
            self.look();
        }
    }

    /// Checks every running node, and returns the states of those that held still for it.
    fn look(&mut self) -> BTreeMap<Who, Value> {
        let mut states = BTreeMap::new();
        for who in Who::ALL {
            let Some(node) = self.running(who) else {
                continue;
            };
            let at = now_ms();
            let state = node.state(TOPIC);
            let entries = entries_of(node);
            let withheld = |state: &Value| state["status"]["withheld_items"].clone();
            let is_still = state["entries"] == entries.len()
                && withheld(&node.state(TOPIC)) == withheld(&state);
            self.oracle.holds(who, &entries);
            if is_still {
                let sighting = Sighting { at, state, entries };
                self.oracle.check(who, &sighting);
                states.insert(who, sighting.state);
            }
        }
        states
    }

    fn read_disk(&mut self, who: Who) {
        let entries = self.running(who).map_or_else(
            || {
                let log = ok(&self.data(who), &["--json", "log", TOPIC]);
                let parse = |line| serde_json::from_str(line).expect("an entry");
                log.lines().map(parse).collect()
            },
            entries_of,
        );
        self.oracle.holds(who, &entries);
    }

    /// Starts every node, and follows their next steps until all are complete with everything.
    pub(super) fn complete_everywhere(&mut self) {
        self.note("all nodes start");
        for who in Who::ALL {
            self.start(who);
            self.look();
        }
        let limit = Instant::now() + PATIENCE * 2;
        let mut standing: BTreeMap<Who, (Value, Instant)> = BTreeMap::new();
        loop {
            let states = self.look();
            let Some(problem) = self.find_problem(&states) else {
                return;
            };
            assert!(Instant::now() < limit, "not complete everywhere: {problem}");
            for (who, state) in &states {
                let step = &state["status"]["next_step"];
                match standing.get(who).filter(|(before, _)| before == step) {
                    Some((_, since)) if since.elapsed() < OPERATOR_WAITS => continue,
                    Some(_) if self.follow(*who, step) => {
                        // One decision can settle the others' steps too.
                        standing.clear();
                        break;
                    }
                    _ => {}
                }
                standing.insert(*who, (step.clone(), Instant::now()));
            }
            thread::sleep(LOOK_EVERY);
        }
    }

    fn find_problem(&self, states: &BTreeMap<Who, Value>) -> Option<String> {
        let mut problems = Vec::new();
        for who in Who::ALL {
            problems.extend(match states.get(&who) {
                None => Some(format!("{who:?} is still receiving")),
                Some(state) if !is_complete(state) => Some(format!("{who:?} says {state}")),
                Some(state) => self.oracle.find_gap(who, state),
            });
        }
        (!problems.is_empty()).then(|| problems.join("\n"))
    }

    /// Does what a next step says. Returns whether that was a decision.
    fn follow(&mut self, who: Who, step: &Value) -> bool {
        let nodes = step["nodes"].as_array().into_iter().flatten();
        let named: Vec<Who> = nodes.map(|id| self.who_is(id)).collect();
        let Some(action) = step["action"].as_str() else {
            return false;
        };
        self.note(&format!("{who:?}: the next step is {action} {named:?}"));
        match action {
            // That archive's own step is followed in its turn.
            "ask_archive" => return false,
            // They run, so what can be missing is an address.
            "reach_archives" | "reach_members" => {
                for other in named {
                    let ticket = self.running(other).expect("all run").ticket(TOPIC);
                    ok(&self.data(who), &["topic", "join", &ticket]);
                }
                return false;
            }
            "trust_archive" => self.trust(who, named[0]),
            "declare_complete" => {
                self.oracle.declared(who);
                ok(
                    &self.data(who),
                    &["topic", "declare-complete", TOPIC, "--yes"],
                );
            }
            _ => panic!("{who:?} asks for {step}, but nothing is wrong with that"),
        }
        true
    }

    fn who_is(&self, id: &Value) -> Who {
        let found = self.machines.iter().find(|(_, machine)| *id == machine.id);
        *found.expect("a step names one of the five").0
    }
}

fn entries_of(node: &Node) -> Vec<Value> {
    let page = node.get(&format!("/v1/topics/{TOPIC}/entries?limit=1000"));
    let page: Value = serde_json::from_str(&page).expect("it is JSON");
    page["entries"].as_array().expect("a list").clone()
}
