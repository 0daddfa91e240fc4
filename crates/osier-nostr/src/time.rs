//! Unix time in seconds, as events carry it.

/// Seconds of the Unix epoch, 0 to [`Seconds::MAX`].
///
/// NIP-01 gives no range; this one fits a signed 64-bit column (`NOS-1`). Events outside it are
/// refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Seconds(u64);

impl Seconds {
    pub const ZERO: Self = Self(0);
    /// 2^63 - 1.
    pub const MAX: Self = Self(u64::MAX >> 1);

    /// Returns `None` beyond [`Self::MAX`].
    pub const fn new(seconds: u64) -> Option<Self> {
        if seconds > Self::MAX.0 {
            None
        } else {
            Some(Self(seconds))
        }
    }

    pub const fn get(self) -> u64 {
        self.0
    }

    /// Saturating addition.
    #[must_use]
    pub const fn after(self, seconds: u64) -> Self {
        let later = self.0.saturating_add(seconds);
        if later > Self::MAX.0 {
            Self::MAX
        } else {
            Self(later)
        }
    }

    /// Saturating subtraction.
    #[must_use]
    pub const fn before(self, seconds: u64) -> Self {
        Self(self.0.saturating_sub(seconds))
    }

    /// Absolute difference.
    pub const fn distance(self, other: Self) -> u64 {
        self.0.abs_diff(other.0)
    }
}
