//! Paging against model relays.

use osier_nostr::{Coverage, Event, testing};

use super::*;

/// A relay without hints.
struct Relay {
    /// Newest first, the lowest id first.
    events: Vec<Event>,
    /// The page cap.
    page: usize,
    /// Number of events outside the filter.
    others: usize,
    /// Whether `until` is exclusive.
    exclusive: bool,
}

struct Read {
    events: u64,
    incomplete: Option<&'static str>,
    covered: Coverage,
}

impl Relay {
    fn new(mut events: Vec<Event>, page: usize) -> Self {
        events.sort_by_key(|event| (std::cmp::Reverse(event.created_at()), event.id()));
        Self {
            events,
            page,
            others: 0,
            exclusive: false,
        }
    }

    fn answer(&self, filter: &Filter) -> Vec<UnverifiedEvent> {
        let limit = usize::try_from(filter.limit().unwrap()).unwrap();
        let left_out = if self.exclusive { filter.until() } else { None };
        let found = self.events.iter().filter(|event| filter.matches(event));
        let found = found.filter(|event| Some(event.created_at()) != left_out);
        let found = found.take(self.page.min(limit));
        found.cloned().map(Into::into).collect()
    }

    fn read(&self, filter: &Filter) -> Read {
        let mut pager = Pager::new(filter, Seconds::MAX);
        assert!(pager.begin(Span::ALL));
        let mut seen = BTreeSet::new();
        let mut covered = Coverage::none();
        for _ in 0..10_000 {
            let page = self.answer(&pager.filter());
            seen.extend(page.iter().map(UnverifiedEvent::claimed_id));
            let (mut next, mut drained) = pager.read(&page, PageEnd::Truncated { more: false });
            if let Next::Probe(events) = next {
                let all = self.events.len() + self.others;
                let largest_page = all.min(self.page).min(usize::try_from(events).unwrap() + 1);
                (next, drained) = pager.probed(largest_page as u64);
            }
            if let Some(span) = drained {
                // Coverage never includes an event that was not received.
                for event in self.events.iter().filter(|event| holds(span, event)) {
                    assert!(seen.contains(&event.id()), "{span:?}");
                }
                covered.add(span);
            }
            if next == Next::End {
                return Read {
                    events: seen.len() as u64,
                    incomplete: pager.incomplete(),
                    covered,
                };
            }
        }
        panic!("paging does not end");
    }
}

fn holds(span: Span, event: &Event) -> bool {
    (span.since..=span.until).contains(&event.created_at())
}

fn events(count: u64, per_second: u64) -> Vec<Event> {
    let author = testing::pubkey(1);
    let draft = |n: u64| testing::draft(n / per_second, 1, &[], &n.to_string());
    (0..count).map(|n| draft(n).unsigned(&author)).collect()
}

fn second(at: u64) -> Seconds {
    Seconds::new(at).unwrap()
}

#[test]
fn paging_reads_every_event_at_any_page_size() {
    for (count, per_second, page) in [
        (0, 1, 5),
        (1, 1, 5),
        (100, 1, 7),
        (100, 3, 7),
        (60, 6, 7),
        (400, 99, 100),
        (9, 9, 500),
    ] {
        let read = Relay::new(events(count, per_second), page).read(&Filter::default());
        let what = format!("{per_second} a second, {page} a page");
        assert_eq!((read.events, read.incomplete), (count, None), "{what}");
        assert_eq!(read.covered.spans(), [Span::ALL], "{what}");
    }
}

/// NOS-244: a second with more events than a page is never reported as complete, whatever the page
/// cap and wherever that second lies.
#[test]
fn a_dense_second_is_skipped_and_reported() {
    let most = usize::try_from(limit::MIRROR_PAGE).unwrap();
    for page in [20, 100, 300, most, 2 * most] {
        let at_once = page.min(most);
        let dense = 3 * at_once as u64 / 2;
        let relay = Relay::new(events(3 * dense, dense), page);
        let read = relay.read(&Filter::default());
        assert_eq!(read.incomplete, Some(DENSE), "{page} a page");
        let unread = Span::between(second(0), second(2)).unwrap();
        assert_eq!(
            read.covered.gaps(Span::ALL),
            [unread],
            "they are read again"
        );
        assert_eq!(read.events, 3 * at_once as u64, "what can be read of them");
        for lone in [0, 9] {
            let mut all: Vec<Event> = events(9, 1);
            all.retain(|event| event.created_at() != second(lone));
            let author = testing::pubkey(2);
            all.extend((0..dense).map(|n| {
                let draft = testing::draft(lone, 1, &[], &n.to_string());
                draft.unsigned(&author)
            }));
            let read = Relay::new(all, page).read(&Filter::default());
            assert_eq!(read.incomplete, Some(DENSE), "{page} a page, second {lone}");
            let unread = Span::between(second(lone), second(lone)).unwrap();
            assert_eq!(read.covered.gaps(Span::ALL), [unread]);
        }
    }
}

/// With a single second, only a probe shows whether the page was truncated.
#[test]
fn a_lone_second_is_probed() {
    for (others, incomplete) in [(0, Some(DENSE)), (1, None)] {
        let mut relay = Relay::new(events(60, 60), 500);
        relay.others = others;
        assert_eq!(relay.read(&Filter::default()).incomplete, incomplete);
    }
    let mut relay = Relay::new(events(60, 60), 50);
    relay.others = 1_000;
    assert_eq!(relay.read(&Filter::default()).incomplete, Some(DENSE));
}

/// An exclusive `until` hides the truncated part of a second.
#[test]
fn an_exclusive_until_is_reported_as_incomplete() {
    let mut relay = Relay::new(events(100, 3), 7);
    relay.exclusive = true;
    let read = relay.read(&Filter::default());
    assert!(read.events < 100);
    assert_eq!(read.incomplete, Some(DENSE));
}

#[test]
fn a_filter_limit_applies_across_pages() {
    let relay = Relay::new(events(400, 3), 50);
    for wanted in [1, 49, 50, 51, 120, 399, 400, 1_000] {
        let read = relay.read(&Filter::default().with_limit(Some(wanted)));
        assert_eq!((read.events, read.incomplete), (wanted.min(400), None));
    }
}

/// CT-10: paging is complete only after `finish` or an empty page.
#[test]
fn hints_end_paging() {
    let some: Vec<UnverifiedEvent> = events(30, 1).into_iter().rev().map(Into::into).collect();
    let begin = || {
        let mut pager = Pager::new(&Filter::default(), Seconds::MAX);
        pager.begin(Span::ALL);
        pager
    };
    let mut pager = begin();
    let drained = (Next::End, Some(Span::ALL));
    assert_eq!(pager.read(&some, PageEnd::Drained), drained);
    assert_eq!(pager.incomplete(), None);
    let mut pager = begin();
    let more = PageEnd::Truncated { more: true };
    assert_eq!(pager.read(&[], more), (Next::End, None));
    assert_eq!(pager.incomplete(), Some(WITHHELD));
    // `more` without older events means that the last second was truncated.
    let mut pager = begin();
    assert_eq!(pager.read(&some, more).0, Next::Page);
    assert_eq!(
        pager.read(&[], PageEnd::Truncated { more: false }).0,
        Next::End
    );
    assert_eq!(pager.incomplete(), Some(DENSE));
}

/// NOS-244: the oldest event of an unsorted page proves nothing, unless the page is complete.
#[test]
fn unsorted_pages_cover_nothing() {
    for (count, incomplete) in [(3, None), (30, Some(UNSORTED))] {
        let some: Vec<UnverifiedEvent> = events(count, 1).into_iter().map(Into::into).collect();
        let mut pager = Pager::new(&Filter::default(), Seconds::MAX);
        pager.begin(Span::ALL);
        let cut = PageEnd::Truncated { more: false };
        assert_eq!(pager.read(&some, cut), (Next::Page, None));
        let mut end = pager.read(&some[..1], cut);
        if let Next::Probe(events) = end.0 {
            end = pager.probed(events);
        }
        assert_eq!(end, (Next::End, None));
        assert_eq!(pager.incomplete(), incomplete);
    }
}
