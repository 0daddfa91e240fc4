//! Deletion and vanish requests that are themselves hidden, and the tables that track them.

use osier_core::{DropReason, TopicId, testing::topic};
use osier_nostr::{Event, testing};

use super::{
    drop::gone,
    support::{Fixture, seconds, viewer},
};
use crate::{erase::request::REQUESTS, limit, schema::Tables};

const OTHER: TopicId = TopicId::from_bytes([8; 32]);

fn deletion(at: u64, target: &Event, expiration: &str) -> Event {
    let tags: &[&[&str]] = &[
        &["e", &target.id().to_string()],
        &["expiration", expiration],
    ];
    testing::event(1, at, 5, tags, "")
}

/// NOS-213.
#[test]
fn expired_and_postdated_deletions_are_copied() {
    let note = testing::note(1, 1, "");
    for request in [deletion(2, &note, "3"), deletion(1 << 50, &note, "never")] {
        let mut fixture = Fixture::new();
        fixture.commit_in(OTHER, std::slice::from_ref(&request));
        fixture.index.purge(seconds(9)).unwrap();
        fixture.commit_one(&note);
        let batch = fixture.index.outbox(None).unwrap().unwrap();
        assert_eq!(
            (batch.topic, &batch.events),
            (Some(topic()), &vec![request])
        );
        fixture.commit(&batch.events);
        fixture.index.end_grace(seconds(1 << 40)).unwrap();
        fixture.index.drop_hidden().unwrap();
        assert_eq!(gone(&fixture), [Some(DropReason::Deleted), None]);
        fixture.check();
    }
}

/// NOS-212: the text goes, and the effect stays.
#[test]
fn hidden_events_with_effects_go_after_a_grace_period() {
    let mut fixture = Fixture::new();
    let profile = testing::event(1, 5, 0, &[], "");
    let unseen = testing::note(1, 7, "");
    fixture.commit(&[
        profile.clone(),
        testing::event(1, 5, 3, &[&["expiration", "8"]], ""),
        deletion(1, &unseen, "never"),
        deletion(6, &profile, "never"),
        testing::event(1, 2, 62, &[&["relay", "ALL_RELAYS"]], ""),
    ]);
    let due = fixture.writer.clock_ms / 1_000 + limit::SPREAD_S;
    let gone_at = |now| {
        fixture.index.purge(seconds(now)).unwrap();
        fixture.index.end_grace(seconds(now)).unwrap();
        fixture.index.drop_hidden().unwrap();
        fixture.check();
        gone(&fixture).into_iter().flatten().collect::<Vec<_>>()
    };
    assert_eq!(gone_at(due - 1), []);
    assert_eq!(
        gone_at(due),
        [
            DropReason::Deleted,
            DropReason::Expired,
            DropReason::Vanished
        ]
    );

    fixture.index.rebuild(&mut |_, _| {}).unwrap();
    fixture.commit(&[unseen, testing::event(1, 4, 0, &[], "older")]);
    assert_eq!(fixture.count(r#"{"kinds":[0,1]}"#, &viewer(&[]), due), 0);
    fixture.check();
}

/// NOS-250.
#[test]
fn check_finds_lost_rows_of_the_purge_tables() {
    for name in [
        "topic_effect",
        "deleted_time",
        "retained",
        "outbox",
        "request",
    ] {
        let mut fixture = Fixture::new();
        let note = testing::note(1, 1, "");
        fixture.commit_one(&note);
        fixture.commit_in(OTHER, &[deletion(2, &note, "never")]);
        fixture.check();
        let damaged = fixture.store().project("damage", |txn, _| {
            let mut tables = Tables::open(txn)?;
            Ok(match name {
                "topic_effect" => tables.topic_effect.pop_first()?.is_some(),
                "deleted_time" => tables.deleted_time.pop_first()?.is_some(),
                "retained" => tables.retained.pop_first()?.is_some(),
                "outbox" => tables.outbox.pop_first()?.is_some(),
                _ => txn.open_table(REQUESTS)?.pop_first()?.is_some(),
            })
        });
        assert!(damaged.unwrap());
        let findings = fixture.index.check(&mut |_, _| {}).unwrap().findings;
        assert!(
            findings.iter().any(|finding| finding.table.ends_with(name)),
            "{name}"
        );
    }
}
