//! Closed spaces keep their promises (`specs/23-closed-spaces.md`), and the checks notice each way out that ignores
//! the roster.

use osier_sim::{
    TraceMode,
    closed::{Leak, Tally, run},
};

fn hold(seeds: impl IntoIterator<Item = u64>) -> Vec<Tally> {
    let mut tallies = Vec::new();
    for seed in seeds {
        let outcome = run(seed, None, TraceMode::Off);
        assert_eq!(
            outcome.violation, None,
            "`sim --closed --from {seed} --seeds 1`"
        );
        tallies.push(outcome.tally);
    }
    tallies
}

#[test]
fn a_few_runs_keep_the_promises() {
    hold(1..=2);
}

#[test]
#[ignore = "takes long"]
fn many_runs_keep_the_promises_and_put_each_to_the_test() {
    let tallies = hold(3..=40);
    let any = |count: fn(&Tally) -> u64| tallies.iter().any(|tally| count(tally) > 0);
    assert!(any(|tally| tally.refusals));
    assert!(any(|tally| tally.screens_after_removal));
    assert!(any(|tally| tally.messages_kept));
    assert!(any(|tally| tally.records_lost));
    assert!(any(|tally| tally.forks));
    assert!(any(|tally| tally.moves));
}

/// Each is one among thousands. A change to what the simulated people do gives them other runs.
#[test]
#[ignore = "takes long"]
fn rare_runs_keep_the_promises() {
    // A second archive gets a forged entry from below a cut whose chain it lacks (`CLO-14`).
    hold([23_141]);
    // A replay node prunes its first entry before it has noted that the sequencer has it (`CLO-10`).
    hold([21_652]);
    // A device joins and leaves within one stream of a forked space (`ROS-19`).
    hold([21_790, 24_022]);
}

#[test]
#[ignore = "takes long"]
fn each_leak_is_noticed() {
    for leak in [
        Leak::Admission,
        Leak::Request,
        Leak::Expulsion,
        Leak::Gossip,
        Leak::Roster,
    ] {
        let found = (1..=30).find_map(|seed| run(seed, Some(leak), TraceMode::Off).violation);
        let found = found.unwrap_or_default();
        assert!(found.contains("exclusion: "), "{leak:?}: {found}");
    }
}
