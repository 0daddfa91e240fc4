//! Archiving a topic to a bucket, and checking the result.

use std::{collections::BTreeMap, time::Duration};

use osier_core::{NodeId, Role, Ticket, Timestamp, limit::TICKET_BUCKETS_MAX};
use osier_runtime::{random_bytes, wall_clock};
use tokio::time::timeout;

use super::{BucketUrl, Destination, ServiceError, TopicBuckets, error::Result, upload::Sent};
use crate::{BucketError, Manifest, TopicCopy, Uploaded};

/// How long a move waits for the bucket that it leaves.
const MOVE_TIME_MAX: Duration = Duration::from_secs(10);

/// A topic's copy in a bucket, after an upload or a check.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ArchiveReport {
    /// The bucket.
    pub url: String,
    /// The node that signed the copy.
    pub writer: NodeId,
    /// When it did so.
    pub as_of: Timestamp,
    /// Whether the writer knew its history to be complete. Otherwise the copy confirms nothing.
    pub complete: bool,
    /// Entries in the copy.
    pub entries: u64,
    /// Segments that hold them.
    pub segments: u64,
    /// The segments' stored size.
    pub bytes: u64,
    /// Bytes of segments that this upload sent, or this check read.
    pub transferred_bytes: u64,
    /// One sentence per fault that was found.
    pub faults: Vec<String>,
}

impl ArchiveReport {
    fn new(url: String, writer: NodeId, manifest: &Manifest, transferred_bytes: u64) -> Self {
        let mut faults = Vec::new();
        if manifest.marker.time.is_far_ahead_of(wall_clock()) {
            faults.push(
                "its head is dated in the future, so other nodes refuse it; check this clock and \
                 its writer's, and archive the topic again there"
                    .to_owned(),
            );
        }
        if let lost @ 1.. = manifest.lost_entries() {
            faults.push(format!("its writer has lost {lost} of the entries"));
        }
        Self {
            url,
            writer,
            as_of: manifest.marker.time,
            complete: manifest.marker.completeness.is_complete(),
            entries: manifest.marker.summary.set.count(),
            segments: manifest.segments.len() as u64,
            bytes: manifest.bytes(),
            transferred_bytes,
            faults,
        }
    }
}

impl TopicBuckets {
    /// Uploads the history now, and makes `to` the destination. `None` means the present one.
    pub async fn archive(&self, to: Option<Destination>) -> Result<ArchiveReport> {
        let buckets = &self.buckets;
        let uploads = self.uploads();
        let mut sent = uploads.sent.lock().await;
        let former = self.destination();
        let destination = if let Some(to) = &to {
            to.clone()
        } else {
            let present = self
                .destination()?
                .ok_or(ServiceError::NoBucket(self.id()))?;
            self.require_present(&present)?;
            present
        };
        let uploaded = self.upload_now(&destination, &mut sent).await;
        // A bucket that is ahead is this node's own, and the node now reads it there.
        if to.is_some()
            && matches!(
                uploaded,
                Ok(_) | Err(ServiceError::Bucket(BucketError::Ahead(_)))
            )
        {
            buckets.choices.set_destination(self.id(), to.as_ref())?;
            buckets.start_uploads();
            self.record_move(former.ok().flatten(), &destination).await;
        }
        let Uploaded {
            manifest,
            sent_bytes,
            ..
        } = self.report_if_ahead(&destination, uploaded).await?;
        self.report_upload(&destination, None);
        Ok(ArchiveReport::new(
            destination.url.to_string(),
            buckets.me,
            &manifest,
            sent_bytes,
        ))
    }

    /// Leaves word in the former bucket, so that a restore does not take it for the whole history.
    async fn record_move(&self, former: Option<Destination>, to: &Destination) {
        let recorded = timeout(MOVE_TIME_MAX, async {
            let present = self.recovery(to)?;
            if present.load_successor(self.id()).await != Ok(None) {
                present.save_successor(self.id(), None).await?;
            }
            if let Some(former) = former.filter(|former| former.url != to.url) {
                self.require_present(&former)?;
                let left = self.recovery(&former)?;
                let url = to.url.to_string();
                left.save_successor(self.id(), Some(&url)).await?;
            }
            Ok::<_, ServiceError>(())
        });
        // The former bucket's failure is often the reason for the move.
        if !matches!(recorded.await, Ok(Ok(()))) {
            tracing::warn!(topic = ?self.id(), "the former bucket does not say that it is outdated");
        }
    }

    /// Deletes what this node has uploaded of the topic, if it has a destination.
    pub async fn delete_copy(&self) -> Result<()> {
        let Some(to) = self.destination()? else {
            return Ok(());
        };
        let uploads = self.uploads();
        let _running = uploads.sent.lock().await;
        self.require_present(&to)?;
        let buckets = &self.buckets;
        let bucket = buckets.client(&(to.url.0, buckets.settings.credentials()))?;
        let copy = TopicCopy::for_node(&bucket, &self.ticket, buckets.me, &buckets.secret)?;
        Ok(copy.delete().await?)
    }

    /// Undoes [`Self::archive`], and returns the former destination.
    pub async fn stop_archiving(&self) -> Result<Destination> {
        let buckets = &self.buckets;
        let uploads = self.uploads();
        let mut sent = uploads.sent.lock().await;
        if buckets.settings.destination.is_some() && self.role() == Role::Archive {
            let why = "the setting bucket.url archives this topic; unset it first";
            return Err(BucketError::Invalid(why.to_owned()).into());
        }
        if self.store()?.offloading_topics()?.contains(&self.id()) {
            let why = "older entries may be only in the bucket; join the topic with another role, \
                       and let the node fetch them first";
            return Err(BucketError::Invalid(why.to_owned()).into());
        }
        let named = self.named_buckets()?.remove(&buckets.me);
        let former = match (self.destination()?, &named) {
            (Some(destination), _) => destination,
            (None, Some(url)) => Destination {
                url: url.parse()?,
                read_url: None,
            },
            (None, None) => return Err(ServiceError::NoBucket(self.id())),
        };
        if self.owner() == buckets.me && named.is_some() {
            self.announce(None).await?;
        }
        *sent = Sent::default();
        self.forget_upload_failures();
        buckets.choices.set_destination(self.id(), None)?;
        Ok(former)
    }

    /// Verifies this node's copy, or else the owner's, or else another writer's.
    pub async fn check_archive(
        &self,
        url: Option<&BucketUrl>,
        full: bool,
    ) -> Result<ArchiveReport> {
        let buckets = &self.buckets;
        let known = self.urls()?;
        let preference = |writer: &NodeId| (*writer == buckets.me, *writer == self.owner());
        let preferred = known.keys().copied().max_by_key(preference);
        let writer = match self.ticket.closed_space() {
            Some(_) => buckets.me,
            None => preferred.unwrap_or(self.owner()),
        };
        let chosen = url.cloned().or(buckets.chosen(self.id(), writer)?);
        let (url, copy) = match (chosen, known.get(&writer)) {
            (Some(url), _) => (
                url.to_string(),
                buckets.open_trusted(&self.ticket, writer, &url)?,
            ),
            (None, Some(url)) => (url.clone(), buckets.open_named(&self.ticket, writer, url)?),
            (None, None) => return Err(ServiceError::NoBucket(self.id())),
        };
        let sample = usize::from_le_bytes(random_bytes()?);
        let checked = copy.check((!full).then_some(sample)).await?;
        let mut report = ArchiveReport::new(url, writer, &checked.manifest, checked.read_bytes);
        report
            .faults
            .extend(checked.faults.iter().map(ToString::to_string));
        if self.holds_roster() {
            match copy.roster().await {
                Ok(_) => {}
                Err(fault) if fault.is_damage() => report.faults.push(fault.to_string()),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(report)
    }

    /// Names this topic's buckets in a ticket, as far as they fit. That of a closed topic names none
    /// (`BKT-209`).
    pub fn name_in(&self, mut ticket: Ticket) -> Result<Ticket> {
        if self.ticket.closed_space().is_some() {
            return Ok(ticket);
        }
        let mut buckets = Vec::from_iter(self.urls()?);
        // A new member trusts only the owner at first.
        buckets.sort_by_key(|(writer, _)| (*writer != self.owner(), *writer != self.buckets.me));
        for (writer, url) in buckets.iter().take(TICKET_BUCKETS_MAX) {
            ticket = ticket.with_bucket(*writer, url)?;
        }
        Ok(ticket)
    }

    /// Each writer's URL for readers, this node's included.
    fn urls(&self) -> Result<BTreeMap<NodeId, String>> {
        let mut buckets = self.named_buckets()?;
        if self.owner() != self.buckets.me {
            // Only the owner can withdraw a bucket, so this one may be abandoned.
            buckets.remove(&self.buckets.me);
        }
        buckets.extend(
            self.destination()?
                .map(|own| (self.buckets.me, own.announced().to_owned())),
        );
        Ok(buckets)
    }

    pub(super) fn named_buckets(&self) -> Result<BTreeMap<NodeId, String>> {
        Ok(self.access_list()?.buckets(&self.ticket))
    }

    /// Whether this node uploads the topic while it has this handle's role.
    pub fn has_destination(&self) -> Result<bool> {
        Ok(self.destination()?.is_some())
    }

    pub(super) fn destination(&self) -> Result<Option<Destination>> {
        self.buckets.destination(self.id(), self.role())
    }
}
