//! Control entries, which only a topic's owner writes: grants, revocations and space manifests.

use std::slice;

use bytes::Bytes;
use osier_core::{Control, EntryHash, Kind, NodeId, Role, Writing};
use osier_policy::{Access, AccessList, Rank, Standing};
use osier_store::ControlRow;
use osier_sync::Revocation;

use crate::{
    error::{Error, Result},
    page::blocking,
    topic::Topic,
};

/// Entries of a revoked writer that a node keeps, and neither counts nor shows.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RevokedEntries {
    /// The writer.
    pub author: NodeId,
    /// How many there are.
    pub entries: u64,
    /// The latest of them, for [`Topic::revoke_after`].
    pub last: EntryHash,
}

impl Topic {
    /// Makes all members trust a node, and lets it write. Only the topic's owner can grant.
    ///
    /// The grant is an entry of the topic, so it takes effect on each member when it arrives there.
    /// `role` says what the node is trusted to keep: a [`Role::Archive`] can confirm that the history is
    /// complete while the owner is away. Members ask nodes of a lower `rank` first.
    ///
    /// A grant does not change the role in which the node runs. An archive must also join with
    /// [`JoinOptions::role`](crate::JoinOptions::role). For a node that should only write, use
    /// [`Topic::grant_writer`]. On a space's control topic, this is [`Space::grant`](crate::Space::grant).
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
    /// If this node does not own the topic, the id is a mistyped one of a connected node, or the disk fails.
    pub async fn grant(&self, node: NodeId, rank: Rank, role: Role) -> Result<EntryHash> {
        self.inner.refuse_mistyped(node).await?;
        let rank = rank.get();
        self.publish_access(vec![Control::Grant { node, rank, role }], None)
            .await
    }

    /// Lets a node write, without making it a provider that members trust or ask. It replaces an
    /// earlier grant, and is the same as a grant of [`Role::Peer`] with the rank 65535.
    ///
    /// # Errors
    /// As [`Topic::grant`].
    pub async fn grant_writer(&self, node: NodeId) -> Result<EntryHash> {
        let Standing { rank, role } = Standing::WRITER;
        self.grant(node, rank, role).await
    }

    /// Whether a node has a grant in force, as a provider or as a writer.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn is_granted(&self, node: NodeId) -> Result<bool> {
        Ok(self.access_list()?.grant(node) == Some(true))
    }

    /// Revokes a grant. In a granted topic, the node's entries so far stay valid. So the call first waits
    /// until this node has all that the archives have. Entries that turn up later are [set aside](Topic::set_aside).
    ///
    /// The node can still read the topic, and in an open topic it can still write.
    ///
    /// # Errors
    /// As [`Topic::grant`], or if this node is not up to date within ten seconds.
    pub async fn revoke(&self, node: NodeId) -> Result<EntryHash> {
        self.require_owner()?;
        if let Some(space) = self.as_space()? {
            space.await_entries_of(node).await?;
        }
        let records = self.records_for(node, Access::Revoked).await?;
        self.publish_access(records, None).await
    }

    /// Waits until a revocation would keep all that the other archives have of a node.
    pub(crate) async fn await_entries_of(&self, node: NodeId) -> Result<()> {
        if self.ticket.writing() == Writing::Granted && self.is_granted(node)? {
            self.require_up_to_date(Some(node)).await?;
        }
        Ok(())
    }

    /// The records that give a node this access. A revocation keeps the entries that are held here.
    pub(crate) async fn records_for(&self, node: NodeId, access: Access) -> Result<Vec<Control>> {
        if let Access::Granted(Standing { rank, role }) = access {
            let rank = rank.get();
            return Ok(vec![Control::Grant { node, rank, role }]);
        }
        self.await_entries_of(node).await?;
        let revocation = match self.ticket.writing() {
            Writing::Open => Revocation::without_entries(node),
            Writing::Granted => {
                self.read(move |view| Revocation::at_end(view, node).map_err(Error::read))
                    .await?
            }
        };
        self.publish_retractions(&revocation.retracted).await?;
        Ok(revocation.records)
    }

    /// Revokes a grant in a granted topic, and removes the node's entries after `last` (all for
    /// `None`) on every member. A later grant restores those that some node still has, which after `None` is only
    /// their author. What the
    /// node has retracted stays so. With `None`, the call does not wait for the archives.
    ///
    /// If `last` is [set aside](Topic::set_aside), it and the entries that lead to it count again, and none is removed.
    ///
    /// On the control topic of a space that shares its grants, `None` removes the node's entries from
    /// the space's granted topics.
    ///
    /// # Errors
    /// As [`Topic::revoke`], or if the entry is not held here, or is not the node's.
    pub async fn revoke_after(&self, node: NodeId, last: Option<EntryHash>) -> Result<EntryHash> {
        self.require_owner()?;
        // Its later entries may retract earlier ones.
        if last.is_some() {
            self.await_entries_of(node).await?;
        }
        let revocation = match last {
            None => Revocation::without_entries(node),
            Some(entry) => {
                let writing = self.ticket.writing();
                let read = self.read(move |view| {
                    Revocation::after(view, writing, node, entry).map_err(Error::read)
                });
                read.await?.ok_or(Error::NotItsEntry { node, entry })?
            }
        };
        self.publish_retractions(&revocation.retracted).await?;
        let erased = last.is_none().then_some(node);
        let hash = self.publish_access(revocation.records, erased).await?;
        if last.is_none()
            && let Some(space) = self.as_space()?
        {
            space.remove_entries_of(node).await?;
        }
        Ok(hash)
    }

    /// What this node has *set aside* of other writers, because their revocations leave it out. Members offer such entries to
    /// the owner, who can take them with [`Topic::revoke_after`]. They may have been written after the revocation.
    ///
    /// A closed space lists them in [its roster](crate::Roster::set_aside) instead.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn set_aside(&self) -> Result<Vec<RevokedEntries>> {
        if self.is_closed() || self.ticket.writing() == Writing::Open {
            return Ok(Vec::new());
        }
        let found = self.inner.store()?.set_aside(self.id())?.into_iter();
        let of_others = found.filter(|(last, _)| last.author != self.inner.id());
        Ok(of_others
            .map(|(last, entries)| RevokedEntries {
                author: last.author,
                entries,
                last: last.hash,
            })
            .collect())
    }

    /// Publishes a grant or a revocation. A space passes it on to its topics, where the node `erased` keeps
    /// none of its entries.
    async fn publish_access(
        &self,
        records: Vec<Control>,
        erased: Option<NodeId>,
    ) -> Result<EntryHash> {
        match self.as_space()? {
            Some(space) => space.publish_access(records, erased).await,
            None => self.publish_together(&records).await,
        }
    }

    pub(crate) async fn may_write(&self) -> Result<bool> {
        let me = self.inner.id();
        if self.is_closed() {
            let log = self.roster_log()?;
            return Ok(log.is_some_and(|log| log.may_publish(self.id(), me)));
        }
        if self.ticket.writing() == Writing::Open || self.ticket.owner() == me {
            return Ok(true);
        }
        let topic = self.clone();
        blocking(move || topic.is_granted(me)).await
    }

    pub(crate) async fn publish_control(&self, control: &Control) -> Result<EntryHash> {
        self.publish_together(slice::from_ref(control)).await
    }

    /// Returns the entry of the last record.
    pub(crate) async fn publish_together(&self, records: &[Control]) -> Result<EntryHash> {
        let hashes = self.publish_controls(records).await?;
        hashes.last().copied().ok_or(Error::Stopped)
    }

    /// Writes the records atomically, one entry for each.
    pub(crate) async fn publish_controls(&self, records: &[Control]) -> Result<Vec<EntryHash>> {
        self.require_owner()?;
        let entries = records
            .iter()
            .map(|record| vec![Bytes::from(record.to_bytes())]);
        self.publish_entries(Kind::CONTROL, entries.collect()).await
    }

    #[doc(hidden)]
    pub fn is_owned(&self) -> bool {
        self.ticket.owner() == self.inner.id()
    }

    pub(crate) fn require_owner(&self) -> Result<()> {
        if self.is_owned() {
            return Ok(());
        }
        if self.is_closed() {
            return Err(Error::invalid(
                "a closed space has no grants and no owner of single topics; change its members and archives instead",
            ));
        }
        Err(Error::NotOwner {
            topic: self.id(),
            owner: self.ticket.owner(),
        })
    }

    pub(crate) fn access_list(&self) -> Result<AccessList> {
        let rows = self.inner.store()?.control(self.id())?;
        Ok(AccessList::read(rows.iter().map(ControlRow::parts)))
    }
}

#[cfg(test)]
mod tests;
