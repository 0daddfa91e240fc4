//! Retracting a message (`specs/14-retraction.md`).

use std::collections::BTreeSet;

use osier_core::{Entry, EntryHash, Kind, Label, NodeId, Retraction, Role, Seq, Thread, Verified};
use osier_session::{Mark, View, ViewError, quarantined_entry, stored_entry};

use crate::{
    error::{Error, Result},
    page::blocking,
    topic::Topic,
};

/// Retractions in one write, which must fit the space that a full disk has left.
const BATCH_RECORDS_MAX: usize = 1024;

/// An author's messages and values that are not retracted yet.
#[derive(Default)]
struct Standing {
    hashes: Vec<EntryHash>,
    /// Those that clear a key. What they have cleared on other devices must not return (`CLO-9`).
    clears: Vec<Verified<Entry>>,
}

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

    /// Retracts all messages and values that `author` has written so far, and returns the hashes of the records.
    /// Nostr events stay. If the call is interrupted, another one retracts the rest.
    ///
    /// `author` is one device, also in a closed space, where a member's id is that of its first device.
    ///
    /// On the control topic of a space, it does so in every listed topic in which this node may.
    ///
    /// # Errors
    /// If this node lacks some of what `author` has written, or cannot get up to date with its archives within ten
    /// seconds, and as for [`Topic::retract`].
    pub async fn retract_all(&self, author: NodeId) -> Result<Vec<EntryHash>> {
        let is_own = self.authors()?.may_retract(self.inner.id(), author) && !self.is_owned()
            || author == self.inner.id();
        if !is_own && self.is_closed() {
            return Err(Error::invalid(
                "in a closed space, an admin retracts single messages, or removes the member with all that it wrote (`osier space remove-member --retract`)",
            ));
        }
        if !is_own {
            self.require_owner()?;
        }
        let mut topics = vec![self.clone()];
        if let Some(space) = self.as_space()? {
            topics.extend(space.joined_topics()?);
            topics.retain(|topic| topic.is_owned() || is_own);
        }
        // All are searched first, so that the call is refused as a whole.
        let mut found = Vec::new();
        for topic in &topics {
            found.push(topic.standing_messages(author).await?);
        }
        let mut records = Vec::new();
        for (topic, standing) in topics.iter().zip(found) {
            for clear in &standing.clears {
                topic
                    .retract_replaced(topic.replaced_by(clear).await?)
                    .await?;
            }
            records.extend(topic.publish_retractions(&standing.hashes).await?);
        }
        Ok(records)
    }

    async fn standing_messages(&self, author: NodeId) -> Result<Standing> {
        // A node without room cannot get up to date until it has made some.
        if self
            .completion()
            .await
            .is_none_or(|detail| detail.refusal.is_none())
        {
            self.require_up_to_date(None).await?;
        }
        let info = self.info().await?;
        if !info.coverage.is_complete() && !self.has_own_chain(author, info.own_seq).await? {
            return Err(Error::PartialHistory);
        }
        let store = self.inner.store()?;
        self.read(move |view| {
            let mut standing = Standing::default();
            let logged = view.chain(&author, None, usize::MAX).map_err(Error::read)?;
            let set_aside = view
                .quarantined_chain(&author, Seq::FIRST)
                .map_err(Error::read)?;
            let logged = logged.iter().map(|(_, hash)| stored_entry(view, hash));
            for entry in logged.chain(set_aside.iter().map(|place| quarantined_entry(view, place)))
            {
                let Some(entry) = entry.map_err(Error::read)? else {
                    continue;
                };
                let has_content = entry.header().kind() == Kind::APPLICATION
                    || is_value(&entry) && !Thread::is_pointer(&entry);
                if has_content && !store.is_retracted(&entry)? {
                    standing.hashes.push(entry.hash());
                    if Label::of(&entry).is_some_and(|label| !label.is_set) {
                        standing.clears.push(entry);
                    }
                }
            }
            Ok(standing)
        })
        .await
    }

    /// Whether `author` is this node, and it has kept all that it has written, as a light node does (`LGT-17`).
    async fn has_own_chain(&self, author: NodeId, last: u64) -> Result<bool> {
        if author != self.inner.id() {
            return Ok(false);
        }
        self.read(move |view| {
            let logged = view.chain(&author, None, usize::MAX).map_err(Error::read)?;
            let kept = view
                .quarantined_chain(&author, Seq::FIRST)
                .map_err(Error::read)?;
            let mut held: BTreeSet<Seq> = logged.iter().map(|(seq, _)| *seq).collect();
            held.extend(kept.iter().map(|place| place.seq));
            Ok(held.len() as u64 >= last)
        })
        .await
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
