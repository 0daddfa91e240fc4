//! Limits open connections, in total and per address.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;

use crate::access::quota::ClientAddr;

#[derive(Debug)]
pub(crate) struct ConnectionLimiter {
    counts: Mutex<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    connections_max: usize,
    per_ip_max: usize,
    all: usize,
    by_address: BTreeMap<ClientAddr, usize>,
}

#[derive(Debug)]
pub(crate) struct ConnectionPermit {
    limiter: Arc<ConnectionLimiter>,
    address: ClientAddr,
}

/// The limit that was reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LimitReached {
    All,
    Ip,
}

impl ConnectionLimiter {
    pub(crate) fn new(connections_max: usize, per_ip_max: usize) -> Arc<Self> {
        let limiter = Self {
            counts: Mutex::default(),
        };
        limiter.resize(connections_max, per_ip_max);
        Arc::new(limiter)
    }

    /// Connections beyond the new limits stay open.
    pub(crate) fn resize(&self, connections_max: usize, per_ip_max: usize) {
        let mut counts = self.counts.lock();
        counts.connections_max = connections_max;
        counts.per_ip_max = per_ip_max;
    }

    pub(crate) fn open(&self) -> usize {
        self.counts.lock().all
    }

    pub(crate) fn acquire(
        self: &Arc<Self>,
        address: ClientAddr,
    ) -> Result<ConnectionPermit, LimitReached> {
        let mut counts = self.counts.lock();
        if counts.all >= counts.connections_max {
            return Err(LimitReached::All);
        }
        let own = counts.by_address.get(&address).copied().unwrap_or_default();
        if own >= counts.per_ip_max && !address.is_loopback() {
            return Err(LimitReached::Ip);
        }
        counts.by_address.insert(address, own + 1);
        counts.all += 1;
        drop(counts);
        Ok(ConnectionPermit {
            limiter: Arc::clone(self),
            address,
        })
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut counts = self.limiter.counts.lock();
        counts.all -= 1;
        if let Some(own) = counts.by_address.get_mut(&self.address) {
            *own -= 1;
            if *own == 0 {
                counts.by_address.remove(&self.address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::*;

    #[test]
    fn limits_apply_per_address_and_in_total() {
        let limiter = ConnectionLimiter::new(4, 2);
        let ip = |n: u8| ClientAddr::of([192, 0, 2, n].into());
        let first = limiter.acquire(ip(1)).unwrap();
        let _second = limiter.acquire(ip(1)).unwrap();
        assert_eq!(limiter.acquire(ip(1)).unwrap_err(), LimitReached::Ip);
        let mapped: IpAddr = "::ffff:192.0.2.1".parse().unwrap();
        assert_eq!(
            limiter.acquire(ClientAddr::of(mapped)).unwrap_err(),
            LimitReached::Ip,
            "the same address"
        );
        let _other = [
            limiter.acquire(ip(2)).unwrap(),
            limiter.acquire(ip(3)).unwrap(),
        ];
        assert_eq!(limiter.acquire(ip(4)).unwrap_err(), LimitReached::All);
        drop(first);
        let again = limiter.acquire(ip(1));
        assert!(again.is_ok());
        assert_eq!(limiter.counts.lock().by_address.len(), 3);
    }

    #[test]
    fn loopback_has_no_per_address_limit() {
        let limiter = ConnectionLimiter::new(4, 2);
        let permits: Vec<_> = (0..4)
            .map(|_| limiter.acquire(ClientAddr::LOOPBACK))
            .collect();
        assert!(permits.iter().all(Result::is_ok));
    }
}
