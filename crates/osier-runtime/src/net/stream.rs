//! Message framing over a session's QUIC stream.

use std::collections::VecDeque;

use bytes::{Buf, Bytes};
use iroh::endpoint::{RecvStream, SendStream};
use osier_session::{CloseCode, FrameDecoder, FrameError, Message, encode_frame};
use osier_task::timeout;

use crate::{
    limit::{DOWNLOAD_BYTES_MIN, FLUSH_TIMEOUT, PACKET_BYTES, READ_PACKETS},
    metric::SharedCounters,
};

/// Limits what an unauthenticated peer can make us buffer. A hello is under 1 KiB.
const HELLO_BYTES_MAX: usize = 4096;

/// Both directions of a session's stream.
#[derive(Debug)]
pub(crate) struct Wire {
    send: SendStream,
    recv: RecvStream,
    /// Reusable read buffer. It grows with use, since most subscriptions are idle.
    packets: Vec<Bytes>,
    decoder: FrameDecoder,
    outbox: VecDeque<Bytes>,
    outbox_bytes: usize,
    /// The peer finished or reset its side.
    ended: bool,
    /// The peer stopped reading.
    send_closed: bool,
    /// The bytes that it may still send before it yields. `None` if it never does, or has done so.
    yields_after: Option<usize>,
    counters: SharedCounters,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exchanged {
    /// Bytes written; zero if the peer stopped reading.
    Wrote(usize),
    /// Data is ready for [`Wire::next_message`].
    Read,
    /// End of stream.
    End,
}

impl Wire {
    pub(crate) fn new(send: SendStream, recv: RecvStream, counters: SharedCounters) -> Self {
        Self {
            send,
            recv,
            packets: vec![Bytes::new(); 2],
            decoder: FrameDecoder::new(),
            outbox: VecDeque::new(),
            outbox_bytes: 0,
            ended: false,
            send_closed: false,
            yields_after: None,
            counters,
        }
    }

    /// Screens, writes and roster changes go before a transfer of history (`SES-35`).
    pub(crate) const fn yield_when_long(&mut self) {
        self.yields_after = Some(DOWNLOAD_BYTES_MIN);
    }

    /// Reads an inbound stream's first message. `None` if it is missing, malformed or too long.
    pub(crate) async fn first_message(&mut self) -> Option<Message> {
        let mut bytes = 0;
        loop {
            let max = HELLO_BYTES_MAX.checked_sub(bytes).filter(|max| *max > 0)?;
            let chunk = self.recv.read_chunk(max).await.ok()??;
            bytes += chunk.len();
            self.decoder.push(&chunk);
            if let Some(message) = self.decoder.next_message().ok()? {
                return Some(message);
            }
        }
    }

    /// Does one read or write, whichever is ready first. Never resolves if both are disabled.
    /// Cancel-safe.
    pub(crate) async fn exchange(&mut self, reads: bool, writes: bool) -> Exchanged {
        let front = self.outbox.front().cloned().unwrap_or_default();
        let writes = writes && !front.is_empty();
        tokio::select! {
            written = self.send.write(&front), if writes => {
                let written = written.ok();
                self.on_written(written);
                Exchanged::Wrote(written.unwrap_or_default())
            }
            read = self.recv.read_many_chunks(&mut self.packets), if reads => {
                self.on_read(read.ok().flatten())
            }
            () = std::future::pending() => Exchanged::Wrote(0),
        }
    }

    fn on_read(&mut self, packets: Option<usize>) -> Exchanged {
        let Some(packets) = packets else {
            self.ended = true;
            return Exchanged::End;
        };
        for packet in &mut self.packets[..packets] {
            let packet = std::mem::take(packet);
            self.counters
                .session_received_bytes
                .add(packet.len() as u64);
            self.decoder.push(&packet);
        }
        if packets == self.packets.len() {
            self.packets
                .resize(READ_PACKETS.min(packets * 4), Bytes::new());
        }
        Exchanged::Read
    }

    /// `None` means that the write failed.
    fn on_written(&mut self, written: Option<usize>) {
        let (Some(written), Some(front)) = (written, self.outbox.front_mut()) else {
            self.send_closed = true;
            self.outbox.clear();
            self.outbox_bytes = 0;
            return;
        };
        front.advance(written);
        self.outbox_bytes -= written;
        self.counters.session_sent_bytes.add(written as u64);
        if front.is_empty() {
            self.outbox.pop_front();
        }
        if let Some(left) = self.yields_after {
            self.yields_after = left.checked_sub(written);
            if self.yields_after.is_none() {
                // It fails only if the stream is closed.
                let _ = self.send.set_priority(-1);
            }
        }
    }

    pub(crate) fn next_message(&mut self) -> Result<Option<Message>, FrameError> {
        self.decoder.next_message()
    }

    /// Buffered bytes of an incomplete message.
    pub(crate) fn partial_bytes(&self) -> usize {
        self.decoder.partial_bytes()
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended
    }

    pub(crate) fn push(&mut self, message: &Message) {
        if !self.send_closed {
            let frame = encode_frame(message);
            self.outbox_bytes += frame.len();
            match self.outbox.back_mut() {
                Some(last) if last.len() + frame.len() <= PACKET_BYTES => {
                    *last = [&last[..], &frame].concat().into();
                }
                _ => self.outbox.push_back(frame),
            }
        }
    }

    pub(crate) fn waiting_bytes(&self) -> usize {
        self.outbox_bytes
    }

    pub(crate) fn is_send_closed(&self) -> bool {
        self.send_closed
    }

    pub(crate) async fn flush(&mut self) {
        while self.outbox_bytes > 0 {
            self.exchange(false, true).await;
        }
    }

    /// Flushes with a timeout and closes both directions. An unfinished direction gets `code`.
    pub(crate) async fn close(mut self, code: CloseCode) {
        let flushed = timeout(FLUSH_TIMEOUT, self.flush()).await.is_ok() && !self.send_closed;
        if !self.ended {
            let _ = self.recv.stop(code.get().into());
        }
        if flushed && self.send.finish().is_ok() {
            // Wait for the acknowledgement, or closing the connection could discard the tail.
            let _ = timeout(FLUSH_TIMEOUT, self.send.stopped()).await;
        } else {
            let _ = self.send.reset(code.get().into());
        }
    }

    /// Resets both directions without flushing.
    pub(crate) fn abort(mut self, code: CloseCode) {
        let _ = self.send.reset(code.get().into());
        let _ = self.recv.stop(code.get().into());
    }
}
