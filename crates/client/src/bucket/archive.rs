//! Archiving a topic to a bucket, and checking the result.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use osier_bucket::{Audit, BucketError, Manifest, Recovery, Upload, Uploaded};
use osier_core::{
    Completeness, Control, NodeId, Role, Ticket, Timestamp, Writing, limit::TICKET_BUCKETS_MAX,
};
use osier_engine::{BucketOutcome, BucketState, TopicPhase, TopicState};
use osier_node::{BucketSnapshot, random_bytes};
use osier_proto::{BucketMarker, Summary};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::{BucketUrl, Destination, members::Members, restore::RecoveryRecord};
use crate::{
    error::{Error, Result},
    topic::Topic,
};

/// How long an explicit upload waits for the other archives to answer: their search, and a moment.
const VERDICT_WAIT_MAX: Duration = Duration::from_secs(6);

const VERDICT_POLL: Duration = Duration::from_millis(100);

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
    /// One sentence per fault that a check found.
    pub faults: Vec<String>,
}

impl ArchiveReport {
    fn new(url: String, writer: NodeId, manifest: &Manifest, transferred_bytes: u64) -> Self {
        Self {
            url,
            writer,
            as_of: manifest.marker.time,
            complete: manifest.marker.completeness.is_complete(),
            entries: manifest.marker.summary.set.count(),
            segments: manifest.segments.len() as u64,
            bytes: manifest.bytes(),
            transferred_bytes,
            faults: Vec::new(),
        }
    }
}

/// The state of one topic's uploads.
#[derive(Debug, Default)]
pub(super) struct Uploads {
    /// Locked during an upload.
    last: tokio::sync::Mutex<Option<LastUpload>>,
    /// Set while scheduled uploads fail.
    failure: Mutex<Option<BucketState>>,
}

/// What the bucket is known to hold, so that an idle topic costs no requests.
#[derive(Debug)]
struct LastUpload {
    records: Records,
    summary: Summary,
    complete: bool,
    audited: Timestamp,
}

/// What a restore needs besides the entries.
#[derive(Debug, PartialEq)]
struct Records {
    topic: RecoveryRecord,
    members: Option<Members>,
}

impl LastUpload {
    fn new(records: Records, manifest: &Manifest) -> Self {
        Self {
            records,
            summary: manifest.marker.summary,
            complete: manifest.marker.completeness.is_complete(),
            audited: manifest.audited(),
        }
    }

    fn is_current(&self, now: &BucketMarker, audit: Audit) -> bool {
        self.summary == now.summary
            && (self.complete || !now.completeness.is_complete())
            && !audit.is_due(self.audited, now.time)
    }
}

impl Topic {
    /// Uploads the history to a bucket, and keeps it up to date whenever this node runs. Tickets
    /// then name the bucket. `None` means the present destination.
    ///
    /// # Errors
    /// If this node lacks part of the history, or the bucket fails. The next call resumes.
    pub async fn archive(&self, to: Option<Destination>) -> Result<ArchiveReport> {
        let (buckets, uploads) = (&self.inner.buckets, self.uploads());
        let mut last = uploads.last.lock().await;
        let destination = match &to {
            Some(to) => to.clone(),
            None => self.destination()?.ok_or(Error::NoBucket(self.id()))?,
        };
        // A failure below may leave the topic announced elsewhere, which the schedule then undoes.
        *last = None;
        self.wait_for_verdict().await?;
        let records = self.records(&destination).await?;
        self.save_records(&destination, &records).await?;
        let uploaded = self.upload_and_announce(&destination, Audit::Now).await;
        // A bucket that is ahead is this node's own, and the node now reads it there.
        if to.is_some() && matches!(uploaded, Ok(_) | Err(Error::Bucket(BucketError::Ahead(_)))) {
            buckets.home.set_destination(self.id(), to.as_ref())?;
            self.inner.start_uploads();
        }
        let Uploaded {
            manifest,
            sent_bytes,
        } = self.report_if_ahead(&destination, uploaded).await?;
        *last = Some(LastUpload::new(records, &manifest));
        *uploads.failure.lock() = None;
        Ok(ArchiveReport::new(
            destination.url.to_string(),
            buckets.me,
            &manifest,
            sent_bytes,
        ))
    }

    /// Undoes [`Topic::archive`], and returns the former destination. Its objects stay.
    ///
    /// # Errors
    /// If there is none, the node's settings require one, or the disk fails.
    pub async fn stop_archiving(&self) -> Result<Destination> {
        let (buckets, uploads) = (&self.inner.buckets, self.uploads());
        let mut last = uploads.last.lock().await;
        if buckets.settings.destination.is_some() && self.role() == Role::Archive {
            let why = "the setting bucket.url archives this topic; unset it first";
            return Err(BucketError::Invalid(why.to_owned()).into());
        }
        if self
            .inner
            .store()?
            .offloading_topics()?
            .contains(&self.id())
        {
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
            (None, None) => return Err(Error::NoBucket(self.id())),
        };
        if self.owner() == buckets.me && named.is_some() {
            self.name_bucket(buckets.me, None).await?;
        }
        (*last, *uploads.failure.lock()) = (None, None);
        buckets.home.set_destination(self.id(), None)?;
        Ok(former)
    }

    /// Tells all members where `writer` keeps the history, or with `None` that it no longer does.
    ///
    /// # Errors
    /// As [`Topic::grant`].
    pub async fn name_bucket(&self, writer: NodeId, url: Option<&BucketUrl>) -> Result<()> {
        let url = url.map(BucketUrl::to_string);
        self.publish_control(&Control::Bucket { writer, url })
            .await?;
        Ok(())
    }

    /// Verifies this node's copy, or else the owner's, or else another writer's, optionally at
    /// another `url`. Unless `full` is set, it downloads one random block of each segment.
    ///
    /// # Errors
    /// If there is no bucket, it fails, or its manifest is missing or corrupt.
    pub async fn check_archive(
        &self,
        url: Option<&BucketUrl>,
        full: bool,
    ) -> Result<ArchiveReport> {
        let (buckets, known) = (&self.inner.buckets, self.buckets()?);
        let preference = |it: &NodeId| (*it == buckets.me, *it == self.owner());
        let writer = known
            .keys()
            .copied()
            .max_by_key(preference)
            .unwrap_or(self.owner());
        let chosen = url.cloned().or(buckets.chosen(self.id(), writer)?);
        let (url, archive) = match (chosen, known.get(&writer)) {
            (Some(url), _) => (
                url.to_string(),
                buckets.open_trusted(&self.ticket, writer, &url)?,
            ),
            (None, Some(url)) => (url.clone(), buckets.open_named(&self.ticket, writer, url)?),
            (None, None) => return Err(Error::NoBucket(self.id())),
        };
        let sample = usize::from_le_bytes(random_bytes()?);
        let checked = archive.check((!full).then_some(sample)).await?;
        Ok(ArchiveReport {
            faults: checked.faults.iter().map(ToString::to_string).collect(),
            ..ArchiveReport::new(url, writer, &checked.manifest, checked.read_bytes)
        })
    }

    /// Names this topic's buckets in a ticket, as far as they fit.
    pub(crate) fn with_buckets(&self, mut ticket: Ticket) -> Result<Ticket> {
        let mut buckets = Vec::from_iter(self.buckets()?);
        // A new member trusts only the owner at first.
        buckets.sort_by_key(|(writer, _)| (*writer != self.owner(), *writer != self.inner.id()));
        for (writer, url) in buckets.iter().take(TICKET_BUCKETS_MAX) {
            ticket = ticket.with_bucket(*writer, url)?;
        }
        Ok(ticket)
    }

    /// Each writer's URL for readers, this node's included.
    fn buckets(&self) -> Result<BTreeMap<NodeId, String>> {
        let mut buckets = self.named_buckets()?;
        if self.owner() != self.inner.id() {
            // Only the owner can withdraw a bucket, so this one may be abandoned.
            buckets.remove(&self.inner.id());
        }
        buckets.extend(
            self.destination()?
                .map(|it| (self.inner.id(), it.announced().to_owned())),
        );
        Ok(buckets)
    }

    /// Adds a failing upload to the engine's state, which knows only of reads.
    pub(crate) fn with_upload_failure(&self, mut state: TopicState) -> TopicState {
        let uploads = self.inner.buckets.uploads.lock().get(&self.id()).cloned();
        if let Some(failure) = uploads.and_then(|it| it.failure.lock().clone()) {
            state
                .buckets
                .retain(|it| it.writer != failure.writer || it.outcome != BucketOutcome::Unread);
            state.buckets.push(failure);
        }
        state
    }

    /// Uploads whatever has changed, if the topic has a destination.
    pub(super) async fn refresh_archive(&self, audit: Audit) -> Result<()> {
        let uploads = self.uploads();
        // An explicit upload is under way.
        let Ok(mut last) = uploads.last.try_lock() else {
            return Ok(());
        };
        let Some(destination) = self.destination()? else {
            return Ok(());
        };
        let result = self.upload_changes(&destination, &mut last, audit).await;
        *uploads.failure.lock() = result.as_ref().err().map(|error| BucketState {
            writer: self.inner.id(),
            url: destination.url.to_string(),
            outcome: BucketOutcome::Failed,
            as_of: None,
            received: 0,
            expected: None,
            problem: Some(format!("cannot upload: {error}")),
            retry_ms: None,
        });
        result
    }

    async fn upload_changes(
        &self,
        to: &Destination,
        last: &mut Option<LastUpload>,
        audit: Audit,
    ) -> Result<()> {
        let records = self.records(to).await?;
        let node = self.inner.node().await?;
        let now = node.bucket_snapshot(self.id()).await?.marker;
        if last.as_ref().is_none_or(|it| it.records != records) {
            self.save_records(to, &records).await?;
        }
        // Other settings may change the URL that members are told.
        let is_current =
            |it: &&mut LastUpload| it.records.topic == records.topic && it.is_current(&now, audit);
        if let Some(last) = last.as_mut().filter(is_current) {
            last.records = records;
            return Ok(());
        }
        let uploaded = self.upload_and_announce(to, audit).await;
        let uploaded = self.report_if_ahead(to, uploaded).await?;
        *last = Some(LastUpload::new(records, &uploaded.manifest));
        Ok(())
    }

    /// A node that has just started may need an answer from the other archives. Without it, the
    /// copy would confirm nothing.
    async fn wait_for_verdict(&self) -> Result<()> {
        let (node, deadline) = (self.inner.node().await?, Instant::now() + VERDICT_WAIT_MAX);
        while Instant::now() < deadline {
            let marker = node.bucket_snapshot(self.id()).await?.marker;
            let phase = node.state(self.id()).await.map(|state| state.phase);
            let is_open = matches!(phase, Some(TopicPhase::Syncing | TopicPhase::Behind));
            if !is_open || !matches!(marker.completeness, Completeness::Outdated { .. }) {
                break;
            }
            sleep(VERDICT_POLL).await;
        }
        Ok(())
    }

    /// A bucket that has more than the store proves that the store has lost entries (`STO-22`).
    async fn report_if_ahead(
        &self,
        to: &Destination,
        result: Result<Uploaded>,
    ) -> Result<Uploaded> {
        if let Err(Error::Bucket(BucketError::Ahead(_))) = &result {
            let node = self.inner.node().await?;
            node.bucket_ahead(self.id(), to.announced().to_owned())
                .await?;
        }
        result
    }

    /// Members hear of a bucket only once it holds the history.
    async fn upload_and_announce(&self, to: &Destination, audit: Audit) -> Result<Uploaded> {
        let (writer, url) = (self.inner.id(), Some(to.announced().to_owned()));
        let history = self.upload(to, audit).await?;
        // An empty topic stays empty, so that it still yields its name to a joined one.
        if self.owner() != writer
            || history.manifest.segments.is_empty()
            || self.named_buckets()?.remove(&writer) == url
        {
            return Ok(history);
        }
        self.publish_control(&Control::Bucket { writer, url })
            .await?;
        let mut all = self.upload(to, Audit::Later).await?;
        all.sent_bytes += history.sent_bytes;
        Ok(all)
    }

    async fn upload(&self, to: &Destination, audit: Audit) -> Result<Uploaded> {
        let archive = self
            .inner
            .buckets
            .open_trusted(&self.ticket, self.inner.id(), &to.url)?;
        let node = self.inner.node().await?;
        let BucketSnapshot {
            view,
            marker,
            checkpoint,
        } = node.bucket_snapshot(self.id()).await?;
        let upload = Upload {
            view: Box::new(view),
            marker,
            checkpoint,
            revoked: self.ever_revoked()?,
            audit,
        };
        Ok(archive.upload(self.inner.secret(), upload).await?)
    }

    /// The authors whose entries may have left the history. A new grant does not bring them back.
    fn ever_revoked(&self) -> Result<Arc<[NodeId]>> {
        let rows = self.inner.store()?.control(self.id())?;
        let revoked = rows
            .iter()
            .filter_map(|row| match Control::parse(&row.bytes) {
                Ok(Control::Revoke { node, .. }) if self.ticket.writing() == Writing::Granted => {
                    Some(node)
                }
                _ => None,
            });
        Ok(revoked.collect())
    }

    async fn records(&self, to: &Destination) -> Result<Records> {
        // A node that has lost entries may have forgotten members too, and the bucket has not.
        let is_recovering = self.completion().await.is_some_and(|it| it.is_recovering);
        let members = Members::of(&self.inner.store()?, self.id())?;
        Ok(Records {
            topic: RecoveryRecord::of(self, to)?,
            members: (!is_recovering).then_some(members),
        })
    }

    async fn save_records(&self, to: &Destination, records: &Records) -> Result<()> {
        let buckets = &self.inner.buckets;
        let bucket = buckets.client(&(to.url.0.clone(), buckets.settings.credentials()))?;
        let recovery = Recovery::new(&bucket, self.inner.secret())?;
        recovery.save(self.id(), &records.topic).await?;
        if let Some(members) = &records.members {
            recovery.save_members(self.id(), members).await?;
        }
        Ok(())
    }

    fn uploads(&self) -> Arc<Uploads> {
        Arc::clone(
            self.inner
                .buckets
                .uploads
                .lock()
                .entry(self.id())
                .or_default(),
        )
    }

    fn named_buckets(&self) -> Result<BTreeMap<NodeId, String>> {
        Ok(self.access_list()?.buckets(&self.ticket))
    }

    fn destination(&self) -> Result<Option<Destination>> {
        self.inner.buckets.destination(self.id(), self.role())
    }
}
