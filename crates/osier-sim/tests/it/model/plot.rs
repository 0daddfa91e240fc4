//! Model checking of `osier_sim::plot`: "complete" is true after every combination of mishaps, and
//! is reached again (`POL-5`, `CMP-42`, `CMP-43`, `CMP-44`).

use osier_sim::{
    Knobs, TraceMode,
    plot::{ARCHIVE, MEMBER, OWNER, Plot, STRANGER, Step, Step::*, follow},
};

fn going_away(node: usize) -> Vec<Step> {
    vec![Stop(node), Suspend(node), Kill(node), Partition(node)]
}

/// One archive is away while the other writes and then meets with a mishap.
pub(crate) fn one_misses_the_other(away: usize, writer: usize) -> Plot {
    let mut fates = vec![
        Stop(writer),
        Restore(writer),
        Wipe(writer),
        RollBack(writer),
        Kill(writer),
    ];
    fates.extend((writer == OWNER).then_some(RestoreFromBucket));
    Plot(vec![
        going_away(away),
        vec![Stop(MEMBER), Nothing],
        vec![Write(writer)],
        fates,
        vec![Start(away)],
        vec![Start(writer), Start(STRANGER)],
    ])
}

/// The first steps give the archive time to store what the owner has announced.
pub(crate) fn a_known_disk_is_replaced_unseen() -> Plot {
    let mut plot = Plot(vec![vec![Restart(MEMBER)], vec![BackUp(OWNER)]]);
    plot.0.extend(one_misses_the_other(ARCHIVE, OWNER).0);
    plot
}

/// An archive that the others saw leave comes back unseen.
pub(crate) fn an_announcement_is_lost() -> Plot {
    Plot(vec![
        vec![Stop(OWNER), Kill(OWNER)],
        vec![Stop(ARCHIVE), Suspend(ARCHIVE)],
        vec![Announce(OWNER), Write(OWNER)],
        vec![Nothing, Stop(MEMBER), Kill(MEMBER)],
        vec![Nothing, Wipe(OWNER), RollBack(OWNER)],
        vec![Start(MEMBER)],
        vec![Start(ARCHIVE)],
    ])
}

/// The rolled-back owner writes as much as it has lost, or more.
fn a_copy_outgrows_an_announcement() -> Plot {
    Plot(vec![
        vec![Stop(OWNER)],
        vec![Stop(ARCHIVE)],
        vec![Announce(OWNER)],
        vec![Stop(MEMBER)],
        vec![RollBack(OWNER)],
        [1, 2, 3, 12].map(|runs| WriteInRuns(OWNER, runs)).to_vec(),
        vec![Start(OWNER)],
        vec![Start(ARCHIVE), Nothing],
        vec![Nothing, Stop(OWNER), Restart(OWNER)],
        vec![Start(MEMBER)],
    ])
}

/// A stale copy is started by mistake. The second rollback returns to the original.
fn a_stale_copy_runs_once() -> Plot {
    Plot(vec![
        vec![Stop(OWNER)],
        vec![Stop(ARCHIVE)],
        [1, 9, 12].map(|runs| WriteInRuns(OWNER, runs)).to_vec(),
        vec![RollBack(OWNER)],
        vec![Announce(OWNER)],
        vec![Nothing, Restart(MEMBER)],
        vec![RollBack(OWNER)],
        vec![Start(OWNER)],
    ])
}

/// The server has seen the owner leave, and the member has all that the server loses.
fn the_owner_stays_away() -> Plot {
    Plot(vec![
        vec![Stop(OWNER), Kill(OWNER)],
        vec![Nothing, Restart(ARCHIVE)],
        vec![BackUp(ARCHIVE)],
        vec![Partition(ARCHIVE)],
        vec![Nothing, Start(OWNER)],
        vec![StayAway(OWNER)],
        vec![Start(ARCHIVE)],
        vec![Write(ARCHIVE)],
        vec![Nothing, RollBack(ARCHIVE), Suspend(ARCHIVE)],
        vec![Nothing, Restart(MEMBER)],
    ])
}

fn a_third_archive_joins() -> Plot {
    Plot(vec![
        vec![Stop(OWNER), Suspend(OWNER), Nothing],
        vec![Write(ARCHIVE)],
        vec![Stop(MEMBER)],
        vec![Stop(ARCHIVE), Wipe(ARCHIVE), Nothing],
        vec![Start(OWNER)],
        vec![GrantThird, TrustThird(OWNER)],
        vec![Stop(OWNER), Restore(OWNER)],
        vec![Start(STRANGER)],
    ])
}

pub(crate) fn clocks_are_wrong() -> Plot {
    let clocks = || {
        vec![
            ClockForward(OWNER),
            ClockBack(OWNER),
            ClockForward(MEMBER),
            ClockBack(ARCHIVE),
            Nothing,
        ]
    };
    Plot(vec![
        clocks(),
        vec![Stop(OWNER), Suspend(OWNER)],
        clocks(),
        vec![Write(OWNER)],
        vec![Start(STRANGER)],
    ])
}

fn copies_and_text() -> Plot {
    Plot(vec![
        vec![DropText(MEMBER), DropText(ARCHIVE), Write(OWNER)],
        vec![Upload, Clone(ARCHIVE), Clone(MEMBER), Stop(ARCHIVE)],
        vec![Stop(OWNER), Wipe(OWNER), RollBack(OWNER), RestoreFromBucket],
        vec![Start(STRANGER)],
    ])
}

/// Without the bucket, which has all text.
pub(crate) fn text_comes_from_a_member() -> Plot {
    Plot(vec![
        vec![Write(OWNER)],
        vec![DropText(MEMBER)],
        vec![Stop(ARCHIVE), Suspend(ARCHIVE)],
        vec![Stop(OWNER), Partition(OWNER)],
        vec![Start(STRANGER), GrantThird],
    ])
}

fn holds(plot: &Plot) {
    println!("{} paths", plot.paths());
    let Some((path, violation)) = plot.check(&Knobs::calm()) else {
        return;
    };
    if std::env::var_os("OSIER_SIM_TRACE").is_some() {
        follow(&path, &Knobs::calm(), TraceMode::Print);
    }
    panic!("{path:?}: {violation}");
}

#[test]
#[ignore = "takes long"]
fn the_archive_misses_entries_of_the_owner() {
    holds(&one_misses_the_other(ARCHIVE, OWNER));
}

#[test]
#[ignore = "takes long"]
fn the_owner_misses_entries_of_the_archive() {
    holds(&one_misses_the_other(OWNER, ARCHIVE));
}

#[test]
#[ignore = "takes long"]
fn announcements_are_remembered() {
    holds(&an_announcement_is_lost());
}

/// `CMP-208`.
#[test]
fn writes_after_a_rollback_make_up_for_nothing() {
    holds(&a_copy_outgrows_an_announcement());
}

#[test]
fn the_original_does_not_answer_for_a_stale_copy() {
    holds(&a_stale_copy_runs_once());
}

/// `CMP-222`.
#[test]
fn an_owner_that_was_seen_to_leave_raises_no_alarm() {
    holds(&the_owner_stays_away());
}

#[test]
#[ignore = "takes long"]
fn a_third_archive_is_no_better_than_its_source() {
    holds(&a_third_archive_joins());
}

#[test]
fn wrong_clocks_make_no_time_late() {
    holds(&clocks_are_wrong());
}

#[test]
#[ignore = "takes long"]
fn copies_and_dropped_text_lose_nothing() {
    holds(&copies_and_text());
    holds(&text_comes_from_a_member());
}
