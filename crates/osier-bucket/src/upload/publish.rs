//! Reads the head that an upload starts from, and replaces it.

use osier_core::{Completeness, Signed, Timestamp};
use osier_session::{BucketMarker, View};

use super::Job;
use crate::{
    bucket::UpdateVersion,
    error::{BucketError, Result},
    manifest::{self, HEAD, Head, Manifest, list_path},
    rebuild::{is_lost_head, without_overlaps},
    seal::{Hash, Purpose},
    segment::Segment,
};

/// As the time of the last audit, it makes the next one due.
const NEVER: Timestamp = Timestamp::from_millis(0);

/// The manifest in the bucket, and the version that the next one must replace.
pub(super) struct Published {
    pub(super) manifest: Manifest,
    version: Option<UpdateVersion>,
}

/// A head to write.
struct Draft<'a> {
    segments: Vec<Segment>,
    audited: Timestamp,
    previous: Option<&'a Manifest>,
    /// The version of the object, which may exist although it cannot be read.
    version: Option<UpdateVersion>,
}

impl Job<'_> {
    /// Makes the head describe the log. If it has the marker `unchanged`, it does already.
    pub(super) async fn send_news(&self, unchanged: Option<BucketMarker>) -> Result<Published> {
        let (previous, version) = self.read_head().await?;
        let (segments, audited) = match &previous {
            Some(manifest) if Some(&manifest.marker) == unchanged.as_ref() => {
                let manifest = manifest.clone();
                return Ok(Published { manifest, version });
            }
            Some(manifest) if manifest.head.store == self.statement.point.store => {
                (self.extend(&manifest.segments).await?, manifest.audited())
            }
            // Its positions are those of another store, so an audit is due.
            Some(manifest) => (self.reconcile(&manifest.segments).await?, NEVER),
            None => self.rebuild().await?,
        };
        let draft = Draft {
            segments,
            audited,
            previous: previous.as_ref(),
            version,
        };
        let published = self.write_head(draft).await?;
        if previous.is_none() {
            // A bucket that has lost its head may have lost the runs too.
            *self.copy.runs_revision.lock() = None;
        }
        // Even beside an earlier marker, the checkpoint shows that the writer has started again (`STO-234`). But a
        // store that recovers still needs the checkpoint of the one that was lost.
        let has_kept_marker =
            previous.is_some_and(|manifest| manifest.marker == published.manifest.marker);
        if !has_kept_marker || self.statement.marker.completeness != Completeness::Partial {
            if let Some(runs) = &self.statement.runs {
                self.copy.put_runs(runs, self.secret).await?;
            }
            let checkpoint = &self.statement.checkpoint;
            self.copy.put_checkpoint(checkpoint).await?;
        }
        Ok(published)
    }

    /// Replaces the head that this upload has read or written, unless nothing differs.
    pub(super) async fn republish(
        &self,
        published: &mut Published,
        segments: Vec<Segment>,
        audited: Timestamp,
    ) -> Result<()> {
        let manifest = &published.manifest;
        if segments == manifest.segments && audited == manifest.audited() {
            return Ok(());
        }
        let draft = Draft {
            segments,
            audited,
            previous: Some(manifest),
            version: published.version.clone(),
        };
        *published = self.write_head(draft).await?;
        Ok(())
    }

    /// Writes the lists again that are missing or corrupt. Their names do not change.
    pub(super) async fn repair_lists(&self, manifest: &Manifest) -> Result<()> {
        for (name, sealed) in self.lists(&manifest.segments) {
            match self.copy.bucket.get(&list_path(name), None).await {
                Ok((stored, _)) if stored == sealed => {}
                Err(error) if !error.is_damage() => return Err(error),
                _ => self.send_list(name, sealed).await?,
            }
        }
        Ok(())
    }

    /// The manifest is `None` if there is no head, or it or a list is damaged.
    async fn read_head(&self) -> Result<(Option<Manifest>, Option<UpdateVersion>)> {
        if self.copy.damaged.lock().contains(HEAD) {
            // A cached list would hide that it is the damaged object.
            self.copy.forget_lists();
        }
        let (sealed, version) = match self.copy.bucket.get(HEAD, None).await {
            Ok(found) => found,
            Err(BucketError::Missing(_)) => return Ok((None, None)),
            Err(error) => return Err(error),
        };
        match self.copy.resolve(&sealed).await {
            Ok(manifest) => Ok((Some(manifest), Some(version))),
            Err(error) if is_lost_head(&error) => {
                tracing::warn!(%error, "rebuilding the manifest from the segments");
                Ok((None, Some(version)))
            }
            Err(error) => Err(error),
        }
    }

    /// Starts from whatever segments the directory has. Returns the time of the last audit too.
    async fn rebuild(&self) -> Result<(Vec<Segment>, Timestamp)> {
        let (sequence, others) = without_overlaps(self.copy.unlisted(&[]).await?);
        // The new head will not list these segments, so their entries must be held elsewhere.
        for segment in &others {
            self.require_held(segment).await?;
        }
        let audited = if sequence.is_empty() {
            self.now()
        } else {
            NEVER
        };
        Ok((self.reconcile(&sequence).await?, audited))
    }

    async fn write_head(&self, draft: Draft<'_>) -> Result<Published> {
        self.require_sum(&draft.segments).await?;
        let stored = draft
            .previous
            .map_or(&[][..], |manifest| &manifest.head.lists);
        // The lists are stored before the head, so that no reader finds a head with a missing list.
        let mut lists = Vec::new();
        for (name, sealed) in self.lists(&draft.segments) {
            if stored.get(lists.len()) != Some(&name) {
                self.send_list(name, sealed).await?;
            }
            lists.push(name);
        }
        let previous = draft.previous.map(|manifest| &manifest.marker);
        let marker = successor(previous, self.statement.marker.clone());
        let listed = lists.len() * self.copy.sizes.list_segments;
        let head = Head {
            marker: Signed::sign(self.secret, &marker),
            store: self.statement.point.store,
            audited: draft.audited,
            lists,
            newest: draft.segments[listed..].to_vec(),
        };
        let sealed = head.seal(&self.copy.keys, self.secret).into();
        let bucket = &self.copy.bucket;
        let version = bucket.replace(HEAD, sealed, draft.version).await?;
        let manifest = Manifest {
            marker,
            segments: draft.segments,
            head,
        };
        Ok(Published {
            manifest,
            version: Some(version),
        })
    }

    /// The log is read in many snapshots, and this shows that they had the statement's entries.
    async fn require_sum(&self, segments: &[Segment]) -> Result<()> {
        if manifest::sum(segments) == self.statement.marker.summary.set {
            return Ok(());
        }
        let point = self.log.read(|view: &dyn View| Ok(view.point())).await?;
        if point != self.statement.point {
            return Err(BucketError::Changed);
        }
        let why = "the log does not match its sum; check the store";
        Err(BucketError::Local(why.to_owned()))
    }

    /// The full lists of these segments, sealed, with their names.
    fn lists(&self, segments: &[Segment]) -> Vec<(Hash, Vec<u8>)> {
        let lists = segments.chunks_exact(self.copy.sizes.list_segments);
        let sealed = lists.map(|list| self.copy.keys.seal(Purpose::List, &list));
        sealed.map(|sealed| (Hash::of(&sealed), sealed)).collect()
    }

    async fn send_list(&self, name: Hash, sealed: Vec<u8>) -> Result<()> {
        let path = list_path(name);
        self.copy.bucket.put(&path, sealed.into()).await
    }
}

/// The marker to publish after `previous` (`BKT-207`).
fn successor(previous: Option<&BucketMarker>, mut next: BucketMarker) -> BucketMarker {
    // Readers refuse a marker from the future and do not remember its time, so it binds nobody.
    let Some(previous) = previous.filter(|marker| !marker.time.is_far_ahead_of(next.time)) else {
        return next;
    };
    if previous.says_more_than(&next) {
        return previous.clone();
    }
    // Readers would take a clock that was set back a little for a rollback.
    let earliest = Timestamp::from_millis(previous.time.as_millis().saturating_add(1));
    next.time = next.time.max(earliest);
    next
}
