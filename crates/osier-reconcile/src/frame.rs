//! Frame decoding.
//!
//! ```text
//! frame   = version byte, range*
//! range   = bound, mode (varint), payload
//! bound   = time (varint: 0 is infinity, else 1 + distance from the bound before),
//!           prefix length (varint, 0 to 32), prefix
//! payload = nothing (mode 0, skip) | 16 bytes (mode 1, fingerprint)
//!         | count (varint), count * 32 bytes (mode 2, id list)
//! ```
//!
//! Ranges are adjacent and ascending. Everything after the last one counts as skipped.

use std::fmt;

use crate::{Bound, Fingerprint, Id, VERSION, varint};

/// A validated, borrowed frame. Decoding takes linear time, so the transport must bound its length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Frame<'a> {
    bytes: &'a [u8],
}

impl<'a> Frame<'a> {
    /// Validates the whole frame (`REC-1`).
    pub fn decode(bytes: &'a [u8]) -> Result<Self, Malformed> {
        match bytes.first() {
            None => return Err(Malformed::Empty),
            Some(&VERSION) => {}
            Some(&byte @ 0x60..=0x6f) => return Err(Malformed::OtherVersion { byte }),
            Some(&byte) => return Err(Malformed::NotAVersion { byte }),
        }
        let frame = Self { bytes };
        let mut ranges = frame.ranges();
        while ranges.next_range()?.is_some() {}
        Ok(frame)
    }

    pub const fn as_bytes(&self) -> &'a [u8] {
        self.bytes
    }

    pub const fn ranges(&self) -> Ranges<'a> {
        Ranges {
            bytes: self.bytes,
            at: 1,
            last: Bound::ZERO,
            after_infinity: false,
        }
    }
}

/// One range of a frame. Its lower bound is the upper bound of the range before it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Range<'a> {
    /// Exclusive.
    pub upper: Bound,
    pub payload: Payload<'a>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Payload<'a> {
    Skip,
    Fingerprint(Fingerprint),
    Ids(&'a [Id]),
}

#[derive(Debug, Clone)]
pub struct Ranges<'a> {
    bytes: &'a [u8],
    at: usize,
    last: Bound,
    after_infinity: bool,
}

impl<'a> Ranges<'a> {
    /// Returns the next range. Cannot fail once [`Frame::decode`] has accepted the bytes.
    pub fn next_range(&mut self) -> Result<Option<Range<'a>>, Malformed> {
        if self.at == self.bytes.len() {
            return Ok(None);
        }
        let start = self.at;
        let upper = self.bound()?;
        let mode_at = self.at;
        let payload = match self.varint(Part::Mode)? {
            0 => Payload::Skip,
            1 => Payload::Fingerprint(self.fingerprint()?),
            2 => Payload::Ids(self.ids()?),
            mode => return Err(Malformed::UnknownMode { mode, at: mode_at }),
        };
        self.check_end(start, &upper, &payload)?;
        self.last = upper;
        Ok(Some(Range { upper, payload }))
    }

    /// Nothing may follow infinity, except one fingerprint: an encoder that truncates a frame right
    /// after its last range appends the fingerprint of the empty remainder.
    fn check_end(
        &mut self,
        start: usize,
        upper: &Bound,
        payload: &Payload<'_>,
    ) -> Result<(), Malformed> {
        if self.last.is_infinity() {
            if self.after_infinity || !matches!(payload, Payload::Fingerprint(_)) {
                return Err(Malformed::AfterInfinity { at: start });
            }
            self.after_infinity = true;
        }
        if *upper < self.last {
            return Err(Malformed::BoundBackwards { at: start });
        }
        Ok(())
    }

    fn bound(&mut self) -> Result<Bound, Malformed> {
        let at = self.at;
        let time = match self.varint(Part::Time)? {
            0 => u64::MAX,
            more => {
                let time = self.last.time().checked_add(more - 1);
                time.filter(|time| *time < u64::MAX)
                    .ok_or(Malformed::TimeOverflow { at })?
            }
        };
        let at = self.at;
        let bytes = self.varint(Part::PrefixLength)?;
        let too_long = Malformed::PrefixTooLong { bytes, at };
        if bytes > 32 {
            return Err(too_long);
        }
        if bytes > 0 && time == u64::MAX {
            return Err(Malformed::PrefixAtInfinity { at });
        }
        let length = usize::try_from(bytes).map_err(|_| too_long)?;
        let prefix = self.take(length, Part::Prefix)?;
        Bound::with_prefix(time, prefix).map_err(|_| too_long)
    }

    fn fingerprint(&mut self) -> Result<Fingerprint, Malformed> {
        let at = self.at;
        let bytes = self.take(16, Part::Fingerprint)?;
        let part = Part::Fingerprint;
        bytes
            .try_into()
            .map_err(|_| Malformed::Truncated { part, at })
    }

    fn ids(&mut self) -> Result<&'a [Id], Malformed> {
        let at = self.at;
        let ids = self.varint(Part::IdCount)?;
        // The count is untrusted, so check it against the remaining bytes.
        let (room, _) = self.rest().as_chunks::<32>();
        let listed = usize::try_from(ids).ok().and_then(|ids| room.get(..ids));
        let too_long = Malformed::ListTooLong {
            ids,
            room: room.len(),
            at,
        };
        let listed = listed.ok_or(too_long)?;
        self.at += listed.as_flattened().len();
        Ok(listed)
    }

    fn varint(&mut self, part: Part) -> Result<u64, Malformed> {
        let at = self.at;
        let (value, length) = varint::read(self.rest()).map_err(|fault| match fault {
            varint::VarintError::Truncated => Malformed::Truncated { part, at },
            varint::VarintError::Overflow => Malformed::VarintOverflow { part, at },
            varint::VarintError::Padded => Malformed::VarintPadded { part, at },
        })?;
        self.at += length;
        Ok(value)
    }

    fn take(&mut self, length: usize, part: Part) -> Result<&'a [u8], Malformed> {
        let at = self.at;
        let taken = self.rest().get(..length);
        self.at += length;
        taken.ok_or(Malformed::Truncated { part, at })
    }

    fn rest(&self) -> &'a [u8] {
        self.bytes.get(self.at..).unwrap_or_default()
    }
}

/// The field of a range that an error refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Time,
    PrefixLength,
    Prefix,
    Mode,
    Fingerprint,
    IdCount,
}

impl fmt::Display for Part {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Time => "bound time",
            Self::PrefixLength => "prefix length",
            Self::Prefix => "id prefix",
            Self::Mode => "mode",
            Self::Fingerprint => "fingerprint",
            Self::IdCount => "id count",
        })
    }
}

/// Why a frame is invalid. `at` is the byte offset of the offending field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    #[error("empty frame")]
    Empty,
    /// The first byte is outside 0x60 to 0x6f.
    #[error("first byte {byte:#04x} is not a negentropy version")]
    NotAVersion { byte: u8 },
    #[error("negentropy version byte {byte:#04x} is not spoken here")]
    OtherVersion { byte: u8 },
    #[error("frame ends inside the {part} at byte {at}")]
    Truncated { part: Part, at: usize },
    #[error("{part} at byte {at} is over 64 bits")]
    VarintOverflow { part: Part, at: usize },
    /// Rejected so that each number has exactly one encoding.
    #[error("{part} at byte {at} has a leading zero digit")]
    VarintPadded { part: Part, at: usize },
    /// A time delta reaches infinity, which has its own encoding.
    #[error("bound time at byte {at} is out of range")]
    TimeOverflow { at: usize },
    #[error("id prefix of {bytes} bytes at byte {at} is longer than an id")]
    PrefixTooLong { bytes: u64, at: usize },
    #[error("infinite bound with an id prefix at byte {at}")]
    PrefixAtInfinity { at: usize },
    #[error("bound at byte {at} lies before the one it follows")]
    BoundBackwards { at: usize },
    #[error("trailing bytes at byte {at}, after the range that ends at infinity")]
    AfterInfinity { at: usize },
    #[error("unknown range mode {mode} at byte {at}")]
    UnknownMode { mode: u64, at: usize },
    #[error("list of {ids} ids at byte {at}, in a frame with room for {room}")]
    ListTooLong {
        ids: u64,
        /// How many whole ids the rest of the frame could hold.
        room: usize,
        at: usize,
    },
}
