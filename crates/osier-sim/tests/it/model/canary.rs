//! The checker must find one deliberate bug per property.

use std::assert_matches;

use osier_sim::model::{Budget, Canary, Failure, Setup};

use super::explore::{Found, explore};

fn found(canary: Canary, budget: Budget) -> Found {
    let found = explore(Setup {
        canary: Some(canary),
        budget,
        ..Setup::calm()
    });
    println!("{}", found.trace());
    found
}

/// `CMP-8`: a disk that loses writes causes a false completion.
#[test]
fn finds_a_false_complete() {
    let budget = Budget {
        disk_failures: 1,
        ..Budget::default()
    };
    let found = found(Canary::ForgetfulDisk, budget);
    assert_matches!(found.failure, Some((Failure::FalseComplete(_), _)));
    let events = [
        " 0       0 ms  the client opens the topic",
        " 1       0 ms  Hello to archive A arrives",
        " 2       0 ms  HelloAck from archive A arrives",
        " 3       0 ms  Entries from archive A arrives -> ProviderUp, SyncStarted, Progress",
        " 4       0 ms  the client's disk fails to write -> Appended",
        " 5       0 ms  Complete from archive A arrives -> SyncEnded",
        " 6       0 ms  Received to archive A arrives",
        " 7       0 ms  Hello to archive B arrives",
        " 8       0 ms  HelloAck from archive B arrives",
        " 9       0 ms  Complete from archive B arrives -> ProviderUp, SyncStarted, SyncEnded, HistorySynced",
        "    false completion: 3 of 3 entries are not on disk",
    ];
    assert_eq!(found.trace(), events.join("\n"));
}

/// `POL-17`: an engine without ticks misses its deadline.
#[test]
fn finds_a_missed_deadline() {
    let budget = Budget {
        losses: 1,
        idle_waits: 2,
        ..Budget::default()
    };
    let found = found(Canary::NoTicks, budget);
    assert_matches!(found.failure, Some((Failure::Overdue(_), _)));
}

/// `CMP-212`: a session's end is never reported.
#[test]
fn finds_a_session_without_an_end() {
    let found = found(Canary::LostEnd, Budget::default());
    assert_matches!(found.failure, Some((Failure::Ends(_), _)));
}
