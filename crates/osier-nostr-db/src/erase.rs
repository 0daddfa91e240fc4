//! Removing hidden events from the disk, on this node and on the others.

pub(crate) mod grace;
pub(crate) mod outbox;
pub(crate) mod purge;
pub(crate) mod request;
