//! Parses the `log` setting.

use tracing_subscriber::{EnvFilter, filter::LevelFilter};

/// The log targets of crates that a release had under another name. Settings may still name them.
const RENAMED_TARGETS: [(&str, &str); 3] = [
    ("osier_node", "osier_runtime"),
    ("osier_console", "osier_daemon::http"),
    ("osier_search", "osier_nostr_db::fulltext"),
];

/// Targets that would flood the log. A setting that names one overrides this.
///
/// iroh's relay server warns of every lost client and dropped packet. Multicast DNS warns several
/// times a second while the machine has no default route.
const QUIET_TARGETS: &str = "iroh_relay::server=error,swarm_discovery::socket=error";

/// Parses directives such as `warn,iroh_gossip=error`. Other targets log errors only.
pub fn filter(setting: &str) -> Option<EnvFilter> {
    // `EnvFilter` reads a misspelt level as a target name, which would silence all logging.
    let is_level = |level: &str| level.trim().parse::<LevelFilter>().is_ok();
    let is_valid = |part: &str| {
        // Span syntax is left to `EnvFilter`.
        part.contains(['[', ']', '{', '}']) || is_level(part.rsplit('=').next().unwrap_or(part))
    };
    let mut parts = setting.split(',').filter(|part| !part.trim().is_empty());
    if !parts.all(is_valid) {
        return None;
    }
    let mut directives = format!("error,{QUIET_TARGETS},{setting}");
    for (old, new) in RENAMED_TARGETS {
        directives = directives.replace(old, new);
    }
    EnvFilter::try_new(directives).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_of_an_earlier_release_selects_the_same_code() {
        let old = filter("osier_node::gossip=debug").unwrap().to_string();
        assert!(old.contains("osier_runtime::gossip=debug"), "{old}");
    }

    #[test]
    fn an_unknown_level_is_refused() {
        for good in [
            "warn",
            "info,osier_runtime=debug",
            "osier::x=off",
            "",
            "warn,a[b]=info",
        ] {
            assert!(filter(good).is_some(), "{good}");
        }
        for bad in ["loud", "warn,osier=loud", "osier_runtime"] {
            assert!(filter(bad).is_none(), "{bad}");
        }
        let some = filter("osier_runtime=debug").unwrap().to_string();
        assert!(some.contains("error"), "the rest is not silent: {some}");
    }
}
