//! Precedence, origins and errors of settings.

use super::{
    layer::{REFERENCE, default_data_dir},
    *,
};

fn nothing(_: &str) -> Option<String> {
    None
}

fn flags(values: &[(&'static str, &str)]) -> Flags {
    Flags {
        file: None,
        values: values
            .iter()
            .map(|(key, value)| (*key, (*value).to_owned()))
            .collect(),
    }
}

fn file(text: &str) -> (&str, &str) {
    (text, "osier.toml")
}

#[test]
fn flag_beats_environment_beats_file_beats_default() {
    let env = |name: &str| match name {
        "OSIER_LISTEN_API" => Some("127.0.0.1:2".to_owned()),
        "OSIER_ROLE" => Some("replay".to_owned()),
        _ => None,
    };
    let text = "listen_api = \"127.0.0.1:3\"\nrole = \"archive\"\nlog = \"info\"\n";
    let flags = flags(&[("listen_api", "127.0.0.1:1")]);
    let layers = Layers::merge(&flags, env, Some(file(text))).unwrap();
    let config = Config::from_layers(&layers).unwrap();
    assert_eq!(config.listen_api, "127.0.0.1:1".parse().unwrap());
    assert_eq!(
        (config.role.reported().as_str(), config.log.as_str()),
        ("replay", "info")
    );
    assert!(config.discovery.mdns == Mdns::Auto && !config.listen_api_is_default);
    let origins: Vec<String> = ["listen_api", "role", "log", "discovery.mdns"]
        .map(|key| layers.get(key).origin.to_string())
        .into();
    let expected = [
        "flag",
        "environment, OSIER_ROLE",
        "file, osier.toml",
        "default",
    ];
    assert_eq!(origins, expected);
}

#[test]
fn text_layers_take_the_type_of_the_default() {
    let env = |name: &str| match name {
        "OSIER_ANNOUNCE_P2P" => Some("203.0.113.5:7779,[2001:db8::5]:7779".to_owned()),
        "OSIER_DISCOVERY_MDNS" => Some("off".to_owned()),
        "OSIER_DISCOVERY_DNS" => Some("true".to_owned()),
        "OSIER_DISCOVERY_RELAYS" => Some("https://a.example, https://b.example".to_owned()),
        "OSIER_LIMITS_REPLAY_ENTRIES" => Some("50".to_owned()),
        _ => None,
    };
    let layers = Layers::merge(&Flags::default(), env, None).unwrap();
    let config = Config::from_layers(&layers).unwrap();
    assert_eq!(
        (config.discovery.mdns, config.discovery.dns),
        (Mdns::Off, true)
    );
    let announced = ["203.0.113.5:7779", "[2001:db8::5]:7779"].map(|at| at.parse().unwrap());
    assert_eq!(config.announce_p2p, announced);
    assert_eq!(
        config.discovery.relays,
        ["https://a.example", "https://b.example"]
    );
    assert_eq!(config.limits.replay_entries.get(), 50);
}

fn error_of(text: &str) -> String {
    let layers = Layers::merge(&Flags::default(), nothing, Some(file(text)));
    let config = layers.and_then(|layers| Config::from_layers(&layers));
    crate::DaemonError::from(config.unwrap_err()).paragraph()
}

#[test]
fn errors_say_what_where_and_what_else() {
    insta::assert_snapshot!(
        [
            error_of("[discovery]\nmdsn = true\n"),
            error_of("quux_and_more = 1\n"),
            error_of("listen_api = \"localhost\"\n"),
            error_of("listen_api = \"0.0.0.0:7780\"\n"),
            error_of("announce_p2p = [\"203.0.113.5\"]\n"),
            error_of("role = \"boss\"\n"),
            error_of("[discovery]\nmdns = true\n"),
            error_of("[limits]\nreplay_entries = 0\n"),
            error_of("[[relay.route]]\ntopic = \"a\"\n"),
            error_of("[[relay.route]]\ntopic = \"a\"\nfilter = '{\"kind\":[1]}'\n"),
        ]
        .join("\n")
    );
}

#[test]
fn a_non_numeric_variable_is_named() {
    let env = |name: &str| (name == "OSIER_LIMITS_STREAMS_MAX").then(|| "many".to_owned());
    let failure = Layers::merge(&Flags::default(), env, None).unwrap_err();
    assert_eq!(
        failure.to_string(),
        "limits.streams_max (environment, OSIER_LIMITS_STREAMS_MAX) is \"many\": \
         expected a whole number"
    );
}

#[test]
fn the_data_directory_follows_xdg() {
    let both = |name: &str| match name {
        "XDG_DATA_HOME" => Some("/x".to_owned()),
        "HOME" => Some("/h".to_owned()),
        _ => None,
    };
    let home = |name: &str| (name == "HOME").then(|| "/h".to_owned());
    for os in ["linux", "macos"] {
        assert_eq!(default_data_dir(os, both), "/x/osier");
        assert_eq!(default_data_dir(os, home), "/h/.local/share/osier");
        assert_eq!(default_data_dir(os, nothing), "osier-data");
    }
}

#[test]
fn the_data_directory_on_windows_is_the_same_in_every_shell() {
    let git_bash = |name: &str| match name {
        "LOCALAPPDATA" => Some(r"C:\Users\a\AppData\Local".to_owned()),
        "HOME" => Some("/c/Users/a".to_owned()),
        _ => None,
    };
    let profile = |name: &str| (name == "USERPROFILE").then(|| r"C:\Users\a".to_owned());
    let expected = r"C:\Users\a\AppData\Local\osier";
    assert_eq!(default_data_dir("windows", git_bash), expected);
    assert_eq!(default_data_dir("windows", profile), expected);
}

/// NOS-214: routes are read from the example file and from the environment.
#[test]
fn routes_are_read_in_order() {
    let text = include_str!("../../../../docs/reference/osier-routes.toml");
    let layers = Layers::merge(&Flags::default(), nothing, Some(file(text))).unwrap();
    let routes = Config::from_layers(&layers).unwrap().relay.routes;
    let topics: Vec<&str> = routes.iter().map(|route| route.topic.as_str()).collect();
    assert_eq!(topics, ["private", "articles"]);
    let kinds = osier_relay::Filter::parse(r#"{"kinds":[30023,30024]}"#).unwrap();
    assert_eq!(routes[1].filter, kinds);
    let env = |name: &str| {
        let text = r#"[{ topic = "a", filter = '{"kinds":[1,2]}' }]"#;
        (name == "OSIER_RELAY_ROUTE").then(|| text.to_owned())
    };
    let layers = Layers::merge(&Flags::default(), env, Some(file(text))).unwrap();
    let routes = Config::from_layers(&layers).unwrap().relay.routes;
    assert_eq!((routes.len(), routes[0].topic.as_str()), (1, "a"));
}

/// NOS-226.
#[test]
fn proxies_are_addresses_or_networks() {
    let text = "[relay]\nproxies = [\"127.0.0.1\", \"fd00::/8\"]\n";
    let layers = Layers::merge(&Flags::default(), nothing, Some(file(text))).unwrap();
    let proxies = Config::from_layers(&layers).unwrap().relay.proxies;
    let own = ["127.0.0.1", "fd00::/8"].map(|text| text.parse::<osier_relay::Network>().unwrap());
    let own: osier_relay::Proxies = own.into_iter().collect();
    assert_eq!(proxies, own);
    let wrong = error_of("[relay]\nproxies = [\"localhost\"]\n");
    assert!(wrong.contains("expected an address such as"), "{wrong}");
}

#[test]
fn the_reference_names_every_variable() {
    let layers = Layers::merge(&Flags::default(), nothing, Some(file(REFERENCE))).unwrap();
    Config::from_layers(&layers).unwrap();
    for setting in layers.settings {
        assert!(REFERENCE.contains(&setting.variable()), "{}", setting.key);
    }
}

#[test]
fn a_setting_whose_feature_is_missing_is_refused_by_name() {
    let all = ["mdns", "object-storage", "port-mapping", "search"];
    for (text, feature) in [
        ("discovery.mdns = 'on'", "mdns"),
        ("discovery.port_mapping = true", "port-mapping"),
        ("bucket.url = 's3://ours'", "object-storage"),
        ("bucket.allow = ['s3://ours']", "object-storage"),
        ("bucket.instance_credentials = true", "object-storage"),
        ("relay.search = true", "search"),
    ] {
        let layers = Layers::merge(&Flags::default(), nothing, Some(file(text))).unwrap();
        let mut config: Config = layers.extract().unwrap();
        config.fit_to_features(&layers, &[feature]).unwrap();
        let mut config: Config = layers.extract().unwrap();
        let others: Vec<&str> = all.into_iter().filter(|name| *name != feature).collect();
        let error = config.fit_to_features(&layers, &others).unwrap_err();
        let error = crate::DaemonError::from(error).paragraph();
        let (key, _) = text.split_once(' ').unwrap();
        assert!(
            error.contains(&format!("{key} (line 1 of osier.toml)")),
            "{error}"
        );
        assert!(error.contains(&format!("--features {feature}")), "{error}");
    }
}

#[test]
fn the_default_settings_need_no_feature() {
    let layers = Layers::merge(&Flags::default(), nothing, None).unwrap();
    let mut config: Config = layers.extract().unwrap();
    config.fit_to_features(&layers, &[]).unwrap();
    assert_eq!(config.discovery.mdns, Mdns::Off);
}

#[test]
fn the_iroh_relay_is_set_by_either_name() {
    let load = |text, variables: &[(&str, &str)]| {
        let env = |name: &str| {
            let found = variables.iter().find(|(known, _)| *known == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        Config::from_layers(&Layers::merge(&Flags::default(), env, Some(file(text)))?)
    };
    let serves = |text, variables| load(text, variables).unwrap().iroh_relay.serve;
    let old = ("OSIER_DISCOVERY_SERVE_RELAY", "true");
    let only_old = [old];
    let both = [old, ("OSIER_IROH_RELAY_SERVE", "false")];
    assert!(!serves("", &[]));
    assert!(serves("iroh_relay.serve = true", &[]));
    assert!(serves("discovery.serve_relay = true", &[]));
    assert!(serves("iroh_relay.serve = false", &only_old));
    assert!(!serves("", &both));
    let printed = "discovery.serve_relay = true\niroh_relay.serve = true";
    assert!(serves(printed, &[]));

    let error = |text| format!("{:?}", load(text, &[]).unwrap_err());
    let twice = error("discovery.serve_relay = true\niroh_relay.serve = false");
    assert!(
        twice.contains("line 1 has set it as discovery.serve_relay"),
        "{twice}"
    );
    let invalid = error("discovery.relay_kib_per_s = 1");
    assert!(
        invalid.contains("discovery.relay_kib_per_s (line 1"),
        "{invalid}"
    );
}
