//! Control entries, which only a topic's owner writes: grants, revocations and space manifests.

use bytes::Bytes;
use osier_core::{Control, EntryHash, KeyCache, Kind, NodeId, Role, Seq, SignedEntry, Writing};
use osier_policy::{AccessList, Rank};
use osier_store::ControlRow;

use crate::{
    error::{Error, Result},
    page::{self, blocking},
    topic::Topic,
};

impl Topic {
    /// Makes all members trust a node, and lets it write. Only the topic's owner can grant.
    ///
    /// The grant is an entry of the topic, so it takes effect on each member when it arrives there.
    /// `role` says what the node is trusted to keep: a [`Role::Archive`] can confirm that the history is
    /// complete while the owner is away. Members ask nodes of a lower `rank` first.
    ///
    /// A grant does not change the role in which the node runs. An archive must also join with
    /// [`Osier::join_as`](crate::Osier::join_as).
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// # let member = osier::Osier::builder().data_dir(dir.path().join("member")).open().await?;
    /// use osier::{ErrorKind, Event, Position, Rank, Role, Writing};
    ///
    /// // In this topic, only the owner and the nodes that it grants may write.
    /// let topic = node.create_topic_for(Writing::Granted, "news").await?;
    /// let joined = member.join(&topic.ticket()?).await?;
    /// let refused = joined.publish("first!").await.unwrap_err();
    /// assert_eq!(refused.kind(), ErrorKind::NotPermitted);
    ///
    /// let grant = topic.grant(member.id(), Rank::DEFAULT, Role::Peer).await?;
    ///
    /// let mut watch = joined.watch(Position::START).await?;
    /// while let Some(event) = watch.next().await {
    ///     if matches!(event, Event::Entry { entry, .. } if entry.hash() == grant) {
    ///         break;
    ///     }
    /// }
    /// joined.publish("thank you").await?;
    /// # node.shutdown().await;
    /// # member.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If this node does not own the topic, or the disk fails.
    pub async fn grant(&self, node: NodeId, rank: Rank, role: Role) -> Result<EntryHash> {
        let rank = rank.get();
        self.publish_control(&Control::Grant { node, rank, role })
            .await
    }

    /// Revokes a grant. In a granted topic, the node's entries that are held here stay valid.
    ///
    /// # Errors
    /// As [`Topic::grant`], or if the store cannot be read.
    pub async fn revoke(&self, node: NodeId) -> Result<EntryHash> {
        let last = match self.ticket.writing() {
            Writing::Open => None,
            Writing::Granted => self.last_of(node, None).await?,
        };
        self.publish_control(&Control::Revoke { node, last }).await
    }

    /// Revokes a grant in a granted topic, and removes the node's entries after `last` (all for
    /// `None`) on every member. A later grant restores those that some node still has.
    ///
    /// # Errors
    /// As [`Topic::revoke`], or if the entry is not held here or is not the node's.
    pub async fn revoke_after(&self, node: NodeId, last: Option<EntryHash>) -> Result<EntryHash> {
        let last = match last {
            None => None,
            Some(entry) => match self.last_of(node, Some(entry)).await? {
                Some((seq, found)) if found == entry => Some((seq, entry)),
                _ => return Err(Error::NotItsEntry { node, entry }),
            },
        };
        self.publish_control(&Control::Revoke { node, last }).await
    }

    pub(crate) async fn may_write(&self) -> Result<bool> {
        let me = self.inner.id();
        if self.ticket.writing() == Writing::Open || self.ticket.owner() == me {
            return Ok(true);
        }
        let topic = self.clone();
        blocking(move || Ok(topic.access_list()?.grant(me) == Some(true))).await
    }

    /// Walks a node's chain back from `named`, or its head, to the first entry with a valid
    /// signature of its own. Revoked successors can no longer authenticate it (`ENT-10`).
    async fn last_of(
        &self,
        node: NodeId,
        named: Option<EntryHash>,
    ) -> Result<Option<(Seq, EntryHash)>> {
        self.read(move |view| {
            let mut at = match named {
                Some(hash) => Some(hash),
                None => page::last_of(view, node)?.map(|(_, hash)| hash),
            };
            let mut keys = KeyCache::new();
            while let Some(hash) = at {
                let Some(wire) = view.entry(&hash).map_err(Error::read)? else {
                    return Ok(None);
                };
                let signed = SignedEntry::parse(wire)?;
                if signed.claimed_author() != node {
                    return Ok(None);
                }
                at = signed.claimed_prev();
                if let Ok(entry) = signed.verify(&mut keys) {
                    return Ok(Some((entry.header().seq(), hash)));
                }
            }
            Ok(None)
        })
        .await
    }

    pub(crate) async fn publish_control(&self, control: &Control) -> Result<EntryHash> {
        let me = self.inner.id();
        if self.ticket.owner() != me {
            return Err(Error::NotOwner {
                topic: self.id(),
                owner: self.ticket.owner(),
            });
        }
        let items = vec![Bytes::from(control.to_bytes())];
        let hashes = self.publish_entries(Kind::CONTROL, vec![items]).await?;
        hashes.first().copied().ok_or(Error::Stopped)
    }

    pub(crate) fn access_list(&self) -> Result<AccessList> {
        let rows = self.inner.store()?.control(self.id())?;
        Ok(AccessList::read(rows.iter().map(ControlRow::parts)))
    }
}
