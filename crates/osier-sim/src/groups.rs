//! Three relays host one group, through partitions, crashes and changes of the deciding node.
//!
//! Engines, stores, event indexes and the rules of groups are the real ones. A request reaches the
//! deciding node directly, unless that is down or cut off. `oracle` has the property.

mod oracle;

use osier_core::{Kind, Role};
use osier_nostr::{
    Commit, Event, EventDraft, Seconds, bodies,
    groups::{self, Facts, Groups, Policy},
    testing,
};
use osier_nostr_db::EventIndex;

use self::oracle::{Meaning, Oracle};
use crate::{
    check::liveness::Core,
    clock::{MS, SEC, Time},
    event::NodeIndex,
    knobs::Knobs,
    node::NodeSpec,
    relay::Indexing,
    rng::{Rng, RngStream},
    run::{self, Outcome, converge},
    trace::TraceMode,
    world::World,
};

/// The test key of the relay.
pub(crate) const RELAY: u8 = 9;

const NODES: [NodeIndex; 3] = [0, 1, 2];
const USERS: [u8; 4] = [1, 2, 3, 4];
const STEPS: usize = 80;

const CHECK_INTERVAL: Time = 4 * MS;

/// After this long, a write that is not stored has been refused.
const WRITE_TIMEOUT: Time = 30 * SEC;

/// A planted fault, to show that the property can fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flaw {
    /// Every node decides, and the later of two records wins.
    LastWriterWins,
    /// A message is shown although it has overtaken other entries.
    NothingIsHeldBack,
}

pub fn run(seed: u64, flaw: Option<Flaw>, mode: TraceMode) -> Outcome {
    let mut rng = Rng::new(seed, RngStream::NostrWorkload);
    let mut knobs = Knobs::calm();
    knobs.gossip_loss_pct = *rng.pick(&[0, 5, 30]);
    knobs.gossip_jitter_ms = *rng.pick(&[0, 200]);
    run::run(World::new(seed, knobs, mode), |world| {
        let mut relay = Relay {
            rng,
            flaw,
            oracle: Oracle::default(),
            isolated: None,
            writing: [None, None, None],
            checked: [None; 3],
            events: 0,
        };
        relay.play(world);
    })
}

struct Relay {
    rng: Rng,
    flaw: Option<Flaw>,
    oracle: Oracle,
    /// The node that is cut off from the other two.
    isolated: Option<NodeIndex>,
    /// The request that each node is storing, and since when. It decides one at a time.
    writing: [Option<(Event, Time)>; 3],
    /// The commit at which each node was last checked.
    checked: [Option<Commit>; 3],
    events: u64,
}

impl Relay {
    fn play(&mut self, world: &mut World) {
        world.indexing = Indexing::Groups;
        world.checks.network_fault(0);
        for node in NODES {
            let mut spec = NodeSpec::archive();
            spec.wall_off_ms = *self.rng.pick(&[0, 0, 20_000, -20_000]);
            for other in NODES.into_iter().filter(|other| *other != node) {
                spec = spec.trusting(other, 100, Role::Archive);
            }
            world.add_node(spec);
        }
        world.add_topic(&NODES);
        for node in NODES {
            self.start(world, node);
        }
        self.wait(world, 7 * SEC);
        for _ in 0..STEPS {
            self.step(world);
            let pause = *self.rng.pick(&[2 * MS, 50 * MS, 300 * MS, SEC, 3 * SEC]);
            self.wait(world, pause);
        }
        self.heal(world);
    }

    fn step(&mut self, world: &mut World) {
        let node = *self.rng.pick(&NODES);
        let user = *self.rng.pick(&USERS);
        let meaning = match self.rng.below(100) {
            0..8 => return self.change_links(world, node),
            8..12 if world.is_up(node) => return world.crash(node),
            8..24 if !world.is_up(node) => return self.start(world, node),
            _ if !world.is_up(node) => return,
            12..22 => return take_over(world, node),
            22..28 => Meaning::Create {
                is_private: self.rng.chance(80),
            },
            28..42 => Meaning::Add {
                user,
                is_admin: self.rng.chance(50),
            },
            42..54 => Meaning::Remove { user },
            54..62 => Meaning::Edit {
                is_private: self.rng.chance(65),
            },
            62..67 => return self.replay(world, node),
            _ => Meaning::Message,
        };
        // Somebody with the right is found sooner than by chance.
        let first = self.rng.index(USERS.len());
        for author in USERS.into_iter().cycle().skip(first).take(USERS.len()) {
            let event = self.event(world, node, author, meaning);
            if self.publish(world, node, &event, meaning) {
                return;
            }
        }
    }

    fn change_links(&mut self, world: &mut World, node: NodeIndex) {
        let others = |node| {
            NODES
                .into_iter()
                .filter(|other| *other != node)
                .collect::<Vec<_>>()
        };
        if let Some(isolated) = self.isolated.take() {
            world.reconnect(&[isolated], &others(isolated));
        } else {
            world.partition(&[node], &others(node));
            self.isolated = Some(node);
        }
    }

    fn start(&mut self, world: &mut World, node: NodeIndex) {
        let identified = index(world, node).identify(world.node_id(node));
        identified.expect("memory can be read");
        self.writing[node] = None;
        self.checked[node] = None;
        world.start(node);
    }

    /// Anybody who has seen a request can send it again.
    fn replay(&mut self, world: &mut World, node: NodeIndex) {
        if let Some((event, meaning)) = self.oracle.some_request(&mut self.rng) {
            self.publish(world, node, &event, meaning);
        }
    }

    fn event(&mut self, world: &World, node: NodeIndex, author: u8, meaning: Meaning) -> Event {
        let hex = |user| testing::pubkey(user).to_string();
        let flag = |is_private| vec![if is_private { "private" } else { "public" }.to_owned()];
        let (kind, tag) = match meaning {
            Meaning::Message => (9, vec!["t".to_owned()]),
            Meaning::Create { is_private } => (9007, flag(is_private)),
            Meaning::Edit { is_private } => (9002, flag(is_private)),
            Meaning::Remove { user } => (9001, vec!["p".to_owned(), hex(user)]),
            Meaning::Add { user, is_admin } => {
                let role = if is_admin { "admin" } else { "member" };
                (9000, vec!["p".to_owned(), hex(user), role.to_owned()])
            }
        };
        let tag: Vec<&str> = tag.iter().map(String::as_str).collect();
        self.events += 1;
        let at = now(world, node).get();
        let content = self.events.to_string();
        testing::event(author, at, kind, &[&["h", "g"], &tag], &content)
    }

    /// A client sends an event to a node. Returns whether it is accepted.
    fn publish(
        &mut self,
        world: &mut World,
        to: NodeIndex,
        event: &Event,
        meaning: Meaning,
    ) -> bool {
        let is_request = groups::is_request(event);
        let decides_anywhere = !is_request || self.flaw == Some(Flaw::LastWriterWins);
        let decider = if decides_anywhere {
            None
        } else {
            groups(world, to).decider()
        };
        let node = decider.and_then(|id| world.index_of(id)).unwrap_or(to);
        let is_cut = node != to
            && self
                .isolated
                .is_some_and(|isolated| isolated == node || isolated == to);
        if is_cut || !world.is_up(node) {
            return false;
        }
        let index = index(world, node);
        let groups = groups(world, node);
        if is_request && (self.is_writing(world, node) || groups.has_accepted(event)) {
            return false;
        }
        let identity = match groups.decider() {
            Some(decider) if decides_anywhere => decider,
            _ => world.node_id(node),
        };
        let mut facts = Facts::new(identity, now(world, node), is_complete(world, node));
        index
            .look_up(event, &[], &mut facts)
            .expect("memory can be read");
        let nobody = std::collections::BTreeSet::new();
        let policy = Policy {
            creators: &nobody,
            operators: &nobody,
            late_s: 3_600,
        };
        let Ok(drafts) = groups.decide(event, policy, &facts) else {
            return false;
        };
        let author = event.pubkey();
        let id = event.id();
        world.trace.note(
            world.now,
            node,
            format_args!("** accepts {meaning:?} of {author:?}: {id:?}"),
        );
        self.oracle.accepted(&index, event, meaning);
        store(world, node, &drafts, Some(event));
        if is_request {
            self.writing[node] = Some((event.clone(), world.now()));
        }
        true
    }

    fn is_writing(&self, world: &World, node: NodeIndex) -> bool {
        self.writing[node].as_ref().is_some_and(|(request, since)| {
            !groups(world, node).has_accepted(request) && world.now() - since < WRITE_TIMEOUT
        })
    }

    /// Checks the nodes meanwhile, more often than a message can travel.
    fn wait(&mut self, world: &mut World, span: Time) {
        for _ in 0..span.div_ceil(CHECK_INTERVAL) {
            world.run_for(CHECK_INTERVAL);
            for node in NODES {
                self.check(world, node);
            }
        }
    }

    fn check(&mut self, world: &mut World, node: NodeIndex) {
        if !world.is_up(node) {
            return;
        }
        let index = index(world, node);
        if self.checked[node].replace(index.commit()) == Some(index.commit()) {
            return;
        }
        if self.flaw == Some(Flaw::NothingIsHeldBack) {
            let held_back = index.db().settings().gate.held_back();
            held_back.observe_dangling(world.topic(0), u64::MAX);
        }
        if let Some(what) = self.oracle.leak(&index) {
            world.fail(format!("n{node}: {what}"));
        }
    }

    /// In the end all nodes agree, and a member whom the relay's key adds reads everything.
    fn heal(&mut self, world: &mut World) {
        if let Some(node) = self.isolated {
            self.change_links(world, node);
        }
        for node in NODES {
            if !world.is_up(node) {
                self.start(world, node);
            }
        }
        world.end_faults();
        let cores = [Core {
            nodes: NODES.to_vec(),
            topic: 0,
        }];
        self.wait(world, WRITE_TIMEOUT);
        converge(world, &cores);
        let meaning = Meaning::Add {
            user: USERS[0],
            is_admin: true,
        };
        let event = self.event(world, 0, RELAY, meaning);
        let is_added = self.publish(world, 0, &event, meaning);
        self.wait(world, 5 * SEC);
        converge(world, &cores);
        let readers = NODES.map(|node| self.oracle.readers(&index(world, node)));
        if readers.iter().any(|seen| *seen != readers[0]) {
            world.fail("the nodes disagree on who reads what".to_owned());
        }
        if !readers[0].is_empty()
            && (!is_added || readers[0].iter().any(|users| !users.contains(&USERS[0])))
        {
            world.fail("the relay's key cannot give a member access".to_owned());
        }
    }
}

fn take_over(world: &mut World, node: NodeIndex) {
    if is_complete(world, node) {
        world
            .trace
            .note(world.now, node, format_args!("** takes over"));
        let claim = groups(world, node).take_over(world.node_id(node), now(world, node));
        store(world, node, &[claim], None);
    }
}

fn store(world: &mut World, node: NodeIndex, drafts: &[EventDraft], cause: Option<&Event>) {
    let key = testing::key(RELAY);
    let mut events: Vec<Event> = drafts.iter().map(|draft| draft.sign(&key)).collect();
    events.extend(cause.cloned());
    world.write(node, 0, Kind::NOSTR, bodies(&events));
}

fn index(world: &World, node: NodeIndex) -> EventIndex {
    let index = world.nodes[node].storage.index.clone();
    index.expect("every node is a relay")
}

fn groups(world: &World, node: NodeIndex) -> Groups {
    let groups = index(world, node).db().settings().gate.groups().cloned();
    groups.expect("every node hosts groups")
}

fn now(world: &World, node: NodeIndex) -> Seconds {
    Seconds::ZERO.after(world.wall(node).as_millis() / 1_000)
}

fn is_complete(world: &World, node: NodeIndex) -> bool {
    let synced = world.state(node, 0).and_then(|state| state.synced);
    synced.is_some_and(|synced| synced.coverage.is_complete() && synced.as_of.is_none())
}
