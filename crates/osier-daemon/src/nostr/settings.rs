//! Translates the `[relay]` section into the relay's settings.

use std::time::Duration;

use osier_relay::{Gate, Identity, NostrSettings, PluginSettings, Quotas, Settings};

use crate::config::{Config, RelayConfig};

pub(crate) fn settings(config: &Config) -> Settings {
    let relay = &config.relay;
    // The index is maintained even without a relay, for imports and for later use.
    let nowhere = ([127, 0, 0, 1], 0).into();
    let mut defaults = Settings::new(config.listen_relay.unwrap_or(nowhere));
    defaults.ping_every(Duration::from_secs(relay.ping_s));
    Settings {
        urls: relay.urls.clone(),
        any_path: relay.any_path,
        topic_bytes_max: Some(config.limits.topic_bytes_max).filter(|bytes| *bytes > 0),
        origins: relay.origins.clone(),
        topics: (!relay.topics.is_empty()).then(|| relay.topics.iter().copied().collect()),
        nostr: protocol(relay),
        identity: identity(relay, defaults.identity),
        key: relay.key.clone(),
        admins: relay.admins.clone(),
        listed_keys: relay.listed_keys.clone(),
        invite_lifetime_s: relay.invite_s,
        invite_uses_max: relay.invite_uses_max.get(),
        plugin: non_empty(&relay.plugin).map(|command| PluginSettings {
            command,
            timeout: Duration::from_secs(relay.plugin_timeout_s.get()),
            processes_max: relay.plugin_processes_max.get().into(),
        }),
        ephemeral_lifetime_s: relay.ephemeral_s,
        compression: relay.compression,
        group_creators: relay.group_creators.clone(),
        group_late_s: relay.group_late_s,
        drop_hidden: relay.drop_hidden,
        connections_max: relay.connections_max.get(),
        connections_per_ip_max: relay.connections_per_ip_max.get(),
        proxies: relay.proxies.clone().with_header(&relay.proxy_header),
        ..defaults
    }
}

fn identity(relay: &RelayConfig, defaults: Identity) -> Identity {
    Identity {
        name: relay.name.clone(),
        description: non_empty(&relay.description).unwrap_or(defaults.description),
        // nostr-tools expects group metadata to be signed by `pubkey`.
        pubkey: match relay.pubkey {
            None if relay.groups => relay.relay_key,
            configured => configured,
        },
        contact: non_empty(&relay.contact),
        icon: non_empty(&relay.icon),
        banner: non_empty(&relay.banner),
        terms_of_service: non_empty(&relay.terms_of_service),
        privacy_policy: non_empty(&relay.privacy_policy),
        payments_url: non_empty(&relay.payments_url),
        relay_key: relay.relay_key,
        payment_required: relay.payment_required,
        fees: relay.fees_json(),
        ..defaults
    }
}

fn gate(relay: &RelayConfig) -> Gate {
    let mut kinds = relay.gated_kinds.clone();
    if relay.gate_messages {
        kinds.extend(Gate::default().kinds());
    }
    Gate::of(kinds)
}

fn protocol(relay: &RelayConfig) -> NostrSettings {
    let quota = |per_minute| (per_minute > 0).then_some(per_minute);
    NostrSettings {
        gate: gate(relay),
        hints: relay.eose_hints,
        counts: relay.count,
        read: relay.read,
        write: relay.write,
        invite: relay.invite,
        inbox: relay.inbox,
        challenges_at_once: relay.auth_at_once,
        challenge_delay_ms: relay.auth_delay_ms,
        auth_grace_ms: relay.auth_grace_ms,
        finish_needs_sync: relay.finish_needs_sync,
        hll_rule: relay.hll_rule,
        negentropy: relay.negentropy,
        search: relay.search,
        groups: relay.groups,
        min_pow: relay.min_pow,
        newest_s: relay.newest_s,
        oldest_s: (relay.oldest_s > 0).then_some(relay.oldest_s),
        message_bytes_max: relay.message_bytes_max.get(),
        event_bytes_max: relay.event_bytes_max.get(),
        content_chars_max: relay.content_chars_max.get(),
        event_tags_max: relay.event_tags_max.get(),
        subscription_id_chars_max: relay.subscription_id_chars_max.get(),
        subscriptions_max: relay.subscriptions_max.get(),
        filters_max: relay.filters_max.get(),
        filter_values_max: relay.filter_values_max.get(),
        open_values_max: relay.open_values_max.get(),
        page_events_max: relay.page_events_max.get(),
        extended_page_events_max: relay.extended_page_events_max.get(),
        neg_items_max: relay.negentropy_events_max.get(),
        quotas: Quotas {
            events_per_key: quota(relay.events_per_minute_per_key),
            events_per_address: quota(relay.events_per_minute_per_ip),
            requests: quota(relay.requests_per_minute),
            ..Quotas::default()
        },
        ..NostrSettings::default()
    }
}

fn non_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}
