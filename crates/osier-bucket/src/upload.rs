//! Brings a topic's copy up to date with the log, and never makes it worse (`BKT-5`, `BKT-203`).
//!
//! Segments go first, then lists, then the head, so an interruption leaves the previous manifest
//! intact. New history is published before anything is repaired or audited. The bucket itself says
//! what has been sent, and how far the audit has come.
//!
//! | module | purpose |
//! | --- | --- |
//! | `log` | reads the log, in short snapshots |
//! | `segments` | decides which stored segments stay, and sends the others |
//! | `publish` | reads and replaces the head |
//! | `audit`, `garbage` | compare old segments with the log, and delete replaced ones |

mod audit;
mod garbage;
mod log;
mod publish;
mod segments;

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use osier_core::{
    Checkpoint, Completeness, EntryHash, NodeId, NodeSecret, RunSnapshot, Signed, Timestamp,
    limit::FUTURE_SLACK_MS,
};
use osier_session::{BucketMarker, StorePoint};
use tokio::time::Instant;

pub use self::log::Log;
use self::publish::Published;
use crate::{
    error::{BucketError, Result},
    limit::AUDIT_EVERY_MS,
    manifest::Manifest,
    topic_copy::TopicCopy,
};

/// Keeps one copy up to date. A copy must have only one uploader.
#[derive(Debug)]
pub struct Uploader {
    copy: TopicCopy,
    last: Option<LastUpload>,
    stranded: Option<String>,
}

#[derive(Debug)]
pub struct Upload {
    pub log: Log,
    pub statement: Statement,
    /// Those that are in force.
    pub revocations: Arc<[Revocation]>,
    pub audit: Audit,
}

/// What the writer says of its log at one moment.
#[derive(Debug, Clone)]
pub struct Statement {
    /// Its time is the present.
    pub marker: BucketMarker,
    /// Where the log ended. Later entries are left to the next upload.
    pub point: StorePoint,
    /// The marker includes all of it.
    pub checkpoint: Signed<Checkpoint>,
    /// `None` if the checkpoint lists them all.
    pub runs: Option<RunSnapshot>,
}

/// An author whose entries after `last` have left the history (`ENT-40`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Revocation {
    pub author: NodeId,
    pub last: Option<EntryHash>,
}

/// When to compare the stored segments with the log, and to collect garbage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audit {
    /// All of them, in this upload.
    Now,
    /// One step per upload, beginning a day after the last audit.
    Daily,
    Later,
}

#[derive(Debug)]
pub struct Uploaded {
    pub manifest: Manifest,
    /// Bytes of the segments that were sent.
    pub sent_bytes: u64,
    /// Whether an audit has steps left.
    pub is_auditing: bool,
}

/// What the bucket is known to hold, so that an idle topic costs no requests.
#[derive(Debug)]
struct LastUpload {
    marker: BucketMarker,
    audited: Timestamp,
    has_lost_entries: bool,
    /// When it began, on both clocks.
    began: (Instant, Timestamp),
}

/// One call of [`Uploader::upload`].
struct Job<'a> {
    copy: &'a TopicCopy,
    secret: &'a NodeSecret,
    log: Log,
    statement: Statement,
    revocations: Arc<[Revocation]>,
    /// Whether any item arrived without its bytes, which the bucket may have (`CMP-43`).
    lacks_text: bool,
    sent_bytes: AtomicU64,
}

impl Uploader {
    pub fn new(copy: TopicCopy) -> Self {
        Self {
            copy,
            last: None,
            stranded: None,
        }
    }

    pub const fn topic_copy(&self) -> &TopicCopy {
        &self.copy
    }

    /// Whether it was made from this copy, or a clone.
    pub fn writes(&self, copy: &TopicCopy) -> bool {
        Arc::ptr_eq(&self.copy.keys, &copy.keys)
    }

    /// Whether an upload with this marker would find nothing to do.
    pub fn is_current(&self, marker: &BucketMarker, audit: Audit) -> bool {
        self.last.as_ref().is_some_and(|last| {
            let needs_repair = last.has_lost_entries || !self.copy.damaged.lock().is_empty();
            last.describes(marker) && !needs_repair && !audit.is_due(last.audited, marker.time)
        })
    }

    /// An unlisted segment that the last audit has kept, because the log lacks some of its entries.
    pub fn stranded(&self) -> Option<&str> {
        self.stranded.as_deref()
    }

    /// `secret` must be the writer's. Cancel-safe. After [`BucketError::Changed`], call it again
    /// with a new statement.
    pub async fn upload(&mut self, secret: &NodeSecret, upload: Upload) -> Result<Uploaded> {
        let audit = upload.audit;
        let now = upload.statement.marker.time;
        let began = (Instant::now(), now);
        // After a failure, nothing is known.
        let last = self.last.take();
        let job = Job::new(&self.copy, secret, upload).await?;
        let unchanged = last.filter(|last| last.describes(&job.statement.marker));
        let mut published = job.send_news(unchanged.map(|last| last.marker)).await?;
        if audit != Audit::Later {
            job.repair(&mut published).await?;
        }
        let mut is_auditing = false;
        if audit.is_due(published.manifest.audited(), now) {
            let outcome = job.audit(&mut published, audit).await?;
            is_auditing = !outcome.is_finished;
            if outcome.has_collected {
                self.stranded = outcome.stranded;
            }
        }
        let Published { manifest, .. } = published;
        self.last = Some(LastUpload {
            marker: manifest.marker.clone(),
            audited: manifest.audited(),
            has_lost_entries: manifest.lost_entries() > 0,
            began,
        });
        Ok(Uploaded {
            manifest,
            sent_bytes: job.sent_bytes.load(Ordering::Relaxed),
            is_auditing,
        })
    }
}

impl Audit {
    fn is_due(self, last: Timestamp, now: Timestamp) -> bool {
        match self {
            Self::Now => true,
            Self::Daily => now.as_millis().abs_diff(last.as_millis()) >= AUDIT_EVERY_MS,
            Self::Later => false,
        }
    }
}

impl LastUpload {
    /// Whether publishing `next` would tell readers nothing new.
    fn describes(&self, next: &BucketMarker) -> bool {
        let is_stronger =
            next.completeness.is_complete() && !self.marker.completeness.is_complete();
        self.marker.summary == next.summary && !is_stronger && !self.has_clock_jumped(next.time)
    }

    /// The head was then dated by a wrong clock, or the machine has slept.
    fn has_clock_jumped(&self, now: Timestamp) -> bool {
        let (instant, time) = self.began;
        let expected = Duration::from_millis(time.as_millis()) + instant.elapsed();
        let jump = expected.abs_diff(Duration::from_millis(now.as_millis()));
        jump > Duration::from_millis(FUTURE_SLACK_MS)
    }
}

impl<'a> Job<'a> {
    async fn new(copy: &'a TopicCopy, secret: &'a NodeSecret, upload: Upload) -> Result<Self> {
        copy.bucket.require_credentials()?;
        let read = |view: &dyn osier_session::View| {
            Ok((view.missing_text()?.items > 0, view.has_offloaded()?))
        };
        let (lacks_text, has_offloaded) = upload.log.read(read).await?;
        let marker = &upload.statement.marker;
        // A log that relies on the bucket must go on writing there, also after a loss.
        let is_partial = marker.completeness == Completeness::Partial && !has_offloaded;
        if is_partial || !marker.summary.coverage.is_complete() {
            return Err(BucketError::Incomplete);
        }
        Ok(Self {
            copy,
            secret,
            log: upload.log,
            statement: upload.statement,
            revocations: upload.revocations,
            lacks_text,
            sent_bytes: AtomicU64::new(0),
        })
    }

    const fn now(&self) -> Timestamp {
        self.statement.marker.time
    }
}
