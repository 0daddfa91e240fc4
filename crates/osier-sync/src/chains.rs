//! Which of an author's entries a revocation can end with (`ENT-241`).
//!
//! Below a missing entry, nobody can tell the preserved chain from a branch. A writer that has left such a gap
//! could go on writing into it.

use std::collections::BTreeSet;

use osier_core::{EntryHash, KeyCache, NodeId, Seq, SignedEntry, WireEntry};
use osier_session::{View, ViewError};

/// An author's stored entries, divided by whether their chain has a gap.
#[derive(Debug)]
pub(crate) struct Chains {
    author: NodeId,
    /// The highest entry without a gap below it.
    last_gapless: Option<EntryHash>,
    beyond_gap: BTreeSet<EntryHash>,
}

impl Chains {
    /// Reads the header of each of the author's entries. Those of offloaded entries are on this disk too.
    pub(crate) fn read(view: &dyn View, author: NodeId) -> Result<Self, ViewError> {
        let mut chains = Self {
            author,
            last_gapless: None,
            beyond_gap: BTreeSet::new(),
        };
        let is_pruned = !view.summary().coverage.is_complete();
        let mut gapless = BTreeSet::new();
        for (seq, hash) in view.chain(&author, None, usize::MAX)? {
            if is_gapless(view, (seq, hash), &gapless, is_pruned)? {
                gapless.insert((seq.get(), hash));
                chains.last_gapless = Some(hash);
            } else {
                chains.beyond_gap.insert(hash);
            }
        }
        Ok(chains)
    }

    pub(crate) fn is_beyond_gap(&self, entry: EntryHash) -> bool {
        self.beyond_gap.contains(&entry)
    }

    pub(crate) fn count_beyond_gap(&self) -> usize {
        self.beyond_gap.len()
    }

    /// The last entry of the longest chain that a revocation can preserve.
    pub(crate) fn cut(&self, view: &dyn View) -> Result<Option<(Seq, EntryHash)>, ViewError> {
        signed_from(view, self.author, self.last_gapless)
    }
}

/// `gapless` has the entries of lower `seq` that are.
fn is_gapless(
    view: &dyn View,
    (seq, hash): (Seq, EntryHash),
    gapless: &BTreeSet<(u64, EntryHash)>,
    is_pruned: bool,
) -> Result<bool, ViewError> {
    if seq == Seq::FIRST {
        return Ok(true);
    }
    let below = seq.get() - 1;
    let Some(prev) = view.prev(&hash)? else {
        return Ok(is_pruned);
    };
    if gapless.contains(&(below, prev)) {
        return Ok(true);
    }
    Ok(is_pruned && !view.holds(&prev)?)
}

/// Walks an author's chain back from `start` to the first entry with a valid signature of its own. Revoked
/// successors can no longer authenticate it (`ENT-10`).
pub(crate) fn signed_from(
    view: &dyn View,
    author: NodeId,
    start: Option<EntryHash>,
) -> Result<Option<(Seq, EntryHash)>, ViewError> {
    let mut keys = KeyCache::new();
    let mut at = start;
    while let Some(hash) = at {
        let Some(wire) = view.entry(&hash)? else {
            return Ok(None);
        };
        let signed = parse(wire)?;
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

pub(crate) fn parse(stored: WireEntry) -> Result<SignedEntry, ViewError> {
    SignedEntry::parse(stored).map_err(|error| ViewError {
        doing: "reading a chain",
        cause: error.to_string(),
    })
}
