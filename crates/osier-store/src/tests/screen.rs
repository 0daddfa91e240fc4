//! A light node's saved screen (`LGT-19`).

use osier_core::{
    Entry, Seq, StoreId, SubjectId, Timestamp, Verified,
    testing::{Chain, topic},
};
use osier_view::{CacheEdit, OwnBudget, ScreenEdit, ScreenPart, View};

use super::retraction::{assert_clean, is_in_a_file};
use crate::{Batch, Store, schema::key};

const ID: StoreId = StoreId::from_bytes([8; 16]);

fn edit(store: &Store, edit: CacheEdit) {
    let mut batch = Batch::new();
    batch.edit_cache(topic(), edit);
    store.commit(&batch).unwrap();
    assert_clean(store);
}

fn save(store: &Store, entries: &[&Verified<Entry>]) {
    let refresh = CacheEdit::Refresh {
        floor: Some(Timestamp::default()),
        evicted: Vec::new(),
        withdrawn: Vec::new(),
        uncached: None,
        quarantine: Box::default(),
        own: OwnBudget {
            bytes: 0,
            outbox: Seq::FIRST,
        },
        screen: Some(Box::new(ScreenEdit {
            outline: Some(vec![1]),
            entries: entries.iter().copied().cloned().collect(),
        })),
    };
    edit(store, refresh);
}

fn commit(store: &Store, entry: Verified<Entry>) {
    let mut batch = Batch::new();
    batch.extend([entry]);
    store.commit(&batch).unwrap();
}

fn saved(store: &Store, part: ScreenPart) -> usize {
    let view = store.snapshot(topic()).unwrap();
    view.screen_entries(part).unwrap().len()
}

#[test]
fn a_screen_is_read_by_subject_and_is_no_part_of_the_log() {
    let store = Store::in_memory(ID).unwrap();
    let mut chain = Chain::new(1);
    let (message, name) = (chain.next(b"text"), chain.set("profile", "name", Some("a")));
    save(&store, &[&message, &name]);
    let of = |name| ScreenPart::Values(SubjectId::of_name(name));
    let parts = [
        ScreenPart::All,
        ScreenPart::Messages,
        of("profile"),
        of("other"),
    ];
    assert_eq!(parts.map(|part| saved(&store, part)), [2, 1, 1, 0]);
    assert_eq!(store.snapshot(topic()).unwrap().summary().set.count(), 0);
    edit(&store, CacheEdit::End);
    assert_eq!(saved(&store, ScreenPart::All), 0);
}

/// `RET-6`.
#[test]
fn retracted_and_replaced_text_leaves_the_file() {
    let dir = tempfile::tempdir().unwrap();
    let store = Store::open(&dir.path().join("store"), ID).unwrap();
    let mut chain = Chain::new(1);
    let texts = [
        "retracted before",
        "retracted after",
        "scrolled away",
        "still here",
    ];
    let [before, after, away, kept] = texts.map(|text| chain.next(text.as_bytes()));
    commit(&store, chain.retract(before.hash()));
    save(&store, &[&before, &after, &away, &kept]);
    save(&store, &[&before, &after, &kept]);
    commit(&store, chain.retract(after.hash()));
    commit(&store, Chain::new(2).retract(kept.hash()));
    drop(store);
    let found = texts.map(|text| is_in_a_file(dir.path(), text));
    assert_eq!(found, [false, false, false, true]);
}

#[test]
fn a_screen_whose_cache_an_earlier_release_has_ended_goes_when_the_store_opens() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("store");
    let store = Store::open(&path, ID).unwrap();
    save(&store, &[&Chain::new(1).next(b"left behind")]);
    let ended = store.write("end a cache in", |txn| {
        let no = txn.tables.number_or_unknown(&topic())?;
        txn.tables.cache.remove(&key::topic(no))?;
        Ok(())
    });
    ended.unwrap();
    drop(store);
    assert!(is_in_a_file(dir.path(), "left behind"));
    assert_eq!(saved(&Store::open(&path, ID).unwrap(), ScreenPart::All), 0);
    assert!(!is_in_a_file(dir.path(), "left behind"));
}
