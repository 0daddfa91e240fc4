//! Reads messages with tungstenite, which validates, unmasks and reassembles frames.
//!
//! tungstenite knows no extensions and refuses the bit that marks a compressed message. So such a
//! message is relabelled as binary on its way in, and inflated when it comes out.

use std::{
    collections::VecDeque,
    io::{self, Cursor, Read, Write},
};

use tokio_tungstenite::tungstenite::{
    Error, Message,
    protocol::{Role, WebSocketConfig, WebSocketContext, frame::FrameHeader},
};

use super::inflate::inflate;

pub(super) struct Receiver {
    protocol: WebSocketContext,
    scanner: FrameScanner,
    message_bytes_max: usize,
}

/// Follows the frame boundaries in the input.
#[derive(Default)]
struct FrameScanner {
    allows_deflate: bool,
    header: [u8; HEADER_BYTES_MAX],
    header_len: usize,
    payload_left: u64,
    /// One per message that has begun and not been returned: at most one read's worth.
    messages: VecDeque<Encoding>,
}

enum Encoding {
    Plain,
    DeflatedText,
    DeflatedBinary,
}

/// The stream that tungstenite sees.
struct Transport<'a> {
    input: &'a mut dyn Read,
    scanner: &'a mut FrameScanner,
    replies: &'a mut Vec<u8>,
}

impl Receiver {
    pub(super) fn new(read_bytes: usize, message_bytes_max: usize, allows_deflate: bool) -> Self {
        let config = WebSocketConfig::default()
            .read_buffer_size(read_bytes)
            .max_message_size(Some(message_bytes_max))
            .max_frame_size(Some(message_bytes_max));
        Self {
            protocol: WebSocketContext::new(Role::Server, Some(config)),
            scanner: FrameScanner {
                allows_deflate,
                ..FrameScanner::default()
            },
            message_bytes_max,
        }
    }

    /// Reads one message. Appends the answer to a ping or a close frame to `replies`.
    pub(super) fn read(
        &mut self,
        input: &mut dyn Read,
        replies: &mut Vec<u8>,
    ) -> Result<Message, Error> {
        let mut transport = Transport {
            input,
            scanner: &mut self.scanner,
            replies,
        };
        let message = self.protocol.read(&mut transport)?;
        if !message.is_text() && !message.is_binary() {
            // After a close frame, this writes the answer and fails with `ConnectionClosed`.
            self.protocol.flush(&mut transport)?;
            return Ok(message);
        }
        let inflate = |message: Message| inflate(&message.into_data(), self.message_bytes_max);
        Ok(match self.scanner.messages.pop_front() {
            None | Some(Encoding::Plain) => message,
            Some(Encoding::DeflatedText) => Message::text(String::from_utf8(inflate(message)?)?),
            Some(Encoding::DeflatedBinary) => Message::binary(inflate(message)?),
        })
    }

    /// After a read that would block: whether a new receiver could take over.
    pub(super) fn is_between_messages(&self) -> bool {
        let scanner = &self.scanner;
        scanner.header_len == 0 && scanner.payload_left == 0 && scanner.messages.is_empty()
    }
}

impl FrameScanner {
    fn scan(&mut self, mut bytes: &mut [u8]) {
        while !bytes.is_empty() {
            let count = if self.payload_left == 0 {
                self.scan_header(bytes)
            } else {
                let left = usize::try_from(self.payload_left).unwrap_or(usize::MAX);
                let skipped = left.min(bytes.len());
                self.payload_left -= skipped as u64;
                skipped
            };
            bytes = &mut bytes[count..];
        }
    }

    /// Returns how many of the bytes belong to the header.
    fn scan_header(&mut self, bytes: &mut [u8]) -> usize {
        let known = std::mem::take(&mut self.header_len);
        if known == 0 {
            self.relabel(&mut bytes[0]);
        }
        let count = bytes.len().min(HEADER_BYTES_MAX - known);
        self.header[known..known + count].copy_from_slice(&bytes[..count]);
        let mut cursor = Cursor::new(&self.header[..known + count]);
        match FrameHeader::parse(&mut cursor) {
            Ok(Some((_, length))) => {
                self.payload_left = length;
                return usize::try_from(cursor.position()).map_or(count, |end| end - known);
            }
            Ok(None) => self.header_len = known + count,
            // tungstenite fails the connection at this frame.
            Err(_) => self.payload_left = u64::MAX,
        }
        count
    }

    /// Leaves a misplaced `COMPRESSED` bit for tungstenite to refuse.
    fn relabel(&mut self, first: &mut u8) {
        let is_deflated = self.allows_deflate && *first & COMPRESSED != 0;
        self.messages.push_back(match *first & OPCODE {
            TEXT | BINARY if !is_deflated => Encoding::Plain,
            TEXT => Encoding::DeflatedText,
            BINARY => Encoding::DeflatedBinary,
            _ => return,
        });
        if is_deflated {
            *first = (*first & !(COMPRESSED | OPCODE)) | BINARY;
        }
    }
}

impl Read for Transport<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        self.scanner.scan(&mut buffer[..count]);
        Ok(count)
    }
}

impl Write for Transport<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.replies.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

const HEADER_BYTES_MAX: usize = 14;

// The first byte of a frame (RFC 6455, section 5.2).
const COMPRESSED: u8 = 0x40;
const OPCODE: u8 = 0x0f;
const TEXT: u8 = 1;
const BINARY: u8 = 2;
