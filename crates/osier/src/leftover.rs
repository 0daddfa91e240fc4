//! What leaving does not delete, because it may exist nowhere else (`STO-231`).

use osier_core::{NodeId, Seq, SpaceLink, TopicId, WireEntry};
use osier_session::{View, ViewError};
use osier_sync::Archived;

use crate::{Error, Osier, Result, Space, Topic, page::blocking};

/// What a node has kept of a topic or a closed space that it has left. Joining again puts it back.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Leftover {
    /// The topic, or the space.
    pub id: TopicId,
    /// This node's pending and undelivered entries, and those of others that it had set aside.
    pub entries: u64,
    /// The space's recovery link, unless [`Space::forget_recovery_link`] had been called.
    pub recovery_link: Option<SpaceLink>,
}

/// What a call that leaves does with entries that may exist nowhere else. For the local API.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LastCopies {
    Keep,
    Delete,
}

impl Osier {
    /// What [`Osier::leave`] and [`Space::leave`] have kept.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn leftovers(&self) -> Result<Vec<Leftover>> {
        let topics = self.inner.store()?.topics_with_leftover()?;
        topics.into_iter().map(|id| self.leftover(id)).collect()
    }

    pub(crate) fn leftover(&self, id: TopicId) -> Result<Leftover> {
        let stored = self.inner.store()?.leftover(id)?;
        Ok(Leftover {
            id,
            entries: stored.entries.len() as u64,
            recovery_link: stored.recovery_link.map(|text| text.parse()).transpose()?,
        })
    }

    /// Deletes one of [`Osier::leftovers`] for good.
    ///
    /// # Errors
    /// If the store cannot be written.
    pub async fn discard_leftover(&self, id: TopicId) -> Result<()> {
        let store = self.inner.store()?;
        blocking(move || Ok(store.set_leftover(id, &osier_store::Leftover::default())?)).await
    }
}

impl Topic {
    /// Call it once the topic has stopped, so that no write follows.
    pub(crate) async fn keep_last_copies(&self) -> Result<()> {
        let archived = self.stored_archived().await.unwrap_or_default();
        let me = self.inner.id();
        let read = self.read(move |view| last_copies(view, me, &archived).map_err(Error::read));
        // A topic that cannot be read must still be removable.
        let entries = read.await.unwrap_or_default();
        if entries.is_empty() {
            return Ok(());
        }
        let (store, id) = (self.inner.store()?, self.id());
        blocking(move || {
            let mut leftover = store.leftover(id)?;
            leftover.entries.extend(entries);
            Ok(store.set_leftover(id, &leftover)?)
        })
        .await
    }
}

impl Space {
    pub(crate) async fn keep_recovery_link(&self) -> Result<()> {
        // Without a roster, it is the link of no member.
        if !self.is_closed() || self.roster().is_err() {
            return Ok(());
        }
        let Some(link) = self.recovery_link()? else {
            return Ok(());
        };
        let (store, id) = (self.control().inner.store()?, self.id());
        let leftover = osier_store::Leftover {
            entries: Vec::new(),
            recovery_link: Some(link.to_string()),
        };
        blocking(move || Ok(store.set_leftover(id, &leftover)?)).await
    }
}

fn last_copies(
    view: &dyn View,
    me: NodeId,
    archived: &Archived,
) -> std::result::Result<Vec<WireEntry>, ViewError> {
    let mut entries = Vec::new();
    for author in view.quarantined_authors()? {
        let has_cut = view.revoked(&author)?.is_some();
        for place in view.quarantined_chain(&author, Seq::FIRST)? {
            let is_kept = if author == me {
                !archived.contains(place.seq)
            } else {
                has_cut
            };
            if is_kept {
                entries.extend(view.quarantined_entry(&place)?);
            }
        }
    }
    let last_archived = Seq::new(archived.first_pending(Seq::FIRST).get() - 1);
    for (_, hash) in view.chain(&me, last_archived, usize::MAX)? {
        entries.extend(view.entry(&hash)?);
    }
    Ok(entries)
}
