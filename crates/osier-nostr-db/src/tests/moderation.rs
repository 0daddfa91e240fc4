//! Whose records count, what they remove, and that it stays removed.

use osier_core::{
    DropReason, Entry, EntryDraft, NodeId, Seq, Timestamp, Verified,
    testing::{secret, topic},
};
use osier_nostr::{
    Event, Hidden,
    moderation::{Action, Category, ENTRY_KIND, Record, Subject, Verb},
    testing,
};
use osier_store::testing::SimDisk;

use super::{
    drop::{gone, take},
    support::{EntryWriter, Fixture, seconds, viewer},
};
use crate::{Admission, Settings};

const GONE: Option<DropReason> = Some(DropReason::Deleted);

fn node(n: u64) -> NodeId {
    secret(n).node_id()
}

pub(super) fn identified(fixture: Fixture) -> Fixture {
    fixture.index.identify(node(1)).unwrap();
    fixture
}

/// Returns the number of events removed.
pub(super) fn act(fixture: &Fixture, verb: Verb, subject: Subject) -> u64 {
    let action = Action::new(verb, subject, "").unwrap();
    fixture
        .index
        .moderate(&[action], None, 10_000)
        .unwrap()
        .removed
}

/// The first entry of node `n`.
fn records(n: u64, records: &[(u64, Verb, Subject)]) -> Verified<Entry> {
    let item = |&(time_ms, verb, subject): &(u64, Verb, Subject)| {
        let action = Action::new(verb, subject, "").unwrap();
        Record {
            action,
            time_ms,
            by: None,
        }
        .to_json()
        .into()
    };
    let draft = EntryDraft {
        topic: topic(),
        seq: Seq::FIRST,
        prev: None,
        deps: Vec::new(),
        time: Timestamp::from_millis(1),
        kind: ENTRY_KIND,
        items: records.iter().map(item).collect(),
    };
    draft.sign(&secret(n)).unwrap()
}

fn is_removed(fixture: &Fixture, event: &Event) -> bool {
    fixture.view().admit(event, seconds(9)).unwrap() == Admission::Hidden(Hidden::Removed)
}

/// MOD-2, MOD-3.
#[test]
fn event_record_and_follow_may_come_in_any_order() {
    let note = testing::note(1, 1, "illegal");
    for order in ["erf", "efr", "ref", "rfe", "fer", "fre"] {
        let mut fixture = identified(Fixture::new());
        for step in order.chars() {
            match step {
                'e' => fixture.commit_one(&note),
                'r' => take(
                    &fixture,
                    &[records(2, &[(1, Verb::Remove, Subject::Event(note.id()))])],
                    &[],
                ),
                _ => {
                    assert!(!is_removed(&fixture, &note), "{order}");
                    act(&fixture, Verb::Follow, Subject::Node(node(2)));
                }
            }
            fixture.check();
        }
        assert_eq!(fixture.count("{}", &viewer(&[]), 9), 0, "{order}");
        assert!(fixture.index.take_removal_flag());
        assert_eq!(fixture.index.erase_removed().unwrap(), 1, "{order}");
        assert!(fixture.view().unfollowed().unwrap().is_empty());
    }
}

/// MOD-1, MOD-202.
#[test]
fn a_followed_node_cannot_overrule_the_operator() {
    let fixture = identified(Fixture::new());
    let [first, second] = [1, 2].map(|n| Subject::Key(testing::pubkey(n)));
    let everyone = Subject::parse(Category::Address, "0.0.0.0/0").unwrap();
    let moderator = Subject::Node(node(2));
    let friend = Subject::Node(node(3));
    act(&fixture, Verb::Follow, moderator);
    let shared = [
        (1 << 47, Verb::Ban, first),
        (u64::MAX, Verb::Ban, first),
        (1, Verb::Ban, second),
        (1, Verb::Ban, everyone),
        (1, Verb::Follow, friend),
    ];
    take(&fixture, &[records(2, &shared)], &[]);
    for subject in [everyone, friend] {
        assert_eq!(fixture.view().rule(subject).unwrap(), None);
    }
    let banned = || [1, 2].map(|n| fixture.index.lists().bans_key(&testing::pubkey(n)));
    assert_eq!(banned(), [true, true]);
    act(&fixture, Verb::Clear, first);
    assert_eq!(banned(), [false, true]);
    act(&fixture, Verb::Clear, moderator);
    assert_eq!(banned(), [false, false]);
    act(&fixture, Verb::Follow, moderator);
    assert_eq!(banned(), [false, true]);

    let log = fixture.view().moderation_log(None, 99).unwrap();
    assert_eq!(log.len(), 6);
    let cursor = log[1].cursor().to_string().parse().ok();
    assert_eq!(fixture.view().moderation_log(cursor, 2).unwrap(), log[2..4]);
}

/// MOD-3, MOD-203, MOD-5.
#[test]
fn removing_a_key_erases_even_hidden_copies_and_outlasts_a_rebuild() {
    let disk = SimDisk::new();
    let mut fixture = identified(Fixture::on(&disk, Settings::default()));
    let key = testing::pubkey(1);
    let names_key: &[&[&str]] = &[&["p", &key.to_string()]];
    let note = testing::note(1, 1, "");
    let profile = testing::event(1, 2, 0, &[], "");
    let theirs = [
        note.clone(),
        testing::event(1, 1, 0, &[], "replaced"),
        testing::event(1, 3, 5, &[&["e", &profile.id().to_string()]], ""),
        profile,
        testing::event(1, 1 << 50, 3, &[], "postdated"),
        testing::event(1, 1, 4, &[], "gated"),
        testing::event(2, 2, 6, names_key, note.json()),
    ];
    fixture.commit(&theirs);
    fixture.commit(&[1, 4, 6].map(|kind| testing::event(2, 2, kind, names_key, "stays")));
    assert_eq!(act(&fixture, Verb::Remove, Subject::Key(key)), 4);
    act(&fixture, Verb::Ban, Subject::Key(key));
    // The node stops before it has erased anything.
    drop(fixture);

    let fixture = identified(Fixture::on(&disk, Settings::default()));
    assert!(fixture.index.take_removal_flag() && fixture.index.lists().bans_key(&key));
    fixture.index.erase_removed().unwrap();
    assert_eq!(gone(&fixture), [&[GONE; 7][..], &[None; 3]].concat());
    fixture.check();
    fixture.index.rebuild(&mut |_, _| {}).unwrap();
    let again = theirs.iter().map(Event::to_bytes).collect();
    take(&fixture, &[EntryWriter::new(2).entry(topic(), again)], &[]);
    assert_eq!(fixture.index.erase_removed().unwrap(), 7);
    fixture.check();
    act(&fixture, Verb::Clear, Subject::Key(key));
    assert!(!is_removed(&fixture, &note));
}

/// MOD-7.
#[test]
fn reports_are_open_until_they_are_settled() {
    let mut fixture = identified(Fixture::new());
    let note = testing::note(1, 1, "");
    let event = Subject::Event(note.id());
    let key = Subject::Key(note.pubkey());
    let tags: &[&[&str]] = &[&["p", &key.to_string()], &["e", &event.to_string(), "spam"]];
    let report = |by, at, tags| testing::event(by, at, 1984, tags, "");
    let open = |fixture: &Fixture| {
        let open = fixture.view().reports().unwrap().open.into_iter();
        open.map(|reported| (reported.subject, reported.reporters.len()))
            .collect::<Vec<_>>()
    };
    fixture.commit(&[
        note,
        report(2, 2, tags),
        report(2, 3, tags),
        report(3, 3, tags),
        report(2, 4, &tags[..1]),
    ]);
    assert_eq!(open(&fixture), [(event, 2), (key, 1)]);
    act(&fixture, Verb::Dismiss, event);
    act(&fixture, Verb::Ban, key);
    assert_eq!(open(&fixture), []);
    fixture.commit_one(&report(4, 11, tags));
    assert_eq!(open(&fixture), [(event, 1)]);
    act(&fixture, Verb::Remove, event);
    assert_eq!(open(&fixture), []);
}
