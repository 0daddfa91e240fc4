//! Identifiers: one macro gives each the same shape, text form and short `Debug`.

use data_encoding::HEXLOWER_PERMISSIVE;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// The error from parsing an id that is not hex of the expected length.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected_bytes} bytes of hex for a {what}, got {got:?}")]
pub struct IdTextInvalid {
    /// Which kind of id was expected.
    pub what: &'static str,
    /// Its length in bytes.
    pub expected_bytes: usize,
    /// The input, truncated to 80 characters.
    pub got: String,
}

macro_rules! id {
    ($(#[$doc:meta])* $name:ident, $bytes:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name([u8; $bytes]);

        impl $name {
            /// Length in bytes.
            pub const BYTES: usize = $bytes;

            /// The id with these bytes; every value is legal.
            pub const fn from_bytes(bytes: [u8; $bytes]) -> Self {
                Self(bytes)
            }

            /// The bytes of the id.
            pub const fn as_bytes(&self) -> &[u8; $bytes] {
                &self.0
            }

            /// The first eight hex digits: for logs and tables, never for comparison.
            pub fn short(&self) -> String {
                data_encoding::HEXLOWER.encode(&self.0[..4])
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&data_encoding::HEXLOWER.encode(&self.0))
            }
        }

        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(f, "{}({})", stringify!($name), self.short())
            }
        }

        /// Raw bytes in binary formats, lowercase hex in human-readable ones.
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                if serializer.is_human_readable() {
                    serializer.collect_str(self)
                } else {
                    self.0.serialize(serializer)
                }
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                if deserializer.is_human_readable() {
                    let text = String::deserialize(deserializer)?;
                    text.parse().map_err(de::Error::custom)
                } else {
                    <[u8; $bytes]>::deserialize(deserializer).map(Self)
                }
            }
        }

        impl std::str::FromStr for $name {
            type Err = IdTextInvalid;

            fn from_str(text: &str) -> Result<Self, IdTextInvalid> {
                HEXLOWER_PERMISSIVE
                    .decode(text.as_bytes())
                    .ok()
                    .and_then(|bytes| bytes.try_into().ok())
                    .map(Self)
                    .ok_or_else(|| IdTextInvalid {
                        what: stringify!($name),
                        expected_bytes: $bytes,
                        got: text.chars().take(80).collect(),
                    })
            }
        }
    };
}

id!(
    /// Identifies a topic (`ENT-206`). Derived from its owner, secret and name.
    TopicId,
    32
);
id!(
    /// Identifies an entry: BLAKE3 over its header bytes and signature (`ENT-1`).
    EntryHash,
    32
);
id!(
    /// A node's ed25519 public key; iroh calls it the endpoint id.
    NodeId,
    32
);
id!(
    /// BLAKE3 of one item of an entry's body; what is left of a dropped item.
    ItemHash,
    32
);
id!(
    /// BLAKE3 over the item hashes of an entry's body.
    BodyHash,
    32
);
id!(
    /// Identifies a [`ServerToken`](crate::ServerToken); chosen at random by its server. It is no secret.
    TokenId,
    16
);
id!(
    /// Identifies a session; chosen at random by the provider.
    SessionId,
    16
);
id!(
    /// Hash of all authors' tips (`ENT-14`). Equal hashes mean the same history, pruned or not.
    StateHash,
    32
);
id!(
    /// Identifies a session request; chosen at random by the client.
    RequestId,
    16
);
id!(
    /// What a value is about: a message's hash, or the hash of a name (`VAL-1`).
    SubjectId,
    32
);
id!(
    /// Stands for one key of one subject, among the values of one author (`VAL-2`).
    Slot,
    16
);
id!(
    /// Identifies a record of a roster. That of the first record identifies the space (`ROS-2`).
    RecordHash,
    32
);
id!(
    /// Identifies a person in a closed space. It has the bytes of the member's first device (`ROS-8`).
    MemberId,
    32
);
id!(
    /// The public key of an invite, a device link or a recovery link (`ROS-7`).
    LinkKey,
    32
);

impl TopicId {
    /// The smallest id; only used as the lower end of a scan.
    pub const MIN: Self = Self([0; 32]);
}

impl RecordHash {
    /// The first record of a closed space, whose id has the same bytes (`ROS-2`).
    #[doc(hidden)]
    pub const fn first_of(space: TopicId) -> Self {
        Self(space.0)
    }
}

impl EntryHash {
    /// The smallest hash; only used as the lower end of a scan.
    pub const MIN: Self = Self([0; 32]);
    /// The greatest hash; only used as the upper end of a scan.
    pub const MAX: Self = Self([0xff; 32]);
}

impl NodeId {
    /// The owner of a public topic: nobody (`ENT-206`).
    pub const NOBODY: Self = Self([0; 32]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_round_trips() {
        let id = TopicId::from_bytes([0xab; 32]);
        assert_eq!(id.to_string().parse::<TopicId>().unwrap(), id);
        assert_eq!(format!("{id:?}"), "TopicId(abababab)");
    }

    #[test]
    fn a_short_id_is_refused_with_the_expected_length() {
        let error = "abcd".parse::<SessionId>().unwrap_err();
        assert_eq!(error.expected_bytes, 16);
        assert!(error.to_string().contains("SessionId"));
    }
}
