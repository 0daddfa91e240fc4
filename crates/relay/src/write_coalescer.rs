//! Coalesces small writes. Unlike tungstenite's write buffer, this one is freed after each flush,
//! so idle connections cost no memory for writing.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::limit::WRITE_BYTES;

/// Buffers writes until a flush, or up to [`WRITE_BYTES`].
#[derive(Debug)]
pub(crate) struct WriteCoalescer<S> {
    stream: S,
    pending: Vec<u8>,
    written: usize,
}

impl<S: AsyncRead + AsyncWrite + Unpin> WriteCoalescer<S> {
    pub(crate) fn new(stream: S) -> Self {
        Self {
            stream,
            pending: Vec::new(),
            written: 0,
        }
    }

    pub(crate) fn has_pending(&self) -> bool {
        self.written < self.pending.len()
    }

    fn poll_drain(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.has_pending() {
            let rest = &self.pending[self.written..];
            match ready!(Pin::new(&mut self.stream).poll_write(cx, rest))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => self.written += count,
            }
        }
        self.pending = Vec::new();
        self.written = 0;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for WriteCoalescer<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for WriteCoalescer<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.pending.len() >= WRITE_BYTES {
            ready!(self.poll_drain(cx))?;
        }
        self.pending.extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_drain(cx))?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_drain(cx))?;
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn small_writes_go_together_and_the_buffer_goes_away() {
        let (near, mut far) = tokio::io::duplex(1 << 20);
        let mut writer = WriteCoalescer::new(near);
        for _ in 0..100 {
            writer.write_all(b"0123456789").await.unwrap();
        }
        assert!(writer.has_pending());
        writer.flush().await.unwrap();
        assert_eq!(writer.pending.capacity(), 0);
        let mut read = vec![0; 1_000];
        far.read_exact(&mut read).await.unwrap();
        assert!(read.starts_with(b"01234567890"));
    }

    #[tokio::test]
    async fn the_buffer_is_bounded() {
        let (near, mut far) = tokio::io::duplex(1_000);
        let mut writer = WriteCoalescer::new(near);
        let chunk = vec![7; 40_000];
        writer.write_all(&chunk).await.unwrap();
        writer.write_all(&chunk).await.unwrap();
        assert_eq!(writer.pending.len(), 80_000);
        // A third has to wait for the reader.
        let third = tokio::time::timeout(std::time::Duration::ZERO, writer.write_all(&chunk));
        assert!(third.await.is_err());
        let reader = tokio::spawn(async move {
            let mut read = Vec::new();
            far.read_to_end(&mut read).await.map(|_| read.len())
        });
        writer.write_all(&chunk).await.unwrap();
        writer.shutdown().await.unwrap();
        assert_eq!(reader.await.unwrap().unwrap(), 120_000);
    }
}
