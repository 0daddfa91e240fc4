//! Write access (`ENT-40`).
//!
//! In a granted topic an entry *counts* if its author is the owner or has a grant, or if it is in
//! the chain that a revocation preserves. Arrival order does not matter.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::{
    cut::Cut,
    entry::{EntryHeader, Seq},
    id::{EntryHash, NodeId},
};

/// Who may write to a topic. It is part of the topic's id, so it cannot change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[deny(missing_docs)]
pub enum Writing {
    /// Every node that holds the topic's secret.
    #[default]
    Open,
    /// The owner, and nodes that the owner has granted.
    Granted,
}

#[deny(missing_docs)]
impl Writing {
    /// The name used on the command line and in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Granted => "granted",
        }
    }
}

impl fmt::Display for Writing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Writing {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        [Self::Open, Self::Granted]
            .into_iter()
            .find(|writing| writing.as_str() == text)
            .ok_or_else(|| format!("{text:?} is neither \"open\" nor \"granted\""))
    }
}

/// Which of a node's entries count, according to the owner's latest record (`ENT-40`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteAccess {
    /// Granted: all of them.
    All,
    /// Revoked: only these.
    UpTo(Cut),
    /// None, and they are deleted instead of being set aside (`ROS-24`). Only a roster says so.
    Erased,
}

impl WriteAccess {
    /// `None` if all entries count.
    pub fn into_cut(self) -> Option<Cut> {
        match self {
            Self::All => None,
            Self::UpTo(cut) => Some(cut),
            Self::Erased => Some(Cut::default()),
        }
    }
}

/// A cursor that walks back along the chain that a revocation preserves (`ENT-210`). It points at
/// the latest missing entry. Earlier entries count until they can be told apart from forks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevocationPoint {
    /// Zero once the whole chain is known.
    seq: u64,
    hash: EntryHash,
}

impl RevocationPoint {
    /// Starts at the last entry that the revocation preserves.
    pub fn new(last: Option<(Seq, EntryHash)>) -> Self {
        let (seq, hash) = last.map_or((0, EntryHash::MIN), |(seq, hash)| (seq.get(), hash));
        Self { seq, hash }
    }

    pub const fn from_parts(seq: u64, hash: EntryHash) -> Self {
        Self { seq, hash }
    }

    /// The seq and hash of the missing entry; seq 0 if there is none.
    pub const fn next(&self) -> (u64, EntryHash) {
        (self.seq, self.hash)
    }

    /// Steps back if this is the missing entry, and returns whether it was.
    pub fn follow(&mut self, author: NodeId, hash: EntryHash, header: &EntryHeader) -> bool {
        let is_next = self.seq == header.seq().get()
            && self.hash == hash
            && self.seq > 0
            && header.author() == author;
        if is_next {
            *self = Self {
                seq: self.seq - 1,
                hash: header.prev().unwrap_or(EntryHash::MIN),
            };
        }
        is_next
    }

    /// Whether an entry not yet seen on the chain counts. Up to seq `dropped`, where entries were
    /// already discarded, only an exact match does.
    pub fn leaves(&self, seq: Seq, hash: EntryHash, dropped: u64) -> bool {
        let seq = seq.get();
        seq == self.seq && hash == self.hash || seq < self.seq && seq > dropped
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Chain;

    /// `ENT-210`.
    #[test]
    fn a_revocation_follows_the_chain_and_rejects_forks() {
        let mut chain = Chain::new(1);
        let entries: Vec<_> = (0..3).map(|_| chain.next(b"x")).collect();
        let author = entries[0].signer();
        let branch = Chain::new(1).next(b"other");
        let seq = |n| Seq::new(n).unwrap();
        let mut cut = RevocationPoint::new(Some((seq(3), entries[2].hash())));
        assert!(cut.leaves(seq(1), branch.hash(), 0), "not known yet");
        assert!(!cut.leaves(seq(1), branch.hash(), 1), "dropped before");
        assert!(!cut.leaves(seq(3), branch.hash(), 0));
        assert!(!cut.leaves(seq(4), entries[2].hash(), 0));
        assert!(!cut.follow(author, entries[1].hash(), entries[1].header()));
        for entry in entries.iter().rev() {
            assert!(cut.leaves(entry.header().seq(), entry.hash(), 9));
            assert!(cut.follow(author, entry.hash(), entry.header()));
        }
        assert_eq!(cut.next().0, 0);
        assert!(!cut.leaves(seq(1), branch.hash(), 0));
        assert!(!RevocationPoint::new(None).leaves(seq(1), branch.hash(), 0));
    }

    #[test]
    fn writing_parses_both_values() {
        for writing in [Writing::Open, Writing::Granted] {
            assert_eq!(writing.as_str().parse(), Ok(writing));
        }
        assert!("closed".parse::<Writing>().is_err());
    }
}
