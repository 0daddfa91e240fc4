//! Protocol constants and limits.

/// The version byte of negentropy version 1.
pub const VERSION: u8 = 0x61;

/// Buckets per split. The wire allows any number; other implementations use 16.
pub const BUCKETS: u32 = 16;

/// Buckets in a first frame. Each costs 19 to 60 bytes and one summary, and more would not save a
/// round on any set that fits on a disk.
pub const BUCKETS_MAX: u32 = 4096;

/// Ranges with fewer items are sent as id lists: below two ids per bucket, fingerprints save
/// nothing. From the reference implementation.
pub const LIST_BELOW: u64 = 32;

/// Target bucket size of [`crate::Split::QuickResponder`]. After the initiator splits such a bucket
/// by 16, the pieces are small enough to list.
pub(crate) const QUICK_BUCKET_ITEMS: u64 = 1024;

/// Buckets per quick split: as many as always fit in the smallest frame.
pub(crate) const QUICK_BUCKETS_MAX: u64 = 60;

/// A quick responder lists ranges with fewer items: 3 KiB of ids cost less than another round.
pub(crate) const QUICK_LIST_BELOW: u64 = 96;

/// The smallest frame limit. The reply to any single range must fit, or the exchange could stall.
/// From the reference implementation.
pub const FRAME_LIMIT_BYTES_MIN: usize = 4096;

/// Space reserved for the closing fingerprint of a truncated frame, and for the skip before an id
/// list. From the reference implementation.
pub const FRAME_RESERVE_BYTES: usize = 200;

/// Largest encoding of a bound, a mode and a fingerprint or id count.
pub(crate) const RANGE_HEAD_BYTES_MAX: usize = 10 + 1 + 32 + 1 + 16;

/// Consecutive rounds without progress before [`crate::Misbehaved::Stalled`].
///
/// With 16 buckets, the leftmost open range is settled within 16 rounds even for 2^64 items. A peer
/// that splits in two needs 64.
pub const STALL_ROUNDS_MAX: u32 = 64;

/// Default number of rounds before [`crate::Misbehaved::TooManyRounds`]: 4 GiB each way in the
/// smallest frames.
pub const ROUNDS_MAX: u32 = 1 << 20;

// Truncation never removes a frame's first open range, whether it is split or listed.
const _: () = {
    let cut = FRAME_LIMIT_BYTES_MIN as u64 - FRAME_RESERVE_BYTES as u64;
    let head = RANGE_HEAD_BYTES_MAX as u64;
    assert!(BUCKETS as u64 <= QUICK_BUCKETS_MAX && LIST_BELOW <= QUICK_LIST_BELOW);
    assert!((QUICK_BUCKETS_MAX + 1) * head < cut);
    assert!(2 * head + QUICK_LIST_BELOW * 32 < cut);
};

/// The maximum size of outgoing frames. Smaller frames mean more rounds.
///
/// Always set one for untrusted peers, or a five-byte request is answered with every id in the set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FrameLimit(Option<usize>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a frame limit is 0 or at least {FRAME_LIMIT_BYTES_MIN} bytes, not {bytes}")]
pub struct FrameLimitTooSmall {
    pub bytes: usize,
}

impl FrameLimit {
    pub const NONE: Self = Self(None);

    pub const SMALLEST: Self = Self(Some(FRAME_LIMIT_BYTES_MIN));

    /// A limit in bytes; 0 means unlimited.
    pub const fn new(bytes: usize) -> Result<Self, FrameLimitTooSmall> {
        match bytes {
            0 => Ok(Self::NONE),
            1..FRAME_LIMIT_BYTES_MIN => Err(FrameLimitTooSmall { bytes }),
            _ => Ok(Self(Some(bytes))),
        }
    }

    pub const fn bytes(self) -> Option<usize> {
        self.0
    }

    /// The length above which a frame is truncated.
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
}
