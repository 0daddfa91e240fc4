//! Rebuilds a lost node from its key and its bucket (`BKT-7`).

use std::{path::Path, time::Duration};

use osier_bucket::{Bucket, BucketError, Recovery};
use osier_core::{NodeId, Role, Timestamp, TopicId};
use osier_runtime::{NodeError, topic_ticket};
use osier_status::{BucketOutcome, CommandError, TopicPhase};
use osier_store::{TopicRecord, TrustRow};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::{BucketUrl, Destination, members::Members};
use crate::{
    builder::Builder,
    error::{Error, Result},
    home::{
        Home, self,
    },
    node::Osier,
    page::blocking,
    topic::Topic,
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// One result of [`Builder::restore`].
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct RestoredTopic {
    /// The topic's id.
    pub id: TopicId,
    /// Its name.
    pub name: String,
    /// Entries held now.
    pub entries: u64,
    /// The time of the last upload. `None` if the bucket was not needed.
    pub as_of: Option<Timestamp>,
    /// Whether the bucket and the members were declared to have all that is left, because the
    /// topic has no other archive.
    pub declared: bool,
    /// Whether the node has yet to meet members or archives that may hold newer entries. Until it
    /// has, it is not complete and does not write.
    pub recovering: bool,
}

/// What a node knows of a topic besides its entries. The field order is the stored format.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct RecoveryRecord {
    topic: TopicRecord,
    trust: Vec<(NodeId, u32, Role)>,
    read_url: Option<BucketUrl>,
}

impl RecoveryRecord {
    pub(super) fn of(topic: &Topic, destination: &Destination) -> Result<Self> {
        let store = topic.inner.store()?;
        let id = topic.id();
        Ok(Self {
            topic: store.topic(id)?.ok_or(Error::UnknownTopic(id))?,
            trust: store
                .trust(id)?
                .iter()
                .map(|it| (it.node, it.rank, it.role))
                .collect(),
            read_url: destination.read_url.clone(),
        })
    }

    /// Joins the topic with a ticket that names the node's own bucket.
    fn install(self, osier: &Osier, url: BucketUrl, members: Members) -> Result<Topic> {
        let Self {
            mut topic,
            trust,
            read_url,
        } = self;
        let store = osier.store()?;
        let destination = Destination { url, read_url };
        let ticket = topic_ticket(&topic)?.with_bucket(osier.id(), destination.announced())?;
        let id = ticket.topic();
        osier.home().set_destination(id, Some(&destination))?;
        match store.topic(id)? {
            // An existing store's settings may be newer than the bucket's, but its history older.
            Some(known) => topic = known,
            None => {
                for (node, rank, role) in trust {
                    store.set_trust(id, TrustRow { node, rank, role })?;
                }
            }
        }
        topic.ticket = ticket.to_string().into_bytes();
        store.set_topic(id, &topic)?;
        members.install(&store, id)?;
        store.lose_completeness(&[id].into())?;
        osier.topic(id)
    }
}

impl Builder {
    /// Restores every topic that a node archived at `url`, with its settings, and returns the
    /// result of each. `key` is a copy of the node's key file, unless the data directory has it.
    /// The bucket is only read, and a second call resumes the first.
    ///
    /// # Errors
    /// If the bucket fails or has nothing of this node, or the directory belongs to another node.
    pub async fn restore(
        self,
        url: &BucketUrl,
        key: Option<&Path>,
    ) -> Result<Vec<Result<RestoredTopic>>> {
        let home = Home::at(&self.data_dir);
        let secret = home::read_key_copy(key.unwrap_or(&home.key_path()))?;
        let bucket = Bucket::open(&url.0, self.buckets.credentials())?;
        let records = load_records(&Recovery::new(&bucket, &secret)?).await?;
        if records.is_empty() {
            let why = format!(
                "node {} has archived nothing at {url}",
                secret.node_id().short()
            );
            return Err(BucketError::Invalid(why).into());
        }
        home.adopt_key(&secret)?;
        let osier = self.isolated().open().await?;
        let restored = osier.restore_topics(url, records).await;
        osier.shutdown().await;
        restored
    }
}

/// One topic that cannot be read does not hide the others.
async fn load_records(recovery: &Recovery) -> Result<Vec<Result<(RecoveryRecord, Members)>>> {
    let mut loaded = Vec::new();
    for record in recovery.load::<RecoveryRecord>().await? {
        let with_members = async {
            let record = record?;
            let members = recovery
                .load_members(topic_ticket(&record.topic)?.topic())
                .await?;
            Ok((record, members.unwrap_or_default()))
        };
        loaded.push(with_members.await);
    }
    Ok(loaded)
}

impl Osier {
    async fn restore_topics(
        &self,
        url: &BucketUrl,
        records: Vec<Result<(RecoveryRecord, Members)>>,
    ) -> Result<Vec<Result<RestoredTopic>>> {
        let mut topics = Vec::new();
        let mut results = Vec::new();
        for record in records {
            let osier = self.clone();
            let url = url.clone();
            let install = move || {
                let (record, members) = record?;
                record.install(&osier, url, members)
            };
            match blocking(install).await {
                Ok(topic) => topics.push(topic),
                Err(error) => results.push(Err(error)),
            }
        }
        for topic in topics {
            results.push(topic.until_restored(url).await);
        }
        Ok(results)
    }
}

impl Topic {
    /// Where uploads went after they left this bucket, unless it has been copied to that place.
    async fn successor_of(&self, url: &BucketUrl) -> Result<Option<String>> {
        let url = url.clone();
        let read_url = None;
        let here = Destination { url, read_url };
        let successor = self.recovery(&here)?.load_successor(self.id()).await?;
        Ok(successor.filter(|it| *it != here.url.to_string()))
    }

    async fn until_restored(&self, url: &BucketUrl) -> Result<RestoredTopic> {
        let node = self.inner.node().await?;
        let name = self.name().to_owned();
        let (entries, verified) = loop {
            let state = node.state(self.id()).await.ok_or(Error::Stopped)?;
            let own = state.buckets.into_iter().find(|it| it.writer == node.id());
            let by_peer = state.phase == TopicPhase::Diverged
                || state
                    .synced
                    .is_some_and(|it| it.as_of.is_none() && it.coverage.reaches(&state.coverage));
            // A slow read is reported as failed while it goes on.
            let is_trying = own.as_ref().is_some_and(|it| it.retry_ms == Some(0));
            match own.as_ref().map(|it| it.outcome) {
                _ if state.has_everything || by_peer => break (state.entries, None),
                Some(BucketOutcome::Verified) => break (state.entries, own),
                Some(BucketOutcome::Unread | BucketOutcome::Reading) => sleep(POLL_INTERVAL).await,
                Some(BucketOutcome::Failed) if is_trying => sleep(POLL_INTERVAL).await,
                Some(BucketOutcome::Failed) | None => {
                    let problem = own.and_then(|it| it.problem);
                    let mut why =
                        problem.unwrap_or_else(|| "the owner has withdrawn its bucket".to_owned());
                    if state.entries > 0 {
                        why = format!(
                            "{why}; the {} entries that could be read are kept",
                            state.entries
                        );
                    }
                    return Err(Error::NotRestored { name, why });
                }
            }
        };
        if let Some(successor) = self.successor_of(url).await? {
            let why = format!(
                "its uploads have moved to {successor}, so restore from there; the {entries} entries \
                 from here are kept"
            );
            return Err(Error::NotRestored { name, why });
        }
        // A bucket speaks of the past. If no other archive can speak of the present, restoring is
        // the operator's decision that the bucket and the members have all there is.
        let mut declared = false;
        if verified.is_some() {
            match node.declare_restored(self.id()).await {
                Ok(()) => declared = true,
                Err(NodeError::Command(CommandError::Invalid(_))) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let completion = self.completion().await.ok_or(Error::Stopped)?;
        Ok(RestoredTopic {
            id: self.id(),
            name,
            entries,
            as_of: verified.and_then(|it| it.as_of),
            declared,
            recovering: completion.is_recovering,
        })
    }
}
