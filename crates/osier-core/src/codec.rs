//! Canonical postcard encoding (`ENV-2`). Postcard accepts trailing bytes and overlong varints, so
//! decoding re-encodes the value and compares.

use serde::{Serialize, de::DeserializeOwned};

/// Bytes that are not the canonical encoding of what they claim to be.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Malformed {
    /// Longer than the bound for this type.
    #[error("{what} has {bytes} bytes, the limit is {limit}")]
    TooLong {
        /// What was being read.
        what: &'static str,
        /// Its length in bytes.
        bytes: usize,
        /// The bound in bytes.
        limit: usize,
    },
    /// Truncated, or contains an out-of-range value.
    #[error("{what} does not decode: cut off or out of range")]
    Undecodable {
        /// What was being read.
        what: &'static str,
    },
    /// Decodes, but is not the canonical encoding.
    #[error("{what} is not in canonical form")]
    NotCanonical {
        /// What was being read.
        what: &'static str,
    },
    /// Decodes, but breaks a rule of its type.
    #[error("{what} is not valid: {rule}")]
    Rule {
        /// What was being read.
        what: &'static str,
        /// The rule broken, with its id.
        rule: &'static str,
    },
}

impl Malformed {
    /// `what` breaks `rule`.
    pub const fn rule(what: &'static str, rule: &'static str) -> Self {
        Self::Rule { what, rule }
    }
}

/// Encodes a value. Panics on a map or sequence of unknown length, which no wire type has.
pub fn encode_canonical<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    postcard::to_vec(value).expect("our wire types have known lengths")
}

/// Decodes a value that must be canonical and fill `bytes` exactly. `what` labels errors.
pub fn decode_canonical<T: Serialize + DeserializeOwned>(
    what: &'static str,
    bytes: &[u8],
    limit: usize,
) -> Result<T, Malformed> {
    match decode_canonical_prefix(what, bytes, limit)? {
        (value, []) => Ok(value),
        _ => Err(Malformed::NotCanonical { what }),
    }
}

/// Like [`decode_canonical`], and returns the bytes that follow the value.
pub fn decode_canonical_prefix<'a, T: Serialize + DeserializeOwned>(
    what: &'static str,
    bytes: &'a [u8],
    limit: usize,
) -> Result<(T, &'a [u8]), Malformed> {
    if bytes.len() > limit {
        return Err(Malformed::TooLong {
            what,
            bytes: bytes.len(),
            limit,
        });
    }
    let value: T = postcard::from_bytes(bytes).map_err(|_| Malformed::Undecodable { what })?;
    match bytes.strip_prefix(encode_canonical(&value).as_slice()) {
        Some(rest) => Ok((value, rest)),
        None => Err(Malformed::NotCanonical { what }),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// `ENV-2`.
    #[test]
    fn long_varint_and_trailing_bytes_are_refused() {
        assert_eq!(decode_canonical::<u64>("n", &[5], 10), Ok(5));
        let long = decode_canonical::<u64>("n", &[0x85, 0x00], 10);
        assert_eq!(long, Err(Malformed::NotCanonical { what: "n" }));
        let trailing = decode_canonical::<u64>("n", &[5, 0], 10);
        assert_eq!(trailing, Err(Malformed::NotCanonical { what: "n" }));
        let cut = decode_canonical::<u64>("n", &[0x85], 10);
        assert_eq!(cut, Err(Malformed::Undecodable { what: "n" }));
        let over = decode_canonical::<u64>("n", &[0; 11], 10);
        assert_matches!(over, Err(Malformed::TooLong { .. }));
    }
}
