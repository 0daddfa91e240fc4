//! One client's WebSocket, in the form that iroh-relay reads and writes.
//!
//! Bandwidth is limited by pausing the reads. TCP then slows the sender, and no packet is dropped.

use std::{
    num::NonZeroU32,
    pin::Pin,
    sync::{Arc, atomic::Ordering},
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use futures_util::{Sink, SinkExt, Stream, StreamExt};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use iroh_relay::{
    ExportKeyingMaterial,
    protos::{common::FrameType, streams::StreamError},
    server::streams::Bucket,
};
use osier::NodeId;
use tokio::{
    sync::watch,
    time::{Sleep, sleep_until},
};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Message,
        protocol::{Role, WebSocketConfig},
    },
};

use super::{IrohSettings, Shared};
use crate::{limit, server::connection_limiter::ConnectionPermit};

pub(super) struct Link {
    shared: Arc<Shared>,
    socket: WebSocketStream<TokioIo<Upgraded>>,
    /// `None` during the handshake, and for the serving node.
    restriction: Option<Restriction>,
    pause: Option<Pin<Box<Sleep>>>,
    _permit: Option<ConnectionPermit>,
}

struct Restriction {
    node: NodeId,
    settings: watch::Receiver<IrohSettings>,
    bandwidth: Option<Bucket>,
}

impl Link {
    pub(super) async fn new(
        shared: Arc<Shared>,
        upgraded: Upgraded,
        permit: Option<ConnectionPermit>,
    ) -> Self {
        let is_own = permit.is_none();
        let config = WebSocketConfig::default()
            .read_buffer_size(if is_own {
                limit::IROH_MESSAGE_BYTES_MAX
            } else {
                limit::IROH_READ_BUFFER_BYTES
            })
            // Room for one message and a pong, if the client sends pings and never reads.
            .write_buffer_size(0)
            .max_write_buffer_size(2 * limit::IROH_MESSAGE_BYTES_MAX)
            .max_message_size(Some(limit::IROH_MESSAGE_BYTES_MAX))
            .max_frame_size(Some(limit::IROH_MESSAGE_BYTES_MAX));
        let stream = TokioIo::new(upgraded);
        Self {
            shared,
            socket: WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await,
            restriction: None,
            pause: None,
            _permit: permit,
        }
    }

    /// Applies the settings to this connection from now on.
    pub(super) fn restrict(&mut self, node: NodeId) {
        let mut settings = self.shared.settings.subscribe();
        settings.mark_changed();
        self.restriction = Some(Restriction {
            node,
            settings,
            bandwidth: None,
        });
    }

    /// Follows changes of the settings.
    fn is_still_admitted(&mut self) -> bool {
        let Some(restriction) = &mut self.restriction else {
            return true;
        };
        if !restriction.settings.has_changed().unwrap_or(false) {
            return true;
        }
        let settings = restriction.settings.borrow_and_update();
        restriction.bandwidth = bucket(settings.bytes_per_s);
        settings.access.admits(restriction.node)
    }

    /// Pauses the reads if these bytes exceed the connection's bandwidth or the relay's.
    fn charge(&mut self, bytes: usize) {
        let Some(restriction) = &mut self.restriction else {
            return;
        };
        let bytes = bytes.max(limit::IROH_MESSAGE_COST_BYTES_MIN);
        let wait_for = |bucket: &mut Option<Bucket>| bucket.as_mut()?.consume(bytes).err();
        let own = wait_for(&mut restriction.bandwidth);
        let total = wait_for(&mut self.shared.bandwidth.lock());
        if let Some(until) = own.max(total) {
            self.shared.throttled.fetch_add(1, Ordering::Relaxed);
            self.pause = Some(Box::pin(sleep_until(until)));
        }
    }
}

/// A full token bucket for this rate, or `None` for no limit.
pub(super) fn bucket(bytes_per_s: Option<NonZeroU32>) -> Option<Bucket> {
    let rate = i64::from(bytes_per_s?.get().max(limit::IROH_BYTES_PER_S_MIN));
    let bucket = Bucket::new(rate * limit::IROH_BURST_S, rate, limit::IROH_REFILL_EVERY);
    Some(bucket.expect("the lowest rate adds some bytes at each refill"))
}

/// iroh-relay accepts an empty packet, then fails to pass it on, and closes the connection of the
/// *recipient*. Without this check, any client could disconnect any other, and the serving node.
fn is_harmless(frame: &[u8]) -> bool {
    // The frame's type, the recipient's id and the ECN bits. A batch adds its segment size.
    const HEADER_BYTES: usize = 1 + 32 + 1;
    let Some(kind) = frame.first().map(|byte| u32::from(*byte)) else {
        return false;
    };
    if kind == FrameType::ClientToRelayDatagram as u32 {
        frame.len() > HEADER_BYTES
    } else if kind == FrameType::ClientToRelayDatagramBatch as u32 {
        frame.len() > HEADER_BYTES + 2
    } else {
        // The type is a QUIC varint. A longer form, which no client writes, could hide those two.
        kind < 0x40
    }
}

impl Stream for Link {
    type Item = Result<Bytes, StreamError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        // iroh-relay polls this before it forwards anything to the client, too.
        if !self.is_still_admitted() {
            return Poll::Ready(None);
        }
        loop {
            if let Some(pause) = &mut self.pause {
                ready!(pause.as_mut().poll(cx));
                self.pause = None;
            }
            let message = match ready!(self.socket.poll_next_unpin(cx)) {
                Some(Ok(Message::Close(_))) | None => return Poll::Ready(None),
                Some(Ok(message)) => message,
                Some(Err(error)) => return Poll::Ready(Some(Err(StreamError::from_std(error)))),
            };
            self.charge(message.len());
            match message {
                Message::Binary(bytes) if is_harmless(&bytes) => {
                    return Poll::Ready(Some(Ok(bytes)));
                }
                Message::Binary(_) => return Poll::Ready(None),
                _ => {}
            }
        }
    }
}

impl Sink<Bytes> for Link {
    type Error = StreamError;

    fn poll_ready(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<(), StreamError>> {
        let ready = self.socket.poll_ready_unpin(cx);
        ready.map_err(StreamError::from_std)
    }

    fn start_send(mut self: Pin<&mut Self>, bytes: Bytes) -> Result<(), StreamError> {
        let sent = self.socket.start_send_unpin(Message::Binary(bytes));
        sent.map_err(StreamError::from_std)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<(), StreamError>> {
        let flushed = self.socket.poll_flush_unpin(cx);
        flushed.map_err(StreamError::from_std)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<(), StreamError>> {
        let closed = self.socket.poll_close_unpin(cx);
        closed.map_err(StreamError::from_std)
    }
}

/// There is no TLS on this side of the proxy.
impl ExportKeyingMaterial for Link {
    fn export_keying_material<T: AsMut<[u8]>>(
        &self,
        _: T,
        _: &[u8],
        _: Option<&[u8]>,
    ) -> Option<T> {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: &[u8], rest_bytes: usize) -> Vec<u8> {
        [kind, &vec![1; rest_bytes]].concat()
    }

    #[test]
    fn an_empty_packet_is_refused_in_every_encoding() {
        for (kind, header_bytes) in [(4, 33), (5, 35)] {
            assert!(is_harmless(&frame(&[kind], header_bytes + 1)));
            assert!(!is_harmless(&frame(&[kind], header_bytes)));
            assert!(!is_harmless(&frame(&[0x40, kind], header_bytes)));
        }
        assert!(is_harmless(&frame(&[FrameType::Ping as u8], 8)));
        assert!(!is_harmless(&[]));
    }
}
