//! Unread counts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{Away, Hex, hex, view_code::ViewCode, wording::timeline as wording};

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
    pub fn new(topic: &osier::Topic, unread: &osier::Unread) -> Self {
        let reason = |unproven| wording::reason(unproven, wording::MESSAGES);
        let code = ViewCode::of(unread.unproven.as_ref());
        Self {
            code: code.as_str().to_owned(),
            topic: hex(topic.id()),
            name: topic.name().to_owned(),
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

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct UnreadQuery {
    /// The `read_mark` of a timeline or a page. Default: the start.
    pub since: Option<String>,
    /// Where to stop counting, up to 10,000. Default: 1,000.
    pub limit: Option<u32>,
}

/// How far each topic of a space has been read.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReadMarks {
    /// A `read_mark` for each topic id. A topic without one is counted from its start.
    #[serde(default)]
    pub marks: BTreeMap<String, String>,
    /// Where to stop counting in each topic, up to 10,000. Default: 1,000.
    pub limit: Option<u32>,
}
