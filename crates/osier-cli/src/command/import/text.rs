//! Appends text as entries, each exactly once even if the import is killed and repeated.
//!
//! The progress is saved before each batch, and the batch is written only if the node's own chain
//! still ends at the saved anchor. If it does not, the log shows which lines already arrived.

use std::collections::VecDeque;

use data_encoding::BASE64;
use osier::Position;
use osier_api::{Draft, Item, Publish, Topic, Written};

use super::{BATCH_BYTES, report::Report};
use crate::{
    client::{Client, topic_path},
    command::import::saved_progress::{Anchor, ProgressFile, SavedProgress},
    failure::Result,
};

/// Entries per request. Each costs a signature, however short it is.
const BATCH_ENTRIES: usize = 2048;

/// A line of the input and an index within it: an exported entry can hold several items.
type InputPosition = (u64, u64);

pub(super) struct TextWriter<'a> {
    node: &'a Client,
    topic: &'a str,
    file: Option<ProgressFile>,
    progress: SavedProgress,
    last: InputPosition,
    batch: VecDeque<(InputPosition, Vec<u8>)>,
    batch_bytes: usize,
}

impl<'a> TextWriter<'a> {
    pub(super) fn new(
        node: &'a Client,
        topic: &'a Topic,
        file: Option<ProgressFile>,
        restart: bool,
        report: &Report,
    ) -> Self {
        let saved = match &file {
            Some(file) if !restart => file.load(),
            _ => None,
        };
        if let Some(SavedProgress { lines, .. }) = saved {
            report.note(format_args!(
                "resuming an earlier import of this file after line {lines} (--restart begins at line 1)"
            ));
        }
        Self {
            node,
            topic: topic.id.as_str(),
            file,
            progress: saved.unwrap_or_else(|| SavedProgress {
                anchor: log_end(topic),
                ..SavedProgress::default()
            }),
            last: (0, 0),
            batch: VecDeque::new(),
            batch_bytes: 0,
        }
    }

    pub(super) fn push(&mut self, line: u64, text: Vec<u8>, report: &mut Report) -> Result {
        let (last_line, last_item) = self.last;
        let item = if line == last_line { last_item + 1 } else { 0 };
        self.last = (line, item);
        if self.last <= (self.progress.lines, self.progress.item) {
            report.lines_before += 1;
            return Ok(());
        }
        self.batch_bytes += text.len();
        self.batch.push_back((self.last, text));
        if self.batch_bytes >= BATCH_BYTES || self.batch.len() == BATCH_ENTRIES {
            self.flush(report)?;
        }
        Ok(())
    }

    pub(super) fn flush(&mut self, report: &mut Report) -> Result {
        while !self.batch.is_empty() {
            // If the import is killed after the append, the next run starts from this anchor. Its
            // append is refused, and `skip_written` finds the batch in the log.
            if let Some(file) = &self.file {
                file.save(&self.progress)?;
            }
            if self.try_append()? {
                let count = self.batch.len();
                self.advance(count);
                report.entries += count as u64;
                self.progress.anchor.own_seq += count as u64;
                self.progress.anchor.position = self.node.topic(self.topic)?.position;
            } else {
                self.skip_written(report)?;
            }
        }
        Ok(())
    }

    pub(super) fn remove_saved_progress(&self) -> Result {
        match &self.file {
            Some(file) => file.remove(),
            None => Ok(()),
        }
    }

    /// Returns false if the node has written something since the anchor.
    fn try_append(&self) -> Result<bool> {
        let own_seq = self.progress.anchor.own_seq;
        let path = format!("{}/entries?own_seq={own_seq}", topic_path(self.topic));
        let draft = |(_, text): &(_, Vec<u8>)| Draft::Base64 {
            base64: BASE64.encode(text),
        };
        let entries = self.batch.iter().map(draft).collect();
        let body = serde_json::to_vec(&Publish { entries, key: None }).expect("drafts are strings");
        let written: Option<Written> = self.node.post_bytes_if(&path, "application/json", &body)?;
        Ok(written.is_some())
    }

    /// Moves the anchor over the node's own newer entries, dropping those lines from the batch.
    fn skip_written(&mut self, report: &mut Report) -> Result {
        let anchor = self.progress.anchor.clone();
        let end = log_end(&self.node.topic(self.topic)?);
        let me = self.node.info()?.node;
        let position = |anchor: &Anchor| anchor.position.parse::<Position>().unwrap_or_default();
        // The log is shorter if it was deleted or restored from a backup meanwhile.
        if position(&anchor) <= position(&end) {
            for page in self
                .node
                .pages(self.topic, "arrival", Some(&anchor.position))
            {
                for entry in page?
                    .into_iter()
                    .filter(|entry| entry.author == me && entry.seq > anchor.own_seq)
                {
                    let Some((_, next)) = self.batch.front() else {
                        return Ok(());
                    };
                    // Another command may have written this entry. Then only the anchor moves.
                    if entry.items.first().and_then(Item::bytes).as_ref() == Some(next) {
                        self.advance(1);
                        report.lines_before += 1;
                    }
                    self.progress.anchor = Anchor {
                        position: entry.position.unwrap_or_default(),
                        own_seq: entry.seq,
                    };
                }
            }
        }
        if self.progress.anchor == anchor {
            self.progress.anchor = end;
        }
        Ok(())
    }

    /// Records that the first `count` lines of the batch are durable.
    fn advance(&mut self, count: usize) {
        for ((line, item), text) in self.batch.drain(..count) {
            self.progress.lines = line;
            self.progress.item = item;
            self.progress.bytes += text.len() as u64;
            self.batch_bytes -= text.len();
        }
    }
}

fn log_end(topic: &Topic) -> Anchor {
    Anchor {
        position: topic.position.clone(),
        own_seq: topic.own_seq,
    }
}
