//! Reads a zstd file, and names the format in errors, which libzstd does not.

use std::io::{self, BufReader, Read};

pub(super) struct ZstdReader<R: Read>(zstd::Decoder<'static, BufReader<R>>);

impl<R: Read> ZstdReader<R> {
    pub(super) fn new(input: R) -> io::Result<Self> {
        zstd::Decoder::new(input).map(Self)
    }
}

impl<R: Read> Read for ZstdReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0
            .read(buffer)
            .map_err(|cause| match cause.raw_os_error() {
                Some(_) => cause,
                None => io::Error::other(format!("the zstd data is damaged or cut off ({cause})")),
            })
    }
}
