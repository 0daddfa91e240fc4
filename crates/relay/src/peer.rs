//! The state that a connection shares with other threads: its inbox and liveness timestamps.

use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    task::Waker,
};

use futures_util::task::AtomicWaker;
use osier_nostr::{
    Commit, ConnectionId, CountAnswer, Event, EventForged, EventId, Generation, Published, Purpose,
    Reason, ScanEnd,
    nip::{nip17::Viewer, nip77::NegEnd},
};

use crate::{
    limit,
    scan::{Cursor, Session},
};

#[derive(Debug)]
pub(crate) enum ConnectionEvent {
    Verified {
        purpose: Purpose,
        id: EventId,
        outcome: Result<Box<Event>, EventForged>,
    },
    Published {
        id: EventId,
        outcome: Published,
    },
    Scanned(Box<Scanned>),
    Counted {
        generation: Generation,
        outcome: Result<Box<CountAnswer>, Reason>,
    },
    NegAnswered {
        generation: Generation,
        outcome: Result<Vec<u8>, NegEnd>,
        session: Option<Box<Session>>,
    },
    /// Live events were lost.
    Lost,
    Tick,
    Ping,
    Close(CloseReason),
}

/// A part of the stored events of a request.
#[derive(Debug)]
pub(crate) struct Scanned {
    pub(crate) generation: Generation,
    pub(crate) events: Vec<Event>,
    pub(crate) rest: Rest,
}

#[derive(Debug)]
pub(crate) enum Rest {
    More(Box<Cursor>),
    Ended(ScanEnd),
}

#[derive(Debug)]
pub(crate) struct Live {
    pub(crate) event: Event,
    /// `None` for ephemeral events.
    pub(crate) commit: Option<Commit>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CloseReason {
    Stopping,
    Gone,
    Stalled,
    Unread,
}

#[derive(Debug)]
pub(crate) struct Peer {
    pub(crate) id: ConnectionId,
    inbox: Mutex<Inbox>,
    viewer: Mutex<Viewer>,
    waker: AtomicWaker,
    /// Timestamps are milliseconds on the relay's clock.
    heard_ms: AtomicU64,
    asked_ms: AtomicU64,
    /// When writing last made progress, or 0 if no output is queued.
    waiting_since_ms: AtomicU64,
    /// Whether a request has a deadline.
    wants_ticks: AtomicBool,
    /// False while input is paused.
    listens: AtomicBool,
    /// Queued and running index reads.
    reads: AtomicUsize,
    /// This client's share of the ingest budget.
    pub(crate) publishing: AtomicUsize,
    /// This client's share of the negentropy memory budget.
    pub(crate) comparing: Arc<AtomicU64>,
}

#[derive(Debug, Default)]
struct Inbox {
    mail: VecDeque<ConnectionEvent>,
    live: VecDeque<(Generation, Arc<Live>)>,
    live_bytes: usize,
    overflowed: bool,
}

impl Peer {
    pub(crate) fn new(id: ConnectionId, viewer: Viewer, now_ms: u64) -> Self {
        Self {
            id,
            inbox: Mutex::default(),
            viewer: Mutex::new(viewer),
            waker: AtomicWaker::new(),
            heard_ms: AtomicU64::new(now_ms),
            asked_ms: AtomicU64::new(now_ms),
            waiting_since_ms: AtomicU64::new(0),
            wants_ticks: AtomicBool::new(false),
            listens: AtomicBool::new(true),
            reads: AtomicUsize::new(0),
            publishing: AtomicUsize::new(0),
            comparing: Arc::default(),
        }
    }

    /// Needs no limit of its own: the connection limits the requests that these events answer.
    pub(crate) fn post(&self, mail: ConnectionEvent) {
        self.lock().mail.push_back(mail);
        self.waker.wake();
    }

    /// Queues a live event, or closes the connection if too many are queued.
    pub(crate) fn deliver(&self, generation: Generation, live: &Arc<Live>) {
        let mut inbox = self.lock();
        if inbox.overflowed {
            return;
        }
        inbox.live_bytes += size(live);
        if inbox.live_bytes > limit::LIVE_BYTES_WAITING_MAX {
            inbox.overflowed = true;
            inbox.live = VecDeque::new();
            inbox.live_bytes = 0;
            inbox
                .mail
                .push_front(ConnectionEvent::Close(CloseReason::Unread));
        } else {
            inbox.live.push_back((generation, Arc::clone(live)));
        }
        drop(inbox);
        self.waker.wake();
    }

    pub(crate) fn speaks_for(&self, viewer: &Viewer) {
        let mut own = self.viewer.lock().unwrap_or_else(PoisonError::into_inner);
        own.clone_from(viewer);
    }

    /// Keys are only ever added, so `true` stays valid while the event is queued.
    pub(crate) fn sees(&self, event: &Event) -> bool {
        let own = self.viewer.lock().unwrap_or_else(PoisonError::into_inner);
        own.sees(event)
    }

    /// Live events count only if the output buffer has `room`.
    pub(crate) fn has_mail(&self, room: bool) -> bool {
        let inbox = self.lock();
        !inbox.mail.is_empty() || room && !inbox.live.is_empty()
    }

    /// Takes the allocation too, since most inboxes stay empty.
    pub(crate) fn take_mail(&self) -> VecDeque<ConnectionEvent> {
        std::mem::take(&mut self.lock().mail)
    }

    /// Takes live events up to `bytes`, but at least one.
    pub(crate) fn take_live(&self, bytes: usize) -> Vec<(Generation, Arc<Live>)> {
        let mut inbox = self.lock();
        let mut taken = Vec::new();
        let mut room = bytes;
        while let Some((_, live)) = inbox.live.front() {
            let size = size(live);
            if size > room && !taken.is_empty() {
                break;
            }
            room = room.saturating_sub(size);
            inbox.live_bytes -= size;
            taken.extend(inbox.live.pop_front());
        }
        if inbox.live.is_empty() {
            inbox.live = VecDeque::new();
        }
        taken
    }

    /// Call before checking the inbox, or a wakeup may be lost.
    pub(crate) fn wake_by(&self, waker: &Waker) {
        self.waker.register(waker);
    }

    pub(crate) fn wake(&self) {
        self.waker.wake();
    }

    pub(crate) fn heard(&self, now_ms: u64) {
        self.heard_ms.store(now_ms, Ordering::Relaxed);
    }

    pub(crate) fn read_begins(&self) {
        self.reads.fetch_add(1, Ordering::SeqCst);
    }

    pub(crate) fn read_ended(&self) {
        if self.reads.fetch_sub(1, Ordering::SeqCst) >= limit::READS_MAX {
            self.waker.wake();
        }
    }

    /// Whether another index read may be queued. If not, the connection is woken later.
    pub(crate) fn may_read(&self) -> bool {
        self.reads.load(Ordering::SeqCst) < limit::READS_MAX
    }

    /// Resuming input restarts the idle timer.
    pub(crate) fn listens(&self, listens: bool, now_ms: impl FnOnce() -> u64) {
        if self.listens.swap(listens, Ordering::Relaxed) != listens && listens {
            self.heard(now_ms());
        }
    }

    /// Starts, restarts or clears the stall timer.
    pub(crate) fn waits(&self, waiting: bool, progress: bool, now_ms: impl FnOnce() -> u64) {
        let since = self.waiting_since_ms.load(Ordering::Relaxed);
        if !waiting {
            if since != 0 {
                self.waiting_since_ms.store(0, Ordering::Relaxed);
            }
        } else if since == 0 || progress {
            self.waiting_since_ms
                .store(now_ms().max(1), Ordering::Relaxed);
        }
    }

    pub(crate) fn want_ticks(&self, wants: bool) {
        self.wants_ticks.store(wants, Ordering::Relaxed);
    }

    pub(crate) fn look(&self, now_ms: u64, ping_after_ms: u64, gone_after_ms: u64) {
        let heard = now_ms.saturating_sub(self.heard_ms.load(Ordering::Relaxed));
        let asked = now_ms.saturating_sub(self.asked_ms.load(Ordering::Relaxed));
        let waiting_since = self.waiting_since_ms.load(Ordering::Relaxed);
        let stalled_after = u64::try_from(limit::STALLED_AFTER.as_millis()).unwrap_or(u64::MAX);
        if waiting_since != 0 && now_ms.saturating_sub(waiting_since) >= stalled_after {
            self.post(ConnectionEvent::Close(CloseReason::Stalled));
        } else if !self.listens.load(Ordering::Relaxed) {
            // We have paused reading, so the client's silence means nothing.
        } else if heard >= gone_after_ms {
            self.post(ConnectionEvent::Close(CloseReason::Gone));
        } else if heard >= ping_after_ms && asked >= ping_after_ms {
            self.asked_ms.store(now_ms, Ordering::Relaxed);
            self.post(ConnectionEvent::Ping);
        }
        if self.wants_ticks.load(Ordering::Relaxed) {
            self.post(ConnectionEvent::Tick);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inbox> {
        self.inbox.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The event is shared, but charged in full to each inbox.
fn size(live: &Live) -> usize {
    live.event.json().len() + 64
}

impl CloseReason {
    /// The RFC 6455 close code.
    pub(crate) const fn code(self) -> u16 {
        match self {
            Self::Stopping => 1001,
            Self::Gone | Self::Stalled => 1008,
            Self::Unread => 1013,
        }
    }

    /// A close frame has room for 123 bytes.
    pub(crate) const fn sentence(self) -> &'static str {
        match self {
            Self::Stopping => "the relay stops",
            Self::Gone => "nothing was heard from you, not even an answer to pings",
            Self::Stalled => "you do not read what you have asked for",
            Self::Unread => "too many live events wait for you; connect and subscribe again",
        }
    }
}

#[cfg(test)]
mod tests {
    use osier_nostr::testing;

    use super::*;

    fn live(content: usize) -> Arc<Live> {
        let draft = testing::draft(1, 1, &[], &"x".repeat(content));
        Arc::new(Live {
            event: draft.unsigned(&testing::pubkey(1)),
            commit: Some(Commit(1)),
        })
    }

    /// NR-30.
    #[test]
    fn a_client_that_does_not_read_is_closed_and_never_has_a_gap() {
        let peer = Peer::new(ConnectionId(1), Viewer::default(), 0);
        let event = live(200_000);
        let fits = limit::LIVE_BYTES_WAITING_MAX / size(&event);
        for _ in 0..fits {
            peer.deliver(Generation(1), &event);
        }
        assert!(peer.take_mail().is_empty());
        assert_eq!(peer.take_live(usize::MAX).len(), fits);
        for _ in 0..fits + 9 {
            peer.deliver(Generation(1), &event);
        }
        let mail = peer.take_mail();
        assert!(
            matches!(
                mail.front(),
                Some(ConnectionEvent::Close(CloseReason::Unread))
            ),
            "{mail:?}"
        );
        assert_eq!(mail.len(), 1);
        assert!(peer.take_live(usize::MAX).is_empty());
    }

    #[test]
    fn live_events_wait_for_room_and_mail_does_not() {
        let peer = Peer::new(ConnectionId(1), Viewer::default(), 0);
        (0..3).for_each(|_| peer.deliver(Generation(1), &live(1_000)));
        assert!(!peer.has_mail(false) && peer.has_mail(true));
        assert_eq!(peer.take_live(2_500).len(), 1);
        assert_eq!(peer.take_live(1).len(), 1, "at least one");
        peer.post(ConnectionEvent::Tick);
        assert!(peer.has_mail(false));
    }

    /// NR-28.
    #[test]
    fn silence_is_asked_about_and_then_ends_the_connection() {
        let peer = Peer::new(ConnectionId(1), Viewer::default(), 0);
        let look = |now| {
            peer.look(now, 30, 90);
            peer.take_mail().pop_front()
        };
        assert!(look(29).is_none());
        assert!(matches!(look(31), Some(ConnectionEvent::Ping)));
        assert!(look(40).is_none(), "once in a while");
        peer.heard(41);
        assert!(look(70).is_none());
        assert!(matches!(look(75), Some(ConnectionEvent::Ping)));
        assert!(matches!(look(106), Some(ConnectionEvent::Ping)));
        assert!(matches!(
            look(131),
            Some(ConnectionEvent::Close(CloseReason::Gone))
        ));
    }

    /// Input from a slow reader is paused, so its pongs go unseen.
    #[test]
    fn who_is_not_listened_to_is_not_silent() {
        let peer = Peer::new(ConnectionId(1), Viewer::default(), 0);
        let look = |now| {
            peer.look(now, 30, 90);
            peer.take_mail().pop_front()
        };
        peer.listens(false, || 10);
        assert!(look(31).is_none() && look(500).is_none());
        peer.listens(true, || 600);
        assert!(look(629).is_none());
        assert!(matches!(look(631), Some(ConnectionEvent::Ping)));
        peer.listens(true, || 650);
        assert!(matches!(
            look(691),
            Some(ConnectionEvent::Close(CloseReason::Gone))
        ));
    }

    /// NOS-47.
    #[test]
    fn reads_that_wait_have_a_bound() {
        let peer = Peer::new(ConnectionId(1), Viewer::default(), 0);
        for _ in 0..limit::READS_MAX {
            assert!(peer.may_read());
            peer.read_begins();
        }
        assert!(!peer.may_read());
        peer.read_ended();
        assert!(peer.may_read());
    }

    #[test]
    fn a_client_that_takes_nothing_is_closed() {
        let peer = Peer::new(ConnectionId(1), Viewer::default(), 0);
        let after = u64::try_from(limit::STALLED_AFTER.as_millis()).unwrap();
        let closes = |now| {
            peer.heard(now);
            peer.look(now, after * 9, after * 9);
            !peer.take_mail().is_empty()
        };
        peer.waits(true, true, || 5);
        peer.waits(true, false, || 500);
        assert!(!closes(after + 4) && closes(after + 5));
        peer.waits(true, true, || 700);
        assert!(!closes(after + 5));
        peer.waits(false, false, || 800);
        assert!(!closes(after * 3));
    }

    #[test]
    fn a_farewell_fits_into_a_close_frame() {
        for farewell in [
            CloseReason::Stopping,
            CloseReason::Gone,
            CloseReason::Stalled,
            CloseReason::Unread,
        ] {
            assert!(farewell.sentence().len() <= 123);
        }
    }
}
