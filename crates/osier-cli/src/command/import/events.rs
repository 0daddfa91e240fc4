//! Sends events to the node in batches. It skips those it has, so there is nothing to resume.

use osier_api::{Imported, Topic};

use super::{BATCH_BYTES, report::Report};
use crate::{
    client::{Client, topic_path},
    failure::Result,
};

pub(super) struct EventWriter<'a> {
    node: &'a Client,
    path: String,
    batch: Vec<u8>,
    /// The input line of each event in the batch.
    lines: Vec<u64>,
}

impl<'a> EventWriter<'a> {
    pub(super) fn new(node: &'a Client, topic: &Topic) -> Self {
        Self {
            node,
            path: format!("{}/nostr", topic_path(topic.id.as_str())),
            batch: Vec::new(),
            lines: Vec::new(),
        }
    }

    pub(super) fn push(&mut self, line: u64, json: &[u8], report: &mut Report) -> Result {
        self.batch.extend_from_slice(json);
        self.batch.push(b'\n');
        self.lines.push(line);
        if self.batch.len() >= BATCH_BYTES {
            self.flush(report)?;
        }
        Ok(())
    }

    pub(super) fn flush(&mut self, report: &mut Report) -> Result {
        if self.batch.is_empty() {
            return Ok(());
        }
        let imported: Imported =
            self.node
                .post_bytes(&self.path, "application/x-ndjson", &self.batch)?;
        report.stored += imported.stored;
        report.held += imported.held;
        if let Some(warning) = &imported.warning {
            report.warn_once(warning);
        }
        // The node explains only the first refusals of a batch.
        let refused = report.refused + imported.refused;
        for (index, line) in (0..).zip(self.lines.drain(..)) {
            if let Some(refusal) = imported
                .reasons
                .iter()
                .find(|refusal| refusal.line == index)
            {
                report.refuse(line, &refusal.why);
            }
        }
        report.refused = refused;
        self.batch.clear();
        Ok(())
    }
}
