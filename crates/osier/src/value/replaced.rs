//! Finds the values of other devices that would count again if a value were retracted (`CLO-9`).
//!
//! Only their keys tell that two devices' values belong together, and a retraction erases the key.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Entry, EntryHash, Label};
use osier_session::{Mark, Members};
use osier_sync::Values;
use parking_lot::Mutex;

use crate::{error::Result, topic::Topic};

/// An application retracts what it has lately shown, and few of those values replace one of another device.
const SHOWN_MAX: usize = 4_096;

/// The replacements that this node's views have shown. A light node cannot look up a value of which it has only the mark.
#[derive(Debug, Default)]
pub(crate) struct ShownReplacements(Mutex<BTreeMap<EntryHash, BTreeSet<Mark>>>);

impl ShownReplacements {
    pub(crate) fn note(&self, values: &Values) {
        for (by, replaced) in values.replacements() {
            let mut shown = self.0.lock();
            if shown.len() >= SHOWN_MAX && !shown.contains_key(&by) {
                shown.pop_first();
            }
            shown.entry(by).or_default().insert(replaced);
        }
    }

    pub(crate) fn replaced_by(&self, value: EntryHash) -> BTreeSet<Mark> {
        self.0.lock().get(&value).cloned().unwrap_or_default()
    }
}

impl Topic {
    /// Empty unless `entry` is a value of a member with several devices.
    pub(crate) async fn replaced_by(&self, entry: &Entry) -> Result<BTreeSet<Mark>> {
        let (device, authors) = (entry.header().author(), self.authors()?);
        let mut replaced = self.inner.replacements.replaced_by(entry.hash());
        if let Some(label) = Label::of(entry)
            && authors.has_other_devices(device)
        {
            let view = self.values_of_member(label.subject, device).await?;
            let values = view.loaded().await?.values;
            let found = values.replacements().filter(|(by, _)| *by == entry.hash());
            replaced.extend(found.map(|(_, mark)| mark));
        }
        Ok(replaced)
    }
}
