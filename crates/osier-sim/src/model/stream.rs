//! A stream between the client and an archive, whose messages the checker can reorder.

use osier_session::{Message, encode_frame};
use osier_sync::{SessionInput, SessionKey};

use super::End;

#[derive(Debug, Clone)]
#[expect(
    clippy::large_enum_variant,
    reason = "a stream ends once, and has many messages"
)]
pub(super) enum Frame {
    Message(Message),
    Fin,
}

impl Frame {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Message(message) => message.name(),
            Self::Fin => "the end of the stream",
        }
    }

    pub(super) fn into_input(self) -> SessionInput {
        match self {
            Self::Message(message) => SessionInput::Message(message),
            Self::Fin => SessionInput::Closed,
        }
    }

    pub(super) fn hash(&self) -> [u8; 32] {
        match self {
            Self::Message(message) => *blake3::hash(&encode_frame(message)).as_bytes(),
            Self::Fin => [0; 32],
        }
    }
}

#[derive(Debug)]
pub(super) struct Stream {
    pub(super) provider: usize,
    pub(super) key: SessionKey,
    /// The archive's session, once granted.
    pub(super) session: Option<u64>,
    to: [Vec<Frame>; 2],
    gone: [bool; 2],
}

impl Stream {
    pub(super) fn new(provider: usize, key: SessionKey) -> Self {
        Self {
            provider,
            key,
            session: None,
            to: [Vec::new(), Vec::new()],
            gone: [false; 2],
        }
    }

    /// Messages in flight, oldest first.
    pub(super) fn items(&self, to: End) -> &[Frame] {
        &self.to[to as usize]
    }

    /// Drops messages to a closed end. Also drops keep-alives: time only advances while nothing
    /// arrives.
    pub(super) fn send(&mut self, to: End, item: Frame) {
        let idle = matches!(item, Frame::Message(Message::Alive(_)));
        if !idle && !self.gone[to as usize] {
            self.to[to as usize].push(item);
        }
    }

    pub(super) fn take(&mut self, to: End, at: usize) -> Frame {
        self.to[to as usize].remove(at)
    }

    pub(super) fn duplicate(&mut self, to: End, at: usize) {
        let copy = self.to[to as usize][at].clone();
        self.to[to as usize].push(copy);
    }

    /// Closes one end gracefully.
    pub(super) fn leave(&mut self, end: End) {
        if !self.is_gone(end) {
            self.gone[end as usize] = true;
            self.to[end as usize].clear();
            self.send(end.other(), Frame::Fin);
        }
    }

    /// Closes one end and discards the messages it has in flight.
    pub(super) fn die(&mut self, end: End) {
        self.to[end.other() as usize].clear();
        self.leave(end);
    }

    pub(super) fn is_gone(&self, end: End) -> bool {
        self.gone[end as usize]
    }
}

impl End {
    pub(super) const fn other(self) -> Self {
        match self {
            Self::Client => Self::Provider,
            Self::Provider => Self::Client,
        }
    }
}
