//! Lookups shared by snapshots and write transactions.

use std::ops::RangeInclusive;

use osier_core::{EntryHash, EntryHeader, NodeId, OrderKey, Seq, WireEntry};
use osier_view::{LogRow, Lsn};
use redb::{AccessGuard, ReadableTable};

use crate::{
    error::{Cause, Result},
    index::author,
    log,
    offload::{
        storage::OffloadReader,
        stub::{Stub, is_stub},
    },
    schema::{
        Blob, TableSet, Transaction,
        codec::Row,
        key,
        key::{AuthorNo, TopicNo},
        row::{HeadRow, Tip, TopicStats},
        table::Scan,
    },
};

impl<T: Transaction> TableSet<T> {
    /// Lets lookups read offloaded entries.
    pub(crate) fn with_buckets(mut self, offloaded: OffloadReader) -> Self {
        self.offloaded = offloaded;
        self
    }

    pub(crate) fn stats(&self, no: TopicNo) -> Result<TopicStats> {
        let row = self.point.row(&key::topic(no))?;
        Ok(TopicStats {
            cache_floor: self.cache_floor(no)?,
            ..row.unwrap_or_else(TopicStats::empty)
        })
    }

    /// Finds an entry in the log. Each colliding hash prefix costs one log read (`STO-2`).
    pub(crate) fn find(&self, no: TopicNo, hash: &EntryHash) -> Result<Option<Lsn>> {
        let candidates = key::prefix((no, key::short_hash(hash)));
        for key in self.by_hash.keys(candidates)? {
            let (_, lsn): ([u8; 8], Lsn) = key?;
            if self.hash_at(no, lsn)? == *hash {
                return Ok(Some(lsn));
            }
        }
        Ok(None)
    }

    /// Finds an entry that an index refers to, and that must therefore exist.
    pub(crate) fn lsn_of(&self, no: TopicNo, hash: &EntryHash) -> Result<Lsn> {
        self.find(no, hash)?
            .ok_or(Cause::Damaged("an indexed entry"))
    }

    pub(crate) fn find_header(&self, no: TopicNo, hash: &EntryHash) -> Result<Option<EntryHeader>> {
        self.find(no, hash)?
            .map(|lsn| Ok(self.header_at(no, lsn)?.0))
            .transpose()
    }

    fn row_at(&self, no: TopicNo, lsn: Lsn) -> Result<AccessGuard<'_, Blob>> {
        let row = self.log.get(&key::log(no, lsn))?;
        row.ok_or(Cause::Damaged("an indexed log row"))
    }

    pub(crate) fn entry_at(&self, no: TopicNo, lsn: Lsn) -> Result<WireEntry> {
        log::read(
            &self.body,
            &self.offloaded,
            no,
            lsn,
            self.row_at(no, lsn)?.value(),
        )
    }

    pub(crate) fn log_row_at(&self, no: TopicNo, lsn: Lsn) -> Result<LogRow> {
        log::read_row(&self.body, no, lsn, self.row_at(no, lsn)?.value())
    }

    /// Returns `None` if the entry is offloaded or absent.
    pub(crate) fn local_entry_at(&self, no: TopicNo, lsn: Lsn) -> Result<Option<WireEntry>> {
        let row = self.log.get(&key::log(no, lsn))?;
        row.filter(|row| !is_stub(row.value()))
            .map(|row| log::read(&self.body, &self.offloaded, no, lsn, row.value()))
            .transpose()
    }

    pub(crate) fn stub_at(&self, no: TopicNo, lsn: Lsn) -> Result<Option<Stub>> {
        log::stub_at(&self.log, no, lsn)
    }

    pub(crate) fn header_at(&self, no: TopicNo, lsn: Lsn) -> Result<(EntryHeader, EntryHash)> {
        let row = self.row_at(no, lsn)?;
        match Stub::decode(row.value())?.filter(|stub| stub.header.is_empty()) {
            Some(stub) => Ok((
                self.offloaded.fetch(no, &stub)?.header().clone(),
                stub.key.hash,
            )),
            None => log::decode_header(row.value()),
        }
    }

    pub(crate) fn hash_at(&self, no: TopicNo, lsn: Lsn) -> Result<EntryHash> {
        log::hash(self.row_at(no, lsn)?.value())
    }

    pub(crate) fn order_key_at(&self, no: TopicNo, lsn: Lsn) -> Result<OrderKey> {
        if let Some(stub) = self.stub_at(no, lsn)? {
            return Ok(key::clamp(&stub.key));
        }
        let (header, hash) = self.header_at(no, lsn)?;
        let time = header.time();
        Ok(key::clamp(&OrderKey { time, hash }))
    }

    /// The last entry in range order.
    pub(crate) fn newest(&self, no: TopicNo) -> Result<Option<OrderKey>> {
        let last = self.order.keys(key::prefix(no))?.next_back().transpose()?;
        Ok(last.map(|(time, hash)| OrderKey { time, hash }))
    }

    /// An author's entries within `seqs`, in seq order.
    pub(crate) fn chain(
        &self,
        no: TopicNo,
        author: AuthorNo,
        seqs: RangeInclusive<u64>,
    ) -> Result<impl DoubleEndedIterator<Item = Result<(Seq, Lsn)>>> {
        let range = key::between((no, author, *seqs.start()), (no, author, *seqs.end()));
        let keys = self.chain.keys::<(AuthorNo, Seq, Lsn)>(range)?;
        Ok(keys.map(|key| key.map(|(_, seq, lsn)| (seq, lsn))))
    }

    /// The `prev` that an entry at `seq` has, unless its chain forks or has a gap there.
    pub(crate) fn usual_prev(
        &self,
        no: TopicNo,
        author: AuthorNo,
        seq: Seq,
    ) -> Result<Option<EntryHash>> {
        let below = seq.get() - 1;
        let first = self.chain(no, author, below..=below)?.next();
        first.map(|row| self.hash_at(no, row?.1)).transpose()
    }

    pub(crate) fn head(&self, no: TopicNo, author: &NodeId) -> Result<Option<HeadRow>> {
        self.head.row(&key::node(no, author))
    }

    pub(crate) fn heads(&self, no: TopicNo) -> Result<Vec<(NodeId, HeadRow)>> {
        self.head
            .rows(no, |author, row| Ok((author, HeadRow::decode(row)?)))
    }

    /// All tips of an author, ascending, including those that overflowed the `head` row.
    pub(crate) fn tips(
        &self,
        no: TopicNo,
        head: &HeadRow,
    ) -> Result<impl DoubleEndedIterator<Item = Result<Tip>>> {
        let overflow = author::overflow_tips(&self.tip, no, head.number)?;
        Ok(head.tips.iter().copied().map(Ok).chain(overflow))
    }
}
