//! The sessions of a topic: those that this node opens, and those that it serves.

pub(crate) mod inbound;
pub(crate) mod outbound;
pub(crate) mod result;
pub(crate) mod split;
