//! The bytes of the write-ahead log (`STO-217`).

use osier_core::{
    KeyedWrite, NodeId, Note, StoreId, TopicId, WireEntry, decode_canonical, encode_canonical,
};
use serde::{Deserialize, Serialize};

use crate::{
    commit::batch::{Batch, TopicBatch},
    error::{Cause, Result},
    log,
    schema::codec::{Field, Row, struct_fields},
    topic::note,
};

/// A disk sector. Records start at multiples of this. The kernel writes whole pages, which rewrites
/// earlier records with the same bytes, and that is safe only because sector writes are atomic.
pub(crate) const BLOCK: usize = 512;

/// Half the file. A larger batch would save no flush, and be written twice.
const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;

// The first byte of each block. Without it, a peer could craft an entry that looks like a record
// where it crosses into the next block.
const FIRST: u8 = 1;
const CONTINUED: u8 = 2;

/// The checksum and the payload's length.
const PREFIX_BYTES: usize = 32 + 4;

/// Where a record belongs. Its checksum covers this, so a stale or foreign record is never valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Position {
    file_id: [u8; 32],
    file_blocks: u16,
    /// The number of flushes since the file was created.
    epoch: u64,
    block: u16,
}
struct_fields!(Position: file_id, file_blocks, epoch, block);

impl Row for Position {
    const NAME: &'static str = "the position in the write-ahead log";
}

impl Position {
    /// The position of a new file's header. `seed` tells it from the store's earlier files.
    pub(crate) fn new(store: StoreId, seed: &[u8], file_bytes: u64) -> Self {
        Self {
            file_id: hash(store.as_bytes(), seed),
            file_blocks: u16::try_from(file_bytes / BLOCK as u64).expect("the WAL is small"),
            epoch: 0,
            block: 0,
        }
    }

    /// The first position after a flush. Block 0 keeps the header.
    pub(crate) fn rewound(self) -> Self {
        Self {
            epoch: self.epoch + 1,
            block: 1,
            ..self
        }
    }

    /// The position after a record here, or `None` if it does not fit.
    pub(super) fn after(self, payload: &[u8]) -> Option<Self> {
        let blocks = (PREFIX_BYTES + payload.len()).div_ceil(BLOCK - 1);
        let block = u16::try_from(usize::from(self.block) + blocks).ok()?;
        (block <= self.file_blocks).then_some(Self { block, ..self })
    }

    pub(super) fn offset(self) -> usize {
        usize::from(self.block) * BLOCK
    }

    pub(super) fn file_bytes(self) -> usize {
        usize::from(self.file_blocks) * BLOCK
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Payload {
    entries: Vec<WireEntry>,
    notes: Vec<(TopicId, NoteRow)>,
    deferred: bool,
}

#[derive(Serialize, Deserialize)]
enum NoteRow {
    Completeness([u8; 17]),
    Peer(NodeId, Vec<u8>),
    Written(KeyedWrite),
}

/// The payload for a batch, if it is small and has nothing but entries and notes (`STO-218`).
pub(crate) fn encode(batch: &Batch, deferred: bool) -> Option<Vec<u8>> {
    if batch.bytes() > BATCH_BYTES_MAX || batch.topics.values().any(TopicBatch::needs_flush) {
        return None;
    }
    let mut payload = Payload {
        deferred,
        ..Payload::default()
    };
    for (&topic, part) in &batch.topics {
        payload
            .entries
            .extend(part.entries.iter().map(|entry| entry.to_wire()));
        for note in &part.notes {
            let row = match note {
                Note::Completeness(record) => NoteRow::Completeness(note::encode(record)),
                Note::Peer(peer) => NoteRow::Peer(peer.node, note::encode_peer(peer)),
                Note::Written(write) => NoteRow::Written(write.clone()),
                Note::Ledger(_)
                | Note::Runs(_)
                | Note::Access(..)
                | Note::DropUnlinked
                | Note::SetAside
                | Note::Spare(_)
                | Note::Retracted(_)
                | Note::Reinstated(_)
                | Note::Dismissed(_)
                | Note::Roster(_) => return None,
            };
            payload.notes.push((topic, row));
        }
    }
    Some(encode_canonical(&payload))
}

/// The batches to replay. Only deferred ones are merged: others could get different log positions.
pub(super) fn decode(payloads: Vec<Vec<u8>>) -> Result<Vec<Batch>> {
    let mut batches = Vec::<Batch>::new();
    let mut was_deferred = false;
    for bytes in payloads {
        let payload: Payload =
            decode_canonical("WAL record", &bytes, bytes.len()).map_err(Cause::invalid)?;
        let mut batch = if was_deferred && payload.deferred {
            batches.pop().unwrap_or_default()
        } else {
            Batch::new()
        };
        was_deferred = payload.deferred;
        for wire in payload.entries {
            batch.push(log::trusted(wire)?);
        }
        for (topic, row) in payload.notes {
            let note = match row {
                NoteRow::Completeness(row) => Note::Completeness(note::decode(row)?),
                NoteRow::Written(write) => Note::Written(write),
                NoteRow::Peer(node, row) => Note::Peer(note::decode_peer(node, &row)?),
            };
            batch.keep_note(topic, note);
        }
        batches.push(batch);
    }
    Ok(batches)
}

/// The blocks of a record.
pub(crate) fn frame(at: Position, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).expect("the record fits the file");
    let record = [
        &hash(&at.encode(), payload)[..],
        &length.to_be_bytes(),
        payload,
    ]
    .concat();
    let mut blocks = Vec::with_capacity(record.len().div_ceil(BLOCK - 1) * BLOCK);
    for part in record.chunks(BLOCK - 1) {
        blocks.push(if blocks.is_empty() { FIRST } else { CONTINUED });
        blocks.extend_from_slice(part);
    }
    blocks.resize(blocks.len().next_multiple_of(BLOCK), 0);
    blocks
}

/// The payloads from `at` on, or what is wrong with the file.
pub(super) fn scan(file: &[u8], mut at: Position) -> Result<Vec<Vec<u8>>, &'static str> {
    let read = |at| unframe(file, at);
    let header = Position {
        epoch: 0,
        block: 0,
        ..at
    };
    // The header is never overwritten. Without it, a foreign file would pass for an empty log.
    read(header).ok_or("is corrupt or belongs to another store")?;
    let mut payloads = Vec::new();
    while let Some(payload) = read(at) {
        at = at.after(&payload).ok_or("is corrupt")?;
        payloads.push(payload);
    }
    // The first invalid record is normally the end of the log: zeros, a record of an earlier epoch,
    // or a torn write that was never acknowledged. But each record is synced before the next is
    // written, so a valid one further on proves that an acknowledged record was damaged.
    if (at.block..at.file_blocks).any(|block| read(Position { block, ..at }).is_some()) {
        return Err("is corrupt");
    }
    Ok(payloads)
}

/// The payload of the record at `at`, or `None` if there is no valid one.
fn unframe(file: &[u8], at: Position) -> Option<Vec<u8>> {
    let blocks = file.get(at.offset()..)?;
    let (checksum, length): ([u8; 32], u32) = Field::read(&mut blocks.strip_prefix(&[FIRST])?)?;
    let record = blocks.chunks(BLOCK).flat_map(|block| &block[1..]).copied();
    let payload: Vec<u8> = record.skip(PREFIX_BYTES).take(length as usize).collect();
    (hash(&at.encode(), &payload) == checksum).then_some(payload)
}

fn hash(prefix: &[u8], bytes: &[u8]) -> [u8; 32] {
    blake3::Hasher::new()
        .update(prefix)
        .update(bytes)
        .finalize()
        .into()
}
