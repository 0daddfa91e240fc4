//! A roster stream: it carries [`Exchange`]s both ways, for as long as both sides want (`CLO-5`).
//!
//! ```text
//! client                                 provider
//!   | Hello (version 10 only), Link?, Position |
//!   |----------------------------------------->|
//!   |                    Records ..., Position |
//!   |<-----------------------------------------|
//!   |       Records, Submit, Refused ...       |
//!   |<---------------------------------------->|
//! ```
//!
//! The engine decides what to send. This only divides it into frames, and checks the signatures of what arrives,
//! which would hold up the engine.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use bytes::Bytes;
use osier_core::{EnvelopeError, Instant, KeyCache, LinkKey, Malformed, NodeSecret, RequestId};
use osier_roster::{
    Exchange, LinkProof, Position, Record,
    limit::{EXCHANGE_BYTES_MAX, RECORDS_MAX},
};
use osier_view::Summary;
use serde::{Deserialize, Serialize};

use crate::{
    Token,
    client::ClientConfig,
    fault::Fault,
    limit::{
        ROSTER_MESSAGES_UNSENT_MAX, ROSTER_MESSAGES_WAITING_MAX, ROSTER_PAGE_BYTES,
        ROSTER_PART_BYTES_MAX, TOKEN_BYTES_MAX,
    },
    liveness::Moved,
    message::{Hello, Message, Refuse},
    output::{ClientEnd, ProviderEnd, SessionOutput},
    provider::ProviderConfig,
    session::{Interruption, Session},
    version::RequestKind,
};

const WHAT: &str = "roster message";

/// Some bytes of an encoded [`Exchange`], which may be larger than a frame. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RosterPart {
    pub bytes: Bytes,
    pub is_last: bool,
}

/// What a client opens a stream with.
#[derive(Debug, Clone)]
pub struct RosterOrder {
    pub position: Position,
    /// The secret of a link, if the roster may not list this node.
    pub link: Option<NodeSecret>,
}

/// Either side of the stream. It has no deadline: the engine ends a stream that it does not need.
pub struct RosterStream {
    /// Set on the client's side.
    request: Option<RequestId>,
    binding: [u8; 32],
    /// Only until a client's first message. Both sides have the same binding, so a provider could send a proof back.
    accepts_link: bool,
    outputs: VecDeque<SessionOutput>,
    unsent: VecDeque<Unsent>,
    /// The rest of the message that is being sent.
    sending: Bytes,
    received: Vec<u8>,
    /// The longest message that the peer may send.
    received_max: usize,
    /// The messages that the engine has yet to take.
    waiting: usize,
    is_over: bool,
}

enum Unsent {
    Message(Box<Exchange>),
    /// They are encoded page by page, so a slow peer costs only a pointer for each.
    Records {
        rest: VecDeque<Record>,
        ends_branch: bool,
    },
}

impl Hello {
    /// The link that has signed this very request for a roster. Unlike the connection's binding, a request differs by
    /// its direction (`CLO-5`).
    pub fn signing_link(&self, keys: &mut KeyCache) -> Option<LinkKey> {
        let token = self
            .token
            .as_ref()
            .filter(|token| token.0.len() <= TOKEN_BYTES_MAX)?;
        match Exchange::parse(&token.0, keys) {
            Ok(Exchange::Link(proof)) if proof.is_for(&self.proof) => Some(proof.link()),
            _ => None,
        }
    }
}

impl RosterStream {
    /// Queues the whole request, so that the records come after one round trip.
    pub fn open(config: &ClientConfig, order: RosterOrder) -> Self {
        let mut hello = Hello {
            versions: vec![RequestKind::Roster.number()],
            ..config.request(Summary::empty())
        };
        let sign = |link| Token(Exchange::Link(LinkProof::sign(link, hello.proof)).to_bytes());
        hello.token = order.link.as_ref().map(sign);
        let mut stream = Self::new(Some(config.request), config.binding);
        let hello = SessionOutput::Send(Message::Hello(hello));
        stream.outputs.push_back(hello);
        if let Some(link) = &order.link {
            stream.exchange(Exchange::Link(LinkProof::sign(link, config.binding)));
        }
        stream.exchange(Exchange::Position {
            position: order.position,
            link: None,
        });
        stream
    }

    /// Checks the client's proof, or returns the refusal to send.
    pub fn accept(config: &ProviderConfig, hello: &Hello) -> Result<Self, Refuse> {
        config.require_proof(hello)?;
        let mut stream = Self::new(None, config.binding);
        if let Some(bytes) = config
            .upload_max
            .and_then(|bytes| usize::try_from(bytes).ok())
        {
            stream.received_max = bytes;
        }
        Ok(stream)
    }

    const fn new(request: Option<RequestId>, binding: [u8; 32]) -> Self {
        Self {
            request,
            binding,
            accepts_link: request.is_none(),
            outputs: VecDeque::new(),
            unsent: VecDeque::new(),
            sending: Bytes::new(),
            received: Vec::new(),
            received_max: EXCHANGE_BYTES_MAX,
            waiting: 0,
            is_over: false,
        }
    }

    fn on_part(&mut self, part: &RosterPart) -> Result<(), Malformed> {
        if part.bytes.len() > ROSTER_PART_BYTES_MAX {
            return Err(Malformed::TooLong {
                what: "roster frame",
                bytes: part.bytes.len(),
                limit: ROSTER_PART_BYTES_MAX,
            });
        }
        let bytes = self.received.len() + part.bytes.len();
        if bytes > self.received_max {
            return Err(Malformed::TooLong {
                what: WHAT,
                bytes,
                limit: self.received_max,
            });
        }
        self.received.extend_from_slice(&part.bytes);
        if !part.is_last {
            return Ok(());
        }
        let whole = std::mem::take(&mut self.received);
        let message = match Exchange::parse(&whole, &mut KeyCache::new()) {
            Ok(Exchange::Link(proof)) if !proof.is_for(&self.binding) => {
                let rule = "CLO-5: a link's proof is for this connection";
                return Err(Malformed::rule(WHAT, rule));
            }
            Ok(Exchange::Link(_)) if !self.accepts_link => {
                let rule = "CLO-5: a link's proof is a client's first message";
                return Err(Malformed::rule(WHAT, rule));
            }
            Ok(message) => message,
            Err(EnvelopeError::Malformed(malformed)) => return Err(malformed),
            Err(EnvelopeError::Signature(_)) => {
                return Err(Malformed::rule(WHAT, "ROS-1: its signatures are valid"));
            }
        };
        self.accepts_link = false;
        self.waiting += 1;
        let output = SessionOutput::Roster(Box::new(message));
        self.outputs.push_back(output);
        Ok(())
    }

    fn next_message(&mut self) -> Option<Exchange> {
        let (mut rest, ends_branch) = match self.unsent.pop_front()? {
            Unsent::Message(message) => return Some(*message),
            Unsent::Records { rest, ends_branch } => (rest, ends_branch),
        };
        let mut records = Vec::new();
        let mut bytes = 0;
        while let Some(record) =
            rest.pop_front_if(|next| bytes == 0 || bytes + next.size() <= ROSTER_PAGE_BYTES)
        {
            bytes += record.size();
            records.push(record);
        }
        let is_last = ends_branch && rest.is_empty();
        if !rest.is_empty() {
            self.unsent
                .push_front(Unsent::Records { rest, ends_branch });
        }
        Some(Exchange::Records { records, is_last })
    }

    /// Ends with the result that fits this side.
    fn end(&mut self, as_client: ClientEnd, as_provider: ProviderEnd) {
        if std::mem::replace(&mut self.is_over, true) {
            return;
        }
        self.outputs.push_back(match self.request {
            Some(_) => SessionOutput::ClientEnded(as_client),
            None => SessionOutput::ProviderEnded(as_provider),
        });
    }
}

impl Session for RosterStream {
    fn handle(&mut self, message: Message, now: Instant) {
        match message {
            _ if self.is_over => {}
            Message::Roster(part) => {
                if let Err(malformed) = self.on_part(&part) {
                    self.fault(malformed.into(), now);
                }
            }
            Message::Refuse(refuse) if Some(refuse.request) == self.request => {
                let end = ClientEnd::Refused {
                    reason: refuse.reason,
                    retry_after_ms: refuse.retry_after_ms,
                };
                self.end(end, ProviderEnd::Lost);
            }
            other => self.fault(Fault::unexpected(other.name(), "exchanging a roster"), now),
        }
    }

    fn exchange(&mut self, message: Exchange) {
        let records_in = |unsent: &Unsent| match unsent {
            Unsent::Message(_) => 0,
            Unsent::Records { rest, .. } => rest.len(),
        };
        // A peer could ask for the whole roster again and again, and read none of it. One copy may have any length.
        let counts = self.unsent.iter().map(records_in);
        let records = counts.clone().sum::<usize>() - counts.max().unwrap_or(0);
        if self.unsent.len() >= ROSTER_MESSAGES_UNSENT_MAX || records > RECORDS_MAX {
            return self.end(ClientEnd::Silent, ProviderEnd::Silent);
        }
        self.unsent.push_back(match message {
            Exchange::Records { records, is_last } => Unsent::Records {
                rest: records.into(),
                ends_branch: is_last,
            },
            other => Unsent::Message(Box::new(other)),
        });
    }

    fn poll_bulk(&mut self, _now: Instant) -> Option<Message> {
        if self.is_over || !self.outputs.is_empty() {
            return None;
        }
        if self.sending.is_empty() {
            self.sending = self.next_message()?.to_bytes().into();
        }
        let length = self.sending.len().min(ROSTER_PART_BYTES_MAX);
        let bytes = self.sending.split_to(length);
        let is_last = self.sending.is_empty();
        Some(Message::Roster(RosterPart { bytes, is_last }))
    }

    /// A sequencer passes each record on to a thousand streams. A client checks a whole roster.
    fn may_block(&self) -> bool {
        self.request.is_some() || !self.received.is_empty() || self.waiting > 0
    }

    fn stream_moved(&mut self, _bytes: Moved, _now: Instant) {}

    fn durable(&mut self, _batch: u64, _ok: bool, _now: Instant) {
        self.waiting = self.waiting.saturating_sub(1);
    }

    fn interrupt(&mut self, why: Interruption, _now: Instant) {
        match why {
            Interruption::Closed => self.end(ClientEnd::Lost, ProviderEnd::Answered),
            why => self.end(why.clone().into(), why.into()),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        None
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.outputs.pop_front()
    }

    fn has_output(&self) -> bool {
        !self.outputs.is_empty()
    }

    fn wants_input(&self) -> bool {
        !self.is_over && self.waiting < ROSTER_MESSAGES_WAITING_MAX
    }

    fn is_over(&self) -> bool {
        self.is_over
    }
}

impl std::fmt::Debug for RosterStream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RosterStream").finish_non_exhaustive()
    }
}
