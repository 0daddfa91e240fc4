//! A space's grants, which its owner copies into the listed topics (`ENT-230`, `ENT-231`).
//!
//! A copy is an ordinary record of its topic, so neither the engine nor any other node needs to know
//! where it came from.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::future::join_all;
use osier_core::{Control, EntryHash, Manifest, NodeId, Role, SpaceTopic, TopicId, Writing};
use osier_policy::{Access, Rank, SpaceGrants};
use osier_runtime::NodeError;
use osier_status::CommandError;
use osier_task::sleep;

use super::Space;
use crate::{
    error::{Error, Result},
    node::{Inner, Osier},
    page::blocking,
    topic::Topic,
};

/// Records in one write, which is what one commit of the engine takes. More make a further write.
const BATCH_RECORDS_MAX: usize = 8192;

/// Topics that are written at once. They share a transaction, and each holds its grants in memory.
const TOPICS_AT_ONCE: usize = 32;

/// Delay before an unfinished copy is tried again.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// The listed topics, by whether the space's latest grant or revocation of one node holds there.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GrantScope {
    /// The topics that say the same of the node as the space does.
    pub applied: Vec<SpaceTopic>,
    /// The topics that say something else. In a space that shares its grants, each of them has a grant
    /// or a revocation of its own.
    pub overridden: Vec<SpaceTopic>,
    /// The topics of other owners, in which only those owners can grant.
    pub foreign: Vec<SpaceTopic>,
}

impl Space {
    /// Whether the space's grants and revocations apply to its topics. They do in every new space. In
    /// one that an earlier release has created, they cover only the list until [`Space::share_grants`].
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn shares_grants(&self) -> Result<bool> {
        Ok(self.grants()?.is_shared())
    }

    /// Makes the space's grants and revocations apply to its topics, those so far and all later ones.
    /// What a topic already says of a node stays in force. This cannot be undone.
    ///
    /// # Errors
    /// If this node does not own the space, or the disk fails.
    pub async fn share_grants(&self) -> Result<()> {
        self.as_owner(|space| async move { space.copy_grants(space.grants()?, None).await })
            .await
    }

    /// Like [`Topic::grant`], for the control topic and every listed topic that this node owns, also
    /// for later ones. A topic that has a different grant or revocation of its own keeps it.
    /// [`Space::grant_scope`] says where the grant holds.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// # let server = osier::Osier::builder().data_dir(dir.path().join("server")).open().await?;
    /// use osier::{Rank, Role, Writing};
    ///
    /// let space = node.create_space("our club").await?;
    ///
    /// // On a machine that is always on.
    /// let as_archive = osier::JoinOptions::new().role(Role::Archive);
    /// let served = server.join_space_with(&space.ticket()?, as_archive).await?;
    /// served.follow().await?;
    ///
    /// space.grant(server.id(), Rank::new(10), Role::Archive).await?;
    /// let later = space.create_topic(Writing::Granted, "news").await?;
    /// assert!(later.is_granted(server.id())?);
    /// # node.shutdown().await;
    /// # server.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// As [`Topic::grant`]. If only some topics could be written, the node keeps trying the others, also
    /// after a restart, and reports that in [`Osier::problems`].
    pub async fn grant(&self, node: NodeId, rank: Rank, role: Role) -> Result<EntryHash> {
        self.control.grant(node, rank, role).await
    }

    /// Like [`Topic::grant_writer`], for the same topics as [`Space::grant`].
    ///
    /// # Errors
    /// As [`Space::grant`].
    pub async fn grant_writer(&self, node: NodeId) -> Result<EntryHash> {
        self.control.grant_writer(node).await
    }

    /// Like [`Topic::revoke`], for the same topics as [`Space::grant`]. The node can still read every
    /// topic, also later ones, and write in the open ones.
    ///
    /// # Errors
    /// As [`Space::grant`].
    pub async fn revoke(&self, node: NodeId) -> Result<EntryHash> {
        self.control.revoke(node).await
    }

    /// Where the space's latest grant or revocation of a node holds, as far as this node knows. Of the
    /// owner's topics, it covers those that this node has joined.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn grant_scope(&self, node: NodeId) -> Result<GrantScope> {
        let space = self.clone();
        blocking(move || {
            let wanted = space.grants()?.access(node);
            let mut scope = GrantScope::default();
            for listed in space.manifest()?.iter().flat_map(Manifest::topics) {
                if listed.owner != space.control.owner() {
                    scope.foreign.push(listed.clone());
                    continue;
                }
                let topic = match space.node.topic(listed.ticket()?.topic()) {
                    Err(Error::UnknownTopic(_)) => continue,
                    known => known?,
                };
                if topic.access_list()?.access(node) == wanted {
                    scope.applied.push(listed.clone());
                } else {
                    scope.overridden.push(listed.clone());
                }
            }
            Ok(scope)
        })
        .await
    }

    fn grants(&self) -> Result<SpaceGrants> {
        let rows = self.node.inner.store()?.control(self.id())?;
        let records = rows
            .iter()
            .filter_map(|row| Control::parse(&row.bytes).ok());
        let mut grants = SpaceGrants::read(records);
        if rows.windows(2).any(|pair| pair[0].seq == pair[1].seq) {
            grants.note_fork();
        }
        Ok(grants)
    }

    /// Publishes a grant or a revocation in the control topic, and copies it if the space shares them.
    pub(crate) async fn publish_access(
        &self,
        records: Vec<Control>,
        erased: Option<NodeId>,
    ) -> Result<EntryHash> {
        self.as_owner(move |space| async move {
            let hash = space.control.publish_together(&records).await?;
            let copied = space.finish_copy(erased).await;
            if copied.is_err() {
                space.retry_copy();
            }
            copied.map(|()| hash)
        })
        .await
    }

    /// Waits in all topics before a revocation begins, so that it is refused as a whole.
    pub(crate) async fn await_entries_of(&self, node: NodeId) -> Result<()> {
        if self.shares_grants()? {
            for topic in self.owned_topics().await? {
                topic.await_entries_of(node).await?;
            }
        }
        Ok(())
    }

    /// Removes all entries of a revoked node from the granted topics in which it is revoked.
    pub(crate) async fn remove_entries_of(&self, node: NodeId) -> Result<()> {
        self.as_owner(move |space| async move {
            if !space.shares_grants()? {
                return Ok(());
            }
            for topic in space.owned_topics().await? {
                let is_revoked = topic.access_list()?.access(node) == Some(Access::Revoked);
                if is_revoked && topic.ticket.writing() == Writing::Granted {
                    let record = Control::Revoke { node, last: None };
                    topic.publish_control(&record).await?;
                }
            }
            Ok(())
        })
        .await
    }

    /// Gives the space's grants to a topic that is about to be listed.
    pub(super) async fn share_grants_with(&self, topic: &Topic) -> Result<()> {
        let grants = self.grants()?;
        if grants.is_shared() && topic.owner() == self.node.id() {
            copy_into(topic, Arc::new(grants), None).await?;
        }
        Ok(())
    }

    async fn finish_copy(&self, erased: Option<NodeId>) -> Result<()> {
        let grants = self.grants()?;
        if !grants.is_copy_unfinished() && !grants.has_forked_copies() {
            return Ok(());
        }
        self.copy_grants(grants, erased).await
    }

    /// Copies what the topics lack, and then records that nothing is left to copy.
    async fn copy_grants(&self, grants: SpaceGrants, erased: Option<NodeId>) -> Result<()> {
        let grants = Arc::new(grants);
        let mut results = Vec::new();
        // A topic that cannot be written must not keep a revocation from the others.
        for topics in self.owned_topics().await?.chunks(TOPICS_AT_ONCE) {
            let copies = topics
                .iter()
                .map(|topic| copy_into(topic, Arc::clone(&grants), erased));
            results.extend(join_all(copies).await);
        }
        results.into_iter().collect::<Result<()>>()?;
        if grants.is_copy_unfinished() || !grants.is_shared() {
            self.control.publish_control(&Control::GrantsShared).await?;
        }
        Ok(())
    }

    async fn owned_topics(&self) -> Result<Vec<Topic>> {
        let mut topics = Vec::new();
        for listed in self.listed()? {
            if listed.owner() == self.node.id() {
                topics.push(self.join_listed(&listed).await?);
            }
        }
        Ok(topics)
    }

    /// The engine repeats records after a fork, and knows nothing of the listed topics (`ENT-243`).
    pub(super) fn copy_after_fork(&self) -> Result<()> {
        if self.control.is_owned() && self.grants()?.has_forked_copies() {
            self.retry_copy();
        }
        Ok(())
    }

    /// Finishes the copy in the background, and reports a problem for as long as that fails.
    fn retry_copy(&self) {
        let id = self.id();
        if !self.node.inner.spaces.copying.lock().insert(id) {
            return;
        }
        let health = self.node.inner.problems.health("space", Some(id), "grants");
        // Weak, so that the task does not keep the node running.
        let node = Arc::downgrade(&self.node.inner);
        osier_task::spawn(async move {
            loop {
                match repair(&node, id).await {
                    Ok(()) | Err(Error::Stopped | Error::NoSpace(_)) => return health.succeed(),
                    Err(error) => health.fail(format_args!(
                        "the space's latest grants have not reached all its topics: {error}"
                    )),
                }
                let is_only_task = node
                    .upgrade()
                    .is_some_and(|node| node.spaces.copying.lock().insert(id));
                if !is_only_task {
                    return;
                }
                sleep(RETRY_DELAY).await;
            }
        });
    }
}

impl Osier {
    /// Finishes the copies that the last run of this node did not.
    pub(crate) fn resume_grant_copies(&self) -> Result<()> {
        for space in self.spaces()? {
            if space.control.owner() == self.id() && space.grants()?.is_copy_unfinished() {
                space.retry_copy();
            }
        }
        Ok(())
    }
}

async fn repair(node: &Weak<Inner>, id: TopicId) -> Result<()> {
    let inner = node.upgrade().ok_or(Error::Stopped)?;
    let node = Osier { inner };
    // A record that comes during this attempt needs another.
    node.inner.spaces.copying.lock().remove(&id);
    let space = node.space(id)?;
    space
        .as_owner(|space| async move {
            // A node that has lost entries may yet learn that the copy was finished, or overridden.
            let mut topics = space.owned_topics().await?;
            topics.push(space.control.clone());
            for topic in topics {
                if topic
                    .completion()
                    .await
                    .is_some_and(|detail| detail.is_recovering)
                {
                    return Err(NodeError::Command(CommandError::Recovering).into());
                }
            }
            space.finish_copy(None).await
        })
        .await
}

/// The node `erased` is to keep no entries, so its revocation need not wait for any.
async fn copy_into(topic: &Topic, grants: Arc<SpaceGrants>, erased: Option<NodeId>) -> Result<()> {
    let reader = topic.clone();
    let missing = blocking(move || Ok(grants.missing_in(&reader.access_list()?))).await?;
    let mut records = Vec::new();
    for (node, access) in missing {
        if erased == Some(node) && access == Access::Revoked {
            records.push(Control::Revoke { node, last: None });
        } else {
            records.extend(topic.records_for(node, access).await?);
        }
        if records.len() >= BATCH_RECORDS_MAX {
            topic
                .publish_controls(&std::mem::take(&mut records))
                .await?;
        }
    }
    if !records.is_empty() {
        topic.publish_controls(&records).await?;
    }
    Ok(())
}
