//! Who may connect, read and publish.

pub(crate) mod management;
pub(crate) mod membership;
pub(crate) mod moderator;
pub(crate) mod origins;
pub(crate) mod plugin;
pub(crate) mod quota;
pub(crate) mod rate_limiter;
pub(crate) mod write_policy;
