//! Set elements and the bounds between them.

use std::cmp::Ordering;

/// An opaque identifier, ordered lexicographically.
pub type Id = [u8; 32];

/// A set element, ordered by time and then by id (`REC-202`).
///
/// Items at time [`u64::MAX`] are ignored: that time is reserved for [`Bound::INFINITY`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Item {
    /// Any unit, as long as both sides agree.
    pub time: u64,
    pub id: Id,
}

impl Item {
    pub const fn new(time: u64, id: Id) -> Self {
        Self { time, id }
    }

    /// Whether the item is strictly below `bound`.
    pub fn is_below(&self, bound: &Bound) -> bool {
        (self.time, &self.id) < (bound.time, &bound.id)
    }
}

/// The exclusive end of one range and the inclusive start of the next.
///
/// Consists of a time and an id prefix of 0 to 32 bytes. Comparisons pad the prefix with zeros.
#[derive(Debug, Clone, Copy)]
pub struct Bound {
    time: u64,
    id: Id,
    prefix_bytes: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("an id prefix has at most 32 bytes, not {bytes}")]
pub struct PrefixTooLong {
    pub bytes: usize,
}

impl Bound {
    pub const ZERO: Self = Self::at_time(0);
    pub const INFINITY: Self = Self::at_time(u64::MAX);

    /// Before every item of this time.
    pub const fn at_time(time: u64) -> Self {
        Self {
            time,
            id: [0; 32],
            prefix_bytes: 0,
        }
    }

    /// Just before `item`.
    pub const fn at_item(item: &Item) -> Self {
        Self {
            time: item.time,
            id: item.id,
            prefix_bytes: 32,
        }
    }

    /// Before every item of this time whose id is at least `prefix` followed by zeros.
    pub fn with_prefix(time: u64, prefix: &[u8]) -> Result<Self, PrefixTooLong> {
        let bytes = prefix.len();
        let too_long = PrefixTooLong { bytes };
        let mut id = [0; 32];
        id.get_mut(..bytes).ok_or(too_long)?.copy_from_slice(prefix);
        let prefix_bytes = u8::try_from(bytes).map_err(|_| too_long)?;
        Ok(Self {
            time,
            id,
            prefix_bytes,
        })
    }

    /// The shortest bound that separates two items. Requires `before < after`.
    pub fn between(before: &Item, after: &Item) -> Self {
        if before.time != after.time {
            return Self::at_time(after.time);
        }
        let shared = before
            .id
            .iter()
            .zip(&after.id)
            .take_while(|(left, right)| left == right)
            .count();
        let kept = (shared + 1).min(32);
        let mut bound = Self::at_item(after);
        bound.id.iter_mut().skip(kept).for_each(|byte| *byte = 0);
        bound.prefix_bytes = u8::try_from(kept).expect("at most 32");
        bound
    }

    pub const fn time(&self) -> u64 {
        self.time
    }

    pub fn prefix(&self) -> &[u8] {
        self.id
            .get(..usize::from(self.prefix_bytes))
            .expect("a prefix has at most 32 bytes")
    }

    /// The smallest item that is not below the bound.
    pub const fn floor(&self) -> Item {
        Item::new(self.time, self.id)
    }

    pub fn is_infinity(&self) -> bool {
        *self == Self::INFINITY
    }
}

impl Ord for Bound {
    fn cmp(&self, other: &Self) -> Ordering {
        self.floor().cmp(&other.floor())
    }
}

impl PartialOrd for Bound {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Bound {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Bound {}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(time: u64, first: u8, second: u8) -> Item {
        let mut id = [7; 32];
        id[0] = first;
        id[1] = second;
        Item::new(time, id)
    }

    #[test]
    fn between_is_the_shortest_separator() {
        let bound = Bound::between(&item(3, 9, 9), &item(5, 0, 0));
        assert_eq!((bound.time(), bound.prefix()), (5, &[][..]));

        let bound = Bound::between(&item(5, 9, 1), &item(5, 9, 2));
        assert_eq!((bound.time(), bound.prefix()), (5, &[9, 2][..]));

        let bound = Bound::between(&item(5, 0x7f, 1), &item(5, 0x80, 0));
        assert!(item(5, 0x7f, 1).is_below(&bound));
        assert!(!item(5, 0x80, 0).is_below(&bound));
    }

    #[test]
    fn zero_bytes_spelled_out_do_not_move_a_bound() {
        let short = Bound::with_prefix(4, &[1]).unwrap();
        let long = Bound::with_prefix(4, &[1, 0, 0]).unwrap();
        assert_eq!(short, long);
        assert_ne!(short.prefix(), long.prefix());
        assert!(Bound::ZERO < short && short < Bound::INFINITY);
    }

    #[test]
    fn a_prefix_longer_than_an_id_is_refused() {
        assert!(Bound::with_prefix(0, &[0; 32]).is_ok());
        let refused = Bound::with_prefix(0, &[0; 33]);
        assert_eq!(refused, Err(PrefixTooLong { bytes: 33 }));
    }
}
