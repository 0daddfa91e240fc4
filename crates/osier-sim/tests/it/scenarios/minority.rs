//! Liars in a minority, of every kind, under the rules that must see through them.

use osier_core::{Role, testing::Chain};
use osier_sim::{Action, Knobs, Lie, MS, NodeSpec, SEC, TraceMode, World};
use osier_status::{Convergence, TopicPhase};
use osier_sync::Rule;
use strum::IntoEnumIterator;

use super::support::{entries, no_violation, phase, reaches, start_all, synced, world, write};

/// Entries that each archive has written.
const EACH: u64 = 6;

/// Three to five archives with the same history, fewer than half of them liars, and a joiner who
/// trusts them all. In every other world the liars are ranked best.
struct Minority {
    world: World,
    liars: Vec<(usize, Lie)>,
    joiner: usize,
    all: u64,
}

fn minority(seed: u64, rule: Rule) -> Minority {
    let archives = 3 + usize::try_from(seed % 3).expect("small");
    let few = 1 + usize::try_from(seed / 3).expect("small") % ((archives - 1) / 2);
    let lie = |at: usize| {
        let first = usize::try_from(seed).expect("small");
        Lie::iter().cycle().nth(first + 11 * at).expect("a cycle")
    };
    let liars: Vec<_> = (1..=few).map(|at| (at, lie(at - 1))).collect();
    let best = seed.is_multiple_of(2);
    let mut joiner = NodeSpec::peer();
    joiner.rule = rule;
    let mut world = World::new(seed, Knobs::calm(), TraceMode::Off);
    for node in 0..archives {
        let lies = (1..=few).contains(&node);
        let rank = if lies == best { 10 } else { 20 } + u16::try_from(node).expect("small");
        joiner = joiner.trusting(node, rank, Role::Archive);
        let mut spec = NodeSpec::archive();
        for other in (0..archives).filter(|other| *other != node) {
            spec = spec.trusting(other, 10, Role::Archive);
        }
        spec.lie = lies.then(|| lie(node - 1));
        world.add_node(spec);
    }
    let joiner = world.add_node(joiner);
    world.add_topic(&[0]);
    for node in 0..archives {
        world.start(node);
    }
    world.run_for(3 * SEC);
    for node in 0..archives {
        world.publish(node, 0, EACH);
    }
    let all = EACH * archives as u64;
    let full = world.run_while(60 * SEC, |world| {
        (0..archives).any(|node| entries(world, node) < all)
    });
    assert!(full, "seed {seed}");
    world.drop_gossip(joiner, seed % 4 < 2);
    world.start(joiner);
    world.run_for(50 * SEC);
    no_violation(&world);
    Minority {
        world,
        liars,
        joiner,
        all,
    }
}

impl Minority {
    /// Liars by omission.
    fn omitting(&self) -> Vec<usize> {
        let omitting = self.liars.iter().filter(|(_, lie)| lie.omits());
        omitting.map(|(node, _)| *node).collect()
    }

    fn is_complete_in_the_end(&self, seed: u64) {
        let Self { world, joiner, .. } = self;
        let state = world.state(*joiner, 0);
        assert_eq!(
            phase(world, *joiner),
            Some(TopicPhase::Synced),
            "seed {seed} {:?}: {state:?}",
            self.liars
        );
        assert!(
            entries(world, *joiner) >= self.all,
            "seed {seed} {:?}",
            self.liars
        );
    }

    /// The report separates them from the other providers.
    fn names_those_who_omit(&self, seed: u64) {
        let camps = self.world.state(self.joiner, 0).expect("it runs").camps;
        for node in self.omitting() {
            let liar = self.world.node_id(node);
            let honest = self.world.node_id(0);
            let named = camps
                .iter()
                .any(|(_, members)| members.contains(&liar) && !members.contains(&honest));
            assert!(named, "seed {seed} {:?}: {camps:?}", self.liars);
        }
    }
}

/// POL-209: no lying minority causes a false completion.
#[test]
#[ignore = "takes long"]
fn strict_majority_is_never_wrong() {
    for seed in 0..58 {
        let run = minority(seed, Rule::StrictMajority);
        for (_, said) in synced(&run.world, run.joiner) {
            assert!(
                said.entries >= run.all,
                "seed {seed} {:?}: {said:?}",
                run.liars
            );
        }
        run.is_complete_in_the_end(seed);
        run.names_those_who_omit(seed);
    }
}

/// POL-209: lies about the transfer never complete a topic. A lie of omission holds only until the
/// next provider is asked.
#[test]
#[ignore = "takes long"]
fn storage_first_is_wrong_only_until_the_next_is_asked() {
    for seed in 0..58 {
        let run = minority(seed, Rule::StorageFirst);
        let omitting = run.omitting();
        for (_, said) in synced(&run.world, run.joiner) {
            let by_omission = omitting
                .iter()
                .any(|node| run.world.node_id(*node) == said.provider);
            let is_open = said.still_pending > 0 || said.convergence == Convergence::Diverged;
            let whole = said.entries >= run.all || by_omission && is_open;
            assert!(whole, "seed {seed} {:?}: {said:?}", run.liars);
        }
        run.is_complete_in_the_end(seed);
        run.names_those_who_omit(seed);
    }
}

/// A liar that hides another author from each client: both are told who differs, and both end with
/// everything.
#[test]
fn equivocating_between_clients() {
    let joiner = || {
        NodeSpec::peer()
            .trusting(1, 1, Role::Archive)
            .trusting(0, 2, Role::Archive)
    };
    let liar = NodeSpec::archive()
        .trusting(0, 10, Role::Archive)
        .lying(Lie::Equivocates);
    let mut world = world(vec![NodeSpec::archive(), liar, joiner(), joiner()]);
    world.start(0);
    world.start(1);
    world.run_for(3 * SEC);
    world.publish(0, 0, 10);
    world.publish(1, 0, 10);
    reaches(&mut world, 1, 20, 20 * SEC);
    reaches(&mut world, 0, 20, 20 * SEC);
    let liar = world.node_id(1);
    for node in [2, 3] {
        world.start(node);
        reaches(&mut world, node, 20, 20 * SEC);
        world.run_for(5 * SEC);
        no_violation(&world);
        let state = world.state(node, 0).expect("it runs");
        assert!(
            state.camps.iter().any(|(_, members)| *members == [liar]),
            "{:?}",
            state.camps
        );
    }
}

/// POL-211: one author's fork must not divide honest providers for good.
#[test]
fn a_replay_node_that_has_pruned_a_fork_votes_with_the_archive() {
    let (archive, replay, author, joiner) = (0, 1, 2, 3);
    for spec in [NodeSpec::peer(), NodeSpec::replay(5)] {
        let voter = NodeSpec {
            rule: Rule::StrictMajority,
            ..spec.trusting(replay, 200, Role::Replay)
        };
        let mut world = world(vec![
            NodeSpec::archive(),
            NodeSpec::replay(5),
            NodeSpec::peer(),
            voter,
        ]);
        let write = |world: &mut World, node, messages| {
            for _ in 0..messages {
                world.publish(node, 0, 1);
                world.run_for(SEC);
            }
        };
        for node in [archive, author] {
            world.start(node);
        }
        world.run_for(5 * SEC);
        world.act(&Action::BackUp { node: author });
        world.start(replay);
        write(&mut world, author, 3);
        write(&mut world, archive, 20);
        world.stop(author);
        world.roll_back(author);
        world.start(author);
        write(&mut world, author, 1);
        write(&mut world, archive, 20);
        let state = |node| world.state(node, 0).unwrap().state_hash;
        assert_ne!(state(archive), state(replay));

        world.start(joiner);
        world.run_for(60 * SEC);
        no_violation(&world);
        assert_eq!(phase(&world, joiner), Some(TopicPhase::Synced));
    }
}

/// VAL-9: a wrong clock has dated the old value after the new one, so a replay node keeps only the old one.
#[test]
fn a_voter_that_has_pruned_brings_back_no_overwritten_value() {
    const HOUR_MS: i64 = 3_600_000;
    let (archive, peer, replay, reader) = (0, 1, 2, 3);
    let trusting = NodeSpec::replay(5)
        .trusting(peer, 200, Role::Peer)
        .trusting(replay, 200, Role::Replay);
    let voting = NodeSpec {
        rule: Rule::StrictMajority,
        ..trusting
    };
    let mut world = world(vec![
        NodeSpec::archive(),
        NodeSpec::peer(),
        NodeSpec::replay(5),
        voting,
    ]);
    for node in [archive, peer, replay] {
        world.start(node);
    }
    for (by_ms, text) in [(HOUR_MS, "Monday"), (-HOUR_MS, "Friday")] {
        world.act(&Action::WallJump {
            node: archive,
            by_ms,
        });
        world.run_for(5 * SEC);
        world.set_value((archive, 0), None, "day", Some(text));
    }
    world.run_for(700 * SEC);
    world.set_value((archive, 0), None, "place", Some("here"));
    for _ in 0..30 {
        world.publish(archive, 0, 1);
        world.run_for(SEC);
    }

    world.start(reader);
    world.run_for(10 * SEC);
    let view = world.open_values(reader, 0, 1);
    world.run_for(3 * SEC);
    let shown = world.screen(view);
    assert_eq!(
        (shown.unproven, shown.values.list[0].key.as_str()),
        (None, "place")
    );
}

/// `POL-206`, `CMP-210`.
#[test]
fn no_majority_outvotes_what_an_archive_knows_that_it_has_lost() {
    let owner = NodeSpec {
        rule: Rule::StrictMajority,
        ..NodeSpec::archive()
    };
    let owner = owner
        .trusting(1, 10, Role::Archive)
        .trusting(2, 10, Role::Archive);
    let mut world = world(vec![
        owner,
        NodeSpec::archive(),
        NodeSpec::archive(),
        NodeSpec::light(2),
    ]);
    (0..4).for_each(|node| world.start(node));
    write(&mut world, 0, 1);
    world.act(&Action::BackUp { node: 0 });
    world.partition(&[0, 3], &[1, 2]);
    write(&mut world, 0, 20);
    world.run_for(60 * SEC);
    world.stop(0);
    world.restore(0);
    world.start(0);
    world.run_for(10 * SEC);
    world.reconnect(&[0, 3], &[1, 2]);
    world.run_for(120 * SEC);
    assert_eq!(phase(&world, 0), Some(TopicPhase::Failed));
    let detail = world.detail(0, 0).unwrap();
    assert!(
        detail.is_recovering && detail.next_step.is_some(),
        "{detail:?}"
    );
}

/// Archives that trust each other, and ask for a majority.
fn voting_archives(count: usize) -> World {
    let archive = |node| {
        let voting = NodeSpec {
            rule: Rule::StrictMajority,
            ..NodeSpec::archive()
        };
        let others = (0..count).filter(|other| *other != node);
        others.fold(voting, |spec, other| {
            spec.trusting(other, 10, Role::Archive)
        })
    };
    world((0..count).map(archive).collect())
}

/// `POL-206`, `STO-215`. The topic is synced, so no status would name a step that ends the recovery.
#[test]
fn a_recovery_ends_when_a_majority_outvotes_an_absent_archive() {
    let (restored, absent) = (2, 3);
    let mut world = voting_archives(4);
    start_all(&mut world);
    write(&mut world, 0, 1);
    world.run_for(30 * SEC);
    world.act(&Action::BackUp { node: restored });
    world.stop(restored);
    world.partition(&[absent], &[0, 1]);
    world.publish(absent, 0, 500);
    world.run_for(60 * SEC);

    // It hears of those entries, and gets few of them.
    world.partition(&[restored], &[0, 1]);
    world.limit_downlink(restored, 4);
    world.restore(restored);
    world.start(restored);
    world.run_for(8 * SEC);
    world.crash(absent);
    world.reconnect(&[restored], &[0, 1]);
    world.run_for(180 * SEC);
    no_violation(&world);
    assert!(entries(&world, restored) < 501);
    assert_eq!(phase(&world, restored), Some(TopicPhase::Synced));
    assert!(!world.detail(restored, 0).unwrap().is_recovering);
}

/// `POL-206`. The restored archive is ahead for a moment whenever it takes an entry.
fn a_disk_that_was_lost_unseen_is_not_outvoted(archives: usize) {
    let restored = 0;
    let mut world = voting_archives(archives);
    start_all(&mut world);
    write(&mut world, restored, 1);
    world.run_for(30 * SEC);
    world.act(&Action::BackUp { node: restored });
    (1..archives).for_each(|other| world.stop(other));
    write(&mut world, restored, 3);
    world.stop(restored);
    world.restore(restored);
    start_all(&mut world);

    let mut author = Chain::in_topic(9_000, world.topic(0));
    for _ in 0..200 {
        world.run_for(250 * MS);
        world.deliver(restored, [author.next(b"text")]);
    }
    world.run_for(30 * SEC);
    no_violation(&world);
    for node in 0..archives {
        assert_eq!(phase(&world, node), Some(TopicPhase::Failed), "n{node}");
    }
}

#[test]
fn an_archive_does_not_help_to_outvote_its_own_lost_disk() {
    a_disk_that_was_lost_unseen_is_not_outvoted(2);
}

#[test]
fn no_majority_answers_for_a_disk_that_nobody_saw_go() {
    a_disk_that_was_lost_unseen_is_not_outvoted(3);
}
