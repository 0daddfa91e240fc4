//! A topic's history in object storage.

use osier::BucketOutcome;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Hex, hex};

/// A bucket that this node may read a topic from.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Bucket {
    /// The node that writes and signs it.
    pub writer: Hex,
    pub url: String,
    pub outcome: BucketOutcome,
    /// When the writer signed it, in milliseconds since 1970.
    pub as_of: Option<u64>,
    /// Why it failed or confirms nothing, in a sentence for people.
    pub problem: Option<String>,
}

impl Bucket {
    pub(crate) fn new(state: &osier::BucketState) -> Self {
        Self {
            writer: hex(state.writer),
            url: state.url.clone(),
            outcome: state.outcome,
            as_of: state.as_of.map(osier::Timestamp::as_millis),
            problem: state.problem.clone(),
        }
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ArchiveDestination {
    /// `s3://`, `gs://`, `az://` or `file://`; the present destination when left out.
    pub url: Option<String>,
    /// Where others read the same objects, if not at `url`.
    pub read_url: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckArchive {
    /// The topic's bucket when left out.
    pub url: Option<String>,
    /// Downloads everything, instead of one block of each segment.
    pub full: Option<bool>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NamedBucket {
    /// Null withdraws the bucket.
    pub url: Option<String>,
}

/// A topic's copy in a bucket, after an upload or a check.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ArchiveReport {
    pub topic: Hex,
    pub url: String,
    /// The node that signed the copy.
    pub writer: Hex,
    /// When it did so, in milliseconds since 1970.
    pub as_of: u64,
    /// Whether the writer knew its history to be complete. Otherwise the copy confirms nothing.
    pub complete: bool,
    pub entries: u64,
    /// How many more entries this node holds.
    pub behind: u64,
    pub segments: u64,
    /// The segments' stored size.
    pub bytes: u64,
    /// Bytes of segments that the upload sent, or the check read.
    pub transferred_bytes: u64,
    /// One sentence per fault that a check found.
    pub faults: Vec<String>,
}

impl ArchiveReport {
    pub fn new(report: osier::ArchiveReport, topic: &osier::TopicInfo) -> Self {
        Self {
            topic: hex(topic.id),
            url: report.url,
            writer: hex(report.writer),
            as_of: report.as_of.as_millis(),
            complete: report.complete,
            entries: report.entries,
            behind: topic.entries.saturating_sub(report.entries),
            segments: report.segments,
            bytes: report.bytes,
            transferred_bytes: report.transferred_bytes,
            faults: report.faults,
        }
    }
}
