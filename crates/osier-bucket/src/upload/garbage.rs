//! Deletes objects a day after they were first found unlisted (`BKT-206`).
//!
//! The manifest alone decides what is in use, so a stale listing can only delay a deletion. But the
//! manifest may have been rolled back, or list a segment that has been damaged since. So a segment
//! is deleted only once each of its entries is known to be elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::Timestamp;
use osier_session::Lsn;

use super::Job;
use crate::{
    blocking::blocking,
    error::{BucketError, Result},
    limit::{DELETIONS_PER_SEGMENT, GARBAGE_KEPT_MS, GARBAGE_MAX},
    manifest::{Manifest, list_path},
    rebuild::Stored,
    seal::{Hash, Purpose},
};

const GARBAGE: &str = "garbage";

/// When each object was first found unlisted.
type Marks = BTreeMap<String, Timestamp>;

/// Whether each listed segment that was downloaded is intact.
type Checked = BTreeMap<Hash, bool>;

#[derive(Debug, Default)]
pub(super) struct Collected {
    /// Whether any object was due.
    pub(super) has_looked: bool,
    /// Whether objects are due that this step has left to the next.
    pub(super) has_more: bool,
    /// A segment with entries that the log lacks.
    pub(super) stranded: Option<String>,
}

enum Disposal {
    Delete,
    /// It may be the last copy of offloaded entries.
    Keep,
    Stranded,
}

impl Job<'_> {
    pub(super) async fn collect_garbage(&self, current: &Manifest) -> Result<Collected> {
        let before = self.load_marks().await?;
        let now = self.now();
        let mut marks = Marks::new();
        let mut checked = Checked::new();
        let mut collected = Collected::default();
        let mut turns = self.copy.sizes.audit_segments * DELETIONS_PER_SEGMENT;
        for (path, segment) in self.unused(current).await? {
            // A mark from a clock that was ahead counts from the present.
            let mut since = before.get(&path).map_or(now, |since| now.min(*since));
            let is_due = now.as_millis() - since.as_millis() >= GARBAGE_KEPT_MS;
            collected.has_looked |= is_due;
            collected.has_more |= is_due && turns == 0;
            if is_due && turns > 0 {
                turns -= 1;
                match self.judge(segment, current, &mut checked).await? {
                    Disposal::Delete => {
                        self.copy.bucket.delete(&path).await?;
                        continue;
                    }
                    Disposal::Keep => {}
                    Disposal::Stranded => collected.stranded = Some(path.clone()),
                }
                // It gets another day, so that it does not take the turn of others.
                since = now;
            }
            if marks.len() < GARBAGE_MAX {
                marks.insert(path, since);
            }
        }
        if marks != before {
            let sealed = self.copy.keys.seal(Purpose::Garbage, &marks);
            self.copy.bucket.put(GARBAGE, sealed.into()).await?;
        }
        self.copy.found.lock().clear();
        let segments = self.copy.bucket.child("seg");
        blocking(move || {
            segments.remove_partial_files();
            Ok(collected)
        })
        .await
    }

    /// Without the marks, the day starts again.
    async fn load_marks(&self) -> Result<Marks> {
        match self.copy.bucket.get(GARBAGE, None).await {
            Ok((sealed, _)) => {
                let marks = self.copy.keys.open(Purpose::Garbage, &sealed);
                Ok(marks.unwrap_or_default())
            }
            Err(BucketError::Missing(_)) => Ok(Marks::new()),
            Err(error) => Err(error),
        }
    }

    /// The paths of the unlisted objects: segments, and lists.
    async fn unused(&self, current: &Manifest) -> Result<Vec<(String, Option<Stored>)>> {
        let mut objects = Vec::new();
        for stored in self.copy.stored().await? {
            objects.push((format!("seg/{}", stored.name), Some(stored)));
        }
        for listed in self.copy.bucket.child("list").list().await? {
            objects.extend(Hash::from_name(&listed.name).map(|name| (list_path(name), None)));
        }
        let used: BTreeSet<String> = current.paths().collect();
        objects.retain(|(path, _)| !used.contains(path));
        Ok(objects)
    }

    async fn judge(
        &self,
        segment: Option<Stored>,
        current: &Manifest,
        checked: &mut Checked,
    ) -> Result<Disposal> {
        let Some(stored) = segment else {
            return Ok(Disposal::Delete);
        };
        let segment = match self.copy.describe(stored).await {
            Ok(segment) => segment,
            // Somebody may still be able to mend it.
            Err(BucketError::Corrupt(..)) if current.lost_entries() > 0 => {
                return Ok(Disposal::Keep);
            }
            Err(BucketError::Corrupt(..)) => return Ok(Disposal::Delete),
            Err(BucketError::Missing(_)) => return Ok(Disposal::Keep),
            Err(error) => return Err(error),
        };
        let holding = self.holding(&segment).await?;
        if holding.lacking.is_some() {
            return Ok(Disposal::Stranded);
        }
        // An offloaded entry is not on the local disk. So this segment stays unless the
        // listed segments with its offloaded entries have been downloaded and found intact.
        if holding.is_missing
            || !self
                .are_intact(&holding.offloaded, current, checked)
                .await?
        {
            return Ok(Disposal::Keep);
        }
        Ok(Disposal::Delete)
    }

    /// Whether the listed segments that hold these positions can be read.
    async fn are_intact(
        &self,
        positions: &BTreeSet<Lsn>,
        current: &Manifest,
        checked: &mut Checked,
    ) -> Result<bool> {
        // Entries that arrived after the statement are in no listed segment yet.
        if positions.last() > Some(&self.statement.point.last) {
            return Ok(false);
        }
        for segment in &current.segments {
            let mut inside = positions.range(segment.span.first..);
            if inside.next().is_none_or(|lsn| *lsn > segment.span.last) {
                continue;
            }
            let is_intact = match checked.get(&segment.name) {
                Some(is_intact) => *is_intact,
                None => match self.copy.check_whole(segment).await {
                    Ok(_) => true,
                    Err(error) if error.is_damage() => false,
                    Err(error) => return Err(error),
                },
            };
            checked.insert(segment.name, is_intact);
            if !is_intact {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
