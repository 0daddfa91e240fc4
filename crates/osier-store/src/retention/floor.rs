//! Chooses a ring's floor (`STO-221`).
//!
//! A floor is always the start of a millisecond. Entries within one are ordered by hash, so a floor
//! between them would keep arbitrary pieces of each chain.

use osier_core::{EntryHash, OrderKey, Timestamp};
use osier_reconcile::Item as RangeItem;
use osier_view::Unreplicated;

use crate::{
    commit::topic_txn::TopicTxn,
    error::{Cause, Result},
    retention::Retention,
};

/// Entries further in the future don't count towards a ring's size, so an author with a wrong clock
/// cannot push out honest entries.
pub const FUTURE_SLACK_MS: u64 = osier_core::limit::FUTURE_SLACK_MS;

/// The oldest millisecond is kept whole if the ring stays within this multiple of its size, and
/// otherwise pruned whole, so a burst cannot fill the disk.
const NEWEST_STRETCH_MAX: u64 = 2;

/// The floor that the topic's retention calls for, if any.
pub(super) fn target(
    topic: &mut TopicTxn<'_, '_>,
    now_ms: u64,
    unreplicated: Option<Unreplicated>,
) -> Result<Option<OrderKey>> {
    // Its refreshes decide what a cache keeps.
    if topic.tables.is_cache(topic.no)? {
        return Ok(None);
    }
    let record = topic.tables.record(topic.no)?;
    let floor_ms = match record.map_or(Retention::All, |record| record.retention) {
        Retention::All => None,
        // Capped, or a clock that ran ahead for a while would block all later entries.
        Retention::Within { ms } => Some(now_ms.saturating_sub(ms).min(after_newest(topic)?)),
        Retention::Newest { entries } => by_count(topic, entries, now_ms)?,
    };
    let Some(mut floor_ms) = floor_ms else {
        return Ok(None);
    };
    if let Some(unreplicated) = unreplicated {
        // Everything at or above the floor is kept, so sparing one old entry also spares all newer
        // ones.
        floor_ms = floor_ms.min(oldest_unreplicated(topic, unreplicated)?);
    }
    Ok(Some(start_of(floor_ms)))
}

/// The millisecond from which the newest `entries` are kept, or `None` if all fit.
fn by_count(topic: &mut TopicTxn<'_, '_>, entries: u64, now_ms: u64) -> Result<Option<u64>> {
    let counted = count_before(topic, now_ms.saturating_add(FUTURE_SLACK_MS + 1))?;
    if counted <= entries {
        return Ok(None);
    }
    // The rank of the oldest entry to keep. With a size of zero there may be no such entry.
    let rank = counted - entries;
    let Some(located) = topic.index()?.at_rank(rank) else {
        return after_newest(topic).map(Some);
    };
    let items = located.items(&topic.tables.order, topic.no)?;
    let oldest = items
        .get(located.offset(rank))
        .ok_or(Cause::Damaged("the order index"))?;
    let kept = counted.saturating_sub(count_before(topic, oldest.time)?);
    let fits = kept <= entries.saturating_mul(NEWEST_STRETCH_MAX);
    if fits {
        Ok(Some(oldest.time))
    } else {
        Ok(Some(oldest.time.saturating_add(1)))
    }
}

/// The time of the oldest entry to spare, which may be the next one. Ignores tips below the floor, which are
/// kept anyway.
fn oldest_unreplicated(topic: &TopicTxn<'_, '_>, unreplicated: Unreplicated) -> Result<u64> {
    let no = topic.no;
    let tables = &*topic.tables;
    let mut oldest_ms = unreplicated.floor_max.as_millis();
    if let Some(from) = unreplicated.from
        && let Some(head) = tables.head(no, &unreplicated.author)?
    {
        let chain = tables.chain(no, head.number, from.get()..=u64::MAX)?;
        for row in chain {
            let key = tables.order_key_at(no, row?.1)?;
            if Some(key) >= topic.stats.floor {
                oldest_ms = oldest_ms.min(key.time.as_millis());
            }
        }
    }
    Ok(oldest_ms)
}

fn count_before(topic: &mut TopicTxn<'_, '_>, time_ms: u64) -> Result<u64> {
    let Some(located) = topic.index()?.find(&RangeItem::new(time_ms, [0; 32])) else {
        return Ok(0);
    };
    let items = located.items(&topic.tables.order, topic.no)?;
    Ok(located.before.count + items.partition_point(|item| item.time < time_ms) as u64)
}

fn after_newest(topic: &TopicTxn<'_, '_>) -> Result<u64> {
    let newest = topic.tables.newest(topic.no)?.unwrap_or(OrderKey::MIN);
    Ok(newest.time.as_millis().saturating_add(1))
}

pub(super) const fn start_of(millisecond: u64) -> OrderKey {
    OrderKey {
        time: Timestamp::from_millis(millisecond),
        hash: EntryHash::MIN,
    }
}
