//! A WebSocket with an output queue and optional compression. It holds no buffer while idle.

mod compress;
mod inflate;
mod negotiation;
mod receiver;

use std::{
    collections::VecDeque,
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use osier_nostr::Frame;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf},
    net::TcpStream,
};
use tokio_tungstenite::tungstenite::{
    Error, Message, Utf8Bytes,
    error::{CapacityError, ProtocolError},
    protocol::{
        CloseFrame,
        frame::{
            Frame as WireFrame, FrameHeader,
            coding::{CloseCode, Data, OpCode},
        },
    },
};

pub(crate) use self::negotiation::{Deflate, negotiate};
use self::{compress::Burst, receiver::Receiver};
use crate::limit;

pub(crate) struct Socket {
    stream: TcpStream,
    /// Input that arrived with the handshake.
    early: VecDeque<u8>,
    deflate: Option<Deflate>,
    message_bytes_max: usize,
    /// Dropped between messages, because tungstenite never shrinks its buffers.
    receiver: Option<Box<Receiver>>,
    /// Bytes of messages read since the last forced yield.
    received: usize,
    queue: VecDeque<Frame>,
    queued_bytes: usize,
    ping: bool,
    /// Encoded frames, coalesced into one write.
    output: Vec<u8>,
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
    #[strum(to_string = "too many live events are queued for you; reconnect and subscribe again")]
    Overflow,
    #[strum(to_string = "a message is longer than max_message_length of NIP-11")]
    TooLong,
    #[strum(to_string = "a text message is not UTF-8")]
    NotUtf8,
    #[strum(to_string = "a frame breaks the WebSocket protocol")]
    Protocol,
    #[strum(to_string = "a compressed message cannot be inflated")]
    NotDeflate,
}

impl CloseReason {
    /// `None` if the client is already gone.
    pub(crate) fn of_read_error(error: &Error) -> Option<Self> {
        match error {
            Error::Capacity(CapacityError::MessageTooLong { .. }) => Some(Self::TooLong),
            Error::Utf8(_) => Some(Self::NotUtf8),
            Error::Protocol(ProtocolError::ResetWithoutClosingHandshake) => None,
            Error::Protocol(_) => Some(Self::Protocol),
            Error::Io(cause) if cause.kind() == io::ErrorKind::InvalidData => {
                Some(Self::NotDeflate)
            }
            _ => None,
        }
    }

    fn frame(self) -> CloseFrame {
        let code = match self {
            Self::Shutdown => CloseCode::Away,
            Self::Idle | Self::Stalled | Self::Banned => CloseCode::Policy,
            Self::Overflow => CloseCode::Again,
            Self::TooLong => CloseCode::Size,
            Self::NotUtf8 | Self::NotDeflate => CloseCode::Invalid,
            Self::Protocol => CloseCode::Protocol,
        };
        let reason = Utf8Bytes::from_static(self.into());
        CloseFrame { code, reason }
    }
}

impl Socket {
    /// `read` holds the bytes received after the handshake.
    pub(crate) fn new(
        stream: TcpStream,
        read: Vec<u8>,
        message_bytes_max: usize,
        deflate: Option<Deflate>,
    ) -> Self {
        Self {
            stream,
            early: read.into(),
            deflate,
            message_bytes_max,
            receiver: None,
            received: 0,
            queue: VecDeque::new(),
            queued_bytes: 0,
            ping: false,
            output: Vec::new(),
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

    /// Includes pongs, so that a client that only pings meets backpressure too.
    pub(crate) fn queued_bytes(&self) -> usize {
        self.queued_bytes + self.output.len()
    }

    /// Writes until the queue is empty or the socket would block.
    pub(crate) fn write(&mut self, cx: &mut Context<'_>) -> Result<WriteProgress, Error> {
        let mut some = false;
        while self.ping || self.queued_bytes() > 0 {
            if self.output.is_empty() {
                self.encode_burst()?;
            }
            match Pin::new(&mut self.stream).poll_write(cx, &self.output)? {
                Poll::Pending => return Ok(WriteProgress { some, all: false }),
                Poll::Ready(0) => return Err(Error::Io(io::ErrorKind::WriteZero.into())),
                Poll::Ready(count) => drop(self.output.drain(..count)),
            }
            some = true;
        }
        self.output = Vec::new();
        self.queue = VecDeque::new();
        Ok(WriteProgress { some, all: true })
    }

    fn encode_burst(&mut self) -> Result<(), Error> {
        let out = &mut self.output;
        if std::mem::take(&mut self.ping) {
            WireFrame::ping(Bytes::new()).format(out)?;
        }
        out.reserve((self.queued_bytes + 4 * self.queue.len()).min(limit::WRITE_BYTES));
        let mut burst = self.deflate.map(Burst::new);
        let is_alone = self.queue.len() == 1;
        while out.len() < limit::WRITE_BYTES
            && let Some(frame) = self.queue.pop_front()
        {
            self.queued_bytes -= frame.bytes();
            let is_worth_compressing = frame.bytes() >= limit::COMPRESS_BYTES_MIN;
            let compressor = if is_worth_compressing {
                burst.as_mut()
            } else {
                None
            };
            match (compressor, &frame) {
                (None, _) => encode_text(&parts(&frame), false, out)?,
                (Some(burst), Frame::Event { head, json }) if is_alone => {
                    encode_text(&[&burst.compress_shared(head, json)?], true, out)?;
                }
                (Some(burst), _) => {
                    encode_text(&[&burst.compress(&parts(&frame).concat())?], true, out)?;
                }
            }
        }
        Ok(())
    }

    /// `None` once the client has sent a close frame.
    pub(crate) fn read(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Message, Error>>> {
        // tokio's own budget counts reads, and one read can inflate to megabytes.
        if self.received >= limit::READ_TURN_BYTES {
            self.received = 0;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        if self.receiver.is_none() && self.early.is_empty() {
            ready!(self.stream.poll_read_ready(cx))?;
        }
        let receiver = self.receiver.get_or_insert_with(|| {
            let max = self.message_bytes_max;
            let deflate = self.deflate.is_some();
            Box::new(Receiver::new(limit::READ_BYTES, max, deflate))
        });
        let mut input = io::Read::chain(&mut self.early, NonBlocking(&mut self.stream, cx));
        match receiver.read(&mut input, &mut self.output) {
            Err(Error::Io(error)) if error.kind() == io::ErrorKind::WouldBlock => {
                self.receiver
                    .take_if(|receiver| receiver.is_between_messages());
                self.early = VecDeque::new();
                Poll::Pending
            }
            Err(Error::ConnectionClosed) => Poll::Ready(None),
            read => {
                self.received += read.as_ref().map_or(0, Message::len);
                Poll::Ready(Some(read))
            }
        }
    }

    /// Sends a close frame or, without a reason, the reply to the client's (`NOS-218`).
    pub(crate) async fn close(mut self, reason: Option<CloseReason>) {
        let closing = async {
            if let Some(reason) = reason {
                WireFrame::close(Some(reason.frame())).format(&mut self.output)?;
            }
            self.stream.write_all(&self.output).await?;
            self.stream.shutdown().await?;
            // Closing with unread input would reset the connection and destroy the close frame.
            let mut unread = (&mut self.stream).take(limit::CLOSE_BYTES_MAX as u64);
            Ok::<_, Error>(tokio::io::copy(&mut unread, &mut tokio::io::sink()).await?)
        };
        let _ = tokio::time::timeout(limit::CLOSE_TIMEOUT, closing).await;
    }
}

fn parts(frame: &Frame) -> [&[u8]; 3] {
    match frame {
        Frame::Text(text) | Frame::Answer { text, .. } => [text.as_bytes(), b"", b""],
        Frame::Event { head, json } => [head.as_bytes(), json.as_bytes(), b"]"],
    }
}

fn encode_text(parts: &[&[u8]], is_compressed: bool, out: &mut Vec<u8>) -> Result<(), Error> {
    let header = FrameHeader {
        opcode: OpCode::Data(Data::Text),
        rsv1: is_compressed,
        ..FrameHeader::default()
    };
    header.format(parts.iter().map(|part| part.len() as u64).sum(), out)?;
    for part in parts {
        out.extend_from_slice(part);
    }
    Ok(())
}

/// Turns `Pending` into the `WouldBlock` that tungstenite expects.
struct NonBlocking<'a, 'cx>(&'a mut TcpStream, &'a mut Context<'cx>);

impl io::Read for NonBlocking<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut buffer = ReadBuf::new(buffer);
        match Pin::new(&mut *self.0).poll_read(self.1, &mut buffer)? {
            Poll::Ready(()) => Ok(buffer.filled().len()),
            Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
        }
    }
}

#[cfg(test)]
mod tests;
