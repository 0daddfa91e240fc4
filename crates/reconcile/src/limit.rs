//! Every bound of the exchange.

/// The version byte of negentropy version 1.
pub const VERSION: u8 = 0x61;

/// Into how many parts a range is split. Every implementation of version 1 uses 16; another
/// number would be legal on the wire.
pub const BUCKETS: u32 = 16;

/// The most parts that a first frame may be split into. Every part costs 19 to 60 bytes and one
/// summary before anything is known to differ; more than this saves no round trip on any set
/// that fits a disk.
pub const BUCKETS_MAX: u32 = 4096;

/// A range with fewer items than this is sent as a list of ids instead of being split: two ids a
/// part, below which fingerprints (16 bytes and a bound) save nothing. From the reference
/// implementation.
pub const LIST_BELOW: u64 = 32;

/// Items of a part that a quick responder ([`crate::Split::QuickResponder`]) aims at: an initiator
/// splits it by 16, and what differs then is listed.
pub(crate) const QUICK_BUCKET_ITEMS: u64 = 1024;

/// The most parts that it splits a range into: as many as the smallest frame holds, whatever their
/// bounds.
pub(crate) const QUICK_BUCKETS_MAX: u64 = 60;

/// A range with fewer items is listed by it: 3 KiB of ids cost less than another round.
pub(crate) const QUICK_LIST_BELOW: u64 = 96;

/// The smallest frame limit, in bytes: the largest single range of either kind must fit below
/// the cut, or a frame could make no progress. From the reference implementation.
pub const FRAME_LIMIT_BYTES_MIN: usize = 4096;

/// How far below its limit a frame is cut, in bytes: room for the bound, the mode and the
/// fingerprint of the rest, and for the skip before an id list. From the reference
/// implementation.
pub const FRAME_RESERVE_BYTES: usize = 200;

/// The most encoded bytes of a bound with mode and fingerprint, or with mode and id count.
pub(crate) const RANGE_HEAD_BYTES_MAX: usize = 10 + 1 + 32 + 1 + 16;

/// How many rounds in a row may pass without the left edge of the open part moving right.
///
/// Each round of two honest ends divides the leftmost open range by 16 on both sides, so it is
/// settled in 16 rounds even when either end holds 2^64 items; an end that splits in two needs
/// 64. When the limit is passed the exchange ends as [`crate::Misbehaved::Stalled`].
pub const STALL_ROUNDS_MAX: u32 = 64;

/// How many rounds an exchange may take at most, when the caller gives no number: 4 GiB each way
/// in the smallest frames. When it is passed the exchange ends as
/// [`crate::Misbehaved::TooManyRounds`].
///
/// Who knows both sizes should give [`rounds_enough`] instead.
pub const ROUNDS_MAX: u32 = 1 << 20;

// A first range of a frame, whatever it holds, is never cut away: all parts, or a full list, and
// the skip before either.
const _: () = {
    let cut = FRAME_LIMIT_BYTES_MIN as u64 - FRAME_RESERVE_BYTES as u64;
    let head = RANGE_HEAD_BYTES_MAX as u64;
    assert!(BUCKETS as u64 <= QUICK_BUCKETS_MAX && LIST_BELOW <= QUICK_LIST_BELOW);
    assert!((QUICK_BUCKETS_MAX + 1) * head < cut);
    assert!(2 * head + QUICK_LIST_BELOW * 32 < cut);
};

/// A number of rounds that two honest ends never need, for sets of these sizes: what a caller
/// that knows both sizes allows ([`crate::Opening::rounds_max`]).
///
/// Without a limit it is the depth of a split, times two. With one, each pass down to the items
/// settles at least an eighth of a frame of ids.
pub fn rounds_enough(own: u64, theirs: u64, limit: FrameLimit) -> u32 {
    const DEPTH: u64 = 32;
    let passes = match limit.bytes() {
        None => 1,
        Some(bytes) => {
            let ids = u64::try_from(bytes / (8 * 32)).unwrap_or(u64::MAX);
            own.saturating_add(theirs).div_ceil(ids).saturating_add(1)
        }
    };
    u32::try_from(passes.saturating_mul(DEPTH)).map_or(ROUNDS_MAX, |rounds| rounds.min(ROUNDS_MAX))
}

/// How many bytes a frame may have.
///
/// With a limit every frame that this end writes stays within it; the difference is then found in
/// more rounds. Against strangers always set one: without it a request of five bytes is answered
/// with the ids of the whole set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FrameLimit(Option<usize>);

/// A frame limit that is neither 0 nor at least [`FRAME_LIMIT_BYTES_MIN`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a frame limit is 0 or at least {FRAME_LIMIT_BYTES_MIN} bytes, not {bytes}")]
pub struct FrameLimitTooSmall {
    /// The limit that was asked for.
    pub bytes: usize,
}

impl FrameLimit {
    /// Frames of any length.
    pub const NONE: Self = Self(None);

    /// The smallest limit there is.
    pub const SMALLEST: Self = Self(Some(FRAME_LIMIT_BYTES_MIN));

    /// A limit in bytes; 0 is none.
    ///
    /// # Errors
    ///
    /// When it is too small to make progress in.
    pub const fn new(bytes: usize) -> Result<Self, FrameLimitTooSmall> {
        match bytes {
            0 => Ok(Self::NONE),
            1..FRAME_LIMIT_BYTES_MIN => Err(FrameLimitTooSmall { bytes }),
            _ => Ok(Self(Some(bytes))),
        }
    }

    /// The limit in bytes, or none.
    pub const fn bytes(self) -> Option<usize> {
        self.0
    }

    /// The length up to which a frame is written before it is cut.
    pub(crate) const fn truncate_at(self) -> usize {
        match self.0 {
            None => usize::MAX,
            Some(bytes) => bytes - FRAME_RESERVE_BYTES,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_too_small_are_refused() {
        assert_eq!(FrameLimit::new(0), Ok(FrameLimit::NONE));
        assert_eq!(FrameLimit::new(4096), Ok(FrameLimit::SMALLEST));
        for bytes in [1, 200, 4095] {
            assert_eq!(FrameLimit::new(bytes), Err(FrameLimitTooSmall { bytes }));
        }
    }

    #[test]
    fn enough_rounds_are_never_more_than_the_maximum() {
        assert_eq!(rounds_enough(u64::MAX, u64::MAX, FrameLimit::NONE), 32);
        let huge = rounds_enough(u64::MAX, u64::MAX, FrameLimit::SMALLEST);
        assert_eq!(huge, ROUNDS_MAX);
        assert_eq!(rounds_enough(0, 0, FrameLimit::SMALLEST), 32);
    }
}
