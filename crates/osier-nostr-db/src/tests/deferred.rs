//! Events that are durable but not in the tables yet (`STO-24`).

use std::sync::Arc;

use osier_core::testing::topic;
use osier_nostr::{Event, Hidden, testing};
use osier_store::{Lsn, testing::SimDisk};

use super::support::{Fixture, author, page, seconds, viewer};
use crate::{Admission, Budget, Settings};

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

#[test]
fn a_request_for_ids_finds_deferred_events_without_a_transaction() {
    let mut fixture = Fixture::on(&SimDisk::new(), Settings::default());
    let indexed = testing::note(1, 1, "");
    let deferred = testing::note(1, 2, "");
    let private = testing::event(1, 3, 4, &[&["p", &author(1).to_string()]], "");
    let expired = testing::event(1, 4, 1, &[&["expiration", "5"]], "");
    let ids = [&indexed, &deferred, &private, &expired].map(|event| event.id().to_string());
    let read = |fixture: &Fixture, keys: &[u8]| {
        let pages = vec![page(&format!(r#"{{"ids":{ids:?}}}"#))];
        let mut scan = fixture
            .index
            .scan(pages, &viewer(keys), seconds(9))
            .unwrap();
        assert_eq!(scan.commit(), fixture.index.commit());
        let chunk = scan.next(Budget::default()).unwrap();
        assert!(chunk.end.unwrap().drained);
        chunk.events.iter().map(crate::Hit::id).collect::<Vec<_>>()
    };
    fixture.commit_one(&indexed);
    let applied = fixture.view().commit();
    for event in [&deferred, &private, &expired] {
        fixture.commit_one(event);
    }

    assert_eq!(read(&fixture, &[]), [deferred.id(), indexed.id()]);
    assert_eq!(
        read(&fixture, &[1]),
        [private.id(), deferred.id(), indexed.id()]
    );
    assert_eq!(fixture.index.admission_view().unwrap().commit(), applied);

    fixture.commit_one(&testing::event(1, 6, 5, &[&["e", &ids[1]]], ""));
    assert_eq!(read(&fixture, &[]), [indexed.id()]);
}

#[test]
fn only_deferred_entries_are_known_to_be_events() {
    let mut fixture = Fixture::on(&SimDisk::new(), Settings::default());
    for time in 1..=3 {
        fixture.commit_one(&testing::note(1, time, ""));
    }
    let are_known = |after, upto| {
        let index = &fixture.index;
        index.are_known_events(topic(), Lsn::new(after), Lsn::new(upto))
    };
    assert!(are_known(1, 3));
    assert!(!are_known(0, 3) && !are_known(1, 4));
    fixture.view();
    assert!(!are_known(1, 3));
}
