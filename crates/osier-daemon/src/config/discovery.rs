//! The `[discovery]` section of the settings.

use std::{env, path::PathBuf};

use serde::Deserialize;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Discovery {
    pub mdns: Mdns,
    pub relays: Vec<String>,
    pub dns: bool,
    pub port_mapping: bool,
    proxy: String,
    ca_file: PathBuf,
}

impl Discovery {
    pub(crate) fn proxy(&self) -> Option<String> {
        let url = if self.proxy == "environment" {
            env::var("HTTPS_PROXY")
                .or_else(|_| env::var("https_proxy"))
                .unwrap_or_default()
        } else {
            self.proxy.clone()
        };
        (!url.is_empty()).then_some(url)
    }

    pub(crate) fn ca_file(&self) -> Option<PathBuf> {
        (!self.ca_file.as_os_str().is_empty()).then(|| self.ca_file.clone())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mdns {
    Auto,
    On,
    Off,
}
