//! Rings: how much history a topic keeps, and what is removed (`STO-12`).
//!
//! The floor is a place in the range order. At or above it everything that was ever stored is
//! held; below it only the authors' tips are, so that the state hash of a ring and of an archive
//! that agree are the same. A tip below the floor goes, too, when a later entry of its author is
//! held, who is not known to have forked: a ring that was away has not seen what leads from one to
//! the other. The floor never goes down: to keep more again, leave the topic and
//! join it anew.
//!
//! A floor is the start of a millisecond. Entries of one millisecond stand in the order of their
//! hashes, so a floor between them would keep an arbitrary piece of each chain.

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use osier_core::{EntryHash, OrderKey, Timestamp, TopicId};
use osier_proto::{Lsn, Summary};
use osier_reconcile::Bound;
use redb::ReadableTable;
use serde::{Deserialize, Serialize};

use crate::{
    author::Author,
    commit::write_frontier,
    control,
    drop::drop_entries,
    error::{Cause, StoreError},
    key::{self, TopicNo},
    lookup::{header_at, lsn_of},
    order_index::{self, OrderIndex},
    point,
    row::TopicStats,
    schema::Tables,
    store::{Store, WriteTxn},
    topic,
    unreplicated::{UNREPLICATED_EXTRA_MAX, Unreplicated},
};

/// Entries dated more than this many milliseconds after the present do not count towards a number
/// of entries to keep: an author with a wrong clock must not push honest entries out.
pub const FUTURE_SLACK_MS: u64 = 10 * 60 * 1000;

/// Entries removed in one transaction, and what is left of their last millisecond: a prune of a
/// long history must not hold up the entries that wait for the writer for more than a moment. Over
/// it: more steps follow, and others write in between.
const PRUNE_STEP_ENTRIES: usize = 16_384;

/// Entries of the oldest millisecond are all kept while that makes a ring at most this many times
/// as long as it should be, and all dropped otherwise: a burst must not fill the disk of a ring.
const NEWEST_STRETCH_MAX: u64 = 2;

/// How much history a topic keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Retention {
    /// Everything.
    All,
    /// The newest entries in range order.
    Newest {
        /// How many; tips below the floor and entries from the future come on top, and those of
        /// the oldest millisecond, up to twice the number.
        entries: u64,
    },
    /// Entries not older than this by their authors' clocks.
    Within {
        /// Milliseconds.
        ms: u64,
    },
}

/// What a prune did.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PruneReport {
    /// Entries removed.
    pub removed: u64,
    /// The floor after it; none while nothing has ever been removed.
    pub floor: Option<OrderKey>,
    /// The topic after it.
    pub summary: Summary,
    /// Number of holes after it.
    pub holes: u64,
    /// The last place in the topic's log.
    pub last: Lsn,
    /// Whether nothing is left that retention does not keep.
    pub done: bool,
}

impl Store {
    /// Removes what the topic's retention does not keep; what is unheard is kept as well, within
    /// bounds (`STO-12`). Snapshots taken before are not touched.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn prune(
        &self,
        topic: TopicId,
        now_ms: u64,
        unreplicated: Option<Unreplicated>,
    ) -> Result<PruneReport, StoreError> {
        let mut removed = 0;
        loop {
            let step = self.prune_step(topic, now_ms, unreplicated)?;
            removed += step.removed;
            if step.done {
                return Ok(PruneReport { removed, ..step });
            }
        }
    }

    /// One transaction of [`Store::prune`], for who has other things to write in between: some
    /// 16,000 entries at most.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn prune_step(
        &self,
        topic: TopicId,
        now_ms: u64,
        unreplicated: Option<Unreplicated>,
    ) -> Result<PruneReport, StoreError> {
        let step = self.write("prune", |writing| {
            step(writing, topic, now_ms, unreplicated)
        })?;
        Ok(PruneReport {
            removed: step.removed,
            floor: step.point.floor,
            summary: step.point.summary(),
            holes: step.point.holes,
            last: step.point.last,
            done: step.done,
        })
    }
}

struct Step {
    removed: u64,
    done: bool,
    point: TopicStats,
}

fn step(
    writing: &mut WriteTxn<'_>,
    topic: TopicId,
    now_ms: u64,
    unreplicated: Option<Unreplicated>,
) -> Result<Step, Cause> {
    let mut tables = Tables::open(writing.txn)?;
    let none = |point| {
        Ok(Step {
            removed: 0,
            done: true,
            point,
        })
    };
    let Some(no) = topic::number(&tables.topic_number, &topic)? else {
        return none(TopicStats::empty());
    };
    let mut point = point::read(&tables.point, no)?;
    let index = match writing.store.index(no, point.version) {
        Some(index) => index,
        None => OrderIndex::load(&tables.chunk, no)?.into(),
    };
    let record = topic::record(&tables.topic, no)?;
    let retention = record.map_or(Retention::All, |record| record.retention);
    let Some(wanted) = wanted_floor(retention, &tables, no, &index, now_ms)? else {
        return none(point);
    };
    let wanted = match unreplicated {
        Some(unreplicated) => {
            let floor = point.floor.unwrap_or(OrderKey::MIN);
            spare_unreplicated(unreplicated, (floor, wanted), &tables, no, &index)?
        }
        None => wanted,
    };
    if point.floor.is_some_and(|floor| wanted <= floor) {
        return none(point);
    }
    let mut authors = BTreeMap::new();
    let sweep = sweep(&mut tables, no, point.floor, &wanted, &mut authors)?;
    if sweep.places.is_empty() && sweep.next.is_none() {
        return none(point);
    }
    // Whole up to the first millisecond that this step has not looked at.
    point.floor = Some(sweep.next.unwrap_or(wanted));
    let index = drop_entries(
        writing,
        &mut tables,
        topic,
        no,
        &mut point,
        &mut authors,
        &index,
        &sweep.places,
    )?;
    for author in authors.values_mut() {
        for (seq, hash) in author.earlier_tips() {
            author.remove_tip(no, &mut tables.tip, &hash, Some(seq))?;
        }
    }
    write_frontier(&mut tables, no, &mut point, &authors)?;
    for (who, author) in authors.iter().filter(|(_, author)| author.is_changed()) {
        tables
            .head
            .insert(&key::node(no, who), author.row.encode().as_slice())?;
    }
    point.version += 1;
    point::write(&mut tables, no, &point)?;
    if index.total().count != point.set.count() {
        return Err(Cause::damaged("the order of entries"));
    }
    writing
        .indexes
        .insert(no, (point.version, Some(index.into())));
    let removed = sweep.places.len() as u64;
    Ok(Step {
        removed,
        done: sweep.next.is_none(),
        point,
    })
}

/// Where the floor should be; none for "as it is".
fn wanted_floor(
    retention: Retention,
    tables: &Tables<'_>,
    no: TopicNo,
    index: &OrderIndex,
    now_ms: u64,
) -> Result<Option<OrderKey>, Cause> {
    match retention {
        Retention::All => Ok(None),
        Retention::Within { ms } => {
            // A clock that was ahead for a while must not shut the ring to all that comes after.
            let wanted = start_of(now_ms.saturating_sub(ms));
            Ok(Some(wanted.min(after_last(tables, no)?)))
        }
        Retention::Newest { entries } => {
            let end = now_ms.saturating_add(FUTURE_SLACK_MS).saturating_add(1);
            let countable = rank_of(tables, no, index, &Bound::at_time(end))?;
            match countable.checked_sub(entries) {
                None | Some(0) => Ok(None),
                Some(rank) if rank == index.total().count => Ok(Some(after_last(tables, no)?)),
                Some(rank) => {
                    let oldest = place_at(tables, no, index, rank)?.time.as_millis();
                    let before = rank_of(tables, no, index, &Bound::at_time(oldest))?;
                    let stretched = countable.saturating_sub(before);
                    let fits = stretched <= entries.saturating_mul(NEWEST_STRETCH_MAX);
                    Ok(Some(start_of(oldest.saturating_add(u64::from(!fits)))))
                }
            }
        }
    }
}

/// A floor that takes no unheard entry away, if the ring does not grow beyond bounds by it.
fn spare_unreplicated(
    unreplicated: Unreplicated,
    (floor, wanted): (OrderKey, OrderKey),
    tables: &Tables<'_>,
    no: TopicNo,
    index: &OrderIndex,
) -> Result<OrderKey, Cause> {
    let Some(lowest) = unreplicated.lowest(tables, no, floor)? else {
        return Ok(wanted);
    };
    let floor = start_of(lowest.time.as_millis());
    if floor >= wanted {
        return Ok(wanted);
    }
    let rank = |floor: OrderKey| {
        let bound = Bound::at_time(floor.time.as_millis());
        rank_of(tables, no, index, &bound)
    };
    let stretch = rank(wanted)?.saturating_sub(rank(floor)?);
    Ok(if stretch <= UNREPLICATED_EXTRA_MAX {
        floor
    } else {
        wanted
    })
}

/// The place before every entry of a millisecond.
const fn start_of(millisecond: u64) -> OrderKey {
    OrderKey {
        time: Timestamp::from_millis(millisecond),
        hash: EntryHash::MIN,
    }
}

fn rank_of(
    tables: &Tables<'_>,
    no: TopicNo,
    index: &OrderIndex,
    bound: &Bound,
) -> Result<u64, Cause> {
    let Some(found) = index.find(&bound.floor()) else {
        return Ok(0);
    };
    let items = order_index::items_of(&tables.order, no, &found)?;
    let inside = items.partition_point(|item| item.is_below(bound)) as u64;
    Ok(found.before.count + inside)
}

fn place_at(
    tables: &Tables<'_>,
    no: TopicNo,
    index: &OrderIndex,
    rank: u64,
) -> Result<OrderKey, Cause> {
    const WHAT: &str = "a rank of the order";
    let found = index.at_rank(rank).ok_or(Cause::damaged(WHAT))?;
    let items = order_index::items_of(&tables.order, no, &found)?;
    let inside = usize::try_from(rank - found.before.count).unwrap_or(usize::MAX);
    let item = items.get(inside).ok_or(Cause::damaged(WHAT))?;
    Ok(OrderKey {
        time: Timestamp::from_millis(item.time),
        hash: EntryHash::from_bytes(item.id),
    })
}

/// The lowest floor that keeps no entry at all.
fn after_last(tables: &Tables<'_>, no: TopicNo) -> Result<OrderKey, Cause> {
    let last = order_index::last(&tables.order, no)?.unwrap_or(OrderKey::MIN);
    Ok(start_of(last.time.as_millis().saturating_add(1)))
}

/// What one step removes.
struct Sweep {
    places: Vec<Lsn>,
    /// The first millisecond not looked at; none when all below the wanted floor were.
    next: Option<OrderKey>,
}

/// Entries from the old floor to the wanted one that are not tips, or that their author has gone on
/// from; about a step's worth. Those below the old floor are tips: the commit path removes them
/// when they no longer are.
fn sweep(
    tables: &mut Tables<'_>,
    no: TopicNo,
    floor: Option<OrderKey>,
    wanted: &OrderKey,
    authors: &mut BTreeMap<osier_core::NodeId, Author>,
) -> Result<Sweep, Cause> {
    let words: BTreeSet<EntryHash> = control::kept(&tables.control, no)?.into_iter().collect();
    let from = floor.map_or(order_index::lowest(no), |floor| key::order(no, &floor));
    let to = key::order(no, wanted);
    let mut places = Vec::new();
    let mut at = None;
    for row in tables.order.range::<&[u8; 44]>(&from..&to)? {
        let place = key::order_of(row?.0.value());
        if places.len() >= PRUNE_STEP_ENTRIES && at != Some(place.time) {
            return Ok(Sweep {
                places,
                next: Some(start_of(place.time.as_millis())),
            });
        }
        at = Some(place.time);
        let lsn = lsn_of(&tables.by_hash, &tables.log, no, &place.hash)?;
        let lsn = lsn.ok_or(Cause::damaged("an entry that the order names"))?;
        let (header, hash) = header_at(&tables.log, no, lsn)?;
        let who = header.author();
        if let Entry::Vacant(row) = authors.entry(who) {
            row.insert(Author::load(&tables.head, no, &who)?);
        }
        let author = authors.get_mut(&who).expect("just loaded");
        if words.contains(&hash) {
            continue;
        }
        if author.earlier_tips().contains(&(header.seq(), hash)) {
            author.remove_tip(no, &mut tables.tip, &hash, Some(header.seq()))?;
        }
        if !author.has_tip(no, &tables.tip, header.seq(), &hash)? {
            places.push(lsn);
        }
    }
    Ok(Sweep { places, next: None })
}
