//! A resume token as a client stores it (`CMP-20`).

use serde::{Deserialize, Serialize};

/// Opaque bytes that the client stores and presents in its next session.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token(pub Vec<u8>);

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Token({} bytes)", self.0.len())
    }
}
