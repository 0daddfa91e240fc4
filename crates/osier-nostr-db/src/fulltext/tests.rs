use std::{
    fs,
    path::PathBuf,
    slice::from_ref,
    sync::Arc,
    time::{Duration, Instant},
};

use osier_core::{
    DropReason, Entry, EntryDraft, Seq, SignedEntry, Timestamp, Verified, WireEntry,
    testing::{secret, topic},
};
use osier_nostr::{
    CountAnswer, ENTRY_KIND, Event, Filter, Page, Seconds,
    groups::Groups,
    nip::nip17::{Gate, Viewer},
    testing::{draft, event, note, pubkey},
};
use osier_store::{Batch, Projection, StoreId, StoreOptions, testing::SimDisk};
use tempfile::TempDir;

use crate::{
    EventDb, EventIndex, Settings,
    fulltext::{Search, SearchCount, SearchIndex, follower::Follower, limit, schema},
};

const RELAY: u8 = 99;
const NOW: Seconds = Seconds::ZERO.after(1_000);

/// Both indexes, with a follower that runs only when told to.
struct Fixture {
    events: EventIndex,
    index: SearchIndex,
    follower: Follower,
    viewer: Viewer,
    entries: u64,
    dir: TempDir,
}

impl Fixture {
    fn new() -> Self {
        let gate = Gate::default().with_groups(Groups::new(pubkey(RELAY)));
        let db = EventDb::new(Settings {
            gate,
            ..Settings::default()
        });
        let options = StoreOptions::new().projection(Arc::clone(&db) as Arc<dyn Projection>);
        let store = SimDisk::new().open(options, StoreId::from_bytes([5; 16]));
        let events = db.attach(&store.unwrap(), &mut |_, _| {}).unwrap();
        let mut fixture = Self::open(events, 0, TempDir::new().unwrap());
        fixture.follow();
        fixture
    }

    fn open(events: EventIndex, entries: u64, dir: TempDir) -> Self {
        let index = SearchIndex::new(&events).unwrap();
        let follower = Follower::open(dir.path(), events.clone(), index.clone()).unwrap();
        Self {
            viewer: Viewer::new(events.db().settings().gate.clone()),
            events,
            index,
            follower,
            entries,
            dir,
        }
    }

    /// Loses the journal, as a crash would.
    fn restart(self) -> Self {
        drop((self.follower, self.index));
        Self::open(self.events, self.entries, self.dir)
    }

    fn store(&mut self, events: &[Event]) {
        let entry = self.entry(events);
        self.commit(entry);
    }

    fn entry(&mut self, events: &[Event]) -> Verified<Entry> {
        for event in events {
            self.events.db().mark_verified(event);
        }
        self.entries += 1;
        let draft = EntryDraft {
            topic: topic(),
            seq: Seq::FIRST,
            prev: None,
            deps: Vec::new(),
            time: Timestamp::from_millis(1_700_000_000_000),
            kind: ENTRY_KIND,
            items: events.iter().map(Event::to_bytes).collect(),
        };
        draft.sign(&secret(self.entries)).unwrap()
    }

    fn commit(&self, entry: Verified<Entry>) {
        let mut batch = Batch::new();
        batch.push(entry);
        self.events.store().commit(&batch).unwrap();
    }

    fn follow(&mut self) {
        self.follow_after(Duration::ZERO);
    }

    fn follow_after(&mut self, time: Duration) {
        while self.follower.step(Instant::now() + time).unwrap() {}
    }

    /// The times of the results, and whether they are all.
    fn search(&self, filters: &[Filter]) -> (Vec<u64>, bool) {
        let pages = filters.iter().map(|filter| Page {
            filter: filter.clone(),
            events_max: filter.limit().unwrap_or(500),
            whole_second: false,
        });
        let view = self.events.view().unwrap();
        let mut search = Search::new(&self.index, &view, pages.collect(), &self.viewer, NOW);
        let mut times = Vec::new();
        while let Some(events) = search.step().unwrap() {
            times.extend(events.iter().map(|event| event.created_at().get()));
        }
        (times, search.is_drained())
    }

    fn count(&self, filters: Vec<Filter>) -> CountAnswer {
        let view = self.events.view().unwrap();
        let mut count = SearchCount::new(&self.index, &view, filters, &self.viewer, NOW);
        (0..100).find_map(|_| count.next(100).unwrap()).unwrap()
    }

    fn dictionaries(&self) -> Vec<PathBuf> {
        let files = fs::read_dir(&self.dir)
            .unwrap()
            .map(|file| file.unwrap().path());
        files
            .filter(|path| path.extension() == Some("term".as_ref()))
            .collect()
    }

    /// Counts deleted documents too.
    fn files_have(&self, word: &str) -> bool {
        let searcher = self.index.snapshot().unwrap().searcher;
        let segments = searcher.segment_readers().len();
        assert_eq!(self.dictionaries().len(), segments, "leftover files");
        searcher.doc_freq(&schema::words(word)[0]).unwrap() > 0
    }
}

fn query(text: &str) -> Filter {
    Filter::default().with_search(text)
}

fn deletion(target: &Event) -> Event {
    event(1, 99, 5, &[&["e", &target.id().to_string()]], "")
}

/// NOS-235: by relevance, then by time, whether or not the events are indexed yet.
#[test]
fn the_best_match_comes_first() {
    let mut fixture = Fixture::new();
    fixture.store(&[note(1, 1, "fox fox"), note(1, 4, "a fox in a long story")]);
    assert_eq!(fixture.search(&[query("fox")]), (vec![1, 4], true));
    fixture.follow();
    let expired = event(1, 5, 1, &[&["expiration", "9"]], "fox fox fox");
    fixture.store(&[note(1, 2, "a fox"), note(1, 3, "a fox"), expired]);
    for _ in 0..2 {
        assert_eq!(fixture.search(&[query("fox")]), (vec![1, 3, 2, 4], true));
        let limited = query("fox").with_limit(Some(2));
        assert_eq!(fixture.search(&[limited]), (vec![1, 3], false));
        let both = [query("story"), query("fox").with_limit(Some(4))];
        assert_eq!(fixture.search(&both), (vec![4, 1, 3, 2], true));
        fixture.follow();
    }
}

#[test]
fn search_results_agree_with_the_filter() {
    let words = ["red ", "Fox ", "東", "京", "ข้าว", "⚡"];
    let make = |n: u8| {
        let text = [n % 6, n / 6 % 6, n / 36].map(|at| words[usize::from(at)]);
        let kind = [1, 1, 42, 7, 4][usize::from(n % 5)];
        let tag = (n % 7).to_string();
        event(n % 11, n.into(), kind, &[&["r", &tag]], &text.concat())
    };
    let events: Vec<Event> = (0..216).map(make).collect();
    let mut fixture = Fixture::new();
    for batch in events.chunks(20) {
        fixture.follow();
        fixture.store(batch);
    }
    assert!(fixture.dictionaries().len() < 8, "segments are merged");
    let parse = |text| Filter::parse(text).unwrap();
    for filter in [
        Filter::default(),
        Filter::default().with_authors([pubkey(1), pubkey(2)]),
        Filter::default().with_ids(events[..40].iter().map(Event::id)),
        parse(r##"{"kinds":[42,4],"#r":["1","2","3"]}"##),
        parse(r#"{"since":6,"until":120}"#),
    ] {
        for text in [
            "fox",
            "fox red",
            "\"red fox\"",
            "東京",
            "東東",
            "ข้าว ⚡",
            "?",
        ] {
            let filter = filter.clone().with_search(text);
            let expected = events.iter().filter(|event| filter.matches(event));
            let expected: Vec<_> = expected.map(|event| event.created_at().get()).collect();
            let (mut found, is_drained) = fixture.search(from_ref(&filter));
            found.sort_unstable();
            assert_eq!((found, is_drained), (expected, true), "{filter}");
        }
    }
}

/// NOS-50.
#[test]
fn hidden_words_leave_the_files_and_private_ones_never_enter() {
    let mut fixture = Fixture::new();
    let regret = note(1, 1, "regret");
    let alone = note(1, 6, "alone");
    let article = |at, text| event(1, at, 30_023, &[], text);
    for batch in [
        &[
            regret.clone(),
            note(1, 2, "kept"),
            event(1, 3, 4, &[], "secret"),
        ][..],
        &[article(4, "draft"), note(1, 5, "kept")],
        from_ref(&alone),
    ] {
        fixture.store(batch);
        fixture.follow();
    }
    assert!(fixture.files_have("regret") && !fixture.files_have("secret"));
    fixture.store(&[deletion(&regret), deletion(&alone), article(7, "final")]);
    assert_eq!(
        fixture.search(&[query("regret"), query("draft")]),
        (vec![], true)
    );
    fixture.follow();
    assert!(!fixture.files_have("regret") && !fixture.files_have("alone"));
    assert!(
        fixture.files_have("draft"),
        "a new version rewrites nothing"
    );
    fixture.follow_after(limit::OUTDATED_KEPT);
    assert!(!fixture.files_have("draft"));
    assert_eq!(fixture.search(&[query("kept")]), (vec![5, 2], true));
}

/// RET-9.
#[test]
fn retracted_words_leave_the_files_at_once() {
    let mut fixture = Fixture::new();
    let mut author = osier_core::testing::Chain::new(99);
    let items = vec![note(1, 1, "regret").to_bytes()];
    let entry = author.next_of(ENTRY_KIND, items);
    fixture.commit(entry.clone());
    fixture.store(&[note(1, 2, "kept")]);
    fixture.follow();
    assert!(fixture.files_have("regret"));
    fixture.commit(author.retract(entry.hash()));
    fixture.follow();
    assert!(!fixture.files_have("regret") && fixture.files_have("kept"));
}

/// NOS-236: results are partial until a sweep has repaired what the journal lost.
#[test]
fn a_sweep_follows_a_restart_or_a_gap() {
    let mut fixture = Fixture::new();
    let regret = note(1, 1, "fox regret");
    fixture.store(&[regret.clone(), note(1, 2, "fox")]);
    fixture.follow();
    fixture.store(&[deletion(&regret), note(1, 3, "fox")]);
    fixture = fixture.restart();
    for _ in 0..2 {
        assert!(!fixture.search(&[query("fox")]).1);
        assert!(fixture.count(vec![query("fox")]).approximate);
        fixture.follow();
        assert_eq!(fixture.search(&[query("fox")]), (vec![3, 2], true));
        assert!(!fixture.files_have("regret"));
        assert_eq!(fixture.index.snapshot().unwrap().searcher.num_docs(), 2);
        fixture.events.rebuild(&mut |_, _| {}).unwrap();
    }
}

#[test]
fn a_truncated_backlog_is_reported() {
    let mut fixture = Fixture::new();
    fixture.store(&[note(1, 1, "a"), note(1, 2, "b")]);
    fixture.events.view().unwrap();
    let journal = fixture.index.journal();
    journal.take();
    assert!(journal.backlog(2).1 && !journal.backlog(1).1);
}

#[test]
fn a_damaged_index_is_rebuilt() {
    let mut fixture = Fixture::new();
    fixture.store(&[note(1, 1, "fox")]);
    fixture.follow();
    let file = fixture.dictionaries().remove(0);
    let mut bytes = fs::read(&file).unwrap();
    bytes[17] ^= 1;
    fs::write(&file, bytes).unwrap();
    fixture = fixture.restart();
    fixture.follow();
    assert!(!file.exists());
    assert_eq!(fixture.search(&[query("fox")]), (vec![1], true));
}

#[test]
fn a_count_covers_the_union() {
    let mut fixture = Fixture::new();
    fixture.store(&[note(1, 1, "red fox"), note(2, 2, "fox"), note(2, 3, "hen")]);
    fixture.follow();
    let author = Filter::default().with_authors([pubkey(2)]);
    for (filters, count) in [
        (vec![query("fox"), query("red")], 2),
        (vec![query("fox").with_limit(Some(1))], 1),
        (vec![query("fox"), author], 3),
    ] {
        assert_eq!(fixture.count(filters), CountAnswer::exact(count));
    }
}

/// GRP-4: they neither displace a visible match nor cost its `finish`.
#[test]
fn unreadable_group_messages_are_not_ranked() {
    let mut fixture = Fixture::new();
    let message = |at| draft(at, 9, &[&["h", "closed"]], "fox").unsigned(&pubkey(1));
    let messages: Vec<_> = (2..limit::SPARE_CANDIDATES as u64 + 9)
        .map(message)
        .collect();
    messages.chunks(256).for_each(|batch| fixture.store(batch));
    fixture.store(&[note(1, 1, "a fox")]);
    fixture.follow();
    let best = [query("fox").with_limit(Some(1))];
    assert_eq!(fixture.search(&best), (vec![1], true));
    fixture.viewer.authenticate(pubkey(RELAY));
    let newest = messages.last().unwrap().created_at().get();
    assert_eq!(fixture.search(&best), (vec![newest], false));
}

/// NOS-50: unlike deletions, which rewrite one segment per commit.
#[test]
fn all_removals_by_moderators_are_erased_in_one_commit() {
    let mut fixture = Fixture::new();
    let ids = [1, 2].map(|at| {
        let illegal = note(1, at, "illegal");
        fixture.store(&[illegal.clone(), note(1, at, "kept")]);
        fixture.follow();
        illegal.id()
    });
    fixture.events.identify(secret(1).node_id()).unwrap();
    fixture
        .events
        .remove_events(&ids, pubkey(RELAY), "", NOW)
        .unwrap();
    fixture.follow();
    assert!(!fixture.files_have("illegal") && fixture.files_have("kept"));
}

/// CMP-43: the entry leaves the event index and returns, and each of its events is found once.
#[test]
fn text_that_arrives_later_is_found_once() {
    let mut fixture = Fixture::new();
    let full = fixture.entry(&[note(1, 1, "willow"), note(1, 2, "willow")]);
    let mut items = full.items().to_vec();
    items[1] = items[1].gone(DropReason::Deleted);
    let wire = WireEntry::from_parts(full.header_bytes().clone(), &full.signature(), items);
    fixture.commit(SignedEntry::parse(wire).unwrap().trust_stored());
    fixture.follow();
    let filters = [query("willow")];
    assert_eq!(fixture.search(&filters), (vec![1], true));

    fixture.commit(full);
    // First from the journal's backlog, then from the index.
    for _ in 0..2 {
        let (mut times, is_drained) = fixture.search(&filters);
        times.sort_unstable();
        assert_eq!((times, is_drained), (vec![1, 2], true));
        assert_eq!(fixture.count(filters.to_vec()).count, 2);
        fixture.follow();
    }
}
