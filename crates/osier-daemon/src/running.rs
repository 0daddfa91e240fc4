//! The parts of a running node that follow its settings.

use std::{fmt, mem::take, sync::Arc};

use osier::Osier;
use osier_api::Reloaded;
use osier_relay::{Attached, Handle, Target};
use parking_lot::Mutex;
use tokio::task::{JoinSet, block_in_place};

use crate::{
    DaemonError, Reporter,
    config::{Config, Layers},
    error::Result,
    iroh_relay::{self, ServedRelay},
    nostr::{self, NostrService},
};

/// Applies changed settings, and changed topics, to the relay and the mirrors.
pub struct Running {
    reporter: Arc<dyn Reporter>,
    osier: Osier,
    relay: Option<Handle>,
    iroh: Option<Arc<ServedRelay>>,
    pub(crate) nostr: Arc<NostrService>,
    applied: Mutex<Applied>,
}

/// The settings in force, and what was made from them.
struct Applied {
    layers: Layers,
    config: Config,
    attached: Attached,
    target: Target,
    mirrors: JoinSet<()>,
}

/// The settings were read again, and none of them was applied.
#[derive(Debug, thiserror::Error)]
#[error("the settings stay as they were: {}", .0.paragraph())]
pub struct NotReloaded(#[source] Box<DaemonError>);

/// Changing one of these reconnects the mirrors.
const ROUTING: [&str; 3] = ["relay.topic", "relay.route", "relay.mirrors"];

impl Running {
    pub(crate) fn start(
        reporter: Arc<dyn Reporter>,
        osier: &Osier,
        layers: Layers,
        config: Config,
        attached: Attached,
        target: Target,
        relay: Option<Handle>,
    ) -> Self {
        Self {
            reporter,
            osier: osier.clone(),
            relay,
            iroh: None,
            nostr: Arc::new(NostrService::new(&attached, osier, &config)),
            applied: Mutex::new(Applied {
                mirrors: nostr::follow_mirrors(&config, &attached, &target),
                layers,
                config,
                attached,
                target,
            }),
        }
    }

    pub(crate) fn with_iroh_relay(mut self, iroh: Option<Arc<ServedRelay>>) -> Self {
        self.iroh = iroh;
        self
    }

    pub(crate) fn iroh_relay(&self) -> Option<&ServedRelay> {
        self.iroh.as_deref()
    }

    /// Reads the settings again, and tells the operator the outcome. If any is invalid, none
    /// changes.
    pub fn reload(&self) -> Result<Reloaded, NotReloaded> {
        let result =
            block_in_place(|| self.apply_settings()).map_err(|error| NotReloaded(error.into()));
        match &result {
            Ok(report) => self.reporter.note(&report.to_string()),
            Err(error) => self.reporter.note(&error.to_string()),
        }
        result
    }

    pub(crate) fn relay(&self) -> Option<&Handle> {
        self.relay.as_ref()
    }

    /// Resolves the names of topics again, after one was joined or left.
    pub(crate) fn follow_names(&self) {
        let mut applied = self.applied.lock();
        if let Some(new) = nostr::changed_target(&self.osier, &applied.config, &applied.target) {
            let ids: Vec<String> = new.topics().map(|topic| topic.id().short()).collect();
            self.retarget(&mut applied, new);
            self.reporter
                .note(&format!("published events go to {} now", ids.join(", ")));
        }
    }

    pub(crate) async fn stop_mirrors(&self) {
        let mut mirrors = take(&mut self.applied.lock().mirrors);
        mirrors.shutdown().await;
    }

    fn retarget(&self, applied: &mut Applied, target: Target) {
        if let Some(relay) = &self.relay {
            relay.retarget(target.clone());
        }
        applied.mirrors = nostr::follow_mirrors(&applied.config, &applied.attached, &target);
        applied.target = target;
    }

    /// Everything that can fail comes before the first change (`ACC-4`).
    fn apply_settings(&self) -> Result<Reloaded> {
        let mut applied = self.applied.lock();
        let (layers, mut report) = applied.layers.reload()?;
        let mut config = Config::for_node(&*self.reporter, &layers)?;
        let old = &applied.config.relay;
        let new = &mut config.relay;
        if old.relay_key.is_some() && old.relay_key != new.relay_key {
            if new.relay_key.is_some() {
                report.needs_restart.push("relay.key_file".to_owned());
            }
            new.relay_key = old.relay_key;
            new.key.clone_from(&old.key);
        }
        let reroutes = report
            .applied
            .iter()
            .any(|change| ROUTING.contains(&change.key.as_str()));
        let mut target = None;
        if reroutes {
            target = Some(nostr::target(&*self.reporter, &self.osier, &config)?);
        }
        let settings = nostr::settings(&config);
        if let Some(relay) = &self.relay {
            relay.reconfigure(&settings).map_err(DaemonError::Members)?;
        }
        if let Some(iroh) = &self.iroh {
            iroh.relay.reconfigure(iroh_relay::settings(&config));
        }
        applied.attached.configure(settings);
        self.nostr.configure(&config);
        applied.layers = layers;
        applied.config = config;
        if let Some(target) = target {
            self.retarget(&mut applied, target);
        }
        Ok(report)
    }
}

impl fmt::Debug for Running {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Running").finish_non_exhaustive()
    }
}
