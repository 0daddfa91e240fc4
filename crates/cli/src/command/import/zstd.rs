//! Reads a whole zstd file. `ruzstd`'s own reader stops after one frame and ignores its checksum.

use std::io::{self, BufRead, Read};

use ruzstd::decoding::{
    BlockDecodingStrategy, FrameDecoder,
    errors::{FrameDecoderError, ReadFrameHeaderError},
};

pub(super) struct MultiFrameDecoder<R> {
    input: R,
    frame: FrameDecoder,
}

impl<R: BufRead> MultiFrameDecoder<R> {
    pub(super) fn new(input: R) -> Self {
        let frame = FrameDecoder::new();
        Self { input, frame }
    }

    /// Checks the finished frame and starts the next one. Returns false at the end of the input.
    fn next_frame(&mut self) -> io::Result<bool> {
        let stated = self.frame.get_checksum_from_data();
        if stated.is_some() && stated != self.frame.get_calculated_checksum() {
            return Err(damaged("wrong checksum"));
        }
        while !self.input.fill_buf()?.is_empty() {
            match self.frame.reset(&mut self.input) {
                Ok(()) => return Ok(true),
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                    length,
                    ..
                })) => io::copy(&mut (&mut self.input).take(length.into()), &mut io::sink())?,
                Err(error) => return Err(damaged(error)),
            };
        }
        Ok(false)
    }
}

impl<R: BufRead> Read for MultiFrameDecoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.frame.can_collect() == 0 {
            if self.frame.is_finished() && !self.next_frame()? {
                return Ok(0);
            }
            self.frame
                .decode_blocks(&mut self.input, BlockDecodingStrategy::UptoBlocks(1))
                .map_err(damaged)?;
        }
        self.frame.read(buffer)
    }
}

fn damaged(cause: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("the zstd data is damaged or cut off ({cause})"))
}
