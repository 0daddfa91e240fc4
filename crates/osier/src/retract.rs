//! Retracting a message (`specs/14-retraction.md`).

mod all;

use std::collections::BTreeSet;

use osier_core::{Entry, EntryHash, Kind, Label, NodeId, Retraction, Role, Seq, Verified};
use osier_session::{Mark, View, ViewError, quarantined_entry, stored_entry};

use crate::{
    error::{Error, Result},
    page::blocking,
    topic::Topic,
};

/// Retractions in one write, which must fit the space that a full disk has left.
const BATCH_RECORDS_MAX: usize = 1024;

impl Topic {
    /// Removes a message's items on every node, and returns the hash of the record that does it.
    ///
    /// Only the message's author and the topic's owner can. The entry keeps its place in the
    /// history, and its items become [`Item::Gone`](crate::Item::Gone). If this node has retracted
    /// the message already, nothing is written. The values about the message go with it, and a single
    /// value can be retracted in the same way. It takes along the values that it has replaced on its member's other devices.
    ///
    /// In a closed space, each device of the author's member can, and so can an admin. An admin's record is in the
    /// roster, so that call needs the space's server.
    ///
    /// Nodes of releases without retractions keep the text, as may anybody who has read it.
    ///
    /// # Errors
    /// If the entry is not found or is not a message of an application, if this node is neither its
    /// author nor the topic's owner, and as for [`Topic::publish`].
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
        let target = match self
            .read(move |view| set_aside_entry(view, hash).map_err(Error::read))
            .await?
        {
            Some(entry) => entry,
            None => self.entry(hash).await?.ok_or(Error::UnknownEntry(hash))?,
        };
        let entry = target.hash();
        let header = target.header();
        if header.kind() == Kind::NOSTR {
            return Err(Error::NostrEntry(entry));
        }
        if !header.kind().is_message() && !is_value(&target) {
            let kind = header.kind();
            return Err(Error::NotAMessage { entry, kind });
        }
        self.retract_replaced(self.replaced_by(&target).await?)
            .await?;
        self.retract_of(header.author(), entry).await
    }

    /// Like [`Topic::retract`], for a [`Value`](crate::Value) by its mark. A light node shows values that it does
    /// not store, and could not find them by their hash.
    ///
    /// # Errors
    /// As [`Topic::retract`].
    pub async fn retract_at(&self, mark: Mark) -> Result<EntryHash> {
        match self.retract(mark.hash()).await {
            Err(Error::UnknownEntry(hash) | Error::EntryOutOfReach(hash)) => {
                self.retract_replaced(self.inner.replacements.replaced_by(hash))
                    .await?;
                self.retract_of(mark.author(), hash).await
            }
            other => other,
        }
    }

    /// They go before the value that has replaced them, so that no reader sees them return.
    async fn retract_replaced(&self, values: BTreeSet<Mark>) -> Result<()> {
        for value in values {
            self.retract_of(value.author(), value.hash()).await?;
        }
        Ok(())
    }

    pub(crate) async fn retract_of(&self, author: NodeId, entry: EntryHash) -> Result<EntryHash> {
        let me = self.inner.id();
        if !self.authors()?.may_retract(me, author) {
            if let Some(space) = self.closed_space()? {
                return space.retract_as_admin(self.id(), entry).await;
            }
            return Err(Error::MayNotRetract { entry, author });
        }
        let store = self.inner.store()?;
        let topic = self.id();
        let earlier = blocking(move || Ok(store.retraction_by(topic, entry, me)?)).await?;
        if let Some(record) = earlier {
            return Ok(record);
        }
        let records = self.publish_retractions(&[entry]).await?;
        records.first().copied().ok_or(Error::Stopped)
    }

    /// Whether a record of `signer` removes a message. A target that has yet to arrive will come without its text.
    pub(crate) async fn may_retract(&self, signer: NodeId, target: EntryHash) -> Result<bool> {
        let found = if self.role() == Role::Replay && signer != self.owner() {
            self.entry(target).await?
        } else {
            self.read(move |view| stored_entry(view, &target).map_err(Error::read))
                .await?
        };
        let Some(found) = found else {
            return Ok(signer == self.owner());
        };
        let header = found.header();
        Ok(header.kind().is_message() && self.authors()?.may_retract(signer, header.author()))
    }

    pub(crate) async fn publish_retractions(
        &self,
        targets: &[EntryHash],
    ) -> Result<Vec<EntryHash>> {
        let mut records = Vec::new();
        for batch in targets.chunks(BATCH_RECORDS_MAX) {
            let items = batch
                .iter()
                .map(|target| vec![Retraction::new(*target).to_bytes().into()]);
            records.extend(
                self.publish_entries(Kind::RETRACTION, items.collect())
                    .await?,
            );
        }
        Ok(records)
    }
}

fn set_aside_entry(view: &dyn View, hash: EntryHash) -> Result<Option<Verified<Entry>>, ViewError> {
    if view.holds(&hash)? {
        return Ok(None);
    }
    for author in view.quarantined_authors()? {
        if let Some(place) = view
            .quarantined_chain(&author, Seq::FIRST)?
            .iter()
            .find(|place| place.hash == hash)
        {
            return quarantined_entry(view, place);
        }
    }
    Ok(None)
}

fn is_value(entry: &Entry) -> bool {
    Label::of(entry).is_some() || Label::is_withheld(entry)
}

#[cfg(test)]
mod tests;
