//! Parses the `log` setting.

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

/// Parses directives such as `warn,iroh_gossip=error`. Other targets log errors only.
pub(crate) fn filter(setting: &str) -> Option<EnvFilter> {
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
    EnvFilter::try_new(format!("error,{setting}")).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_level_is_no_filter() {
        for good in [
            "warn",
            "info,osier_node=debug",
            "osier::x=off",
            "",
            "warn,a[b]=info",
        ] {
            assert!(filter(good).is_some(), "{good}");
        }
        for bad in ["loud", "warn,osier=loud", "osier_node"] {
            assert!(filter(bad).is_none(), "{bad}");
        }
        let some = filter("osier_node=debug").unwrap().to_string();
        assert!(some.contains("error"), "the rest is not silent: {some}");
    }
}
