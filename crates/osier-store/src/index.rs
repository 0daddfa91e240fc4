//! State that is derived from the log, and changes in the same transaction.

pub(crate) mod author;
pub(crate) mod fork;
pub(crate) mod frontier_tree;
pub(crate) mod hole;
pub(crate) mod order;
pub(crate) mod projection;
pub(crate) mod range_set;
