//! Which of two branches a node follows (`ROS-15`). Only their terms decide.

use std::cmp::Ordering;

use osier_core::LinkKey;

use super::{Rejection, invalid};
use crate::{record::Record, refusal::Refusal, term::Term};

#[derive(Debug)]
pub(super) struct Precedence<'a> {
    /// The owner keys, in the order in which they have owned the space.
    keys: Vec<LinkKey>,
    last: &'a Term,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Choice {
    Held,
    Offered,
    /// One key has signed two transfers. The one that a node has seen first is final for it.
    RivalTransfer,
    SameTerm,
}

impl<'a> Precedence<'a> {
    /// `chain` begins with the first record of the space.
    pub(super) fn of(chain: impl IntoIterator<Item = &'a Record>) -> Result<Self, Rejection> {
        let mut keys = Vec::new();
        let mut last = None;
        for record in chain {
            let Some(term) = record.term() else {
                continue;
            };
            if keys.last().is_some_and(|key| *key != term.signer()) {
                return Err(invalid(record, Refusal::NotOwnerKey));
            }
            if keys.is_empty() || term.is_transfer() {
                keys.push(term.draft().owner_key);
            }
            last = Some(term);
        }
        let last = last.ok_or(Rejection::Unconnected)?;
        Ok(Self { keys, last })
    }

    pub(super) fn choose(&self, offered: &Self) -> Choice {
        // Keys are compared, and not the transfers that name them. An owner who retries signs two of those, and
        // the new owner must be able to end such a split.
        if self.keys != offered.keys {
            return if offered.keys.starts_with(&self.keys) {
                Choice::Offered
            } else if self.keys.starts_with(&offered.keys) {
                Choice::Held
            } else {
                Choice::RivalTransfer
            };
        }
        if self.last == offered.last {
            return Choice::SameTerm;
        }
        match (self.last.is_transfer(), offered.last.is_transfer()) {
            // If the higher number won, a former owner could undo everything since its transfer.
            (true, true) => Choice::RivalTransfer,
            (true, false) => Choice::Offered,
            (false, true) => Choice::Held,
            (false, false) => {
                let rank = |term: &Term| (term.draft().number, term.to_bytes());
                match rank(self.last).cmp(&rank(offered.last)) {
                    Ordering::Less => Choice::Offered,
                    Ordering::Equal | Ordering::Greater => Choice::Held,
                }
            }
        }
    }
}

/// Whether a node that has one chain would follow the other.
pub(super) fn beats(offered: &[Record], held: &[Record]) -> bool {
    match (Precedence::of(held), Precedence::of(offered)) {
        (Ok(held), Ok(offered)) => held.choose(&offered) == Choice::Offered,
        _ => false,
    }
}
