//! A body of lines, each an entry, appended as they arrive.

use std::time::Duration;

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use osier::{EntryHash, Topic};
use osier_api::{Written, hex};
use osier_task::timeout;
use tokio::sync::RwLock;

use crate::{
    error::{ApiError, ApiResult},
    limit,
};

/// Appends each non-empty line. Holds `writes` while writing, but not while waiting for input.
pub(crate) async fn append(
    topic: &Topic,
    body: Body,
    writes: Option<&RwLock<()>>,
) -> ApiResult<Written> {
    let mut body = body.into_data_stream();
    let mut writer = LineWriter {
        topic,
        writes,
        batch: Vec::new(),
        bytes: 0,
        written: 0,
        last: None,
    };
    let mut lines = Lines::default();
    loop {
        let waited = timeout(Duration::from_millis(limit::BATCH_DELAY_MS), body.next()).await;
        let chunk = if let Ok(chunk) = waited {
            chunk
        } else {
            // The producer is slow: publish what it has sent so far.
            writer.flush().await?;
            body.next().await
        };
        let Some(chunk) = chunk else { break };
        let chunk = chunk.map_err(|error| truncated_body(writer.written, &error))?;
        lines.push(&chunk);
        while let Some(line) = lines.next() {
            writer.add(line).await?;
        }
    }
    if let Some(line) = lines.rest() {
        writer.add(line).await?;
    }
    writer.flush().await?;
    Ok(Written::Lines {
        entries: writer.written,
        last: writer.last.map(hex),
        position: topic.info().await?.end.to_string(),
    })
}

pub(super) fn truncated_body(written: u64, error: &axum::Error) -> ApiError {
    let error = format!("the body broke off after {written} entries: {error}");
    let hint = "send what is missing again, at most 16 MiB a request";
    ApiError::bad(error, hint)
}

struct LineWriter<'a> {
    topic: &'a Topic,
    writes: Option<&'a RwLock<()>>,
    batch: Vec<Bytes>,
    bytes: usize,
    written: u64,
    last: Option<EntryHash>,
}

impl LineWriter<'_> {
    async fn add(&mut self, line: Bytes) -> ApiResult<()> {
        let full = self.bytes + line.len() > limit::BATCH_BYTES_MAX;
        if !self.batch.is_empty() && (full || self.batch.len() == limit::BATCH_LINES_MAX) {
            self.flush().await?;
        }
        self.bytes += line.len();
        self.batch.push(line);
        Ok(())
    }

    async fn flush(&mut self) -> ApiResult<()> {
        if self.batch.is_empty() {
            return Ok(());
        }
        super::check_sizes(&self.batch)?;
        let _writing = super::read_lock(self.writes).await;
        let hashes = self
            .topic
            .publish_many(std::mem::take(&mut self.batch))
            .await?;
        self.bytes = 0;
        self.written += hashes.len() as u64;
        self.last = hashes.last().copied();
        Ok(())
    }
}

/// Cuts chunks into lines. Holds one chunk and one unfinished line, both bounded by the request.
#[derive(Debug, Default)]
struct Lines {
    held: BytesMut,
    /// Bytes of `held` that are known to hold no line end.
    seen: usize,
}

impl Lines {
    fn push(&mut self, chunk: &[u8]) {
        self.held.extend_from_slice(chunk);
    }

    /// The next whole line that is not empty, without its end.
    fn next(&mut self) -> Option<Bytes> {
        loop {
            let found = self.held[self.seen..]
                .iter()
                .position(|byte| *byte == b'\n');
            let Some(at) = found else {
                self.seen = self.held.len();
                return None;
            };
            let line = self.held.split_to(self.seen + at + 1).freeze();
            self.seen = 0;
            if let Some(line) = trim(line) {
                return Some(line);
            }
        }
    }

    /// What follows the last line end.
    fn rest(&mut self) -> Option<Bytes> {
        trim(self.held.split().freeze())
    }
}

/// The line without its end; none if nothing is left.
fn trim(mut line: Bytes) -> Option<Bytes> {
    for end in *b"\n\r" {
        if line.last() == Some(&end) {
            line.truncate(line.len() - 1);
        }
    }
    (!line.is_empty()).then_some(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_may_span_chunks() {
        let mut lines = Lines::default();
        let mut found = Vec::new();
        for chunk in ["ab", "c\n\nde", "f\r\n", "\ng\nlast"] {
            lines.push(chunk.as_bytes());
            while let Some(line) = lines.next() {
                found.push(line);
            }
        }
        found.extend(lines.rest());
        assert_eq!(found, ["abc", "def", "g", "last"]);
        assert_eq!(lines.rest(), None);
    }
}
