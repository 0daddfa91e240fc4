//! The promises of a light node (`LGT-1`), where random runs are too small or too mild to test them.

use osier_core::{
    Control, Role,
    testing::{Chain, secret, with_bad_signature},
};
use osier_session::{Demand, Lsn, ReadMark};
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_status::TopicPhase;
use osier_sync::TimelineId;

use super::support::{
    entries, joined_through, no_violation, phase, publish_grant, start_all, tuned, world,
};

const ARCHIVE: usize = 0;
const LIGHT: usize = 1;
const OTHER: usize = 2;
const KEPT: u64 = 100;

/// Only the archive runs. Its messages are a second apart.
fn with_history(messages: u64, authors: u64) -> World {
    let mut world = world(vec![
        NodeSpec::archive(),
        NodeSpec::light(KEPT),
        NodeSpec::light(KEPT),
    ]);
    let start = world.wall(ARCHIVE).as_millis() - 1_000 * (messages + 60);
    let mut chains: Vec<Chain> = (0..authors)
        .map(|n| Chain::in_topic(10_000 + n, world.topic(0)))
        .collect();
    let mut entries = Vec::new();
    for (n, author) in (0..messages).zip((0..chains.len()).cycle()) {
        entries.push(chains[author].at(start + 1_000 * n).next(&[b'x'; 100]));
    }
    world.preload(ARCHIVE, entries);
    world.start(ARCHIVE);
    world.run_for(SEC);
    world
}

fn join(world: &mut World, node: usize) -> TimelineId {
    world.start(node);
    let timeline = world.open_timeline(node, 0, None, 50);
    world.run_for(5 * SEC);
    no_violation(world);
    assert_eq!(world.screen(timeline).unproven, None);
    assert_eq!(phase(world, node), Some(TopicPhase::Synced));
    timeline
}

fn traffic(world: &World) -> u64 {
    world.bytes_sent(ARCHIVE, LIGHT) + world.bytes_sent(LIGHT, ARCHIVE)
}

#[test]
fn a_join_costs_the_same_with_any_history_authors_and_grants() {
    let cost = |messages, authors, grants| {
        let mut world = with_history(messages, authors);
        for n in 0..grants {
            let grant = Control::Grant {
                node: secret(10_000 + n).node_id(),
                rank: Control::WRITER_RANK,
                role: Role::Peer,
            };
            world.publish_control(ARCHIVE, 0, &grant);
            world.run_for(20 * MS);
        }
        join(&mut world, LIGHT);
        (traffic(&world), world.stored_count(LIGHT, 0))
    };
    let (small, stored) = cost(300, 60, 0);
    let (large, stored_of_large) = cost(10_000, 5_000, 300);
    assert!(large <= small * 11 / 10, "{large} bytes against {small}");
    assert_eq!((stored, stored_of_large), (50, 50));
}

/// CMP-222, with more authors than a light node's checkpoint has tips.
#[test]
fn a_rolled_back_archive_sees_that_a_light_node_has_returned_everything() {
    for has_gap in [false, true] {
        let mut world = with_history(300, 60);
        let mut chain = Chain::in_topic(9_000, world.topic(0));
        let now = world.wall(ARCHIVE).as_millis();
        let others = (0..10).map(|n| {
            Chain::in_topic(9_001 + n, world.topic(0))
                .at(now)
                .next(b"text")
        });
        world.deliver(ARCHIVE, others.collect::<Vec<_>>());
        let [first, second, third] = [0, 1, 2].map(|n| chain.at(now + n).next(b"text"));
        world.deliver(
            ARCHIVE,
            if has_gap {
                vec![second]
            } else {
                vec![first, second]
            },
        );
        join(&mut world, LIGHT);
        world.act(&Action::BackUp { node: ARCHIVE });
        world.deliver(ARCHIVE, vec![third]);
        world.run_for(10 * SEC);
        let announced = entries(&world, ARCHIVE);
        world.stop(LIGHT);
        world.stop(ARCHIVE);

        world.roll_back(ARCHIVE);
        world.start(ARCHIVE);
        world.publish(ARCHIVE, 0, 1);
        world.run_for(10 * SEC);
        world.start(LIGHT);
        world.run_for(30 * SEC);
        no_violation(&world);
        assert_eq!(entries(&world, ARCHIVE), announced + 1);
        assert_eq!(
            phase(&world, ARCHIVE),
            Some(TopicPhase::Synced),
            "gap: {has_gap}"
        );
    }
}

#[test]
fn a_cache_that_only_a_trusted_peer_feeds_keeps_its_size() {
    let light = NodeSpec::light(10).trusting(OTHER, 200, Role::Peer);
    let mut world = joined_through(
        &[ARCHIVE, OTHER],
        vec![NodeSpec::archive(), light, NodeSpec::peer()],
    );
    start_all(&mut world);
    world.run_for(10 * SEC);
    world.stop(ARCHIVE);
    world.run_for(20 * SEC);
    for _ in 0..60 {
        world.publish(OTHER, 0, 1);
        world.run_for(100 * MS);
    }
    world.run_for(20 * SEC);
    no_violation(&world);
    let cached = entries(&world, LIGHT);
    assert!((10..20).contains(&cached), "{cached}");
}

#[test]
fn idling_and_returning_fetch_nothing() {
    let mut world = with_history(300, 60);
    join(&mut world, LIGHT);
    world.run_for(30 * SEC);
    let joined = traffic(&world);
    world.run_for(3_600 * SEC);
    assert_eq!(traffic(&world), joined);
    let entries = world.entries_sent(ARCHIVE, LIGHT);
    world.stop(LIGHT);
    world.start(LIGHT);
    world.run_for(SEC);
    assert_eq!(phase(&world, LIGHT), Some(TopicPhase::Synced));
    assert_eq!(world.entries_sent(ARCHIVE, LIGHT), entries);
}

#[test]
fn large_messages_are_fetched_only_when_they_are_shown() {
    let mut world = with_history(300, 60);
    world.publish_large(ARCHIVE, 0, 3, 500_000);
    world.start(LIGHT);
    world.run_for(5 * SEC);
    world.publish_large(ARCHIVE, 0, 3, 500_000);
    world.run_for(30 * SEC);
    assert_eq!(phase(&world, LIGHT), Some(TopicPhase::Synced));
    assert!(traffic(&world) < 100_000, "{}", traffic(&world));
    let timeline = world.open_timeline(LIGHT, 0, None, 10);
    world.run_for(10 * SEC);
    let screen = world.screen(timeline);
    assert_eq!((screen.messages.len(), screen.unproven), (10, None));
}

#[test]
fn messages_from_the_future_fill_neither_the_cache_nor_the_screen() {
    const YEAR_MS: u64 = 365 * 24 * 3_600_000;
    let mut world = with_history(300, 60);
    let future = world.wall(ARCHIVE).as_millis() + YEAR_MS;
    let mut chain = Chain::in_topic(9_000, world.topic(0));
    let flood: Vec<_> = (0..5_000)
        .map(|n| chain.at(future + n).next(&[b'x'; 100]))
        .collect();
    world.deliver(ARCHIVE, flood);
    world.run_for(5 * SEC);
    let timeline = join(&mut world, LIGHT);
    assert!(traffic(&world) < 150_000, "{}", traffic(&world));

    world.publish(LIGHT, 0, 1);
    world.run_for(5 * SEC);
    no_violation(&world);
    let screen = world.screen(timeline);
    assert_eq!(screen.unproven, None);
    let now = world.wall(LIGHT);
    let mut present = screen.messages;
    present.retain(|message| message.entry.header().time() <= now);
    assert!(present.len() >= 50, "{}", present.len());
    assert_eq!(present.last().unwrap().author(), world.node_id(LIGHT));
}

#[test]
fn a_reader_of_the_log_gets_the_newest_entries_in_order() {
    let mut world = with_history(300, 60);
    join(&mut world, LIGHT);
    world.raise_demand(LIGHT, Demand::Recent);
    world.run_for(5 * SEC);
    let hashes = |node| {
        world
            .read_log(node, 0, Lsn::START)
            .into_iter()
            .map(|(_, hash)| hash)
    };
    assert!(hashes(LIGHT).eq(hashes(ARCHIVE).skip(200)));
}

#[test]
fn offline_writes_outlast_a_crash_and_leave_once_they_are_archived() {
    let mut world = with_history(300, 60);
    join(&mut world, LIGHT);
    world.stop(ARCHIVE);
    for _ in 0..60 {
        world.publish(LIGHT, 0, 100);
        world.run_for(200 * MS);
    }
    let acknowledged = world.pending(LIGHT, 0).unwrap();
    assert!((4_000..6_000).contains(&acknowledged), "{acknowledged}");
    world.crash(LIGHT);
    world.start(LIGHT);
    world.start(ARCHIVE);
    world.run_for(120 * SEC);
    no_violation(&world);
    assert_eq!(world.stored_count(ARCHIVE, 0) as u64, 300 + acknowledged);
    assert_eq!(world.pending(LIGHT, 0), Some(0));
    assert!(entries(&world, LIGHT) <= 2 * KEPT);
}

#[test]
fn an_own_message_stays_on_the_screen_between_its_receipt_and_its_update() {
    let mut world = with_history(10, 1);
    let timeline = join(&mut world, LIGHT);
    let mut shown = 10;
    for _ in 0..20 {
        world.publish(ARCHIVE, 0, 1);
        world.publish(LIGHT, 0, 1);
        for _ in 0..100 {
            world.run_for(MS);
            let before = std::mem::replace(&mut shown, world.screen(timeline).messages.len());
            assert!(shown >= before);
        }
    }
    assert!(shown >= 48, "{shown}");
}

#[test]
fn text_that_was_retracted_during_an_absence_is_erased() {
    for later_messages in [0, 500] {
        let mut world = with_history(300, 60);
        join(&mut world, LIGHT);
        world.publish(LIGHT, 0, 1);
        world.run_for(SEC);
        world.stop(LIGHT);
        let newest = world.read_log(ARCHIVE, 0, Lsn::new(299));
        for (_, hash) in &newest {
            assert!(world.has_text(LIGHT, world.topic(0), hash));
            world.retract(ARCHIVE, 0, *hash);
        }
        for _ in 0..later_messages {
            world.run_for(20 * MS);
            world.publish(ARCHIVE, 0, 1);
        }
        join(&mut world, LIGHT);
        assert!(
            newest
                .iter()
                .all(|(_, hash)| !world.has_text(LIGHT, world.topic(0), hash))
        );
    }
}

/// `TML-15`.
#[test]
fn a_bad_signature_whose_successor_is_back_dated_blocks_nothing() {
    let mut world = with_history(300, 60);
    let now = world.wall(ARCHIVE).as_millis();
    let mut chain = Chain::in_topic(9_000, world.topic(0));
    let mut entries = Vec::new();
    for time in [now, 1, 1] {
        let bad = with_bad_signature(chain.at(time).signed(b"badly signed"));
        chain.follow(&bad);
        entries.push(bad.trust_stored());
    }
    let shown = entries[0].hash();
    entries.push(chain.at(1).next(b"vouches for them"));
    world.deliver(ARCHIVE, entries);
    world.run_for(SEC);
    let timeline = join(&mut world, LIGHT);
    assert_eq!(world.screen(timeline).messages[49].hash(), shown);
}

#[test]
fn members_go_on_talking_without_their_archive() {
    let mut world = with_history(10, 1);
    join(&mut world, LIGHT);
    let timeline = join(&mut world, OTHER);
    world.send_ephemeral(LIGHT, 0, b"typing");
    world.run_for(SEC);
    assert_eq!(
        [ARCHIVE, LIGHT, OTHER].map(|node| world.ephemerals_received(node)),
        [1, 0, 1]
    );

    world.stop(ARCHIVE);
    world.publish(LIGHT, 0, 1);
    world.run_for(20 * SEC);
    world.publish(LIGHT, 0, 1);
    world.run_for(SEC);
    let screen = world.screen(timeline);
    assert_eq!(screen.messages.len(), 12);
    assert!(screen.unproven.is_some());

    // The reader hands in the messages of a writer who has left.
    world.stop(LIGHT);
    world.start(ARCHIVE);
    world.run_for(15 * SEC);
    no_violation(&world);
    let screen = world.screen(timeline);
    assert_eq!((screen.messages.len(), screen.unproven), (12, None));
}

#[test]
fn a_crowd_waits_out_a_restart_before_it_forms_a_swarm() {
    let mut specs = vec![NodeSpec::archive()];
    specs.extend(vec![NodeSpec::light(KEPT); 8]);
    let mut world = joined_through(&[ARCHIVE], specs);
    world.start(ARCHIVE);
    let timelines: Vec<_> = (1..=8).map(|node| join(&mut world, node)).collect();
    world.stop(ARCHIVE);
    world.publish(8, 0, 1);
    world.run_for(15 * SEC);
    assert!(world.screen(timelines[0]).messages.is_empty());

    world.run_for(45 * SEC);
    let before = world.screen(timelines[0]).messages.len();
    world.publish(8, 0, 1);
    world.run_for(SEC);
    assert_eq!(world.screen(timelines[0]).messages.len(), before + 1);
    no_violation(&world);
}

/// `LGT-16`.
#[test]
fn topics_that_are_not_shown_return_well_after_the_screen() {
    let mut specs = vec![NodeSpec::archive(), NodeSpec::light(KEPT)];
    for spec in &mut specs {
        spec.topics = (0..=10).collect();
    }
    let mut world = world(specs);
    let others: Vec<usize> = (0..10).map(|_| world.add_topic(&[ARCHIVE])).collect();
    let synced = |world: &World| {
        let states = others.iter().filter_map(|topic| world.state(LIGHT, *topic));
        states
            .filter(|state| state.phase == TopicPhase::Synced)
            .count()
    };
    world.start(ARCHIVE);
    let timeline = join(&mut world, LIGHT);
    assert_eq!(synced(&world), others.len());

    world.stop(ARCHIVE);
    world.run_for(2 * SEC);
    assert!(!world.detail(LIGHT, 1).unwrap().is_reconnecting);
    world.start(ARCHIVE);
    world.run_for(5 * SEC);
    assert_eq!(world.screen(timeline).unproven, None);
    world.run_for(7 * SEC);
    assert_eq!(synced(&world), 0);
    let waiting = world.detail(LIGHT, 1).unwrap();
    assert!(waiting.is_reconnecting && waiting.next_step.is_none());
    world.publish(LIGHT, 1, 1);
    world.run_for(SEC);
    assert_eq!(world.pending(LIGHT, 1), Some(0));
    world.run_for(48 * SEC);
    assert_eq!(synced(&world), others.len());
    no_violation(&world);
}

/// The light node shows nothing, and its archive has just stopped.
fn outage_without_a_screen() -> World {
    let mut world = with_history(3, 1);
    world.start(LIGHT);
    world.run_for(5 * SEC);
    assert_eq!(phase(&world, LIGHT), Some(TopicPhase::Synced));
    world.stop(ARCHIVE);
    world.run_for(SEC);
    world
}

/// `LGT-16`.
#[test]
fn a_count_during_an_outage_is_proven_after_it() {
    let mut world = outage_without_a_screen();
    let count = world.open_unread(LIGHT, 0, ReadMark::START);
    world.run_for(20 * SEC);
    assert!(world.screen(count).unproven.is_some());
    world.start(ARCHIVE);
    world.run_for(10 * SEC);
    assert_eq!(world.screen(count).unproven, None);
    assert_eq!(world.screen(count).unread.count, 3);
    no_violation(&world);
}

/// `LGT-16`: an application polls its badges, and each call ends at once while no archive is in reach.
#[test]
fn repeated_counts_do_not_keep_a_topic_from_returning() {
    let mut world = outage_without_a_screen();
    for second in 0..30 {
        if second == 20 {
            world.start(ARCHIVE);
        }
        let count = world.open_unread(LIGHT, 0, ReadMark::START);
        world.close_timeline(count);
        world.run_for(SEC);
    }
    assert_eq!(phase(&world, LIGHT), Some(TopicPhase::Synced));
    no_violation(&world);
}

#[test]
#[ignore = "takes long"]
fn members_spread_over_three_archives_and_survive_the_loss_of_one() {
    const MEMBERS: std::ops::Range<usize> = 3..63;
    let mut specs = vec![NodeSpec::archive(); 3];
    specs.extend(MEMBERS.map(|_| NodeSpec::light(KEPT)));
    let mut world = joined_through(&[0, 1, 2], specs);
    start_all(&mut world);
    for archive in [1, 2] {
        let grant = Control::Grant {
            node: world.node_id(archive),
            rank: 10,
            role: Role::Archive,
        };
        world.publish_control(ARCHIVE, 0, &grant);
    }
    let timelines: Vec<_> = MEMBERS
        .map(|node| world.open_timeline(node, 0, None, 100))
        .collect();
    world.run_for(20 * SEC);
    let served = [0, 1, 2].map(|archive| world.detail(archive, 0).unwrap().light_members);
    assert_eq!(served.iter().sum::<u64>(), 60);
    assert!(served.iter().all(|members| *members <= 30), "{served:?}");

    for node in MEMBERS {
        world.publish(node, 0, 1);
        world.run_for(10 * MS);
        if node == 40 {
            world.crash(1);
        }
    }
    world.run_for(19 * SEC);
    no_violation(&world);
    assert_eq!(world.stored_count(ARCHIVE, 0), 62);
    for timeline in timelines {
        let screen = world.screen(timeline);
        assert_eq!((screen.messages.len(), screen.unproven), (60, None));
    }
}

/// `LGT-8`. Each of the archives is full in turn, so one of them is the member's home.
#[test]
fn a_write_goes_to_another_archive_when_one_is_full() {
    let specs = vec![
        NodeSpec::archive(),
        NodeSpec::light(KEPT),
        NodeSpec::archive(),
    ];
    let mut world = joined_through(&[ARCHIVE, OTHER], specs);
    start_all(&mut world);
    grant(&mut world, OTHER, 10, Role::Archive);
    let fill = |world: &mut World, node| {
        let span = 20 * SEC;
        world.act(&Action::DiskFull { node, span });
    };
    for full in [ARCHIVE, OTHER] {
        fill(&mut world, full);
        world.publish(LIGHT, 0, 1);
        world.run_for(10 * SEC);
        assert_eq!(world.pending(LIGHT, 0), Some(0));
        world.run_for(120 * SEC);
    }

    fill(&mut world, ARCHIVE);
    fill(&mut world, OTHER);
    world.publish(LIGHT, 0, 1);
    world.run_for(10 * SEC);
    assert!(world.detail(LIGHT, 0).unwrap().refused_by.is_some());
    world.run_for(120 * SEC);
    no_violation(&world);
    let detail = world.detail(LIGHT, 0).unwrap();
    assert_eq!((detail.pending_entries, detail.refused_by), (0, None));
}

/// A granted topic that is too large to be cached whole.
fn granted(specs: Vec<NodeSpec>) -> World {
    let mut world = tuned(specs, |knobs| knobs.granted = 1);
    world.start(ARCHIVE);
    for _ in 0..2 * KEPT {
        world.publish(ARCHIVE, 0, 1);
        world.run_for(10 * MS);
    }
    world
}

fn grant(world: &mut World, node: usize, rank: u16, role: Role) {
    publish_grant(world, node, rank, role);
    world.run_for(10 * SEC);
}

/// `LGT-9`: the backup is older than the writer's grant.
#[test]
fn a_writer_returns_its_grant_to_a_restored_archive() {
    let mut world = granted(vec![NodeSpec::archive(), NodeSpec::light(KEPT)]);
    world.start(LIGHT);
    world.act(&Action::BackUp { node: ARCHIVE });
    grant(&mut world, LIGHT, Control::WRITER_RANK, Role::Peer);
    world.publish(LIGHT, 0, 3);
    world.run_for(5 * SEC);
    assert_eq!(entries(&world, ARCHIVE), 2 * KEPT + 4);
    assert_eq!(world.pending(LIGHT, 0), Some(0));
    world.stop(ARCHIVE);
    world.restore(ARCHIVE);
    world.start(ARCHIVE);
    world.run_for(60 * SEC);
    assert_eq!(entries(&world, ARCHIVE), 2 * KEPT + 4);
    assert_eq!(world.pending(LIGHT, 0), Some(0));
}

/// `LGT-7`.
#[test]
fn what_only_a_revoked_provider_counted_leaves_the_cache_although_it_is_away() {
    let careless = NodeSpec {
        outsider: true,
        ..NodeSpec::archive()
    };
    let mut world = granted(vec![NodeSpec::archive(), NodeSpec::light(KEPT), careless]);
    world.start(OTHER);
    world.start(LIGHT);
    grant(&mut world, OTHER, 100, Role::Archive);
    let now = world.wall(OTHER).as_millis();
    let stray = Chain::in_topic(9_000, world.topic(0))
        .at(now)
        .next(b"no grant");
    let hash = stray.hash();
    world.deliver(OTHER, [stray]);
    // It leaves before the owner syncs with it. The checks expect the owner to hold all that a trusted
    // archive has, but it must refuse this entry.
    world.run_for(500 * MS);
    assert!(world.has_text(LIGHT, world.topic(0), &hash));
    world.stop(OTHER);
    world.run_for(30 * SEC);
    let node = world.node_id(OTHER);
    world.publish_control(ARCHIVE, 0, &Control::Revoke { node, last: None });
    world.run_for(30 * SEC);
    no_violation(&world);
    assert!(!world.has_text(LIGHT, world.topic(0), &hash));
}

/// `CMP-225`. A dozen stores leave a checkpoint no room for earlier runs, and two dozen none for any.
#[test]
fn a_timeline_is_proven_however_many_stores_its_archives_have_had() {
    let archive = NodeSpec::archive();
    let specs = vec![archive.clone(), NodeSpec::light(KEPT), archive];
    let mut world = joined_through(&[ARCHIVE, OTHER], specs);
    world.start(ARCHIVE);
    world.start(OTHER);
    world.publish(ARCHIVE, 0, 300);
    grant(&mut world, OTHER, 100, Role::Archive);
    world.run_for(10 * SEC);
    let timeline = join(&mut world, LIGHT);
    let settle = |world: &mut World, after: String| {
        for _ in 0..3 {
            world.run_for(15 * SEC);
            world.publish(LIGHT, 0, 1);
        }
        world.run_for(5 * SEC);
        no_violation(world);
        assert_eq!(world.screen(timeline).unproven, None, "after {after}");
    };
    for round in 0..26 {
        let restored = [OTHER, OTHER, ARCHIVE][round % 3];
        world.act(&Action::BackUp { node: restored });
        world.stop(restored);
        world.restore(restored);
        world.start(restored);
        settle(&mut world, format!("restore {round}"));
        for frozen in [OTHER, ARCHIVE] {
            world.suspend(frozen, [8, 25][round % 2] * SEC);
            settle(&mut world, format!("freezing n{frozen} in round {round}"));
        }
    }
}

/// LGT-7: the second archive is just as the cache has last seen it.
#[test]
fn a_running_light_node_gives_an_archive_what_that_has_missed() {
    let mut world = world(vec![
        NodeSpec::archive(),
        NodeSpec::light(KEPT),
        NodeSpec::archive(),
    ]);
    start_all(&mut world);
    publish_grant(&mut world, OTHER, 100, Role::Archive);
    world.run_for(30 * SEC);
    world.stop(OTHER);
    world.publish(ARCHIVE, 0, 4);
    world.run_for(10 * SEC);
    world.stop(ARCHIVE);

    world.start(OTHER);
    world.run_for(60 * SEC);
    no_violation(&world);
    assert_eq!(entries(&world, OTHER), 5);
}
