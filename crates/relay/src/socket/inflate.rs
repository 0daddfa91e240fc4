//! Decompresses incoming messages (RFC 7692, section 7.2.2).

use std::{cell::RefCell, io};

use flate2::{Decompress, FlushDecompress, Status};
use tokio_tungstenite::tungstenite::{Error, error::CapacityError};

thread_local! {
    // Clients compress each message on its own, so they can share it.
    static DECOMPRESSOR: RefCell<Decompress> = RefCell::new(Decompress::new(false));
}

/// Stops at the first byte beyond `max_size`, however much more the payload would yield.
pub(super) fn inflate(payload: &[u8], max_size: usize) -> Result<Vec<u8>, Error> {
    let input = [payload, &TRAILER].concat();
    DECOMPRESSOR.with_borrow_mut(|decompressor| {
        decompressor.reset(false);
        let mut message = Vec::new();
        loop {
            let room = max_size + 1 - message.len();
            message.reserve_exact(room.min(message.len() + 3 * input.len()));
            let read = usize::try_from(decompressor.total_in()).unwrap_or(input.len());
            let status = decompressor
                .decompress_vec(&input[read..], &mut message, FlushDecompress::Sync)
                .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
            let size = message.len();
            if size > max_size {
                return Err(CapacityError::MessageTooLong { size, max_size }.into());
            }
            if status == Status::StreamEnd || size < message.capacity() {
                return Ok(message);
            }
        }
    })
}

/// The end of every flushed stream, which senders omit.
pub(super) const TRAILER: [u8; 4] = [0, 0, 0xff, 0xff];
