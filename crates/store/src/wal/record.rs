//! The bytes of the write-ahead log (`STO-23`).

use osier_core::{WireEntry, decode_canonical, encode_canonical};
use osier_proto::StoreId;

use crate::{
    batch::{Batch, TopicBatch},
    codec::{Field, Row, struct_fields},
    error::{Cause, Result},
    log,
};

/// Records start at multiples of this, so a torn write cannot harm an earlier record.
pub(crate) const BLOCK: usize = 4096;

/// Larger batches amortise a checkpoint well enough, and are not worth writing twice.
const BATCH_BYTES_MAX: usize = 64 * 1024;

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
    /// The number of checkpoints since the file was created.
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

    /// The first position after a checkpoint.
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

/// The payload for a batch, if it is small and has nothing but entries.
pub(crate) fn encode(batch: &Batch) -> Option<Vec<u8>> {
    if batch.bytes() > BATCH_BYTES_MAX || batch.topics.values().any(TopicBatch::has_metadata) {
        return None;
    }
    let entries = batch.topics.values().flat_map(|topic| &topic.entries);
    let entries: Vec<WireEntry> = entries.map(|entry| entry.to_wire()).collect();
    Some(encode_canonical(&entries))
}

pub(super) fn decode(payload: &[u8]) -> Result<Batch> {
    let entries: Vec<WireEntry> =
        decode_canonical("WAL record", payload, payload.len()).map_err(Cause::invalid)?;
    let mut batch = Batch::new();
    for wire in entries {
        batch.push(log::trusted(wire)?);
    }
    Ok(batch)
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
    let mut blocks = Vec::with_capacity(BLOCK);
    for part in record.chunks(BLOCK - 1) {
        blocks.push(if blocks.is_empty() { FIRST } else { CONTINUED });
        blocks.extend_from_slice(part);
    }
    blocks.resize(blocks.len().next_multiple_of(BLOCK), 0);
    blocks
}

/// The payloads from `at` on, or what is wrong with the file.
pub(super) fn scan(file: &[u8], mut at: Position) -> Result<Vec<Vec<u8>>, &'static str> {
    let header = Position {
        epoch: 0,
        block: 0,
        ..at
    };
    unframe(file, header).ok_or("is corrupt or belongs to another store")?;
    let mut payloads = Vec::new();
    while let Some(payload) = unframe(file, at) {
        at = at.after(&payload).ok_or("is corrupt")?;
        payloads.push(payload);
    }
    // Each record is synced before the next is written, so a crash can tear only the last.
    if (at.block..at.file_blocks).any(|block| unframe(file, Position { block, ..at }).is_some()) {
        return Err("is corrupt");
    }
    Ok(payloads)
}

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
