//! The log row of an offloaded entry (`TIE-201`).
//!
//! ```text
//! 1   version, 2
//! 8   time
//! 32  hash
//! 2   length of the header, usually 0 in an open topic
//! n   header, as signed
//!     for each item dropped here: 2 number, 1 reason
//! ```

use std::collections::BTreeMap;

use bytes::Bytes;
use osier_core::{DropReason, Entry, Kind, OrderKey, WireEntry};
use osier_view::Offloaded;

use crate::{
    error::{Cause, Result},
    schema::codec::Field,
};

const VERSION: u8 = 2;

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Stub {
    pub(crate) key: OrderKey,
    pub(crate) header: Bytes,
    /// These items stay dropped, whatever the bucket holds.
    pub(crate) gone: BTreeMap<u16, DropReason>,
}

pub(crate) fn is_stub(row: &[u8]) -> bool {
    row.first() == Some(&VERSION)
}

impl Stub {
    pub(crate) fn of(entry: &Entry, keeps_header: bool) -> Self {
        let items = entry.items().iter().zip(0..);
        let gone = items.filter_map(|(item, number)| Some((number, item.reason()?)));
        let mut stub = Self {
            key: entry.order_key(),
            header: Bytes::new(),
            gone: gone.collect(),
        };
        // Only the header says that there are items after the dropped ones.
        // The events of a Nostr entry can still be dropped one by one.
        let may_have_dropped_items = !stub.gone.is_empty() || entry.header().kind() == Kind::NOSTR;
        let hides_items = may_have_dropped_items && stub.items_min() < entry.items().len();
        if keeps_header || hides_items {
            stub.header = entry.header_bytes().clone();
        }
        stub
    }

    /// How many items the entry has at least, judging by the dropped ones.
    pub(crate) fn items_min(&self) -> usize {
        let last = self.gone.keys().next_back();
        last.map_or(1, |number| usize::from(*number) + 1)
    }

    /// Returns `None` for a row that holds its entry.
    pub(crate) fn decode(row: &[u8]) -> Result<Option<Self>> {
        let read = || Self::read(&row[1..]).ok_or(Cause::Damaged("stub row"));
        is_stub(row).then(read).transpose()
    }

    fn read(mut row: &[u8]) -> Option<Self> {
        let (time, hash, length): (_, _, u16) = Field::read(&mut row)?;
        let header = Bytes::copy_from_slice(row.split_off(..usize::from(length))?);
        let gone = row
            .chunks(3)
            .map(|mut item| <(u16, DropReason)>::read(&mut item));
        Some(Self {
            key: OrderKey { time, hash },
            header,
            gone: gone.collect::<Option<_>>()?,
        })
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let length = u16::try_from(self.header.len()).expect("headers are bounded");
        (VERSION, self.key.time, self.key.hash, length).write(&mut out);
        out.extend_from_slice(&self.header);
        for (&number, &reason) in &self.gone {
            (number, reason).write(&mut out);
        }
        out
    }

    /// The entry as this node holds it, given the bucket's copy.
    pub(crate) fn restore(&self, copy: &Entry) -> WireEntry {
        copy.to_wire_without(&self.gone)
    }
}

impl From<Stub> for Offloaded {
    fn from(Stub { key, gone, .. }: Stub) -> Self {
        Self { key, gone }
    }
}
