//! The numbers in a `Hello` (`SES-201`). They form one sequence, but have three meanings.
//!
//! | numbers | meaning |
//! | --- | --- |
//! | 1, 2, 3 | versions of a session, of which the provider picks one |
//! | 8, 11 | capabilities within a survey and a refresh |
//! | the others | kinds of request, each offered alone, so that an earlier release refuses it as an unknown version |

/// What a client asks for, if it is no session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestKind {
    /// Some messages (`TML-2`).
    Excerpt = 4,
    /// How far the provider holds some runs (`SES-33`).
    Runs = 5,
    /// What the provider appends from now on (`TML-13`).
    Subscription = 6,
    /// A light node's refresh or delivery (`LGT-5`).
    Refresh = 7,
    /// An unread count, or values as release 0.3.0 asks for them (`VAL-8`).
    Query = 9,
    /// A closed space's roster (`CLO-5`).
    Roster = 10,
    /// That the provider take entries (`CLO-15`). Upgraded rosters came with it (`ROS-21`).
    Offer = 12,
    /// Values, by member and with a digest of those that are left out (`VAL-14`).
    Values = 13,
    /// Which of a light node's topics have not changed, and word when one does (`LGT-22`).
    Standby = 14,
}

impl RequestKind {
    const ALL: [Self; 9] = [
        Self::Excerpt,
        Self::Runs,
        Self::Subscription,
        Self::Refresh,
        Self::Query,
        Self::Roster,
        Self::Offer,
        Self::Values,
        Self::Standby,
    ];

    pub const fn number(self) -> u16 {
        self as u16
    }

    pub(crate) fn offered_in(numbers: &[u16]) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|kind| numbers == [kind.number()])
    }
}

/// The greatest number that this release knows.
pub const WIRE_NUMBER_MAX: u16 = RequestKind::Standby.number();

/// A refresh may have audits (`LGT-18`), and update a saved screen (`LGT-20`). A client names it in the token of its `Hello`.
pub const CAPABILITY_AUDIT: u16 = 11;

/// A fetch brings any number of tips (`SES-209`). Only a survey offers it, and is a session of version 3 otherwise.
pub(crate) const CAPABILITY_ALL_TIPS: u16 = 8;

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

/// Whether `Checkpoints` follows the handshake in a session of this version.
pub(crate) const fn has_checkpoints(version: u16) -> bool {
    version > WIRE_VERSION_2
}

/// Picks the client's most preferred version that we support.
pub(crate) fn choose(offered: &[u16]) -> Option<u16> {
    offered
        .iter()
        .copied()
        .find(|version| SUPPORTED.contains(version) || *version == CAPABILITY_ALL_TIPS)
}
