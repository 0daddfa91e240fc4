//! Wire versions (`SES-5`).
//!
//! | version | what it added |
//! | --- | --- |
//! | 1 | |
//! | 2 | a marker says how complete the provider's history is (`CMP-3`); `Peers` |

/// The newest version spoken here. A change that an older node would misread makes a new one.
pub const WIRE_VERSION: u16 = 2;

/// The version whose markers say nothing of completeness.
pub const WIRE_VERSION_1: u16 = 1;

/// All versions spoken here, best first.
pub(crate) const SPOKEN: [u16; 2] = [WIRE_VERSION, WIRE_VERSION_1];

/// When a client may ask again after a store error, in milliseconds: long enough for an operator's
/// restart, short enough to be forgotten.
pub(crate) const STORE_RETRY_AFTER_MS: u64 = 10_000;

/// Which of the client's versions to speak, in its order of liking; none in common: none.
pub(crate) fn choose(offered: &[u16]) -> Option<u16> {
    let mut common = offered.iter().filter(|version| SPOKEN.contains(version));
    common.next().copied()
}
