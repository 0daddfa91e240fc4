//! A token bucket per key, in bounded memory.

use std::collections::BTreeMap;

use osier::Instant;
use osier_nostr::{Rate, TokenBucket};

/// Two generations approximate LRU eviction. An unknown key starts with a full bucket, so only a
/// per-address limit stops a client that keeps changing keys.
#[derive(Debug)]
pub(crate) struct RateLimiter<K> {
    rate: Rate,
    keys_max: usize,
    young: BTreeMap<K, TokenBucket>,
    old: BTreeMap<K, TokenBucket>,
}

impl<K: Ord> RateLimiter<K> {
    pub(crate) fn new(rate: Rate, keys_max: usize) -> Self {
        Self {
            rate,
            keys_max,
            young: BTreeMap::new(),
            old: BTreeMap::new(),
        }
    }

    /// Takes a token if there is one.
    pub(crate) fn take(&mut self, key: K, now: Instant) -> bool {
        let mut bucket = self
            .young
            .get(&key)
            .or_else(|| self.old.get(&key))
            .copied()
            .unwrap_or_default();
        let taken = bucket.take(self.rate, now);
        if !self.young.contains_key(&key) && self.young.len() >= self.keys_max / 2 {
            self.young.retain(|_, bucket| !bucket.is_full(now));
            if self.young.len() >= self.keys_max / 4 {
                self.old = std::mem::take(&mut self.young);
            }
        }
        self.young.insert(key, bucket);
        taken
    }
}

#[cfg(test)]
mod tests {
    use osier::Duration;

    use super::*;

    fn at(ms: u64) -> Instant {
        Instant::START.after(Duration::from_millis(ms))
    }

    #[test]
    fn each_key_has_its_own_rate() {
        let mut rates = RateLimiter::new(Rate::per_second(1, 3), 100);
        let taken =
            |rates: &mut RateLimiter<u32>, key| (0..9).filter(|_| rates.take(key, at(5))).count();
        assert_eq!((taken(&mut rates, 1), taken(&mut rates, 2)), (3, 3));
        assert_eq!(taken(&mut rates, 1), 0);
        assert!(rates.take(1, at(1_005)) && !rates.take(1, at(1_005)));
    }

    #[test]
    fn eviction_keeps_limited_keys() {
        let mut rates = RateLimiter::new(Rate::per_minute(1, 1), 100);
        assert!(rates.take(0, at(0)));
        for key in 1..10_000 {
            assert!(rates.take(key, at(1)));
            assert!(
                !rates.take(0, at(1)),
                "a key that keeps asking is not evicted"
            );
            assert!(rates.young.len() + rates.old.len() <= 100);
        }
        // Refilled buckets are evicted before those still in use.
        for key in 0..60 {
            rates.take(20_000 + key, at(120_000));
        }
        assert!(rates.young.len() <= 61);
    }
}
