//! The ledger, told as what happens to the archives of a topic (`POL-204`, `CMP-206`, `CMP-207`).

mod departure;
mod generated;
mod inherit;
mod model;
mod older_release;
mod runs;
mod stored;

use osier_core::{
    Checkpoint, Cover, Currency, EntryHash, Point, RunId, Sequel, Signed, Tips, TopicNotes,
    Version,
    testing::{secret, topic},
};

use super::*;
use crate::{
    limit::{LEDGER_STORES_MAX, SEQUENCES_PER_RUN, STORES_LISTED_MAX},
    testing::state,
};

/// Test nodes. Each one's first store has its number.
const A: u8 = 1;
const B: u8 = 2;
const C: u8 = 3;
const ME: u8 = 9;

fn id(node: u8) -> NodeId {
    secret(node.into()).node_id()
}

fn store(n: u8) -> StoreId {
    StoreId::from_bytes([n; 16])
}

fn at(ms: u64) -> Timestamp {
    Timestamp::from_millis(ms)
}

fn ledger() -> Ledger {
    open(StoredLedger::new(store(ME)), TopicNotes::default())
}

fn open(stored: StoredLedger, notes: TopicNotes) -> Ledger {
    let run = RunStart {
        run: 77,
        position: 0,
    };
    stored.open(notes.runs, id(ME), run, at(0))
}

fn set(entries: u8) -> SetSum {
    SetSum::from_parts(entries.into(), [entries; 32])
}

fn tip(entries: u8) -> EntryHash {
    EntryHash::from_bytes([entries; 32])
}

/// What a complete archive signs at `ms`, in its first store and run. It arrives at once.
fn signed(node: u8, entries: u8, ms: u64) -> Heard {
    signed_with(node, entries, ms, |_| ())
}

/// Unless its own run has written, each store has one writing run, which its covers mean too.
fn signed_with(node: u8, entries: u8, ms: u64, change: impl FnOnce(&mut Checkpoint)) -> Heard {
    let point_of = |node, store: StoreId, version: Version| Point {
        run: RunId {
            node,
            number: 1_000_000 + u64::from(store.as_bytes()[0]),
        },
        position: version.position,
    };
    signed_by_0_2(node, entries, ms, |checkpoint| {
        change(checkpoint);
        let mut point = point_of(id(node), checkpoint.store, checkpoint.version);
        if point.position > checkpoint.run_start {
            point.run.number = checkpoint.run;
        }
        let rows = checkpoint.covers.iter().map(|cover| {
            let point = point_of(cover.node, cover.store, cover.version);
            match cover.sequel {
                Sequel::Open | Sequel::Left => RunRow::holding(point),
                Sequel::Lost => RunRow::giving_up(point),
            }
        });
        let listing = compat::Listing {
            store: checkpoint.store,
            point,
            revision: 1,
            rows: rows.collect(),
            stores: checkpoint.covers.clone(),
            earlier_runs: &[],
            other_copies: Vec::new(),
        };
        checkpoint.covers = listing.into_covers();
    })
}

fn signed_by_0_2(node: u8, entries: u8, ms: u64, change: impl FnOnce(&mut Checkpoint)) -> Heard {
    let mut checkpoint = Checkpoint {
        topic: topic(),
        store: store(node),
        run: 1,
        // Unless a test says otherwise, a new run begins with all that the earlier ones had.
        run_start: entries.into(),
        version: Version {
            position: entries.into(),
            sequence: ms,
        },
        time: at(ms),
        set: set(entries),
        state: state(entries),
        tips: Tips {
            after: 0,
            hashes: vec![tip(entries)],
        },
        currency: Currency::Current,
        complete_until: Some(at(ms)),
        covers: Vec::new(),
    };
    change(&mut checkpoint);
    Heard {
        node: id(node),
        signed: Some(Signed::sign(&secret(node.into()), &checkpoint)),
        checkpoint,
        at: at(ms),
    }
}

fn cover_of(heard: &Heard, sequel: Sequel) -> Cover {
    Cover {
        node: heard.node,
        store: heard.checkpoint.store,
        version: heard.checkpoint.version,
        time: heard.checkpoint.time,
        sequel,
    }
}

/// A session that begins with this checkpoint and ends with evidence.
fn drain(ledger: &mut Ledger, heard: &Heard) {
    ledger.meet(heard);
    ledger.cover(heard);
}

fn account(ledger: &Ledger, node: u8) -> Account {
    ledger.account(id(node), false)
}

fn passed_on(ledger: &Ledger) -> Vec<Signed<Checkpoint>> {
    ledger
        .to_pass_on(NodeId::NOBODY)
        .into_iter()
        .cloned()
        .collect()
}

fn envelopes<const N: usize>(heard: [&Heard; N]) -> [Signed<Checkpoint>; N] {
    heard.map(|heard| heard.signed.clone().unwrap())
}

fn notes(ledger: &Ledger) -> TopicNotes {
    let mut notes = TopicNotes::default();
    for note in ledger.to_notes().0 {
        notes.keep(&note);
    }
    notes
}

fn reloaded(ledger: &Ledger) -> Ledger {
    let notes = notes(ledger);
    let stored = StoredLedger::decode(notes.ledger.as_ref().unwrap());
    open(stored.unwrap(), notes)
}

#[test]
fn an_unknown_node_is_settled() {
    let ledger = ledger();
    assert_eq!(account(&ledger, A), Account::Settled);
    assert_eq!((ledger.since(id(A)), ledger.complete_until()), (None, None));
    assert!(!ledger.has_uncovered() && !ledger.has_signed(id(A)));
}

/// `CMP-206`.
#[test]
fn an_announcement_outlives_its_download_and_a_restart() {
    let mut ledger = ledger();
    let announced = signed(A, 40, 100);
    ledger.meet(&announced);
    ledger.leave(id(A));
    drain(&mut ledger, &signed(B, 3, 200));
    let mut ledger = reloaded(&ledger);
    assert_eq!(account(&ledger, A), Account::Ahead);
    assert_eq!(ledger.announced(id(A)), 40);
    assert_eq!(ledger.since(id(A)), Some(at(0)));
    assert!(ledger.has_uncovered() && ledger.has_signed(id(A)));

    ledger.cover(&announced);
    assert_eq!(account(&ledger, A), Account::Settled);
    assert_eq!(ledger.since(id(A)), Some(at(100)));
    assert!(!ledger.has_uncovered());
}

#[test]
fn checkpoints_are_ordered_by_version_and_not_by_count_or_time() {
    let before = signed(A, 9, 900);
    let revoked = signed_with(A, 4, 100, |checkpoint| {
        checkpoint.run_start = 10;
        checkpoint.version = Version {
            position: 10,
            sequence: 901,
        };
    });
    for order in [[&before, &revoked], [&revoked, &before]] {
        let mut ledger = ledger();
        for heard in order {
            ledger.learn(heard);
        }
        assert_eq!(ledger.announced(id(A)), 4);
        assert_eq!(passed_on(&ledger), envelopes([&revoked]));
        ledger.cover(&before);
        assert_eq!(passed_on(&ledger), envelopes([&revoked, &before]));
        assert_eq!(account(&ledger, A), Account::Ahead);
    }
}

#[test]
fn the_last_covered_checkpoint_is_passed_on_until_the_newest_is_covered() {
    let mut ledger = ledger();
    let held = signed(A, 5, 100);
    let newest = signed(A, 7, 300);
    ledger.cover(&held);
    ledger.learn(&signed(A, 6, 200));
    ledger.learn(&signed(A, 6, 250));
    ledger.learn(&newest);
    assert_eq!(passed_on(&ledger), envelopes([&newest, &held]));
    let [known, skipped] = envelopes([&held, &signed(A, 6, 200)]);
    assert!(ledger.knows(&known) && !ledger.knows(&skipped));
    assert_eq!(ledger.complete_until(), Some(at(100)));

    ledger.cover(&newest);
    ledger.cover(&held);
    assert_eq!(passed_on(&ledger), envelopes([&newest]));
    assert_eq!(ledger.complete_until(), Some(at(300)));
    assert_eq!(ledger.since(id(A)), Some(at(300)));
}

#[test]
fn a_later_checkpoint_of_the_same_history_is_covered_at_once() {
    let mut ledger = ledger();
    drain(&mut ledger, &signed(A, 5, 100));
    ledger.learn(&signed(A, 5, 200));
    assert_eq!(ledger.since(id(A)), Some(at(200)));
    ledger.learn(&signed_with(A, 5, 300, |checkpoint| {
        checkpoint.run_start = 4;
    }));
    assert_eq!(account(&ledger, A), Account::Ahead);
    ledger.learn(&signed_with(A, 5, 400, |checkpoint| {
        checkpoint.run_start = 4;
    }));
    assert_eq!(ledger.since(id(A)), Some(at(200)));
}

/// `POL-206`.
#[test]
fn news_from_a_drained_archive_is_on_its_way_only_while_that_process_is_in_reach() {
    let mut ledger = ledger();
    ledger.meet(&signed(A, 5, 100));
    assert_eq!(ledger.account(id(A), true), Account::Ahead);
    ledger.cover(&signed(A, 5, 100));
    ledger.learn(&signed(A, 6, 200));
    assert_eq!(ledger.account(id(A), true), Account::Settled);
    assert_eq!(ledger.account(id(A), false), Account::Ahead);

    let mut cloned = ledger.clone();
    cloned.learn(&signed_with(A, 7, 300, |checkpoint| checkpoint.run = 2));
    assert_eq!(cloned.account(id(A), true), Account::Ahead);
    ledger.leave(id(A));
    assert_eq!(ledger.account(id(A), true), Account::Ahead);
}

/// `CMP-207`.
#[test]
fn an_equal_history_covers_a_checkpoint_from_any_source() {
    let mut ledger = ledger();
    ledger.learn(&signed(A, 5, 100));
    ledger.learn(&signed(A, 6, 200));
    assert!(!ledger.cover_state(set(5), state(6)));
    assert!(!ledger.cover_state(set(6), state(5)));
    assert_eq!(ledger.complete_until(), None);

    assert!(ledger.cover_state(set(5), state(5)));
    assert_eq!(account(&ledger, A), Account::Ahead);
    assert_eq!(ledger.complete_until(), Some(at(100)));
    assert!(ledger.cover_state(set(6), state(6)));
    assert_eq!(account(&ledger, A), Account::Open);
    assert!(!ledger.cover_state(set(6), state(6)));
}

#[test]
fn tips_cover_a_checkpoint_only_if_they_speak_for_all_that_is_uncovered() {
    let mut ledger = ledger();
    ledger.learn(&signed(A, 5, 100));
    ledger.learn(&signed_with(A, 8, 200, |checkpoint| {
        checkpoint.tips.after = 5;
    }));
    assert_eq!(ledger.tips_to_check(4), [], "too few entries to hold it");
    for entries in [5, 8] {
        assert_eq!(account(&ledger, A), Account::Ahead);
        let due = ledger.tips_to_check(20);
        assert_eq!(due.len(), 1);
        assert_eq!(due[0].tips(), [tip(entries)]);
        ledger.cover_tips(&due[0]);
    }
    assert_eq!(account(&ledger, A), Account::Open);
    assert_eq!(ledger.tips_to_check(20), []);
}

#[test]
fn checked_tips_do_not_cover_a_checkpoint_that_arrived_meanwhile() {
    let mut ledger = ledger();
    ledger.learn(&signed(A, 5, 100));
    let due = ledger.tips_to_check(5);
    ledger.learn(&signed(A, 6, 200));
    ledger.cover_tips(&due[0]);
    assert_eq!(account(&ledger, A), Account::Ahead);
    assert_eq!(ledger.since(id(A)), Some(at(100)));
}

#[test]
fn a_clock_that_is_ahead_makes_no_time_late() {
    let mut ledger = ledger();
    ledger.cover(&Heard {
        at: at(100),
        ..signed(A, 5, 9_000)
    });
    assert_eq!(ledger.since(id(A)), Some(at(100)));
    assert_eq!(ledger.complete_until(), Some(at(100)));
}

#[test]
fn a_copy_of_an_outdated_archive_is_as_outdated() {
    let mut ledger = ledger();
    let outdated = |checkpoint: &mut Checkpoint| checkpoint.complete_until = Some(at(50));
    drain(&mut ledger, &signed_with(A, 5, 100, outdated));
    drain(
        &mut ledger,
        &signed_with(B, 5, 200, |checkpoint| checkpoint.complete_until = None),
    );
    assert_eq!(ledger.complete_until(), Some(at(50)));
}

#[test]
fn the_present_is_proven_only_up_to_the_stores_that_may_have_gone_on() {
    let mut ledger = ledger();
    drain(&mut ledger, &signed(A, 5, 100));
    drain(&mut ledger, &signed(B, 5, 200));
    assert_eq!(ledger.proven_until(at(900)), at(100));
    ledger.leave(id(A));
    assert_eq!(ledger.proven_until(at(900)), at(200));
    ledger.leave(id(B));
    assert_eq!(ledger.proven_until(at(900)), at(900));
}

#[test]
fn a_loss_forgets_coverage_but_not_announcements() {
    let mut ledger = ledger();
    drain(&mut ledger, &signed(A, 5, 100));
    ledger.set_text_asked(id(A), TextSource::Node, 4);
    ledger.forget_coverage();
    assert_eq!(ledger.account(id(A), true), Account::Ahead);
    assert_eq!(ledger.announced(id(A)), 5);
    assert_eq!(
        (ledger.complete_until(), ledger.store_covers()),
        (None, vec![])
    );
    assert_eq!(ledger.text_asked(id(A), TextSource::Node), 0);
}

#[test]
fn a_node_that_is_no_longer_trusted_blocks_nothing() {
    let mut ledger = ledger();
    for node in [A, B] {
        ledger.learn(&signed(node, 5, 100));
        ledger.hint(id(node), 9, None);
        ledger.set_text_asked(id(node), TextSource::Node, 4);
    }
    ledger.retain(|node| node == id(B));
    assert_eq!(account(&ledger, A), Account::Settled);
    assert_eq!(ledger.text_asked(id(A), TextSource::Node), 0);
    assert_eq!(passed_on(&ledger), envelopes([&signed(B, 5, 100)]));
    assert_eq!(ledger.announced(id(B)), 9);
    assert_eq!(ledger.text_asked(id(B), TextSource::Node), 4);
}

/// `CMP-209`.
#[test]
fn text_is_asked_of_each_source_once() {
    let mut ledger = ledger();
    ledger.set_text_asked(id(A), TextSource::Node, 7);
    ledger.set_text_asked(id(A), TextSource::Node, 3);
    assert_eq!(ledger.text_asked(id(A), TextSource::Node), 7);
    assert_eq!(ledger.text_asked(id(A), TextSource::Bucket), 0);
    assert_eq!(ledger.text_asked(id(B), TextSource::Node), 0);
}

#[test]
fn a_full_ledger_evicts_the_oldest_settled_store_and_lists_the_newest() {
    let mut ledger = ledger();
    ledger.learn(&signed(A, 5, 1));
    let stores = 1..=u8::try_from(LEDGER_STORES_MAX).unwrap();
    let of_store = |n: u8| {
        signed_with(B, 5, 100 + u64::from(n), |checkpoint| {
            checkpoint.store = store(n);
        })
    };
    let heard: Vec<Heard> = stores.map(of_store).collect();
    for heard in &heard {
        drain(&mut ledger, heard);
    }
    assert_eq!(passed_on(&ledger).len(), STORES_LISTED_MAX + 1);
    assert_eq!(account(&ledger, A), Account::Ahead);
    let is_kept = |heard: &Heard| ledger.stores.newest_of(heard.key()).is_some();
    assert!(!is_kept(&heard[0]) && is_kept(&heard[1]));

    let listed: Vec<StoreId> = ledger
        .store_covers()
        .iter()
        .map(|cover| cover.store)
        .collect();
    let newest = heard.iter().rev().take(STORES_LISTED_MAX);
    assert_eq!(
        listed,
        newest
            .map(|heard| heard.checkpoint.store)
            .collect::<Vec<_>>()
    );
}

/// `CMP-208`.
#[test]
fn a_diverged_copy_does_not_cover_the_original() {
    let mut ledger = ledger();
    ledger.learn(&signed(A, 7, 100));
    let copy = signed_with(A, 9, 200, |checkpoint| {
        checkpoint.run = 2;
        checkpoint.run_start = 5;
    });
    ledger.meet(&copy);
    ledger.cover(&copy);
    assert_eq!(ledger.account(id(A), true), Account::Ahead);

    let restarted = signed_with(A, 9, 300, |checkpoint| checkpoint.run = 3);
    ledger.meet(&restarted);
    ledger.cover(&restarted);
    assert_eq!(ledger.account(id(A), true), Account::Settled);
}

#[test]
fn a_declaration_covers_the_last_checkpoints_of_that_run_but_not_a_new_run() {
    let mut ledger = ledger();
    ledger.learn(&signed(A, 7, 100));
    ledger.declare_lost(at(1_000));
    ledger.learn(&signed(A, 7, 200));
    assert_eq!(ledger.account(id(A), false), Account::Settled);

    let back = signed_with(A, 8, 2_000, |checkpoint| checkpoint.run = 2);
    ledger.learn(&back);
    assert_eq!(ledger.account(id(A), false), Account::Ahead);
}

/// `CMP-206`.
#[test]
fn a_declaration_does_not_give_up_what_is_announced_before_it_takes_effect() {
    let mut ledger = ledger();
    for node in [A, B, C] {
        ledger.learn(&signed(node, 3, 10));
    }
    let owed = ledger.owed();
    ledger.learn(&signed(A, 5, 30));
    ledger.hint(id(B), 5, None);
    ledger.give_up(&owed, at(20));
    assert_eq!(
        [A, B, C].map(|node| account(&ledger, node)),
        [Account::Ahead, Account::Ahead, Account::Settled]
    );
}

/// `CMP-209`: filling in text moves an entry, so the log grows while the count does not.
#[test]
fn an_archive_that_has_gained_text_is_asked_again() {
    let mut ledger = ledger();
    ledger.learn(&signed(A, 7, 100));
    ledger.set_text_asked(id(A), TextSource::Node, 4);
    ledger.learn(&signed(A, 8, 200));
    assert_eq!(ledger.text_asked(id(A), TextSource::Node), 4);
    ledger.learn(&signed_with(A, 8, 300, |checkpoint| {
        checkpoint.version.position = 9;
    }));
    assert_eq!(ledger.text_asked(id(A), TextSource::Node), 0);
}

#[test]
fn announcements_of_a_copy_count_too() {
    let mut ledger = ledger();
    let original = signed_with(A, 7, 100, |checkpoint| checkpoint.run_start = 2);
    ledger.meet(&original);
    ledger.cover(&original);
    ledger.leave(id(A));
    let copy = signed_with(A, 6, 200, |checkpoint| {
        checkpoint.run = 2;
        checkpoint.run_start = 5;
    });
    ledger.learn(&copy);
    assert_eq!(ledger.account(id(A), false), Account::Ahead);
    ledger.cover_state(set(6), state(6));
    assert_eq!(ledger.account(id(A), false), Account::Settled);
}

/// What a store signed before it was rolled back to 7 entries, and what it signed afterwards.
fn before_and_after_a_rollback() -> [Heard; 2] {
    let before = signed_by_0_2(A, 12, 100, |checkpoint| checkpoint.run_start = 0);
    let after = signed_by_0_2(A, 9, 200, |checkpoint| {
        checkpoint.run = 2;
        checkpoint.run_start = 7;
    });
    [before, after]
}

/// `CMP-218`.
#[test]
fn covers_of_two_copies_apply_in_whichever_order_the_copies_were_heard() {
    for sequel in [Sequel::Left, Sequel::Lost] {
        let [before, after] = before_and_after_a_rollback();
        for order in [[&before, &after], [&after, &before]] {
            let mut ledger = ledger();
            for heard in order {
                ledger.learn(heard);
            }
            ledger.cover(&signed_by_0_2(B, 20, 400, |checkpoint| {
                checkpoint.covers = vec![cover_of(&before, sequel), cover_of(&after, Sequel::Left)];
            }));
            assert_eq!(account(&ledger, A), Account::Settled);
        }
    }
}

/// `CMP-218`.
#[test]
fn a_cover_of_one_copy_does_not_cover_the_other() {
    let [before, after] = before_and_after_a_rollback();
    for order in [[&before, &after], [&after, &before]] {
        let mut ledger = ledger();
        for heard in order {
            ledger.learn(heard);
        }
        ledger.cover(&signed_by_0_2(B, 20, 400, |checkpoint| {
            checkpoint.covers = vec![cover_of(&before, Sequel::Left)];
        }));
        let uncovered = ledger.tips_to_check(u64::MAX);
        let versions: Vec<Version> = uncovered
            .iter()
            .map(|tips| tips.statement().checkpoint.version)
            .collect();
        assert_eq!(versions, [after.checkpoint.version]);
    }
}

/// `CMP-226`.
#[test]
fn a_cover_that_fits_two_copies_counts_for_neither() {
    let copies = [1, 2].map(|run| {
        signed_by_0_2(A, 9, 100, |checkpoint| {
            checkpoint.run = run;
            checkpoint.run_start = 7;
        })
    });
    let mut ledger = ledger();
    for copy in &copies {
        ledger.learn(copy);
    }
    ledger.cover(&signed_by_0_2(B, 20, 400, |checkpoint| {
        checkpoint.covers = vec![cover_of(&copies[0], Sequel::Left)];
    }));
    assert!(!copies.iter().any(|copy| ledger.holds(copy)));
}

/// `CMP-226`.
#[test]
fn a_run_that_an_earlier_release_has_forgotten_is_compared_by_position() {
    for (run_start, expected) in [(7, Account::Settled), (6, Account::Ahead)] {
        let mut ledger = ledger();
        ledger.learn(&signed_by_0_2(A, 7, 100, |checkpoint| {
            checkpoint.run_start = 2;
        }));
        let later = signed_by_0_2(A, 9, 200, |checkpoint| {
            checkpoint.run = 2;
            checkpoint.run_start = run_start;
        });
        drain(&mut ledger, &later);
        assert_eq!(account(&ledger, A), expected);
    }
}
