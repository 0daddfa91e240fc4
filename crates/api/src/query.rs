//! Query parameters.

use serde::{Deserialize, Serialize};
use utoipa::IntoParams;

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct PageQuery {
    /// The `next` of the page before; the first entry when left out.
    pub after: Option<String>,
    /// At most so many entries: 1 to 1000, 100 when left out.
    pub limit: Option<usize>,
    /// `arrival` as they came (when left out), `time` by the authors' clocks, or `causal`: each
    /// after all that it names.
    pub order: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct PublishQuery {
    /// Write only if this node has written so many entries to the topic so far.
    pub own_seq: Option<u64>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct StreamQuery {
    /// `start`, `now`, or the `position` of a message: what follows it is told. `start` when left
    /// out. `Last-Event-ID` goes before it.
    pub from: Option<String>,
    /// Instead of `from`: begin with the newest entries, at most so many.
    pub tail: Option<u64>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct LeaveQuery {
    /// Said where this node archives the topic: its history here is removed.
    #[serde(default)]
    #[param(required = false)]
    pub delete_history: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct RevokeQuery {
    /// In a granted topic: the hash of the last entry of the node that counts, or `none`. Left out:
    /// the last that this node holds.
    #[param(required = false)]
    pub after: Option<String>,
}
