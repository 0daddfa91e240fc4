//! Splits a transaction's result among the commits that were merged into it.

use std::collections::BTreeMap;

use osier_core::{EntryHash, ForkProof, TopicId, Verified};
use osier_session::Lsn;
use osier_store::{Committed, CommittedTopic, InsertOutcome};
use osier_sync::Commit;

pub(crate) struct Merge {
    committed: Committed,
    /// Entries per topic already assigned to a commit.
    assigned: BTreeMap<TopicId, usize>,
}

/// One commit's part.
pub(crate) struct Part {
    pub(crate) appended: Vec<(Lsn, EntryHash)>,
    pub(crate) forked: Vec<ForkProof>,
    pub(crate) withheld: Vec<EntryHash>,
    /// How many of the appended entries opened holes.
    pub(crate) holes_opened: u64,
    /// Whether no later commit of the merge has entries of the topic.
    pub(crate) last: bool,
}

impl Merge {
    pub(crate) fn new(committed: Committed) -> Self {
        Self {
            committed,
            assigned: BTreeMap::new(),
        }
    }

    pub(crate) fn topic(&mut self, topic: TopicId) -> &mut CommittedTopic {
        let result = self.committed.topics.get_mut(&topic);
        result.expect("a commit with entries has made its topic")
    }

    /// Call once per commit, in order. Returns `None` for one that leaves the log alone.
    pub(crate) fn part(&mut self, commit: &Commit) -> Option<Part> {
        if !commit.changes_log() {
            return None;
        }
        let from = self.assigned.entry(commit.topic).or_default();
        let upto = *from + commit.entries.len();
        let result = self.committed.topics.get_mut(&commit.topic)?;
        let outcomes = result.entries.get(*from..upto)?;
        *from = upto;
        let mut appended: Vec<(Lsn, EntryHash)> = new_entries(outcomes).collect();
        let withheld = outcomes
            .iter()
            .filter(|(_, outcome)| *outcome == InsertOutcome::Withheld)
            .map(|(hash, _)| *hash)
            .collect();
        let last = upto == result.entries.len();
        if last {
            // Entries released from quarantine are attributed to the topic's last commit.
            appended.append(&mut result.released);
        }
        // The log is in causal order, which may differ from the commit's.
        appended.sort_unstable();
        let mine = |fork: &ForkProof| {
            let mut signers = commit.entries.iter().map(Verified::signer);
            !appended.is_empty() && signers.any(|signer| signer == fork.author)
        };
        // A fork among released entries is by an author who has none in any commit.
        let forked = result
            .forked
            .extract_if(.., |fork| last || mine(fork))
            .collect();
        let opened = |(lsn, _): &&(Lsn, EntryHash)| result.opened.binary_search(lsn).is_ok();
        Some(Part {
            forked,
            holes_opened: appended.iter().filter(opened).count() as u64,
            appended,
            withheld,
            last,
        })
    }
}

pub(crate) fn new_entries(
    outcomes: &[(EntryHash, InsertOutcome)],
) -> impl Iterator<Item = (Lsn, EntryHash)> + '_ {
    outcomes.iter().filter_map(|(hash, outcome)| match outcome {
        InsertOutcome::New(lsn) => Some((*lsn, *hash)),
        InsertOutcome::Duplicate | InsertOutcome::BelowFloor | InsertOutcome::Withheld => None,
    })
}
