//! State that is derived from the log, and changes in the same transaction.
//!
//! | module | purpose |
//! | --- | --- |
//! | `author`, `fork` | each author's tips, and the authors who have forked |
//! | `frontier_tree` | the Merkle tree over the tips, which gives the state hash |
//! | `hole` | links to entries that are not stored |
//! | `order` | the entries in range order, for reconciliation |
//! | `projection`, `range_set` | support for other crates' indexes |

pub(crate) mod author;
pub(crate) mod fork;
pub(crate) mod frontier_tree;
pub(crate) mod hole;
pub(crate) mod order;
pub(crate) mod projection;
pub(crate) mod range_set;
