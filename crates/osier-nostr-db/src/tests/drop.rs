//! Texts that leave the log: what is shown, here and at nodes that come later, stays the same.

use bytes::Bytes;
use osier_core::{DropReason, Entry, Item, SignedEntry, TopicId, Verified, testing::topic};
use osier_nostr::{Event, EventId};
use osier_store::{Batch, ItemReader, Lsn};
use proptest::{prelude::*, sample::Index, test_runner::Config};

use super::{
    generate::history,
    support::{EntryWriter, Fixture, author, event, seconds, viewer},
};

/// After every expiration that histories have.
const LATE: u64 = 25;

fn log_of(fixture: &Fixture) -> Vec<Verified<Entry>> {
    let txn = fixture.store().begin_read().unwrap();
    let number = fixture.store().topic_number(&txn, &topic()).unwrap();
    let Some(number) = number else {
        return Vec::new();
    };
    let reader = ItemReader::open(&txn).unwrap();
    let page = reader.entries(number, Lsn::START, usize::MAX, usize::MAX);
    let read = |(_, wire)| SignedEntry::parse(wire).unwrap().trust_stored();
    page.unwrap().into_iter().map(read).collect()
}

/// Why each item has gone, in order; none for those that are held.
pub(super) fn gone(fixture: &Fixture) -> Vec<Option<DropReason>> {
    let log = log_of(fixture);
    let items = log.iter().flat_map(|entry| entry.items());
    items.map(Item::reason).collect()
}

/// Takes entries in, as from a session; unsigned events are verified by nothing but a vouching.
pub(super) fn take(fixture: &Fixture, entries: &[Verified<Entry>], events: &[Event]) {
    for entry in entries {
        for event in events {
            fixture.index.db().mark_verified(event);
        }
        let mut batch = Batch::new();
        batch.push(entry.clone());
        fixture.store().commit(&batch).unwrap();
    }
}

fn drop_all(fixture: &Fixture, now: u64) {
    fixture.index.purge(seconds(now)).unwrap();
    fixture.index.drop_hidden().unwrap();
}

fn check(fixture: &Fixture, events: &[Event]) {
    for event in events {
        fixture.index.db().mark_verified(event);
    }
    let report = fixture.index.check(&mut |_, _| {}).unwrap();
    assert!(report.is_clean(), "{:#?}", report.findings);
}

/// NOS-211, NOS-249: what is hidden for good goes, each with its reason, and nothing else.
#[test]
fn permanently_hidden_bodies_leave_the_log() {
    let mut fixture = Fixture::new();
    let d: &[&[&str]] = &[&["d", "x"]];
    let note = event(1, 1, 1, &[], "to be deleted");
    let old = event(1, 2, 30_000, d, "old");
    let new = event(1, 3, 30_000, d, "new");
    let soon = event(2, 4, 1, &[&["expiration", "9"]], "soon over");
    let theirs = event(3, 5, 1, &[], "to be forgotten");
    let kept = event(2, 6, 1, &[], "kept");
    fixture.commit(&[note.clone(), old, new.clone(), soon, theirs, kept]);
    fixture.commit_one(&note);
    let delete = event(1, 7, 5, &[&["e", &note.id().to_string()]], "");
    let vanish = event(3, 8, 62, &[&["relay", "ALL_RELAYS"]], "");
    fixture.commit(&[delete, vanish]);
    assert_eq!(gone(&fixture), [None; 9]);
    drop_all(&fixture, 9);
    let reasons = [
        Some(DropReason::Deleted),
        Some(DropReason::Replaced),
        None,
        Some(DropReason::Expired),
        Some(DropReason::Vanished),
        None,
        Some(DropReason::Deleted),
        None,
        None,
    ];
    assert_eq!(gone(&fixture), reasons, "the copy too");
    fixture.check();
    assert_eq!(fixture.index.drop_hidden().unwrap(), 0);

    // The newest version is hidden and stays for its grace period: it keeps older ones away.
    let delete = event(1, 9, 5, &[&["e", &new.id().to_string()]], "");
    fixture.commit_one(&delete);
    drop_all(&fixture, 9);
    assert_eq!(gone(&fixture)[..9], reasons);
    // Deleted by its address, up to its second, it need not.
    let address = format!("30000:{}:x", author(1));
    fixture.commit_one(&event(1, 10, 5, &[&["a", &address]], ""));
    let newer = event(1, 9, 30_000, d, "dated before the deletion");
    fixture.commit_one(&newer);
    drop_all(&fixture, 9);
    assert_eq!(gone(&fixture).last(), Some(&Some(DropReason::Deleted)));
    fixture.check();
}

/// NOS-211: what one topic says takes no text out of another, whose nodes may never hear it.
#[test]
fn a_text_stays_where_nothing_hides_it() {
    let other = TopicId::from_bytes([8; 32]);
    let old = event(1, 2, 0, &[], "old");
    let note = event(1, 2, 1, &[], "note");
    let hiding = [
        event(1, 3, 0, &[], "new"),
        event(1, 4, 5, &[&["e", &note.id().to_string()]], ""),
    ];
    let texts = |events: &[Event]| events.iter().map(Event::to_bytes).collect();
    for hiding_first in [true, false] {
        let fixture = Fixture::new();
        let mut writer = EntryWriter::new(1);
        let mut entries = [
            writer.entry(other, texts(&hiding)),
            writer.entry(topic(), texts(&[old.clone(), note.clone()])),
        ];
        if !hiding_first {
            entries.reverse();
        }
        let all = [&hiding[..], &[old.clone(), note.clone()]].concat();
        take(&fixture, &entries, &all);
        drop_all(&fixture, 9);
        assert_eq!(gone(&fixture), [None, None], "hiding first: {hiding_first}");
        assert_eq!(shown(&fixture)[0].len(), 2);

        // The outbox has the deletion that the topic lacks, also after a rebuild.
        assert_eq!(
            fixture.index.outbox(None).unwrap().unwrap().events,
            hiding[1..]
        );
        for event in &all {
            fixture.index.db().mark_verified(event);
        }
        fixture.index.rebuild(&mut |_, _| {}).unwrap();
        let batch = fixture.index.outbox(None).unwrap().unwrap();
        assert_eq!(batch.topic, Some(topic()));
        assert!(fixture.index.outbox(Some(&batch)).unwrap().is_none());
        let copies = batch.events.iter().map(Event::to_bytes);
        take(&fixture, &[writer.entry(topic(), copies.collect())], &all);
        fixture.index.acknowledge(&batch).unwrap();
        assert!(fixture.index.outbox(None).unwrap().is_none());
        drop_all(&fixture, 9);
        assert_eq!(gone(&fixture), [None, Some(DropReason::Deleted), None]);
    }
}

/// NOS-211: a gift wrap's signer is a throwaway key, so its recipient's requests must be found.
#[test]
fn a_late_gift_wrap_leaves_the_log() {
    let wrap = event(2, 1, 1_059, &[&["p", &author(1).to_string()]], "");
    for (kind, tag, reason) in [
        (5, ["e", &wrap.id().to_string()], DropReason::Deleted),
        (62, ["relay", "ALL_RELAYS"], DropReason::Vanished),
    ] {
        let mut fixture = Fixture::new();
        fixture.commit_one(&event(1, 2, kind, &[&tag], ""));
        fixture.commit_one(&wrap);
        drop_all(&fixture, 9);
        assert_eq!(gone(&fixture), [None, Some(reason)]);
    }
}

fn shown(fixture: &Fixture) -> Vec<Vec<EventId>> {
    let viewers = [&[][..], &[0], &[1, 2, 3]];
    let all = viewers.map(|keys| fixture.ids("{}", &viewer(keys), LATE));
    all.to_vec()
}

fn entries_of(writer: &mut EntryWriter, events: &[Event], a_few: usize) -> Vec<Verified<Entry>> {
    let entry = |events: &[Event]| {
        let items: Vec<Bytes> = events.iter().map(Event::to_bytes).collect();
        writer.entry(topic(), items)
    };
    events.chunks(a_few).map(entry).collect()
}

proptest! {
    #![proptest_config(Config { cases: 300, ..Config::default() })]

    /// NOS-211: a node that drops, one that gets its log from it, and one that drops
    /// nothing show the same, also after everything has come again in another entry.
    #[test]
    fn dropping_bodies_changes_no_answer(
        events in history(24), at in any::<Index>(), a_few in 1_usize..5,
        again in prop::collection::vec(any::<Index>(), 0..12),
    ) {
        let (early, late) = events.split_at(at.index(events.len()));
        let repeated: Vec<Event> = again.iter().map(|at| events[at.index(events.len())].clone())
            .collect();
        let first = entries_of(&mut EntryWriter::new(1), early, a_few);
        let mut writer = EntryWriter::new(2);
        let second = entries_of(&mut writer, late, a_few);
        let third = entries_of(&mut writer, &repeated, a_few);
        let drops = Fixture::new();
        let joins = Fixture::new();
        let keeps = Fixture::new();
        take(&drops, &first, &events);
        drop_all(&drops, LATE);
        take(&joins, &log_of(&drops), &events);
        take(&keeps, &first, &events);
        for entries in [&second, &third] {
            for fixture in [&drops, &joins, &keeps] {
                take(fixture, entries, &events);
            }
            drop_all(&drops, LATE);
            prop_assert_eq!(shown(&drops), shown(&keeps));
            prop_assert_eq!(shown(&joins), shown(&keeps));
        }
        check(&drops, &events);
        check(&joins, &events);
    }
}
