//! A member returns with a checkpoint of a writing run that ended many runs ago.

use crate::support::{
    cut_off,
    lobby::{
        TOPIC, become_and_stay_complete, entries, new_archive, new_member, new_owner,
        stop_in_sight_of, stored_entries, until_complete, until_drained, until_in_sync,
        write_in_one_run, write_in_runs,
    },
    node::{Folder, Node, arg, lines},
    ok,
    program::Program,
    release::Release,
};

/// The entries of the download that breaks off.
const MISSED: usize = 60;

#[test]
#[ignore = "takes long"]
fn a_second_archive_completes_a_member_that_was_cut_off() {
    let program = Program::present();
    let owner = new_owner(&program);
    let archive = new_archive(&program, &owner);
    let member = new_member(&program, &archive).stop();
    let archive = stop_in_sight_of(archive, &owner);
    let owner = owner.stop();
    write_in_one_run(&program, &owner, &lines("missed", MISSED));
    let bucket = tempfile::tempdir().unwrap();
    let member = cut_off::in_a_bucket(bucket.path(), &owner, &program, member).member;
    ok(&owner.path(), &["archive", TOPIC, "--stop"]);
    bucket.close().unwrap();
    write_in_runs(&program, &owner, 20);

    let [owner, archive] = [owner, archive].map(Node::start_in);
    until_in_sync(&owner, &archive);
    let all = entries(&owner);
    stop_in_sight_of(owner, &archive);
    let member = Node::start_in(member);
    become_and_stay_complete(&[&member, &archive], all);
}

#[test]
fn a_bucket_completes_a_member_that_was_cut_off() {
    let program = Program::present();
    let owner = new_owner(&program);
    let member = new_member(&program, &owner).stop();
    let owner = owner.stop();
    write_in_one_run(&program, &owner, &lines("missed", MISSED));
    let bucket = tempfile::tempdir().unwrap();
    let member = cut_off::in_a_bucket(bucket.path(), &owner, &program, member).member;
    write_in_runs(&program, &owner, 20);
    ok(&owner.path(), &["archive", TOPIC]);

    let member = Node::start_in(member);
    until_complete(&[&member], stored_entries(&owner));
}

#[test]
fn an_archive_restored_from_its_bucket_answers_for_its_first_run() {
    let program = Program::present();
    let bucket = tempfile::tempdir().unwrap();
    let url = arg(bucket.path());
    let owner = new_owner(&program);
    let member = new_member(&program, &owner).stop();
    owner.ok(&["archive", TOPIC, &url]);
    let lost = owner.stop();
    write_in_runs(&program, &lost, 19);
    ok(&lost.path(), &["archive", TOPIC]);

    let restored = Folder::new();
    let key = arg(&lost.path().join("key"));
    ok(&restored.path(), &["restore", &url, "--key", &key]);
    let [member, owner] = [member, restored].map(Node::start_in);
    become_and_stay_complete(&[&member, &owner], stored_entries(&lost));
}

/// The owner has more writing runs than a checkpoint of that release lists, and never returns.
#[test]
#[ignore = "needs older releases; takes long"]
fn a_complete_topic_stays_complete_through_an_upgrade() {
    let release = Release::V0_2.program();
    let owner = new_owner(&release);
    let archive = new_archive(&release, &owner);
    let member = new_member(&release, &archive);
    until_drained(&member, &owner);
    let member = member.stop();
    let owner = stop_in_sight_of(owner, &archive);
    write_in_runs(&release, &owner, 11);
    let owner = Node::start_of(&release, owner);
    until_in_sync(&owner, &archive);
    let all = entries(&owner);
    stop_in_sight_of(owner, &archive);

    let archive = Node::start_in(archive.stop());
    until_complete(&[&archive], all);
    let member = Node::start_in(member);
    become_and_stay_complete(&[&member, &archive], all);
}
