//! The stream of a topic: events from the node, entries from the log.
//!
//! Entries are read from the log when an event says that they are there, a page at a time, so a
//! slow watcher costs one page of memory and misses none. A first sync would overflow any queue of
//! entries, which would then have to grow without a bound, hold up the node, or drop entries. As a
//! result, backfill, live delivery and resuming share one path (`CMP-30`).

mod delivered;
mod gaps;
mod retractions;

use std::{
    collections::VecDeque,
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll},
};

use futures_util::{FutureExt, Stream, StreamExt};
use osier_core::{EntryHash, Retraction, TopicId};
use osier_runtime::EventStream;
use osier_session::Lsn;
use osier_status::{CompletionDetail, EntryPhase, SyncEvent, TopicPhase};

use self::gaps::{Link, Progress};
pub(crate) use self::{
    delivered::Delivered,
    gaps::Gaps,
    retractions::{Reported, Retractions},
};
use crate::{
    cursor::Cursor,
    error::{Error, Result},
    event::Event,
    node::Inner,
    page::{self, LogEntry, LogReader, blocking},
    position::Position,
};

/// Entries read from the log at once.
const PAGE_ENTRIES: usize = 256;

/// Log ranges whose phase is remembered. Entries of older ranges count as backfill.
const RANGES_MAX: usize = 1024;

/// A topic's stream: the current state, then entries and sync events in order.
///
/// Ends when the topic is left or the node is shut down. Dropping it stops watching.
pub struct Watch {
    events: Pin<Box<dyn Stream<Item = Step> + Send>>,
    cursor: Cursor,
    completion: Arc<CompletionDetail>,
    follows_gap: bool,
    retracted: Option<EntryHash>,
}

struct Step {
    position: Position,
    event: Event,
    follows_gap: bool,
    retracted: Option<EntryHash>,
    /// Set with each sync event.
    completion: Option<Arc<CompletionDetail>>,
}

impl Watch {
    pub(crate) fn new(
        node: &Arc<Inner>,
        topic: TopicId,
        cursor: Cursor,
        events: EventStream,
        entries: bool,
        (delivered, gaps): (Option<Delivered>, Option<Gaps>),
        retractions: Option<Retractions>,
    ) -> Self {
        let from = cursor.position();
        let completion = Arc::clone(events.completion());
        let reader = Reader {
            node: Arc::downgrade(node),
            topic,
            events,
            entries,
            delivered,
            gaps,
            has_gap: false,
            retractions,
            retracted: None,
            confirmation: None,
            at: from,
            read: from,
            upto: from,
            page: VecDeque::new(),
            waiting: None,
            ranges: VecDeque::new(),
            broken: false,
        };
        let events = futures_util::stream::unfold(reader, |mut reader| async move {
            let (position, event) = reader.next().await?;
            // The reader takes no further event while a sync event waits.
            let retracted = reader.retracted.take();
            let is_sync = matches!(event, Event::Sync(_)) && retracted.is_none();
            let completion = is_sync.then(|| Arc::clone(reader.events.completion()));
            Some((
                Step {
                    position,
                    event,
                    follows_gap: std::mem::take(&mut reader.has_gap),
                    retracted,
                    completion,
                },
                reader,
            ))
        });
        Self {
            events: Box::pin(events),
            cursor,
            completion,
            follows_gap: false,
            retracted: None,
        }
    }

    /// The next event; none when the stream has ended. Cancel-safe.
    pub async fn next(&mut self) -> Option<Event> {
        StreamExt::next(self).await
    }

    /// The resume point: a watch from here neither repeats nor misses an entry.
    pub fn position(&self) -> Position {
        self.cursor.position()
    }

    /// Like [`Watch::position`], for a watch after this node has stopped and may have been
    /// restored. Pass it to [`Topic::resume`](crate::Topic::resume).
    pub fn cursor(&self) -> Cursor {
        self.cursor
    }

    /// Whether entries may have been skipped around the last event. That happens on a light or replay node
    /// when more was written than it keeps, while the node was away or the reader was not reading. It also
    /// happens when an entry arrives so late that it is older than all that the node keeps.
    pub fn follows_gap(&self) -> bool {
        self.follows_gap
    }

    /// The message that an admin of a closed space has retracted, if the last event was about that. No entry records
    /// it, so it comes as [`SyncEvent::Withdrawn`]. It is enough to drop this message, which may not have been delivered.
    pub fn retracted(&self) -> Option<EntryHash> {
        self.retracted
    }

    /// The evidence behind the last event that reported a phase.
    pub fn completion(&self) -> &CompletionDetail {
        &self.completion
    }
}

impl Stream for Watch {
    type Item = Event;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Event>> {
        let item = std::task::ready!(self.events.as_mut().poll_next(cx));
        let Some(step) = item else {
            return Poll::Ready(None);
        };
        let entry = match &step.event {
            Event::Entry { entry, .. } => Some(entry.hash()),
            _ => None,
        };
        self.cursor = self.cursor.advanced(step.position, entry);
        self.follows_gap = step.follows_gap;
        self.retracted = step.retracted;
        if let Some(completion) = step.completion {
            self.completion = completion;
        }
        Poll::Ready(Some(step.event))
    }
}

impl std::fmt::Debug for Watch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Watch(at {})", self.position())
    }
}

struct Reader {
    /// Weak, so that a watcher keeps neither the node running nor its store open.
    node: Weak<Inner>,
    topic: TopicId,
    events: EventStream,
    entries: bool,
    /// Only on a light node.
    delivered: Option<Delivered>,
    /// Only on a node that may drop entries.
    gaps: Option<Gaps>,
    /// Whether the next event follows a gap.
    has_gap: bool,
    /// Only in a closed space.
    retractions: Option<Retractions>,
    /// The message whose retraction the next event reports.
    retracted: Option<EntryHash>,
    /// Repeats that a state was synced, once the entries that it counts are delivered.
    confirmation: Option<SyncEvent>,
    /// The last position delivered or skipped.
    at: Position,
    /// The last position read into `page`.
    read: Position,
    /// The last position to deliver before `waiting`.
    upto: Position,
    page: VecDeque<LogEntry>,
    /// The next event, held back until its entries are delivered.
    waiting: Option<SyncEvent>,
    /// Inclusive log ranges with their phase, ascending.
    ranges: VecDeque<(Position, Position, EntryPhase)>,
    broken: bool,
}

impl Reader {
    async fn next(&mut self) -> Option<(Position, Event)> {
        while !self.broken {
            if let Some(entry) = self.page.pop_front() {
                let phase = self.phase(entry.0);
                if self
                    .delivered
                    .as_mut()
                    .is_none_or(|delivered| delivered.admit(entry.0, &entry.1, phase))
                {
                    return Some(self.deliver(entry));
                }
                continue;
            }
            if !self.entries {
                self.read = self.upto;
            }
            self.at = self.read;
            if self.read < self.upto {
                if let Err(error) = self.read_page().await {
                    return self.fail(error);
                }
            } else if let Some(message) = self.retractions.as_mut().and_then(Retractions::next) {
                // The page is empty, so no copy of the message that still has its text can follow.
                self.retracted = Some(message);
                return Some((self.at, Event::Sync(SyncEvent::Withdrawn { entries: 1 })));
            } else if let Some(event) = self.waiting.take().or_else(|| self.confirmation.take()) {
                if let (SyncEvent::Withdrawn { .. }, Some(delivered)) =
                    (&event, &mut self.delivered)
                {
                    delivered.forget();
                }
                // A cache may skip entries and add none, so that no page shows it.
                if matches!(event, SyncEvent::HistorySynced(_))
                    && let Err(error) = self.look_for_gap(Progress::Synced(self.at)).await
                {
                    return self.fail(error);
                }
                return Some((self.at, Event::Sync(event)));
            } else {
                let (upto, event) = tokio::select! {
                    next = self.events.next() => next?,
                    () = Retractions::changed(self.retractions.as_mut()) => continue,
                };
                if let Some(state) = self.take(upto, event) {
                    return Some((self.at, Event::Sync(state)));
                }
                self.drain_appended();
            }
        }
        None
    }

    /// Queues an event, or returns it if it is due immediately.
    fn take(&mut self, upto: Lsn, event: SyncEvent) -> Option<SyncEvent> {
        self.upto = self.upto.max(Position::new(upto));
        match event {
            // A state is a summary, so it need not wait for entries.
            SyncEvent::State(ref state) => {
                if let Some(retractions) = &mut self.retractions {
                    retractions.begin();
                }
                if self.entries && state.phase == TopicPhase::Synced {
                    self.confirmation = state.synced.clone().map(SyncEvent::HistorySynced);
                }
                return Some(event);
            }
            SyncEvent::Appended { from, upto, phase } => self.record_range(from, upto, phase),
            _ => self.waiting = Some(event),
        }
        None
    }

    /// Drains queued `Appended` events, so that a burst of small writes does not make this watcher
    /// lag.
    fn drain_appended(&mut self) {
        while self.waiting.is_none() {
            let Some(Some((upto, event))) = self.events.next().now_or_never() else {
                return;
            };
            if let Some(state) = self.take(upto, event) {
                // Entries are already queued ahead of this state.
                self.waiting = Some(state);
            }
        }
    }

    fn record_range(&mut self, from: Lsn, upto: Lsn, phase: EntryPhase) {
        let range = (Position::new(from), Position::new(upto), phase);
        self.ranges.push_back(range);
        if self.ranges.len() > RANGES_MAX {
            self.ranges.pop_front();
        }
        self.upto = self.upto.max(Position::new(upto));
    }

    fn deliver(&mut self, (position, mut entry): LogEntry) -> (Position, Event) {
        if self
            .retractions
            .as_ref()
            .is_some_and(|retractions| retractions.disputes(&entry))
        {
            entry = Retraction::erase(&entry);
        }
        self.at = position;
        let event = Event::Entry {
            entry,
            position,
            phase: self.phase(position),
        };
        (position, event)
    }

    async fn read_page(&mut self) -> Result<()> {
        let node = self.node.upgrade().ok_or(Error::Stopped)?;
        let log = LogReader::of(&node, self.topic)?;
        drop(node);
        let (mut entries, done) = log.arrival(self.read, PAGE_ENTRIES).await?;
        let after = self.read;
        self.read = match entries.last() {
            Some((last, _)) if !done => self.upto.min(*last),
            // Anything between the last entry and `upto` was pruned.
            _ => self.upto,
        };
        entries.retain(|(position, _)| *position <= self.upto);
        if self.gaps.is_some() {
            // After the page, so that no pruning in between goes unnoticed.
            let links = entries.iter().filter_map(|entry| self.link(entry));
            self.look_for_gap(Progress::Page(after, links.collect()))
                .await?;
        }
        self.page.extend(entries);
        Ok(())
    }

    fn link(&self, (position, entry): &LogEntry) -> Option<Link> {
        Some(Link {
            position: *position,
            prev: entry.header().prev()?,
            phase: self.phase(*position),
        })
    }

    async fn look_for_gap(&mut self, progress: Progress) -> Result<()> {
        let Some(mut gaps) = self.gaps.take() else {
            return Ok(());
        };
        let store = self.node.upgrade().ok_or(Error::Stopped)?.store()?;
        let topic = self.topic;
        let (has_gap, gaps) = blocking(move || {
            let found = gaps.find(&*page::view(&store, topic)?, &progress);
            Ok((found.map_err(Error::read)?, gaps))
        })
        .await?;
        self.gaps = Some(gaps);
        self.has_gap |= has_gap;
        Ok(())
    }

    fn fail(&mut self, error: Error) -> Option<(Position, Event)> {
        self.broken = true;
        match error {
            Error::Stopped => None,
            error => Some((self.at, Event::Broken(error))),
        }
    }

    fn phase(&self, position: Position) -> EntryPhase {
        let passed = self.ranges.partition_point(|(_, to, _)| *to < position);
        match self.ranges.get(passed) {
            Some((from, _, phase)) if *from <= position => *phase,
            _ => EntryPhase::Backfill,
        }
    }
}
