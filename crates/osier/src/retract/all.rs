//! Retracting all that a device or a member has written.

use std::collections::BTreeSet;

use osier_core::{Entry, EntryHash, Kind, Label, NodeId, Retraction, Seq, Thread, Verified};
use osier_session::{ChainPage, View, ViewError, quarantined_entry, stored_entry};

use super::is_value;
use crate::{
    error::{Error, Result},
    topic::Topic,
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Whose {
    Device { is_own: bool },
    OwnMember,
}

/// What this node has of one author.
#[derive(Default)]
struct Chain {
    /// The messages and values that are not retracted yet.
    targets: Vec<EntryHash>,
    /// Those that clear a key. What they have cleared on other devices must not return (`CLO-9`).
    clears: Vec<Verified<Entry>>,
    /// What its retractions name.
    retracted: BTreeSet<EntryHash>,
    held: BTreeSet<EntryHash>,
    positions: BTreeSet<Seq>,
}

impl Topic {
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
        self.retract_chains(&[author], Whose::Device { is_own })
            .await
    }

    /// Like [`Topic::retract_all`], for this node, and in a closed space for every device that its member has had.
    ///
    /// # Errors
    /// As [`Topic::retract_all`].
    pub async fn retract_own(&self) -> Result<Vec<EntryHash>> {
        let me = self.inner.id();
        let mut devices = vec![me];
        if let Some(log) = self.roster_log()?
            && let Some(member) = log.roster().member_of(me)
        {
            devices = log.roster().devices_of(member).collect();
        }
        self.retract_chains(&devices, Whose::OwnMember).await
    }

    async fn retract_chains(&self, authors: &[NodeId], whose: Whose) -> Result<Vec<EntryHash>> {
        let mut topics = vec![self.clone()];
        if let Some(space) = self.as_space()? {
            // The control topic of a closed space has no entries.
            topics.retain(|_| !space.is_closed());
            topics.extend(space.all_topics().await?);
            topics.retain(|topic| topic.is_owned() || whose != Whose::Device { is_own: false });
        }
        // All are searched first, so that the call is refused as a whole.
        let mut found = Vec::new();
        for topic in &topics {
            let mut chains = Vec::new();
            for author in authors {
                chains.push(topic.find_chain(*author, whose).await?);
            }
            let done = topic.retracted_outside_cache().await?;
            for mut chain in chains {
                chain.targets.retain(|hash| !done.contains(hash));
                found.push((topic, chain));
            }
        }
        let mut records = Vec::new();
        for (topic, chain) in found {
            // For a whole member, those values are among the targets.
            for clear in chain.clears.iter().filter(|_| whose != Whose::OwnMember) {
                topic
                    .retract_replaced(topic.replaced_by(clear).await?)
                    .await?;
            }
            records.extend(topic.publish_retractions(&chain.targets).await?);
        }
        Ok(records)
    }

    async fn find_chain(&self, author: NodeId, whose: Whose) -> Result<Chain> {
        // A node without room cannot get up to date until it has made some.
        if self
            .completion()
            .await
            .is_none_or(|detail| detail.refusal.is_none())
        {
            self.require_up_to_date(None).await?;
        }
        let info = self.info().await?;
        let mut chain = self
            .read(move |view| Chain::read(view, author).map_err(Error::read))
            .await?;
        // A light node keeps what it has written (`LGT-17`).
        let is_kept = author == self.inner.id() && chain.positions.len() as u64 >= info.own_seq;
        if !info.coverage.is_complete() && !is_kept {
            // A list does not show the clears, so what one device has cleared on another would return.
            if whose != Whose::OwnMember {
                return Err(Error::PartialHistory);
            }
            let mut listed = self.listed_by_archive(author).await?;
            listed.retain(|hash| !chain.held.contains(hash));
            chain.targets.extend(listed);
        }
        Ok(chain)
    }

    /// A cache applies no retraction that it has evicted, but keeps its own.
    async fn retracted_outside_cache(&self) -> Result<BTreeSet<EntryHash>> {
        if !self.is_light()? {
            return Ok(BTreeSet::new());
        }
        let me = self.inner.id();
        let own = self.read(move |view| Chain::read(view, me).map_err(Error::read));
        Ok(own.await?.retracted)
    }

    /// The archive does not say which entries are messages or values. A retraction of any other has no effect, except on
    /// Nostr events, which only a closed topic is sure to lack.
    async fn listed_by_archive(&self, author: NodeId) -> Result<Vec<EntryHash>> {
        if !self.is_closed() || !self.is_light()? {
            return Err(Error::PartialHistory);
        }
        let node = self.inner.node().await?;
        let mut hashes = Vec::new();
        let mut next = Some(ChainPage {
            author,
            first: Seq::FIRST,
        });
        while let Some(page) = next {
            let listing = node.list_chain(self.id(), page).await?.ok_or_else(|| {
                Error::invalid(format!(
                    "cannot find all that was written in {:?}, because no complete archive of this release is in reach; try again once one is",
                    self.name()
                ))
            })?;
            hashes.extend(listing.intact);
            next = listing.next;
        }
        Ok(hashes)
    }
}

impl Chain {
    fn read(view: &dyn View, author: NodeId) -> Result<Self, ViewError> {
        let logged = view.chain(&author, None, usize::MAX)?;
        let set_aside = view.quarantined_chain(&author, Seq::FIRST)?;
        let logged = logged.iter().map(|(_, hash)| stored_entry(view, hash));
        let mut chain = Self::default();
        for entry in logged.chain(set_aside.iter().map(|place| quarantined_entry(view, place))) {
            let Some(entry) = entry? else {
                continue;
            };
            chain.held.insert(entry.hash());
            chain
                .retracted
                .extend(Retraction::of(&entry).map(|record| record.target()));
            chain.positions.insert(entry.header().seq());
            let has_content = entry.header().kind() == Kind::APPLICATION
                || is_value(&entry) && !Thread::is_pointer(&entry);
            if has_content && !view.is_retracted(&entry)? {
                chain.targets.push(entry.hash());
                if Label::of(&entry).is_some_and(|label| !label.is_set) {
                    chain.clears.push(entry);
                }
            }
        }
        Ok(chain)
    }
}
