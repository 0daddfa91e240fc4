//! Rebuilds a lost node from its key and its bucket (`BKT-7`).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use osier_core::{NodeId, NodeSecret, Role, Timestamp, TopicId};
use osier_runtime::{NodeError, removed_topics, topic_ticket};
use osier_status::CommandError;
use osier_store::{TopicRecord, TrustRow};
use osier_sync::Restoration;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::{
    BucketSettings, BucketUrl, Buckets, Destination, ServiceError, TopicBuckets,
    error::{Result, blocking},
    members::Members,
    roster,
};
use crate::{Bucket, BucketError, Recovery, RosterCopy, TopicCopy};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A topic that was restored from a bucket.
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
    pub(super) fn of(topic: &TopicBuckets, destination: &Destination) -> Result<Self> {
        let store = topic.store()?;
        let id = topic.id();
        Ok(Self {
            topic: store.topic(id)?.ok_or(ServiceError::UnknownTopic(id))?,
            trust: store
                .trust(id)?
                .iter()
                .map(|row| (row.node, row.rank, row.role))
                .collect(),
            read_url: destination.read_url.clone(),
        })
    }

    /// Joins the topic with a ticket that names the node's own bucket, unless the topic is closed.
    fn install(
        self,
        buckets: &Arc<Buckets>,
        url: BucketUrl,
        members: Members,
    ) -> Result<TopicBuckets> {
        let Self {
            mut topic,
            trust,
            read_url,
        } = self;
        let store = buckets.store()?;
        let destination = Destination { url, read_url };
        let mut ticket = topic_ticket(&topic)?;
        if ticket.closed_space().is_none() {
            ticket = ticket.with_bucket(buckets.me, destination.announced())?;
        }
        let id = ticket.topic();
        buckets.choices.set_destination(id, Some(&destination))?;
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
        buckets.stored_topic(&topic)
    }
}

/// The topics that a node has archived at one URL, ready to be restored.
#[derive(Debug)]
pub struct Restore {
    url: BucketUrl,
    /// One topic that cannot be read does not hide the others.
    records: Vec<Result<(RecoveryRecord, Members)>>,
    /// Of the closed spaces that those topics belong to.
    rosters: BTreeMap<TopicId, Result<RosterCopy>>,
}

impl Restore {
    /// Reads the node's recovery records. Fails if there are none.
    pub async fn find(
        url: &BucketUrl,
        settings: &BucketSettings,
        secret: &NodeSecret,
    ) -> Result<Self> {
        let bucket = Bucket::open(&url.0, settings.credentials())?;
        let recovery = Recovery::new(&bucket, secret)?;
        let mut records = Vec::new();
        for record in recovery.load::<RecoveryRecord>().await? {
            let with_members = async {
                let record = record?;
                let topic = topic_ticket(&record.topic)?.topic();
                let members = recovery.load_members(topic).await?;
                Ok((record, members.unwrap_or_default()))
            };
            records.push(with_members.await);
        }
        if records.is_empty() {
            let node = secret.node_id().short();
            let why = format!("node {node} has archived nothing at {url}");
            return Err(BucketError::Invalid(why).into());
        }
        let mut restore = Self {
            url: url.clone(),
            records,
            rosters: BTreeMap::new(),
        };
        restore.find_rosters(&bucket, secret).await?;
        Ok(restore)
    }

    /// Also leaves out the topics that a roster has removed. It no longer says which of their entries
    /// count.
    async fn find_rosters(&mut self, bucket: &Bucket, secret: &NodeSecret) -> Result<()> {
        let mut removed = BTreeSet::new();
        for (record, _) in self.records.iter().flatten() {
            let ticket = topic_ticket(&record.topic)?;
            let space = ticket.closed_space();
            let Some(space) = space.filter(|space| !self.rosters.contains_key(space)) else {
                continue;
            };
            let control = ticket.sibling(space, ticket.name())?;
            let copy = TopicCopy::for_node(bucket, &control, secret.node_id(), secret)?;
            let found = copy.roster().await.map_err(ServiceError::from);
            let found = found.and_then(|roster| {
                removed.extend(removed_topics(&roster.journal)?);
                Ok(roster)
            });
            self.rosters.insert(space, found);
        }
        self.records.retain(|found| {
            let Ok((record, _)) = found else {
                return true;
            };
            !topic_ticket(&record.topic).is_ok_and(|ticket| removed.contains(&ticket.topic()))
        });
        Ok(())
    }

    /// Restores each topic into a node that was opened offline.
    pub async fn run(self, buckets: &Arc<Buckets>) -> Vec<Result<RestoredTopic>> {
        let mut topics = Vec::new();
        let mut results = Vec::new();
        // All topics are stored before the node starts, because it opens only those that it finds.
        for record in self.records {
            let buckets = Arc::clone(buckets);
            let url = self.url.clone();
            let install = move || {
                let (record, members) = record?;
                record.install(&buckets, url, members)
            };
            match blocking(install).await {
                Ok(topic) => topics.push(topic),
                Err(error) => results.push(Err(error)),
            }
        }
        // No entry is read before this. A space whose roster is lost admits nobody, and gets the
        // roster from its members.
        for (space, found) in self.rosters {
            let buckets = Arc::clone(buckets);
            let install = move || roster::install(&buckets.store()?, space, &found?);
            results.extend(blocking(install).await.err().map(Err));
        }
        for topic in topics {
            results.push(topic.until_restored(&self.url).await);
        }
        results
    }
}

impl TopicBuckets {
    /// Where uploads went after they left this bucket, unless it has been copied to that place.
    async fn successor_of(&self, url: &BucketUrl) -> Result<Option<String>> {
        let url = url.clone();
        let read_url = None;
        let here = Destination { url, read_url };
        let successor = self.recovery(&here)?.load_successor(self.id()).await?;
        Ok(successor.filter(|successor| *successor != here.url.to_string()))
    }

    async fn until_restored(&self, url: &BucketUrl) -> Result<RestoredTopic> {
        let node = self.node().await?;
        let name = self.ticket.name().to_owned();
        let (entries, restoration) = loop {
            let state = node.state(self.id()).await.ok_or(ServiceError::Stopped)?;
            match Restoration::of(&state, node.id()) {
                done @ (Restoration::WithoutBucket | Restoration::FromBucket(_)) => {
                    break (state.entries, done);
                }
                Restoration::Reading => sleep(POLL_INTERVAL).await,
                Restoration::Failed(mut why) => {
                    if state.entries > 0 {
                        why = format!(
                            "{why}; the {} entries that could be read are kept",
                            state.entries
                        );
                    }
                    return Err(ServiceError::NotRestored { name, why });
                }
            }
        };
        if let Some(successor) = self.successor_of(url).await? {
            let why = format!(
                "its uploads have moved to {successor}, so restore from there; the {entries} entries \
                 from here are kept"
            );
            return Err(ServiceError::NotRestored { name, why });
        }
        let mut declared = false;
        if restoration.declares(&self.ticket) {
            match node.declare_restored(self.id()).await {
                Ok(()) => declared = true,
                Err(NodeError::Command(CommandError::Invalid(_))) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let completion = self.completion().await?.ok_or(ServiceError::Stopped)?;
        Ok(RestoredTopic {
            id: self.id(),
            name,
            entries,
            as_of: match restoration {
                Restoration::FromBucket(as_of) => as_of,
                _ => None,
            },
            declared,
            recovering: completion.is_recovering,
        })
    }
}
