//! Work on the whole store or a whole topic: backups, checks, removal and erasure.

pub(crate) mod backup;
pub(crate) mod check;
pub(crate) mod remove_topic;
pub(crate) mod restore;
pub(crate) mod scrub;
