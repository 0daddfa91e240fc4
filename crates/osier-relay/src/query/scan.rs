//! Reads the index for clients: scans, searches, counts and negentropy.
//!
//! Work runs in bounded steps, so a client that reads the whole history cannot starve one that asks
//! for a profile. Cancellation takes effect between steps (`NOS-47`).

use std::{
    ops::ControlFlow::{self, Break, Continue},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Weak},
    time::Instant,
};

use osier_nostr::{
    CountAnswer, Event, Filter, Generation, Page, Prefix, Reason, ScanEnd, Seconds,
    nip::{
        nip17::Viewer,
        nip67::Gaps,
        nip77::{NegEnd, NegSession},
    },
};
use osier_nostr_db::{
    Budget, Count, EventDbError, EventIndex, EventView, RecordCollector, Records, Scan, ScanChunk,
    fulltext::{Search, SearchCount, SearchError, SearchIndex},
};

use crate::{
    clock::Clock,
    ingest::running_imports::RunningImports,
    limit,
    query::{
        memory_budget::{MemoryBudget, Reservation},
        topics::Completion,
    },
    server::{
        connection_handle::{ConnectionEvent, ConnectionHandle},
        workers::Job,
    },
};

/// A job for the reader threads.
#[derive(Debug)]
pub(crate) struct Read {
    requester: Requester,
    work: Work,
}

/// Dropping it cancels the request's reads.
pub(crate) type RequestGuard = Arc<()>;

/// Counts against [`limit::READS_MAX`] until dropped.
#[derive(Debug)]
struct Requester {
    handle: Arc<ConnectionHandle>,
    generation: Generation,
    guard: Weak<()>,
}

#[derive(Debug)]
pub(crate) enum Work {
    StartScan(Vec<Page>, Viewer),
    Scan(Box<Cursor>),
    StartCount(Vec<Filter>, Viewer),
    /// With whether events may be missing from it.
    Count(Box<Count>, bool),
    SearchCount(Box<SearchCount>, bool),
    NegOpen(Filter, Viewer, NegFrame),
    /// Collects the records needed to answer the opening frame.
    NegCollect(Box<RecordCollector>, Reservation, NegFrame),
    NegAnswer(Box<Session>, NegFrame),
}

type NegFrame = Vec<u8>;

/// Cursors and sessions return to the connection, which resubmits them when the client is ready.
#[derive(Debug)]
pub(crate) enum Reply {
    Scan(Vec<Event>, ControlFlow<ScanEnd, Box<Cursor>>),
    Count(Result<Box<CountAnswer>, Reason>),
    Neg(Result<(Box<Session>, NegFrame), NegEnd>),
}

type Step = Result<ControlFlow<Reply, Work>, SearchError>;

#[derive(Debug)]
pub(crate) struct Cursor {
    /// The search filters, which are answered first.
    search: Option<Box<Search>>,
    scan: Scan,
    /// Whether all topics were complete when the snapshot was taken.
    synced: bool,
    gaps: Gaps,
}

/// A negentropy session over a snapshot.
#[derive(Debug)]
pub(crate) struct Session {
    records: Records,
    responder: NegSession,
    _memory: Reservation,
}

#[derive(Debug)]
pub(crate) struct Reader {
    pub(crate) index: EventIndex,
    pub(crate) search: Option<SearchIndex>,
    pub(crate) completion: Arc<Completion>,
    pub(crate) imports: Arc<RunningImports>,
    pub(crate) clock: Clock,
    /// Records that one negentropy session may collect.
    pub(crate) neg_items_max: u64,
    pub(crate) memory: Arc<MemoryBudget>,
}

impl Read {
    pub(crate) fn new(
        handle: &Arc<ConnectionHandle>,
        generation: Generation,
        guard: &RequestGuard,
        work: Work,
    ) -> Self {
        handle.read_started();
        let requester = Requester {
            handle: Arc::clone(handle),
            generation,
            guard: Arc::downgrade(guard),
        };
        Self { requester, work }
    }
}

impl Job for Read {
    fn owner(&self) -> u64 {
        self.requester.handle.id.0
    }

    fn is_quick(&self) -> bool {
        match &self.work {
            Work::StartCount(filters, viewer) => {
                matches!(&filters[..], [filter] if is_simple(filter))
                    && !viewer.may_see_gated()
                    && !viewer.checks_every_event()
            }
            Work::StartScan(pages, _) => matches!(&pages[..], [page] if is_one_id(&page.filter)),
            _ => false,
        }
    }
}

/// One author or tag value at most, such as a note's reactions. Counting those events reads a cached
/// row or a short range.
fn is_simple(filter: &Filter) -> bool {
    let tag_values: usize = filter.tags().iter().map(|tag| tag.values().len()).sum();
    tag_values + filter.authors().map_or(0, <[_]>::len) <= 1
        && matches!(
            (filter.ids(), filter.search(), filter.limit()),
            (None, None, None)
        )
}

fn is_one_id(filter: &Filter) -> bool {
    filter.ids().is_some_and(|ids| ids.len() == 1) && filter.search().is_none()
}

impl Drop for Requester {
    fn drop(&mut self) {
        self.handle.read_ended();
    }
}

impl Work {
    fn failure(&self) -> fn(Reason) -> Reply {
        match self {
            Self::StartScan(..) | Self::Scan(_) => {
                |why| Reply::Scan(Vec::new(), Break(ScanEnd::Failed(why)))
            }
            Self::StartCount(..) | Self::Count(..) | Self::SearchCount(..) => {
                |why| Reply::Count(Err(why))
            }
            Self::NegOpen(..) | Self::NegCollect(..) | Self::NegAnswer(..) => {
                |why| neg_end(NegEnd::because(why))
            }
        }
    }
}

impl Reader {
    /// Runs one step. Either replies to the connection or returns the remaining work.
    pub(crate) fn run(&self, Read { requester, work }: Read) -> Option<Read> {
        if requester.guard.strong_count() == 0 {
            return None;
        }
        let handle = &requester.handle;
        let failure = work.failure();
        // The client gets an answer even after a panic.
        let reply = match catch_unwind(AssertUnwindSafe(|| self.step(handle, work))) {
            Ok(Ok(Continue(work))) => return Some(Read { requester, work }),
            Ok(Ok(Break(reply))) => reply,
            Ok(Err(error)) => failure(read_failure(&error)),
            Err(_) => failure(Reason::new(Prefix::Error, "internal error; this is a bug")),
        };
        handle.post(ConnectionEvent::Read(requester.generation, Box::new(reply)));
        None
    }

    fn step(&self, handle: &ConnectionHandle, work: Work) -> Step {
        let now = self.clock.now().wall;
        match work {
            Work::StartScan(pages, viewer) => {
                // Checked first, so that the snapshot contains whatever made the topics complete,
                // and all events of an import that has ended.
                let synced = self.completion.lacks_nothing();
                let is_importing = self.is_importing();
                let (scan, search) = self.open(pages.clone(), &viewer, now)?;
                let view = scan.view().clone();
                let gaps = Gaps {
                    is_importing,
                    // Checked last, so that the groups are at least as new as the snapshot.
                    hides_group_events: self
                        .may_hide_group_events(pages.iter().map(|page| &page.filter)),
                    // The connection sends those events, and adds this.
                    has_lost_ephemeral: false,
                };
                let cursor = Cursor {
                    search,
                    scan,
                    synced,
                    gaps,
                };
                self.first_step(handle, &view, Work::Scan(Box::new(cursor)))
            }
            Work::Scan(cursor) => scan_step(cursor),
            Work::StartCount(filters, viewer) => {
                let is_partial = !self.completion.lacks_nothing() || self.is_importing();
                let view = self.index.view()?;
                let has_gap = is_partial || self.may_hide_group_events(filters.iter());
                let Some(index) = self.search_for(filters.iter()) else {
                    let count = Box::new(view.start_count(filters, &viewer, now));
                    return self.first_step(handle, &view, Work::Count(count, has_gap));
                };
                let count = SearchCount::new(index, &view, filters, &viewer, now);
                Ok(Continue(Work::SearchCount(Box::new(count), has_gap)))
            }
            Work::Count(count, has_gap) => count_step(count, has_gap),
            Work::SearchCount(mut count, has_gap) => Ok(match count.next(limit::STEP_ROWS)? {
                Some(mut answer) => {
                    answer.approximate |= has_gap;
                    Break(Reply::Count(Ok(Box::new(answer))))
                }
                None => Continue(Work::SearchCount(count, has_gap)),
            }),
            Work::NegOpen(filter, viewer, frame) => {
                let view = self.index.view()?;
                let collector = view.start_records(filter, &viewer, now, self.neg_items_max);
                self.collect(Box::new(collector), self.memory.reserve(handle), frame)
            }
            Work::NegCollect(collector, memory, frame) => self.collect(collector, memory, frame),
            Work::NegAnswer(session, frame) => Ok(Break(neg_answer(session, &frame))),
        }
    }

    /// The scan and the search of a request share one snapshot.
    fn open(
        &self,
        mut pages: Vec<Page>,
        viewer: &Viewer,
        now: Seconds,
    ) -> Result<(Scan, Option<Box<Search>>), EventDbError> {
        let Some(index) = self.search_for(pages.iter().map(|page| &page.filter)) else {
            return Ok((self.index.scan(pages, viewer, now)?, None));
        };
        let view = self.index.view()?;
        let searches = pages.extract_if(.., |page| page.filter.search().is_some());
        let search = Search::new(index, &view, searches.collect(), viewer, now);
        Ok((view.scan(pages, viewer, now), Some(Box::new(search))))
    }

    fn is_importing(&self) -> bool {
        self.imports.is_any(Instant::now()) || self.completion.imports().is_any()
    }

    fn may_hide_group_events<'a>(&self, mut filters: impl Iterator<Item = &'a Filter>) -> bool {
        let gate = &self.index.db().settings().gate;
        filters.any(|filter| gate.may_hide(filter))
    }

    /// A quick job starts on the connection's task, which must not wait for a bucket.
    fn first_step(&self, handle: &ConnectionHandle, view: &EventView, work: Work) -> Step {
        if view.has_offloaded_events() {
            return Ok(Continue(work));
        }
        self.step(handle, work)
    }

    /// The search index, if a filter needs it. Connections pass no search on while it is off.
    fn search_for<'a>(
        &self,
        mut filters: impl Iterator<Item = &'a Filter>,
    ) -> Option<&SearchIndex> {
        let index = self.search.as_ref()?;
        filters
            .any(|filter| filter.search().is_some())
            .then_some(index)
    }

    /// Collects records within the session's limit and the shared memory budget (`NOS-80`).
    fn collect(
        &self,
        mut collector: Box<RecordCollector>,
        mut memory: Reservation,
        frame: NegFrame,
    ) -> Step {
        let records = collector.next(limit::STEP_ROWS)?;
        let in_memory = match &records {
            None => Some(collector.held()),
            Some(records) => records.gathered(),
        };
        let Some(in_memory) = in_memory else {
            return Ok(Break(neg_end(NegEnd::too_many(self.neg_items_max))));
        };
        if !memory.set(in_memory) {
            return Ok(Break(neg_end(NegEnd::crowded())));
        }
        let Some(records) = records else {
            return Ok(Continue(Work::NegCollect(collector, memory, frame)));
        };
        // Records read directly from an order index need no limit.
        let session = match NegSession::open(&records, u64::MAX) {
            Ok(responder) => Session {
                records,
                responder,
                _memory: memory,
            },
            Err(end) => return Ok(Break(neg_end(end))),
        };
        Ok(Break(neg_answer(Box::new(session), &frame)))
    }
}

fn scan_step(mut cursor: Box<Cursor>) -> Step {
    if let Some(search) = &mut cursor.search
        && let Some(events) = search.step()?
    {
        return Ok(if events.is_empty() {
            Continue(Work::Scan(cursor))
        } else {
            Break(Reply::Scan(events, Continue(cursor)))
        });
    }
    let ScanChunk { events, end } = cursor.scan.next(Budget {
        events: limit::SCAN_EVENTS,
        bytes: limit::SCAN_BYTES,
        rows: limit::STEP_ROWS,
    })?;
    let search = cursor.search.as_deref();
    let events = events
        .iter()
        // An event that matches a search and another filter is sent once.
        .filter(|hit| !search.is_some_and(|search| search.has_returned(&hit.id())))
        .map(|hit| hit.event().clone())
        .collect();
    let next = match end {
        None => Continue(cursor),
        Some(outcome) => Break(ScanEnd::Done {
            drained: outcome.drained && search.is_none_or(Search::is_drained),
            // Never for a search: clients would page by time, and skip lower-ranked matches.
            more: outcome.more,
            // As of the snapshot. A topic that became complete during the scan may have gained
            // events that the scan cannot see.
            synced: cursor.synced,
            gaps: cursor.gaps,
            commit: cursor.scan.commit(),
        }),
    };
    Ok(Break(Reply::Scan(events, next)))
}

fn count_step(mut count: Box<Count>, has_gap: bool) -> Step {
    Ok(match count.next(limit::STEP_ROWS)? {
        Some(mut answer) => {
            answer.approximate |= has_gap;
            Break(Reply::Count(Ok(Box::new(answer))))
        }
        None => Continue(Work::Count(count, has_gap)),
    })
}

fn neg_answer(mut session: Box<Session>, frame: &[u8]) -> Reply {
    match session.responder.answer(&session.records, frame) {
        Ok(frame) => Reply::Neg(Ok((session, frame))),
        Err(end) => neg_end(end),
    }
}

fn neg_end(end: NegEnd) -> Reply {
    if let Some(internal_error) = &end.internal_error {
        tracing::error!(%internal_error, "a negentropy session failed");
    }
    Reply::Neg(Err(end))
}

fn read_failure(error: &SearchError) -> Reason {
    match error {
        SearchError::Events(error) => index_failure(error),
        SearchError::TooManyMatches => Reason::new(Prefix::Blocked, &error.to_string()),
        SearchError::Index(_) => {
            tracing::error!(%error, "a search failed");
            Reason::new(Prefix::Error, "could not read the search index")
        }
    }
}

/// The reason to give the client. Logs the details, unless the query was merely too expensive.
pub(crate) fn index_failure(error: &EventDbError) -> Reason {
    if !error.is_too_expensive() {
        tracing::error!(%error, "the event index cannot be read");
    }
    error.reason()
}

#[cfg(test)]
mod tests {
    use osier_nostr::{ConnectionId, nip::nip17::Gate};
    use tokio::sync::watch;

    use super::*;
    use crate::{query::unfinished::UnfinishedImports, testing::Fixture};

    /// More than one step can read.
    const NOTES: u64 = 1_200;

    fn reader(fixture: &Fixture, held_max: u64) -> Reader {
        Reader {
            index: fixture.index.clone(),
            search: None,
            completion: Arc::new(Completion::new(
                watch::channel(0).1,
                0,
                Gate::default(),
                Arc::new(UnfinishedImports::new(fixture.relay.osier.clone())),
            )),
            imports: Arc::default(),
            clock: fixture.clock,
            neg_items_max: 10_000,
            memory: MemoryBudget::new(held_max, held_max),
        }
    }

    fn work(of: &str) -> Work {
        let filter = Filter::parse(r##"{"#t":["x"],"#r":["y"]}"##).unwrap();
        let viewer = Viewer::new(Gate::default());
        match of {
            "COUNT" => Work::StartCount(vec![filter], viewer),
            _ => Work::NegOpen(filter, viewer, vec![0x61, 0, 0, 2, 0]),
        }
    }

    fn reply(handle: &ConnectionHandle) -> Reply {
        match handle.take_events().pop_front() {
            Some(ConnectionEvent::Read(_, reply)) => *reply,
            other => panic!("{other:?}"),
        }
    }

    /// NOS-47: counts and negentropy run in steps and can be cancelled between them.
    #[tokio::test(flavor = "multi_thread")]
    async fn cancelled_reads_stop() {
        let fixture = Fixture::with_notes(NOTES).await;
        let reader = reader(&fixture, 10_000);
        let handle = Arc::new(ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0));
        for of in ["COUNT", "NEG-OPEN"] {
            let wanted = RequestGuard::default();
            let read = |wanted: &RequestGuard| Read::new(&handle, Generation(1), wanted, work(of));
            let mut left = reader.run(read(&wanted));
            assert!(left.is_some() && handle.take_events().is_empty(), "{of}");
            while let Some(read) = left {
                left = reader.run(read);
            }
            match reply(&handle) {
                Reply::Count(outcome) => {
                    assert_eq!(outcome.unwrap().count, NOTES);
                }
                Reply::Neg(Ok((session, _))) => {
                    let held = session.records.gathered();
                    assert_eq!(held, Some(NOTES));
                }
                other => panic!("{other:?}"),
            }
            let left = reader.run(read(&wanted)).unwrap();
            drop(wanted);
            assert!(reader.run(left).is_none() && handle.take_events().is_empty());
            let unwanted = read(&RequestGuard::default());
            assert!(reader.run(unwanted).is_none());
            assert!(handle.take_events().is_empty(), "{of}");
        }
        drop(reader);
        fixture.stop().await;
    }

    /// NOS-80: records count against the budget while they are collected.
    #[tokio::test(flavor = "multi_thread")]
    async fn negentropy_is_refused_when_the_memory_budget_is_full() {
        let fixture = Fixture::with_notes(NOTES).await;
        let reader = reader(&fixture, 100);
        let handle = Arc::new(ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0));
        let wanted = RequestGuard::default();
        let read = Read::new(&handle, Generation(1), &wanted, work("NEG-OPEN"));
        assert!(reader.run(read).is_none(), "in its first turn");
        match reply(&handle) {
            Reply::Neg(outcome) => {
                assert_eq!(
                    outcome.unwrap_err().reason.prefix(),
                    Some(Prefix::RateLimited)
                );
            }
            other => panic!("{other:?}"),
        }
        assert!(reader.memory.reserve(&handle).set(100), "all is given back");
        drop(reader);
        fixture.stop().await;
    }
}
