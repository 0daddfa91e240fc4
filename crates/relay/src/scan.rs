//! Reads the index for clients: scans, counts and negentropy.
//!
//! Work runs in bounded steps, so a client that reads the whole history cannot starve one that asks
//! for a profile. Cancellation takes effect between steps (`NOS-47`).

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Weak},
};

use osier_eventdb::{Budget, Count, EventDbError, EventIndex, Gathering, Records, Scan, ScanChunk};
use osier_nostr::{
    Commit, Filter, Generation, Page, Prefix, Reason, ScanEnd,
    nip::{
        nip17::Viewer,
        nip77::{NegEnd, NegSession},
    },
};

use crate::{
    clock::Clock,
    limit,
    memory_budget::{MemoryBudget, Reservation},
    peer::{ConnectionEvent, Peer, Rest, Scanned},
    topics::Completion,
    workers::Job,
};

/// One piece of work, and who waits for it.
#[derive(Debug)]
pub(crate) struct Read {
    asker: Asker,
    generation: Generation,
    work: Work,
}

/// That a request waits for what is read for it: dropped with the request.
pub(crate) type RequestGuard = Arc<()>;

/// Who waits for a piece of work, which counts among the connection's until it is dropped.
#[derive(Debug)]
struct Asker {
    peer: Arc<Peer>,
    wanted: Weak<()>,
}

/// What is read.
#[derive(Debug)]
pub(crate) enum Work {
    /// Stored events, from the newest.
    Open {
        /// What is asked for.
        pages: Vec<Page>,
        /// Who asks.
        viewer: Viewer,
    },
    /// More of them.
    Scan { cursor: Box<Cursor> },
    /// How many match.
    Count {
        /// Any of these.
        filters: Vec<Filter>,
        /// Who asks.
        viewer: Viewer,
    },
    /// The count goes on.
    Counting(Box<Count>),
    /// A negentropy session opens.
    Compare {
        /// What is compared.
        filter: Filter,
        /// Who asks.
        viewer: Viewer,
        /// The first frame.
        frame: Vec<u8>,
    },
    /// Its records are gathered.
    Gathering(Box<Opening>),
    /// It goes on.
    Answer {
        session: Box<Session>,
        /// The next frame.
        frame: Vec<u8>,
    },
}

/// Where a scan stands.
#[derive(Debug)]
pub(crate) struct Cursor {
    scan: Scan,
    commit: Commit,
    synced: bool,
}

/// A negentropy session whose records are being gathered.
#[derive(Debug)]
pub(crate) struct Opening {
    gathering: Gathering,
    held: Reservation,
    frame: Vec<u8>,
}

/// What came of a turn.
enum Turned {
    /// Who waits is told.
    Done(ConnectionEvent),
    /// There is more to be read before.
    Left(Work),
}

/// A negentropy session: a snapshot and what has been compared of it.
#[derive(Debug)]
pub(crate) struct Session {
    records: Records,
    responder: NegSession,
    _held: Reservation,
}

/// What readers share.
#[derive(Debug)]
pub(crate) struct Reader {
    /// What is read.
    pub(crate) index: EventIndex,
    /// Whether topics are complete.
    pub(crate) completion: Arc<Completion>,
    /// The time.
    pub(crate) clock: Clock,
    /// Records that are gathered for one negentropy session.
    pub(crate) neg_items_max: u64,
    /// And for all of them.
    pub(crate) memory: Arc<MemoryBudget>,
}

impl Read {
    /// A piece of work for a request of a connection.
    pub(crate) fn new(
        peer: &Arc<Peer>,
        generation: Generation,
        wanted: &RequestGuard,
        work: Work,
    ) -> Self {
        peer.read_started();
        let asker = Asker {
            peer: Arc::clone(peer),
            wanted: Arc::downgrade(wanted),
        };
        Self {
            asker,
            generation,
            work,
        }
    }
}

impl Job for Read {
    fn owner(&self) -> u64 {
        self.asker.peer.id.0
    }
}

impl Drop for Asker {
    fn drop(&mut self) {
        self.peer.read_ended();
    }
}

impl Work {
    /// How it is told that the work has failed.
    fn failure(&self) -> fn(Generation, Reason) -> ConnectionEvent {
        match self {
            Self::Open { .. } | Self::Scan { .. } => failed_scan,
            Self::Count { .. } | Self::Counting(_) => failed_count,
            Self::Compare { .. } | Self::Gathering(_) | Self::Answer { .. } => failed_session,
        }
    }
}

impl Reader {
    /// Does a turn of some work, if somebody still waits for it. What is left of it comes back, or
    /// who waits is told.
    pub(crate) fn run(&self, read: Read) -> Option<Read> {
        let Read {
            asker,
            generation,
            work,
        } = read;
        if asker.wanted.strong_count() == 0 {
            return None;
        }
        let failure = work.failure();
        // A panic is a bug, and no reason to leave a client without an answer.
        let mail = match catch_unwind(AssertUnwindSafe(|| {
            self.work(&asker.peer, generation, work)
        })) {
            Ok(Turned::Done(mail)) => mail,
            Ok(Turned::Left(work)) => {
                return Some(Read {
                    asker,
                    generation,
                    work,
                });
            }
            Err(_) => {
                let message = "the relay failed at this; that is a bug";
                failure(generation, Reason::new(Prefix::Error, message))
            }
        };
        asker.peer.post(mail);
        None
    }

    fn work(&self, peer: &Peer, generation: Generation, work: Work) -> Turned {
        match work {
            Work::Open { pages, viewer } => Turned::Done(match self.open(pages, &viewer) {
                Ok(cursor) => go_on(generation, cursor),
                Err(error) => failed_scan(generation, index_failure(&error)),
            }),
            Work::Scan { cursor } => Turned::Done(go_on(generation, cursor)),
            Work::Count { filters, viewer } => {
                let now = self.clock.now().wall;
                let view = self.index.view();
                match view.map(|view| view.start_count(filters, &viewer, now)) {
                    Ok(count) => go_on_counting(generation, Box::new(count)),
                    Err(error) => Turned::Done(failed_count(generation, index_failure(&error))),
                }
            }
            Work::Counting(count) => go_on_counting(generation, count),
            Work::Compare {
                filter,
                viewer,
                frame,
            } => match self.compare(peer, filter, &viewer, frame) {
                Ok(opening) => self.go_on_gathering(generation, opening),
                Err(error) => Turned::Done(failed_session(generation, index_failure(&error))),
            },
            Work::Gathering(opening) => self.go_on_gathering(generation, opening),
            Work::Answer { session, frame } => Turned::Done(answer(generation, session, &frame)),
        }
    }

    fn open(&self, pages: Vec<Page>, viewer: &Viewer) -> Result<Box<Cursor>, EventDbError> {
        // Before the snapshot: what was complete then is in it.
        let synced = self.completion.is_complete();
        let view = self.index.view()?;
        let commit = view.commit();
        let scan = view.scan(pages, viewer, self.clock.now().wall);
        Ok(Box::new(Cursor {
            scan,
            commit,
            synced,
        }))
    }

    /// The end of a scan that reads nothing.
    pub(crate) fn mark(&self) -> ScanEnd {
        ScanEnd::Done {
            drained: true,
            more: false,
            synced: true,
            commit: self.index.commit(),
        }
    }

    fn compare(
        &self,
        peer: &Peer,
        filter: Filter,
        viewer: &Viewer,
        frame: Vec<u8>,
    ) -> Result<Box<Opening>, EventDbError> {
        let now = self.clock.now().wall;
        let view = self.index.view()?;
        Ok(Box::new(Opening {
            gathering: view.start_records(filter, viewer, now, self.neg_items_max),
            held: MemoryBudget::reserve(&self.memory, peer),
            frame,
        }))
    }

    fn go_on_gathering(&self, generation: Generation, mut opening: Box<Opening>) -> Turned {
        match self.gather(&mut opening) {
            Ok(None) => Turned::Left(Work::Gathering(opening)),
            Ok(Some((records, responder))) => {
                let Opening { held, frame, .. } = *opening;
                let session = Box::new(Session {
                    records,
                    responder,
                    _held: held,
                });
                Turned::Done(answer(generation, session, &frame))
            }
            Err(end) => Turned::Done(neg_end(generation, end)),
        }
    }

    /// A turn of gathering records; the end of the session where there are too many (`NOS-80`), or
    /// no room for more (`NOS-80`).
    fn gather(&self, opening: &mut Opening) -> Result<Option<(Records, NegSession)>, NegEnd> {
        let gathered = opening.gathering.next(limit::STEP_ROWS);
        let records = gathered.map_err(|error| NegEnd::because(index_failure(&error)))?;
        let held = match &records {
            None => Some(opening.gathering.held()),
            Some(records) => records.gathered(),
        };
        let held = held.ok_or_else(|| NegEnd::too_many(self.neg_items_max))?;
        if !opening.held.set(held) {
            return Err(NegEnd::crowded());
        }
        let Some(records) = records else {
            return Ok(None);
        };
        // What is not gathered may have any size (`NOS-80`).
        let responder = NegSession::open(&records, u64::MAX)?;
        Ok(Some((records, responder)))
    }
}

/// A turn of a scan.
fn go_on(generation: Generation, mut cursor: Box<Cursor>) -> ConnectionEvent {
    let budget = Budget {
        events: limit::SCAN_EVENTS,
        bytes: limit::SCAN_BYTES,
        rows: limit::STEP_ROWS,
    };
    let ScanChunk { events, end } = match cursor.scan.next(budget) {
        Ok(chunk) => chunk,
        Err(error) => return failed_scan(generation, index_failure(&error)),
    };
    let rest = match end {
        None => Rest::More(cursor),
        Some(outcome) => Rest::Ended(ScanEnd::Done {
            drained: outcome.drained,
            more: outcome.more,
            synced: cursor.synced,
            commit: cursor.commit,
        }),
    };
    let events = events.iter().map(|hit| hit.event().clone()).collect();
    ConnectionEvent::Scanned(Box::new(Scanned {
        generation,
        events,
        rest,
    }))
}

/// A turn of a count.
fn go_on_counting(generation: Generation, mut count: Box<Count>) -> Turned {
    let outcome = match count.next(limit::STEP_ROWS) {
        Ok(None) => return Turned::Left(Work::Counting(count)),
        Ok(Some(answer)) => Ok(Box::new(answer)),
        Err(error) => Err(index_failure(&error)),
    };
    Turned::Done(ConnectionEvent::Counted {
        generation,
        outcome,
    })
}

/// The next frame of a comparison.
fn answer(generation: Generation, mut session: Box<Session>, frame: &[u8]) -> ConnectionEvent {
    match session.responder.answer(&session.records, frame) {
        Ok(frame) => ConnectionEvent::NegAnswered {
            generation,
            outcome: Ok(frame),
            session: Some(session),
        },
        Err(end) => neg_end(generation, end),
    }
}

fn neg_end(generation: Generation, end: NegEnd) -> ConnectionEvent {
    if let Some(trouble) = &end.trouble {
        tracing::error!(%trouble, "a comparison failed");
    }
    ConnectionEvent::NegAnswered {
        generation,
        outcome: Err(end),
        session: None,
    }
}

fn failed_session(generation: Generation, reason: Reason) -> ConnectionEvent {
    neg_end(generation, NegEnd::because(reason))
}

fn failed_count(generation: Generation, reason: Reason) -> ConnectionEvent {
    ConnectionEvent::Counted {
        generation,
        outcome: Err(reason),
    }
}

fn failed_scan(generation: Generation, reason: Reason) -> ConnectionEvent {
    ConnectionEvent::Scanned(Box::new(Scanned {
        generation,
        events: Vec::new(),
        rest: Rest::Ended(ScanEnd::Failed(reason)),
    }))
}

/// What the client is told. Our own trouble goes to our log, and no more than that to the client;
/// a question that is too much to answer is the client's.
pub(crate) fn index_failure(error: &EventDbError) -> Reason {
    if !error.is_too_much() {
        tracing::error!(%error, "the event index cannot be read");
    }
    error.reason()
}

#[cfg(test)]
mod tests {
    use osier_nostr::{ConnectionId, nip::nip17::Gate};
    use tokio::sync::watch;

    use super::*;
    use crate::testing::Fixture;

    /// More than one step can read.
    const NOTES: u64 = 1_200;

    fn reader(fixture: &Fixture, held_max: u64) -> Reader {
        Reader {
            index: fixture.index.clone(),
            completion: Arc::new(Completion::new(watch::channel(0).1)),
            clock: fixture.clock,
            neg_items_max: 10_000,
            memory: MemoryBudget::new(held_max, held_max),
        }
    }

    fn work(of: &str) -> Work {
        let filter = Filter::parse(r##"{"#t":["x"],"#r":["y"]}"##).unwrap();
        let viewer = Viewer::new(Gate::default());
        match of {
            "COUNT" => Work::Count {
                filters: vec![filter],
                viewer,
            },
            _ => Work::Compare {
                filter,
                viewer,
                frame: vec![0x61, 0, 0, 2, 0],
            },
        }
    }

    /// NOS-47: counts and negentropy run in steps and can be cancelled between them.
    #[tokio::test(flavor = "multi_thread")]
    async fn cancelled_reads_stop() {
        let fixture = Fixture::with_notes(NOTES).await;
        let reader = reader(&fixture, 10_000);
        let peer = Arc::new(Peer::new(ConnectionId(1), Viewer::default(), 0));
        for of in ["COUNT", "NEG-OPEN"] {
            let wanted = RequestGuard::default();
            let read = |wanted: &RequestGuard| Read::new(&peer, Generation(1), wanted, work(of));
            let mut left = reader.run(read(&wanted));
            assert!(left.is_some() && peer.take_events().is_empty(), "{of}");
            while let Some(read) = left {
                left = reader.run(read);
            }
            match peer.take_events().pop_front() {
                Some(ConnectionEvent::Counted { outcome, .. }) => {
                    assert_eq!(outcome.unwrap().count, NOTES);
                }
                Some(ConnectionEvent::NegAnswered { session, .. }) => {
                    let held = session.unwrap().records.gathered();
                    assert_eq!(held, Some(NOTES));
                }
                other => panic!("{other:?}"),
            }
            let left = reader.run(read(&wanted)).unwrap();
            drop(wanted);
            assert!(reader.run(left).is_none() && peer.take_events().is_empty());
            let unwanted = read(&RequestGuard::default());
            assert!(reader.run(unwanted).is_none());
            assert!(peer.take_events().is_empty(), "{of}");
        }
        drop(reader);
        fixture.stop().await;
    }

    /// NOS-80: records count against the budget while they are collected.
    #[tokio::test(flavor = "multi_thread")]
    async fn gathering_ends_where_there_is_no_room() {
        let fixture = Fixture::with_notes(NOTES).await;
        let reader = reader(&fixture, 100);
        let peer = Arc::new(Peer::new(ConnectionId(1), Viewer::default(), 0));
        let wanted = RequestGuard::default();
        let read = Read::new(&peer, Generation(1), &wanted, work("NEG-OPEN"));
        assert!(reader.run(read).is_none(), "in its first turn");
        match peer.take_events().pop_front() {
            Some(ConnectionEvent::NegAnswered { outcome, .. }) => {
                assert_eq!(
                    outcome.unwrap_err().reason.prefix(),
                    Some(Prefix::RateLimited)
                );
            }
            other => panic!("{other:?}"),
        }
        assert!(
            MemoryBudget::reserve(&reader.memory, &peer).set(100),
            "all is given back"
        );
        drop(reader);
        fixture.stop().await;
    }
}
