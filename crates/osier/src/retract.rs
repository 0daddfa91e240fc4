//! Retracting a message (`specs/14-retraction.md`).

use osier_core::{EntryHash, Kind, Retraction};

use crate::{
    error::{Error, Result},
    page::blocking,
    topic::Topic,
};

impl Topic {
    /// Removes a message's items on every node, and returns the hash of the record that does it.
    ///
    /// Only the message's author and the topic's owner can. The entry keeps its place in the
    /// history, and its items become [`Item::Gone`](crate::Item::Gone). If this node has retracted
    /// the message already, nothing is written.
    ///
    /// Nodes of releases without retractions keep the text, as may anybody who has read it.
    ///
    /// # Errors
    /// If the entry is not found or is not a message, if this node is neither its author nor the
    /// topic's owner, and as for [`Topic::publish`].
    ///
    /// # Examples
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let dir = tempfile::tempdir()?;
    /// # let node = osier::Osier::builder().data_dir(dir.path().join("node")).open().await?;
    /// let topic = node.create_topic("chat").await?;
    /// let sent = topic.publish("meant for another channel").await?;
    /// topic.retract(sent).await?;
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn retract(&self, hash: EntryHash) -> Result<EntryHash> {
        let target = self.entry(hash).await?.ok_or(Error::UnknownEntry(hash))?;
        let entry = target.hash();
        let header = target.header();
        let me = self.inner.id();
        if !Retraction::is_retractable(header.kind()) {
            let kind = header.kind();
            return Err(Error::NotAMessage { entry, kind });
        }
        if !Retraction::applies(me, self.owner(), header) {
            let author = header.author();
            return Err(Error::MayNotRetract { entry, author });
        }
        let store = self.inner.store()?;
        let topic = self.id();
        let earlier = blocking(move || Ok(store.retraction_by(topic, entry, me)?)).await?;
        if let Some(record) = earlier {
            return Ok(record);
        }
        let item = Retraction::new(entry).to_bytes().into();
        let records = self.publish_entries(Kind::RETRACTION, vec![vec![item]]);
        records.await?.first().copied().ok_or(Error::Stopped)
    }
}

#[cfg(test)]
mod tests;
