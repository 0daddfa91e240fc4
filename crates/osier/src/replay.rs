//! Hands an application the complete history of a topic, and says when it has it.

use osier_core::Role;
use osier_status::SyncEvent;

use crate::{
    error::{Error, Result},
    event::Event,
    position::Position,
    stream::Watch,
    topic::Topic,
    up_to_date::is_complete,
};

impl Topic {
    /// Passes every entry to `on_event`, and returns once that was the complete history. The watch goes
    /// on from there. Until then, the sync events among the entries say what the node is waiting for.
    ///
    /// A light or replay node becomes a [`Role::Peer`] of this topic, and keeps all of it from now on.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// # let topic = node.create_topic("document").await?;
    /// # topic.publish("an edit").await?;
    /// let mut edits = Vec::new();
    /// let live = topic.replay(|event| {
    ///     if let osier::Event::Entry { entry, .. } = event {
    ///         edits.push(entry);
    ///     }
    /// }).await?;
    /// assert_eq!(edits.len(), 1);
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the topic is left, is given a role that keeps only a part, or the node stops first, and as for
    /// [`Topic::watch`].
    pub async fn replay(&self, mut on_event: impl FnMut(Event)) -> Result<Watch> {
        let mut from = Position::START;
        let mut topic = self.kept_whole().await?;
        // A watch also ends when the topic is joined again.
        loop {
            let mut watch = topic.watch_resumed(from).await?;
            while let Some(event) = watch.next().await {
                let is_last = matches!(&event, Event::Sync(SyncEvent::HistorySynced(synced)) if is_complete(synced));
                match event {
                    Event::Broken(error) => return Err(error),
                    event => on_event(event),
                }
                if is_last {
                    return Ok(watch);
                }
            }
            topic = self.as_joined().await?;
            // Making it whole again would undo the change of role.
            if topic.omits_entries()? {
                return Err(Error::PartialHistory);
            }
            from = self.resume(watch.cursor()).await?;
        }
    }

    /// This topic, in a role that drops nothing.
    #[doc(hidden)]
    pub async fn kept_whole(&self) -> Result<Self> {
        let topic = self.as_joined().await?;
        if !topic.omits_entries()? {
            return Ok(topic);
        }
        self.osier().join_as(&topic.ticket, Role::Peer).await
    }

    /// This topic in its present role, once a join that is under way has ended.
    async fn as_joined(&self) -> Result<Self> {
        self.inner.running().ok_or(Error::Offline)?;
        drop(self.inner.lock_topic(self.id()).await);
        self.osier().topic(self.id())
    }

    fn omits_entries(&self) -> Result<bool> {
        Ok(self.inner.store()?.omits_entries(self.id())?)
    }
}
