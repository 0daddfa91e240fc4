//! Query parameters.

use serde::{Deserialize, Serialize};
use utoipa::IntoParams;

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct PageQuery {
    /// The previous page's `cursor` or `next`. Default: the beginning.
    pub after: Option<String>,
    /// 1 to 1000. Default: 100.
    pub limit: Option<usize>,
    /// `arrival` (default), `time` (by the authors' clocks) or `causal`.
    pub order: Option<String>,
    /// Present the Nostr events that the relay hides as dropped, even if the log still has them.
    pub visible: Option<bool>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct PublishQuery {
    /// Write only if this node has written exactly this many entries to the topic.
    pub own_seq: Option<u64>,
    /// Write even if this node is recovering lost entries, which may fork its chain for good. It
    /// allows all further writes of that recovery.
    pub force: Option<bool>,
    /// Write them as replies to this message, given by its hash or its mark. Not for a body of lines.
    pub reply_to: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct StreamQuery {
    /// `start` (default), `now`, or a message's `cursor` or `position`. `Last-Event-ID` overrides
    /// it.
    pub from: Option<String>,
    /// Instead of `from`: start with at most this many of the newest entries.
    pub tail: Option<u64>,
    /// First make a light or replay node keep all of this topic from now on, in the role `peer`.
    pub whole: Option<bool>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct RemoveTopicQuery {
    /// In a closed space, for its owner: every node deletes what it has of the topic, which may be removed already.
    #[serde(default)]
    #[param(required = false)]
    pub delete_history: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct LeaveQuery {
    /// Required if this node archives the topic. It also deletes the pending and undelivered entries, which are
    /// otherwise kept.
    #[serde(default)]
    #[param(required = false)]
    pub delete_history: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct RevokeQuery {
    /// The hash of the node's last entry to keep, or `none`. Default: the last one that an archive has.
    #[param(required = false)]
    pub after: Option<String>,
}
