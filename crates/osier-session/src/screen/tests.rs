//! What a provider chooses, and what a client accepts (`LGT-20`). The simulator's scenarios have the whole stories.

use std::assert_matches;

use osier_core::{
    KeyCache, SetSum,
    testing::{Chain, secret, topic},
};
use osier_view::Source;

use super::*;
use crate::{
    fault::Violation,
    limit::{SCREEN_BYTES_MAX, SCREEN_VIEWS_MAX},
    successors::Links,
    testing::MemorySource,
};

const FLOOR: Timestamp = Timestamp::from_millis(1_000_000);

fn view_of(name: &str) -> ValueQuery {
    ValueQuery {
        subject: SubjectId::of_name(name),
        members: None,
        upto: None,
        limit: 10_000,
    }
}

fn archive() -> ScreenSource {
    ScreenSource {
        node: secret(1).node_id(),
        takes_requests: true,
        is_complete: true,
        present: FLOOR,
        floor: Some(FLOOR),
        outside: SetSum::EMPTY,
        has_skipped: false,
        cached_messages: 0,
    }
}

fn plan(archive: &ScreenSource, views: Vec<ValueQuery>) -> Step {
    let goal = ScreenGoal {
        messages: 50,
        bytes: 100_000,
        views,
    };
    let empty = MemorySource::new(1).view(topic()).unwrap();
    goal.plan(&*empty, archive).unwrap().0
}

fn question(views: Vec<ValueQuery>) -> Box<Question> {
    match plan(&archive(), views) {
        Step::Ask(question) => question,
        Step::Store(edit) => panic!("{edit:?}"),
    }
}

fn ask(stored: &[Verified<Entry>], request: &ScreenRequest) -> Result<ScreenChange, crate::Fault> {
    let view = MemorySource::with(2, stored).view(topic()).unwrap();
    answer(&*view, request, secret(2).node_id())
}

#[test]
fn nothing_is_asked_if_the_cache_has_the_screen_or_the_provider_is_of_release_0_3() {
    let full = ScreenSource {
        cached_messages: 50,
        ..archive()
    };
    let whole = ScreenSource {
        floor: None,
        ..archive()
    };
    let earlier = ScreenSource {
        takes_requests: false,
        ..archive()
    };
    for archive in [full, whole, earlier] {
        assert_matches!(plan(&archive, Vec::new()), Step::Store(None));
    }
}

#[test]
fn only_what_the_client_lacks_is_sent() {
    let mut chain = Chain::new(3);
    let mut stored = vec![chain.at(1).next(&[0; 70_000]), chain.at(2).next(b"small")];
    let mut request = question(Vec::new()).request;
    let first = ask(&stored, &request).unwrap().added;
    assert!(first.iter().all(|entry| entry.size() < 1_000));
    let fingerprint = |entry: &WireEntry| Fingerprint::of(&entry.hash(), entry.items());
    request.held = first.iter().map(fingerprint).collect();
    assert_eq!(ask(&stored, &request), Ok(ScreenChange::default()));

    stored.push(chain.at(3).next(b"new"));
    request.messages = 2;
    let expected = ScreenChange {
        dropped: vec![0],
        added: vec![stored[2].to_wire()],
    };
    assert_eq!(ask(&stored, &request), Ok(expected));
}

#[test]
fn no_member_and_no_view_crowds_the_others_out() {
    let large = "x".repeat(10_000);
    let mut stored = Vec::new();
    for member in 10..30 {
        stored.push(
            Chain::new(member)
                .at(1)
                .set("profile", "name", Some("a name")),
        );
    }
    let mut flooder = Chain::new(3);
    for key in 0..50 {
        for subject in ["profile", "list"] {
            stored.push(flooder.at(2).set(subject, &key.to_string(), Some(&large)));
        }
    }
    let request = question(vec![view_of("list"), view_of("profile")]).request;
    let added = ask(&stored, &request).unwrap().added;
    assert!(
        stored[..20]
            .iter()
            .all(|name| added.contains(&name.to_wire()))
    );
    assert!(added.len() > 20);
    assert!(added.iter().map(WireEntry::size).sum::<usize>() <= 50_000);
}

#[test]
fn a_request_or_an_answer_beyond_the_limits_is_a_violation() {
    let mut request = question(Vec::new()).request;
    request.views = vec![view_of("list"); SCREEN_VIEWS_MAX + 1];
    assert_eq!(ask(&[], &request), Err(Violation::RefreshForm.into()));

    let mut chain = Chain::new(3);
    let adding = |entry: Verified<Entry>| ScreenChange {
        dropped: Vec::new(),
        added: vec![entry.to_wire()],
    };
    let unheld = ScreenChange {
        dropped: vec![0],
        added: Vec::new(),
    };
    for (change, violation) in [
        (unheld, Violation::RefreshForm),
        (
            adding(chain.retract(EntryHash::MAX)),
            Violation::RefreshForm,
        ),
        (
            adding(chain.next(&vec![0; SCREEN_BYTES_MAX])),
            Violation::TooManyEntries,
        ),
    ] {
        let result = change
            .authenticate(topic(), &mut KeyCache::new(), &Links::default())
            .and_then(|added| question(Vec::new()).on_answer(&change.dropped, added.verified));
        assert_eq!(result, Err(violation.into()));
    }
}
