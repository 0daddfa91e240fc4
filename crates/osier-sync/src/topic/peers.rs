//! What a topic knows of each peer, and when it compares histories with one.
//!
//! | module | what it holds |
//! | --- | --- |
//! | `peer` | the record of one peer |
//! | `known_peer` | the address book, which is stored and exchanged |
//! | `link` | whether a peer is reachable, and when to redial it |
//! | `claim` | hints that a peer has entries that this node lacks |
//! | `behind` | the resync after a sign that entries are missing |
//! | `compare` | every reason for another session with a peer |

pub(crate) mod behind;
pub(crate) mod claim;
pub(crate) mod compare;
pub(crate) mod known_peer;
pub(crate) mod link;
pub(crate) mod peer;
