//! NIP-11, the relay's description of itself:
//! <https://github.com/nostr-protocol/nips/blob/master/11.md>.
//!
//! What is written here is taken from the settings that are enforced, so that the document cannot
//! promise anything else (`NOS-47`).

use serde_json::{Value, json};

use crate::{connection::Settings, key::PublicKey, limit};

/// The media type by which a client asks for the document.
pub const MEDIA_TYPE: &str = "application/nostr+json";

/// The headers that let a page of another origin read the document; on `GET` and on `OPTIONS`.
pub const CORS: [(&str, &str); 3] = [
    ("access-control-allow-origin", "*"),
    ("access-control-allow-headers", "*"),
    ("access-control-allow-methods", "GET, OPTIONS"),
];

/// Whether an `Accept` header asks for the document.
pub fn is_asked_for(accept: &str) -> bool {
    let types = accept.split(',').filter_map(|part| part.split(';').next());
    types
        .map(str::trim)
        .any(|media| media.eq_ignore_ascii_case(MEDIA_TYPE))
}

/// What an operator says of the relay.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Identity {
    /// A short name.
    pub name: String,
    /// A few sentences.
    pub description: String,
    /// A link to a picture.
    pub icon: Option<String>,
    /// A link to a wide picture.
    pub banner: Option<String>,
    /// Whom to write to.
    pub pubkey: Option<PublicKey>,
    /// Where else to write to.
    pub contact: Option<String>,
    /// A link to the terms.
    pub terms_of_service: Option<String>,
    /// A link to the software's page.
    pub software: Option<String>,
}

/// How long, or how many of, some kinds are kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retention {
    /// First and last kind of each range; none is all.
    pub kinds: Vec<(u16, u16)>,
    /// Seconds; 0 is not at all, none is for ever.
    pub time_s: Option<u64>,
    pub count: Option<u64>,
}

/// A topic that this relay bridges, and whether its history is complete here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicState {
    /// The topic's name.
    pub name: String,
    /// One word: `complete`, `sole`, `from`, `pending`, `failed` or `diverged`.
    pub state: String,
}

/// The NIPs that are switched on, each of which passes its own test (`NOS-47`).
pub fn supported_nips(settings: &Settings) -> Vec<u16> {
    let mut nips = vec![1, 9, 11, 40, 42, 62, 70];
    let mut add = |on: bool, more: &[u16]| nips.extend(more.iter().copied().filter(|_| on));
    add(settings.min_pow > 0, &[13]);
    add(settings.gate.kinds().next().is_some(), &[4, 17, 59]);
    add(settings.hints, &[67]);
    add(settings.counts, &[45]);
    add(settings.negentropy, &[77]);
    nips.sort_unstable();
    nips
}

/// The document, as JSON (`NOS-47`).
pub fn document(
    identity: &Identity,
    settings: &Settings,
    retention: &[Retention],
    topics: &[TopicState],
) -> String {
    let topics = topics
        .iter()
        .map(|it| json!({ "name": it.name, "state": it.state }));
    let document = json!({
        "name": identity.name,
        "description": identity.description,
        "icon": identity.icon,
        "banner": identity.banner,
        "pubkey": identity.pubkey.map(|key| key.to_string()),
        "contact": identity.contact,
        "terms_of_service": identity.terms_of_service,
        "software": identity.software,
        "version": env!("CARGO_PKG_VERSION"),
        "supported_nips": supported_nips(settings),
        "limitation": limitation(settings),
        "retention": retention.iter().map(retention_json).collect::<Value>(),
        "topics": topics.collect::<Value>(),
    });
    without_nulls(document).to_string()
}

fn limitation(settings: &Settings) -> Value {
    without_nulls(json!({
        "max_message_length": limit::MESSAGE_BYTES_MAX,
        "max_subscriptions": settings.subscriptions_max,
        "max_filters": limit::FILTERS_MAX,
        "max_open_values": limit::OPEN_VALUES_MAX,
        "max_limit": settings.page_events_max,
        "default_limit": settings.page_events_max,
        "max_page": limit::PAGE_EVENTS_HARD_MAX,
        "max_subid_length": limit::SUBSCRIPTION_ID_CHARS_MAX,
        "max_event_tags": limit::EVENT_TAGS_MAX,
        "max_content_length": settings.content_chars_max,
        "min_pow_difficulty": settings.min_pow,
        "created_at_lower_limit": settings.oldest_s,
        "created_at_upper_limit": settings.newest_s,
        "max_events_per_minute_per_key": settings.quotas.events_per_key,
        "max_events_per_minute_per_ip": settings.quotas.events_per_address,
        "max_requests_per_minute": settings.quotas.requests,
        "max_connections": settings.quotas.connections,
        "max_connections_per_ip": settings.quotas.connections_per_address,
        "auth_required": false,
        "payment_required": false,
        "restricted_writes": settings.min_pow > 0,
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
