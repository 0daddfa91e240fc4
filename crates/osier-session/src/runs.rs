//! Asks an archive how far it holds some runs (`SES-33`).
//!
//! ```text
//! client                                          provider
//!   | Hello (version 5 only), Checkpoints, RunQuery   |
//!   |------------------------------------------------>|
//!   |                               Checkpoints, Runs |
//!   |<------------------------------------------------|
//! ```
//!
//! The rows are true of the provider's checkpoint in the same answer. The client's checkpoints show
//! the provider what the question is about, in case it has not heard of them.

use osier_core::{Instant, RequestId, RunQuery, VersionVector, limit::RUNS_MAX};
use osier_view::Summary;

use crate::{
    channel::Channel,
    checkpoints::Checkpoints,
    client::ClientConfig,
    fault::{Fault, Violation},
    liveness::Moved,
    message::{Hello, Message, Refuse, RefuseReason},
    output::{ClientEnd, ProviderEnd, SessionOutput},
    provider::ProviderConfig,
    session::{Interruption, Session},
    version::RequestKind,
};

/// Either side of the request. A client ends with [`ClientEnd::Runs`].
pub struct RunSession {
    state: State,
    channel: Channel,
}

enum State {
    /// The client waits for the rows.
    Asking(RequestId),
    /// The provider waits for the query.
    Listening(Box<(VersionVector, Option<Checkpoints>)>),
    /// The provider waits for the client to close its side.
    Answered,
    Over,
}

impl RunSession {
    /// Queues the whole request, so that it takes one round trip.
    pub fn ask(config: ClientConfig, query: RunQuery, now: Instant) -> Self {
        let hello = Hello {
            versions: vec![RequestKind::Runs.number()],
            ..config.request(Summary::empty())
        };
        let mut channel = Channel::new(now);
        channel.send(Message::Hello(hello), now);
        channel.send_checkpoints(config.checkpoints, RequestKind::Runs.number(), now);
        channel.send(Message::RunQuery(query), now);
        let state = State::Asking(config.request);
        Self { state, channel }
    }

    /// Checks the client's proof, or returns the refusal to send.
    pub fn accept(config: ProviderConfig, hello: &Hello, now: Instant) -> Result<Self, Refuse> {
        let refuse = |reason| Refuse {
            request: hello.request,
            reason,
            retry_after_ms: 0,
        };
        if !config.is_proven_by(hello) {
            return Err(refuse(RefuseReason::UnknownTopic));
        }
        let vector = config.runs.ok_or(refuse(RefuseReason::Version))?;
        Ok(Self {
            state: State::Listening(Box::new((vector, config.checkpoints))),
            channel: Channel::new(now),
        })
    }

    fn on_message(&mut self, message: Message, now: Instant) -> Result<(), Fault> {
        match (&mut self.state, message) {
            (State::Over, _) => {}
            (_, Message::Checkpoints(checkpoints)) => self.channel.on_checkpoints(checkpoints)?,
            (State::Listening(prepared), Message::RunQuery(query)) => {
                check_count(query.runs.len())?;
                let (vector, checkpoints) = &mut **prepared;
                self.channel
                    .send_checkpoints(checkpoints.take(), RequestKind::Runs.number(), now);
                self.channel.send(Message::Runs(vector.answer(&query)), now);
                self.state = State::Answered;
            }
            (State::Asking(_), Message::Runs(rows)) => {
                check_count(rows.len())?;
                self.finish(SessionOutput::ClientEnded(ClientEnd::Runs(rows)));
            }
            (State::Asking(request), Message::Refuse(refuse)) if refuse.request == *request => {
                self.finish(SessionOutput::ClientEnded(ClientEnd::Refused {
                    reason: refuse.reason,
                    retry_after_ms: refuse.retry_after_ms,
                }));
            }
            (_, other) => return Err(Fault::unexpected(other.name(), "exchanging runs")),
        }
        Ok(())
    }

    fn finish(&mut self, end: SessionOutput) {
        self.state = State::Over;
        self.channel.push(end);
    }
}

fn check_count(runs: usize) -> Result<(), Violation> {
    if runs > RUNS_MAX {
        return Err(Violation::TooManyRuns);
    }
    Ok(())
}

impl Session for RunSession {
    fn handle(&mut self, message: Message, now: Instant) {
        self.channel.liveness.on_message(false, now);
        if let Err(fault) = self.on_message(message, now) {
            self.fault(fault, now);
        }
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn interrupt(&mut self, why: Interruption, _now: Instant) {
        match self.state {
            State::Asking(_) => self.finish(SessionOutput::ClientEnded(why.into())),
            State::Listening(_) => self.finish(SessionOutput::ProviderEnded(why.into())),
            // A normal end lets the last bytes arrive.
            State::Answered => self.finish(SessionOutput::ProviderEnded(ProviderEnd::Answered)),
            State::Over => {}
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

    fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }
}

impl std::fmt::Debug for RunSession {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RunSession").finish_non_exhaustive()
    }
}
