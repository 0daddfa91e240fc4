//! Write-policy plugins in strfry's protocol (`ACC-3`).
//!
//! Plugins keep state, such as rate counters, and expect one request at a time. So one process gets
//! all events in turn, and others start only while it is stuck.

mod process;
mod protocol;
mod queue;
mod shell;

use std::{
    collections::BTreeMap,
    io,
    pin::pin,
    sync::{
        Arc, Weak,
        atomic::{AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::{Mutex, RwLock};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{sleep, timeout},
};

use self::process::Process;
pub(crate) use self::{
    protocol::{Decision, Request, RequestSource},
    queue::PluginQueue,
};
use crate::{access::quota::ClientAddr, limit};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PluginSettings {
    /// A shell command.
    pub command: String,
    /// Time to wait for a process, and again for its answer.
    pub timeout: Duration,
    pub processes_max: usize,
}

#[derive(Debug, thiserror::Error)]
pub enum PluginError {
    #[error("could not communicate with the plugin: {0}")]
    Io(#[from] io::Error),
    #[error("it exited without an answer")]
    Exited,
    #[error("it did not answer in time; does it flush its output?")]
    Timeout,
    #[error("it is busy with other events")]
    Busy,
    #[error("it printed {0}")]
    Garbage(&'static str),
}

#[derive(Debug)]
pub(crate) struct Plugin {
    pool: RwLock<Option<Arc<Pool>>>,
    /// Bytes that clients' waiting events may still take.
    budget: Arc<Semaphore>,
}

#[derive(Debug)]
struct Pool {
    settings: PluginSettings,
    /// One permit for each address that has events under way.
    addresses: Mutex<BTreeMap<ClientAddr, Weak<Semaphore>>>,
    /// Fair, and each client waits with one event, so clients take turns.
    turn: Semaphore,
    slots: Semaphore,
    /// By order of start. The oldest has the most state, and is preferred.
    idle: Mutex<BTreeMap<u64, Process>>,
    started: AtomicU64,
    /// Since the last answer.
    failures: AtomicU32,
}

impl Plugin {
    pub(crate) fn new(settings: Option<PluginSettings>) -> Self {
        Self {
            pool: RwLock::new(settings.map(Pool::new)),
            budget: Arc::new(Semaphore::new(limit::PLUGIN_BYTES_WAITING_MAX)),
        }
    }

    /// Restarts the plugin if its settings differ.
    pub(crate) fn configure(&self, settings: Option<PluginSettings>) {
        let mut pool = self.pool.write();
        if pool.as_ref().map(|pool| &pool.settings) != settings.as_ref() {
            *pool = settings.map(Pool::new);
        }
    }

    /// Accepts everything if there is no plugin.
    pub(crate) async fn decide(&self, request: &Request<'_>) -> Result<Decision, PluginError> {
        let Some(pool) = self.pool.read().clone() else {
            return Ok(Decision::Accept);
        };
        Box::pin(pool.decide(request)).await.inspect_err(|error| {
            tracing::error!(event = %request.event.id(), "relay.plugin failed: {error}");
        })
    }
}

impl Pool {
    fn new(settings: PluginSettings) -> Arc<Self> {
        Arc::new(Self {
            addresses: Mutex::default(),
            turn: Semaphore::new(1),
            slots: Semaphore::new(settings.processes_max),
            idle: Mutex::default(),
            started: AtomicU64::new(0),
            failures: AtomicU32::new(0),
            settings,
        })
    }

    async fn decide(&self, request: &Request<'_>) -> Result<Decision, PluginError> {
        let wait = async {
            let address = self.address_turn(request.source).await;
            (
                address,
                self.turn.acquire().await,
                self.slots.acquire().await,
            )
        };
        let (_address, turn, _slot) = timeout(self.settings.timeout, wait)
            .await
            .map_err(|_| PluginError::Busy)?;
        self.back_off().await;
        let mut answer = pin!(async {
            let answer = self.ask(request).await;
            if answer.is_ok() {
                self.failures.store(0, Ordering::Relaxed);
            } else {
                self.failures.fetch_add(1, Ordering::Relaxed);
            }
            answer
        });
        if let Ok(answer) = timeout(limit::PLUGIN_STALL, &mut answer).await {
            return answer;
        }
        drop(turn);
        answer.await
    }

    /// Lets an address hold one process, however many connections it opens.
    async fn address_turn(&self, source: RequestSource<'_>) -> Option<OwnedSemaphorePermit> {
        let RequestSource::Client(ip) = source else {
            return None;
        };
        let address = ClientAddr::of(ip);
        if address.is_loopback() {
            return None;
        }
        self.semaphore_of(address).acquire_owned().await.ok()
    }

    fn semaphore_of(&self, address: ClientAddr) -> Arc<Semaphore> {
        let mut addresses = self.addresses.lock();
        if let Some(semaphore) = addresses.get(&address).and_then(Weak::upgrade) {
            return semaphore;
        }
        addresses.retain(|_, semaphore| semaphore.strong_count() > 0);
        let semaphore = Arc::new(Semaphore::new(1));
        addresses.insert(address, Arc::downgrade(&semaphore));
        semaphore
    }

    /// Delays a restart. Refusing meanwhile would let one client's bad events shut the others out.
    async fn back_off(&self) {
        let failures = self.failures.load(Ordering::Relaxed);
        let is_restart = failures > 0 && self.idle.lock().is_empty();
        if is_restart {
            let delay = limit::PLUGIN_RESTART_DELAY * 2_u32.saturating_pow(failures - 1);
            sleep(delay.min(limit::PLUGIN_RESTART_DELAY_MAX)).await;
        }
    }

    /// A process that fails is dropped, which ends it.
    async fn ask(&self, request: &Request<'_>) -> Result<Decision, PluginError> {
        let (age, mut process) = self.take()?;
        let answer = timeout(self.settings.timeout, process.ask(request)).await;
        let decision = answer.map_err(|_| PluginError::Timeout)??;
        self.idle.lock().insert(age, process);
        Ok(decision)
    }

    fn take(&self) -> io::Result<(u64, Process)> {
        let command = &self.settings.command;
        let mut idle = self.idle.lock();
        idle.retain(|_, process| process.is_current(command));
        match idle.pop_first() {
            Some(oldest) => Ok(oldest),
            None => Ok((
                self.started.fetch_add(1, Ordering::Relaxed),
                Process::start(command)?,
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use osier_nostr::{Seconds, testing};

    use super::*;

    fn crashing() -> Arc<Pool> {
        Pool::new(PluginSettings {
            command: "exit 1".to_owned(),
            timeout: Duration::from_secs(100),
            processes_max: 4,
        })
    }

    fn client(ip: &str) -> RequestSource<'static> {
        RequestSource::Client(ip.parse().unwrap())
    }

    /// ACC-3.
    #[tokio::test]
    async fn an_address_holds_one_process() {
        let pool = crashing();
        let enter = |ip: &str| pool.address_turn(client(ip)).now_or_never();
        let held = ["2001:db8::1", "192.0.2.1", "::1", "::1"].map(enter);
        assert!(held.iter().all(Option::is_some));
        assert!(enter("2001:db8::2").is_none());
        drop(held);
        assert!(enter("2001:db8::2").is_some());
        assert_eq!(pool.addresses.lock().len(), 1);
    }

    /// ACC-3.
    #[tokio::test]
    async fn a_crashed_plugin_is_not_restarted_at_once() {
        let pool = crashing();
        let request = Request {
            event: testing::note(1, 1, ""),
            received_at: Seconds::ZERO,
            source: client("::1"),
            authed: None,
        };
        assert!(pool.decide(&request).await.is_err());
        tokio::time::pause();
        assert!(pool.decide(&request).now_or_never().is_none());
        assert_eq!(pool.started.load(Ordering::Relaxed), 1);
    }
}
