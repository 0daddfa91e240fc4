//! Carries out a topic's uploads. [`Uploader`] decides what to send.

use std::{collections::BTreeMap, pin::pin, sync::Arc, time::Duration};

use osier_core::{Completeness, Control, TopicId, Writing};
use osier_runtime::{BucketSnapshot, Health};
use osier_session::{Source, View, ViewError};
use osier_status::{BucketOutcome, BucketState, TopicPhase, TopicState};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::{
    Buckets, Destination, ServiceError, TopicBuckets,
    error::{Result, catching_panics},
    members::Members,
    restore::RecoveryRecord,
};
use crate::{Audit, BucketError, Log, Recovery, Revocation, Statement, Upload, Uploaded, Uploader};

/// How long an explicit upload waits for the other archives to answer: the wait for providers, and a moment.
const VERDICT_WAIT_MAX: Duration = Duration::from_secs(6);

const VERDICT_POLL: Duration = Duration::from_millis(100);

/// Attempts of one upload, while entries keep leaving the log.
const ATTEMPTS_MAX: usize = 4;

/// How long the small records may take before the bucket is reported. Its retries take minutes.
const SLOW_AFTER: Duration = Duration::from_secs(10);

const PART: &str = "upload";

/// The state of one topic's uploads.
#[derive(Debug, Default)]
pub(super) struct Uploads {
    /// Locked during an upload.
    pub(super) sent: tokio::sync::Mutex<Sent>,
    /// Of a closed space's control topic. Locked while any of its topics uploads the roster.
    pub(super) roster: tokio::sync::Mutex<()>,
    /// Set while scheduled uploads fail.
    failure: Mutex<Option<BucketState>>,
}

/// What the bucket is known to hold, so that an idle topic costs no requests.
#[derive(Debug, Default)]
pub(super) struct Sent {
    uploader: Option<Uploader>,
    records: Option<Records>,
}

/// What a restore needs besides the entries.
#[derive(Debug, PartialEq)]
struct Records {
    topic: RecoveryRecord,
    members: Option<Members>,
    /// The length of the journal, if this topic holds a roster. It only grows.
    roster_rows: usize,
}

/// Takes the store anew for each snapshot, so that a request that hangs does not keep it open.
impl Source for Buckets {
    fn view(&self, topic: TopicId) -> Result<Box<dyn View>, ViewError> {
        let stopped = |error: ServiceError| ViewError {
            doing: "taking a snapshot",
            cause: error.to_string(),
        };
        self.store().map_err(stopped)?.view(topic)
    }
}

impl Buckets {
    /// Adds a failing upload to the engine's state, which knows only of reads.
    pub fn add_upload_failure(&self, topic: TopicId, state: &mut TopicState) {
        let Some(uploads) = self.uploads.lock().get(&topic).cloned() else {
            return;
        };
        let Some(failure) = uploads.failure.lock().clone() else {
            return;
        };
        state.buckets.retain(|bucket| {
            bucket.writer != failure.writer || bucket.outcome != BucketOutcome::Unread
        });
        state.buckets.push(failure);
    }
}

impl TopicBuckets {
    /// Uploads and audits everything, as a person has asked.
    pub(super) async fn upload_now(&self, to: &Destination, sent: &mut Sent) -> Result<Uploaded> {
        // A failure below may leave the topic announced elsewhere, which the schedule then undoes.
        *sent = Sent::default();
        self.wait_for_verdict().await?;
        let records = self.records(to).await?;
        self.save_records(to, &records).await?;
        let uploaded = self.upload_and_announce(to, sent, Audit::Now).await?;
        // A member that has just joined reaches the store a moment later.
        let latest = self.records(to).await?;
        if latest != records {
            self.save_records(to, &latest).await?;
        }
        sent.records = Some(latest);
        Ok(uploaded)
    }

    /// Uploads whatever has changed, if the topic has a destination. Returns whether an audit has
    /// steps left.
    pub(super) async fn refresh_copy(&self, audit: Audit) -> bool {
        let destination = match self.destination() {
            Ok(None) => return false,
            Ok(Some(destination)) => destination,
            Err(error) => {
                self.upload_health("").fail(self.buckets.explain(&error));
                return false;
            }
        };
        let uploads = self.uploads();
        // An explicit upload is under way.
        let Ok(mut sent) = uploads.sent.try_lock() else {
            return false;
        };
        let result = catching_panics(self.upload_changes(&destination, &mut sent, audit)).await;
        self.report_upload(&destination, result.as_ref().err());
        let stranded = sent.uploader.as_ref().and_then(Uploader::stranded);
        match stranded {
            None => self.upload_health("stranded").succeed(),
            Some(path) => self.upload_health("stranded").warn(format_args!(
                "{path} in the bucket has entries that this node lacks, and no head lists it; {}",
                self.buckets.advice.repair_bucket
            )),
        }
        result.unwrap_or(false)
    }

    pub(super) fn report_upload(&self, to: &Destination, error: Option<&ServiceError>) {
        *self.uploads().failure.lock() = error.map(|error| BucketState {
            writer: self.buckets.me,
            url: to.url.to_string(),
            outcome: BucketOutcome::Failed,
            as_of: None,
            received: 0,
            expected: None,
            problem: Some(format!("cannot upload: {error}")),
            retry_ms: None,
        });
        let health = self.upload_health("");
        let Some(error) = error else {
            return health.succeed();
        };
        let text = format!(
            "cannot upload to {}: {}",
            to.url,
            self.buckets.explain(error)
        );
        match error {
            // The topic's own status says what these wait for.
            ServiceError::Bucket(BucketError::Incomplete | BucketError::Changed) => {
                health.warn(text);
            }
            _ => health.fail(text),
        }
    }

    /// Forgets the failures of a destination that is given up.
    pub(super) fn forget_upload_failures(&self) {
        *self.uploads().failure.lock() = None;
        self.buckets.problems.forget(self.id(), Some(PART));
    }

    pub(super) fn uploads(&self) -> Arc<Uploads> {
        let mut uploads = self.buckets.uploads.lock();
        Arc::clone(uploads.entry(self.id()).or_default())
    }

    /// Returns whether an audit has steps left.
    async fn upload_changes(
        &self,
        to: &Destination,
        sent: &mut Sent,
        audit: Audit,
    ) -> Result<bool> {
        self.require_present(to)?;
        let records = self.records(to).await?;
        let uploader = self.uploader(to, sent)?;
        let marker = self.statement().await?.marker;
        let is_current = uploader.is_current(&marker, audit);
        let copy = uploader.topic_copy().clone();
        let has_records = sent.records.as_ref() == Some(&records);
        if is_current && has_records {
            return Ok(false);
        }
        let small_requests = async {
            // A bucket that has lost its objects has lost these too.
            if !has_records || copy.checkpoint().await?.is_none() {
                self.save_records(to, &records).await?;
            }
            Ok(())
        };
        self.saying_if_slow(to, small_requests).await?;
        // Other settings may change the URL that members are told.
        let is_announced = sent
            .records
            .as_ref()
            .is_some_and(|saved| saved.topic == records.topic);
        let mut is_auditing = false;
        if !is_announced || !is_current {
            let uploaded = self.upload_and_announce(to, sent, audit).await;
            is_auditing = self.report_if_ahead(to, uploaded).await?.is_auditing;
        }
        sent.records = Some(records);
        Ok(is_auditing)
    }

    /// Runs a few small requests, and reports a bucket that keeps them waiting.
    async fn saying_if_slow(
        &self,
        to: &Destination,
        requests: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        let mut requests = pin!(requests);
        if let Ok(result) = timeout(SLOW_AFTER, &mut requests).await {
            return result;
        }
        let silent = BucketError::Unreachable("it does not answer".to_owned());
        self.report_upload(to, Some(&silent.into()));
        requests.await
    }

    /// A node that has just started may need an answer from the other archives. Without it, the
    /// copy would confirm nothing.
    async fn wait_for_verdict(&self) -> Result<()> {
        let node = self.node().await?;
        let deadline = Instant::now() + VERDICT_WAIT_MAX;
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

    /// A bucket that has more than the store proves that the store has lost entries (`STO-212`).
    pub(super) async fn report_if_ahead(
        &self,
        to: &Destination,
        result: Result<Uploaded>,
    ) -> Result<Uploaded> {
        if let Err(ServiceError::Bucket(BucketError::Ahead(_))) = &result {
            let node = self.node().await?;
            node.bucket_ahead(self.id(), to.announced().to_owned())
                .await?;
        }
        result
    }

    /// Members hear of a bucket only once it holds the history.
    async fn upload_and_announce(
        &self,
        to: &Destination,
        sent: &mut Sent,
        audit: Audit,
    ) -> Result<Uploaded> {
        let writer = self.buckets.me;
        let url = Some(to.announced().to_owned());
        let uploader = self.uploader(to, sent)?;
        let history = self.upload(to, uploader, audit).await?;
        // An empty topic stays empty, so that it still yields its name to a joined one.
        if self.owner() != writer
            || history.manifest.segments.is_empty()
            || self.named_buckets()?.remove(&writer) == url
        {
            return Ok(history);
        }
        self.announce(url).await?;
        let mut all = self.upload(to, uploader, Audit::Later).await?;
        all.sent_bytes += history.sent_bytes;
        Ok(all)
    }

    async fn upload(
        &self,
        to: &Destination,
        uploader: &mut Uploader,
        audit: Audit,
    ) -> Result<Uploaded> {
        for _ in 0..ATTEMPTS_MAX {
            let set_aside = self.store()?.set_aside(self.id())?;
            let upload = Upload {
                log: self.log(),
                statement: self.statement().await?,
                revocations: self.revocations()?,
                audit,
            };
            // After the statement, so that the roster has all that its entries depend on.
            self.save_roster(to).await?;
            let result = uploader.upload(&self.buckets.secret, upload).await;
            if self.store()?.set_aside(self.id())? != set_aside {
                self.node().await?.note_set_aside(self.id()).await?;
            }
            match result {
                Err(BucketError::Changed) => {}
                result => return Ok(result?),
            }
        }
        Err(BucketError::Changed.into())
    }

    fn log(&self) -> Log {
        let (buckets, id) = (Arc::clone(&self.buckets), self.id());
        let log = Log::new(Arc::clone(&buckets) as _, id, buckets.sources(id));
        log.with_keeper(Arc::new(move |entries| {
            let kept = buckets
                .store()
                .and_then(|store| Ok(store.set_aside_uploaded(id, entries)?));
            let are_revoked = kept.map_err(|error| ViewError {
                doing: "setting revoked entries aside",
                cause: error.to_string(),
            })?;
            are_revoked.then_some(()).ok_or(BucketError::Changed)
        }))
    }

    fn uploader<'a>(&self, to: &Destination, sent: &'a mut Sent) -> Result<&'a mut Uploader> {
        let buckets = &self.buckets;
        let copy = buckets.open_trusted(&self.ticket, buckets.me, &to.url)?;
        sent.uploader.take_if(|known| !known.writes(&copy));
        Ok(sent.uploader.get_or_insert_with(|| Uploader::new(copy)))
    }

    async fn statement(&self) -> Result<Statement> {
        let node = self.node().await?;
        let BucketSnapshot {
            point,
            marker,
            checkpoint,
            runs,
        } = node.bucket_snapshot(self.id()).await?;
        Ok(Statement {
            marker,
            point,
            checkpoint,
            runs,
        })
    }

    /// The revocations that no later grant has taken back, or the cuts of a closed topic. Only they
    /// remove entries (`ENT-40`, `CLO-7`).
    fn revocations(&self) -> Result<Arc<[Revocation]>> {
        let mut latest = BTreeMap::new();
        if self.ticket.closed_space().is_some() {
            latest = self.store()?.notes(self.id())?.access;
        } else if self.ticket.writing() == Writing::Granted {
            let rows = self.store()?.control(self.id())?;
            latest.extend(
                rows.iter()
                    .filter_map(|row| Control::parse(&row.bytes).ok()?.leave()),
            );
        }
        let in_force = latest.into_iter().filter_map(|(author, access)| {
            let last = access.into_cut()?.last().map(|(_, hash)| hash);
            Some(Revocation { author, last })
        });
        Ok(in_force.collect())
    }

    async fn records(&self, to: &Destination) -> Result<Records> {
        // A node that has lost entries may have forgotten members too, and the bucket has not.
        let is_recovering = self
            .completion()
            .await?
            .is_some_and(|detail| detail.is_recovering);
        let members = Members::of(&self.store()?, self.id())?;
        let mut roster_rows = 0;
        if self.holds_roster() {
            roster_rows = self.store()?.roster_journal(self.id())?.len();
        }
        Ok(Records {
            topic: RecoveryRecord::of(self, to)?,
            members: (!is_recovering).then_some(members),
            roster_rows,
        })
    }

    async fn save_records(&self, to: &Destination, records: &Records) -> Result<()> {
        self.save_roster(to).await?;
        let recovery = self.recovery(to)?;
        recovery.save(self.id(), &records.topic).await?;
        if let Some(members) = &records.members {
            recovery.save_members(self.id(), members).await?;
        }
        if to.url.0.is_directory() {
            self.buckets.choices.remember_written(&to.url)?;
        }
        Ok(())
    }

    /// Fails if a directory that was written to has vanished, as with its drive.
    pub(super) fn require_present(&self, to: &Destination) -> Result<()> {
        if to.url.0.is_directory() && self.buckets.choices.has_written_to(&to.url) {
            self.recovery(to)?.require_present()?;
        }
        Ok(())
    }

    pub(super) fn recovery(&self, to: &Destination) -> Result<Recovery> {
        let buckets = &self.buckets;
        let bucket = buckets.client(&(to.url.0.clone(), buckets.settings.credentials()))?;
        Ok(Recovery::new(&bucket, &self.buckets.secret)?)
    }

    fn upload_health(&self, job: &str) -> Health {
        self.buckets.problems.health(PART, Some(self.id()), job)
    }
}
