//! Random runs from fixed seeds. `cargo xtask search` looks at new ones.

use std::process::Command;

fn simulate(args: &str) {
    let output = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(args.split(' '))
        .output()
        .expect("the simulator starts");
    let printed = [output.stdout, output.stderr].concat();
    let printed = String::from_utf8_lossy(&printed);
    assert!(output.status.success(), "{printed}");
}

#[test]
fn the_first_hundred_seeds_hold_the_promises() {
    simulate("--from 1 --seeds 100");
}

#[test]
#[ignore = "takes long"]
fn the_seeds_up_to_five_hundred_hold_the_promises() {
    simulate("--from 101 --seeds 400");
}

#[test]
#[ignore = "takes long"]
fn seeds_with_ten_mishaps_hold_the_promises() {
    simulate("--from 2001 --seeds 200 --set mishaps=10");
}

/// A subscription brought the node's own grant before its store had released the entries.
#[test]
fn entries_that_leave_the_quarantine_during_a_session_stay_pending() {
    simulate("--from 991300003642 --seeds 1 --set lights=0");
}

/// A download that stalls beyond its bucket's repair, a rollback to a restored disk, and a jump of
/// the clock.
#[test]
fn rare_meetings_of_mishaps_raise_no_false_alarm() {
    simulate("--from 991300002019 --seeds 1 --set lights=0");
    simulate("--from 991300002890 --seeds 1 --set lights=0");
    simulate("--from 991200001948 --seeds 1 --set lights=0 --set mishaps=10");
}

/// The bucket is older than the other archive's grant, so the restore counts as a declaration.
#[test]
fn an_archive_that_is_restored_alone_accounts_for_its_lost_disk() {
    simulate("--from 999500000086 --seeds 1 --set mishaps=10");
}

#[test]
fn no_recovery_waits_for_a_light_node_that_was_once_a_neighbour() {
    simulate("--from 31 --seeds 1 --set lights=2 --set liars=0");
}

#[test]
fn a_cache_stops_being_complete_before_it_evicts() {
    simulate("--from 406 --seeds 1 --set lights=2 --set liars=0");
}

#[test]
fn a_light_node_sees_its_archives_agree_again() {
    simulate("--from 512 --seeds 1 --set lights=2 --set liars=0");
}

#[test]
fn a_future_message_stays_while_one_archive_has_its_text() {
    simulate("--from 894 --seeds 1 --set lights=2 --set liars=0");
}

#[test]
fn an_archive_that_lacked_an_entry_is_asked_for_its_text_again() {
    simulate("--from 993100000399 --seeds 1 --set mishaps=10");
}

#[test]
fn a_past_outage_does_not_delay_the_retry_of_a_cut_session() {
    simulate("--from 994100000281 --seeds 1 --set mishaps=10");
}

#[test]
fn a_past_outage_does_not_delay_the_dial_of_a_neighbouring_archive() {
    simulate("--from 994100001179 --seeds 1 --set mishaps=10");
}

#[test]
fn an_archive_that_was_rolled_back_is_asked_for_text_again() {
    simulate("--from 994200000289 --seeds 1 --set mishaps=10");
}

#[test]
fn an_announcement_is_not_on_its_way_from_a_store_that_has_a_successor() {
    simulate("--from 994200000360 --seeds 1 --set mishaps=10");
}

#[test]
fn a_replay_node_drops_more_gap_tips_than_its_row_holds() {
    simulate("--from 994200000598 --seeds 1 --set mishaps=10");
}

#[test]
fn a_cache_is_checked_again_when_a_provider_is_revoked() {
    simulate("--from 997200000049 --seeds 1");
}

#[test]
fn the_wait_for_providers_begins_again_although_nobody_is_dialled() {
    simulate("--from 997000000191 --seeds 1 --set mishaps=10");
}

#[test]
fn an_archive_that_has_lost_its_grant_is_not_sent_to_a_complete_one() {
    simulate("--from 998200000494 --seeds 1");
}

#[test]
fn a_provider_is_not_blamed_for_holes_that_a_revocation_and_a_grant_have_opened() {
    simulate("--from 999200000814 --seeds 1");
}

#[test]
fn a_witness_of_a_wiped_disk_need_not_have_lost_its_link() {
    simulate("--from 999200002178 --seeds 1");
}
