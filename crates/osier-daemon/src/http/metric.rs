//! Prometheus metrics, as listed in `docs/reference/http-api.md`.

use std::sync::atomic::AtomicU64;

use osier::{NodeMetrics, Problem};
use osier_api::{IrohRelayNumbers, RelayNumbers, Topic};
use prometheus_client::{
    encoding::text,
    metrics::{counter::Counter, family::Family, gauge::Gauge, info::Info},
    registry::Registry,
};

/// Media type of the text form.
pub(crate) const TEXT: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

type Labels = Vec<(&'static str, String)>;
type Count = Gauge<u64, AtomicU64>;

#[derive(Debug, Default)]
pub(crate) struct Metrics {
    requests: Family<[(&'static str, u16); 1], Counter>,
}

/// The values sampled for one request.
pub(crate) struct Scrape<'a> {
    pub(crate) topics: &'a [Topic],
    pub(crate) problems: &'a [Problem],
    pub(crate) streams: usize,
    pub(crate) node: Option<NodeMetrics>,
    pub(crate) relay: Option<RelayNumbers>,
    pub(crate) iroh_relay: Option<IrohRelayNumbers>,
}

impl Metrics {
    pub(crate) fn count_response(&self, status: u16) {
        self.requests.get_or_create(&[("status", status)]).inc();
    }

    pub(crate) fn render(&self, scrape: &Scrape<'_>) -> String {
        let mut registry = Registry::with_prefix("osier");
        let version = vec![("version", env!("CARGO_PKG_VERSION"))];
        registry.register("build", "The node", Info::new(version));
        let requests = self.requests.clone();
        registry.register("api_requests", "Answers of the local API", requests);
        register_topics(&mut registry, scrape.topics);
        register_problems(&mut registry, scrape.problems);
        let streams = u64::try_from(scrape.streams).unwrap_or(u64::MAX);
        register(&mut registry, "api_streams", "Event streams open", streams);
        for figure in scrape.node.iter().flat_map(NodeMetrics::all) {
            let name = format!("node_{}", figure.name);
            let help = figure.help.trim_end_matches('.');
            register_counter(&mut registry, &name, help, figure.value);
        }
        if let Some(relay) = &scrape.relay {
            register_relay(&mut registry, relay);
        }
        if let Some(relay) = &scrape.iroh_relay {
            register_iroh_relay(&mut registry, relay);
        }
        let mut page = String::new();
        // Writing to a String cannot fail.
        let _ = text::encode(&mut page, &registry);
        page
    }
}

fn archives_away(topic: &Topic) -> u64 {
    let absent = topic.providers.iter().filter(|provider| {
        provider.trusted && provider.role == osier_api::Role::Archive && !provider.connected
    });
    absent.count() as u64
}

fn register_topics(registry: &mut Registry, topics: &[Topic]) {
    let mut gauge = |name: &str, help: &str| {
        let family = Family::<Labels, Count>::default();
        registry.register(format!("topic_{name}"), help, family.clone());
        family
    };
    let entries = gauge("entries", "Entries held");
    let authors = gauge("authors", "Authors known");
    let holes = gauge("holes", "Entries referenced but not held");
    let synced = gauge("synced", "1 while synced to some extent");
    let complete = gauge("complete", "1 while synced to the beginning");
    let away = gauge("archives_away", "Trusted archives that are out of reach");
    let behind = gauge("behind_entries", "Entries known to be missing");
    let providers = gauge("providers", "Trusted and connected providers");
    for topic in topics {
        let labels = vec![
            ("topic", topic.id.to_string()),
            ("name", topic.name.clone()),
        ];
        for (family, value) in [
            (&entries, topic.entries),
            (&authors, topic.authors),
            (&holes, topic.holes),
            (&synced, topic.synced.is_some().into()),
            (&complete, topic.status.complete.into()),
            (&away, archives_away(topic)),
            (&behind, topic.behind.map_or(0, |behind| behind.lag_entries)),
        ] {
            family.get_or_create(&labels).set(value);
        }
        for provider in &topic.providers {
            if provider.trusted && provider.connected {
                let mut labels = labels.clone();
                labels.push(("outcome", provider.outcome.to_string()));
                providers.get_or_create(&labels).inc();
            }
        }
    }
}

fn register_problems(registry: &mut Registry, problems: &[Problem]) {
    let family = Family::<Labels, Count>::default();
    for problem in problems {
        let labels = vec![
            ("part", problem.part.to_owned()),
            ("serious", problem.is_serious.to_string()),
        ];
        family.get_or_create(&labels).inc();
    }
    registry.register("problems", "Background jobs that keep failing", family);
}

fn register(registry: &mut Registry, name: &str, help: &str, value: u64) {
    let gauge = Count::default();
    gauge.set(value);
    registry.register(name, help, gauge);
}

fn register_counter(registry: &mut Registry, name: &str, help: &str, value: u64) {
    let counter = Counter::<u64>::default();
    counter.inc_by(value);
    registry.register(name, help, counter);
}

fn register_relay(registry: &mut Registry, relay: &RelayNumbers) {
    let now = [
        ("relay_connections", "Clients", Some(relay.connections)),
        ("relay_subscriptions", "Subscriptions", relay.subscriptions),
    ];
    for (name, help, value) in now {
        if let Some(value) = value {
            register(registry, name, help, value);
        }
    }
    let since_start = [
        ("relay_events_in", "Events taken", relay.events_in_total),
        ("relay_events_known", "Duplicates", relay.events_known_total),
        ("relay_events_out", "Events sent", relay.events_out_total),
    ];
    for (name, help, value) in since_start {
        if let Some(value) = value {
            register_counter(registry, name, help, value);
        }
    }
    if relay.refused_total.is_some() {
        let family = Family::<Labels, Counter>::default();
        for refused in &relay.refused {
            let labels = vec![
                ("what", refused.what.clone()),
                ("reason", refused.reason.clone()),
            ];
            family.get_or_create(&labels).inc_by(refused.total);
        }
        registry.register("relay_refused", "Refusals", family);
    }
}

fn register_iroh_relay(registry: &mut Registry, relay: &IrohRelayNumbers) {
    let registry = registry.sub_registry_with_prefix("iroh_relay");
    register(registry, "connections", "Other nodes", relay.connections);
    let bytes = relay.forwarded_bytes_total;
    register_counter(registry, "forwarded_bytes", "Bytes forwarded", bytes);
    let waits = relay.throttled_total;
    register_counter(registry, "throttled", "Waits for bandwidth", waits);
    let family = Family::<Labels, Counter>::default();
    for refused in &relay.refused {
        let labels = vec![("reason", refused.reason.clone())];
        family.get_or_create(&labels).inc_by(refused.total);
    }
    registry.register("refused", "Refused connections", family);
}

#[cfg(test)]
mod tests {
    use osier_api::Refused;

    use super::*;

    #[test]
    fn renders_response_node_and_relay_counters() {
        let metrics = Metrics::default();
        metrics.count_response(200);
        metrics.count_response(200);
        metrics.count_response(404);
        let relay = RelayNumbers {
            connections: 3,
            events_in_total: Some(9),
            refused_total: Some(4),
            refused: vec![Refused {
                what: "event".into(),
                reason: "rate-limited".into(),
                total: 4,
            }],
            ..RelayNumbers::default()
        };
        let page = metrics.render(&Scrape {
            topics: &[],
            problems: &[],
            streams: 2,
            node: Some(NodeMetrics {
                gossip_dropped: 5,
                ..NodeMetrics::default()
            }),
            relay: Some(relay),
            iroh_relay: None,
        });
        for line in [
            "osier_api_requests_total{status=\"200\"} 2",
            "osier_api_requests_total{status=\"404\"} 1",
            "osier_api_streams 2",
            "osier_node_gossip_dropped_total 5",
            "osier_relay_connections 3",
            "osier_relay_events_in_total 9",
            "osier_relay_refused_total{what=\"event\",reason=\"rate-limited\"} 4",
            "# EOF",
        ] {
            assert!(
                page.lines().any(|rendered| rendered == line),
                "{line} is not in:\n{page}"
            );
        }
        assert!(page.contains("osier_build_info{version="), "{page}");
        assert!(
            !page.contains("osier_relay_events_out"),
            "not counted, so not told: {page}"
        );
    }
}
