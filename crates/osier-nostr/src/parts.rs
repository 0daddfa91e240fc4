//! Carries an ephemeral item that exceeds one gossip message in several (`NOS-115`).
//!
//! ```text
//! part  = first 16 bytes of the whole's BLAKE3, index (1), count (1), bytes
//! whole = kind (2), item
//! ```

use std::collections::{BTreeMap, VecDeque};

use osier_core::Kind;

use crate::limit;

/// The kind of the ephemeral items that are parts.
pub const KIND: Kind = Kind::from_u16(87);

type Digest = [u8; 16];

/// `None` if the item exceeds [`limit::FORWARDED_BYTES_MAX`].
pub fn split(kind: Kind, item: &[u8]) -> Option<Vec<Vec<u8>>> {
    if item.len() > limit::FORWARDED_BYTES_MAX {
        return None;
    }
    let whole = [&kind.get().to_be_bytes(), item].concat();
    let digest = digest(&whole);
    let chunks = whole.chunks(limit::PART_BYTES);
    let count = u8::try_from(chunks.len()).ok()?;
    let part = |(index, bytes)| [&digest[..], &[index, count], bytes].concat();
    Some((0..count).zip(chunks).map(part).collect())
}

/// The items of which some parts have arrived, oldest first.
#[derive(Debug, Default)]
pub struct Assembler(VecDeque<(Digest, BTreeMap<u8, Vec<u8>>)>);

impl Assembler {
    /// Returns the item that the part completes. Invalid parts are ignored.
    pub fn add(&mut self, part: &[u8]) -> Option<(Kind, Vec<u8>)> {
        let (claimed, rest) = part.split_first_chunk::<16>()?;
        let ([index, count], bytes) = rest.split_first_chunk()?;
        if index >= count || usize::from(*count) > PARTS_MAX || bytes.len() > limit::PART_BYTES {
            return None;
        }
        let at = self.0.iter().position(|(known, _)| known == claimed);
        let mut parts = at.and_then(|at| self.0.remove(at)).unwrap_or_default().1;
        parts.insert(*index, bytes.to_vec());
        if parts.len() < usize::from(*count) {
            if self.0.len() == limit::PARTIAL_ITEMS_MAX {
                self.0.pop_front();
            }
            self.0.push_back((*claimed, parts));
            return None;
        }
        let whole: Vec<u8> = parts.into_values().flatten().collect();
        let (kind, item) = whole.split_first_chunk()?;
        if digest(&whole) != *claimed {
            return None;
        }
        Some((Kind::from_u16(u16::from_be_bytes(*kind)), item.to_vec()))
    }
}

fn digest(whole: &[u8]) -> Digest {
    *blake3::hash(whole)
        .as_bytes()
        .first_chunk()
        .expect("a hash has 32 bytes")
}

const PARTS_MAX: usize = (2 + limit::FORWARDED_BYTES_MAX).div_ceil(limit::PART_BYTES);

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// NOS-115.
    #[test]
    fn parts_of_two_items_join_in_any_order_and_with_repeats() {
        let items = [vec![1; limit::FORWARDED_BYTES_MAX], vec![2; 5_000]];
        let [long, short] = [0, 1].map(|n| split(Kind::NOSTR, &items[n]).unwrap());
        let order = long[1..]
            .iter()
            .rev()
            .chain(&long[1..3])
            .chain(&short)
            .chain(&long[..1]);
        let mut assembler = Assembler::default();
        let joined: Vec<_> = order.filter_map(|part| assembler.add(part)).collect();
        let [long, short] = items.map(|item| (Kind::NOSTR, item));
        assert_eq!(joined, [short, long]);
        assert_eq!(
            split(Kind::NOSTR, &vec![0; limit::FORWARDED_BYTES_MAX + 1]),
            None
        );
    }

    proptest! {
        /// NOS-115.
        #[test]
        fn made_up_parts_yield_nothing_and_take_bounded_room(
            parts in prop::collection::vec((0..100_u8, 0..4_u8, 0..4_u8, 0..22_usize), 0..400),
        ) {
            let mut assembler = Assembler::default();
            for (name, index, count, length) in parts {
                let part = [&[name; 16][..], &[index, count], &[7; 4]].concat();
                prop_assert_eq!(assembler.add(&part[..length]), None);
                prop_assert!(assembler.0.len() <= limit::PARTIAL_ITEMS_MAX);
            }
        }
    }
}
