//! After any sequence of events, deletions, moderation and changes to a group, no kind of node shows an
//! event that its archive hides (`NOS-260`).

use std::{collections::BTreeSet, env, fs, thread, time::Duration};

use osier_nostr::{Event, testing};
use serde_json::json;
use tempfile::TempDir;

use super::{ADMIN, MEMBER, STRANGER, create, event, hex, login, nodes::beside, start};
use crate::support::{
    client::{Client, now},
    node::{Folder, Node, arg},
    ok,
    random::Random,
    wait_until,
};

const TOPIC: &str = "lobby";

const SMALL: (&str, &str) = ("OSIER_LIMITS_REPLAY_ENTRIES", "20");
const GROUPS: (&str, &str) = ("OSIER_RELAY_GROUPS", "true");

const AUTHORS: [u8; 6] = [10, 11, 12, 13, 14, 15];

const ROUNDS: usize = 3;
const STEPS_PER_ROUND: usize = 25;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Follower {
    Replay,
    Offloading,
    Restored,
}

const FOLLOWERS: [Follower; 3] = [Follower::Replay, Follower::Offloading, Follower::Restored];

#[derive(Debug, Clone, Copy)]
enum Step {
    Note,
    Profile,
    GroupMessage,
    PublishAgain,
    Delete,
    Vanish,
    RemoveEvent,
    RemoveKey,
    BanKey,
    AddMember,
    RemoveMember,
}

const STEPS: [Step; 16] = [
    Step::Note,
    Step::Note,
    Step::Note,
    Step::Profile,
    Step::Profile,
    Step::GroupMessage,
    Step::GroupMessage,
    Step::PublishAgain,
    Step::Delete,
    Step::Delete,
    Step::Vanish,
    Step::RemoveEvent,
    Step::RemoveKey,
    Step::BanKey,
    Step::AddMember,
    Step::RemoveMember,
];

struct World {
    random: Random,
    archive: Node,
    /// Those that are running.
    followers: Vec<(Follower, Node)>,
    /// With their authors.
    published: Vec<(u8, Event)>,
    scratch: TempDir,
}

/// Set `OSIER_RELAY_SEEDS` to run more seeds.
#[test]
#[ignore = "takes long"]
fn no_kind_of_node_shows_what_its_archive_hides() {
    let seeds = env::var("OSIER_RELAY_SEEDS").map_or(1, |text| text.parse().unwrap());
    for seed in 1..=seeds {
        let mut world = World::new(seed);
        for _ in 0..ROUNDS {
            world.round();
            world.compare(seed);
        }
    }
}

impl World {
    fn new(seed: u64) -> Self {
        let scratch = tempfile::tempdir().expect("a folder");
        let archive = start(Folder::new());
        create(&archive, &[&["private"]]);
        let bucket = arg(&scratch.path().join("bucket"));
        archive.ok(&["archive", TOPIC, &bucket]);
        let ticket = archive.ticket(TOPIC);
        let mut followers = Vec::new();
        for kind in FOLLOWERS {
            let folder = beside(&archive);
            ok(&folder.path(), &["topic", "leave", TOPIC]);
            let role: &[&str] = match kind {
                Follower::Replay => &["--role", "replay"],
                Follower::Offloading => &["--role", "replay", "--bucket", &bucket],
                Follower::Restored => &["--role", "archive"],
            };
            let mut join = crate::support::osier(&folder.path());
            join.args(["topic", "join", &ticket])
                .args(role)
                .envs([SMALL]);
            assert!(join.output().expect("it runs").status.success());
            ok(&folder.path(), &["moderate", "follow", &archive.id()]);
            followers.push((kind, run(kind, folder)));
        }
        Self {
            random: Random(seed),
            archive,
            followers,
            published: Vec::new(),
            scratch,
        }
    }

    /// The replay node misses some steps, and skips them when it returns. The restored node loses them.
    fn round(&mut self) {
        let backup = self.scratch.path().join("backup");
        let _ = fs::remove_file(&backup);
        self.follower(Follower::Restored)
            .ok(&["backup", &arg(&backup)]);
        self.steps();
        let replay = self.stop(Follower::Replay);
        let offloading = self.stop(Follower::Offloading);
        self.steps();
        self.fill();
        self.followers
            .push((Follower::Replay, run(Follower::Replay, replay)));
        self.followers
            .push((Follower::Offloading, run(Follower::Offloading, offloading)));
        // What a node takes while it lacks the latest records reaches the others too.
        for at in 0..self.published.len().min(10) {
            let (_, old) = &self.published[self.published.len() - 1 - at];
            Client::connect(self.follower(Follower::Replay)).publish(old);
        }
        self.until_synced();
        self.steps();
        self.until_synced();
        let restored = self.stop(Follower::Restored);
        ok(&restored.path(), &["restore", &arg(&backup), "--replace"]);
        self.followers
            .push((Follower::Restored, run(Follower::Restored, restored)));
    }

    fn steps(&mut self) {
        for _ in 0..STEPS_PER_ROUND / 3 {
            let step = self.random.pick(&STEPS);
            self.step(step);
        }
    }

    fn step(&mut self, step: Step) {
        let author = self.random.pick(&AUTHORS);
        let text = self.published.len().to_string();
        let earlier = (!self.published.is_empty()).then(|| {
            let places: Vec<usize> = (0..self.published.len()).collect();
            self.published[self.random.pick(&places)].clone()
        });
        let user = hex(self.random.pick(&[MEMBER, STRANGER]));
        let unique: &[&str] = &["alt", &text];
        match (step, earlier) {
            (Step::Profile, _) => {
                self.publish(author, testing::event(author, now(), 0, &[], &text));
            }
            (Step::GroupMessage, _) => self.publish(ADMIN, event(ADMIN, 9, &[unique])),
            (Step::PublishAgain, Some((by, old))) => self.publish(by, old),
            (Step::Delete, Some((by, old))) => {
                let id = old.id().to_string();
                self.publish(by, testing::event(by, now(), 5, &[&["e", &id]], ""));
            }
            (Step::Vanish, _) => {
                let everywhere: &[&str] = &["relay", "ALL_RELAYS"];
                self.publish(author, testing::event(author, now(), 62, &[everywhere], ""));
            }
            (Step::RemoveEvent, Some((_, old))) => {
                self.moderate(&["remove", "event", &old.id().to_string()]);
            }
            // Some authors stay, so that there is something left to show.
            (Step::RemoveKey, _) => self.moderate(&["remove", "key", &hex(10 + author % 2)]),
            (Step::BanKey, _) => self.moderate(&["ban", "key", &hex(12)]),
            (Step::AddMember, _) => {
                self.publish(ADMIN, event(ADMIN, 9000, &[&["p", &user], unique]));
            }
            (Step::RemoveMember, _) => {
                self.publish(ADMIN, event(ADMIN, 9001, &[&["p", &user], unique]));
            }
            _ => self.publish(author, testing::note(author, now(), &text)),
        }
    }

    /// At any running node, which may refuse it.
    fn publish(&mut self, author: u8, event: Event) {
        let places: Vec<usize> = (0..=self.followers.len()).collect();
        let follower = self.followers.get(self.random.pick(&places));
        let node = follower.map_or(&self.archive, |(_, node)| node);
        login(node, author).publish(&event);
        self.published.push((author, event));
    }

    fn moderate(&self, words: &[&str]) {
        self.archive.ok(&[&["moderate"], words].concat());
    }

    /// Writes more than a replay node fetches, and ends with a note that it can judge.
    fn fill(&mut self) {
        let mut client = Client::connect(&self.archive);
        let round = self.published.len();
        for n in 0..150 {
            client.publish_all([&testing::note(20, now(), &format!("{round} {n}"))]);
        }
        thread::sleep(Duration::from_secs(1));
        client.publish_all([&testing::note(20, now() + 2, "fresh")]);
    }

    fn until_synced(&self) {
        for (kind, node) in &self.followers {
            wait_until(&format!("{kind:?} has synced"), || {
                let state = node.state(TOPIC);
                state["phase"] == "synced"
                    && state["state_hash"] == self.archive.state(TOPIC)["state_hash"]
            });
        }
    }

    fn compare(&self, seed: u64) {
        self.until_synced();
        for (kind, node) in &self.followers {
            for user in [ADMIN, MEMBER, STRANGER] {
                let theirs = shown(node, user);
                let leaked: Vec<_> = theirs
                    .difference(&shown(&self.archive, user))
                    .cloned()
                    .collect();
                assert!(
                    leaked.is_empty(),
                    "seed {seed}: {kind:?} shows {user} {leaked:#?}"
                );
                assert!(!theirs.is_empty(), "seed {seed}: {kind:?} shows nothing");
            }
        }
    }

    fn follower(&self, wanted: Follower) -> &Node {
        let found = self.followers.iter().find(|(kind, _)| *kind == wanted);
        &found.expect("it is running").1
    }

    fn stop(&mut self, wanted: Follower) -> Folder {
        let at = self.followers.iter().position(|(kind, _)| *kind == wanted);
        self.followers.remove(at.expect("it is running")).1.stop()
    }
}

/// A replay node has the default settings, under which it knows nothing of groups.
fn run(kind: Follower, folder: Folder) -> Node {
    match kind {
        Follower::Replay => Node::start_with(folder, &[SMALL]),
        Follower::Offloading | Follower::Restored => Node::start_with(folder, &[SMALL, GROUPS]),
    }
}

/// The ids of all events. The fillers are asked for apart, so that each answer is one page.
fn shown(node: &Node, user: u8) -> BTreeSet<String> {
    let authors: Vec<String> = AUTHORS
        .into_iter()
        .chain([ADMIN, MEMBER])
        .map(hex)
        .collect();
    let filters = [
        json!({ "authors": authors }),
        json!({ "authors": [hex(20)] }),
    ];
    login(node, user)
        .req("all", &filters)
        .ids
        .into_iter()
        .collect()
}
