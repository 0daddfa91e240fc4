//! Server settings. [`limit`] explains the limits and timeouts.

use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::Duration};

use osier::TopicId;
use osier_nostr::{
    EventKey, PublicKey, Quotas,
    nip::{
        nip11::Identity,
        nip42::{RelayUrl, RelayUrls},
    },
};

use crate::{
    access::{origins::Origin, plugin::PluginSettings},
    limit,
    server::proxies::Proxies,
};

#[derive(Debug, Clone)]
pub struct Settings {
    /// Port 0 picks a free port.
    pub listen: SocketAddr,
    /// The relay's public URLs. Local ones are added automatically.
    pub urls: Vec<RelayUrl>,
    /// Accept upgrades at every path, not only at those of the URLs.
    pub any_path: bool,
    /// The web pages that may connect. Empty allows all.
    pub origins: Vec<Origin>,
    /// The topics to serve, or `None` for all.
    pub topics: Option<BTreeSet<TopicId>>,
    /// Protocol settings. Their URLs and connection limits are overridden by the fields here.
    pub nostr: osier_nostr::Settings,
    /// The operator's details for NIP-11.
    pub identity: Identity,
    /// The secret of [`Identity::relay_key`], if this node has it.
    pub key: Option<EventKey>,
    /// Keys that may manage the relay (NIP-86). They count as listed.
    pub admins: BTreeSet<PublicKey>,
    /// Keys that every policy admits.
    pub listed_keys: BTreeSet<PublicKey>,
    pub invite_lifetime_s: u64,
    pub invite_uses_max: usize,
    pub plugin: Option<PluginSettings>,
    pub ephemeral_lifetime_s: u64,
    /// Whether permessage-deflate is accepted.
    pub compression: bool,
    /// Empty lets everyone who may write create groups.
    pub group_creators: BTreeSet<PublicKey>,
    /// Maximum age of an event sent to a group.
    pub group_late_s: u64,
    /// Whether bodies of permanently hidden events are removed from the log (`NOS-211`).
    pub drop_hidden: bool,
    /// The node's limit (`STO-230`), by which the relay tells that it is full.
    pub topic_bytes_max: Option<u64>,
    pub connections_max: usize,
    pub connections_per_ip_max: usize,
    /// Trusted proxies. They must set `X-Forwarded-For`, or clients can forge it.
    pub proxies: Proxies,
    pub handshakes_max: usize,
    pub handshakes_per_ip_max: usize,
    pub handshake_timeout: Duration,
    pub ping_after: Duration,
    pub idle_timeout: Duration,
    pub timeout_check_interval: Duration,
}

/// The settings of a running relay. A reload replaces them as a whole.
#[derive(Debug)]
pub(crate) struct Effective {
    pub(crate) server: Settings,
    pub(crate) nostr: Arc<osier_nostr::Settings>,
    /// For clients of the `/plain` URLs (`NOS-229`).
    pub(crate) plain: Arc<osier_nostr::Settings>,
}

impl Effective {
    /// `server.listen` must be the bound address.
    pub(crate) fn new(server: Settings) -> Arc<Self> {
        let nostr = server.enforced(server.listen);
        Arc::new(Self {
            server,
            plain: Arc::new(nostr.clone().plain()),
            nostr: Arc::new(nostr),
        })
    }

    pub(crate) fn protocol(&self, is_plain: bool) -> &Arc<osier_nostr::Settings> {
        if is_plain { &self.plain } else { &self.nostr }
    }

    /// Whether upgrades are accepted at a path (`NOS-219`). The local URLs supply the root, for
    /// proxies that strip a prefix.
    pub(crate) fn is_endpoint(&self, path: &str) -> bool {
        let mut urls = self.nostr.urls.iter().chain(self.plain.urls.iter());
        self.server.any_path || urls.any(|url| url.path() == path.trim_end_matches('/'))
    }
}

impl Settings {
    pub fn new(listen: SocketAddr) -> Self {
        Self {
            listen,
            urls: Vec::new(),
            any_path: false,
            origins: Vec::new(),
            topics: None,
            nostr: osier_nostr::Settings {
                quotas: Quotas {
                    events_per_address: Some(limit::EVENTS_PER_ADDRESS),
                    ..Quotas::default()
                },
                ..osier_nostr::Settings::default()
            },
            identity: Identity {
                name: "Osier".to_owned(),
                description: "A relay whose `finish` means that it knows of nothing missing. An event that another of its archives \
                              has just accepted can take up to 20 seconds to count."
                    .to_owned(),
                ..Identity::default()
            },
            key: None,
            admins: BTreeSet::new(),
            listed_keys: BTreeSet::new(),
            invite_lifetime_s: 7 * 24 * 3_600,
            invite_uses_max: 1,
            plugin: None,
            ephemeral_lifetime_s: limit::EPHEMERAL_LIFETIME_S,
            compression: true,
            group_creators: BTreeSet::new(),
            group_late_s: 3_600,
            drop_hidden: true, topic_bytes_max: None,
            connections_max: limit::CONNECTIONS_MAX,
            connections_per_ip_max: limit::CONNECTIONS_PER_IP_MAX,
            proxies: Proxies::default(),
            handshakes_max: limit::HANDSHAKES_MAX,
            handshakes_per_ip_max: limit::HANDSHAKES_PER_IP_MAX,
            handshake_timeout: limit::HANDSHAKE_TIMEOUT,
            ping_after: limit::PING_AFTER,
            idle_timeout: limit::IDLE_TIMEOUT,
            timeout_check_interval: limit::TIMEOUT_CHECK_INTERVAL,
        }
    }

    /// Sets the longest silence before a ping, and the timeouts that follow. Zero turns pings off.
    pub fn ping_every(&mut self, interval: Duration) {
        if interval.is_zero() {
            self.ping_after = Duration::MAX;
            self.idle_timeout = Duration::MAX;
            return;
        }
        self.timeout_check_interval = limit::TIMEOUT_CHECK_INTERVAL.min(interval / 4);
        self.ping_after = interval.saturating_sub(self.timeout_check_interval);
        self.idle_timeout = interval
            .saturating_add(limit::TIMEOUT_CHECK_INTERVAL)
            .saturating_mul(2);
    }

    /// The effective protocol settings, as advertised by NIP-11.
    pub(crate) fn enforced(&self, listen: SocketAddr) -> osier_nostr::Settings {
        let shown = |count: usize| u32::try_from(count).ok();
        let mut nostr = self.nostr.clone();
        nostr.urls = self.all_urls(listen);
        nostr.vanish_urls = self.index().urls;
        nostr.quotas.connections = shown(self.connections_max);
        nostr.quotas.connections_per_address = shown(self.connections_per_ip_max);
        nostr.has_plugin = self.plugin.is_some();
        nostr.has_admins = !self.admins.is_empty();
        nostr.bounded()
    }

    /// The index ignores the listening address: a new port would force a rebuild, and a request to
    /// vanish must mean the same on every node. Clients may also name the `/plain` URLs.
    pub(crate) fn index(&self) -> osier_nostr_db::Settings {
        let mut nostr = self.nostr.clone();
        let urls: RelayUrls = self.urls.iter().cloned().collect();
        let plain = urls.below(osier_nostr::Settings::PLAIN);
        nostr.urls = urls.iter().chain(plain.iter()).cloned().collect();
        osier_nostr_db::Settings {
            topics: self.topics.clone(),
            ..osier_nostr_db::Settings::from(&nostr)
        }
    }

    pub(crate) fn all_urls(&self, listen: SocketAddr) -> RelayUrls {
        self.urls
            .iter()
            .cloned()
            .chain(local_urls(listen))
            .collect()
    }
}

/// The URLs by which local programs reach this address.
fn local_urls(listen: SocketAddr) -> impl Iterator<Item = RelayUrl> {
    let port = listen.port();
    let own = SocketAddr::new(listen.ip(), port);
    ["127.0.0.1", "localhost", "[::1]"]
        .map(|host| format!("ws://{host}:{port}"))
        .into_iter()
        .chain([format!("ws://{own}")])
        .filter_map(|url| RelayUrl::parse(&url))
}

#[cfg(test)]
mod tests {
    use osier_nostr::limit as nostr_limit;

    use super::*;

    /// NOS-47: the advertised limit is the enforced one.
    #[test]
    fn the_page_size_setting_is_clamped() {
        let listen = ([127, 0, 0, 1], 7_777).into();
        for (asked, enforced) in [
            (0, 1),
            (300, 300),
            (u64::MAX, nostr_limit::PAGE_EVENTS_HARD_MAX),
        ] {
            let mut settings = Settings::new(listen);
            settings.nostr.page_events_max = asked;
            assert_eq!(settings.enforced(listen).page_events_max, enforced);
        }
    }

    /// NOS-245: the index does not depend on where the relay listens.
    #[test]
    fn the_index_knows_configured_urls_only() {
        let index = |port: u16| {
            let mut settings = Settings::new(([127, 0, 0, 1], port).into());
            settings.urls.extend(RelayUrl::parse("wss://relay.example"));
            settings.index().urls
        };
        let own = ["wss://relay.example", "wss://relay.example/plain"];
        let own = own.into_iter().filter_map(RelayUrl::parse).collect();
        assert_eq!([index(1), index(2)], [own, index(1)]);
    }
}
