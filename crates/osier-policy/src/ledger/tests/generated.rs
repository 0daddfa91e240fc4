//! Generated histories, checked against the sets of entries that the nodes really hold (`CMP-208`).

use proptest::prelude::*;

use super::{
    model::{Disk, Entries, Node, Signing},
    *,
};

const ARCHIVES: usize = 3;
const NODES: usize = 5;

#[derive(Debug, Clone, Copy)]
enum Step {
    Write,
    WriteInRuns(u32),
    Restart,
    Sleep,
    /// Gets this archive's checkpoint, but none of its entries.
    Meet(usize),
    Drain(usize),
    Ask(usize),
    /// Somebody passes on any checkpoint that was ever signed.
    Hear(usize),
    BackUp,
    RollBack,
    Wipe,
    /// Finds its store damaged.
    LoseEntry,
    Declare,
}

fn harmless_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => Just(Step::Write),
        2 => (1..14_u32).prop_map(Step::WriteInRuns),
        1 => Just(Step::Restart),
        1 => Just(Step::Sleep),
        3 => (0..ARCHIVES).prop_map(Step::Meet),
        6 => (0..ARCHIVES).prop_map(Step::Drain),
        2 => (0..ARCHIVES).prop_map(Step::Ask),
        3 => (0..1_000_usize).prop_map(Step::Hear),
    ]
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        40 => harmless_step(),
        4 => Just(Step::BackUp),
        6 => Just(Step::RollBack),
        1 => Just(Step::Wipe),
        1 => Just(Step::LoseEntry),
        1 => Just(Step::Declare),
    ]
}

fn history(step: impl Strategy<Value = Step>) -> impl Strategy<Value = Vec<(usize, Step)>> {
    prop::collection::vec((0..NODES, step), 0..80)
}

struct World {
    nodes: Vec<Node>,
    signed: Vec<Signing>,
    declared_lost: Entries,
}

impl World {
    /// Checks the property after every step.
    fn after(history: &[(usize, Step)]) -> Self {
        let mut world = Self {
            nodes: (1..).take(NODES).map(Node::new).collect(),
            signed: Vec::new(),
            declared_lost: Entries::new(),
        };
        for (index, step) in history {
            world.take(*index, *step);
            world.check(&world.nodes[*index]);
        }
        world
    }

    fn take(&mut self, index: usize, step: Step) {
        let node = &mut self.nodes[index];
        match step {
            Step::Write => node.write(),
            Step::WriteInRuns(runs) => node.write_in_runs(runs),
            Step::Restart => node.restart(),
            Step::Sleep => {
                let run = node.tick();
                node.ledger.begin_run(run);
            }
            Step::Meet(archive) | Step::Drain(archive) | Step::Ask(archive) => {
                self.contact(index, archive, step);
            }
            Step::Hear(choice) if !self.signed.is_empty() => {
                node.hear(&self.signed[choice % self.signed.len()]);
            }
            Step::BackUp => node.back_up(),
            Step::RollBack => node.roll_back(),
            Step::Wipe => {
                node.disk = Disk::default();
                node.start();
            }
            Step::LoseEntry if !node.disk.entries.is_empty() => {
                node.write();
                node.disk.entries.pop_first();
                // A damaged disk may have lost what it was told, too.
                node.disk.announced.clear();
                node.restart();
                let runs = [node.tick(), node.tick()];
                let store = node.new_store();
                node.ledger.lose_entries(runs[0], runs[1]);
                node.ledger.renew(store);
            }
            Step::Declare if index < ARCHIVES => {
                node.ledger.declare_lost(at(0));
                let announced = self.signed.iter().flat_map(|signing| &signing.entries);
                let lacking = announced.filter(|entry| !node.disk.entries.contains(entry));
                self.declared_lost.extend(lacking);
            }
            Step::Hear(_) | Step::LoseEntry | Step::Declare => {}
        }
    }

    fn contact(&mut self, index: usize, archive: usize, step: Step) {
        let Ok([node, archive]) = self.nodes.get_disjoint_mut([index, archive]) else {
            return;
        };
        let signing = match step {
            Step::Ask(_) => node.ask(archive, index < ARCHIVES),
            _ => archive.sign(),
        };
        node.hear(&signing);
        if matches!(step, Step::Drain(_)) {
            node.drain(&signing);
        }
        self.signed.push(signing);
    }

    /// Whatever the ledger takes for held is held. If it owes nothing, nothing is missing.
    fn check(&self, node: &Node) {
        for signing in &self.signed {
            let is_held = signing.entries.is_subset(&node.disk.entries);
            assert!(is_held || !node.ledger.holds(&signing.heard));
        }
        if !is_any_ahead(node) {
            let mut missing = node.disk.announced.difference(&node.disk.entries);
            assert!(missing.all(|entry| self.declared_lost.contains(entry)));
        }
    }

    /// The first archive drains the others, and fetches their rows.
    fn gather(&mut self) {
        for archive in 1..ARCHIVES {
            self.take(0, Step::Drain(archive));
            self.take(0, Step::Ask(archive));
        }
    }

    /// A newcomer hears every checkpoint, drains the first archive at some moment, and then asks it.
    fn newcomer(&mut self, order: &[u32]) -> Node {
        let mut events: Vec<_> = self
            .signed
            .iter()
            .map(Some)
            .chain([None])
            .zip(order)
            .collect();
        events.sort_by_key(|(_, rank)| **rank);
        let mut newcomer = Node::new(ME);
        for (event, _) in events {
            match event {
                Some(signing) => newcomer.hear(signing),
                None => newcomer.drain(&self.nodes[0].sign()),
            }
        }
        newcomer.ask(&mut self.nodes[0], false);
        self.check(&newcomer);
        newcomer
    }
}

fn is_any_ahead(node: &Node) -> bool {
    let accounts = [A, B, C].map(|archive| account(&node.ledger, archive));
    accounts.contains(&Account::Ahead)
}

fn order() -> impl Strategy<Value = Vec<u32>> {
    prop::collection::vec(any::<u32>(), 100)
}

proptest! {
    #[test]
    fn nothing_missing_is_taken_for_held_in_any_order(
        history in history(any_step()),
        first in order(),
        second in order(),
    ) {
        let mut world = World::after(&history);
        world.gather();
        // Sessions show an archive what its members have heard.
        for signing in &world.signed {
            world.nodes[0].hear(signing);
        }
        let first = world.newcomer(&first);
        let second = world.newcomer(&second);
        prop_assert_eq!(is_any_ahead(&first), is_any_ahead(&second));
    }

    /// `CMP-222`.
    #[test]
    fn without_a_loss_one_archive_settles_every_checkpoint(
        history in history(harmless_step()),
        order in order(),
    ) {
        let mut world = World::after(&history);
        world.gather();
        prop_assert!(!is_any_ahead(&world.newcomer(&order)));
        for member in ARCHIVES..NODES {
            world.take(member, Step::Drain(0));
            world.take(member, Step::Ask(0));
            prop_assert!(!is_any_ahead(&world.nodes[member]));
        }
    }

    #[test]
    fn one_declaration_settles_every_checkpoint_that_the_archive_has_heard(
        history in history(any_step()),
        order in order(),
    ) {
        let mut world = World::after(&history);
        world.gather();
        for signing in &world.signed {
            world.nodes[0].hear(signing);
        }
        world.take(0, Step::Declare);
        // A checkpoint that the archive has replaced by a later one is shown to it again.
        for signing in &world.signed {
            world.nodes[0].hear(signing);
        }
        prop_assert!(!is_any_ahead(&world.nodes[0]));
        prop_assert!(!is_any_ahead(&world.newcomer(&order)));
    }
}
