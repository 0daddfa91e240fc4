//! What this build is: its version, commit, formats and cargo features.

/// What `--version` prints after the program's name. Scripts read the first line.
pub(crate) fn long_version() -> String {
    let formats: Vec<String> = osier::FORMATS
        .iter()
        .chain(osier_relay::FORMATS)
        .map(|(name, version)| format!("{name} {version}"))
        .collect();
    let mut features = osier_daemon::config::features();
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
