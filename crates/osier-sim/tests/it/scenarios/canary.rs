//! The checks must notice each deliberate flaw: in a plain topic, in a closed space, and beside a liar.

use osier_core::Role;
use osier_session::Lsn;
use osier_sim::{
    Action, Deed, Flaw, Knobs, Lie, MS, NodeSpec, SEC, TraceMode, World,
    plot::{self, OWNER, Plot},
    run_knobs,
};
use strum::IntoEnumIterator;

use super::support::{no_violation, tuned};
use crate::model::plot::{
    a_known_disk_is_replaced_unseen, an_announcement_is_lost, clocks_are_wrong,
    one_misses_the_other, text_comes_from_a_member,
};

const ARCHIVE: usize = 0;
const MEMBER: usize = 1;
const NEWCOMER: usize = 2;
const LIAR: usize = 3;

/// What brings a flaw to light.
enum Trial {
    /// With this member, and a part of the violation's text.
    Story(NodeSpec, fn(&mut World), &'static str),
    /// The member is removed from a closed space.
    Removal(NodeSpec, &'static str),
    Plot(Plot),
    /// One of the first random runs.
    Seeds,
}

fn trial_of(flaw: Flaw) -> Trial {
    let peer = NodeSpec::peer();
    let light = NodeSpec::light(10);
    match flaw {
        Flaw::EarlyAcknowledgement => Trial::Seeds,
        Flaw::AlwaysComplete => Trial::Story(
            NodeSpec::archive(),
            ask_an_empty_archive,
            "HistorySynced, complete, and",
        ),
        Flaw::AssumesDepartures | Flaw::NeverSleeps => {
            Trial::Plot(one_misses_the_other(plot::ARCHIVE, OWNER))
        }
        Flaw::NoSummary | Flaw::ForgetsCheckpoints | Flaw::CoversByCount => {
            Trial::Plot(an_announcement_is_lost())
        }
        Flaw::LocalTimes => Trial::Plot(clocks_are_wrong()),
        Flaw::KeepsStoreId => Trial::Plot(a_known_disk_is_replaced_unseen()),
        Flaw::IgnoresText => Trial::Plot(text_comes_from_a_member()),
        Flaw::AssumesArchived => Trial::Story(
            peer,
            restart_with_a_pending_write,
            "no trusted archive has stored it",
        ),
        Flaw::DropsUpdates => Trial::Story(light, watch_changes, "LacksMessageOf"),
        Flaw::DropsRetractions => Trial::Story(light, watch_changes, "ShowsTextRetractedAt"),
        Flaw::DropsValues => Trial::Story(light, watch_changes, "Value(Lacks"),
        Flaw::IgnoresRecalls => Trial::Story(light, return_unseen, "the cache of n1 lacks"),
        Flaw::EvictsPending => {
            Trial::Story(light, write_during_a_refresh, "which no archive has stored")
        }
        Flaw::AdmitsTheRemoved | Flaw::AsksTheRemoved => Trial::Removal(peer, "sends UploadEnd"),
        Flaw::KeepsSessions => Trial::Removal(light, "sends text"),
        Flaw::GossipsToAll => Trial::Removal(peer, "sends gossip"),
        Flaw::SendsAllRecords => Trial::Removal(peer, "sends records"),
    }
}

/// `CMP-3`: an archive that never received anything has dropped nothing, too.
fn ask_an_empty_archive(world: &mut World) {
    world.run_for(25 * SEC);
    for node in 0..world.node_count() {
        if world.is_up(node) {
            world.stop(node);
        }
    }
    world.start(MEMBER);
    world.start(NEWCOMER);
}

fn show_a_screen(world: &mut World) {
    world.start(MEMBER);
    world.open_timeline(MEMBER, 0, None, 5);
    world.run_for(8 * SEC);
}

fn restart_with_a_pending_write(world: &mut World) {
    show_a_screen(world);
    let everyone: Vec<_> = (0..world.node_count()).collect();
    world.partition(&[MEMBER], &everyone);
    world.publish(MEMBER, 0, 1);
    world.run_for(SEC);
    world.stop(MEMBER);
    world.start(MEMBER);
}

fn watch_changes(world: &mut World) {
    show_a_screen(world);
    world.open_values(MEMBER, 0, 100);
    world.run_for(SEC);
    let (_, newest) = world
        .read_log(ARCHIVE, 0, Lsn::START)
        .pop()
        .expect("an entry");
    world.publish(ARCHIVE, 0, 1);
    world.run_for(2 * SEC);
    world.retract(ARCHIVE, 0, newest);
    world.set_value((ARCHIVE, 0), None, "day", Some("Friday"));
}

/// The second visit evicts the records that the first has brought, so the third finds no change.
fn return_unseen(world: &mut World) {
    for _ in 0..2 {
        world.start(MEMBER);
        world.run_for(8 * SEC);
        world.stop(MEMBER);
    }
    world.start(MEMBER);
    world.run_for(SEC);
    world.publish(ARCHIVE, 0, 1);
    world.run_for(5 * SEC);
    world.check_cache(MEMBER, ARCHIVE, 0);
}

/// The request is on its way after one round trip, and is answered after two.
fn write_during_a_refresh(world: &mut World) {
    world.start(MEMBER);
    world.run_for(25 * MS);
    world.publish(MEMBER, 0, 1);
}

/// The device hears of nothing, so it keeps its sessions, and asks again after a restart.
fn remove_a_stolen_device(world: &mut World) {
    show_a_screen(world);
    world.act(&Action::Deed {
        node: MEMBER,
        deed: Deed::Steal,
    });
    world.remove_member(MEMBER);
    world.invite(ARCHIVE, None);
    world.publish(ARCHIVE, 0, 1);
    world.run_for(SEC);
    world.stop(MEMBER);
    world.start(MEMBER);
}

/// Begins with an archive that has more messages than a light member keeps.
fn play(knobs: &Knobs, mut member: NodeSpec, story: fn(&mut World)) -> World {
    if knobs.liars > 0 && knobs.closed == 0 {
        member = member.trusting(LIAR, 60_000, Role::Archive);
    }
    let archives = 1 + u64::from(member.role == Role::Archive);
    let newcomer = NodeSpec::peer().trusting(MEMBER, 100, member.role);
    let mut specs = vec![NodeSpec::archive(), member, newcomer];
    // Some other lies make the member ask again, which mends its screen and so leaves nothing to notice.
    specs.extend((knobs.liars > 0).then(|| NodeSpec::archive().lying(Lie::WrongState)));
    let mut world = tuned(specs, |calm| {
        *calm = Knobs {
            archives,
            ..knobs.clone()
        }
    });
    world.start(ARCHIVE);
    if knobs.liars > 0 {
        world.start(LIAR);
    }
    world.run_for(SEC);
    for _ in 0..30 {
        world.publish(ARCHIVE, 0, 1);
        world.run_for(10 * MS);
    }
    world.run_for(2 * SEC);
    story(&mut world);
    world.run_for(10 * SEC);
    world
}

/// Each flaw in each setting, with the knobs for a run without it and for one with it.
fn cases() -> impl Iterator<Item = (Flaw, Knobs, Knobs)> {
    Flaw::iter().flat_map(|flaw| {
        let settings: &[_] = match trial_of(flaw) {
            Trial::Removal(..) => &[(1, 0), (1, 1)],
            Trial::Story(..) | Trial::Plot(_) | Trial::Seeds => &[(0, 0), (1, 0), (0, 1)],
        };
        settings.iter().map(move |&(closed, liars)| {
            let sound = Knobs {
                closed,
                liars,
                ..Knobs::calm()
            };
            (
                flaw,
                sound.clone(),
                Knobs {
                    canary: flaw as u64,
                    ..sound
                },
            )
        })
    })
}

#[test]
fn each_flaw_with_a_story_is_noticed() {
    let mut unnoticed = Vec::new();
    for (flaw, sound, flawed) in cases() {
        let (member, story, expected) = match trial_of(flaw) {
            Trial::Story(member, story, expected) => (member, story, expected),
            Trial::Removal(member, expected) => (member, remove_a_stolen_device as _, expected),
            Trial::Plot(_) | Trial::Seeds => continue,
        };
        no_violation(&play(&sound, member.clone(), story));
        let found = play(&flawed, member, story).violation().cloned();
        if !found.iter().any(|found| found.what.contains(expected)) {
            unnoticed.push(format!("{flaw:?} with {flawed}: {found:?}"));
        }
    }
    assert!(unnoticed.is_empty(), "{unnoticed:#?}");
}

#[test]
#[ignore = "takes long"]
fn each_flaw_with_a_plot_is_noticed() {
    let mut unnoticed = Vec::new();
    for (flaw, sound, flawed) in cases() {
        let Trial::Plot(plot) = trial_of(flaw) else {
            continue;
        };
        let Some((path, violation)) = plot.check(&flawed) else {
            unnoticed.push(format!("{flaw:?} with {flawed}"));
            continue;
        };
        println!("{flaw:?} with {flawed}: {path:?}: {violation}");
        if let Some(violation) = plot::follow(&path, &sound, TraceMode::Off) {
            unnoticed.push(format!(
                "{path:?} with {sound} fails without a flaw: {violation}"
            ));
        }
    }
    assert!(unnoticed.is_empty(), "{unnoticed:#?}");
}

#[test]
fn each_flaw_that_needs_random_timing_is_noticed() {
    for (flaw, sound, flawed) in
        cases().filter(|(flaw, ..)| matches!(trial_of(*flaw), Trial::Seeds))
    {
        let fails = |seed, knobs: &Knobs| {
            let busy = Knobs {
                nodes: 4,
                late: 2,
                replays: 1,
                backlog: 50,
                disk_ms: 30,
                gossip_loss_pct: 50,
                ..knobs.clone()
            };
            run_knobs(seed, &busy, TraceMode::Off).violation.is_some()
        };
        assert!(
            (1..=30).any(|seed| fails(seed, &flawed) && !fails(seed, &sound)),
            "{flaw:?} with {flawed}"
        );
    }
}

#[test]
fn retracted_text_in_a_cache_is_noticed() {
    for canary in [0, Flaw::DropsRetractions as u64] {
        let world = play(
            &Knobs {
                canary,
                ..Knobs::calm()
            },
            NodeSpec::light(10),
            watch_changes,
        );
        assert_eq!(world.unerased(&[ARCHIVE, MEMBER], 0).is_some(), canary > 0);
    }
}
