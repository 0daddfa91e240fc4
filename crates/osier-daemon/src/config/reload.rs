//! Finds the changes that a running node can apply (`ACC-4`).

use osier_api::{Reloaded, SettingChange};

use super::{Config, Layers, Origin};
use crate::config::error::Result;

/// Keys of `[relay]` that the event index or a worker takes over at the start.
const NEEDS_RESTART: &[&str] = &[
    "topics",
    "urls",
    "self",
    "key_file",
    "gate_messages",
    "gated_kinds",
    "drop_hidden",
    "hll_rule",
    "newest_s",
    "negentropy_events_max",
    "search",
    "groups",
];

/// Keys of `[iroh_relay]` that decide whether and where it listens.
const IROH_RELAY_NEEDS_RESTART: &[&str] = &["serve", "listen", "url"];

impl Layers {
    /// Reads the settings again. Those that need a restart keep their running values.
    pub fn reload(&self) -> Result<(Self, Reloaded)> {
        let mut layers = Self::load(&self.flags)?;
        // Report now what would stop the next start.
        Config::from_layers(&layers)?;
        let mut report = Reloaded::default();
        for (old, new) in self.settings.iter().zip(&mut layers.settings) {
            if old.value == new.value {
                continue;
            }
            let named = if new.origin == Origin::Default {
                old
            } else {
                &*new
            };
            let key = named.given_key().to_owned();
            if needs_restart(&old.key) {
                new.value.clone_from(&old.value);
                report.needs_restart.push(key);
            } else {
                let old = old.value.to_string();
                let new = new.value.to_string();
                report.applied.push(SettingChange { key, old, new });
            }
        }
        Ok((layers, report))
    }
}

fn needs_restart(key: &str) -> bool {
    match key.split_once('.') {
        Some(("relay", name)) => NEEDS_RESTART.contains(&name),
        Some(("iroh_relay", name)) => IROH_RELAY_NEEDS_RESTART.contains(&name),
        _ => true,
    }
}
