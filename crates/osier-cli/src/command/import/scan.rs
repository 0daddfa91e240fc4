//! Splits decoded input into Nostr events and lines of text.
//!
//! There is no list of file formats. Every `{` is tried as the start of an event, so events are
//! found in arrays, relay messages, scripts and logs alike, and damage costs only the event it hits.

use std::{
    collections::VecDeque,
    io::{self, Read},
    mem,
};

use super::record::{self, Content, ITEM_BYTES_MAX, Record};

/// Bytes that one JSON object may span. An exported entry holds 1 MiB, and an escape takes up to
/// six bytes for one. A longer object is searched for events instead.
const LOOKAHEAD_BYTES: usize = 7 * ITEM_BYTES_MAX;

pub(super) struct Scanner<R> {
    /// None once it has ended or failed.
    input: Option<R>,
    /// Reported after the records that were read before it.
    error: Option<io::Error>,
    buffer: Vec<u8>,
    offset: usize,
    finds_events: bool,
    newline: u8,
    line: u64,
    /// The current line so far, cut off once it is too long. None if it holds another record.
    text: Option<Vec<u8>>,
    /// The records of one object or line.
    ready: VecDeque<Record>,
    ending: Ending,
}

/// Notices a cut between two events, or so early in one that it is not recognised.
#[derive(Debug, Default)]
struct Ending {
    /// The first two bytes before any object, without white space.
    opening: Vec<u8>,
    has_object: bool,
    /// Whether a `]` follows the last object.
    is_closed: bool,
}

impl Ending {
    const fn note_object(&mut self) {
        self.has_object = true;
        self.is_closed = false;
    }

    fn note_text(&mut self, text: &[u8]) {
        self.is_closed |= text.contains(&b']');
        if !self.has_object {
            self.opening
                .extend(text.trim_ascii().iter().take(2 - self.opening.len()));
        }
    }

    /// `last_line` has no line end.
    fn is_cut_off(&self, last_line: &[u8]) -> bool {
        let is_open_list = self.opening == b"[" && !self.is_closed;
        let is_open_object = last_line.starts_with(b"{")
            && serde_json::from_slice::<serde_json::Value>(last_line)
                .is_err_and(|error| error.is_eof());
        self.has_object && (is_open_list || is_open_object)
    }
}

impl<R: Read> Scanner<R> {
    /// Without `finds_events`, every line is text.
    pub(super) fn new(input: R, finds_events: bool) -> Self {
        let mut scanner = Self {
            input: Some(input),
            error: None,
            buffer: Vec::new(),
            offset: 0,
            finds_events,
            newline: b'\n',
            line: 1,
            text: Some(Vec::new()),
            ready: VecDeque::new(),
            ending: Ending::default(),
        };
        scanner.refill();
        // Where line feeds end lines, a lone carriage return is part of the text.
        if !scanner.buffer.contains(&b'\n') && scanner.buffer.contains(&b'\r') {
            scanner.newline = b'\r';
        }
        scanner
    }

    fn refill(&mut self) {
        if let Some(input) = &mut self.input
            && self.buffer.len() - self.offset < LOOKAHEAD_BYTES
        {
            self.buffer.drain(..mem::take(&mut self.offset));
            let mut more = input.take(LOOKAHEAD_BYTES as u64);
            self.error = more.read_to_end(&mut self.buffer).err();
            if more.limit() > 0 {
                self.input = None;
            }
        }
    }

    /// Consumes a line end, an object, or the text up to the next of either.
    fn advance(&mut self) {
        let rest = &self.buffer[self.offset..];
        if rest[0] == self.newline {
            self.offset += 1;
            return self.end_line();
        }
        if self.finds_events
            && rest[0] == b'{'
            && let Some((contents, length)) = record::recognise(rest)
        {
            let line = self.line;
            self.ready
                .extend(contents.into_iter().map(|content| Record { line, content }));
            self.line += rest[..length].split(|byte| *byte == self.newline).count() as u64 - 1;
            self.ending.note_object();
            self.offset += length;
            self.text = None;
            return;
        }
        let is_text = |byte: &&u8| **byte != b'{' && **byte != self.newline;
        let length = 1 + rest[1..].iter().take_while(is_text).count();
        self.ending.note_text(&rest[..length]);
        // One byte more than the limit may still be a carriage return.
        if let Some(text) = &mut self.text
            && text.len() <= ITEM_BYTES_MAX + 1
        {
            text.extend_from_slice(&rest[..length]);
        }
        self.offset += length;
    }

    fn end_line(&mut self) {
        let mut text = self.text.replace(Vec::new()).unwrap_or_default();
        text.pop_if(|byte| *byte == b'\r');
        if !text.is_empty() {
            self.ready.push_back(Record {
                line: self.line,
                content: Content::Text(text).bounded(),
            });
        }
        self.line += 1;
    }
}

impl<R: Read> Iterator for Scanner<R> {
    type Item = io::Result<Record>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.ready.is_empty() {
            self.refill();
            if self.offset < self.buffer.len() {
                self.advance();
            } else if let Some(error) = self.error.take() {
                // The last line may be incomplete.
                self.text = None;
                self.ending = Ending::default();
                return Some(Err(error));
            } else {
                if mem::take(&mut self.ending).is_cut_off(self.text.as_deref().unwrap_or_default())
                {
                    self.text = None;
                    self.ready.push_back(Record {
                        line: self.line,
                        content: Content::CutOff,
                    });
                }
                self.end_line();
                break;
            }
        }
        self.ready.pop_front().map(Ok)
    }
}

#[cfg(test)]
mod tests;
