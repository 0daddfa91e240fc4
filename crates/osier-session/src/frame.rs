//! Frames (`SES-1`): a big-endian 32-bit length, then that many bytes of one canonical message.

use bytes::{Buf, Bytes, BytesMut};
use osier_core::{Malformed, decode_canonical, encode_canonical};

use crate::{limit::FRAME_BYTES_MAX, message::Message};

const LENGTH_BYTES: usize = 4;

/// An unreadable frame. The sender is at fault, and the stream cannot be used further.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    #[error("a frame of {bytes} bytes, the limit is {FRAME_BYTES_MAX}")]
    TooLong { bytes: usize },
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

/// Encodes a message. Panics above [`FRAME_BYTES_MAX`], which sessions never exceed.
pub fn encode_frame(message: &Message) -> Bytes {
    let body = encode_canonical(message);
    assert!(
        body.len() <= FRAME_BYTES_MAX,
        "machines bound what they send"
    );
    let length = u32::try_from(body.len()).expect("bounded above");
    let mut frame = Vec::with_capacity(LENGTH_BYTES + body.len());
    frame.extend_from_slice(&length.to_be_bytes());
    frame.extend_from_slice(&body);
    frame.into()
}

/// Splits a byte stream into messages. Buffers at most one frame plus the latest chunk.
#[derive(Debug, Default)]
pub struct FrameDecoder {
    buffer: BytesMut,
}

impl FrameDecoder {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the next message, or `None` until more bytes are pushed.
    pub fn next_message(&mut self) -> Result<Option<Message>, FrameError> {
        let Some(length) = self.buffer.first_chunk::<LENGTH_BYTES>() else {
            return Ok(None);
        };
        let bytes = u32::from_be_bytes(*length) as usize;
        if bytes > FRAME_BYTES_MAX {
            return Err(FrameError::TooLong { bytes });
        }
        if self.buffer.len() < LENGTH_BYTES + bytes {
            return Ok(None);
        }
        self.buffer.advance(LENGTH_BYTES);
        let body = self.buffer.split_to(bytes);
        Ok(Some(decode_canonical(
            "sync message",
            &body,
            FRAME_BYTES_MAX,
        )?))
    }

    /// The size of the incomplete frame, once [`Self::next_message`] has returned `None`.
    pub fn partial_bytes(&self) -> usize {
        self.buffer.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::Expect;

    #[test]
    fn frames_round_trip_in_any_chunking() {
        let messages = [Message::Expect(Expect { entries: 7 }), Message::UploadEnd];
        let stream: Vec<u8> = messages
            .iter()
            .flat_map(|m| encode_frame(m).to_vec())
            .collect();
        for cut in 1..=stream.len() {
            let mut decoder = FrameDecoder::new();
            let mut read = Vec::new();
            for piece in stream.chunks(cut) {
                decoder.push(piece);
                while let Some(message) = decoder.next_message().unwrap() {
                    read.push(message);
                }
            }
            assert_eq!(read, messages);
            assert_eq!(decoder.partial_bytes(), 0);
        }
    }

    #[test]
    fn an_oversize_length_is_refused_before_its_bytes_come() {
        let mut decoder = FrameDecoder::new();
        decoder.push(&u32::MAX.to_be_bytes());
        assert_eq!(
            decoder.next_message(),
            Err(FrameError::TooLong {
                bytes: u32::MAX as usize
            })
        );
    }
}
