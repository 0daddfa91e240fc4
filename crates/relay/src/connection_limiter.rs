//! Limits open connections, in total and per address.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use crate::quota::Place;

#[derive(Debug)]
pub(crate) struct ConnectionLimiter {
    connections_max: usize,
    per_ip_max: usize,
    inside: Mutex<Inside>,
}

#[derive(Debug, Default)]
struct Inside {
    all: usize,
    by_place: BTreeMap<Place, usize>,
}

#[derive(Debug)]
pub(crate) struct ConnectionPermit {
    limiter: Arc<ConnectionLimiter>,
    place: Place,
}

/// The limit that was reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Full {
    All,
    Ip,
}

impl ConnectionLimiter {
    pub(crate) fn new(connections_max: usize, per_ip_max: usize) -> Arc<Self> {
        Arc::new(Self {
            connections_max,
            per_ip_max,
            inside: Mutex::default(),
        })
    }

    pub(crate) fn enter(self: &Arc<Self>, place: Place) -> Result<ConnectionPermit, Full> {
        let mut inside = self.lock();
        if inside.all >= self.connections_max {
            return Err(Full::All);
        }
        let own = inside.by_place.get(&place).copied().unwrap_or_default();
        if own >= self.per_ip_max && !place.is_here() {
            return Err(Full::Ip);
        }
        inside.by_place.insert(place, own + 1);
        inside.all += 1;
        drop(inside);
        Ok(ConnectionPermit {
            limiter: Arc::clone(self),
            place,
        })
    }

    fn lock(&self) -> MutexGuard<'_, Inside> {
        self.inside.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ConnectionPermit {
    pub(crate) fn place(&self) -> Place {
        self.place
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut inside = self.limiter.lock();
        inside.all -= 1;
        if let Some(own) = inside.by_place.get_mut(&self.place) {
            *own -= 1;
            if *own == 0 {
                inside.by_place.remove(&self.place);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::*;

    #[test]
    fn an_address_has_a_share_and_all_have_a_bound() {
        let limiter = ConnectionLimiter::new(4, 2);
        let ip = |n: u8| Place::of([192, 0, 2, n].into());
        let first = limiter.enter(ip(1)).unwrap();
        let _second = limiter.enter(ip(1)).unwrap();
        assert_eq!(limiter.enter(ip(1)).unwrap_err(), Full::Ip);
        let mapped: IpAddr = "::ffff:192.0.2.1".parse().unwrap();
        assert_eq!(
            limiter.enter(Place::of(mapped)).unwrap_err(),
            Full::Ip,
            "the same address"
        );
        let _other = [limiter.enter(ip(2)).unwrap(), limiter.enter(ip(3)).unwrap()];
        assert_eq!(limiter.enter(ip(4)).unwrap_err(), Full::All);
        drop(first);
        let again = limiter.enter(ip(1));
        assert!(again.is_ok());
        assert_eq!(limiter.lock().by_place.len(), 3);
    }

    #[test]
    fn a_proxy_on_this_machine_has_the_share_of_all() {
        let limiter = ConnectionLimiter::new(4, 2);
        let guests: Vec<_> = (0..4).map(|_| limiter.enter(Place::HERE)).collect();
        assert!(guests.iter().all(Result::is_ok));
    }
}
