//! Unread counts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{Hex, hex, wording::timeline as wording};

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
    /// Whether a complete archive has counted them, or this node has the whole topic.
    pub proven: bool,
    /// Why the count is not proven.
    #[schema(required = true)]
    pub reason: Option<String>,
    /// `no_access` if the reason is that a closed space keeps the topic from this node. Its roster says why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reason_code: Option<String>,
}

impl Unread {
    pub fn new(topic: &osier::Topic, unread: &osier::Unread) -> Self {
        let reason = |unproven| wording::reason(unproven, wording::MESSAGES);
        Self {
            topic: hex(topic.id()),
            name: topic.name().to_owned(),
            count: unread.count,
            has_more: unread.has_more,
            by_date: unread.is_by_date,
            proven: unread.unproven.is_none(),
            reason: unread.unproven.as_ref().map(reason),
            reason_code: wording::reason_code(unread.unproven.as_ref()),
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
