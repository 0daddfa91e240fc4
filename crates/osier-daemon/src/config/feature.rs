//! Settings that need a cargo feature.

use super::{Config, Layers, Mdns};
use crate::config::error::Result;

/// Each cargo feature, and whether this build has it.
const FEATURES: [(&str, bool); 4] = [
    ("mdns", cfg!(feature = "mdns")),
    ("object-storage", cfg!(feature = "object-storage")),
    ("port-mapping", cfg!(feature = "port-mapping")),
    ("search", cfg!(feature = "search")),
];

/// The cargo features of this build.
pub fn features() -> Vec<&'static str> {
    let built = FEATURES.iter().filter(|(_, is_built)| *is_built);
    built.map(|(name, _)| *name).collect()
}

impl Config {
    /// Refuses a setting that needs a feature which is not among the `built` ones.
    pub(super) fn fit_to_features(&mut self, layers: &Layers, built: &[&str]) -> Result {
        let bucket = &self.bucket;
        let needs = [
            ("discovery.mdns", self.discovery.mdns == Mdns::On, "mdns"),
            (
                "discovery.port_mapping",
                self.discovery.port_mapping,
                "port-mapping",
            ),
            ("bucket.url", bucket.url.is_some(), "object-storage"),
            ("bucket.allow", !bucket.allow.is_empty(), "object-storage"),
            (
                "bucket.instance_credentials",
                bucket.instance_credentials,
                "object-storage",
            ),
            ("relay.search", self.relay.search, "search"),
        ];
        for (key, is_set, feature) in needs {
            if is_set && !built.contains(&feature) {
                let why = format!("this osier was built without the cargo feature `{feature}`");
                let hint = format!("Remove the setting, or build with `--features {feature}`");
                return Err(layers.invalid(key, &why).with_hint(hint));
            }
        }
        // `auto` asks for nothing, and `osier doctor` must not report it as on.
        if !built.contains(&"mdns") {
            self.discovery.mdns = Mdns::Off;
        }
        Ok(())
    }
}
