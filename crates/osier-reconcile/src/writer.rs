//! Frame encoding.

use crate::{Bound, Fingerprint, Id, VERSION, varint};

/// Writes a frame range by range. The order of bounds is not checked, so tests can build invalid
/// frames.
#[derive(Debug, Clone)]
pub struct FrameWriter {
    bytes: Vec<u8>,
    last_time: u64,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Checkpoint {
    pub(crate) length: usize,
    last_time: u64,
}

impl Default for FrameWriter {
    fn default() -> Self {
        Self::new()
    }
}

impl FrameWriter {
    pub fn new() -> Self {
        Self {
            bytes: vec![VERSION],
            last_time: 0,
        }
    }

    pub fn skip(&mut self, upper: &Bound) {
        self.bound(upper);
        varint::write(&mut self.bytes, 0);
    }

    pub fn fingerprint(&mut self, upper: &Bound, fingerprint: &Fingerprint) {
        self.bound(upper);
        varint::write(&mut self.bytes, 1);
        self.bytes.extend(fingerprint);
    }

    pub fn ids(&mut self, upper: &Bound, ids: &[Id]) {
        self.bound(upper);
        varint::write(&mut self.bytes, 2);
        let count = u64::try_from(ids.len()).expect("a list has fewer than 2^64 ids");
        varint::write(&mut self.bytes, count);
        self.bytes.extend(ids.as_flattened());
    }

    /// Bytes so far, the version included.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether no range has been written.
    pub fn is_empty(&self) -> bool {
        self.bytes.len() == 1
    }

    pub fn finish(self) -> Vec<u8> {
        self.bytes
    }

    pub(crate) const fn checkpoint(&self) -> Checkpoint {
        Checkpoint {
            length: self.bytes.len(),
            last_time: self.last_time,
        }
    }

    pub(crate) fn rewind(&mut self, checkpoint: Checkpoint) {
        self.bytes.truncate(checkpoint.length);
        self.last_time = checkpoint.last_time;
    }

    fn bound(&mut self, bound: &Bound) {
        let time = bound.time();
        let code = if time == u64::MAX {
            0
        } else {
            // Cannot overflow: `time` is below `u64::MAX`.
            time.saturating_sub(self.last_time) + 1
        };
        self.last_time = time;
        varint::write(&mut self.bytes, code);
        let prefix = bound.prefix();
        let length = u64::try_from(prefix.len()).expect("at most 32");
        varint::write(&mut self.bytes, length);
        self.bytes.extend(prefix);
    }
}
