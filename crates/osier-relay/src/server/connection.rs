//! The per-client task: feeds frames to the protocol state machine and executes its outputs.
//!
//! Backpressure: while a client does not read, we neither read from it nor scan for it.

mod subscribe;

use std::{
    collections::{BTreeMap, VecDeque},
    future::poll_fn,
    net::IpAddr,
    ops::{Bound, ControlFlow},
    pin::Pin,
    sync::Arc,
    task::Poll,
    time::Duration,
};

use osier_nostr::{
    Connection as Machine, Event, EventForged, EventId, Generation, Input, Output, Published,
    Purpose, Reason, ScanEnd, UnverifiedEvent, nip::nip67::Gaps,
};
use tokio::time::{Sleep, sleep};
use tokio_tungstenite::tungstenite::{Error, Message};

use self::subscribe::Shortfall;
use crate::{
    access::{
        plugin::{PluginQueue, Request, RequestSource},
        quota::ClientAddr,
    },
    limit,
    query::scan::{Cursor, Read, Reply, RequestGuard, Session, Work},
    relay::Relay,
    server::{
        connection_handle::{ConnectionEvent, ConnectionHandle},
        socket::{CloseReason, Socket},
    },
};

pub(crate) struct Connection {
    relay: Arc<Relay>,
    ip: IpAddr,
    /// Whether the client uses a `/plain` URL.
    is_plain: bool,
    handle: Arc<ConnectionHandle>,
    machine: Machine,
    socket: Socket,
    /// Running scans. `None` while a reader thread has the cursor.
    scans: BTreeMap<Generation, Option<Box<Cursor>>>,
    /// The scan resumed last, for round-robin.
    resumed: Generation,
    /// Negentropy sessions waiting for the client's next frame.
    sessions: BTreeMap<Generation, Box<Session>>,
    /// Requests with reads in progress. Dropping the guard cancels them (`NOS-47`).
    guards: BTreeMap<Generation, RequestGuard>,
    /// Subscriptions registered for live events.
    live: Vec<Generation>,
    shortfalls: BTreeMap<Generation, Shortfall>,
    plugin: Option<PluginQueue>,
    outputs: VecDeque<Output>,
    /// Number of events at the verifiers.
    verifying: usize,
    auth_grace: Option<Pin<Box<Sleep>>>,
    /// Runs until the client's first message.
    silence: Option<Pin<Box<Sleep>>>,
}

enum Wakeup {
    Inbox,
    /// A paused scan can continue.
    Writable,
    Frame(Option<Result<Message, Error>>),
    Silent,
    AuthGraceEnded,
    Failed,
}

impl Connection {
    /// Registers an upgraded connection.
    pub(crate) fn open(
        relay: Arc<Relay>,
        ip: IpAddr,
        is_plain: bool,
        challenge: &str,
        socket: Socket,
    ) -> Box<Self> {
        let mut out = Vec::new();
        let id = relay.next_connection();
        let settings = Arc::clone(relay.settings().protocol(is_plain));
        let machine = Machine::open(id, settings, challenge, &mut out);
        let handle = ConnectionHandle::new(id, machine.viewer().clone(), relay.clock.millis());
        let handle = Arc::new(handle);
        relay.hub.register(&handle);
        Box::new(Self {
            relay,
            ip,
            is_plain,
            handle,
            machine,
            socket,
            scans: BTreeMap::new(),
            resumed: Generation(0),
            sessions: BTreeMap::new(),
            guards: BTreeMap::new(),
            live: Vec::new(),
            shortfalls: BTreeMap::new(),
            plugin: None,
            outputs: out.into(),
            verifying: 0,
            auth_grace: None,
            silence: None,
        })
    }

    /// Boxed because a future stores its arguments twice, and there is one per connection.
    pub(crate) async fn run(mut self: Box<Self>) {
        let delay = self
            .machine
            .settings()
            .challenge_delay()
            .filter(|ms| *ms > 0);
        self.silence = delay.map(|ms| Box::pin(sleep(Duration::from_millis(ms))));
        let reason = self.serve().await;
        // A client may disconnect without waiting for `OK`. Its events still count.
        let _ = Box::pin(tokio::time::timeout(
            limit::CLOSE_TIMEOUT,
            self.finish_verifying(),
        ))
        .await;
        self.handle_input(Input::Gone);
        self.execute_outputs();
        self.relay.hub.unregister(self.handle.id);
        Box::pin(self.socket.close(reason)).await;
    }

    /// Returns why we close the connection, or `None` if the client left.
    async fn serve(&mut self) -> Option<CloseReason> {
        // A reload during the handshake has missed this connection.
        self.refresh();
        loop {
            self.execute_outputs();
            let wakeup = self.wake().await;
            self.handle.unregister_waker();
            match wakeup {
                Wakeup::Inbox => {
                    if let Some(reason) = self.drain_inbox() {
                        return Some(reason);
                    }
                }
                Wakeup::Writable => self.resume(),
                Wakeup::AuthGraceEnded => self.handle_input(Input::AuthGraceEnded),
                Wakeup::Silent => self.handle_input(Input::Silent),
                Wakeup::Frame(Some(Ok(message))) => {
                    self.silence.take_if(|_| message.is_text());
                    self.message(&message);
                }
                Wakeup::Frame(Some(Err(error))) => return CloseReason::of_read_error(&error),
                Wakeup::Frame(None) | Wakeup::Failed => return None,
            }
        }
    }

    /// Waits for pending verifications and queues their events for storage.
    async fn finish_verifying(&mut self) {
        while self.verifying > 0 {
            poll_fn(|cx| {
                self.handle.register_waker(cx.waker());
                if self.handle.has_events(false) {
                    Poll::Ready(())
                } else {
                    Poll::Pending
                }
            })
            .await;
            for event in self.handle.take_events() {
                if let ConnectionEvent::Verified(purpose, id, outcome) = event {
                    self.verified(purpose, id, outcome);
                }
            }
            self.execute_outputs();
        }
    }

    async fn wake(&mut self) -> Wakeup {
        poll_fn(|cx| {
            self.handle.register_waker(cx.waker());
            let Ok(wrote) = self.socket.write(cx) else {
                return Poll::Ready(Wakeup::Failed);
            };
            self.handle
                .track_writes(!wrote.all, wrote.some, || self.relay.clock.millis());
            let waiting = self.socket.queued_bytes();
            if self.handle.has_events(waiting < limit::OUT_BYTES_LOW) {
                return Poll::Ready(Wakeup::Inbox);
            }
            // Resume one scan at a time: a single chunk can fill the output buffer.
            let paused = !self.scans.is_empty() && self.scans.values().all(Option::is_some);
            if paused && waiting < limit::OUT_BYTES_LOW {
                return Poll::Ready(Wakeup::Writable);
            }
            // Each of these limits pauses input instead of refusing it, so TCP slows the client.
            let reads = waiting < limit::OUT_BYTES_HIGH
                && self.machine.wants_input()
                && self.handle.can_queue_read()
                && self.plugin.as_ref().is_none_or(PluginQueue::has_room)
                && self.relay.ingest.has_room(&self.handle);
            self.handle.set_reading(reads, || self.relay.clock.millis());
            if !reads {
                return Poll::Pending;
            }
            if let Poll::Ready(frame) = self.socket.read(cx) {
                return Poll::Ready(Wakeup::Frame(frame));
            }
            if self
                .silence
                .take_if(|timer| timer.as_mut().poll(cx).is_ready())
                .is_some()
            {
                return Poll::Ready(Wakeup::Silent);
            }
            // Checked last, because the `AUTH` may be queued behind other requests.
            match self
                .auth_grace
                .take_if(|timer| timer.as_mut().poll(cx).is_ready())
            {
                Some(_) => Poll::Ready(Wakeup::AuthGraceEnded),
                None => Poll::Pending,
            }
        })
        .await
    }

    fn message(&mut self, message: &Message) {
        self.handle.record_input(self.relay.clock.millis());
        match message {
            Message::Text(text) => {
                if !self.machine.settings().is_open() {
                    self.refresh();
                }
                self.handle_input(Input::Text(text));
            }
            Message::Binary(_) => self.handle_input(Input::Binary),
            // tungstenite answers pings and close frames.
            Message::Ping(_) | Message::Pong(_) | Message::Frame(_) | Message::Close(_) => {}
        }
    }

    /// Applies the current settings and lists of keys.
    fn refresh(&mut self) {
        let settings = Arc::clone(self.relay.settings().protocol(self.is_plain));
        self.machine.override_settings(settings);
        self.machine.set_lists(self.relay.index.lists());
        self.handle.set_viewer(self.machine.viewer());
        let keys = self.machine.viewer().keys().iter();
        let audience = keys.map(|key| self.relay.audience(key)).max();
        self.handle_input(Input::Audience(audience.unwrap_or_default()));
    }

    /// Drains the inbox, even past a `Close`: verified events may be queued behind it.
    fn drain_inbox(&mut self) -> Option<CloseReason> {
        let mut end = None;
        for event in self.handle.take_events() {
            match event {
                ConnectionEvent::Verified(purpose, id, outcome) => {
                    self.verified(purpose, id, outcome);
                }
                ConnectionEvent::Published { id, outcome } => {
                    self.handle_input(Input::Published { id, outcome });
                }
                ConnectionEvent::Read(generation, reply) => self.on_reply(generation, *reply),
                ConnectionEvent::Lost => self.lost(),
                ConnectionEvent::Refresh if self.relay.index.lists().bans_address(self.ip) => {
                    end = Some(CloseReason::Banned);
                }
                ConnectionEvent::Refresh => {
                    self.refresh();
                    self.handle_input(Input::GroupsChanged);
                }
                ConnectionEvent::Tick => self.handle_input(Input::Tick),
                ConnectionEvent::Ping => self.socket.ping(),
                ConnectionEvent::Close(reason) => end = end.or(Some(reason)),
            }
        }
        // For a slow reader, live events stay in the inbox, where their limit applies.
        if end.is_none() && self.socket.queued_bytes() < limit::OUT_BYTES_LOW {
            for (generation, live) in self.handle.take_live(limit::OUT_BYTES_LOW) {
                self.handle_input(Input::Live {
                    generation,
                    event: &live.event,
                    commit: live.commit,
                });
            }
        }
        end
    }

    fn verified(&mut self, purpose: Purpose, id: EventId, outcome: Result<Event, EventForged>) {
        self.verifying = self.verifying.saturating_sub(1);
        self.handle_input(Input::Verified {
            purpose,
            id,
            outcome,
        });
        if purpose == Purpose::Authenticate {
            self.refresh();
        }
    }

    fn lost(&mut self) {
        for generation in self.live.clone() {
            self.handle_input(Input::Lagged { generation });
        }
    }

    fn on_reply(&mut self, generation: Generation, reply: Reply) {
        // The request may have been closed while the reply was queued.
        if !self.guards.contains_key(&generation) {
            return;
        }
        match reply {
            Reply::Scan(events, next) => {
                let end = match next {
                    ControlFlow::Break(end) => Some(end),
                    ControlFlow::Continue(cursor) => {
                        self.scans.insert(generation, Some(cursor));
                        // The next chunk is read while this one is sent.
                        if self.scans.len() == 1
                            && self.socket.queued_bytes() < limit::OUT_BYTES_LOW
                        {
                            self.resume();
                        }
                        None
                    }
                };
                let now = self.relay.clock.now();
                let mut out = Vec::with_capacity(events.len());
                for event in &events {
                    self.machine
                        .handle(now, Input::Stored { generation, event }, &mut out);
                }
                self.outputs.extend(out);
                if let Some(mut end) = end {
                    if let Some(shortfall) = self.shortfalls.get(&generation) {
                        shortfall.add_to(&mut end);
                    }
                    self.finish_request(generation);
                    self.handle_input(Input::ScanEnded { generation, end });
                }
            }
            Reply::Count(outcome) => {
                self.finish_request(generation);
                self.handle_input(Input::Counted {
                    generation,
                    outcome: outcome.map(|answer| *answer),
                });
            }
            Reply::Neg(outcome) => {
                let outcome = outcome.map(|(session, frame)| {
                    self.sessions.insert(generation, session);
                    frame
                });
                self.handle_input(Input::NegAnswered {
                    generation,
                    outcome,
                });
            }
        }
    }

    /// Resumes paused scans round-robin, so that a sparse scan cannot starve the others.
    fn resume(&mut self) {
        let Some(generation) = next_after(&self.scans, self.resumed) else {
            return;
        };
        self.resumed = generation;
        let cursor = self.scans.get_mut(&generation).and_then(Option::take);
        if let Some(cursor) = cursor {
            self.read(generation, Work::Scan(cursor));
        }
    }

    fn handle_input(&mut self, input: Input<'_>) {
        let mut out = Vec::new();
        self.machine.handle(self.relay.clock.now(), input, &mut out);
        self.outputs.extend(out);
    }

    fn execute_outputs(&mut self) {
        while let Some(output) = self.outputs.pop_front() {
            match output {
                Output::Send(frame) => {
                    self.relay.counters.record(&frame);
                    self.socket.push(frame);
                }
                Output::Verify { purpose, event } => self.verify(purpose, event),
                Output::Append(event) | Output::Broadcast(event) => self.publish(event),
                Output::Subscribe {
                    generation,
                    filters,
                } => self.subscribe(generation, &filters),
                Output::Scan {
                    generation,
                    pages,
                    viewer,
                } => {
                    self.scans.insert(generation, None);
                    self.read(generation, Work::StartScan(pages, viewer));
                }
                Output::StartAuthGrace => {
                    let grace = Duration::from_millis(self.machine.settings().auth_grace_ms);
                    self.auth_grace
                        .get_or_insert_with(|| Box::pin(sleep(grace)));
                }
                Output::Mark { generation } => self.mark(generation),
                Output::Count {
                    generation,
                    filters,
                    viewer,
                } => self.read(generation, Work::StartCount(filters, viewer)),
                Output::NegOpen {
                    generation,
                    filter,
                    viewer,
                    frame,
                } => self.read(generation, Work::NegOpen(filter, viewer, frame)),
                Output::NegFrame { generation, frame } => self.neg_frame(generation, frame),
                Output::Stop { generation } => self.stop(generation),
            }
        }
        // Most connections are idle: free the buffer.
        self.outputs = VecDeque::new();
    }

    /// Ends a request for no stored events. The commit is read here rather than on a reader thread,
    /// so that it precedes the client's next frame.
    fn mark(&mut self, generation: Generation) {
        let end = ScanEnd::Done {
            drained: true,
            more: false,
            synced: true,
            gaps: Gaps::default(),
            commit: self.relay.index.commit(),
        };
        self.handle_input(Input::ScanEnded { generation, end });
    }

    fn verify(&mut self, purpose: Purpose, event: UnverifiedEvent) {
        // The address is charged before the signature is checked, so a flood costs no verification.
        // The key is charged only afterwards, when the event is known to be its own.
        let now = self.relay.clock.now().instant;
        let address = ClientAddr::of(self.ip);
        let refusal = if self.relay.index.lists().allows_address(self.ip) {
            None
        } else if event.claimed_kind().is_removal() {
            self.relay.quota.read().charge_removal(address, now)
        } else {
            self.relay.quota.read().charge_address(address, now)
        };
        if let Some(reason) = refusal.or_else(|| self.relay.ingest.refusal()) {
            return self.refuse(event.claimed_id(), reason);
        }
        self.verifying += 1;
        self.relay.ingest.verify(&self.handle, purpose, event);
    }

    fn publish(&mut self, event: Event) {
        let id = event.id();
        if let Err(reason) = self.submit(event) {
            self.refuse(id, reason);
        }
    }

    fn submit(&mut self, event: Event) -> Result<(), Reason> {
        self.relay.admit(&event, &self.machine)?;
        if !self.machine.settings().has_plugin {
            self.relay.accept(&self.handle, event);
            return Ok(());
        }
        // The plugin's protocol has room for one key.
        let keys = self.machine.viewer().keys();
        let request = Request {
            authed: keys.get(&event.pubkey()).or(keys.first()).copied(),
            received_at: self.relay.clock.now().wall,
            source: RequestSource::Client(self.ip),
            event,
        };
        let start = || PluginQueue::start(&self.relay, &self.handle);
        self.plugin
            .get_or_insert_with(start)
            .push(&self.relay, request)
    }

    fn refuse(&mut self, id: EventId, reason: Reason) {
        let outcome = Published::Refused(reason);
        self.handle_input(Input::Published { id, outcome });
    }

    fn read(&mut self, generation: Generation, work: Work) {
        let guard = self.guards.entry(generation).or_default();
        let read = Read::new(&self.handle, generation, guard, work);
        self.relay.readers.submit(read);
        // Requests that hold a snapshot have a deadline (`NOS-47`).
        self.handle.want_ticks(true);
    }

    fn finish_request(&mut self, generation: Generation) {
        remove_and_shrink(&mut self.shortfalls, generation);
        remove_and_shrink(&mut self.scans, generation);
        remove_and_shrink(&mut self.sessions, generation);
        remove_and_shrink(&mut self.guards, generation);
        self.handle.want_ticks(!self.guards.is_empty());
    }

    fn neg_frame(&mut self, generation: Generation, frame: Vec<u8>) {
        // The two sides alternate, so no reader thread has the session now.
        if let Some(session) = self.sessions.remove(&generation) {
            self.read(generation, Work::NegAnswer(session, frame));
        }
    }

    fn stop(&mut self, generation: Generation) {
        // Counts and negentropy sessions are not in the hub.
        if let Some(at) = self.live.iter().position(|live| *live == generation) {
            self.live.remove(at);
            self.relay.hub.unsubscribe(self.machine.key(generation));
        }
        self.finish_request(generation);
    }
}

/// An emptied map would keep its last node for as long as the connection is idle.
fn remove_and_shrink<T>(all: &mut BTreeMap<Generation, T>, generation: Generation) {
    all.remove(&generation);
    if all.is_empty() {
        *all = BTreeMap::new();
    }
}

/// The key after `last`, wrapping around.
fn next_after<T>(all: &BTreeMap<Generation, T>, last: Generation) -> Option<Generation> {
    let after = (Bound::Excluded(last), Bound::Unbounded);
    let next = all.range(after).next().or_else(|| all.first_key_value());
    next.map(|(generation, _)| *generation)
}

#[cfg(test)]
mod tests;
