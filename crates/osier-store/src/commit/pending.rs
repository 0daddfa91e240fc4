//! One topic's entries on their way through a commit.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use osier_core::{Entry, EntryHash, NodeId, OrderKey, Verified};
use osier_view::Lsn;

use super::{Stored, causal};
use crate::{
    commit::{batch::InsertOutcome, topic_txn::TopicTxn},
    error::{Cause, Result},
    index::{hole, hole::Missing},
    schema::{key, key::AuthorNo, row::Tip, table::Scan},
};

/// Indexes into a batch by hash. Never iterate over it: the order is random.
pub(crate) type Positions = HashMap<EntryHash, usize>;

/// All `usize` values are indexes into `entries`.
pub(crate) struct Pending<'b> {
    pub(crate) entries: &'b [Verified<Entry>],
    /// `Duplicate` until the entry is rejected or assigned an LSN.
    pub(super) outcomes: Vec<(EntryHash, InsertOutcome)>,
    /// The entries to store, ascending.
    pub(crate) new: Vec<usize>,
    /// The entries that retention rejected.
    pub(super) rejected: Vec<usize>,
    /// Both `new` and `rejected`.
    pub(crate) positions: Positions,
    /// Previously stored entries that stop being tips.
    pub(crate) demoted: BTreeSet<(NodeId, Tip)>,
    /// The demoted entries that retention no longer keeps.
    pub(crate) evicted: Vec<Lsn>,
}

impl<'b> Pending<'b> {
    /// Filters out duplicates and loads the authors of the remaining entries.
    pub(super) fn new(
        topic: &mut TopicTxn<'_, '_>,
        entries: &'b [Verified<Entry>],
    ) -> Result<Self> {
        let keys = entries.iter().map(|entry| key::clamp(&entry.order_key()));
        let mut sorted: Vec<(OrderKey, usize)> = keys.zip(0..).collect();
        sorted.sort_unstable();
        // Of several copies of an entry, the first in the batch is the one that counts as new.
        sorted.dedup_by_key(|(key, _)| *key);
        let newest = topic.tables.newest(topic.no)?;
        let mut new = Vec::new();
        for (key, at) in sorted {
            // Most entries are newer than everything stored and need no lookup.
            if Some(key) > newest || !topic.tables.order.contains(&key::order(topic.no, &key))? {
                new.push(at);
            }
        }
        // Back to batch order, from which the LSNs are assigned.
        new.sort_unstable();
        for &at in &new {
            topic.author(entries[at].header().author())?;
        }
        number_new_authors(topic)?;
        Ok(Self {
            entries,
            outcomes: entries
                .iter()
                .map(|entry| (entry.hash(), InsertOutcome::Duplicate))
                .collect(),
            positions: new.iter().map(|&at| (entries[at].hash(), at)).collect(),
            new,
            rejected: Vec::new(),
            demoted: BTreeSet::new(),
            evicted: Vec::new(),
        })
    }

    /// Rejects the matching entries as below the floor.
    pub(crate) fn reject_if(&mut self, matches: impl Fn(usize, &Entry) -> bool) {
        let entries = self.entries;
        for at in self.new.extract_if(.., |at| matches(*at, &entries[*at])) {
            self.outcomes[at].1 = InsertOutcome::BelowFloor;
            self.rejected.push(at);
        }
    }

    pub(crate) fn rejected(&self) -> impl Iterator<Item = &Verified<Entry>> {
        self.rejected.iter().map(|&at| &self.entries[at])
    }

    /// Takes the new entries and numbers them in causal order, advancing `last`.
    pub(super) fn assign_lsns(&mut self, last: &mut Lsn) -> Vec<Stored<'b>> {
        let mut stored = Vec::with_capacity(self.new.len());
        for at in causal::order(self.entries, std::mem::take(&mut self.new), &self.positions) {
            *last = Lsn::new(last.get() + 1);
            self.outcomes[at].1 = InsertOutcome::New(*last);
            stored.push((*last, &self.entries[at]));
        }
        stored
    }

    /// The links of `stored` that neither this batch nor the store resolves.
    pub(super) fn missing_links(
        &self,
        topic: &TopicTxn<'_, '_>,
        stored: &[Stored<'_>],
    ) -> Result<Missing> {
        // A link that leaves the batch usually points to a former tip, which needs no lookup.
        let mut is_stored: BTreeMap<_, _> =
            self.demoted.iter().map(|(_, tip)| (tip.1, true)).collect();
        let mut missing = Missing::default();
        for (lsn, entry) in stored {
            for hash in hole::links(entry.header()) {
                let found = if let Some(&at) = self.positions.get(&hash) {
                    self.outcomes[at].1 != InsertOutcome::BelowFloor
                } else if let Some(&found) = is_stored.get(&hash) {
                    found
                } else {
                    let found = topic.tables.find(topic.no, &hash)?.is_some();
                    is_stored.insert(hash, found);
                    found
                };
                if !found {
                    missing.add(hash, *lsn, entry.header());
                }
            }
        }
        Ok(missing)
    }
}

/// Numbers new authors in id order, reusing spare numbers first.
fn number_new_authors(topic: &mut TopicTxn<'_, '_>) -> Result<()> {
    if !topic.authors.values().any(|author| author.new) {
        return Ok(());
    }
    let table = &mut topic.tables.spare;
    let mut spare: VecDeque<_> = table.rows(topic.no, |number, ()| Ok(number))?;
    let mut count = topic.stats.authors;
    for author in topic.authors.values_mut().filter(|author| author.new) {
        author.row.number = match spare.pop_front() {
            Some(number) => {
                table.remove(&key::spare(topic.no, number))?;
                number
            }
            // Without spares, the numbers in use are exactly `0..count`.
            None => AuthorNo(count),
        };
        count = count.checked_add(1).ok_or(Cause::Damaged("author count"))?;
    }
    Ok(())
}
