//! Unread counts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{
    Away, Hex, hex,
    state_code::StateCode,
    wording::{end_user, timeline as wording},
};

/// The messages of others that have arrived in a topic since a read mark, without the retracted ones.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Unread {
    pub topic: Hex,
    pub name: String,
    /// How many, whatever their dates.
    pub count: u32,
    /// Whether there may be more, because the count has stopped at its limit or after 50,000 entries.
    pub has_more: bool,
    /// Whether it has only the messages that are dated after the mark, and so lacks back-dated ones.
    pub by_date: bool,
    /// The state, for programs, such as `proven`, `loading` or `unreachable`. Treat an unknown one like `unconfirmed`.
    #[serde(default)]
    pub code: String,
    /// Whether the count is exact, or has reached its limit.
    pub proven: bool,
    /// Why the count is not proven.
    #[schema(required = true)]
    pub reason: Option<String>,
    /// `no_access` if the reason is that a closed space keeps the topic from this node. Its roster says why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reason_code: Option<String>,
    /// The archives that are out of reach. A proof leaves out what they took after their `since`.
    #[serde(default)]
    pub away: Vec<Away>,
}

impl Unread {
    pub fn new(topic: osier::TopicId, name: &str, unread: &osier::Unread) -> Self {
        let reason = |unproven| wording::reason(unproven, wording::MESSAGES);
        let code = StateCode::of(unread.unproven.as_ref());
        Self {
            code: code.as_str().to_owned(),
            topic: hex(topic),
            name: name.to_owned(),
            count: unread.count,
            has_more: unread.has_more,
            by_date: unread.is_by_date,
            proven: unread.unproven.is_none(),
            reason: unread.unproven.as_ref().map(reason),
            reason_code: code.as_reason_code(),
            away: unread.away.iter().map(Away::new).collect(),
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct UnreadTopics {
    pub topics: Vec<Unread>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct UnreadStatus {
    /// The state, for programs, such as `proven`, `loading` or `unreachable`. Treat an unknown one like `unconfirmed`.
    pub code: String,
    /// Whether every topic's count is.
    pub proven: bool,
    /// Whether the node is still asking.
    pub loading: bool,
    /// Why a count is not proven.
    #[schema(required = true)]
    pub reason: Option<String>,
    /// One line for an app's users. Its wording may change.
    pub text: String,
    /// The same for an operator, with node ids and causes.
    pub details: String,
}

impl UnreadStatus {
    pub fn new(unproven: Option<&osier::Unproven>) -> Self {
        let code = StateCode::of(unproven);
        let reason = unproven.map(|unproven| wording::reason(unproven, wording::MESSAGES));
        let text = end_user::unread_text(code);
        Self {
            code: code.as_str().to_owned(),
            proven: code == StateCode::Proven,
            loading: code == StateCode::Loading,
            details: reason.clone().unwrap_or_else(|| text.clone()),
            reason,
            text,
        }
    }
}

/// A message of the stream of a space's unread counts.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum UnreadEvent {
    /// The changes since the last one.
    Unread {
        /// Insert these, or replace the count of the same topic.
        put: Vec<Unread>,
        /// These topics have left the space.
        drop: Vec<Hex>,
        status: UnreadStatus,
    },
    /// The stream cannot go on. Always last.
    Broken { error: String },
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct LiveUnreadQuery {
    /// Where to stop counting in each topic, up to 10,000. Default: 1,000.
    pub limit: Option<u32>,
}

/// How far a person has read a topic.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MarkRead {
    /// That of a timeline or a page of this topic.
    pub read_mark: String,
}

/// How far a topic has been read in all.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct MarkedRead {
    pub read_mark: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct UnreadQuery {
    /// The `read_mark` of a timeline or a page. Default: the saved one, or else the start.
    pub since: Option<String>,
    /// Where to stop counting, up to 10,000. Default: 1,000.
    pub limit: Option<u32>,
}

/// How far each topic of a space has been read.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReadMarks {
    /// A `read_mark` for each topic id. A topic without one is counted from its saved one, or else from its start.
    #[serde(default)]
    pub marks: BTreeMap<String, String>,
    /// Where to stop counting in each topic, up to 10,000. Default: 1,000.
    pub limit: Option<u32>,
}
