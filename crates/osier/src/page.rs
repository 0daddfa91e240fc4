//! Reading history in pages: in order of arrival, by the authors' clocks, or causally.

use std::{fmt, str::FromStr, sync::Arc};

use osier_bucket::service::Buckets;
use osier_core::{
    Entry, EntryHash, NodeId, Retraction, Seq, SignedEntry, TopicId, Verified, WireEntry,
};
use osier_session::{LogRow, Offloaded, RowPage, Source, View, tips_of};
use osier_store::Store;
use osier_sync::Authors;

use crate::{
    causal::{self, CausalMark},
    error::{Error, Result},
    node::Inner,
    position::Position,
};

/// Bytes of entries in one page, beyond the first entry: bounds memory whatever their sizes.
pub(crate) const PAGE_BYTES_MAX: usize = 4 * 1024 * 1024;

pub(crate) type LogEntry = (Position, Verified<Entry>);

/// A sort order and a cursor into it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// In the order of this node's log.
    Arrival {
        /// The last position read.
        after: Position,
    },
    /// By the authors' clocks, then by hash, which is the same on every node.
    Time {
        /// The last position read.
        after: TimeMark,
    },
    /// Each entry after the held entries that it references, otherwise in order of arrival.
    Causal {
        /// The last position read.
        after: CausalMark,
    },
}

/// Entries in order.
#[derive(Debug)]
pub struct Page {
    /// The entries. Each comes with its position only if the page is in order of arrival.
    pub entries: Vec<(Option<Position>, Verified<Entry>)>,
    /// The cursor for the next page.
    pub next: Order,
    /// Whether this is currently the last page.
    pub done: bool,
}

impl Page {
    /// `CLO-17`.
    pub(crate) fn without_disputed(mut self, authors: &Authors) -> Self {
        for (_, entry) in &mut self.entries {
            if authors.disputes(entry) {
                *entry = Retraction::erase(entry);
            }
        }
        self
    }
}

/// A cursor for [`Order::Time`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeMark {
    time_ms: u64,
    hash: EntryHash,
}

/// The text is not a [`TimeMark`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a place in order of time; use the one that the page before gave")]
pub struct TimeMarkTextInvalid(String);

impl TimeMark {
    /// Before every entry.
    pub const START: Self = Self {
        time_ms: 0,
        hash: EntryHash::MIN,
    };
}

impl fmt::Display for TimeMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.time_ms, self.hash)
    }
}

impl FromStr for TimeMark {
    type Err = TimeMarkTextInvalid;

    fn from_str(text: &str) -> std::result::Result<Self, TimeMarkTextInvalid> {
        let invalid = || TimeMarkTextInvalid(text.chars().take(100).collect());
        let (time, hash) = text.split_once('-').ok_or_else(invalid)?;
        Ok(Self {
            time_ms: time.parse().map_err(|_| invalid())?,
            hash: hash.parse().map_err(|_| invalid())?,
        })
    }
}

pub(crate) fn view(store: &Store, topic: TopicId) -> Result<Box<dyn View>> {
    store.view(topic).map_err(Error::read)
}

/// Reads one page of a topic's log. Its snapshot is gone before offloaded entries are fetched.
pub(crate) struct LogReader {
    store: Store,
    topic: TopicId,
    buckets: Arc<Buckets>,
}

impl LogReader {
    pub(crate) fn of(node: &Inner, topic: TopicId) -> Result<Self> {
        Ok(Self {
            store: node.store()?,
            topic,
            buckets: Arc::clone(&node.buckets),
        })
    }

    pub(crate) async fn page(self, order: Order, limit: usize) -> Result<Page> {
        let after = match order {
            Order::Time { after } => return self.by_time(after, limit).await,
            Order::Causal { after } => {
                let Self { store, topic, .. } = self;
                return blocking(move || causal::page(&*view(&store, topic)?, after, limit)).await;
            }
            Order::Arrival { after } => after,
        };
        let (entries, done) = self.arrival(after, limit).await?;
        let after = entries.last().map_or(after, |(position, _)| *position);
        Ok(Page {
            entries: entries
                .into_iter()
                .map(|(at, entry)| (Some(at), entry))
                .collect(),
            next: Order::Arrival { after },
            done,
        })
    }

    /// The entries after a position, and whether they reach the end of the log.
    pub(crate) async fn arrival(
        self,
        after: Position,
        limit: usize,
    ) -> Result<(Vec<LogEntry>, bool)> {
        self.read(move |view| {
            within_log(view, after)?;
            let page = view.rows(after.lsn(), limit, PAGE_BYTES_MAX);
            let RowPage { rows, done } = page.map_err(Error::read)?;
            let rows = rows.into_iter().map(|(lsn, row)| (Position::new(lsn), row));
            Ok((rows.collect(), done))
        })
        .await
    }

    async fn by_time(self, after: TimeMark, limit: usize) -> Result<Page> {
        let (entries, done) = self
            .read(move |view| rows_by_time(view, after, limit))
            .await?;
        let after = entries.last().map_or(after, |(mark, _)| *mark);
        Ok(Page {
            entries: entries
                .into_iter()
                .map(|(_, entry)| (None, entry))
                .collect(),
            next: Order::Time { after },
            done,
        })
    }

    /// Resolves the rows that `select` returns, as many as fit a page.
    async fn read<M: Send + 'static>(
        self,
        select: impl FnOnce(&dyn View) -> Result<(Vec<(M, LogRow)>, bool)> + Send + 'static,
    ) -> Result<(Vec<(M, Verified<Entry>)>, bool)> {
        let Self {
            store,
            topic,
            buckets,
        } = self;
        let (rows, done) = blocking(move || {
            let (rows, done) = select(&*view(&store, topic)?)?;
            let mut parsed = Vec::new();
            for (mark, row) in rows {
                parsed.push((mark, Row::parse(row)?));
            }
            Ok((parsed, done))
        })
        .await?;
        let mut entries = Vec::new();
        let mut bytes = 0;
        for (mark, row) in rows {
            let entry = match row {
                Row::Local(entry) => entry,
                Row::Offloaded(stub) => stored(buckets.fetch(topic, &stub).await?)?,
            };
            bytes += entry.size();
            if bytes > PAGE_BYTES_MAX && !entries.is_empty() {
                return Ok((entries, false));
            }
            entries.push((mark, entry));
        }
        Ok((entries, done))
    }
}

enum Row {
    Local(Verified<Entry>),
    Offloaded(Offloaded),
}

impl Row {
    fn parse(row: LogRow) -> Result<Self> {
        match row {
            LogRow::Local(wire) => stored(wire).map(Self::Local),
            LogRow::Offloaded(stub) => Ok(Self::Offloaded(stub)),
        }
    }
}

/// Rejects a position beyond the log, which must come from another store.
pub(crate) fn within_log(view: &dyn View, at: Position) -> Result<()> {
    let end = Position::new(view.point().last);
    if at > end {
        return Err(Error::PositionBeyond { at, end });
    }
    Ok(())
}

/// The rows after a mark, and whether they reach the end.
fn rows_by_time(
    view: &dyn View,
    after: TimeMark,
    limit: usize,
) -> Result<(Vec<(TimeMark, LogRow)>, bool)> {
    let total = view.order().len().map_err(Error::read)?;
    let first = rank_after(view, after, total)?;
    let last = total.min(first.saturating_add(limit as u64));
    let mut marks = Vec::new();
    let mut take = |time_ms, id| {
        let hash = EntryHash::from_bytes(id);
        marks.push(TimeMark { time_ms, hash });
    };
    let items = view
        .order()
        .items(first..last, &mut |item| take(item.time, item.id));
    items.map_err(Error::read)?;
    let mut rows = Vec::new();
    let mut bytes = 0;
    for mark in marks {
        let found = view.row(&mark.hash).map_err(Error::read)?;
        let row = found.ok_or_else(|| Error::read("the order names an entry that is not held"))?;
        if let LogRow::Local(wire) = &row {
            bytes += wire.size();
        }
        if bytes > PAGE_BYTES_MAX && !rows.is_empty() {
            break;
        }
        rows.push((mark, row));
    }
    let done = first + rows.len() as u64 >= total;
    Ok((rows, done))
}

/// Binary search for the rank of the first entry after a mark.
fn rank_after(view: &dyn View, after: TimeMark, total: u64) -> Result<u64> {
    let mark = (after.time_ms, *after.hash.as_bytes());
    let mut low = 0;
    let mut high = total;
    while low < high {
        let middle = low + (high - low) / 2;
        let item = view.order().at(middle).map_err(Error::read)?;
        if (item.time, item.id) <= mark {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low)
}

/// An author's last entry. `heads` takes an exclusive bound, hence `below`.
pub(crate) fn last_of(view: &dyn View, author: NodeId) -> Result<Option<(Seq, EntryHash)>> {
    let tips = tips_of(view, author).map_err(Error::read)?;
    Ok(tips.iter().map(|tip| (tip.seq, tip.hash)).max())
}

/// Our own store's rows were verified before they were stored.
pub(crate) fn stored(wire: WireEntry) -> Result<Verified<Entry>> {
    let parsed = SignedEntry::parse(wire).map_err(Error::read)?;
    Ok(parsed.trust_stored())
}

pub(crate) async fn blocking<T: Send + 'static>(
    read: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    osier_task::spawn_blocking(read)
        .await
        .map_err(|_| Error::Stopped)?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_mark_round_trips_as_text() {
        let mark = TimeMark {
            time_ms: 12,
            hash: EntryHash::from_bytes([3; 32]),
        };
        assert_eq!(mark.to_string().parse(), Ok(mark));
        assert!("12".parse::<TimeMark>().is_err());
        assert!("x-y".parse::<TimeMark>().is_err());
    }
}
