//! The cryptography of a native node, which also checks the certificates of iroh relays.

use iroh::endpoint::presets::{Minimal, Preset};

pub(super) fn preset() -> impl Preset {
    Minimal
}
