//! Write-policy plugins in strfry's protocol (`ACC-3`).
//!
//! Plugins keep state, such as rate counters, and expect one request at a time. So one process gets
//! all events in turn, and others start only while it is stuck.

mod process;
mod protocol;
mod queue;

use std::{
    collections::BTreeMap,
    io,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::{Mutex, RwLock};
use tokio::{sync::Semaphore, time::timeout};

use self::process::Process;
pub(crate) use self::{
    protocol::{Decision, Request, Source},
    queue::PluginQueue,
};
use crate::limit;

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
    #[error("cannot talk to it: {0}")]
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
    /// Fair, and each client waits with one event, so clients take turns.
    turn: Semaphore,
    slots: Semaphore,
    /// By order of start. The oldest has the most state, and is preferred.
    idle: Mutex<BTreeMap<u64, Process>>,
    started: AtomicU64,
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
        if pool.as_ref().map(|it| &it.settings) != settings.as_ref() {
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
            turn: Semaphore::new(1),
            slots: Semaphore::new(settings.processes_max),
            idle: Mutex::default(),
            started: AtomicU64::new(0),
            settings,
        })
    }

    async fn decide(&self, request: &Request<'_>) -> Result<Decision, PluginError> {
        let wait = async { (self.turn.acquire().await, self.slots.acquire().await) };
        let (turn, _slot) = timeout(self.settings.timeout, wait)
            .await
            .map_err(|_| PluginError::Busy)?;
        let mut answer = pin!(self.ask(request));
        if let Ok(answer) = timeout(limit::PLUGIN_STALL, &mut answer).await {
            return answer;
        }
        drop(turn);
        answer.await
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
