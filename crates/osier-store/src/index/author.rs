//! One author's state during a write transaction.
//!
//! The smallest `AUTHOR_TIPS_MAX` tips are in the `head` row and form the author's leaf of the
//! state hash. Only forks and gaps produce more; those overflow into the `tip` table (`STO-2`).

use osier_core::{EntryHash, NodeId, Seq, frontier_leaf, limit::AUTHOR_TIPS_MAX};
use redb::Table;

use crate::{
    error::{Cause, Result},
    index::frontier_tree::Leaf,
    schema::{
        Fixed, TableSet, Transaction, key,
        key::{AuthorNo, TopicNo},
        row::{Fork, HeadRow, Tip},
        table::Scan,
    },
};

type TipTable<'txn> = Table<'txn, Fixed<48>, ()>;

#[derive(Debug)]
pub(crate) struct Author {
    topic: TopicNo,
    pub(crate) row: HeadRow,
    /// Whether the author is not in the `head` table yet.
    pub(crate) new: bool,
    tips_changed: bool,
    changed: bool,
}

impl Author {
    pub(crate) fn load(
        tables: &TableSet<impl Transaction>,
        topic: TopicNo,
        id: &NodeId,
    ) -> Result<Self> {
        let row = tables.head(topic, id)?;
        Ok(Self {
            topic,
            new: row.is_none(),
            row: row.unwrap_or_default(),
            tips_changed: false,
            changed: false,
        })
    }

    pub(crate) fn add_tip(&mut self, table: &mut TipTable<'_>, tip: Tip) -> Result<()> {
        self.changed = true;
        let Err(at) = self.row.tips.binary_search(&tip) else {
            return Ok(());
        };
        if at == self.row.tips.len() && self.row.overflow > 0 {
            return self.spill(table, tip);
        }
        self.row.tips.insert(at, tip);
        self.tips_changed = true;
        if self.row.tips.len() > AUTHOR_TIPS_MAX {
            let greatest = self.row.tips.remove(AUTHOR_TIPS_MAX);
            self.spill(table, greatest)?;
        }
        Ok(())
    }

    fn spill(&mut self, table: &mut TipTable<'_>, tip: Tip) -> Result<()> {
        let new = table.insert(&self.tip_key(tip), ())?.is_none();
        self.row.overflow += u64::from(new);
        Ok(())
    }

    /// Removes a tip and returns its seq, or `None` if it was not a tip. An overflowed tip is found
    /// only if `seq` is right.
    pub(crate) fn remove_tip(
        &mut self,
        table: &mut TipTable<'_>,
        hash: &EntryHash,
        seq: Option<Seq>,
    ) -> Result<Option<Seq>> {
        if let Some(at) = self.row.tips.iter().position(|(_, tip)| tip == hash) {
            let (seq, _) = self.row.tips.remove(at);
            self.changed = true;
            self.tips_changed = true;
            self.refill(table)?;
            return Ok(Some(seq));
        }
        if self.row.overflow == 0 {
            return Ok(None);
        }
        let Some(seq) = seq else {
            return Ok(None);
        };
        let removed = table.remove(&self.tip_key((seq, *hash)))?.is_some();
        self.row.overflow -= u64::from(removed);
        self.changed |= removed;
        Ok(removed.then_some(seq))
    }

    /// Moves the smallest overflowed tip into the row.
    fn refill(&mut self, table: &mut TipTable<'_>) -> Result<()> {
        if self.row.overflow == 0 {
            return Ok(());
        }
        let tip = overflow_tips(table, self.topic, self.row.number)?
            .next()
            .ok_or(Cause::Damaged("tip row"))??;
        table.remove(&self.tip_key(tip))?;
        self.row.tips.push(tip);
        self.row.overflow -= 1;
        Ok(())
    }

    pub(crate) fn has_tip(&self, table: &impl Scan<48, ()>, tip: Tip) -> Result<bool> {
        Ok(self.row.tips.contains(&tip)
            || self.row.overflow > 0 && table.contains(&self.tip_key(tip))?)
    }

    fn tip_key(&self, (seq, hash): Tip) -> [u8; 48] {
        key::tip(self.topic, self.row.number, seq, &hash)
    }

    /// Tips that exist only because of gaps: all but the latest, unless the author has forked.
    /// The `lasting` ones are left out.
    pub(crate) fn gap_tips(&self, lasting: &[Tip]) -> Vec<Tip> {
        if self.row.fork.is_some() {
            return Vec::new();
        }
        let Some((latest, _)) = self.row.tips.last() else {
            return Vec::new();
        };
        let tips = self.row.tips.iter().copied();
        tips.filter(|tip| tip.0 < *latest && !lasting.contains(tip))
            .collect()
    }

    /// Removes them, also those that have overflowed, and returns them.
    pub(crate) fn remove_gap_tips(
        &mut self,
        table: &mut TipTable<'_>,
        lasting: &[Tip],
    ) -> Result<Vec<Tip>> {
        let mut removed = Vec::new();
        // Each removal may bring another tip out of overflow.
        while let Some(&(seq, hash)) = self.gap_tips(lasting).first() {
            self.remove_tip(table, &hash, Some(seq))?;
            removed.push((seq, hash));
        }
        Ok(removed)
    }

    pub(crate) fn record_seq(&mut self, seq: Seq) {
        self.changed |= seq.get() > self.row.max_seq;
        self.row.max_seq = self.row.max_seq.max(seq.get());
    }

    /// Records that an entry below the floor was pruned or rejected.
    pub(crate) fn record_dropped(&mut self, seq: Seq) {
        self.changed |= seq.get() > self.row.dropped_seq;
        self.row.dropped_seq = self.row.dropped_seq.max(seq.get());
    }

    pub(crate) const fn forget_fork(&mut self) {
        self.changed = true;
        self.row.fork = None;
    }

    pub(crate) fn record_fork(&mut self, fork: Fork) {
        self.changed = true;
        self.row.fork = Some(fork);
    }

    pub(crate) fn is_changed(&self) -> bool {
        self.changed
    }

    /// The author's new frontier leaf, if its tips changed.
    pub(crate) fn leaf(&self, author: NodeId) -> Option<Leaf> {
        self.tips_changed.then(|| Leaf {
            author,
            hash: frontier_leaf(&author, &self.row.tips),
            new: self.new,
        })
    }
}

pub(crate) fn overflow_tips(
    table: &impl Scan<48, ()>,
    no: TopicNo,
    author: AuthorNo,
) -> Result<impl DoubleEndedIterator<Item = Result<Tip>>> {
    let keys = table.keys::<(AuthorNo, Tip)>(key::prefix((no, author)))?;
    Ok(keys.map(|key| Ok(key?.1)))
}
