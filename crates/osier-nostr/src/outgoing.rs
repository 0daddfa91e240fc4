//! This node as a client of another relay, one request at a time.
//!
//! A request ends in one of four ways, and only [`Ending::Drained`] means complete (`NOS-72`).

use osier_core::{Duration, Instant};

use crate::{
    event::UnverifiedEvent,
    filter::Filter,
    limit,
    message::{ClientMessage, CountAnswer, RelayMessage},
    reason::{Prefix, Reason},
    subscription::SubscriptionId,
};

/// How a request to a relay ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ending {
    /// The relay said that it has sent everything.
    Drained,
    /// The relay ended the page, and there may be more.
    Truncated {
        /// Whether the relay knows that there is more.
        more: bool,
    },
    Refused(Reason),
    /// The request timed out.
    Silent {
        /// The last notice received, which is often the cause.
        notice: Option<Reason>,
    },
}

/// The result of handling a message or tick.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    None,
    /// An event that has to be verified.
    Event(UnverifiedEvent),
    /// Answer this challenge, then resend the request and call [`OutboundRequest::again`].
    Authenticate(Box<str>),
    /// A negentropy reply.
    Frame(Vec<u8>),
    /// The result of a count, which ends the request.
    Counted(CountAnswer),
    Ended(Ending),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum RequestKind {
    /// Events that don't match the filter are ignored.
    Read(Box<Filter>),
    /// A negentropy session.
    Compare {
        answered: bool,
    },
    Count,
}

/// One request to a relay: a `REQ` up to its end of stored events, a negentropy session, or a
/// `COUNT`.
#[derive(Debug, Clone)]
pub struct OutboundRequest {
    id: SubscriptionId,
    kind: RequestKind,
    timeout: Duration,
    progress_at: Instant,
    challenge: Option<Box<str>>,
    has_authenticated: bool,
    /// The last notice and its arrival time.
    notice: Option<(Instant, Reason)>,
    ended: bool,
}

impl OutboundRequest {
    /// Starts a `REQ` and returns the message to send.
    pub fn read(
        id: SubscriptionId,
        filter: Filter,
        timeout: Duration,
        now: Instant,
    ) -> (Self, ClientMessage) {
        let kind = RequestKind::Read(Box::new(filter.clone()));
        let message = ClientMessage::Req {
            id: id.clone(),
            filters: vec![filter],
        };
        (Self::new(id, kind, timeout, now), message)
    }

    /// Starts a negentropy session and returns the message to send.
    pub fn compare(
        id: SubscriptionId,
        filter: Filter,
        frame: Vec<u8>,
        timeout: Duration,
        now: Instant,
    ) -> (Self, ClientMessage) {
        let message = ClientMessage::NegOpen {
            id: id.clone(),
            filter,
            frame,
        };
        let kind = RequestKind::Compare { answered: false };
        (Self::new(id, kind, timeout, now), message)
    }

    /// Starts a `COUNT` and returns the message to send.
    pub fn count(
        id: SubscriptionId,
        filter: Filter,
        timeout: Duration,
        now: Instant,
    ) -> (Self, ClientMessage) {
        let message = ClientMessage::Count {
            id: id.clone(),
            filters: vec![filter],
        };
        (Self::new(id, RequestKind::Count, timeout, now), message)
    }

    fn new(id: SubscriptionId, kind: RequestKind, timeout: Duration, now: Instant) -> Self {
        Self {
            id,
            kind,
            timeout,
            progress_at: now,
            challenge: None,
            has_authenticated: false,
            notice: None,
            ended: false,
        }
    }

    /// Supplies a challenge that arrived before this request.
    pub fn challenged(&mut self, challenge: &str) {
        self.challenge = Some(challenge.into());
    }

    /// Restarts the timeout after the request was resent.
    pub fn again(&mut self, now: Instant) {
        self.progress_at = now;
    }

    /// Handles a relay message, ignoring other requests' messages and unrequested events.
    pub fn handle(&mut self, now: Instant, message: RelayMessage) -> Step {
        if self.ended {
            return Step::None;
        }
        match message {
            RelayMessage::Auth { challenge } => self.challenge = Some(challenge),
            RelayMessage::Notice(reason) => self.notice = Some((now, reason)),
            RelayMessage::Event { id, event } if self.is_answer(&id, &event) => {
                self.progress_at = now;
                return Step::Event(event);
            }
            RelayMessage::Eose { id, hints } if id == self.id && self.reads().is_some() => {
                return self.end(if hints.is_complete() {
                    Ending::Drained
                } else {
                    Ending::Truncated { more: hints.more }
                });
            }
            RelayMessage::NegMsg { id, frame } if id == self.id => {
                if let RequestKind::Compare { answered } = &mut self.kind {
                    *answered = true;
                    self.progress_at = now;
                    return Step::Frame(frame);
                }
            }
            RelayMessage::Count { id, answer }
                if id == self.id && self.kind == RequestKind::Count =>
            {
                self.ended = true;
                return Step::Counted(answer);
            }
            RelayMessage::Closed { id, reason } | RelayMessage::NegErr { id, reason, .. }
                if id == self.id =>
            {
                return self.refused(reason);
            }
            _ => {}
        }
        Step::None
    }

    /// Checks the timeouts.
    pub fn tick(&mut self, now: Instant) -> Step {
        if self.ended {
            return Step::None;
        }
        if let Some(reason) = self.refusal_by_notice(now) {
            return self.end(Ending::Refused(reason));
        }
        if now.since(self.progress_at) < self.timeout {
            return Step::None;
        }
        let notice = self.notice.take().map(|(_, reason)| reason);
        self.end(Ending::Silent { notice })
    }

    /// Relays that lack `NEG-OPEN` or `COUNT` say so in a notice. A notice has no id and may be a mere
    /// greeting, so it only counts as a refusal if no reply follows.
    fn refusal_by_notice(&mut self, now: Instant) -> Option<Reason> {
        let wait = Duration::from_millis(limit::NOTICE_GRACE_MS);
        let is_open = matches!(
            self.kind,
            RequestKind::Compare { answered: false } | RequestKind::Count
        );
        let (_, reason) = self
            .notice
            .take_if(|(at, _)| is_open && now.since(*at) >= wait)?;
        Some(reason)
    }

    /// Retries once after `auth-required:`, if there is a challenge to answer.
    fn refused(&mut self, reason: Reason) -> Step {
        let needs_auth = reason.prefix() == Some(Prefix::AuthRequired) && !self.has_authenticated;
        if needs_auth && let Some(challenge) = self.challenge.clone() {
            self.has_authenticated = true;
            return Step::Authenticate(challenge);
        }
        self.end(Ending::Refused(reason))
    }

    fn reads(&self) -> Option<&Filter> {
        match &self.kind {
            RequestKind::Read(filter) => Some(filter),
            RequestKind::Compare { .. } | RequestKind::Count => None,
        }
    }

    fn is_answer(&self, id: &SubscriptionId, event: &UnverifiedEvent) -> bool {
        let asked_for = |filter| event.claims_to_match(filter);
        *id == self.id && self.reads().is_some_and(asked_for)
    }

    fn end(&mut self, ending: Ending) -> Step {
        self.ended = true;
        Step::Ended(ending)
    }
}
