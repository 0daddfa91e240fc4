//! Verifies a topic's copy, by samples or in full.

use futures_util::{StreamExt, TryStreamExt, stream};
use osier_core::{SetSum, WireEntry};

use crate::{
    error::{BucketError, Result},
    limit::REQUESTS_MAX,
    manifest::Manifest,
    segment::Segment,
    topic_copy::TopicCopy,
};

#[derive(Debug)]
pub struct Checked {
    pub manifest: Manifest,
    /// Bytes of intact segments that were downloaded.
    pub read_bytes: u64,
    /// One for each missing or corrupt segment.
    pub faults: Vec<BucketError>,
}

impl TopicCopy {
    /// Verifies the manifest and every segment. With `sample`, a random number, only the size, the
    /// index and one block of each segment are read.
    pub async fn check(&self, sample: Option<usize>) -> Result<Checked> {
        self.forget_lists();
        let manifest = self.manifest().await?;
        let mut results = stream::iter(manifest.segments.clone())
            .map(|segment| async move {
                match sample {
                    Some(number) => self.check_sample(&segment, number).await,
                    None => self.check_whole(&segment).await,
                }
            })
            .buffered(REQUESTS_MAX);
        let mut read_bytes = 0;
        let mut faults = Vec::new();
        while let Some(result) = results.next().await {
            match result {
                Ok(bytes) => read_bytes += bytes,
                Err(fault) if fault.is_damage() => faults.push(fault),
                Err(error) => return Err(error),
            }
        }
        Ok(Checked {
            manifest,
            read_bytes,
            faults,
        })
    }

    async fn check_sample(&self, segment: &Segment, number: usize) -> Result<u64> {
        if segment.is_placeholder() || !self.bucket.has(&segment.path(), segment.bytes()).await? {
            // Finds out what is wrong with it.
            return self.check_whole(segment).await;
        }
        let index = self.index(segment).await?;
        let at = number.checked_rem(index.len());
        let block = &index[at.ok_or_else(|| self.corrupt(segment, "it is empty"))?];
        self.open_block(segment, block, &self.fetch(segment, &block.extent).await?)?;
        Ok(u64::from(segment.index.len) + u64::from(block.extent.len))
    }

    pub(crate) async fn check_whole(&self, segment: &Segment) -> Result<u64> {
        let mut blocks = self.entries(vec![segment.clone()]);
        let mut set = SetSum::EMPTY;
        while let Some(entries) = blocks.try_next().await? {
            set.add(&entries.iter().map(WireEntry::hash).collect());
        }
        if set != segment.span.set {
            return Err(self.corrupt(segment, "its entries do not add up to its sum"));
        }
        Ok(segment.bytes())
    }
}
