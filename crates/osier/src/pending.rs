//! Whether an archive has this node's own entries.

use std::time::Duration;

use osier_core::{Entry, Role, Seq, Verified, Writing};
use osier_policy::{Archived, StoredLedger};
use osier_status::{ProviderState, TopicState};
use osier_task::{Instant, sleep};

use crate::{Error, TopicPhase, Window, error::Result, page, page::blocking, topic::Topic};

/// How long an archive in reach gets to confirm what is pending, before a call that ends the chance.
const DELIVERY_WAIT: Duration = Duration::from_secs(10);
const DELIVERY_POLL: Duration = Duration::from_millis(100);

impl Topic {
    /// How many of this node's own entries are *pending*: no trusted archive is known to have stored
    /// them. It is always 0 on a trusted archive, except in a browser. A timeline says it of each message, in
    /// [`Message::is_pending`](crate::Message::is_pending).
    ///
    /// With an archive in reach, the number falls within about two seconds of a write while a
    /// timeline is open. Otherwise that can take a minute.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn pending_entries(&self) -> Result<u64> {
        if let Some(completion) = self.completion().await {
            return Ok(completion.pending_entries);
        }
        let me = self.inner.id();
        let last = self.read(move |view| page::last_of(view, me)).await?;
        let archived = self.stored_archived().await?;
        Ok(archived.pending(last.map(|(seq, _)| seq)))
    }

    /// This node's messages and values that are *undelivered*, oldest first: it lost write access before an archive had
    /// them. They stay here until [`Topic::discard_undelivered`], and are delivered if it gets write access again.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub async fn undelivered(&self) -> Result<Vec<Verified<Entry>>> {
        let (store, id, me) = (self.inner.store()?, self.id(), self.inner.id());
        blocking(move || Ok(store.undelivered(id, me)?)).await
    }

    /// Erases the content of [`Topic::undelivered`] on this node, and returns their number.
    ///
    /// # Errors
    /// If the store cannot be written.
    pub async fn discard_undelivered(&self) -> Result<u64> {
        let (store, id, me) = (self.inner.store()?, self.id(), self.inner.id());
        let discarded = blocking(move || Ok(store.discard_undelivered(id, me)?)).await?;
        self.inner.discards.send_replace(());
        Ok(discarded)
    }

    /// For the local API's status.
    #[doc(hidden)]
    pub fn undelivered_count(&self) -> Result<u64> {
        if self.ticket.writing() == Writing::Open || self.is_owned() {
            return Ok(0);
        }
        Ok(self
            .inner
            .store()?
            .undelivered(self.id(), self.inner.id())?
            .len() as u64)
    }

    pub(crate) async fn stored_first_undelivered(&self) -> Result<Option<Seq>> {
        let me = self.inner.id();
        let revoked = self
            .read(move |view| view.revoked(&me).map_err(Error::read))
            .await?;
        Ok(revoked.and_then(|revoked| revoked.last.map_or(Some(Seq::FIRST), Seq::next)))
    }

    async fn may_deliver_soon(&self) -> bool {
        let Ok((info, Some(detail))) = self.info_with_completion().await else {
            return false;
        };
        let is_in_reach = info.state.is_some_and(|state| {
            matches!(state.phase, TopicPhase::Syncing | TopicPhase::Behind)
                || archives_in_reach(&state).next().is_some()
        });
        detail.pending_entries > 0 && is_in_reach
    }

    /// What the engine knew when it last ran.
    pub(crate) async fn stored_archived(&self) -> Result<Archived> {
        let me = self.inner.id();
        let standing = self.read_trust()?.trusted(me);
        let is_trusted = standing.is_some_and(|standing| standing.role == Role::Archive);
        let has_bucket = self.access_list()?.buckets(&self.ticket).contains_key(&me);
        let coverage = self.read(|view| Ok(view.summary().coverage)).await?;
        let log = self.roster_log()?;
        let decides_cuts = log.is_none_or(|log| log.roster().sequencer() == me);
        if is_trusted
            && decides_cuts
            && !self.inner.is_evictable()
            && coverage.is_complete()
            && (self.role() != Role::Replay || has_bucket)
        {
            return Ok(Archived::everything());
        }
        let stored = self.inner.store()?.ledger(self.id())?;
        let ledger = stored.as_deref().and_then(StoredLedger::decode);
        let archived = ledger.map_or_else(Archived::default, |ledger| ledger.archived().clone());
        if self.is_closed() {
            return Ok(archived.before_first_gap());
        }
        Ok(archived)
    }
}

pub(crate) fn archives_in_reach(state: &TopicState) -> impl Iterator<Item = &ProviderState> {
    state
        .providers
        .iter()
        .filter(|provider| provider.trusted && provider.connected && provider.role == Role::Archive)
}

/// Returns once nothing is pending that an archive could confirm now, or after [`DELIVERY_WAIT`].
pub(crate) async fn await_delivery(topics: &[Topic]) {
    let began = Instant::now();
    let mut waiting = Vec::new();
    for topic in topics {
        if topic.may_deliver_soon().await {
            // While a timeline is open, the node asks for the confirmation within seconds.
            waiting.push((topic, topic.timeline(Window::newest(1)).await));
        }
    }
    for (topic, _timeline) in &waiting {
        while began.elapsed() < DELIVERY_WAIT && topic.may_deliver_soon().await {
            sleep(DELIVERY_POLL).await;
        }
    }
}
