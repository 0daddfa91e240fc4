//! Wire versions (`SES-201`).
//!
//! | version | what it added |
//! | --- | --- |
//! | 1 | |
//! | 2 | a marker says how complete the provider's history is (`CMP-3`); `Peers` |
//! | 3 | `Checkpoints` (`SES-23`) |
//! | 4 | excerpts (`TML-2`), which is all that this version is offered for |
//! | 5 | the request for runs (`SES-33`), likewise |
//! | 6 | subscriptions (`TML-13`), likewise |
//! | 7 | refreshes and deliveries (`LGT-5`), likewise |
//! | 8 | a fetch brings any number of tips (`SES-209`); only surveys offer it |
//! | 9 | queries for values and unread counts (`VAL-8`), which is all that it is offered for |
//! | 10 | roster streams (`CLO-5`), likewise; only nodes of closed spaces get the messages that came with it |
//! | 11 | audits within a refresh (`LGT-18`); a client names it in the token of its `Hello` |
//! | 12 | offers (`CLO-15`), which is all that it is offered for, and upgraded rosters (`ROS-21`) |

/// The version of an offer.
pub const WIRE_VERSION_OFFER: u16 = 12;

/// The version of a refresh with audits.
pub const WIRE_VERSION_AUDIT: u16 = 11;

/// The version of a roster stream.
pub const WIRE_VERSION_ROSTER: u16 = 10;

/// The version of a query.
pub const WIRE_VERSION_QUERY: u16 = 9;

/// A survey is a session of version 3. This number only asks what a fetch would bring.
pub(crate) const WIRE_VERSION_SURVEY: u16 = 8;

/// The version of a light node's refresh or delivery.
pub const WIRE_VERSION_REFRESH: u16 = 7;

/// The version of a subscription.
pub const WIRE_VERSION_SUBSCRIPTION: u16 = 6;

/// The version of a request for runs.
pub const WIRE_VERSION_RUNS: u16 = 5;

/// The version of an excerpt. A release without excerpts refuses it in the usual way.
pub const WIRE_VERSION_EXCERPT: u16 = 4;

/// The newest version of a session. Any change that an older node would misread needs a new number.
pub const WIRE_VERSION: u16 = 3;

/// The last version without checkpoints.
pub const WIRE_VERSION_2: u16 = 2;

/// The version whose markers say nothing of completeness.
pub const WIRE_VERSION_1: u16 = 1;

/// All supported versions of a session, best first.
pub(crate) const SUPPORTED: [u16; 3] = [WIRE_VERSION, WIRE_VERSION_2, WIRE_VERSION_1];

/// The retry delay after a store error: about the time that a restart takes.
pub(crate) const STORE_RETRY_AFTER_MS: u64 = 10_000;

/// Picks the client's most preferred version that we support.
pub(crate) fn choose(offered: &[u16]) -> Option<u16> {
    offered
        .iter()
        .copied()
        .find(|version| SUPPORTED.contains(version) || *version == WIRE_VERSION_SURVEY)
}
