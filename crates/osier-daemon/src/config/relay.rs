//! The `[relay]` section of the settings.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::num::NonZeroU8;
use std::num::NonZeroU64;
use std::num::NonZeroUsize;
use std::path::PathBuf;

use osier::TopicId;
use osier_relay::Audience;
use osier_relay::EventKey;
use osier_relay::Filter;
use osier_relay::HllRule;
use osier_relay::Network;
use osier_relay::Origin;
use osier_relay::Proxies;
use osier_relay::PublicKey;
use osier_relay::RelayUrl;
use serde::Deserialize;
use serde::Deserializer;
use serde::Serialize;
use serde::de::Error;

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches")]
pub(crate) struct RelayConfig {
    pub(crate) topic: String,
    pub(crate) topics: Vec<TopicId>,
    #[serde(rename = "route")]
    pub(crate) routes: Vec<Route>,
    #[serde(deserialize_with = "urls")]
    pub(crate) urls: Vec<RelayUrl>,
    pub(crate) any_path: bool,
    #[serde(deserialize_with = "origins")]
    pub(crate) origins: Vec<Origin>,
    #[serde(deserialize_with = "urls")]
    pub(crate) mirrors: Vec<RelayUrl>,
    pub(crate) name: String,
    pub(crate) description: String,
    #[serde(deserialize_with = "pubkey")]
    pub(crate) pubkey: Option<PublicKey>,
    pub(crate) contact: String,
    pub(crate) icon: String,
    pub(crate) banner: String,
    pub(crate) terms_of_service: String,
    #[serde(rename = "self", deserialize_with = "pubkey")]
    pub(crate) relay_key: Option<PublicKey>,
    pub(crate) payments_url: String,
    pub(crate) fees: Vec<Fee>,
    pub(crate) eose_hints: bool,
    pub(crate) finish_needs_sync: bool,
    pub(crate) gate_messages: bool,
    pub(crate) drop_hidden: bool,
    pub(crate) count: bool,
    #[serde(with = "HllRuleName")]
    pub(crate) hll_rule: HllRule,
    pub(crate) negentropy: bool,
    pub(crate) min_pow: u32,
    pub(crate) newest_s: u64,
    pub(crate) page_events_max: NonZeroU64,
    pub(crate) subscriptions_max: NonZeroUsize,
    pub(crate) filters_max: NonZeroUsize,
    pub(crate) connections_max: NonZeroUsize,
    pub(crate) events_per_minute_per_key: u32,
    pub(crate) events_per_minute_per_ip: u32,
    pub(crate) requests_per_minute: u32,
    pub(crate) connections_per_ip_max: NonZeroUsize,
    #[serde(deserialize_with = "proxies")]
    pub(crate) proxies: Proxies,
    #[serde(deserialize_with = "proxy_header")]
    pub(crate) proxy_header: String,
    pub(crate) ping_s: u64,
    pub(crate) message_bytes_max: NonZeroUsize,
    pub(crate) event_bytes_max: NonZeroUsize,
    pub(crate) content_chars_max: NonZeroUsize,
    pub(crate) event_tags_max: NonZeroUsize,
    pub(crate) subscription_id_chars_max: NonZeroUsize,
    pub(crate) filter_values_max: NonZeroUsize,
    pub(crate) open_values_max: NonZeroUsize,
    pub(crate) extended_page_events_max: NonZeroU64,
    pub(crate) negentropy_events_max: NonZeroU64,
    pub(crate) oldest_s: u64,
    pub(crate) ephemeral_s: u64,
    #[serde(with = "AudienceName")]
    pub(crate) read: Audience,
    #[serde(with = "AudienceName")]
    pub(crate) write: Audience,
    #[serde(deserialize_with = "pubkeys")]
    pub(crate) listed_keys: BTreeSet<PublicKey>,
    #[serde(deserialize_with = "pubkeys")]
    pub(crate) admins: BTreeSet<PublicKey>,
    #[serde(with = "AudienceName")]
    pub(crate) invite: Audience,
    pub(crate) invite_s: u64,
    pub(crate) invite_uses_max: NonZeroUsize,
    pub(crate) inbox: bool,
    pub(crate) auth_at_once: bool,
    pub(crate) auth_grace_ms: u64,
    pub(crate) key_file: PathBuf,
    pub(crate) plugin: String,
    pub(crate) plugin_timeout_s: NonZeroU64,
    pub(crate) plugin_processes_max: NonZeroU8,
    pub(crate) compression: bool,
    pub(crate) search: bool,
    pub(crate) groups: bool,
    #[serde(deserialize_with = "pubkeys")]
    pub(crate) group_creators: BTreeSet<PublicKey>,
    pub(crate) group_late_s: u64,
    pub(crate) privacy_policy: String,
    pub(crate) payment_required: bool,
    /// Read from the key file.
    #[serde(skip)]
    pub(crate) key: Option<EventKey>,
}

/// Sends matching events to another topic than the default. The first match wins.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with `filter` and `topic`")]
pub(crate) struct Route {
    #[serde(deserialize_with = "filter")]
    pub(crate) filter: Filter,
    pub(crate) topic: String,
}

/// A fee to advertise. Serializes as an element of a NIP-11 fee list.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table with `type`, `amount` and `unit`"
)]
pub(crate) struct Fee {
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
    pub(crate) fn fees_json(&self) -> Option<serde_json::Value> {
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

pub(crate) const NOT_A_KEY: &str = "expected 64 hex digits in lower case, or an npub";

fn pubkeys<'de, D: Deserializer<'de>>(input: D) -> Result<BTreeSet<PublicKey>, D::Error> {
    Vec::<String>::deserialize(input)?
        .iter()
        .map(|text| PublicKey::parse(text).ok_or_else(|| Error::custom(NOT_A_KEY)))
        .collect()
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
