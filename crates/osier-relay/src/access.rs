//! Who may connect, read and publish.
//!
//! | module | purpose |
//! | --- | --- |
//! | `origins` | which web pages may connect |
//! | `write_policy` | whether a client may publish an event |
//! | `plugin` | the operator's own write policy, run as a separate process |
//! | `quota`, `rate_limiter` | publishing rates per key and per address |
//! | `membership` | members and invites (NIP-43) |
//! | `moderator`, `management` | removals and bans, and the API for them (NIP-86) |

pub(crate) mod management;
pub(crate) mod membership;
pub(crate) mod moderator;
pub(crate) mod origins;
pub(crate) mod plugin;
pub(crate) mod quota;
pub(crate) mod rate_limiter;
pub(crate) mod write_policy;
