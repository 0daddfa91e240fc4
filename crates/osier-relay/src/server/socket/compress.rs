//! Compresses outgoing messages (RFC 7692, section 7.2.1).
//!
//! A compressor takes hundreds of kilobytes, so it belongs to the thread. A connection borrows it
//! for a *burst* of messages, which may refer back to each other. Forgetting the earlier bursts
//! needs no agreement: the client merely keeps history that we don't use.

use std::{cell::Cell, io, sync::Arc};

use flate2::{Compress, Compression, FlushCompress};

use super::{inflate::TRAILER, negotiation::Deflate};

thread_local! {
    /// An idle compressor and its window bits.
    static SPARE: Cell<Option<(u8, Compress)>> = const { Cell::new(None) };
    static LAST_EVENT: Cell<Option<CompressedEvent>> = const { Cell::new(None) };
}

pub(super) struct Burst {
    window_bits: u8,
    no_context_takeover: bool,
    /// Borrowed on first use.
    compressor: Option<Compress>,
}

struct CompressedEvent {
    json: Arc<str>,
    window_bits: u8,
    payload: Vec<u8>,
}

impl Burst {
    pub(super) fn new(deflate: Deflate) -> Self {
        Self {
            window_bits: deflate.max_window_bits.unwrap_or(15),
            no_context_takeover: deflate.no_context_takeover,
            compressor: None,
        }
    }

    pub(super) fn compress(&mut self, message: &[u8]) -> io::Result<Vec<u8>> {
        let bits = self.window_bits;
        let compressor = self.compressor.get_or_insert_with(|| match SPARE.take() {
            Some((spare_bits, mut spare)) if spare_bits == bits => {
                spare.reset();
                spare
            }
            _ => Compress::new_with_window_bits(LEVEL, false, bits),
        });
        // More than the worst case of nine bits per byte, so that one call suffices.
        let mut payload = Vec::with_capacity(message.len() + message.len() / 4 + 64);
        compressor.compress_vec(message, &mut payload, FlushCompress::Sync)?;
        if payload.len() == payload.capacity() || !payload.ends_with(&TRAILER) {
            return Err(io::Error::other("the compressor left a message unfinished"));
        }
        payload.truncate(payload.len() - TRAILER.len());
        if self.no_context_takeover {
            self.release();
        }
        Ok(payload)
    }

    /// Compresses an `EVENT` message on its own. A live event goes to many subscriptions, so each
    /// thread compresses it once, and prepends each `head` as a stored block.
    pub(super) fn compress_shared(&mut self, head: &str, json: &Arc<str>) -> io::Result<Vec<u8>> {
        let window_bits = self.window_bits;
        let length = u16::try_from(head.len()).map_err(io::Error::other)?;
        // The compressor never sees `head`, so no reference may reach across it.
        self.release();
        let event = match LAST_EVENT.take() {
            Some(last) if Arc::ptr_eq(&last.json, json) && last.window_bits == window_bits => last,
            _ => CompressedEvent {
                json: Arc::clone(json),
                window_bits,
                payload: self.compress(format!("{json}]").as_bytes())?,
            },
        };
        self.release();
        // RFC 1951, section 3.2.4.
        let len = length.to_le_bytes();
        let nlen = (!length).to_le_bytes();
        let payload = [&[0][..], &len, &nlen, head.as_bytes(), &event.payload].concat();
        LAST_EVENT.set(Some(event));
        Ok(payload)
    }

    fn release(&mut self) {
        if let Some(compressor) = self.compressor.take() {
            SPARE.set(Some((self.window_bits, compressor)));
        }
    }
}

impl Drop for Burst {
    fn drop(&mut self) {
        self.release();
    }
}

/// Level 1 has only fixed codes, which cannot shorten hex. Higher levels gain little.
const LEVEL: Compression = Compression::new(2);
