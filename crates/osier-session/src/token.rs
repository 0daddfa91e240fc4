//! Resume tokens (`CMP-20`): opaque to the client, sealed by the provider's own key.

use osier_core::{
    Domain, NodeSecret, SetSum, StoreId, TopicId, decode_canonical, encode_canonical, keyed_hash,
};
use osier_view::{Lsn, Token};
use serde::{Deserialize, Serialize};

use crate::limit;

/// A token's content: a position in the provider's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumePoint {
    /// The store that the log belongs to; a wiped store has another.
    pub store: StoreId,
    pub topic: TopicId,
    /// Everything up to here has been sent.
    pub lsn: Lsn,
    /// The sum of the entries up to `lsn`, which saves a scan.
    pub prefix: SetSum,
    /// The store's prune count at the time.
    pub pruned: u64,
}

/// The MAC key that stops clients from forging or changing tokens.
#[derive(Clone)]
pub struct TokenSeal([u8; 32]);

impl TokenSeal {
    pub fn new(secret: &NodeSecret) -> Self {
        Self(secret.derive(Domain::TokenSeal))
    }

    pub fn seal(&self, point: &ResumePoint) -> Token {
        let mut bytes = encode_canonical(point);
        let mac = keyed_hash(&self.0, &[&bytes]);
        bytes.extend_from_slice(&mac[..16]);
        assert!(
            bytes.len() <= limit::TOKEN_BYTES_MAX,
            "tokens are of bounded size"
        );
        Token(bytes)
    }

    /// Returns `None` unless this node issued the token.
    pub fn open(&self, token: &Token) -> Option<ResumePoint> {
        let (content, mac) = token.0.split_last_chunk::<16>()?;
        if token.0.len() > limit::TOKEN_BYTES_MAX {
            return None;
        }
        let expected = keyed_hash(&self.0, &[content]);
        let same: bool = subtle::ConstantTimeEq::ct_eq(&expected[..16], &mac[..]).into();
        if !same {
            return None;
        }
        decode_canonical("resume token", content, limit::TOKEN_BYTES_MAX).ok()
    }
}

impl std::fmt::Debug for TokenSeal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TokenSeal(..)")
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::{secret, topic};

    use super::*;

    #[test]
    fn only_the_issuer_can_unseal_a_token() {
        let point = ResumePoint {
            store: StoreId::from_bytes([1; 16]),
            topic: topic(),
            lsn: Lsn::new(70),
            prefix: SetSum::EMPTY,
            pruned: 0,
        };
        let seal = TokenSeal::new(&secret(1));
        let token = seal.seal(&point);
        assert_eq!(seal.open(&token), Some(point));
        assert_eq!(TokenSeal::new(&secret(2)).open(&token), None);
        for at in 0..token.0.len() {
            let mut bent = token.clone();
            bent.0[at] ^= 1;
            assert_eq!(seal.open(&bent), None, "byte {at}");
        }
    }
}
