//! The write path: how the index follows the log.
//!
//! | module | purpose |
//! | --- | --- |
//! | `verify` | parses items and checks signatures |
//! | `apply` | inserts and removes the rows of events |
//! | `effect`, `topic_effect` | stored replacements, deletions and vanish requests, overall and per topic |
//! | `postdated` | events dated too far ahead to take effect |
//! | `deferred` | events that are durable but not in the tables yet |
//! | `moved` | live delivery when an entry gains missing text |
//! | `build` | catching up with the log, and rebuilding |
//! | `clock` | recovery from a wrong clock |
//! | `journal` | recent changes, for the full-text index |

pub(crate) mod apply;
pub(crate) mod build;
pub(crate) mod clock;
pub(crate) mod deferred;
pub(crate) mod effect;
#[cfg_attr(
    not(feature = "search"),
    expect(dead_code, reason = "only the full-text index follows the journal")
)]
pub(crate) mod journal;
pub(crate) mod moved;
pub(crate) mod postdated;
pub(crate) mod topic_effect;
pub(crate) mod verify;
