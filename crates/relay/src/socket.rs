//! A WebSocket with an output queue.

use std::{
    collections::VecDeque,
    pin::Pin,
    task::{Context, Poll},
};

use futures_util::{Sink, SinkExt, Stream};
use osier_nostr::{Frame, limit as nostr_limit};
use tokio::{io::AsyncReadExt, net::TcpStream};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Error, Message, Utf8Bytes,
        error::{CapacityError, ProtocolError},
        protocol::{CloseFrame, Role, WebSocketConfig, frame::coding::CloseCode},
    },
};

use crate::{limit, write_coalescer::WriteCoalescer};

pub(crate) struct Socket {
    stream: WebSocketStream<WriteCoalescer<TcpStream>>,
    queue: VecDeque<Frame>,
    queued_bytes: usize,
    ping: bool,
    unflushed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WriteProgress {
    pub(crate) some: bool,
    pub(crate) all: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[cfg_attr(test, derive(strum::VariantNames))]
pub(crate) enum CloseReason {
    #[strum(to_string = "the relay is shutting down")]
    Shutdown,
    #[strum(to_string = "idle timeout: pings went unanswered")]
    Idle,
    #[strum(to_string = "write timeout: you are not reading the answers")]
    Stalled,
    #[strum(to_string = "your address is banned from this relay")]
    Banned,
    #[strum(to_string = "too many live events wait for you; connect and subscribe again")]
    Overflow,
    #[strum(to_string = "a message is longer than max_message_length of NIP-11")]
    TooLong,
    #[strum(to_string = "a text message is not UTF-8")]
    NotUtf8,
    #[strum(to_string = "a frame breaks the WebSocket protocol")]
    Protocol,
}

impl CloseReason {
    /// `None` if the client is already gone.
    pub(crate) fn of_read_error(error: &Error) -> Option<Self> {
        match error {
            Error::Capacity(CapacityError::MessageTooLong { .. }) => Some(Self::TooLong),
            Error::Utf8(_) => Some(Self::NotUtf8),
            Error::Protocol(ProtocolError::ResetWithoutClosingHandshake) => None,
            Error::Protocol(_) => Some(Self::Protocol),
            _ => None,
        }
    }

    fn frame(self) -> CloseFrame {
        let code = match self {
            Self::Shutdown => CloseCode::Away,
            Self::Idle | Self::Stalled | Self::Banned => CloseCode::Policy,
            Self::Overflow => CloseCode::Again,
            Self::TooLong => CloseCode::Size,
            Self::NotUtf8 => CloseCode::Invalid,
            Self::Protocol => CloseCode::Protocol,
        };
        let reason = Utf8Bytes::from_static(self.into());
        CloseFrame { code, reason }
    }
}

impl Socket {
    /// `read` holds the bytes received after the handshake.
    pub(crate) async fn new(stream: TcpStream, read: Vec<u8>) -> Self {
        let config = WebSocketConfig::default()
            .read_buffer_size(limit::READ_BYTES)
            // `WriteCoalescer` buffers instead, because it frees its buffer when idle.
            .write_buffer_size(0)
            // Pongs accumulate there while the client does not read.
            .max_write_buffer_size(2 * nostr_limit::MESSAGE_BYTES_MAX)
            .max_message_size(Some(nostr_limit::MESSAGE_BYTES_MAX))
            .max_frame_size(Some(nostr_limit::MESSAGE_BYTES_MAX));
        let stream = WriteCoalescer::new(stream);
        let stream =
            WebSocketStream::from_partially_read(stream, read, Role::Server, Some(config)).await;
        Self {
            stream,
            queue: VecDeque::new(),
            queued_bytes: 0,
            ping: false,
            unflushed: false,
        }
    }

    pub(crate) fn push(&mut self, frame: Frame) {
        self.queued_bytes += frame.bytes();
        self.queue.push_back(frame);
    }

    /// Queues a ping ahead of other frames.
    pub(crate) fn ping(&mut self) {
        self.ping = true;
    }

    pub(crate) fn queued_bytes(&self) -> usize {
        self.queued_bytes
    }

    /// Writes until the queue is empty or the socket would block.
    pub(crate) fn write(&mut self, cx: &mut Context<'_>) -> Result<WriteProgress, Error> {
        let mut some = false;
        while (self.ping || !self.queue.is_empty()) && self.stream.poll_ready_unpin(cx)?.is_ready()
        {
            let Some(message) = self.next() else { break };
            Pin::new(&mut self.stream).start_send(message)?;
            self.unflushed = true;
            some = true;
        }
        if self.unflushed && self.stream.poll_flush_unpin(cx)?.is_ready() {
            self.unflushed = false;
        }
        let all = !self.unflushed && self.queue.is_empty();
        Ok(WriteProgress { some, all })
    }

    fn next(&mut self) -> Option<Message> {
        if std::mem::take(&mut self.ping) {
            return Some(Message::Ping(bytes::Bytes::new()));
        }
        let frame = self.queue.pop_front()?;
        self.queued_bytes -= frame.bytes();
        if self.queue.is_empty() {
            self.queue = VecDeque::new();
        }
        Some(message(frame))
    }

    pub(crate) fn read(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Message, Error>>> {
        let read = Pin::new(&mut self.stream).poll_next(cx);
        // The pong is output like any other, so it counts towards the stall timeout.
        self.unflushed |= matches!(read, Poll::Ready(Some(Ok(Message::Ping(_)))));
        read
    }

    /// Sends a close frame or, without a reason, the reply to the client's (`NOS-40`).
    pub(crate) async fn close(mut self, reason: Option<CloseReason>) {
        let closing = async {
            match reason.map(CloseReason::frame) {
                Some(frame) => self.stream.send(Message::Close(Some(frame))).await.ok()?,
                // Fails with "connection closed" once the reply is written.
                None => drop(self.stream.flush().await),
            }
            linger(self.stream.get_mut()).await
        };
        let _ = tokio::time::timeout(limit::CLOSE_TIMEOUT, closing).await;
    }
}

/// Flushes, shuts down our side and drains the input. Closing with unread input would reset the
/// connection and destroy the close frame.
async fn linger(socket: &mut WriteCoalescer<TcpStream>) -> Option<()> {
    use tokio::io::AsyncWriteExt;
    socket.shutdown().await.ok()?;
    let mut left = limit::CLOSE_BYTES_MAX;
    let mut dropped = vec![0; limit::READ_BYTES];
    while left > 0 {
        let count = socket.read(&mut dropped).await.ok()?;
        if count == 0 {
            break;
        }
        left = left.saturating_sub(count);
    }
    Some(())
}

fn message(frame: Frame) -> Message {
    match frame {
        Frame::Text(text) | Frame::Answer { text, .. } => Message::Text(text.into()),
        Frame::Event { .. } => Message::Text(frame.to_text().into()),
    }
}

#[cfg(test)]
mod tests {
    use strum::VariantNames;

    use super::*;

    #[test]
    fn close_reasons_fit_a_close_frame() {
        assert!(CloseReason::VARIANTS.iter().all(|text| text.len() <= 123));
    }
}
