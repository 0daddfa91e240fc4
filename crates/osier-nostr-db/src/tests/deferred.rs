//! Events that are durable but not in the tables yet (`STO-24`).

use std::sync::Arc;

use osier_core::testing::topic;
use osier_nostr::{Event, Hidden, testing};
use osier_store::{Lsn, testing::SimDisk};

use super::support::{Fixture, seconds, viewer};
use crate::{Admission, Settings};

fn admit(fixture: &Fixture, event: &Event) -> Admission {
    fixture
        .index
        .admission_view()
        .unwrap()
        .admit(event, seconds(9))
        .unwrap()
}

#[test]
fn deferred_events_are_admitted_and_delivered_without_a_transaction_and_survive_a_crash() {
    let disk = SimDisk::new();
    let mut fixture = Fixture::on(&disk, Settings::default());
    fixture.commit_one(&testing::note(1, 1, ""));
    let applied = fixture.view().commit();
    for lsn in 2..=5 {
        let note = testing::note(1, lsn, "");
        let before = fixture.index.commit();
        assert_eq!(admit(&fixture, &note), Admission::New);
        fixture.commit_one(&note);
        assert_eq!(admit(&fixture, &note), Admission::Duplicate);
        let fresh = fixture
            .index
            .fresh(topic(), Lsn::new(lsn), seconds(9))
            .unwrap()
            .unwrap();
        assert!(fresh.commit > before);
        assert_eq!(
            (fresh.events, fresh.commit),
            (vec![note], fixture.index.commit())
        );
    }
    assert_eq!(fixture.index.admission_view().unwrap().commit(), applied);
    let last = fixture.index.commit();
    let crashed = disk.crash(0);
    assert_eq!(fixture.view().commit(), last);
    let db = Arc::downgrade(fixture.index.db());
    for fixture in [fixture, Fixture::on(&crashed, Settings::default())] {
        assert_eq!(fixture.count("{}", &viewer(&[]), 9), 5);
        fixture.check();
    }
    assert_eq!(db.strong_count(), 0, "the shared view ends with the store");
}

#[test]
fn copies_deletions_and_hidden_events_are_applied_at_once() {
    let mut fixture = Fixture::on(&SimDisk::new(), Settings::default());
    let [first, second, third] = [1, 2, 3].map(|at| testing::note(1, at, ""));
    for note in [&first, &second, &second] {
        fixture.commit_one(note);
    }
    assert_eq!(fixture.fresh(3, 9), []);
    fixture.commit(&[third.clone(), third.clone()]);
    assert_eq!(fixture.fresh(4, 9), [third.id()]);
    fixture.commit_one(&testing::event(
        1,
        4,
        5,
        &[&["e", &third.id().to_string()]],
        "",
    ));
    assert_eq!(admit(&fixture, &third), Admission::Hidden(Hidden::Deleted));
    fixture.commit_one(&third);
    assert_eq!(fixture.fresh(6, 9), []);
    fixture.check();
}
