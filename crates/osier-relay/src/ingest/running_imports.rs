//! The imports that are filling served topics now. They rule out `finish` (`NOS-61`).
//!
//! Work inside the node holds a guard. An importer in another process sends many requests, so it
//! holds a lease, which runs out if the importer crashes or is suspended.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Instant,
};

use osier::TopicId;
use parking_lot::Mutex;

use crate::limit;

#[derive(Debug, Default)]
pub(crate) struct RunningImports {
    guards: AtomicUsize,
    /// Held while records are read and written, so that no two imports take one key.
    pub(crate) recording: tokio::sync::Mutex<()>,
    /// When each lease ends, by topic and the name that its importer chose.
    leases: Mutex<BTreeMap<(TopicId, String), Instant>>,
}

/// Counts as a running import until it is dropped.
#[derive(Debug)]
pub(crate) struct ImportGuard(Arc<RunningImports>);

/// Why an import could not be announced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LeaseRefused {
    #[error(
        "the name of an import has more than {} bytes",
        limit::IMPORT_NAME_BYTES_MAX
    )]
    LongName,
    #[error("{} imports are running already", limit::IMPORT_LEASES_MAX)]
    TooMany,
}

impl RunningImports {
    pub(crate) fn is_any(&self, now: Instant) -> bool {
        let mut leases = self.leases.lock();
        remove_expired(&mut leases, now);
        !leases.is_empty() || self.guards.load(Ordering::SeqCst) > 0
    }

    pub(crate) fn guard(self: &Arc<Self>) -> ImportGuard {
        self.guards.fetch_add(1, Ordering::SeqCst);
        ImportGuard(Arc::clone(self))
    }

    /// Starts or renews a lease.
    pub(crate) fn renew(
        &self,
        topic: TopicId,
        name: &str,
        now: Instant,
    ) -> Result<(), LeaseRefused> {
        if name.len() > limit::IMPORT_NAME_BYTES_MAX {
            return Err(LeaseRefused::LongName);
        }
        let mut leases = self.leases.lock();
        remove_expired(&mut leases, now);
        let key = (topic, name.to_owned());
        if !leases.contains_key(&key) {
            if leases.len() >= limit::IMPORT_LEASES_MAX {
                return Err(LeaseRefused::TooMany);
            }
            tracing::info!(%topic, name, "an import began; until it ends, EOSE does not say finish");
        }
        leases.insert(key, now + limit::IMPORT_LEASE);
        Ok(())
    }

    pub(crate) fn end(&self, topic: TopicId, name: &str) {
        let lease = self.leases.lock().remove(&(topic, name.to_owned()));
        if lease.is_some() {
            tracing::info!(%topic, name, "an import ended");
        }
    }
}

impl Drop for ImportGuard {
    fn drop(&mut self) {
        self.0.guards.fetch_sub(1, Ordering::SeqCst);
    }
}

fn remove_expired(leases: &mut BTreeMap<(TopicId, String), Instant>, now: Instant) {
    leases.retain(|(topic, name), ends_at| {
        let is_alive = now < *ends_at;
        if !is_alive {
            tracing::warn!(
                %topic,
                name,
                "an import was interrupted, so events may be missing; run it again"
            );
        }
        is_alive
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOPIC: TopicId = TopicId::from_bytes([1; 32]);

    /// NOS-61.
    #[test]
    fn a_lease_lasts_until_it_is_ended_or_not_renewed() {
        let imports = RunningImports::default();
        let start = Instant::now();
        let half = limit::IMPORT_LEASE / 2;
        assert!(!imports.is_any(start));
        imports.renew(TOPIC, "a", start).unwrap();
        imports.renew(TOPIC, "b", start).unwrap();
        imports.end(TOPIC, "b");
        assert!(imports.is_any(start));
        imports.renew(TOPIC, "a", start + half).unwrap();
        assert!(imports.is_any(start + half * 2));
        assert!(!imports.is_any(start + half * 3));
    }

    /// NOS-61.
    #[test]
    fn the_last_guard_ends_the_import() {
        let imports = Arc::new(RunningImports::default());
        let first = imports.guard();
        let second = imports.guard();
        drop(first);
        assert!(imports.is_any(Instant::now()));
        drop(second);
        assert!(!imports.is_any(Instant::now()));
    }

    #[test]
    fn leases_are_bounded() {
        let imports = RunningImports::default();
        let now = Instant::now();
        let long = "x".repeat(limit::IMPORT_NAME_BYTES_MAX + 1);
        assert_eq!(
            imports.renew(TOPIC, &long, now),
            Err(LeaseRefused::LongName)
        );
        for number in 0..limit::IMPORT_LEASES_MAX {
            imports.renew(TOPIC, &number.to_string(), now).unwrap();
        }
        assert_eq!(imports.renew(TOPIC, "new", now), Err(LeaseRefused::TooMany));
        assert_eq!(imports.renew(TOPIC, "0", now), Ok(()));
        assert_eq!(
            imports.renew(TOPIC, "new", now + limit::IMPORT_LEASE),
            Ok(())
        );
    }
}
