//! Versions, deletions and vanish requests dated far in the future (`NOS-208`).
//!
//! One such event, typically dated in milliseconds, would hide everything its author publishes
//! later. Refusing it from clients is not enough, because peers may already have it in their logs.
//! It is measured against the signed time of its entry, which is the same on every node.

use std::{borrow::Borrow, time::SystemTime};

use osier_core::{Entry, Timestamp, Verified};
use osier_nostr::{Class, Effect, Event, EventKind, Seconds, read_item};
use osier_store::{LogItems, LogRow, Lsn, TopicNo};

use crate::{
    db::{self, EventDb},
    limit::{CATCH_UP_BYTES, CATCH_UP_ENTRIES},
    schema::Tables,
    settings::Settings,
    write::{build::read_entries, effect, verify::LoggedEvent},
};

/// Whether the copy of an event in `entry` is postdated, and so must not be indexed.
pub(crate) fn is_postdated(
    settings: &Settings,
    entry: &Entry,
    kind: EventKind,
    created_at: Seconds,
) -> bool {
    let hides_by_time = matches!(kind, EventKind::DELETION | EventKind::VANISH)
        || matches!(kind.class(), Class::Replaceable | Class::Addressable);
    hides_by_time && created_at > time_of(entry).after(settings.postdated_after_s())
}

/// Like [`is_postdated`], for a copy that was read from `entries`, which are in log order.
pub(crate) fn is_postdated_in(
    settings: &Settings,
    LoggedEvent { event, position }: &LoggedEvent,
    entries: &[(Lsn, impl Borrow<Verified<Entry>>)],
) -> bool {
    let at = entries.partition_point(|(lsn, _)| *lsn < position.lsn);
    let entry: &Verified<Entry> = entries[at].1.borrow();
    is_postdated(settings, entry, event.kind(), event.created_at())
}

/// The effects that a postdated event still has: deletions by id, which ignore time.
pub(crate) fn effects(settings: &Settings, event: &Event) -> Vec<Effect> {
    let mut effects = osier_nostr::effects(event, &settings.urls);
    effects.retain(|effect| matches!(effect, Effect::DeletesEvent { .. }));
    effects
}

/// Removes postdated effects from the tables that survive the rebuild of a pruned log. An earlier
/// format or a larger limit may have stored them. The rebuild restores those they overwrote.
pub(crate) fn undo_effects(
    db: &EventDb,
    tables: &mut Tables<'_>,
    log: &LogItems<'_>,
    topics: impl Iterator<Item = TopicNo>,
) -> Result<(), redb::Error> {
    let settings = db.settings();
    let clock = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let mut latest = Seconds::ZERO.after(clock.as_secs());
    for topic in topics {
        let mut after = Lsn::START;
        loop {
            let rows = log
                .rows(topic, after, CATCH_UP_ENTRIES, CATCH_UP_BYTES)?
                .rows;
            let Some((last, _)) = rows.last() else { break };
            after = *last;
            let mut page = Vec::new();
            for (lsn, row) in rows {
                match row {
                    LogRow::Local(entry) => page.push((lsn, entry)),
                    // A write cannot wait for it, so it counts like a pruned one.
                    LogRow::Offloaded(stub) => latest = latest.max(seconds_of(stub.key.time)),
                }
            }
            for (lsn, entry) in read_entries(&page)? {
                latest = latest.max(time_of(&entry));
                // Filter first, to verify only the few signatures that matter.
                let mut items = db::items(topic, &[(lsn, &entry)]);
                items.retain(|(_, item)| {
                    read_item(item).is_ok_and(|event| {
                        is_postdated(settings, &entry, event.claimed_kind(), event.claimed_time())
                    })
                });
                for logged in db.verifier.events(None, &items) {
                    for effect in osier_nostr::effects(&logged.event, &settings.urls) {
                        effect::remove_timed(tables, &effect)?;
                    }
                }
            }
        }
    }
    // A pruned entry's time is lost, so bound it by the clock or, if that is slow, by the log.
    Ok(effect::remove_after(
        tables,
        latest.after(settings.postdated_after_s()),
    )?)
}

fn time_of(entry: &Entry) -> Seconds {
    seconds_of(entry.header().time())
}

pub(crate) fn seconds_of(time: Timestamp) -> Seconds {
    Seconds::ZERO.after(time.as_millis() / 1_000)
}
