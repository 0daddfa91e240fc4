//! Recovers events that a tool or an editor wrote as not quite JSON. A repair is a guess, so it
//! counts only if the event's signature then verifies.

use std::io::{self, Read};

use serde_json::{Deserializer, Value};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Damage {
    /// As written by SQL's `COPY ... TO`.
    DoubledBackslashes,
    /// Before a closing bracket or brace, as JavaScript allows.
    TrailingCommas,
}

/// The event that `input` starts with, and the bytes that it spans there.
pub(super) fn repair(input: &[u8], damage: Damage) -> Option<(String, usize)> {
    let mut reader = Repaired {
        rest: input,
        damage,
        in_string: false,
        escaped: false,
    };
    let value: Value = Deserializer::from_reader(&mut reader)
        .into_iter()
        .next()?
        .ok()?;
    let json = value.to_string();
    osier_relay::is_authentic(&json).then_some((json, input.len() - reader.rest.len()))
}

/// Yields one byte per read, so that `rest` starts exactly where the parser stopped.
struct Repaired<'a> {
    rest: &'a [u8],
    damage: Damage,
    in_string: bool,
    escaped: bool,
}

impl Read for Repaired<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(out) = buffer.first_mut() else {
            return Ok(0);
        };
        let (byte, rest) = match (self.damage, self.rest) {
            (Damage::DoubledBackslashes, [b'\\', b'\\', rest @ ..]) => (b'\\', rest),
            (Damage::DoubledBackslashes, [b'\\', ..]) | (_, []) => return Ok(0),
            (Damage::TrailingCommas, [b',', rest @ ..])
                if !self.in_string && matches!(rest.trim_ascii_start(), [b']' | b'}', ..]) =>
            {
                (b' ', rest)
            }
            (_, [byte, rest @ ..]) => (*byte, rest),
        };
        *out = byte;
        self.rest = rest;
        self.in_string ^= *out == b'"' && !self.escaped;
        self.escaped = *out == b'\\' && !self.escaped;
        Ok(1)
    }
}
