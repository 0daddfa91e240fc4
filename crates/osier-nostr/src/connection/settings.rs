//! Operator settings, shared by all connections and advertised in NIP-11.

use osier_core::{Duration, Rate};

use crate::{
    audience::Audience,
    limit,
    nip::{nip17::Gate, nip42::RelayUrls, nip45::HllRule},
};

/// Settings of a relay. Limits can be lowered here, never raised above those of
/// [`crate::limit`] that bound memory.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "switches that do not depend on each other"
)]
pub struct Settings {
    /// The URLs that `AUTH` may name.
    pub urls: RelayUrls,
    /// The URLs that vanish requests may name.
    pub vanish_urls: RelayUrls,
    pub gate: Gate,
    pub read: Audience,
    /// Enforced by the driver, which knows the lists of keys.
    pub write: Audience,
    /// Who may ask for invites (NIP-43).
    pub invite: Audience,
    /// Whether anybody may publish what is addressed to a key that may write (`ACC-6`).
    pub inbox: bool,
    /// Whether the `AUTH` challenge is sent as a connection opens, or when a request needs it.
    pub challenges_at_once: bool,
    /// See [`Settings::challenge_delay`].
    pub challenge_delay_ms: u64,
    /// See [`limit::AUTH_GRACE_MS`].
    pub auth_grace_ms: u64,
    /// Whether a plugin decides on events.
    pub has_plugin: bool,
    /// Whether anybody may manage the relay (NIP-86).
    pub has_admins: bool,
    /// Whether `search` filters are answered (NIP-50).
    pub search: bool,
    /// Whether groups are hosted (NIP-29).
    pub groups: bool,
    /// Whether `COUNT` is answered.
    pub counts: bool,
    pub hll_rule: HllRule,
    /// Whether `NEG-OPEN` is answered.
    pub negentropy: bool,
    /// Whether `EOSE` has a third element (NIP-67). Some clients cannot read one.
    pub hints: bool,
    /// Whether `finish` waits until every topic is complete (NIP-67).
    pub finish_needs_sync: bool,
    /// Required leading zero bits of an event id.
    pub min_pow: u32,
    /// Enforced by the driver's socket.
    pub message_bytes_max: usize,
    pub event_bytes_max: usize,
    pub event_tags_max: usize,
    pub subscription_id_chars_max: usize,
    pub filter_values_max: usize,
    /// See [`limit::OPEN_VALUES_MAX`].
    pub open_values_max: usize,
    /// Stored events per filter when a page is extended to the end of its last second.
    pub extended_page_events_max: u64,
    /// Maximum length of an event's content.
    pub content_chars_max: usize,
    /// Maximum age of a published event, in seconds.
    pub oldest_s: Option<u64>,
    /// How many seconds ahead of our clock a published event may be.
    pub newest_s: u64,
    /// Open subscriptions of one connection.
    pub subscriptions_max: usize,
    /// Filters of one `REQ` or `COUNT`.
    pub filters_max: usize,
    /// Stored events returned per filter.
    pub page_events_max: u64,
    /// Records collected in memory for one negentropy session.
    pub neg_items_max: u64,
    /// Idle timeout of a negentropy session.
    pub neg_idle: Duration,
    pub quotas: Quotas,
}

/// Per-minute token buckets and connection limits; `None` is unlimited (`NOS-225`). The driver
/// enforces all but `requests`. They are here to be advertised in NIP-11.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Quotas {
    /// Events per signer, across connections.
    pub events_per_key: Option<u32>,
    /// Events per IP address, across signers.
    pub events_per_address: Option<u32>,
    /// `REQ`, `COUNT` and `NEG-OPEN` of one connection.
    pub requests: Option<u32>,
    /// Connections open at once.
    pub connections: Option<u32>,
    /// Connections open at once from one IP address.
    pub connections_per_address: Option<u32>,
}

impl Settings {
    /// Clamps the settings to the hard limits (`NOS-47`).
    #[must_use]
    pub fn bounded(mut self) -> Self {
        self.page_events_max = self.page_events_max.clamp(1, limit::PAGE_EVENTS_HARD_MAX);
        self.filters_max = self.filters_max.min(limit::FILTERS_HARD_MAX);
        // Each subscription weighs at least one value.
        self.subscriptions_max = self.subscriptions_max.min(self.open_values_max);
        self.extended_page_events_max = self
            .extended_page_events_max
            .clamp(self.page_events_max, limit::PAGE_EVENTS_HARD_MAX);
        // Advertise only sizes that fit into the enclosing limit.
        let event = self.message_bytes_max.saturating_sub(r#"["EVENT",]"#.len());
        self.event_bytes_max = self.event_bytes_max.min(event);
        let other_fields = limit::EVENT_JSON_BYTES_MAX - limit::CONTENT_CHARS_MAX;
        let content = self.event_bytes_max.saturating_sub(other_fields);
        self.content_chars_max = self.content_chars_max.min(content);
        let values = self.open_values_max.saturating_sub(1);
        self.filter_values_max = self.filter_values_max.min(values);
        self
    }

    /// For how many milliseconds a new client must be silent to get the challenge unasked, if ever (`NOS-220`). Some clients wait
    /// for one, and others stop working once they have one that they cannot answer.
    pub fn challenge_delay(&self) -> Option<u64> {
        let serves_anonymous = self.is_open() && !self.groups && !self.has_plugin;
        self.challenges_at_once.then_some(if serves_anonymous {
            self.challenge_delay_ms
        } else {
            0
        })
    }

    /// Whether NIP-43 is on.
    pub fn has_members(&self) -> bool {
        self.read == Audience::Members || self.write == Audience::Members
    }

    /// Whether everyone may read and write.
    pub fn is_open(&self) -> bool {
        self.read.max(self.write) == Audience::Everyone
    }

    /// The settings for the `/plain` URLs, whose clients cannot parse `EOSE` hints (`NOS-229`).
    #[must_use]
    pub fn plain(mut self) -> Self {
        self.urls = self.urls.below(Self::PLAIN);
        self.hints = false;
        self
    }

    /// The last segment of those URLs.
    pub const PLAIN: &str = "plain";
}

impl Quotas {
    /// A per-minute rate that allows the whole quota as a burst.
    pub fn rate(minute: u32) -> Rate {
        Rate::per_minute(minute, minute)
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            urls: RelayUrls::default(),
            vanish_urls: RelayUrls::default(),
            gate: Gate::default(),
            read: Audience::Everyone,
            write: Audience::Everyone,
            invite: Audience::Listed,
            inbox: false,
            challenges_at_once: true,
            challenge_delay_ms: 0,
            auth_grace_ms: limit::AUTH_GRACE_MS,
            has_plugin: false,
            has_admins: false,
            search: false,
            groups: false,
            counts: true,
            hll_rule: HllRule::default(),
            negentropy: true,
            hints: true,
            finish_needs_sync: true,
            min_pow: 0,
            message_bytes_max: limit::MESSAGE_BYTES_MAX,
            event_bytes_max: limit::EVENT_JSON_BYTES_MAX,
            event_tags_max: limit::EVENT_TAGS_MAX,
            subscription_id_chars_max: limit::SUBSCRIPTION_ID_CHARS_MAX,
            filter_values_max: limit::FILTER_VALUES_MAX,
            open_values_max: limit::OPEN_VALUES_MAX,
            extended_page_events_max: limit::PAGE_EVENTS_HARD_MAX,
            content_chars_max: limit::CONTENT_CHARS_MAX,
            oldest_s: None,
            // Phone clocks are minutes off. An event dated later would top every result until then.
            newest_s: 900,
            subscriptions_max: limit::SUBSCRIPTIONS_MAX,
            filters_max: limit::FILTERS_MAX,
            page_events_max: limit::PAGE_EVENTS_MAX,
            neg_items_max: limit::NEG_ITEMS_MAX,
            neg_idle: Duration::from_millis(limit::NEG_IDLE_MS),
            quotas: Quotas::default(),
        }
    }
}
