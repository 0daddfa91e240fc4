//! What a topic knows of each peer, and when it compares histories with one.

pub(crate) mod behind;
pub(crate) mod claim;
pub(crate) mod compare;
pub(crate) mod known_peer;
pub(crate) mod link;
pub(crate) mod peer;
