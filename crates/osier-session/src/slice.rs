//! A client session that fetches only some spans of the range order (`SES-22`).
//!
//! To the provider it is an ordinary range exchange, with a client that has nothing in these spans
//! and skips the rest. It uploads nothing and ignores the marker, so it yields no evidence.

use osier_core::Instant;
use osier_reconcile::{Bound, Frame, FrameWriter, ReconcileError};
use osier_view::ViewError;

use crate::{
    channel::Channel,
    client::ClientConfig,
    fault::{Fault, Violation},
    intake::Intake,
    limit::{HEADS_MAX, RANGE_BUCKETS, SLICE_BATCHES_IN_FLIGHT_MAX},
    liveness::Moved,
    message::{Alive, Entries, HelloAck, Message, Phase, RangeFrame, Received, Verdict},
    output::{ClientEnd, Ingest, SessionOutput},
    session::{Interruption, Session},
};

/// An interval of the range order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span {
    lower: Bound,
    upper: Bound,
    /// About how many entries it has.
    pub entries: u64,
}

/// Ends with [`ClientEnd::Sliced`] once the entries are durable.
pub struct SliceSession {
    config: ClientConfig,
    state: SliceState,
    /// Disjoint and ascending.
    wanted: Vec<Span>,
    missing: Vec<Span>,
    intake: Intake,
    in_flight: usize,
    channel: Channel,
}

#[derive(Debug, Clone)]
enum SliceState {
    Asked,
    /// Waiting for the provider's range frame.
    Granted(HelloAck),
    Receiving(HelloAck),
    /// The marker has arrived.
    Storing,
    Over,
}

impl SliceSession {
    /// Without any `wanted` spans, the session only finds out which are missing.
    pub fn new(
        config: ClientConfig,
        mut wanted: Vec<Span>,
        now: Instant,
    ) -> Result<Self, ViewError> {
        let mut summary = config.source.view(config.topic)?.summary();
        // Too many authors for a heads exchange, which leaves the provider only ranges (`SES-5`).
        summary.authors = summary.authors.max(HEADS_MAX as u64 + 1);
        let mut channel = Channel::new(now);
        channel.send(config.hello(summary), now);
        wanted.sort_unstable();
        Ok(Self {
            intake: Intake::new(config.topic, None),
            config,
            state: SliceState::Asked,
            wanted,
            missing: Vec::new(),
            in_flight: 0,
            channel,
        })
    }

    fn on_message(&mut self, message: Message, now: Instant) -> Result<(), Fault> {
        match (self.state.clone(), message) {
            (SliceState::Storing | SliceState::Over, _)
            | (_, Message::Alive(_) | Message::Peers(_) | Message::Checkpoints(_))
            | (
                SliceState::Receiving(_),
                Message::Want(_) | Message::Expect(_) | Message::Holes(_),
            ) => {}
            (SliceState::Asked, Message::HelloAck(ack)) => {
                self.config.check_ack(&ack, false)?;
                self.channel.push(SessionOutput::Started((&ack).into()));
                self.state = SliceState::Granted(ack);
            }
            (SliceState::Asked, Message::Refuse(refuse)) => self.end(ClientEnd::Refused {
                reason: refuse.reason,
                retry_after_ms: refuse.retry_after_ms,
            }),
            (SliceState::Granted(ack), Message::Range(frame)) => {
                if self.wanted.is_empty() {
                    self.missing = self.missing_spans(&frame.0, ack.summary.set.count())?;
                }
                self.channel.send(request(&self.wanted), now);
                self.state = SliceState::Receiving(ack);
            }
            (SliceState::Receiving(ack), Message::Entries(batch)) => {
                self.on_entries(batch, ack.summary.set.count(), now)?;
            }
            (
                SliceState::Granted(ack) | SliceState::Receiving(ack),
                Message::Complete(_) | Message::CompleteV1(_),
            ) => {
                let received = Received {
                    session: ack.session,
                    verdict: Verdict::Cut,
                    state: self.config.source.view(self.config.topic)?.summary().state,
                };
                self.channel.send(Message::Received(received), now);
                self.state = SliceState::Storing;
            }
            (_, Message::Failed(_)) => self.end(ClientEnd::Lost),
            (_, message) => return Err(Fault::unexpected(message.name(), "fetching a slice")),
        }
        self.flush(now)
    }

    /// A provider's first frame divides its `total` entries evenly. Returns the spans of which we
    /// have at most a quarter, since the newest may have come by gossip.
    fn missing_spans(&self, frame: &[u8], total: u64) -> Result<Vec<Span>, Fault> {
        let malformed = ReconcileError::<ViewError>::Malformed;
        let mut ranges = Frame::decode(frame).map_err(malformed)?.ranges();
        let mut bounds = Vec::new();
        for _ in 0..RANGE_BUCKETS {
            bounds.extend(
                ranges
                    .next_range()
                    .map_err(malformed)?
                    .map(|range| range.upper),
            );
        }
        let view = self.config.source.view(self.config.topic)?;
        let entries = total.div_ceil(bounds.len().max(1) as u64);
        let mut lower = Bound::ZERO;
        let mut below = 0;
        let mut missing = Vec::new();
        for upper in bounds {
            let rank = view.order().rank(&upper)?;
            if lower < upper && rank.saturating_sub(below) <= entries / 4 {
                missing.push(Span {
                    lower,
                    upper,
                    entries,
                });
            }
            lower = upper;
            below = rank;
        }
        Ok(missing)
    }

    fn on_entries(&mut self, batch: Entries, total: u64, now: Instant) -> Result<(), Fault> {
        let entries = self.intake.parse(batch.entries)?;
        let received = self.intake.arrived().count() + entries.len() as u64;
        if received > total || self.wanted.is_empty() {
            return Err(Violation::TooManyEntries.into());
        }
        self.intake.buffer(entries, None, now)
    }

    /// Entries that only a successor in another span can authenticate are left to a full session.
    fn flush(&mut self, now: Instant) -> Result<(), Fault> {
        let is_last = matches!(self.state, SliceState::Storing);
        if is_last || !self.is_over() && self.intake.is_due(now) {
            let source = &*self.config.source;
            let ingest = self
                .intake
                .flush(source, &*source.view(self.config.topic)?)?;
            self.store(ingest);
        }
        if is_last && self.intake.is_settled() {
            let missing = std::mem::take(&mut self.missing);
            self.end(ClientEnd::Sliced { missing });
        }
        Ok(())
    }

    fn on_durable(&mut self, batch: u64, now: Instant) -> Result<(), Fault> {
        self.in_flight = self.in_flight.saturating_sub(1);
        let source = &*self.config.source;
        let ingest = self
            .intake
            .durable(batch, source, &*source.view(self.config.topic)?)?;
        self.store(ingest);
        self.flush(now)
    }

    fn store(&mut self, ingest: Option<Ingest>) {
        self.in_flight += usize::from(ingest.is_some());
        self.channel.extend(ingest.map(SessionOutput::Ingest));
    }

    fn end(&mut self, end: ClientEnd) {
        if !self.is_over() {
            self.state = SliceState::Over;
            self.channel.push(SessionOutput::ClientEnded(end));
        }
    }
}

/// Lists no ids for the `wanted` spans, which ends the exchange.
fn request(wanted: &[Span]) -> Message {
    let mut frame = FrameWriter::new();
    let mut at = Bound::ZERO;
    for span in wanted {
        if at < span.lower {
            frame.skip(&span.lower);
        }
        frame.ids(&span.upper, &[]);
        at = span.upper;
    }
    Message::Range(RangeFrame(frame.finish().into()))
}

impl Session for SliceSession {
    fn handle(&mut self, message: Message, now: Instant) {
        // Only entries are worth waiting for.
        let is_idle = !matches!(message, Message::Entries(_));
        self.channel.liveness.on_message(is_idle, now);
        if let Err(fault) = self.on_message(message, now) {
            self.fault(fault, now);
        }
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn durable(&mut self, batch: u64, ok: bool, now: Instant) {
        self.channel.liveness.on_received(now);
        if !ok || self.is_over() {
            self.fault(ViewError::not_stored().into(), now);
        } else if let Err(fault) = self.on_durable(batch, now) {
            self.fault(fault, now);
        }
    }

    fn interrupt(&mut self, why: Interruption, _now: Instant) {
        if !matches!(
            (&why, &self.state),
            (Interruption::Closed, SliceState::Storing)
        ) {
            self.end(why.into());
        }
    }

    fn on_time(&mut self, now: Instant) {
        if let Err(fault) = self.flush(now) {
            self.fault(fault, now);
        } else if now >= self.channel.liveness.timeout_at(self.wants_input()) {
            self.end(ClientEnd::Silent);
        } else if !self.is_over() && self.channel.needs_keep_alive(now) {
            let phase = Phase::Sending;
            let sent = 0;
            self.channel
                .send(Message::Alive(Alive { phase, sent }), now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let deadline = self.channel.liveness.deadline(self.wants_input());
        let flush = self.intake.deadline().unwrap_or(deadline);
        (!self.is_over()).then_some(deadline.min(flush))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn wants_input(&self) -> bool {
        !matches!(self.state, SliceState::Storing | SliceState::Over)
            && self.in_flight < SLICE_BATCHES_IN_FLIGHT_MAX
    }

    fn is_over(&self) -> bool {
        matches!(self.state, SliceState::Over)
    }
}

impl std::fmt::Debug for SliceSession {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SliceSession({:?}, {:?})", self.config, self.state)
    }
}
