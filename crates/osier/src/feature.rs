//! The cargo features that a build may leave out.

use crate::error::{Error, Result};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Feature {
    name: &'static str,
    is_built: bool,
}

pub(crate) const MDNS: Feature = Feature {
    name: "mdns",
    is_built: cfg!(feature = "mdns"),
};

pub(crate) const OBJECT_STORAGE: Feature = Feature {
    name: "object-storage",
    is_built: cfg!(feature = "object-storage"),
};

pub(crate) const PORT_MAPPING: Feature = Feature {
    name: "port-mapping",
    is_built: cfg!(feature = "port-mapping"),
};

impl Feature {
    pub(crate) fn require(self, needed_for: &'static str) -> Result<()> {
        if self.is_built {
            return Ok(());
        }
        Err(Error::FeatureMissing {
            feature: self.name,
            needed_for,
        })
    }
}
