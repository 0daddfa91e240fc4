//! The read path: `REQ`, `COUNT` and NIP-77 over a snapshot.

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
pub(crate) mod work_budget;
