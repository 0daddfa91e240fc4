//! The write path: how the index follows the log.

pub(crate) mod apply;
pub(crate) mod build;
pub(crate) mod clock;
pub(crate) mod deferred;
pub(crate) mod effect;
pub(crate) mod journal;
pub(crate) mod moved;
pub(crate) mod postdated;
pub(crate) mod topic_effect;
pub(crate) mod verify;
