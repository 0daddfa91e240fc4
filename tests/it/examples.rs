//! The example programs of the crate `osier`.

pub(crate) mod chat;
pub(crate) mod readme;
