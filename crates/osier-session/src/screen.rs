//! A light node's *saved screen*: what it needs offline of the entries below its floor (`LGT-19`).
//!
//! A cache is one span of time, so a large message, a burst or a wrong date can leave it empty. And values such as names
//! are soon older than it. The last step of a refresh therefore has the provider choose those entries, and send the ones
//! that the client lacks. They prove nothing.
//!
//! | module | contents |
//! | --- | --- |
//! | this one | the messages, and reading a saved screen |
//! | `choose` | the provider's side |
//! | `update` | the client's side |

mod choose;
#[cfg(test)]
mod tests;
mod update;

use osier_core::{
    Domain, Entry, EntryHash, Item, SubjectId, Timestamp, Verified, WireEntry, decode_canonical,
};
use osier_view::{ScreenPart, View, ViewError};
use serde::{Deserialize, Serialize};

pub(crate) use self::{
    choose::answer,
    update::{Question, ScreenSource, Step},
};
use crate::{
    excerpt::trusted,
    limit::FRAME_BYTES_MAX,
    refresh::Digest,
    value::{Labelled, ValueQuery},
};

/// What the engine wants a saved screen to hold.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScreenGoal {
    /// The newest messages that the cache and the screen should have together.
    pub messages: u64,
    pub bytes: u64,
    /// The views of values that the application has had open since the node started, the last first.
    pub views: Vec<ValueQuery>,
}

/// The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScreenRequest {
    /// Only earlier entries are wanted.
    pub floor: Timestamp,
    /// Only earlier messages are.
    pub horizon: Timestamp,
    pub messages: u64,
    pub bytes: u64,
    pub views: Vec<ValueQuery>,
    /// The entries that the client has saved.
    pub held: Vec<Fingerprint>,
}

/// The field order is the wire format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScreenChange {
    /// The places in [`ScreenRequest::held`] of the entries that do not belong to the screen, ascending.
    pub dropped: Vec<usize>,
    pub added: Vec<WireEntry>,
}

/// Stands for an entry, and for how much of its content a copy has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fingerprint([u8; 8]);

/// What the entries of a saved screen were chosen for. The field order is the stored form.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Purpose {
    views: Vec<ValueQuery>,
    /// Stands for the last request, and for all that its provider had outside the cache.
    source: Option<Digest>,
    /// The provider's time then.
    present: Option<Timestamp>,
}

impl Fingerprint {
    fn of(hash: &EntryHash, items: &[Item]) -> Self {
        let has_text = items.iter().any(|item| item.bytes().is_some());
        let has_all_text = items.iter().all(|item| item.bytes().is_some());
        let is_erased = items.iter().any(|item| item.reason().is_some());
        let form = [has_text, has_all_text, is_erased].map(u8::from);
        Self::of_form(hash, form)
    }

    fn of_placeholder(hash: &EntryHash) -> Self {
        Self::of_form(hash, [0; 3])
    }

    fn of_form(hash: &EntryHash, form: [u8; 3]) -> Self {
        let hash = Domain::CacheDigest.hash(&[hash.as_bytes(), &form]);
        Self(*hash.first_chunk().expect("a hash is longer"))
    }
}

impl Purpose {
    /// One that cannot be read counts as none, because the next refresh replaces it.
    fn read(view: &dyn View) -> Result<Self, ViewError> {
        let decode = |row: Vec<u8>| decode_canonical("screen row", &row, FRAME_BYTES_MAX).ok();
        Ok(view.screen_outline()?.and_then(decode).unwrap_or_default())
    }
}

pub fn saved_entries(view: &dyn View, part: ScreenPart) -> Result<Vec<Verified<Entry>>, ViewError> {
    let entries = view.screen_entries(part)?;
    entries.into_iter().map(trusted).collect()
}

pub fn saved_values(view: &dyn View, subject: SubjectId) -> Result<Vec<Labelled>, ViewError> {
    let entries = saved_entries(view, ScreenPart::Values(subject))?;
    Ok(entries.into_iter().filter_map(Labelled::new).collect())
}

/// A time at which an archive had stored every entry that this node can have seen below its floor.
pub fn screen_saved_at(view: &dyn View) -> Result<Option<Timestamp>, ViewError> {
    Ok(Purpose::read(view)?.present)
}
