//! Copies of a store, and runs that no checkpoint lists (`CMP-208`, `CMP-221`, `CMP-225`).

use super::{model::Node, *};
use crate::limit::ANNOUNCEMENTS_MAX;

/// The owner announces three entries to a member, and is rolled back to before them.
fn after_a_lost_announcement() -> (Node, Node) {
    let mut owner = Node::new(A);
    let mut member = Node::new(ME);
    owner.write();
    owner.back_up();
    owner.write_in_runs(3);
    member.hear(&owner.sign());
    owner.roll_back();
    (owner, member)
}

#[test]
fn a_copy_does_not_make_up_for_an_announcement_however_far_it_grows() {
    for runs in [1, 3, 9, 100] {
        let (mut owner, mut member) = after_a_lost_announcement();
        let mut archive = Node::new(B);
        owner.write_in_runs(runs);
        archive.drain(&owner.sign());
        archive.ask(&mut owner, true);
        for provider in [&mut archive, &mut owner] {
            member.drain(&provider.sign());
            member.ask(provider, false);
        }
        assert_eq!(member.ledger.account(id(A), true), Account::Ahead);
        assert_eq!(member.ledger.lack(id(A)), Lack::Entries(4));
        assert_eq!(member.ledger.since(id(A)), Some(at(0)));
    }
}

#[test]
fn a_run_that_is_not_listed_takes_one_question() {
    for (runs, is_listed) in [(8, true), (9, false), (100, false)] {
        let mut owner = Node::new(A);
        let mut member = Node::new(ME);
        owner.write();
        member.hear(&owner.sign());
        owner.write_in_runs(runs);
        member.drain(&owner.sign());
        assert_eq!(member.ledger.doubt(id(A)).is_none(), is_listed);
        assert_eq!(member.ledger.has_uncovered(), !is_listed);
        member.ask(&mut owner, false);
        assert!(!member.ledger.has_uncovered());
    }
}

#[test]
fn an_archive_fetches_all_rows_once_and_then_changes() {
    let mut owner = Node::new(A);
    let mut archive = Node::new(B);
    for (runs, rows_max) in [(100, 100), (12, 13)] {
        owner.write_in_runs(runs);
        archive.restart();
        archive.drain(&owner.sign());
        assert!(archive.ledger.lacks_rows_of(id(A)));
        let query = archive.ledger.query(id(A), true);
        assert!(owner.ledger.vector().answer(&query).len() <= rows_max);
        archive.ask(&mut owner, true);
        assert!(!archive.ledger.lacks_rows_of(id(A)));
    }
    for row in owner.ledger.vector().rows() {
        assert_eq!(archive.ledger.vector().row(row.run), row);
    }
}

#[test]
fn a_node_that_holds_nothing_does_not_collect_a_checkpoint_for_each_run() {
    let mut owner = Node::new(A);
    let mut archive = Node::new(B);
    let mut visitor = Node::new(ME);
    for _ in 0..30 {
        owner.write_in_runs(10);
        archive.drain(&owner.sign());
        archive.ask(&mut owner, true);
        visitor.restart();
        visitor.hear(&owner.sign());
        visitor.ask(&mut archive, false);
    }
    assert_eq!(passed_on(&visitor.ledger).len(), 2);

    // The archive's word for the owner's earlier runs goes with the trust in it.
    visitor.ledger.retain(|node| node != id(B));
    visitor.drain(&owner.sign());
    assert!(visitor.ledger.has_uncovered());
    visitor.ask(&mut owner, false);
    assert!(!visitor.ledger.has_uncovered());
}

#[test]
fn an_announcement_beyond_the_limit_blocks_until_a_declaration() {
    let mut ledger = ledger();
    let of_run = |run: usize| {
        signed_with(A, 5, 100, |checkpoint| {
            checkpoint.run = run as u64;
            checkpoint.run_start = 0;
        })
    };
    for run in 0..=ANNOUNCEMENTS_MAX {
        ledger.learn(&of_run(run));
    }
    for run in 0..ANNOUNCEMENTS_MAX {
        ledger.cover(&of_run(run));
    }
    let mut ledger = reloaded(&ledger);
    assert_eq!(account(&ledger, A), Account::Ahead);
    assert_eq!(ledger.lack(id(A)), Lack::Overflow);
    ledger.declare_lost(at(200));
    assert_eq!(account(&ledger, A), Account::Settled);
}

#[test]
fn a_run_that_is_held_is_still_shown_to_the_copy_that_lacks_it() {
    let mut owner = Node::new(A);
    let mut member = Node::new(ME);
    owner.write_in_runs(1);
    let lost = owner.sign();
    member.drain(&lost);
    owner.roll_back();
    owner.write_in_runs(3);
    member.hear(&owner.sign());
    let shown = member.ledger.to_pass_on(id(A));
    assert!(shown.contains(&lost.heard.signed.as_ref().unwrap()));
    assert!(!owner.ledger.holds(&lost.heard));
}

/// `CMP-44`.
#[test]
fn the_cap_on_a_time_is_passed_on() {
    let mut member = Node::new(ME);
    let mut heard = signed(A, 5, 9_000);
    heard.at = at(100);
    member.ledger.cover(&heard);
    heard.at = at(500);
    heard.cap_as(&member.sign().heard.checkpoint);
    let mut newcomer = ledger();
    newcomer.cover(&heard);
    assert_eq!(newcomer.complete_until(), Some(at(100)));
}

/// `CMP-226`: 0.2.0 would conclude from a cover of the copy that it holds the lost announcement,
/// and would then say so.
#[test]
fn a_grown_copy_does_not_settle_an_announcement_by_way_of_an_earlier_release() {
    let (mut owner, mut archive) = after_a_lost_announcement();
    let lost = archive.ledger.uncovered().remove(0);
    owner.write_in_runs(5);
    archive.drain(&owner.sign());
    let covers = archive.ledger.covers(true);
    let store = lost.checkpoint.store;
    assert!(covers.iter().all(|cover| cover.store != store));

    let mistaken = signed_with(B, 6, 100, |checkpoint| {
        checkpoint.covers = vec![report::cover_of(&lost, Sequel::Left)];
    });
    drain(&mut archive.ledger, &mistaken);
    assert_eq!(archive.ledger.account(id(A), true), Account::Ahead);
}

#[test]
fn a_question_is_repeated_when_the_run_that_answered_is_no_longer_listed() {
    let mut owner = Node::new(A);
    let mut member = Node::new(ME);
    owner.write();
    member.hear(&owner.sign());
    owner.write_in_runs(9);
    member.ask(&mut owner, false);
    assert_eq!(member.ledger.doubt(id(A)), None);
    owner.write_in_runs(9);
    member.drain(&owner.sign());
    assert!(member.ledger.doubt(id(A)).is_some());
    member.ask(&mut owner, false);
    assert!(!member.ledger.has_uncovered());
}

#[test]
fn a_question_is_repeated_when_the_run_that_answered_is_given_up() {
    let mut owner = Node::new(A);
    let mut member = Node::new(ME);
    owner.write();
    member.hear(&owner.sign());
    // The last checkpoint of a store stays owed, so that no later one stands in for it.
    owner.renew();
    owner.write_in_runs(9);
    let lost = member.ask(&mut owner, false);
    assert_eq!(member.ledger.doubt(id(A)), None);

    owner.roll_back();
    owner.renew();
    owner.hear(&lost);
    owner.ledger.declare_lost(at(1_000));
    owner.write();
    member.hear(&owner.sign());
    std::assert_matches!(member.ledger.doubt(id(A)), Some(Doubt::Unlisted(_)));
}

#[test]
fn a_later_checkpoint_of_a_run_includes_the_one_that_it_presented_first() {
    let first = signed(A, 3, 10);
    let later = signed_with(A, 5, 20, |checkpoint| checkpoint.run_start = 3);
    let mut ledger = ledger();
    ledger.meet(&first);
    // The first answer lets `later` stand in for the earlier run, so the second leaves that out.
    let earlier_run = RunRow::holding(compat::read(first).point);
    for rows in [vec![earlier_run], Vec::new()] {
        ledger.answered(&ledger.query(id(A), false), &later, rows);
    }
    assert_eq!(account(&ledger, A), Account::Ahead);
    drain(&mut ledger, &later);
    assert_eq!(account(&ledger, A), Account::Settled);
}
