//! The archive's side. It keeps only the subscriber's position, and reads the log when the stream
//! has room. A subscriber that reads slowly therefore costs neither a queue nor a snapshot.

use std::{collections::VecDeque, sync::Arc};

use osier_core::{Instant, TopicId, WireEntry};

use super::{Advance, Update};
use crate::{
    fault::Fault,
    limit::{PEER_SILENT, UPDATE_BYTES_MAX, UPDATE_ENTRIES_MAX},
    liveness::Moved,
    marker::FailureReason,
    message::{Hello, Message, Refuse, RefuseReason},
    output::{ProviderEnd, SessionOutput},
    provider::ProviderConfig,
    session::Session,
    transfer::take_batch,
    view::{Lsn, Source, ViewError},
};

/// Serves one subscription, until either side closes it.
pub struct SubscriptionProvider {
    topic: TopicId,
    source: Arc<dyn Source>,
    state: State,
    /// The latest end of the log that the subscriber has not been told of.
    due: Option<Advance>,
    /// The entries of the update that is being sent.
    unsent: VecDeque<WireEntry>,
    /// When the stream last took anything, or the subscription began.
    last_progress: Instant,
}

enum State {
    AwaitingPosition,
    At(Lsn),
    /// With the end, until it is reported.
    Over(Option<ProviderEnd>),
}

impl SubscriptionProvider {
    /// Checks the client's proof, or returns the refusal to send.
    pub fn accept(config: ProviderConfig, hello: &Hello, now: Instant) -> Result<Self, Refuse> {
        if !config.is_proven_by(hello) {
            return Err(Refuse {
                request: hello.request,
                reason: RefuseReason::UnknownTopic,
                retry_after_ms: 0,
            });
        }
        Ok(Self {
            topic: config.topic,
            source: config.source,
            state: State::AwaitingPosition,
            due: None,
            unsent: VecDeque::new(),
            last_progress: now,
        })
    }

    /// The entries between two positions. If any is gone or they are too many, there are none, which
    /// the subscriber notices.
    fn entries(&self, after: Lsn, upto: Lsn) -> Result<VecDeque<WireEntry>, ViewError> {
        let count = u32::try_from(upto.get().saturating_sub(after.get())).unwrap_or(u32::MAX);
        if count == 0 || count > UPDATE_ENTRIES_MAX {
            return Ok(VecDeque::new());
        }
        let view = self.source.view(self.topic)?;
        let mut entries = view.log(after, count as usize, UPDATE_BYTES_MAX)?.entries;
        entries.retain(|(position, _)| *position <= upto);
        let bytes: usize = entries.iter().map(|(_, entry)| entry.size()).sum();
        if entries.len() < count as usize || bytes > UPDATE_BYTES_MAX {
            return Ok(VecDeque::new());
        }
        Ok(entries.into_iter().map(|(_, entry)| entry).collect())
    }

    fn end(&mut self, end: ProviderEnd) {
        if !self.is_over() {
            self.state = State::Over(Some(end));
        }
    }
}

impl Session for SubscriptionProvider {
    fn handle(&mut self, message: Message, now: Instant) {
        match (&self.state, message) {
            (State::AwaitingPosition, Message::Subscribe(after)) => self.state = State::At(after),
            (_, other) => self.fault(Fault::unexpected(other.name(), "serving a log"), now),
        }
    }

    fn advance(&mut self, to: Advance) {
        self.due = Some(to);
    }

    fn stream_moved(&mut self, _bytes: Moved, now: Instant) {
        self.last_progress = now;
    }

    fn durable(&mut self, _batch: u64, _ok: bool, _now: Instant) {}

    fn stream_closed(&mut self, _now: Instant) {
        self.end(ProviderEnd::Answered);
    }

    fn fault(&mut self, fault: Fault, _now: Instant) {
        self.end(ProviderEnd::Fault(fault));
    }

    fn cancel(&mut self, reason: FailureReason, _now: Instant) {
        self.end(ProviderEnd::Failed(reason));
    }

    fn on_time(&mut self, now: Instant) {
        if self.deadline().is_some_and(|deadline| now >= deadline) {
            self.end(ProviderEnd::Silent);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let is_waiting = match self.state {
            State::AwaitingPosition => true,
            State::At(_) => !self.unsent.is_empty(),
            State::Over(_) => false,
        };
        is_waiting.then(|| self.last_progress.after(PEER_SILENT))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        let State::Over(end) = &mut self.state else {
            return None;
        };
        end.take().map(SessionOutput::ProviderEnded)
    }

    fn has_output(&self) -> bool {
        matches!(self.state, State::Over(Some(_)))
    }

    fn poll_bulk(&mut self, now: Instant) -> Option<Message> {
        let State::At(after) = self.state else {
            return None;
        };
        self.last_progress = now;
        if let Some(batch) = take_batch(&mut self.unsent) {
            return Some(Message::Entries(batch));
        }
        let Advance { position, end } = self.due.take()?;
        match self.entries(after, position) {
            Ok(entries) => self.unsent = entries,
            Err(error) => {
                self.fault(error.into(), now);
                return None;
            }
        }
        self.state = State::At(position);
        let entries = u32::try_from(self.unsent.len()).expect("an update has few entries");
        Some(Message::Update(Update { end, entries }))
    }

    fn wants_input(&self) -> bool {
        !self.is_over()
    }

    fn is_over(&self) -> bool {
        matches!(self.state, State::Over(_))
    }
}

impl std::fmt::Debug for SubscriptionProvider {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SubscriptionProvider({:?})", self.topic)
    }
}
