//! The `it` suite: real processes and sockets.

use anyhow::Result;

use crate::{left_out::LeftOut, released, report, system, test, tool, workspace::Workspace};

/// The tests that call `Network::new`, or otherwise need root.
const NEED_NAMESPACES: &str = "test(/^sync::local_network::/) \
    | test(=sync::outage::a_node_that_loses_its_address_does_not_stay_deaf) \
    | test(=sync::outage::what_root_writes_belongs_to_the_owner_of_the_directory) \
    | test(=sync::members::a_partition_heals_while_the_owner_is_away)";

/// The tests that run a release, such as `Program::released`.
const NEED_A_RELEASE: &str = "(test(/^compat::/) - test(/^compat::kept::/)) \
    | test(=relay::moderation::one_command_removes_a_post_from_three_nodes_for_good) \
    | test(=relay::transfer::case_n2_25_progress_saved_by_the_release_hides_nothing) \
    | test(=sync::ticket::an_unlabelled_topic_joined_as_a_space_does_not_wait_forever) \
    | test(=sync::ticket::space_tickets_work_across_versions) \
    | test(=bucket::offload::readers_peers_and_nostr_clients_get_everything_or_an_error)";

/// The tests that start an S3 server.
const NEED_S3: &str = "test(/^bucket::s3::/)";

const NEED_AZURE: &str = "test(/^bucket::azure::/)";

const NEED_FAKETIME: &str = "test(/^sync::clock::/)";

/// Tests that run at once, for each core. They spend most of their time waiting for real clocks.
const TESTS_PER_CORE: usize = 3;

pub(crate) fn run(workspace: &Workspace, left_out: &mut LeftOut) -> Result<()> {
    let namespaces = left_out.unless("it, the tests of network faults", system::namespaces());
    let release = left_out.unless(
        "it, the tests against a release",
        released::provide(workspace),
    );
    let weed = left_out.unless("it, the test against S3", tool::seaweedfs(workspace));
    let azurite = left_out.unless("it, the test against Azure", tool::azurite(workspace));
    let faketime = left_out.unless("it, the tests of wrong clocks", system::faketime());

    // Most tests need none of these, so they run even if providing one has failed.
    let mut filter = "package(osier-tests)".to_owned();
    for (is_there, tests) in [
        (matches!(namespaces, Ok(Some(()))), NEED_NAMESPACES),
        (matches!(release, Ok(Some(()))), NEED_A_RELEASE),
        (matches!(weed, Ok(Some(_))), NEED_S3),
        (matches!(azurite, Ok(Some(_))), NEED_AZURE),
        (matches!(faketime, Ok(Some(_))), NEED_FAKETIME),
    ] {
        if !is_there {
            filter = format!("{filter} - ({tests})");
        }
    }
    test::build()?;
    let threads = TESTS_PER_CORE * system::cores();
    let mut tests = test::nextest(workspace, &filter)?.args(["-j", &threads.to_string()]);
    for (variable, tool) in [
        ("OSIER_TEST_WEED", &weed),
        ("OSIER_TEST_AZURITE", &azurite),
        ("OSIER_TEST_FAKETIME", &faketime),
    ] {
        if let Ok(Some(path)) = tool {
            tests = tests.env(variable, path);
        }
    }
    report::all([
        namespaces.map(drop),
        release.map(drop),
        weed.map(drop),
        azurite.map(drop),
        faketime.map(drop),
        tests.run(),
    ])
}
