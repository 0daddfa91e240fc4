//! Values: what each member has set for a subject and a key.

use osier::internal::RelayUse;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{
    Away, Draft, Hex, Item, hex,
    state_code::StateCode,
    wording::{end_user, timeline as wording},
};

/// What one node has set for a subject and a key.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Value {
    pub author: Hex,
    /// In a closed space: the member whose device `author` is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub member: Option<Hex>,
    pub key: String,
    /// Its bytes, as `text` or `base64`.
    pub item: Item,
    /// The hash of the entry that has set it.
    pub hash: Hex,
    /// The author's clock, in milliseconds since 1970.
    pub time_ms: u64,
    /// Its place, which is the same on every node. Marks sort as plain strings.
    pub mark: String,
    /// Whether this node wrote it, and no trusted archive is known to have stored it.
    pub pending: bool,
    /// Present if it stays pending, because this node lost write access before an archive had it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub undelivered: Option<bool>,
}

impl Value {
    pub fn new(value: &osier::Value) -> Self {
        Self {
            author: hex(value.author),
            member: value.member.map(hex),
            key: value.key.clone(),
            item: Item::of_bytes(&value.bytes),
            hash: hex(value.mark.hash()),
            time_ms: value.mark.time().as_millis(),
            mark: value.mark.to_string(),
            pending: value.is_pending,
            undelivered: value.is_undelivered.then_some(true),
        }
    }
}

/// How many values a subject has.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ValueTotals {
    /// Including those that are not listed.
    pub count: u64,
    /// Whether some are left out for lack of room, or are on another page.
    pub has_more: bool,
    /// How many have come without their content, and so are not listed.
    pub withheld: u64,
    /// Pass this as `upto` for the next older page.
    #[schema(required = true)]
    pub older: Option<String>,
}

impl ValueTotals {
    pub fn new(values: &osier::Values) -> Self {
        Self {
            count: values.count,
            has_more: values.has_more(),
            withheld: values.withheld,
            older: values.older.map(|mark| mark.to_string()),
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ValueStatus {
    /// The state, for programs, such as `proven`, `loading` or `unreachable`. Treat an unknown one like `unconfirmed`.
    #[serde(default)]
    pub code: String,
    /// Whether the values reflect every write that a trusted archive has. That holds for an empty list too.
    pub proven: bool,
    /// Whether the node is still asking. If neither is true it has failed, and keeps trying.
    pub loading: bool,
    /// Why they are not proven.
    #[schema(required = true)]
    pub reason: Option<String>,
    /// `no_access` if the reason is that a closed space keeps the topic from this node. Its roster says why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reason_code: Option<String>,
    /// The archives that are out of reach. A proof leaves out what they took after their `since`.
    pub away: Vec<Away>,
    /// The topic's values that have come without their label, and so may be about any subject.
    pub withheld_labels: u64,
    /// One line for an app's users. Its wording may change.
    pub text: String,
    /// The same for an operator, with node ids and causes.
    #[serde(default)]
    pub details: String,
}

impl ValueStatus {
    pub fn new(update: &osier::ValueUpdate, relays: &RelayUse) -> Self {
        let reason = |unproven| wording::reason(unproven, wording::VALUES);
        let code = StateCode::of(update.unproven.as_ref());
        Self {
            code: code.as_str().to_owned(),
            proven: update.is_proven(),
            loading: update.is_loading(),
            reason: update.unproven.as_ref().map(reason),
            reason_code: code.as_reason_code(),
            away: update.away.iter().map(Away::new).collect(),
            withheld_labels: update.withheld_labels,
            text: end_user::values_text(update),
            details: wording::values_details(update, relays),
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ValuePage {
    /// Oldest first.
    pub values: Vec<Value>,
    pub totals: ValueTotals,
    pub status: ValueStatus,
}

/// A message of a stream of values.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
#[cfg_attr(
    target_pointer_width = "64",
    expect(
        clippy::large_enum_variant,
        reason = "it is serialized at once, never stored"
    )
)]
pub enum ValueEvent {
    /// The changes since the last one. The first has all values.
    Values {
        /// Insert these, or replace the value with the same hash.
        put: Vec<Value>,
        /// These were overwritten, cleared or retracted, or have left the page.
        drop: Vec<Hex>,
        totals: ValueTotals,
        status: ValueStatus,
    },
    /// The stream cannot go on. Always last.
    Broken { error: String },
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct ValuesQuery {
    /// A message's hash or mark, or a name such as `profile`.
    pub subject: String,
    /// Only the values of these members: up to 256 ids of members or their devices, separated by commas.
    pub members: Option<String>,
    /// Only the newest so many, 0 to 9,999. With 10,000, the default, the members share the places.
    pub limit: Option<u32>,
    /// The page that begins at the `older` of the page before.
    pub upto: Option<String>,
}

/// Sets or clears this node's own value.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetValue {
    /// A message's hash or mark, or a name of 1 to 128 bytes. Offline, only a mark works for a message that the
    /// node does not store.
    pub subject: String,
    /// 1 to 256 bytes.
    pub key: String,
    /// At most 64 KiB. Null clears the value.
    // With this attribute the field must be there, so that a forgotten one clears nothing.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required = true)]
    pub value: Option<Draft>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct SetValueQuery {
    /// Write even if the node is recovering lost entries, which may fork its chain.
    pub force: Option<bool>,
}
