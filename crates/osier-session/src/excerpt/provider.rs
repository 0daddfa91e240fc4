//! The provider side of an excerpt: selects the messages from one snapshot, and signs their range.

use std::collections::VecDeque;

use osier_core::{Instant, RequestId, Signed, WireEntry};

use super::{
    ExcerptMarker, Extent,
    answer::Answer,
    select::stored_entry,
    verify::{gaps, sum_of},
};
use crate::{
    channel::Channel,
    fault::Fault,
    limit::{EXCERPT_GRANTS_MAX, EXCERPT_HOLES_MAX},
    liveness::Moved,
    marker::FailureReason,
    message::{Hello, Message, Refuse},
    output::{ProviderEnd, SessionOutput},
    provider::ProviderConfig,
    session::Session,
    successors::{self, without_items},
    token::Token,
    transfer::take_batch,
    version::WIRE_VERSION_EXCERPT,
    view::ViewError,
};

/// Serves one excerpt. Ends with [`ProviderEnd::Answered`] once the client has closed its side.
pub struct ExcerptProvider {
    config: ProviderConfig,
    request: RequestId,
    /// Stands for the messages that the client has.
    token: Option<Token>,
    state: State,
    has_sent_successors: bool,
    channel: Channel,
}

enum State {
    AwaitingExtent,
    Sending {
        entries: VecDeque<WireEntry>,
        marker: Box<ExcerptMarker>,
    },
    Sent,
    Over,
}

impl ExcerptProvider {
    /// Checks the client's proof, or returns the refusal to send.
    pub fn accept(config: ProviderConfig, hello: &Hello, now: Instant) -> Result<Self, Refuse> {
        config.require_proof(hello)?;
        Ok(Self {
            config,
            request: hello.request,
            token: hello.token.clone(),
            state: State::AwaitingExtent,
            has_sent_successors: false,
            channel: Channel::new(now),
        })
    }

    /// The snapshot is taken after the checkpoint was signed, and so holds all of it (`SES-208`).
    fn answer(&self, extent: &Extent) -> Result<State, ViewError> {
        let view = &*self.config.source.view(self.config.topic)?;
        let mut entries = VecDeque::new();
        if extent.with_grants {
            for hash in self.config.records.iter().take(EXCERPT_GRANTS_MAX) {
                entries.extend(view.entry(hash)?);
            }
        }
        let answer = Answer::select(view, extent)?;
        if self.token.is_none() || self.token != answer.token() {
            entries.extend(answer.messages.values().map(|entry| entry.to_wire()));
        }
        let Answer { range, messages } = answer;
        let mut holes = Vec::new();
        for hash in gaps(&messages) {
            match stored_entry(view, &hash)? {
                // The header alone shows that an entry is no message of the range.
                Some(entry) => entries.push_back(without_items(&entry)),
                None => holes.push(hash),
            }
        }
        holes.truncate(EXCERPT_HOLES_MAX);
        let marker = Box::new(ExcerptMarker {
            topic: self.config.topic,
            session: self.config.session,
            requester: self.config.client,
            request: self.request,
            range,
            messages: sum_of(&messages),
            holes,
            summary: view.summary(),
            completeness: self.config.completeness.clone(),
        });
        Ok(State::Sending { entries, marker })
    }

    fn on_extent(&mut self, extent: &Extent, now: Instant) {
        match self.answer(extent) {
            Ok(state) => {
                self.state = state;
                let checkpoints = self.config.checkpoints.take();
                self.channel
                    .send_checkpoints(checkpoints, WIRE_VERSION_EXCERPT, now);
            }
            Err(error) => {
                let refuse = Refuse::store_error(self.request);
                self.channel.send(Message::Refuse(refuse), now);
                self.fault(error.into(), now);
            }
        }
    }

    fn end(&mut self, end: ProviderEnd) {
        if !self.is_over() {
            self.state = State::Over;
            self.channel.push(SessionOutput::ProviderEnded(end));
        }
    }
}

impl Session for ExcerptProvider {
    fn handle(&mut self, message: Message, now: Instant) {
        self.channel.liveness.on_message(false, now);
        match (&self.state, message) {
            (State::AwaitingExtent, Message::Extent(extent)) => self.on_extent(&extent, now),
            (State::Sent, Message::Want(want)) if !self.has_sent_successors => {
                self.has_sent_successors = true;
                let view = self.config.source.view(self.config.topic);
                match view.and_then(|view| successors::answer(&*view, &want)) {
                    Ok(headers) => self.channel.send(headers, now),
                    Err(error) => self.fault(error.into(), now),
                }
            }
            (_, other) => self.fault(Fault::unexpected(other.name(), "serving an excerpt"), now),
        }
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn durable(&mut self, _batch: u64, _ok: bool, _now: Instant) {}

    fn stream_closed(&mut self, _now: Instant) {
        match self.state {
            State::Sent => self.end(ProviderEnd::Answered),
            _ => self.end(ProviderEnd::Lost),
        }
    }

    fn fault(&mut self, fault: Fault, _now: Instant) {
        self.end(ProviderEnd::Fault(fault));
    }

    fn cancel(&mut self, reason: FailureReason, _now: Instant) {
        self.end(ProviderEnd::Failed(reason));
    }

    fn on_time(&mut self, now: Instant) {
        if self.deadline().is_none_or(|deadline| now < deadline) {
            return;
        }
        match self.state {
            // The last bytes may still be on their way over a slow link. A normal end lets them
            // arrive.
            State::Sent => self.end(ProviderEnd::Answered),
            _ => self.end(ProviderEnd::Silent),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        (!self.is_over()).then(|| self.channel.liveness.timeout_at(true))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn poll_bulk(&mut self, now: Instant) -> Option<Message> {
        let State::Sending { entries, marker } = &mut self.state else {
            return None;
        };
        if self.channel.has_sends() {
            return None;
        }
        self.channel.liveness.on_message(false, now);
        if let Some(batch) = take_batch(entries) {
            return Some(Message::Entries(batch));
        }
        let signed = Signed::sign(&self.config.me, &**marker);
        self.state = State::Sent;
        Some(Message::ExcerptEnd(signed))
    }

    fn wants_input(&self) -> bool {
        !self.is_over()
    }

    fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }
}

impl std::fmt::Debug for ExcerptProvider {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ExcerptProvider({:?})", self.config)
    }
}
