//! What a person decides about a topic's completeness: whom to trust, by which rule, and what to give up.

use osier_core::{DropReason, NodeId, Role};
use osier_policy::{Rank, Rule, Standing, TrustList, TrustSource};
use osier_runtime::{keep_rule, trust_entry};

use super::Topic;
use crate::{
    error::{Error, Result},
    page::blocking,
};

/// A row of a topic's trust list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trusted {
    /// The provider.
    pub node: NodeId,
    /// Lower is asked first. `None` if distrusted.
    pub rank: Option<Rank>,
    /// The role it is trusted in.
    pub role: Option<Role>,
    /// Where the row comes from: `owner`, `grant` or `own`.
    pub source: &'static str,
}

impl Topic {
    /// The effective trust list: local rows, then the owner's grants, then the owner.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn trust_list(&self) -> Result<Vec<Trusted>> {
        let trust = self.read_trust()?;
        let mut rows = Vec::new();
        for (node, source) in trust.sources() {
            let standing = trust.trusted(node);
            rows.push(Trusted {
                node,
                rank: standing.map(|standing| standing.rank),
                role: standing.map(|standing| standing.role),
                source: match source {
                    TrustSource::Own => "own",
                    TrustSource::Grant => "grant",
                    TrustSource::Owner => "owner",
                },
            });
        }
        Ok(rows)
    }

    pub(crate) fn read_trust(&self) -> Result<TrustList> {
        let own = self
            .inner
            .store()?
            .trust(self.id)?
            .into_iter()
            .map(trust_entry);
        let mut trust = TrustList::read(self.owner(), own, &self.access_list()?);
        if let Some(log) = self.roster_log()? {
            trust.set_grants(
                log.roster()
                    .archives()
                    .keys()
                    .map(|node| (*node, Standing::OWNER)),
            );
        }
        Ok(trust)
    }

    /// Trusts a provider, on this node only. Durable when this returns.
    ///
    /// # Errors
    /// If the list is full, the id is a mistyped one of a connected node, or the disk fails.
    pub async fn trust(&self, node: NodeId, rank: Rank, role: Role) -> Result<()> {
        self.inner.refuse_mistyped(node).await?;
        let running = self.inner.node().await?;
        Ok(running.trust(self.id, node, Some((rank, role))).await?)
    }

    /// Distrusts a provider, on this node only. Durable when this returns.
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn distrust(&self, node: NodeId) -> Result<()> {
        let running = self.inner.node().await?;
        Ok(running.trust(self.id, node, None).await?)
    }

    /// Declares the local history complete, giving up entries that only lost nodes had. Other nodes
    /// will believe it. [`TopicState::declared`](crate::TopicState::declared) records the declaration.
    ///
    /// # Errors
    /// If this node keeps only the newest part of the topic, or the disk fails.
    pub async fn declare_complete(&self) -> Result<()> {
        let node = self.inner.node().await?;
        Ok(node.declare_complete(self.id).await?)
    }

    /// Forgets this archive's declaration, so that members stop showing [the loss](crate::CompletionDetail::lost_before).
    /// The history stays complete. On a space's control topic, it covers the space's topics too.
    ///
    /// # Errors
    /// If another archive has declared the loss, or the disk fails. A closed space has
    /// [`Space::dismiss_loss`](crate::Space::dismiss_loss) instead.
    pub async fn dismiss_loss(&self) -> Result<()> {
        let mut topics = vec![self.clone()];
        if let Some(space) = self.as_space()? {
            topics.extend(space.joined_topics()?);
        }
        let node = self.inner.node().await?;
        let mut result = Ok(());
        for topic in topics {
            result = result.and(node.dismiss_loss(topic.id).await);
        }
        Ok(result?)
    }

    /// Lets a node write before it has recovered the entries that it lost (`STO-214`). If one of
    /// those is its own, the next write forks its chain for good. Lasts until the recovery ends.
    ///
    /// # Errors
    /// If the topic was left, or the node cannot start.
    pub async fn allow_writes(&self) -> Result<()> {
        let node = self.inner.node().await?;
        Ok(node.allow_writes(self.id).await?)
    }

    /// Asks the archives again for the items that this node has dropped for `reason`, by mistake.
    ///
    /// # Errors
    /// If the disk fails, or the node cannot start.
    #[doc(hidden)]
    pub async fn want_text(&self, reason: DropReason) -> Result<()> {
        let node = self.inner.node().await?;
        Ok(node.want_text(self.id, reason).await?)
    }

    /// Sets and stores the completion rule.
    ///
    /// # Errors
    /// If the topic was left, or the store cannot be written.
    pub async fn set_rule(&self, rule: Rule) -> Result<()> {
        if let Some(node) = self.inner.running() {
            return Ok(node.set_rule(self.id, rule).await?);
        }
        let store = self.inner.store()?;
        let id = self.id;
        blocking(move || {
            store.topic(id)?.ok_or(Error::UnknownTopic(id))?;
            Ok(keep_rule(&store, id, rule)?)
        })
        .await
    }
}
