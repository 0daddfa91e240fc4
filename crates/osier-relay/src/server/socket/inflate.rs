//! Decompresses incoming messages (RFC 7692, section 7.2.2; `NOS-223`).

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
        let mut rest = &input[..];
        let mut streams = 0;
        loop {
            let room = max_size + 1 - message.len();
            if message.len() == message.capacity() {
                message.reserve_exact(room.min(message.len() + 3 * input.len()));
            }
            let before = decompressor.total_in();
            let status = decompressor
                .decompress_vec(rest, &mut message, FlushDecompress::Sync)
                .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
            let read = usize::try_from(decompressor.total_in() - before).unwrap_or(rest.len());
            rest = rest.get(read..).unwrap_or_default();
            let size = message.len();
            if size > max_size {
                return Err(CapacityError::MessageTooLong { size, max_size }.into());
            }
            // More blocks may follow a final one (section 7.2.1). At least the empty one does.
            if status == Status::StreamEnd && rest.len() > 1 + TRAILER.len() {
                streams += 1;
                if streams == STREAMS_MAX {
                    return Err(io::Error::new(
                        io::ErrorKind::InvalidData,
                        "too many final blocks",
                    )
                    .into());
                }
                decompressor.reset(false);
            } else if status == Status::StreamEnd || size < message.capacity() {
                return Ok(message);
            }
        }
    })
}

/// Each costs a reset of the decompressor, which a payload of two-byte streams would multiply.
const STREAMS_MAX: u32 = 256;

/// The end of every flushed stream, which senders omit.
pub(super) const TRAILER: [u8; 4] = [0, 0, 0xff, 0xff];
