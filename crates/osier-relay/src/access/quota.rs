//! Publishing quotas per key and per address, across all connections (`NOS-225`).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use osier::Instant;
use osier_nostr::{Prefix, PublicKey, Quotas, Reason};
use parking_lot::Mutex;

use crate::{access::rate_limiter::RateLimiter, limit};

/// The unit of per-address limits: an IPv4 address, or the IPv6 /64 that one customer gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ClientAddr(IpAddr);

impl ClientAddr {
    pub(crate) const LOOPBACK: Self = Self(IpAddr::V4(Ipv4Addr::LOCALHOST));

    pub(crate) fn of(ip: IpAddr) -> Self {
        Self(match ip.to_canonical() {
            IpAddr::V6(ip) if !ip.is_loopback() => {
                let [a, b, c, d, ..] = ip.segments();
                Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0).into()
            }
            ip => ip,
        })
    }

    /// Loopback is the operator or a reverse proxy, and exempt from per-address limits.
    pub(crate) fn is_loopback(self) -> bool {
        self.0.is_loopback()
    }
}

#[derive(Debug)]
pub(crate) struct Quota {
    keys: Option<Mutex<RateLimiter<PublicKey>>>,
    addresses: Option<Mutex<RateLimiter<ClientAddr>>>,
    removals: Option<Mutex<RateLimiter<ClientAddr>>>,
}

impl Quota {
    pub(crate) fn new(quotas: &Quotas) -> Self {
        fn table<K: Ord>(minute: Option<u32>) -> Option<Mutex<RateLimiter<K>>> {
            let rate = minute.map(Quotas::rate)?;
            Some(Mutex::new(RateLimiter::new(rate, limit::QUOTA_HOLDERS_MAX)))
        }
        Self {
            keys: table(quotas.events_per_key),
            addresses: table(quotas.events_per_address),
            removals: table(quotas.events_per_address),
        }
    }

    /// Charges one event to an address. Returns a refusal if it is over quota.
    pub(crate) fn charge_address(&self, address: ClientAddr, now: Instant) -> Option<Reason> {
        if address.is_loopback() {
            return None;
        }
        let addresses = self.addresses.as_ref()?;
        let message = "too many events from your address in a minute; see NIP-11";
        refusal(addresses, address, now, message)
    }

    /// The same for a deletion or vanish request. These have their own rate limit, so that
    /// publishing cannot block them and claiming their kind does not allow a flood.
    pub(crate) fn charge_removal(&self, address: ClientAddr, now: Instant) -> Option<Reason> {
        if address.is_loopback() {
            return None;
        }
        let removals = self.removals.as_ref()?;
        let message = "too many deletions from your address in a minute; one can name many events";
        refusal(removals, address, now, message)
    }

    /// The same for a key. Verify the event first, or anyone could use up another's quota.
    pub(crate) fn charge_key(&self, key: PublicKey, now: Instant) -> Option<Reason> {
        let keys = self.keys.as_ref()?;
        let message = "too many events from this key in a minute; see NIP-11";
        refusal(keys, key, now, message)
    }
}

fn refusal<K: Ord>(
    rates: &Mutex<RateLimiter<K>>,
    key: K,
    now: Instant,
    message: &str,
) -> Option<Reason> {
    let mut rates = rates.lock();
    let taken = rates.take(key, now);
    (!taken).then(|| Reason::new(Prefix::RateLimited, message))
}

#[cfg(test)]
mod tests {
    use osier::Duration;
    use osier_nostr::testing;

    use super::*;

    fn quota() -> Quota {
        Quota::new(&Quotas {
            events_per_key: Some(60),
            events_per_address: Some(120),
            ..Quotas::default()
        })
    }

    fn at(ms: u64) -> Instant {
        Instant::START.after(Duration::from_millis(ms))
    }

    /// NOS-225.
    #[test]
    fn keys_and_addresses_have_separate_quotas() {
        let quota = quota();
        let key = |n, ms| quota.charge_key(testing::pubkey(n), at(ms)).is_none();
        assert_eq!((0..100).filter(|_| key(1, 5)).count(), 60);
        assert!(key(2, 5) && !key(1, 900) && key(1, 1_005) && !key(1, 1_006));
        let address = |ip: &str| {
            quota
                .charge_address(ClientAddr::of(ip.parse().unwrap()), at(5))
                .is_none()
        };
        assert_eq!((0..200).filter(|_| address("192.0.2.1")).count(), 120);
        assert!(address("192.0.2.2") && !address("::ffff:192.0.2.1"));
        let reason = quota
            .charge_address(ClientAddr::of([192, 0, 2, 1].into()), at(5))
            .unwrap();
        assert_eq!(reason.prefix(), Some(Prefix::RateLimited));
    }

    #[test]
    fn an_ipv6_prefix_shares_one_quota() {
        let quota = quota();
        let address = |n: u16| {
            let ip = Ipv6Addr::new(0x2001, 0xdb8, 1, 2, n, 0, 0, 1);
            quota
                .charge_address(ClientAddr::of(ip.into()), at(5))
                .is_none()
        };
        assert_eq!((0..200).filter(|n| address(*n)).count(), 120);
        let here = || quota.charge_address(ClientAddr::of(Ipv6Addr::LOCALHOST.into()), at(5));
        assert!(
            (0..200).all(|_| here().is_none()),
            "a proxy, or the operator"
        );
        assert!(Quota::new(&Quotas::default()).keys.is_none());
    }
}
