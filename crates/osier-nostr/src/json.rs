//! A strict, bounded, single-pass JSON pull parser.
//!
//! Input on which parsers are known to disagree is refused: raw control bytes, lone surrogates, and
//! fractions in integers (`NOS-1`).
//!
//! Events, filters and messages are read with this parser, and not into a `serde_json::Value`,
//! because their readers need control at each step:
//!
//! - The caller states what it expects at each position and checks limits as it goes. An event with
//!   too many tags is refused at the first tag over the limit, and unknown keys are skipped without
//!   building their values. So a frame costs no more than its length.
//! - The caller sees every key in order, so it can refuse a repeated one. A `Value` keeps the last.
//! - An integer that does not fit a `u64` is reported as such ([`Int`]), and is never rounded to a
//!   float. A filter must tell such a number from a fraction (`NOS-10`).
//! - The unread input stays available ([`Reader::rest`]), so the refusal of a malformed event can
//!   still name its id (`NOS-216`).
//!
//! The texts of the errors appear in `specs/vectors`. The tests compare this parser with
//! `serde_json`, which the crate uses where none of this matters.

mod skip;
mod string;

use crate::limit;

/// A parse error with its byte offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{fault} at byte {at}")]
pub struct Malformed {
    pub fault: SyntaxError,
    pub at: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SyntaxError {
    #[error("expected {0}")]
    Expected(&'static str),
    #[error("raw control character in a string")]
    RawControl,
    #[error("lone surrogate in a string")]
    LoneSurrogate,
    #[error("unknown escape in a string")]
    UnknownEscape,
    /// A number with a fraction, an exponent, or too many digits.
    #[error("expected a number without a fraction or exponent")]
    NotAnInteger,
    /// Nested deeper than [`limit::SKIP_DEPTH_MAX`].
    #[error("values are nested too deeply")]
    TooDeep,
    #[error("unexpected data after the JSON value")]
    Trailing,
}

/// An integer, classified by whether it fits a `u64`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Int {
    /// Includes `-0`.
    Negative,
    Value(u64),
    TooLarge,
}

/// A cursor over JSON text.
#[derive(Debug, Clone)]
pub(crate) struct Reader<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Reader<'a> {
    pub(crate) const fn new(text: &'a str) -> Self {
        Self { text, at: 0 }
    }

    /// The unread input.
    pub(crate) fn rest(&self) -> &'a str {
        self.text.get(self.at..).unwrap_or_default()
    }

    pub(crate) const fn fail<T>(&self, fault: SyntaxError) -> Result<T, Malformed> {
        Err(Malformed { fault, at: self.at })
    }

    /// Skips whitespace and returns the next byte.
    pub(crate) fn peek(&mut self) -> Option<u8> {
        while let Some(b' ' | b'\t' | b'\n' | b'\r') = self.byte() {
            self.at += 1;
        }
        self.byte()
    }

    /// Consumes `byte` if it comes next.
    pub(crate) fn take(&mut self, byte: u8) -> bool {
        let found = self.peek() == Some(byte);
        self.at += usize::from(found);
        found
    }

    pub(crate) fn expect(&mut self, byte: u8, what: &'static str) -> Result<(), Malformed> {
        if self.take(byte) {
            return Ok(());
        }
        self.fail(SyntaxError::Expected(what))
    }

    /// Expects the end of the input.
    pub(crate) fn end(&mut self) -> Result<(), Malformed> {
        match self.peek() {
            None => Ok(()),
            Some(_) => self.fail(SyntaxError::Trailing),
        }
    }

    /// Reads an object; `each` is called with a key and reads its value.
    pub(crate) fn object<E: From<Malformed>>(
        &mut self,
        mut each: impl FnMut(&mut Self, &str) -> Result<(), E>,
    ) -> Result<(), E> {
        self.expect(b'{', "an object")?;
        if self.take(b'}') {
            return Ok(());
        }
        loop {
            let key = self.string()?;
            self.expect(b':', "a colon")?;
            each(self, &key)?;
            if self.take(b'}') {
                return Ok(());
            }
            self.expect(b',', "a comma or the end of the object")?;
        }
    }

    /// Reads an array; `each` reads one element.
    pub(crate) fn array<E: From<Malformed>>(
        &mut self,
        mut each: impl FnMut(&mut Self) -> Result<(), E>,
    ) -> Result<(), E> {
        self.expect(b'[', "an array")?;
        if self.take(b']') {
            return Ok(());
        }
        loop {
            each(self)?;
            if self.take(b']') {
                return Ok(());
            }
            self.expect(b',', "a comma or the end of the array")?;
        }
    }

    pub(crate) fn boolean(&mut self) -> Result<bool, Malformed> {
        self.peek();
        for (word, value) in [("true", true), ("false", false)] {
            if self.rest().starts_with(word) {
                self.at += word.len();
                return Ok(value);
            }
        }
        self.fail(SyntaxError::Expected("true or false"))
    }

    /// Reads an integer of any size.
    pub(crate) fn integer(&mut self) -> Result<Int, Malformed> {
        let negative = self.take(b'-');
        let digits = self.digits();
        if digits.is_empty() || (digits.len() > 1 && digits.starts_with('0')) {
            return self.fail(SyntaxError::Expected("an integer"));
        }
        if let Some(b'.' | b'e' | b'E') = self.byte() {
            return self.fail(SyntaxError::NotAnInteger);
        }
        if digits.len() > limit::NUMBER_DIGITS_MAX {
            return self.fail(SyntaxError::NotAnInteger);
        }
        Ok(match digits.parse() {
            _ if negative => Int::Negative,
            Ok(value) => Int::Value(value),
            Err(_) => Int::TooLarge,
        })
    }

    fn byte(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn digits(&mut self) -> &'a str {
        let rest = self.rest();
        let end = rest.bytes().position(|byte| !byte.is_ascii_digit());
        let digits = rest.get(..end.unwrap_or(rest.len())).unwrap_or_default();
        self.at += digits.len();
        digits
    }
}

#[cfg(test)]
mod tests;
