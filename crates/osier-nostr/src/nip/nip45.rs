//! NIP-45, counts: <https://github.com/nostr-protocol/nips/blob/master/45.md>.
//!
//! Two sketch rules are in use. The merged NIP reads one hex digit of the filter's first tag value,
//! adds 8, and stores leading zeros + 1. An early draft takes that character as a byte modulo 24
//! (16 without a tag), and stores the leading zeros alone. Sketches made by different rules must
//! not be merged (`NOS-232`).

use sha2::{Digest, Sha256};

use crate::{filter::Filter, key::PublicKey, message::CountAnswer, sketch::Sketch};

/// How sketch offsets and ranks are computed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum HllRule {
    /// The rule of the merged NIP.
    #[default]
    Merged,
    Draft,
}

/// A byte offset into a public key: 8 to 23 by the merged rule, 0 to 23 by the draft.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Offset(u8);

/// Index of the hex digit that determines the offset.
const DIGIT: usize = 32;

impl Offset {
    pub const fn get(self) -> u8 {
        self.0
    }
}

impl HllRule {
    /// The offset for a filter (`NOS-232`). Without one, no sketch is made.
    pub fn offset(self, filter: &Filter) -> Option<Offset> {
        match (self, filter.first_tag_value()) {
            (_, Some(value)) => Some(self.offset_of_value(value)),
            (Self::Merged, None) => None,
            (Self::Draft, None) => Some(Offset(16)),
        }
    }

    /// The offset for any filter whose first tag value is `value`. Lets the index precompute it.
    pub fn offset_of_value(self, value: &str) -> Offset {
        match self {
            Self::Merged => merged_offset(value),
            Self::Draft => {
                let byte = value.as_bytes().get(DIGIT);
                Offset(byte.map_or(16, |byte| byte % 24))
            }
        }
    }

    /// Adds the signer of a counted event (`NOS-232`).
    pub fn add(self, sketch: &mut Sketch, offset: Offset, key: &PublicKey) {
        let (register, rank) = self.contribution(offset, key);
        sketch.raise(register, rank);
    }

    /// The register and rank for a signer (`NOS-232`).
    pub fn contribution(self, offset: Offset, key: &PublicKey) -> (u8, u8) {
        let (register, tail) = match key.as_bytes().get(usize::from(offset.0)..) {
            Some([register, tail @ ..]) => (*register, tail),
            // An offset is at most 23.
            _ => (0, [].as_slice()),
        };
        let zeros = tail.iter().take_while(|byte| **byte == 0).count();
        let next = tail.get(zeros).map_or(0, |byte| byte.leading_zeros());
        // At most 31 * 8 + 1.
        let rank = 8 * u32::try_from(zeros).unwrap_or(0) + next + u32::from(self == Self::Merged);
        (register, u8::try_from(rank).unwrap_or(u8::MAX))
    }
}

/// Reads the digit from the value if it is hex, from an address's key, or else from its SHA-256.
fn merged_offset(value: &str) -> Offset {
    let is_address = value.split(':').count() > 2;
    let key_of_address = if is_address {
        value.split(':').nth(1)
    } else {
        None
    };
    let hex = [Some(value), key_of_address]
        .into_iter()
        .flatten()
        .find_map(PublicKey::from_hex);
    let bytes = hex.map_or_else(
        || Sha256::digest(value.as_bytes()).into(),
        |key| *key.as_bytes(),
    );
    // Digit 32 is the upper half of byte 16.
    let digit = bytes.get(DIGIT / 2).map_or(0, |byte| byte >> 4);
    Offset(digit + 8)
}

/// One relay's reply to a count sent to several.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RelayCount {
    Answered(CountAnswer),
    /// The relay refused, failed or timed out.
    Missing,
}

/// The combined count of several relays.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Total {
    /// At least as large as the largest single answer, never their sum: relays mirror each other.
    pub count: u64,
    /// Whether it is an estimate, or a lower bound.
    pub approximate: bool,
    /// Whether a relay did not answer.
    pub partial: bool,
    /// The merged sketches.
    pub sketch: Option<Sketch>,
}

/// Combines the replies (`NOS-234`). Returns `None` if no relay answered.
pub fn total(answers: &[RelayCount]) -> Option<Total> {
    let answered = answers.iter().filter_map(|answer| match answer {
        RelayCount::Answered(answer) => Some(answer),
        RelayCount::Missing => None,
    });
    let largest = answered.clone().map(|answer| answer.count).max()?;
    let mut approximate = false;
    let mut sketch = None;
    for answer in answered.clone() {
        approximate |= answer.approximate || answer.count != largest;
        if let Some(other) = &answer.sketch {
            sketch.get_or_insert_with(Sketch::empty).merge(other);
        }
    }
    // Sketches estimate a union. A single relay's own count is better than that.
    let estimate = match &sketch {
        Some(sketch) if answered.count() > 1 => sketch.estimate(),
        _ => 0,
    };
    Some(Total {
        count: largest.max(estimate),
        approximate: approximate || estimate > largest,
        partial: answers.contains(&RelayCount::Missing),
        sketch,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offset(rule: HllRule, filter: &str) -> Option<u8> {
        rule.offset(&Filter::parse(filter).unwrap())
            .map(Offset::get)
    }

    /// NOS-232.
    #[test]
    fn an_offset_is_read_from_the_first_tag_value() {
        let hex = format!("{}a{}", "0".repeat(32), "0".repeat(31));
        let e = format!(r##"{{"#e":["{hex}"],"#t":["x"]}}"##);
        assert_eq!(offset(HllRule::Merged, &e), Some(18));
        let a = format!(r##"{{"#a":["30023:{hex}:x:y"]}}"##);
        assert_eq!(offset(HllRule::Merged, &a), Some(18));
        // SHA-256 of "x" has the digit 9 at position 32.
        let x: [u8; 32] = Sha256::digest(b"x").into();
        let digit = x[16] >> 4;
        assert_eq!(
            offset(HllRule::Merged, r##"{"#t":["x"]}"##),
            Some(digit + 8)
        );
        assert_eq!(offset(HllRule::Merged, r#"{"kinds":[1]}"#), None);
        assert_eq!(offset(HllRule::Merged, r##"{"#t":[]}"##), None);
        assert_eq!(offset(HllRule::Draft, &e), Some(b'a' % 24));
        assert_eq!(offset(HllRule::Draft, r##"{"#t":["x"]}"##), Some(16));
        assert_eq!(offset(HllRule::Draft, r#"{"kinds":[1]}"#), Some(16));
    }
}
