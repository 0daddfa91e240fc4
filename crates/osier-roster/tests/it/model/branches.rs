//! Competing terms (`ROS-15` to `ROS-18`): every tree of a few records, delivered in every order.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{LinkKey, RecordHash, Timestamp};
use osier_roster::{Body, Change, Halt, Log, Record, Term};
use proptest::{collection::vec, prelude::*};

use crate::club::*;

/// What may follow any record, as often as it is valid there.
#[derive(Debug, Clone, Copy)]
enum Step {
    /// With the owner's clock, which may have gone back.
    Move {
        to: u64,
        clock: u64,
    },
    Transfer {
        to: u64,
        clock: u64,
    },
    Remove(u64),
    /// Through an invite that is older than the tree.
    StrangerJoins,
    /// One that is made for the purpose.
    EveReturns,
    /// By a device link that Eve's first device opens.
    EveAddsPhone,
    /// Eve's phone removes her first device.
    PhoneKeepsItself,
}

const STEPS: [Step; 13] = [
    Step::Move {
        to: SERVER,
        clock: 10,
    },
    Step::Move {
        to: OTHER_SERVER,
        clock: 10,
    },
    Step::Move {
        to: OTHER_SERVER,
        clock: 20,
    },
    Step::Transfer {
        to: ADMIN,
        clock: 10,
    },
    Step::Transfer {
        to: ADMIN,
        clock: 30,
    },
    Step::Transfer {
        to: OWNER,
        clock: 10,
    },
    Step::Transfer { to: EVE, clock: 10 },
    Step::Remove(EVE),
    Step::Remove(STRANGER),
    Step::StrangerJoins,
    Step::EveReturns,
    Step::EveAddsPhone,
    Step::PhoneKeepsItself,
];

fn root() -> Club {
    let mut club = Club::founded();
    club.does(OWNER, invite(INVITE, 4));
    club.join(ADMIN, INVITE).expect("it is open");
    club.join(EVE, INVITE).expect("it is open");
    club.does(OWNER, Change::AddAdmin(member(ADMIN)));
    let topic = new_topic(
        "general",
        osier_roster::Readers::All,
        osier_roster::Writers::Readers,
    );
    club.does(ADMIN, Change::CreateTopic(topic));
    club
}

fn owner(club: &Club) -> u64 {
    let mut people = [OWNER, ADMIN, EVE].into_iter();
    let found = people.find(|person| member(*person) == club.roster().owner());
    found.expect("only these become owners")
}

fn owner_key(log: &Log) -> LinkKey {
    log.roster().members()[&log.roster().owner()].recovery
}

/// The branch with one more step. `salt` tells two records with the same content apart.
fn grown(branch: &Club, step: Step, salt: usize) -> Option<Club> {
    let mut club = branch.clone();
    club.now = Timestamp::from_millis(salt as u64);
    let owner = owner(&club);
    let is_device = |person| club.reads(person, "general");
    let owners_device = if is_device(owner) || !is_device(PHONE) {
        owner
    } else {
        PHONE
    };
    let outcome = match step {
        Step::Move { to, clock } => {
            club.begin(&club.term(owner, clock, |draft| draft.sequencer = server(to)))
        }
        Step::Transfer { to, .. } if to == owner => return None,
        Step::Transfer { to, clock } => club.begin(&club.transfer((owner, to), clock)),
        Step::Remove(device) => club.ask(owners_device, remove(device, true)),
        Step::StrangerJoins => club.join(STRANGER, INVITE),
        Step::EveReturns => {
            let key = 1_000 + club.log.records().len() as u64;
            club.ask(owners_device, invite(key, 1)).ok()?;
            club.join(EVE, key)
        }
        Step::EveAddsPhone => {
            let key = 1_000 + club.log.records().len() as u64;
            club.ask(EVE, Change::OpenDeviceLink(link(key))).ok()?;
            club.add_device(PHONE, key)
        }
        Step::PhoneKeepsItself => club.ask(PHONE, keep(&[PHONE])),
    };
    outcome.ok().map(|()| club)
}

/// A node, and all that it has ever shown.
#[derive(Clone)]
struct Witness {
    club: Club,
    visited: Vec<Log>,
    shown: BTreeSet<RecordHash>,
    /// Each removal that it has shown and not seen undone, with the device that it removes.
    removals: BTreeMap<RecordHash, u64>,
}

impl Witness {
    fn new(root: &Club) -> Self {
        Self {
            club: root.clone(),
            visited: Vec::new(),
            shown: BTreeSet::new(),
            removals: BTreeMap::new(),
        }
    }

    fn receives(&mut self, branch: &Club) {
        let before = self.club.log.clone();
        _ = self.club.log.offer(branch.log.records());
        let log = &self.club.log;
        for record in log.records() {
            self.shown.insert(record.hash());
            self.removals
                .extend(removed_by(record).map(|device| (record.hash(), device)));
        }

        let named: BTreeSet<_> = log.lost_records().into_iter().map(Record::hash).collect();
        let mut lost = self.shown.clone();
        lost.retain(|hash| !log.contains(*hash));
        assert_eq!(
            named, lost,
            "a node names exactly the records that it has lost"
        );

        if !log.contains(before.roster().head()) {
            let new = log
                .records()
                .iter()
                .filter(|record| !before.contains(record.hash()));
            let mut signers = new.filter_map(Record::term).map(Term::signer);
            let is_by_owner = signers.any(|key| key == owner_key(&before));
            assert!(
                is_by_owner,
                "only the owner that a node knows can make it drop records"
            );
        }

        // What a node has seen on the way makes it no more trusting than one that has come straight here.
        for earlier in &self.visited {
            let mut direct = earlier.clone();
            _ = direct.offer(log.records());
            let is_here = direct.roster().head() == log.roster().head();
            if is_here && direct.halt() == Some(Halt::LostRemoval) {
                assert!(log.halt().is_some(), "a node has forgotten a lost removal");
            }
        }
        self.visited.push(log.clone());

        let mut standing = self.removals.clone();
        standing.retain(|removal, device| !self.was_admitted_again(*device, *removal));
        self.removals = standing;
        for device in self.removals.values() {
            assert!(
                !self.club.reads(*device, "general"),
                "a node serves device {device}, whose removal it has shown"
            );
            let is_phone_served = *device == EVE && self.club.reads(PHONE, "general");
            assert!(
                !is_phone_served,
                "a node serves a new device of a removed member"
            );
        }
    }

    /// Whether it is a member, although this chain has that removal or has repeated it. A removal from before the
    /// branches parted does not count.
    fn was_admitted_again(&self, device: u64, removal: RecordHash) -> bool {
        let log = &self.club.log;
        let mut parents = BTreeMap::new();
        parents.extend(
            log.lost_records()
                .into_iter()
                .map(|record| (record.hash(), record.prev())),
        );
        let mut shared = removal;
        while let Some(Some(parent)) = parents.get(&shared) {
            shared = *parent;
        }
        let since = log
            .records()
            .iter()
            .skip_while(|record| record.hash() != shared);
        let mut since = since.skip(usize::from(shared != removal));
        log.roster().member(member(device)).is_some()
            && since.any(|record| removed_by(record) == Some(device))
    }
}

fn removed_by(record: &Record) -> Option<u64> {
    let Body::Change { request, .. } = record.body() else {
        return None;
    };
    let mut devices = [EVE, STRANGER].into_iter();
    devices.find(|device| *request.change() == remove(*device, true))
}

/// The transfers of a tree, each as the owner keys up to it and its term.
fn transfers(tree: &[Club]) -> BTreeSet<(Vec<LinkKey>, Vec<u8>)> {
    let mut all = BTreeSet::new();
    for branch in tree {
        let mut keys = Vec::new();
        let terms = branch.log.records().iter().filter_map(Record::term);
        for term in terms.filter(|term| term.is_transfer()) {
            keys.push(term.draft().owner_key);
            all.insert((keys.clone(), term.to_bytes()));
        }
    }
    all
}

/// Checks the nodes that have received all branches of a tree, each in another order.
fn check_outcomes(tree: &[Club], nodes: Vec<Witness>) {
    let transfers = transfers(tree);
    let generations: BTreeSet<usize> = transfers.iter().map(|(keys, _)| keys.len()).collect();
    if generations.len() == transfers.len() {
        let outcome = |node: &Witness| match node.club.log.halt() {
            Some(Halt::Forked) => None,
            Some(Halt::LostRemoval | Halt::Superseded) | None => Some(node.club.roster().head()),
        };
        let outcomes: BTreeSet<_> = nodes.iter().map(outcome).collect();
        assert_eq!(
            outcomes.len(),
            1,
            "nodes agree, unless an owner has signed two transfers"
        );
    }

    let lines: BTreeSet<&Vec<LinkKey>> = transfers.iter().map(|(keys, _)| keys).collect();
    if generations.len() == lines.len() {
        let clock = 1_000;
        let repair = grown(&nodes[0].club, Step::Move { to: SERVER, clock }, 0);
        let repair = repair.expect("the owner can always sign a term");
        for mut node in nodes {
            node.receives(&repair);
            assert_eq!(
                (node.club.roster().head(), node.club.log.fork()),
                (repair.roster().head(), None),
                "a new term ends any split, unless an owner has named two heirs"
            );
        }
    }
}

fn deliver_in_all_orders(node: Witness, rest: &[&Club], outcomes: &mut Vec<Witness>) {
    if rest.is_empty() {
        return outcomes.push(node);
    }
    for at in 0..rest.len() {
        let mut node = node.clone();
        let mut rest = rest.to_vec();
        node.receives(rest.remove(at));
        deliver_in_all_orders(node, &rest, outcomes);
    }
}

/// Adds steps in the order of their parents, so that no tree is built twice. Returns the number of trees.
fn search(tree: &mut Vec<Club>, first: (usize, usize), steps_left: usize) -> usize {
    if steps_left == 0 {
        let mut outcomes = Vec::new();
        let branches: Vec<&Club> = tree[1..].iter().collect();
        deliver_in_all_orders(Witness::new(&tree[0]), &branches, &mut outcomes);
        check_outcomes(tree, outcomes);
        return 1;
    }
    let mut count = 0;
    for parent in first.0..tree.len() {
        let skipped = if parent == first.0 { first.1 } else { 0 };
        for (at, step) in STEPS.iter().enumerate().skip(skipped) {
            if let Some(branch) = grown(&tree[parent], *step, tree.len()) {
                tree.push(branch);
                count += search(tree, (parent, at), steps_left - 1);
                tree.pop();
            }
        }
    }
    count
}

#[test]
fn every_small_tree_keeps_the_promises_in_every_order() {
    let count = search(&mut vec![root()], (0, 0), super::depth(3));
    println!("{count} trees");
    assert!(count > 1_000);
}

proptest! {
    #[test]
    fn large_trees_keep_the_promises(
        steps in vec((any::<prop::sample::Index>(), 0..STEPS.len()), 4..16),
        shuffles in vec(vec(any::<prop::sample::Index>(), 16), 3),
    ) {
        let mut tree = vec![root()];
        for (parent, step) in steps {
            // Every second step continues the newest branch, so that branches get long.
            let parent = parent.index(2 * tree.len()).min(tree.len() - 1);
            tree.extend(grown(&tree[parent], STEPS[step], tree.len()));
        }
        let mut nodes = Vec::new();
        for shuffle in shuffles {
            let mut node = Witness::new(&tree[0]);
            let mut rest: Vec<&Club> = tree.iter().collect();
            for pick in shuffle.iter().take(tree.len()) {
                node.receives(rest.remove(pick.index(rest.len())));
            }
            nodes.push(node);
        }
        check_outcomes(&tree, nodes);
    }
}
