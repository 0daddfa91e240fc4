//! Keeps the roster of a closed space in the bucket of its topics, and puts it back (`BKT-210`).

use osier_core::{Note, TopicId};
use osier_runtime::roster_step_to;
use osier_store::{Batch, SpaceNote, Store};

use super::{
    Destination, ServiceError, TopicBuckets,
    error::{Result, blocking},
    restore::RecoveryRecord,
};
use crate::{BucketError, RosterCopy};

impl TopicBuckets {
    /// Whether this is the control topic of a closed space.
    pub(super) fn holds_roster(&self) -> bool {
        self.ticket.closed_space() == Some(self.id())
    }

    /// Returns once the bucket has the roster as the store has it now. Does nothing outside closed
    /// spaces.
    pub(super) async fn save_roster(&self, to: &Destination) -> Result<()> {
        let Some(id) = self.ticket.closed_space() else {
            return Ok(());
        };
        let buckets = &self.buckets;
        let record = self.store()?.topic(id)?;
        let space = buckets.stored_topic(&record.ok_or(ServiceError::UnknownTopic(id))?)?;
        if !self.holds_roster() && space.destination()?.is_none_or(|own| own.url != to.url) {
            let why = format!(
                "a closed topic must be in the bucket of its space; archive {:?} at {} first",
                space.ticket.name(),
                to.url
            );
            return Err(BucketError::Invalid(why).into());
        }
        // The journal is read under the lock, so no other topic can have uploaded a later one.
        let uploads = space.uploads();
        let _turn = uploads.roster.lock().await;
        let store = self.store()?;
        let own = blocking(move || read(&store, id)).await?;
        if own.journal.is_empty() {
            return Err(BucketError::Incomplete.into());
        }
        let copy = buckets.open_trusted(&space.ticket, buckets.me, &to.url)?;
        // The control topic's uploads verify every part, and one of them is the daily audit.
        if !self.holds_roster() && copy.has_roster(&own).await? {
            return Ok(());
        }
        let mut stored = copy.stored_roster().await?;
        match stored.copy.take() {
            Some(found) if found == own => return Ok(()),
            Some(found) => space.require_roster_held(&own, found).await?,
            None => {}
        }
        // A restore finds the space by this record.
        let record = RecoveryRecord::of(&space, to)?;
        space.recovery(to)?.save(id, &record).await?;
        Ok(copy.replace_roster(stored, &own).await?)
    }

    /// A bucket with further records proves that the store has lost them. A sequencer must then sign
    /// nothing, or it would fork the space (`CLO-10`).
    async fn require_roster_held(&self, own: &RosterCopy, found: RosterCopy) -> Result<()> {
        let id = self.id();
        let own = own.journal.clone();
        let lacking = blocking(move || Ok(roster_step_to(id, &own, &found.journal)?)).await?;
        if lacking.is_none() {
            return Ok(());
        }
        let completion = self.completion().await?;
        if completion.is_some_and(|detail| !detail.is_recovering) {
            let store = self.store()?;
            blocking(move || Ok(store.lose_completeness(&[id].into())?)).await?;
            self.node().await?.loss_found(id).await?;
        }
        let why = "the bucket has changes of the roster that this node has lost; unless a member \
                   brings them, stop the node and restore it from that bucket";
        Err(BucketError::Invalid(why.to_owned()).into())
    }
}

fn read(store: &Store, space: TopicId) -> Result<RosterCopy> {
    Ok(RosterCopy {
        journal: store.roster_journal(space)?,
        hosting: store.space_note(space, SpaceNote::Hosting)?,
    })
}

/// Adds what the store lacks of a roster. The node must not be running, and the control topic must
/// be marked as incomplete already.
pub(super) fn install(store: &Store, space: TopicId, copy: &RosterCopy) -> Result<()> {
    if store.topic(space)?.is_none() {
        let what = format!("the recovery record of the closed space {}", space.short());
        return Err(BucketError::Missing(what).into());
    }
    let own = read(store, space)?;
    if let Some(step) = roster_step_to(space, &own.journal, &copy.journal)? {
        let mut batch = Batch::new();
        batch.keep_note(space, Note::Roster(step));
        store.commit(&batch)?;
    }
    if let (None, Some(token)) = (own.hosting, &copy.hosting) {
        store.set_space_note(space, SpaceNote::Hosting, Some(token))?;
    }
    Ok(())
}
