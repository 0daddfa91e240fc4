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

/// A seed that has found a fault in a run without values. They would change all that follows.
fn repeat(seed: u64, settings: &str) {
    simulate(format!("--from {seed} --seeds 1 --set values=0 {settings}").trim_end());
}

#[test]
fn the_first_fifty_seeds_hold_the_promises() {
    simulate("--from 1 --seeds 50");
}

#[test]
#[ignore = "takes long"]
fn the_seeds_up_to_one_hundred_and_fifty_hold_the_promises() {
    simulate("--from 51 --seeds 100");
}

#[test]
#[ignore = "takes long"]
fn seeds_with_ten_mishaps_hold_the_promises() {
    simulate("--from 2001 --seeds 80 --set mishaps=10");
}

/// A subscription brought the node's own grant before its store had released the entries.
#[test]
fn entries_that_leave_the_quarantine_during_a_session_stay_pending() {
    repeat(991_300_003_642, "--set lights=0");
}

/// A download that stalls beyond its bucket's repair, a rollback to a restored disk, and a jump of
/// the clock.
#[test]
fn rare_meetings_of_mishaps_raise_no_false_alarm() {
    repeat(991_300_002_019, "--set lights=0");
    repeat(991_300_002_890, "--set lights=0");
    repeat(991_200_001_948, "--set lights=0 --set mishaps=10");
}

/// The bucket is older than the other archive's grant, so the restore counts as a declaration.
#[test]
fn an_archive_that_is_restored_alone_accounts_for_its_lost_disk() {
    repeat(999_500_000_086, "--set mishaps=10");
}

#[test]
fn no_recovery_waits_for_a_light_node_that_was_once_a_neighbour() {
    repeat(31, "--set lights=2 --set liars=0");
}

#[test]
fn a_cache_stops_being_complete_before_it_evicts() {
    repeat(406, "--set lights=2 --set liars=0");
}

#[test]
fn a_light_node_sees_its_archives_agree_again() {
    repeat(512, "--set lights=2 --set liars=0");
}

#[test]
fn a_future_message_stays_while_one_archive_has_its_text() {
    repeat(894, "--set lights=2 --set liars=0");
}

#[test]
fn an_archive_that_lacked_an_entry_is_asked_for_its_text_again() {
    repeat(993_100_000_399, "--set mishaps=10");
}

#[test]
fn a_past_outage_does_not_delay_the_retry_of_a_cut_session() {
    repeat(994_100_000_281, "--set mishaps=10");
}

#[test]
fn a_past_outage_does_not_delay_the_dial_of_a_neighbouring_archive() {
    repeat(994_100_001_179, "--set mishaps=10");
}

#[test]
fn an_archive_that_was_rolled_back_is_asked_for_text_again() {
    repeat(994_200_000_289, "--set mishaps=10");
}

#[test]
fn an_announcement_is_not_on_its_way_from_a_store_that_has_a_successor() {
    repeat(994_200_000_360, "--set mishaps=10");
}

#[test]
fn a_replay_node_drops_more_gap_tips_than_its_row_holds() {
    repeat(994_200_000_598, "--set mishaps=10");
}

#[test]
fn a_cache_is_checked_again_when_a_provider_is_revoked() {
    repeat(997_200_000_049, "");
}

#[test]
fn the_wait_for_providers_begins_again_although_nobody_is_dialled() {
    repeat(997_000_000_191, "--set mishaps=10");
}

#[test]
fn an_archive_that_has_lost_its_grant_is_not_sent_to_a_complete_one() {
    repeat(998_200_000_494, "");
}

#[test]
fn a_provider_is_not_blamed_for_holes_that_a_revocation_and_a_grant_have_opened() {
    repeat(999_200_000_814, "");
}

#[test]
fn a_witness_of_a_wiped_disk_need_not_have_lost_its_link() {
    repeat(999_200_002_178, "");
}

#[test]
fn a_message_that_a_revocation_has_left_pending_shows_its_values() {
    simulate("--from 988700000490 --seeds 1");
}

#[test]
fn an_excerpt_that_has_missed_its_subscription_is_as_old_as_its_request() {
    simulate("--from 987200000217 --seeds 1");
}

#[test]
fn an_update_that_leaves_a_value_in_doubt_begins_no_proof() {
    simulate("--from 987200000146 --seeds 1");
}

#[test]
fn an_archive_is_asked_while_trusted_peers_follow_each_other() {
    simulate("--from 987100000621 --seeds 1 --set mishaps=10");
}

#[test]
fn a_cache_is_not_complete_until_the_time_of_an_empty_store() {
    simulate("--from 987100000837 --seeds 1 --set mishaps=10");
}

#[test]
fn an_archive_whose_lost_entries_are_outvoted_is_listed_as_away() {
    simulate("--from 987100000980 --seeds 1 --set mishaps=10");
}

#[test]
fn a_light_node_whose_grant_was_declared_lost_names_the_archive_that_refuses_it() {
    simulate("--from 986100000014 --seeds 1 --set mishaps=10");
}

#[test]
fn a_light_node_tells_a_restored_archive_of_its_earlier_store() {
    simulate("--from 2024 --seeds 1 --set mishaps=10");
}

#[test]
fn a_bucket_may_be_withdrawn_while_it_is_read() {
    simulate("--from 986000001617 --seeds 1");
}
