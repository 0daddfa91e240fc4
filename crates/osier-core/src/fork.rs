//! Forks: an author signed two entries with the same seq. A fork is permanent.

use serde::Serialize;

use crate::{
    entry::Seq,
    id::{EntryHash, NodeId},
};

/// Proof that an author wrote two entries with one seq (`ENT-204`). Both are held.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct ForkProof {
    /// The author of both entries.
    pub author: NodeId,
    /// The position that both claim.
    pub seq: Seq,
    /// One of the entries.
    pub first: EntryHash,
    /// The other entry.
    pub second: EntryHash,
}

/// The authors of a topic who have forked.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Forks {
    /// Proofs for the first few authors, ordered by id.
    pub shown: Vec<ForkProof>,
    /// How many more there are.
    pub more: u64,
}
