//! The read path: `REQ`, `COUNT` and NIP-77 over a snapshot.
//!
//! | module | purpose |
//! | --- | --- |
//! | `view`, `topic_view` | snapshots, of all served topics and of one |
//! | `plan` | chooses the access paths for a filter |
//! | `cursor`, `merge`, `candidates` | read those paths in result order |
//! | `walk` | reads them faster when order does not matter |
//! | `context` | checks a candidate against the filter and the viewer |
//! | `withheld` | leaves out what a record might hide that this node lacks |
//! | `work_budget` | yields to other queries |
//! | `scan`, `count` | `REQ` and `COUNT` |
//! | `collect`, `records`, `overlay` | the sets that NIP-77 reconciles |
//! | `expired` | expired events that are still in counts and sets |

pub(crate) mod candidates;
pub(crate) mod collect;
pub(crate) mod context;
pub(crate) mod count;
pub(crate) mod cursor;
pub(crate) mod expired;
pub(crate) mod merge;
pub(crate) mod overlay;
pub(crate) mod plan;
pub(crate) mod records;
pub(crate) mod scan;
pub(crate) mod topic_view;
pub(crate) mod view;
pub(crate) mod walk;
pub(crate) mod withheld;
pub(crate) mod work_budget;
