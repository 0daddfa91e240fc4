//! Hands an application the complete history of a topic, and says when it has it.

use osier_core::Role;
use osier_status::SyncEvent;

use crate::{
    error::{Error, Result},
    event::Event,
    node::Osier,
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
    /// If the topic is left or the node stops first, and as for [`Topic::watch`].
    pub async fn replay(&self, mut on_event: impl FnMut(Event)) -> Result<Watch> {
        let mut from = Position::START;
        // A watch also ends when the topic is joined again.
        loop {
            let mut watch = self.kept_whole().await?.watch_resumed(from).await?;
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
            from = self.resume(watch.cursor()).await?;
        }
    }

    /// This topic, in a role that drops nothing.
    #[doc(hidden)]
    pub async fn kept_whole(&self) -> Result<Self> {
        self.inner.running().ok_or(Error::Offline)?;
        let node = Osier {
            inner: self.inner.clone(),
        };
        // A join may be under way.
        drop(self.inner.lock_topic(self.id()).await);
        let topic = node.topic(self.id())?;
        if !self.inner.store()?.omits_entries(self.id())? {
            return Ok(topic);
        }
        node.join_as(&topic.ticket, Role::Peer).await
    }
}
