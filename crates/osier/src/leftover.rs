//! What leaving does not delete, because it may exist nowhere else (`STO-231`).

use std::collections::BTreeMap;

use osier_core::{EntryHash, NodeId, Retraction, Role, Seq, SpaceLink, Ticket, TopicId, WireEntry};
use osier_session::{View, ViewError};
use osier_status::TopicPhase;
use osier_store::Store;
use osier_sync::{Archived, retracted_beyond_cut};

use crate::{
    Error, Osier, Result, Space, Topic,
    page::{blocking, stored},
    pending::archives_in_reach,
};

/// What a node has kept of a topic or a closed space that it has left. Joining again puts it back.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Leftover {
    /// The topic, or the space. A roster has an id of its own.
    pub id: TopicId,
    /// This node's pending and undelivered entries, and those of others that it had set aside. An owner or an archive
    /// keeps all that it held, and so does a node whose archives may lack some of it.
    pub entries: u64,
    /// To join again, if all that it held of a topic outside a closed space is kept.
    pub ticket: Option<Ticket>,
    /// The space's recovery link, unless [`Space::forget_recovery_link`] had been called.
    pub recovery_link: Option<SpaceLink>,
    /// Set if this is the roster of that closed space, of which the server may lack some.
    pub roster_of: Option<TopicId>,
}

/// What a call that leaves does with entries that may exist nowhere else. For the local API.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LastCopies {
    Keep,
    Delete,
}

/// How much of a topic becomes a leftover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kept {
    Nothing,
    /// What no archive has confirmed.
    Unconfirmed,
    /// Also what was confirmed, because the archives may have lost it.
    Everything,
}

impl Osier {
    /// Decides for each of `topics`, and probes each archive once.
    pub(crate) async fn what_to_keep(
        &self,
        topics: &[Topic],
        last_copies: LastCopies,
    ) -> Vec<Kept> {
        if last_copies == LastCopies::Delete {
            return vec![Kept::Nothing; topics.len()];
        }
        let Some(node) = self.inner.running() else {
            return vec![Kept::Everything; topics.len()];
        };
        let mut probed = BTreeMap::new();
        let mut decisions = Vec::new();
        for topic in topics {
            let archives = topic.archives_relied_on().await;
            let mut is_safe = archives.is_some();
            for archive in archives.into_iter().flatten() {
                let is_alive = match probed.get(&archive) {
                    Some(is_alive) => *is_alive,
                    None => node.is_alive(archive).await,
                };
                probed.insert(archive, is_alive);
                is_safe &= is_alive;
            }
            decisions.push(if is_safe {
                Kept::Unconfirmed
            } else {
                Kept::Everything
            });
        }
        decisions
    }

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
            entries: stored.entries,
            roster_of: stored.roster_of(),
            ticket: stored.ticket.map(|text| text.parse()).transpose()?,
            recovery_link: stored.recovery_link.map(|text| text.parse()).transpose()?,
        })
    }

    /// Call it before the topics open. A leftover that cannot be put back stays, and the node still starts.
    pub(crate) async fn finish_interrupted_joins(&self) -> Result<()> {
        for id in self.inner.store()?.topics_with_leftover()? {
            if let Err(error) = self.finish_interrupted_join(id).await {
                tracing::warn!("cannot put back what was kept of {}: {error}", id.short());
            }
        }
        Ok(())
    }

    /// A join stores its topic before it puts the leftover back, and a crash or a full disk may come between. A restore
    /// leaves the same state (`STO-233`). The topic must not be open.
    pub(crate) async fn finish_interrupted_join(&self, leftover: TopicId) -> Result<()> {
        let store = self.inner.store()?;
        let id = store.leftover(leftover)?.roster_of().unwrap_or(leftover);
        let Ok(topic) = self.topic(id) else {
            return Ok(());
        };
        // An interrupted leave has a leftover beside its topic too, but that topic is whole.
        let is_interrupted = if store.has_kept_roster(id)? {
            store.roster_journal(id)?.is_empty()
        } else {
            store.leftover(id)?.entries > 0
                && (store.notes(id)?.has_lost_entries
                    || store.snapshot(id)?.summary().set.count() == 0)
        };
        if !is_interrupted {
            return Ok(());
        }
        blocking(move || restore_leftover(&store, &topic.ticket)).await
    }

    /// Deletes one of [`Osier::leftovers`] for good.
    ///
    /// # Errors
    /// If the store cannot be written.
    pub async fn discard_leftover(&self, id: TopicId) -> Result<()> {
        let store = self.inner.store()?;
        blocking(move || Ok(store.discard_leftover(id)?)).await
    }
}

impl Topic {
    /// The archives that, if they are alive, have all that was confirmed. `None` if some of it may be lost, or if
    /// this node cannot tell, as after its removal.
    async fn archives_relied_on(&self) -> Option<Vec<NodeId>> {
        let (info, detail) = self.info_with_completion().await.ok()?;
        let (state, detail) = (info.state?, detail?);
        if detail.lost_before.is_some() {
            return None;
        }

        let is_synced = state.phase == TopicPhase::Synced;
        let archives: Vec<_> = archives_in_reach(&state)
            .map(|archive| archive.node)
            .collect();
        (is_synced && detail.away.is_empty() && !archives.is_empty()).then_some(archives)
    }

    /// Call it once the topic has stopped, so that no write follows.
    pub(crate) async fn keep_last_copies(&self, kept: Kept) -> Result<()> {
        if kept == Kept::Nothing {
            return Ok(());
        }
        let mut archived = self.stored_archived().await.unwrap_or_default();
        let mut keeps_log =
            self.is_owned() || self.role() == Role::Archive || archived == Archived::everything();
        if kept == Kept::Everything {
            archived = Archived::default();
            keeps_log = true;
        }
        let is_upgraded = self
            .roster_log()
            .ok()
            .flatten()
            .is_some_and(|log| log.roster().is_upgraded());
        let space = self.ticket.closed_space().filter(|_| is_upgraded);
        let me = self.inner.id();
        let read = self.read(move |view| {
            let entries = last_copies(view, me, &archived, keeps_log).map_err(Error::read)?;
            let Some(space) = space.filter(|_| keeps_log || !entries.is_empty()) else {
                return Ok((entries, None));
            };
            let erased = match retracted_beyond_cut(view, me) {
                Ok(foreign) if keeps_log => Vec::from_iter(foreign),
                Ok(foreign) => targets_of(&entries)
                    .filter(|target| foreign.contains(target))
                    .collect(),
                // Any of them may be another device's.
                Err(_) if keeps_log => {
                    let own = last_copies(view, me, &Archived::default(), false);
                    targets_of(own.as_ref().unwrap_or(&entries)).collect()
                }
                Err(_) => targets_of(&entries).collect(),
            };
            Ok((entries, Some((space, erased))))
        });
        let (store, ticket) = (self.inner.store()?, Ticket::clone(&self.ticket));
        let Ok((entries, erases)) = read.await else {
            // Any entry may be a last copy. But a topic that cannot be read at all must still be removable.
            _ = blocking(move || Ok(store.keep_log(&ticket)?)).await;
            return Ok(());
        };
        blocking(move || {
            if keeps_log {
                store.keep_log(&ticket)?;
            }
            if keeps_log || !entries.is_empty() {
                store.keep_entries(ticket.topic(), &entries, erases)?;
            }
            Ok(())
        })
        .await
    }
}

impl Space {
    /// What would be erased of other devices if this space's leftovers were put back (`CLO-17`).
    pub(crate) fn erased_by_leftovers(&self) -> Result<Vec<EntryHash>> {
        let store = self.control().inner.store()?;
        let mut erased = Vec::new();
        for topic in store.topics_with_leftover()? {
            if let Some((space, targets)) = store.leftover(topic)?.erases
                && space == self.id()
            {
                erased.extend(targets);
            }
        }
        Ok(erased)
    }

    /// Kept messages are of no use without the roster, and a removal may be known nowhere else.
    pub(crate) async fn keep_roster(&self) -> Result<()> {
        if !self.is_closed() {
            return Ok(());
        }
        let (store, id) = (self.control().inner.store()?, self.id());
        blocking(move || Ok(store.keep_roster(id)?)).await
    }

    pub(crate) async fn keep_recovery_link(&self) -> Result<()> {
        // Without a roster, it is the link of no member.
        if !self.is_closed() || self.roster().is_err() {
            return Ok(());
        }
        let Some(link) = self.recovery_link()? else {
            return Ok(());
        };
        let (store, id) = (self.control().inner.store()?, self.id());
        blocking(move || Ok(store.keep_recovery_link(id, link.to_string())?)).await
    }
}

/// For a topic that was joined again. It holds back writes until it has fetched this node's other entries.
pub(crate) fn restore_leftover(store: &Store, ticket: &Ticket) -> Result<()> {
    store.lose_completeness(&[ticket.topic()].into())?;
    Ok(store.restore_leftover(ticket)?)
}

/// What these entries retract.
fn targets_of(entries: &[WireEntry]) -> impl Iterator<Item = EntryHash> {
    entries
        .iter()
        .filter_map(|entry| stored(entry.clone()).ok())
        .filter_map(|entry| Some(Retraction::of(&entry)?.target()))
}

fn last_copies(
    view: &dyn View,
    me: NodeId,
    archived: &Archived,
    keeps_log: bool,
) -> std::result::Result<Vec<WireEntry>, ViewError> {
    let mut entries = Vec::new();
    for author in view.quarantined_authors()? {
        // A node that lacks part of the history may lack the author's grant or revocation.
        let may_count =
            keeps_log || !view.summary().coverage.is_complete() || view.revoked(&author)?.is_some();
        for place in view.quarantined_chain(&author, Seq::FIRST)? {
            let is_kept = if author == me {
                !archived.contains(place.seq)
            } else {
                may_count
            };
            if is_kept {
                entries.extend(view.quarantined_entry(&place)?);
            }
        }
    }
    if keeps_log {
        return Ok(entries);
    }
    let last_archived = Seq::new(archived.first_pending(Seq::FIRST).get() - 1);
    for (_, hash) in view.chain(&me, last_archived, usize::MAX)? {
        entries.extend(view.entry(&hash)?);
    }
    Ok(entries)
}
