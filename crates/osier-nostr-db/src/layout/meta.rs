//! The meta table: format, settings digest and progress.

use osier_nostr::{Commit, Seconds, nip::nip45::HllRule};
use redb::{ReadableTable, Table, WriteTransaction};

use crate::{layout::row::damaged, schema, settings::Settings};

type Text = &'static str;
type Bytes = &'static [u8];
type MetaTable<'txn> = Table<'txn, Text, Bytes>;

/// An index of another format is rebuilt (`NOS-245`).
pub const FORMAT: u32 = 4;

const STATE: &str = "state";
const COMMIT: &str = "commit";
const PURGED: &str = "purged";
const BELIEVED: &str = "believed";
const BEHIND: &str = "behind";
const PRUNED: &str = "forgets";

/// The state row: the format, and a digest of the settings that affect the index.
pub(crate) fn state(settings: &Settings) -> Vec<u8> {
    let mut hasher = blake3::Hasher::new();
    let mut add = |name: &str, value: &str| {
        for text in [name, value] {
            hasher.update(&(text.len() as u64).to_be_bytes());
            hasher.update(text.as_bytes());
        }
    };
    for url in settings.urls.iter() {
        add("url", url.as_str());
    }
    for kind in settings.gate.kinds() {
        add("gate", &kind.get().to_string());
    }
    if settings.gate.groups().is_some() {
        add("gate", "groups");
    }
    let rule = match settings.hll_rule {
        HllRule::Merged => "merged",
        HllRule::Draft => "draft",
    };
    add("hll", rule);
    add("postdated", &settings.postdated_after_s().to_string());
    for topic in settings.topics.iter().flatten() {
        add("topic", &topic.to_string());
    }
    match settings.topics {
        Some(_) => add("topics", "these"),
        None => add("topics", "all"),
    }
    for filter in &settings.compared {
        add("compared", &filter.to_json());
    }
    [&FORMAT.to_be_bytes()[..], hasher.finalize().as_bytes()].concat()
}

/// Whether the stored state matches. Only then may the other tables be opened.
pub(crate) fn is_current(txn: &WriteTransaction, state: &[u8]) -> Result<bool, redb::Error> {
    let meta = txn.open_table(schema::meta)?;
    let row = meta.get(STATE)?;
    Ok(row.is_some_and(|row| row.value() == state))
}

pub(crate) fn set_state(meta: &mut MetaTable<'_>, state: &[u8]) -> Result<(), redb::Error> {
    meta.insert(STATE, state)?;
    Ok(())
}

/// The last indexed commit.
pub(crate) fn commit(meta: &impl ReadableTable<Text, Bytes>) -> Result<Commit, redb::Error> {
    number(meta, COMMIT).map(Commit)
}

/// Allocates the next commit number.
pub(crate) fn next_commit(
    meta: &mut MetaTable<'_>,
    at_least: Commit,
) -> Result<Commit, redb::Error> {
    let next = at_least.0.max(commit(meta)?.0 + 1);
    meta.insert(COMMIT, next.to_be_bytes().as_slice())?;
    Ok(Commit(next))
}

/// Whether the index lags the log, in which case no scan is drained (`NOS-60`).
pub(crate) fn is_behind(meta: &impl ReadableTable<Text, Bytes>) -> Result<bool, redb::Error> {
    Ok(meta.get(BEHIND)?.is_some())
}

pub(crate) fn set_behind(meta: &mut MetaTable<'_>, behind: bool) -> Result<(), redb::Error> {
    if behind {
        meta.insert(BEHIND, [].as_slice())?;
    } else {
        meta.remove(BEHIND)?;
    }
    Ok(())
}

/// Whether events ever left the log, so that their effects cannot be recomputed.
pub(crate) fn is_pruned(meta: &impl ReadableTable<Text, Bytes>) -> Result<bool, redb::Error> {
    Ok(meta.get(PRUNED)?.is_some())
}

pub(crate) fn set_pruned(meta: &mut MetaTable<'_>) -> Result<(), redb::Error> {
    if !is_pruned(meta)? {
        meta.insert(PRUNED, [].as_slice())?;
    }
    Ok(())
}

/// The time through which expired events have been purged.
pub(crate) fn purged(meta: &impl ReadableTable<Text, Bytes>) -> Result<Seconds, redb::Error> {
    let until = number(meta, PURGED)?;
    Seconds::new(until).ok_or_else(|| damaged("the purge time"))
}

pub(crate) fn set_purged(meta: &mut MetaTable<'_>, until: Seconds) -> Result<(), redb::Error> {
    meta.insert(PURGED, until.get().to_be_bytes().as_slice())?;
    Ok(())
}

/// A time at which the clock was not in doubt.
pub(crate) fn believed(
    meta: &impl ReadableTable<Text, Bytes>,
) -> Result<Option<Seconds>, redb::Error> {
    let seconds = number(meta, BELIEVED)?;
    if seconds == 0 {
        return Ok(None);
    }
    Ok(Seconds::new(seconds))
}

pub(crate) fn set_believed(meta: &mut MetaTable<'_>, now: Seconds) -> Result<(), redb::Error> {
    meta.insert(BELIEVED, now.get().to_be_bytes().as_slice())?;
    Ok(())
}

fn number(meta: &impl ReadableTable<Text, Bytes>, name: &str) -> Result<u64, redb::Error> {
    let Some(row) = meta.get(name)? else {
        return Ok(0);
    };
    let bytes = row
        .value()
        .try_into()
        .map_err(|_| damaged("a number in its meta table"))?;
    Ok(u64::from_be_bytes(bytes))
}
