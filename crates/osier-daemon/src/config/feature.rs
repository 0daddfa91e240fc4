//! Settings that need a cargo feature.

use super::Config;
use super::Layers;
use super::Mdns;
use crate::failure::Result;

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
                return Err(layers.invalid(key, &why).hint(hint));
            }
        }
        // `auto` asks for nothing, and `osier doctor` must not report it as on.
        if !built.contains(&"mdns") {
            self.discovery.mdns = Mdns::Off;
        }
        Ok(())
    }
}
