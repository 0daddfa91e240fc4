//! The `[relay]` section of the settings.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::{NonZeroU8, NonZeroU64, NonZeroUsize},
    path::PathBuf,
};

use osier::TopicId;
use osier_relay::{
    Audience, EventKey, EventKind, Filter, Gate, HllRule, Network, Origin, Proxies, PublicKey,
    RelayUrl,
};
use serde::{Deserialize, Deserializer, Serialize, de::Error};

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches")]
pub struct RelayConfig {
    pub topic: String,
    pub topics: Vec<TopicId>,
    #[serde(rename = "route")]
    pub routes: Vec<Route>,
    #[serde(deserialize_with = "urls")]
    pub urls: Vec<RelayUrl>,
    pub any_path: bool,
    #[serde(deserialize_with = "origins")]
    pub origins: Vec<Origin>,
    #[serde(deserialize_with = "urls")]
    pub mirrors: Vec<RelayUrl>,
    pub name: String,
    pub description: String,
    #[serde(deserialize_with = "pubkey")]
    pub pubkey: Option<PublicKey>,
    pub contact: String,
    pub icon: String,
    pub banner: String,
    pub terms_of_service: String,
    #[serde(rename = "self", deserialize_with = "pubkey")]
    pub relay_key: Option<PublicKey>,
    pub payments_url: String,
    pub fees: Vec<Fee>,
    pub eose_hints: bool,
    pub finish_needs_sync: bool,
    pub gate_messages: bool,
    #[serde(deserialize_with = "gated_kinds")]
    pub gated_kinds: BTreeSet<EventKind>,
    pub drop_hidden: bool,
    pub count: bool,
    #[serde(with = "HllRuleName")]
    pub hll_rule: HllRule,
    pub negentropy: bool,
    pub min_pow: u32,
    pub newest_s: u64,
    pub page_events_max: NonZeroU64,
    pub subscriptions_max: NonZeroUsize,
    pub filters_max: NonZeroUsize,
    pub connections_max: NonZeroUsize,
    pub events_per_minute_per_key: u32,
    pub events_per_minute_per_ip: u32,
    pub requests_per_minute: u32,
    pub connections_per_ip_max: NonZeroUsize,
    #[serde(deserialize_with = "proxies")]
    pub proxies: Proxies,
    #[serde(deserialize_with = "proxy_header")]
    pub proxy_header: String,
    pub ping_s: u64,
    pub message_bytes_max: NonZeroUsize,
    pub event_bytes_max: NonZeroUsize,
    pub content_chars_max: NonZeroUsize,
    pub event_tags_max: NonZeroUsize,
    pub subscription_id_chars_max: NonZeroUsize,
    pub filter_values_max: NonZeroUsize,
    pub open_values_max: NonZeroUsize,
    pub extended_page_events_max: NonZeroU64,
    pub negentropy_events_max: NonZeroU64,
    pub oldest_s: u64,
    pub ephemeral_s: u64,
    #[serde(with = "AudienceName")]
    pub read: Audience,
    #[serde(with = "AudienceName")]
    pub write: Audience,
    #[serde(deserialize_with = "pubkeys")]
    pub listed_keys: BTreeSet<PublicKey>,
    #[serde(deserialize_with = "pubkeys")]
    pub admins: BTreeSet<PublicKey>,
    #[serde(with = "AudienceName")]
    pub invite: Audience,
    pub invite_s: u64,
    pub invite_uses_max: NonZeroUsize,
    pub inbox: bool,
    pub auth_at_once: bool,
    pub auth_delay_ms: u64,
    pub auth_grace_ms: u64,
    pub key_file: PathBuf,
    pub plugin: String,
    pub plugin_timeout_s: NonZeroU64,
    pub plugin_processes_max: NonZeroU8,
    pub compression: bool,
    pub search: bool,
    pub groups: bool,
    #[serde(deserialize_with = "pubkeys")]
    pub group_creators: BTreeSet<PublicKey>,
    pub group_late_s: u64,
    pub privacy_policy: String,
    pub payment_required: bool,
    /// Read from the key file.
    #[serde(skip)]
    pub key: Option<EventKey>,
}

/// Sends matching events to another topic than the default. The first match wins.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with `filter` and `topic`")]
pub struct Route {
    #[serde(deserialize_with = "filter")]
    pub filter: Filter,
    pub topic: String,
}

/// A fee to advertise. Serializes as an element of a NIP-11 fee list.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table with `type`, `amount` and `unit`"
)]
pub struct Fee {
    #[serde(rename = "type", skip_serializing)]
    category: FeeCategory,
    amount: u64,
    unit: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    period: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kinds: Option<Vec<u16>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum FeeCategory {
    Admission,
    Subscription,
    Publication,
}

impl RelayConfig {
    /// The `fees` object of NIP-11, if there are any.
    pub fn fees_json(&self) -> Option<serde_json::Value> {
        let mut lists: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for fee in &self.fees {
            lists.entry(fee.category).or_default().push(fee);
        }
        (!lists.is_empty()).then(|| serde_json::json!(lists))
    }
}

#[derive(Deserialize)]
#[serde(remote = "HllRule", rename_all = "lowercase")]
enum HllRuleName {
    Merged,
    Draft,
}

#[derive(Deserialize)]
#[serde(remote = "Audience", rename_all = "lowercase")]
enum AudienceName {
    Everyone,
    Authenticated,
    Members,
    Listed,
}

pub const NOT_A_KEY: &str = "expected 64 hex digits in lower case, or an npub";

fn pubkeys<'de, D: Deserializer<'de>>(input: D) -> Result<BTreeSet<PublicKey>, D::Error> {
    Vec::<String>::deserialize(input)?
        .iter()
        .map(|text| PublicKey::parse(text).ok_or_else(|| Error::custom(NOT_A_KEY)))
        .collect()
}

/// A comma-separated list in the environment has texts.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected kinds from 0 to 65535")]
enum KindText {
    Number(u16),
    Text(String),
}

fn gated_kinds<'de, D: Deserializer<'de>>(input: D) -> Result<BTreeSet<EventKind>, D::Error> {
    let mut kinds = BTreeSet::new();
    for listed in Vec::<KindText>::deserialize(input)? {
        let number = match listed {
            KindText::Number(number) => number,
            KindText::Text(text) => text.parse().map_err(Error::custom)?,
        };
        if !Gate::may_cover(EventKind::new(number)) {
            return Err(Error::custom(format!(
                "kind {number} cannot be gated, because deletion, moderation, members or groups depend on it"
            )));
        }
        kinds.insert(EventKind::new(number));
    }
    Ok(kinds)
}

fn filter<'de, D: Deserializer<'de>>(input: D) -> Result<Filter, D::Error> {
    Filter::parse(&String::deserialize(input)?).map_err(Error::custom)
}

fn pubkey<'de, D: Deserializer<'de>>(input: D) -> Result<Option<PublicKey>, D::Error> {
    let invalid = || Error::custom(NOT_A_KEY);
    match String::deserialize(input)?.as_str() {
        "" => Ok(None),
        text => PublicKey::parse(text).map(Some).ok_or_else(invalid),
    }
}

fn proxies<'de, D: Deserializer<'de>>(input: D) -> Result<Proxies, D::Error> {
    Vec::<String>::deserialize(input)?
        .iter()
        .map(|text| text.parse::<Network>().map_err(Error::custom))
        .collect()
}

/// Empty is the default, as it is for strfry's `realIpHeader`.
fn proxy_header<'de, D: Deserializer<'de>>(input: D) -> Result<String, D::Error> {
    let name = String::deserialize(input)?;
    Ok(if name.is_empty() {
        "x-forwarded-for".to_owned()
    } else {
        name
    })
}

fn origins<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Origin>, D::Error> {
    Vec::<String>::deserialize(input)?
        .iter()
        .map(|text| text.parse().map_err(Error::custom))
        .collect()
}

fn urls<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<RelayUrl>, D::Error> {
    let invalid = || Error::custom("expected URLs such as wss://relay.example");
    Vec::<String>::deserialize(input)?
        .iter()
        .map(|url| RelayUrl::parse(url).ok_or_else(invalid))
        .collect()
}
