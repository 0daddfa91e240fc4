//! NIP-11, the relay information document:
//! <https://github.com/nostr-protocol/nips/blob/master/11.md>.
//!
//! The document is generated from the enforced settings, so the two cannot differ (`NOS-224`).

use serde_json::{Value, json};

use crate::{
    audience::Audience, connection::Settings, key::PublicKey, kind::EventKind, moderation::Lists,
    nip::nip17::APP_DATA,
};

/// The media type with which a client requests the document.
pub const MEDIA_TYPE: &str = "application/nostr+json";

/// Headers that allow cross-origin requests. The wildcard does not cover `Authorization`.
pub const CORS: [(&str, &str); 3] = [
    ("access-control-allow-origin", "*"),
    ("access-control-allow-headers", "*, Authorization"),
    ("access-control-allow-methods", "GET, POST, OPTIONS"),
];

/// Whether an `Accept` header asks for the document.
pub fn is_asked_for(accept: &str) -> bool {
    let types = accept.split(',').filter_map(|part| part.split(';').next());
    types
        .map(str::trim)
        .any(|media| media.eq_ignore_ascii_case(MEDIA_TYPE))
}

/// The operator's description of the relay. Pictures, terms and software are URLs.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Identity {
    pub name: String,
    pub description: String,
    pub icon: Option<String>,
    pub banner: Option<String>,
    /// The operator's key.
    pub pubkey: Option<PublicKey>,
    /// Another way to reach the operator.
    pub contact: Option<String>,
    pub terms_of_service: Option<String>,
    pub privacy_policy: Option<String>,
    pub software: Option<String>,
    /// The relay's own key, published as `self`.
    pub relay_key: Option<PublicKey>,
    pub payment_required: bool,
    pub payments_url: Option<String>,
    /// Lists of fees by type. The relay does not collect them.
    pub fees: Option<Value>,
}

/// The retention policy for some kinds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retention {
    /// Inclusive ranges; empty for all kinds.
    pub kinds: Vec<(u16, u16)>,
    /// 0 means not stored, `None` forever.
    pub time_s: Option<u64>,
    pub count: Option<u64>,
}

/// The NIPs that these settings enable (`NOS-224`).
pub fn supported_nips(settings: &Settings) -> Vec<u16> {
    let mut nips = vec![1, 9, 11, 40, 42, 70];
    let mut add = |on: bool, more: &[u16]| {
        if on {
            nips.extend_from_slice(more);
        }
    };
    add(settings.min_pow > 0, &[13]);
    add(settings.gate.covers(EventKind::DIRECT_MESSAGE), &[4]);
    add(settings.gate.covers(EventKind::GIFT_WRAP), &[17, 59]);
    add(
        APP_DATA.iter().all(|kind| settings.gate.covers(*kind)),
        &[78],
    );
    add(settings.vanish_urls.iter().next().is_some(), &[62]);
    add(settings.has_members(), &[43]);
    add(settings.has_admins, &[86]);
    add(settings.search, &[50]);
    add(settings.groups, &[29]);
    add(settings.hints, &[67]);
    add(settings.counts, &[45]);
    add(settings.negentropy, &[77]);
    nips.sort_unstable();
    nips
}

/// The document, as JSON (`NOS-224`). `history` is the one state of all served topics.
pub fn document(
    identity: &Identity,
    settings: &Settings,
    lists: &Lists,
    retention: &[Retention],
    history: &str,
) -> String {
    let document = json!({
        "name": identity.name,
        "description": identity.description,
        "icon": identity.icon,
        "banner": identity.banner,
        "pubkey": identity.pubkey.map(|key| key.to_string()),
        "contact": identity.contact,
        "terms_of_service": identity.terms_of_service,
        "privacy_policy": identity.privacy_policy,
        "software": identity.software,
        "self": identity.relay_key.map(|key| key.to_string()),
        "payments_url": identity.payments_url,
        "fees": identity.fees,
        "version": env!("CARGO_PKG_VERSION"),
        "supported_nips": supported_nips(settings),
        "limitation": limitation(identity, settings, lists),
        "retention": retention.iter().map(retention_json).collect::<Value>(),
        // Anybody reads this, and must not learn which topics a node holds.
        "topics": [{ "name": "*", "state": history }],
    });
    without_nulls(document).to_string()
}

fn limitation(identity: &Identity, settings: &Settings, lists: &Lists) -> Value {
    let restricted_writes = settings.min_pow > 0
        || lists.restricts_kinds()
        || settings.has_plugin
        || settings.write != Audience::Everyone;
    without_nulls(json!({
        "max_message_length": settings.message_bytes_max,
        "max_subscriptions": settings.subscriptions_max,
        "max_negentropy_sessions": settings.subscriptions_max,
        "max_filters": settings.filters_max,
        "max_filter_values": settings.filter_values_max,
        "max_open_values": settings.open_values_max,
        "max_limit": settings.page_events_max,
        "default_limit": settings.page_events_max,
        "max_page": settings.extended_page_events_max,
        "max_subid_length": settings.subscription_id_chars_max,
        "max_event_length": settings.event_bytes_max,
        "max_event_tags": settings.event_tags_max,
        "max_content_length": settings.content_chars_max,
        "min_pow_difficulty": settings.min_pow,
        "created_at_lower_limit": settings.oldest_s,
        "created_at_upper_limit": settings.newest_s,
        "max_events_per_minute_per_key": settings.quotas.events_per_key,
        "max_events_per_minute_per_ip": settings.quotas.events_per_address,
        "max_requests_per_minute": settings.quotas.requests,
        "max_connections": settings.quotas.connections,
        "max_connections_per_ip": settings.quotas.connections_per_address,
        "auth_required": settings.read != Audience::Everyone,
        "payment_required": identity.payment_required,
        "restricted_writes": restricted_writes,
    }))
}

fn retention_json(retention: &Retention) -> Value {
    // A null time means forever, so it stays.
    let mut object = json!({ "time": retention.time_s });
    if !retention.kinds.is_empty() {
        let range = |&(first, last): &(u16, u16)| {
            if first == last {
                json!(first)
            } else {
                json!([first, last])
            }
        };
        object["kinds"] = retention.kinds.iter().map(range).collect();
    }
    if let Some(count) = retention.count {
        object["count"] = count.into();
    }
    object
}

fn without_nulls(mut value: Value) -> Value {
    if let Value::Object(fields) = &mut value {
        fields.retain(|_, field| !field.is_null());
    }
    value
}
