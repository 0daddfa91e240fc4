//! Which of an author's entries a revocation can end with (`ENT-241`).
//!
//! Below a missing entry, nobody can tell the preserved chain from a branch. A writer that has left such a gap
//! could go on writing into it.

use std::collections::BTreeSet;

use osier_core::{EntryHash, KeyCache, NodeId, Seq, SignedEntry};
use osier_session::{LogRow, View};

use crate::{
    error::{Error, Result},
    page,
};

/// An author's stored entries, divided by whether their chain has a gap.
pub(super) struct Chains {
    author: NodeId,
    /// The highest entry without a gap below it.
    last_gapless: Option<EntryHash>,
    beyond_gap: BTreeSet<EntryHash>,
}

impl Chains {
    /// Reads each of the author's entries that is on this disk.
    pub(super) fn read(view: &dyn View, author: NodeId) -> Result<Self> {
        let mut chains = Self {
            author,
            last_gapless: None,
            beyond_gap: BTreeSet::new(),
        };
        let stored = view.chain(&author, None, usize::MAX).map_err(Error::read)?;
        let mut gapless = BTreeSet::new();
        for (seq, hash) in stored {
            if is_gapless(view, (seq, hash), &gapless)? {
                gapless.insert((seq.get(), hash));
                chains.last_gapless = Some(hash);
            } else {
                chains.beyond_gap.insert(hash);
            }
        }
        Ok(chains)
    }

    pub(super) fn is_beyond_gap(&self, entry: EntryHash) -> bool {
        self.beyond_gap.contains(&entry)
    }

    pub(super) fn count_beyond_gap(&self) -> usize {
        self.beyond_gap.len()
    }

    /// The last entry of the longest chain that a revocation can preserve.
    pub(super) fn cut(&self, view: &dyn View) -> Result<Option<(Seq, EntryHash)>> {
        signed_from(view, self.author, self.last_gapless)
    }
}

/// `gapless` has the entries of lower `seq` that are.
fn is_gapless(
    view: &dyn View,
    (seq, hash): (Seq, EntryHash),
    gapless: &BTreeSet<(u64, EntryHash)>,
) -> Result<bool> {
    if seq == Seq::FIRST {
        return Ok(true);
    }
    let below = seq.get() - 1;
    let prev = match view.row(&hash).map_err(Error::read)? {
        Some(LogRow::Local(entry)) => page::stored(entry)?.header().prev(),
        // A revocation must not wait for a download of all that the author has written.
        Some(LogRow::Offloaded(_)) | None => None,
    };
    let is_pruned = !view.summary().coverage.is_complete();
    let Some(prev) = prev else {
        let mut candidates = gapless.range((below, EntryHash::MIN)..=(below, EntryHash::MAX));
        return Ok(is_pruned || candidates.next().is_some());
    };
    if gapless.contains(&(below, prev)) {
        return Ok(true);
    }
    Ok(is_pruned && !view.holds(&prev).map_err(Error::read)?)
}

/// Walks an author's chain back from `start` to the first entry with a valid signature of its own. Revoked
/// successors can no longer authenticate it (`ENT-10`).
pub(super) fn signed_from(
    view: &dyn View,
    author: NodeId,
    start: Option<EntryHash>,
) -> Result<Option<(Seq, EntryHash)>> {
    let mut keys = KeyCache::new();
    let mut at = start;
    while let Some(hash) = at {
        let Some(wire) = view.entry(&hash).map_err(Error::read)? else {
            return Ok(None);
        };
        let signed = SignedEntry::parse(wire)?;
        if signed.claimed_author() != author {
            return Ok(None);
        }
        at = signed.claimed_prev();
        if let Ok(entry) = signed.verify(&mut keys) {
            return Ok(Some((entry.header().seq(), hash)));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use osier_core::{
        Control, Entry, EntryDraft, Kind, Timestamp, Verified, Writing,
        testing::{Chain, secret},
    };
    use osier_session::Source;
    use osier_store::Batch;

    use super::*;
    use crate::{ErrorKind, Osier, Topic};

    struct Owner {
        _dir: tempfile::TempDir,
        osier: Osier,
        topic: Topic,
    }

    impl Owner {
        /// Test node 5 may write.
        async fn start() -> Self {
            let dir = tempfile::tempdir().unwrap();
            let osier = Osier::builder().data_dir(dir.path()).open().await.unwrap();
            let topic = osier
                .create_topic_for(Writing::Granted, "news")
                .await
                .unwrap();
            topic.grant_writer(writer()).await.unwrap();
            Self {
                _dir: dir,
                osier,
                topic,
            }
        }

        fn chain(&self, text: &[u8], count: usize) -> Vec<Verified<Entry>> {
            let mut chain = Chain::in_topic(5, self.topic.id());
            (0..count).map(|_| chain.next(text)).collect()
        }

        fn receive<'a>(&self, entries: impl IntoIterator<Item = &'a Verified<Entry>>) {
            let mut batch = Batch::new();
            batch.extend(entries.into_iter().cloned());
            self.osier.store().unwrap().commit(&batch).unwrap();
        }

        fn counts(&self, entry: &Entry) -> bool {
            let view = self.osier.store().unwrap().view(self.topic.id()).unwrap();
            view.holds(&entry.hash()).unwrap()
        }

        /// Returns the `seq` of the last entry that stays.
        async fn revoke(&self) -> Option<u64> {
            let hash = self.topic.revoke(writer()).await.unwrap();
            let view = self.osier.store().unwrap().view(self.topic.id()).unwrap();
            let record = page::stored(view.entry(&hash).unwrap().unwrap()).unwrap();
            let Some(Control::Revoke { last, .. }) = Control::of(&record) else {
                panic!("it is no revocation");
            };
            last.map(|(seq, _)| seq.get())
        }
    }

    fn writer() -> NodeId {
        secret(5).node_id()
    }

    /// `ENT-241`.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_revoked_writer_cannot_write_into_a_gap_that_it_has_left() {
        let owner = Owner::start().await;
        let entries = owner.chain(b"honest", 6);
        owner.receive([0, 1, 4, 5].map(|at| &entries[at]));

        let named = owner.topic.revoke_after(writer(), Some(entries[5].hash()));
        let refusal = named.await.unwrap_err();
        assert_eq!(refusal.kind(), ErrorKind::InvalidInput);
        let advice = entries[1].hash().to_string();
        assert!(refusal.to_string().contains(&advice), "{refusal}");
        assert!(owner.topic.is_granted(writer()).unwrap());

        assert_eq!(owner.revoke().await, Some(2));
        let later = owner.chain(b"after the revocation", 3);
        owner.receive(&later);
        assert!(!later.iter().any(|entry| owner.counts(entry)));
        assert!(owner.counts(&entries[1]) && !owner.counts(&entries[5]));
        owner.osier.shutdown().await;
    }

    /// No entry is missing, but nobody can follow the chain below the one that skips.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_link_that_skips_a_number_is_a_gap() {
        let owner = Owner::start().await;
        let entries = owner.chain(b"honest", 2);
        let skipping = EntryDraft {
            topic: owner.topic.id(),
            seq: Seq::new(9).unwrap(),
            prev: Some(entries[1].hash()),
            deps: Vec::new(),
            time: Timestamp::from_millis(1_700_000_009_000),
            kind: Kind::APPLICATION,
            items: vec!["ninth".into()],
        };
        owner.receive(entries.iter().chain([&skipping.sign(&secret(5)).unwrap()]));
        assert_eq!(owner.revoke().await, Some(2));
        owner.osier.shutdown().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn text_that_was_retracted_beyond_a_gap_stays_retracted() {
        let owner = Owner::start().await;
        let mut chain = Chain::in_topic(5, owner.topic.id());
        let regretted = chain.next(b"regretted");
        chain.next(b"lost");
        owner.receive([&regretted, &chain.retract(regretted.hash())]);
        assert_eq!(owner.revoke().await, Some(1));
        let view = owner.osier.store().unwrap().view(owner.topic.id()).unwrap();
        assert!(view.is_retracted(&regretted).unwrap());
        drop(view);
        owner.osier.shutdown().await;
    }
}
