//! Row encodings (`NOS-246`). All but [`EntryRow`] have a fixed length.

use osier_nostr::{
    Commit, Event, EventId, EventKind, REGISTERS, Seconds, Sketch,
    nip::{nip01::Version, nip40},
};
use osier_store::{ItemLocation, ViewError};

use crate::{
    layout::key::{self, concat, part},
    limit,
};

pub(crate) const EVENT_BYTES: usize = 28;
pub(crate) const FACET_BYTES: usize = 9;
pub(crate) const SKETCH_BYTES: usize = 16 + REGISTERS;

/// The error for a missing or undecodable row.
pub(crate) fn damaged(what: &str) -> redb::Error {
    redb::Error::Corrupted(format!("the event index: {what} cannot be read"))
}

pub(crate) fn unreadable(error: &ViewError) -> redb::Error {
    redb::Error::Corrupted(error.to_string())
}

/// An event's expiration time, if any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Expires(Option<Seconds>);

impl Expires {
    pub(crate) fn of(event: &Event) -> Self {
        Self(nip40::expiration(event).filter(|at| at.get() <= limit::EXPIRATION_MAX))
    }

    pub(crate) fn get(self) -> Option<Seconds> {
        self.0
    }

    /// Whether the event has expired (`NOS-206`).
    pub(crate) fn is_expired(self, now: Seconds) -> bool {
        self.0.is_some_and(|at| at <= now)
    }

    // Offset by one: 0 means never, but an event may expire at time 0.
    fn encode(self) -> [u8; 5] {
        let number = self.0.map_or(0, |at| at.get() + 1);
        part(&number.to_be_bytes(), 3)
    }

    fn decode(bytes: [u8; 5]) -> Self {
        let number = u64::from_be_bytes(concat(&[&[0; 3], &bytes]));
        Self(number.checked_sub(1).and_then(Seconds::new))
    }
}

/// An event's metadata and position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EventRow {
    pub(crate) time: Seconds,
    pub(crate) kind: EventKind,
    pub(crate) expires: Expires,
    /// The lowest log position that holds the event.
    pub(crate) position: ItemLocation,
}

impl EventRow {
    pub(crate) fn new(event: &Event, position: ItemLocation) -> Self {
        Self {
            time: event.created_at(),
            kind: event.kind(),
            expires: Expires::of(event),
            position,
        }
    }

    pub(crate) fn encode(&self) -> [u8; EVENT_BYTES] {
        concat(&[
            &self.time.get().to_be_bytes(),
            &self.kind.get().to_be_bytes(),
            &self.expires.encode(),
            &key::position(&self.position),
        ])
    }

    pub(crate) fn decode(row: &[u8; EVENT_BYTES]) -> Result<Self, redb::Error> {
        let time = Seconds::new(u64::from_be_bytes(part(row, 0)));
        Ok(Self {
            time: time.ok_or_else(|| damaged("an event's time"))?,
            kind: EventKind::new(u16::from_be_bytes(part(row, 8))),
            expires: Expires::decode(part(row, 10)),
            position: key::decode_position(&part(row, 15)),
        })
    }
}

/// The metadata repeated under each facet, so that most queries need no second lookup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FacetRow {
    pub(crate) kind: EventKind,
    pub(crate) expires: Expires,
    /// The signer's contribution to a tag's sketch. The rank is 0 for other facets.
    pub(crate) register: u8,
    pub(crate) rank: u8,
}

impl FacetRow {
    pub(crate) fn encode(&self) -> [u8; FACET_BYTES] {
        let kind = self.kind.get().to_be_bytes();
        concat(&[&kind, &self.expires.encode(), &[self.register, self.rank]])
    }

    pub(crate) fn decode(row: &[u8; FACET_BYTES]) -> Self {
        Self {
            kind: EventKind::new(u16::from_be_bytes(part(row, 0))),
            expires: Expires::decode(part(row, 2)),
            register: row[7],
            rank: row[8],
        }
    }
}

pub(crate) fn encode_version(version: &Version) -> [u8; 40] {
    let time = version.created_at.get().to_be_bytes();
    concat(&[&time, version.id.as_bytes()])
}

pub(crate) fn decode_version(row: &[u8; 40]) -> Version {
    Version {
        // Saturate rather than fail.
        created_at: Seconds::new(u64::from_be_bytes(part(row, 0))).unwrap_or(Seconds::MAX),
        id: EventId::from_bytes(part(row, 8)),
    }
}

/// Decodes the cutoff of a deletion or vanish request.
pub(crate) fn decode_until(row: [u8; 8]) -> Seconds {
    Seconds::new(u64::from_be_bytes(row)).unwrap_or(Seconds::MAX)
}

/// An entry's commit, and the indexes of the items that were new events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EntryRow {
    pub(crate) commit: Commit,
    pub(crate) first: Vec<u8>,
}

impl EntryRow {
    pub(crate) fn encode(&self) -> Vec<u8> {
        [&self.commit.0.to_be_bytes()[..], &self.first].concat()
    }

    pub(crate) fn decode(row: &[u8]) -> Result<Self, redb::Error> {
        let (commit, first) = row
            .split_first_chunk::<8>()
            .ok_or_else(|| damaged("an entry's row"))?;
        Ok(Self {
            commit: Commit(u64::from_be_bytes(*commit)),
            first: first.to_vec(),
        })
    }
}

/// A cached count and sketch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SketchRow {
    /// Always exact.
    pub(crate) count: u64,
    /// Removed events that may have set a register, making the sketch an overestimate.
    pub(crate) lowered: u64,
    pub(crate) sketch: Sketch,
}

impl SketchRow {
    pub(crate) fn encode(&self) -> [u8; SKETCH_BYTES] {
        let count = self.count.to_be_bytes();
        let lowered = self.lowered.to_be_bytes();
        concat(&[&count, &lowered, self.sketch.registers()])
    }

    pub(crate) fn decode(row: &[u8; SKETCH_BYTES]) -> Self {
        Self {
            count: u64::from_be_bytes(part(row, 0)),
            lowered: u64::from_be_bytes(part(row, 8)),
            sketch: Sketch::from_registers(part(row, 16)),
        }
    }
}
