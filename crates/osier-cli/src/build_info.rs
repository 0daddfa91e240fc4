//! What this build is: its version, commit, formats and cargo features.

/// Each cargo feature, and whether this build has it.
const FEATURES: [(&str, bool); 4] = [
    ("mdns", cfg!(feature = "mdns")),
    ("object-storage", cfg!(feature = "object-storage")),
    ("port-mapping", cfg!(feature = "port-mapping")),
    ("search", cfg!(feature = "search")),
];

/// The cargo features of this build.
pub(crate) fn features() -> Vec<&'static str> {
    let built = FEATURES.iter().filter(|(_, is_built)| *is_built);
    built.map(|(name, _)| *name).collect()
}

/// What `--version` prints after the program's name. Scripts read the first line.
pub(crate) fn long_version() -> String {
    let formats: Vec<String> = osier::FORMATS
        .iter()
        .chain(osier_relay::FORMATS)
        .map(|(name, version)| format!("{name} {version}"))
        .collect();
    let mut features = features();
    if features.is_empty() {
        features.push("none");
    }
    format!(
        "{}\ncommit:   {}\nformats:  {}\nfeatures: {}",
        env!("CARGO_PKG_VERSION"),
        env!("BUILD_COMMIT"),
        formats.join(", "),
        features.join(", "),
    )
}
