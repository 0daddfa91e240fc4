//! Where the owner of a topic cuts a writer's chain, and what it must sign before that (`ENT-241`, `RET-5`).

use osier_core::{EntryHash, NodeId, Retraction, Seq, SubjectId, Writing};
use osier_session::{View, ViewError, stored_entry};

use crate::chains::{Chains, signed_from};

/// By default, none of the writer's entries stays.
#[derive(Debug, Default)]
pub struct Revocation {
    /// The last entry that stays.
    pub last: Option<(Seq, EntryHash)>,
    /// What the writer has retracted after that. The owner retracts it first, or its text would return.
    pub retracted: Vec<EntryHash>,
    /// How many entries are removed only because they follow a gap.
    pub beyond_gap: usize,
}

#[derive(Debug)]
pub enum RevocationError {
    /// The store has no such entry with a valid signature of the writer.
    NotItsEntry,
    /// The writer could go on writing into the gap.
    BeyondGap {
        last_possible: Option<EntryHash>,
    },
    Read(ViewError),
}

impl Revocation {
    /// Keeps the writer's chain in a granted topic, up to its end or its first gap.
    pub fn at_end(view: &dyn View, writer: NodeId) -> Result<Self, ViewError> {
        let chains = Chains::read(view, writer)?;
        let last = chains.cut(view)?;
        let beyond_gap = chains.count_beyond_gap();
        let retracted = match last {
            Some((seq, _)) if beyond_gap > 0 => retracted_after(view, writer, seq)?,
            _ => Vec::new(),
        };
        Ok(Self {
            last,
            retracted,
            beyond_gap,
        })
    }

    /// Keeps the writer's chain up to `entry`. In an open topic, a revocation removes nothing.
    pub fn after(
        view: &dyn View,
        writing: Writing,
        writer: NodeId,
        entry: EntryHash,
    ) -> Result<Self, RevocationError> {
        let last = signed_from(view, writer, Some(entry))?.filter(|(_, found)| *found == entry);
        let (seq, _) = last.ok_or(RevocationError::NotItsEntry)?;
        let mut revocation = Self {
            last,
            ..Self::default()
        };
        if writing == Writing::Open {
            return Ok(revocation);
        }
        let chains = Chains::read(view, writer)?;
        if chains.is_beyond_gap(entry) {
            let last_possible = chains.cut(view)?.map(|(_, hash)| hash);
            return Err(RevocationError::BeyondGap { last_possible });
        }
        revocation.retracted = retracted_after(view, writer, seq)?;
        Ok(revocation)
    }
}

impl From<ViewError> for RevocationError {
    fn from(error: ViewError) -> Self {
        Self::Read(error)
    }
}

fn retracted_after(
    view: &dyn View,
    writer: NodeId,
    last: Seq,
) -> Result<Vec<EntryHash>, ViewError> {
    let mut targets = Vec::new();
    for (_, hash) in view.chain(&writer, Some(last), usize::MAX)? {
        let Some(record) = stored_entry(view, &hash)?.and_then(|entry| Retraction::of(&entry))
        else {
            continue;
        };
        let Some(target) = stored_entry(view, &record.target())? else {
            continue;
        };
        // The values of others stay, even if the message leaves too.
        if target.signer() == writer
            && (target.header().seq() <= last || has_values(view, target.hash())?)
        {
            targets.push(target.hash());
        }
    }
    Ok(targets)
}

fn has_values(view: &dyn View, message: EntryHash) -> Result<bool, ViewError> {
    let mut has_values = false;
    view.values(&SubjectId::of_message(message), None, &mut |_| {
        has_values = true;
        false
    })?;
    Ok(has_values)
}
