//! Remembers the curve points of recent signers. Computing one is a tenth of a verification.

use osier_nostr::PublicKey;
use parking_lot::Mutex;
use secp256k1::XOnlyPublicKey;

use crate::limit;

/// Direct-mapped: a key evicts the one in its slot, so chosen keys can only cause misses.
#[derive(Debug, Default)]
pub(super) struct KeyCache(Mutex<Vec<Option<XOnlyPublicKey>>>);

impl KeyCache {
    /// Returns `None` for a key that is not on the curve.
    pub(super) fn point(&self, key: &PublicKey) -> Option<XOnlyPublicKey> {
        // The last bytes, because vanity keys share their first.
        let [.., high, low] = *key.as_bytes();
        let slot = usize::from(u16::from_be_bytes([high, low])) % limit::KEY_CACHE_SLOTS;
        let known = self.0.lock().get(slot).copied().flatten();
        if known.is_some_and(|it| it.serialize() == *key.as_bytes()) {
            return known;
        }
        let point = XOnlyPublicKey::from_byte_array(key.as_bytes()).ok()?;
        let mut slots = self.0.lock();
        slots.resize(limit::KEY_CACHE_SLOTS, None);
        slots[slot] = Some(point);
        Some(point)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_share_a_slot_keep_their_own_points() {
        let (cache, mut found) = (KeyCache::default(), 0);
        for first in (0..20).chain(0..20).flat_map(|it| [it, it]) {
            let mut bytes = [7; 32];
            bytes[0] = first;
            let point = cache.point(&PublicKey::from_bytes(bytes));
            assert_eq!(point, XOnlyPublicKey::from_byte_array(&bytes).ok());
            found += usize::from(point.is_some());
        }
        assert!((8..80).contains(&found), "about half are on the curve");
    }
}
