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
    simulate("--from 991300003642 --seeds 1");
}
