//! Restart storms: a thousand clients of one archive; either side restarts, or both.
//!
//! Each takes some 20 s of CPU without optimisation: a thousand engines and their sessions. What is
//! asserted is listed in `docs/testing.md`.

#![expect(clippy::print_stdout, reason = "figures are what it is run for")]

use osier_sim::{
    MS, SEC, Time,
    crowd::{Crowd, CrowdSpec},
};
use osier_sync::limit::SESSIONS_SERVED_MAX;

const CLIENTS: usize = 1_000;

const SYNCED_WITHIN: Time = 15 * SEC;

/// Session requests to the archive in the worst minute: 2.5 per client.
const ASKED_A_MINUTE_MAX: usize = 2_500;

/// Clients that hold a token of the only archive, without gossip.
fn settled() -> Crowd {
    let mut crowd = Crowd::new(CrowdSpec {
        seed: 7,
        archives: 1,
        clients: CLIENTS,
        entries: 12,
        equal: false,
        swarm: false,
    });
    crowd.start_at(0, 0);
    for client in 1..=CLIENTS {
        crowd.start_at(client, SEC + client as Time * 20 * MS);
    }
    crowd.run_until(60 * SEC);
    assert_eq!(crowd.unsynced(), 0, "everybody is synced before the storm");
    crowd
}

/// Restarts the given nodes together and checks the load until a minute after all have synced.
fn storm(name: &str, who: std::ops::RangeInclusive<usize>, away: Time) {
    let mut crowd = settled();
    crowd.take_stats();
    let now = crowd.now();
    for node in who {
        crowd.stop(node);
        crowd.start_at(node, now + away);
    }
    crowd.run_for(away);
    let begun = crowd.now();
    while crowd.unsynced() > 0 {
        let waited = crowd.now() - begun;
        assert!(waited < SYNCED_WITHIN, "{} wait still", crowd.unsynced());
        crowd.run_for(100 * MS);
    }
    let took = (crowd.now() - begun) / MS;
    crowd.run_for(60 * SEC);
    assert_eq!(crowd.unsynced(), 0, "nobody is taken back");
    let stats = crowd.take_stats();
    let requests = stats.requests.iter().filter(|(provider, _)| *provider == 0);
    let times: Vec<Time> = requests.map(|(_, at)| *at).collect();
    let in_minute_from = |first| times.partition_point(|at| *at < times[first] + 60 * SEC) - first;
    let asked = (0..times.len()).map(in_minute_from).max().unwrap_or(0);
    let refused = stats.refusals;
    let at_once = stats.served_max;
    println!(
        "{name}: all synced {took} ms after the restart; the archive was asked {asked} times, \
         refused {refused}, served {at_once} at once"
    );
    assert!(at_once <= SESSIONS_SERVED_MAX);
    assert!(asked <= ASKED_A_MINUTE_MAX);
    assert_eq!(stats.resumed_equal, CLIENTS);
}

/// `POL-219`: clients spread their retries and honour the archive's retry delay.
#[test]
#[ignore = "takes long"]
fn the_archive_restarts() {
    storm("the archive restarts", 0..=0, 3 * SEC);
}

/// `POL-219`: restarted clients spread their requests and resume by token.
#[test]
#[ignore = "takes long"]
fn all_clients_restart() {
    storm("all clients restart", 1..=CLIENTS, 2 * SEC);
}

#[test]
#[ignore = "takes long"]
fn all_restart() {
    storm("all restart", 0..=CLIENTS, 2 * SEC);
}
