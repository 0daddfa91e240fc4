//! Two copies of an archive's directory go separate ways. One announces entries to a member, and
//! is lost with them. However far the other has grown, it does not make up for those entries.

use std::time::{Duration, Instant};

use crate::support::{
    PATIENCE,
    cut_off::{self, CutOff, lacks_announced},
    lobby::{
        TOPIC, become_and_stay_complete, entries, new_archive, new_member, new_owner,
        stop_in_sight_of, until_complete, until_in_sync, write_in_one_run, write_in_runs,
    },
    network::Network,
    node::{Folder, Node, is_complete, lines},
    poll,
    program::Program,
    release::Release,
};

/// The entries that the lost copy writes.
const LOST: usize = 50;

/// The entries that the other copy writes in its first run, which takes it past the lost one.
const KEPT: usize = 60;

#[test]
fn a_second_archive_hides_no_rollback_after_1_run() {
    roll_back_beside_an_archive(&Setting::on_loopback(), 1);
}

#[test]
fn a_second_archive_hides_no_rollback_after_9_runs() {
    roll_back_beside_an_archive(&Setting::on_loopback(), 9);
}

#[test]
#[ignore = "takes long"]
fn a_second_archive_hides_no_rollback_after_100_runs() {
    roll_back_beside_an_archive(&Setting::on_loopback(), 100);
}

#[test]
#[ignore = "needs root; takes long"]
fn a_second_archive_hides_no_rollback_that_a_session_showed() {
    roll_back_beside_an_archive(&Setting::in_a_network(), 1);
}

#[test]
fn the_original_hides_no_stale_copy_after_1_run() {
    run_a_stale_copy(&Setting::on_loopback(), 1);
}

#[test]
fn the_original_hides_no_stale_copy_after_9_runs() {
    run_a_stale_copy(&Setting::on_loopback(), 9);
}

#[test]
#[ignore = "takes long"]
fn the_original_hides_no_stale_copy_after_100_runs() {
    run_a_stale_copy(&Setting::on_loopback(), 100);
}

#[test]
#[ignore = "needs root; takes long"]
fn the_original_hides_no_stale_copy_that_a_session_showed() {
    run_a_stale_copy(&Setting::in_a_network(), 9);
}

#[test]
#[ignore = "needs older releases"]
fn a_declaration_after_a_rollback_completes_a_released_member() {
    let setting = Setting {
        others: Release::V0_2.program(),
        ..Setting::on_loopback()
    };
    let owner = new_owner(&setting.owner);
    let member = new_member(&setting.others, &owner).stop();
    let original = owner.stop();
    let copy = Folder::copy_of(&original.path());
    let cut_off = setting.announce_and_lose(original, member);
    setting.outgrow(&copy, 1);

    let owner = Node::start_in(copy);
    let member = Node::start_of(&setting.others, cut_off.member);
    declare(until_one_asks(&[&owner], &member));
    become_and_stay_complete(&[&owner, &member], entries(&owner));
}

/// The owner is rolled back, writes, and syncs with a second archive before the member returns.
fn roll_back_beside_an_archive(setting: &Setting, runs: usize) {
    let owner = new_owner(&setting.owner);
    let archive = new_archive(&setting.others, &owner);
    let member = new_member(&setting.others, &owner).stop();
    let archive = stop_in_sight_of(archive, &owner);
    let original = owner.stop();
    let copy = Folder::copy_of(&original.path());
    let cut_off = setting.announce_and_lose(original, member);
    setting.outgrow(&copy, runs);

    let owner = Node::start_of(&setting.owner, copy);
    let archive = Node::start_of(&setting.others, archive);
    until_in_sync(&owner, &archive);
    takes_one_declaration(setting, &[&owner, &archive], cut_off);
}

/// An old copy of the only archive runs once by mistake. Then the original runs again.
fn run_a_stale_copy(setting: &Setting, runs: usize) {
    let owner = new_owner(&setting.owner);
    let member = new_member(&setting.others, &owner).stop();
    let original = owner.stop();
    let copy = Folder::copy_of(&original.path());
    setting.outgrow(&original, runs);
    let cut_off = setting.announce_and_lose(copy, member);

    let owner = Node::start_of(&setting.owner, original);
    takes_one_declaration(setting, &[&owner], cut_off);
}

/// The member returns and says what it lacks. It is not complete until a person gives that up.
fn takes_one_declaration(setting: &Setting, archives: &[&Node], cut_off: CutOff) {
    let kept = entries(archives[0]);
    let member = Node::start_of(&setting.others, cut_off.member);
    let asking = until_one_asks(archives, &member);
    member.until_state(TOPIC, |state| {
        assert!(!is_complete(state), "the loss is forgotten: {state}");
        state["phase"] == "failed"
            && state["entries"] == kept
            && lacks_announced(state, cut_off.announced)
    });
    for archive in archives {
        archive.until_state(TOPIC, |state| !is_complete(state));
    }

    declare(asking);
    until_complete(&[&member], kept);
    until_complete(archives, kept);
}

/// Returns the first archive that asks for a declaration. The member must not be complete meanwhile.
fn until_one_asks<'a>(archives: &[&'a Node], member: &Node) -> &'a Node {
    poll(Instant::now() + PATIENCE, Duration::from_millis(50), || {
        let state = member.state(TOPIC);
        assert!(!is_complete(&state), "the loss is not noticed: {state}");
        let mut states = Vec::new();
        for archive in archives {
            let state = archive.state(TOPIC);
            if state["status"]["next_step"]["action"] == "declare_complete" {
                return Ok(*archive);
            }
            states.push(state.to_string());
        }
        Err(format!("no archive asks: {}", states.join("\n")))
    })
}

fn declare(archive: &Node) {
    archive.ok(&["topic", "declare-complete", TOPIC, "--yes"]);
}

/// What the nodes run, and where.
struct Setting {
    owner: Program,
    others: Program,
    /// With a network the member's download is a session. Otherwise it is from a bucket.
    network: Option<Network>,
}

impl Setting {
    fn on_loopback() -> Self {
        Self {
            owner: Program::present(),
            others: Program::present(),
            network: None,
        }
    }

    fn in_a_network() -> Self {
        let network = Network::new();
        Self {
            owner: network.host(1),
            others: network.host(2),
            network: Some(network),
        }
    }

    /// This copy of the owner writes entries, of which nothing remains but the member's checkpoint.
    fn announce_and_lose(&self, owner: Folder, member: Folder) -> CutOff {
        write_in_one_run(&self.owner, &owner, &lines(&"lost ".repeat(4_000), LOST));
        if let Some(network) = &self.network {
            return cut_off::in_a_session(network, owner, member);
        }
        let bucket = tempfile::tempdir().expect("a folder for the bucket");
        cut_off::in_a_bucket(bucket.path(), &owner, &self.others, member)
    }

    /// This copy of the owner writes more than the lost one, in so many runs.
    fn outgrow(&self, owner: &Folder, runs: usize) {
        write_in_one_run(&self.owner, owner, &lines("kept", KEPT));
        write_in_runs(&self.owner, owner, runs - 1);
    }
}
