//! Whether an archive has this node's own entries.

use osier_core::Role;
use osier_policy::{Archived, StoredLedger};

use crate::{error::Result, page, topic::Topic};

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
