//! Finds the segments that no head lists (`BKT-8`).
//!
//! A segment ends with its index, and the index describes it. So the writer, who may list its
//! directory, loses nothing with its head. Other readers need the signed head.

use std::{cmp::Reverse, collections::BTreeSet};

use futures_util::{StreamExt, TryStreamExt, stream};
use osier_core::{NodeSecret, Signed, Timestamp};
use osier_session::{BucketMarker, Lsn};

use crate::{
    error::{BucketError, Result},
    limit::{INDEX_SEARCH_BYTES, REQUESTS_MAX},
    location::Listed,
    manifest::{self, Manifest},
    seal::{Hash, NEWER_FORMAT, Purpose},
    segment::{Block, Extent, Segment},
    topic_copy::TopicCopy,
};

/// A segment in the directory's listing.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Stored {
    pub(crate) name: Hash,
    bytes: u64,
    modified: Timestamp,
}

impl TopicCopy {
    /// Everything that the writer, whose key is `secret`, can get back from its own copy.
    ///
    /// That is usually the manifest. If the head is lost, dated in the future or older than some
    /// segments, the marker is made here, and confirms nothing.
    pub async fn own_contents(
        &self,
        secret: &NodeSecret,
        now: Timestamp,
    ) -> Result<(Signed<BucketMarker>, Vec<Segment>)> {
        let (segments, time, complete_until) = match self.manifest().await {
            Ok(manifest) => {
                let later = self.later_than(&manifest).await?;
                let marker = &manifest.marker;
                let is_sound = !marker.time.is_far_ahead_of(now) && manifest.lost_entries() == 0;
                if later.is_empty() && is_sound {
                    return Ok((manifest.signed_marker().clone(), manifest.segments));
                }
                let time = marker.time.min(now);
                let is_complete =
                    marker.includes_complete_snapshot() && manifest.lost_entries() == 0;
                let mut segments = manifest.segments;
                segments.retain(|segment| !segment.is_placeholder());
                segments.extend(later);
                (segments, time, is_complete.then_some(time))
            }
            Err(error) if is_lost_head(&error) => {
                let stored = self.stored_if_listable().await?;
                let newest = stored.iter().map(|object| object.modified).max();
                let segments = self.describe_all(stored).await?;
                if segments.is_empty() {
                    return Err(error);
                }
                (segments, newest.unwrap_or(now).min(now), None)
            }
            Err(error) => return Err(error),
        };
        let set = manifest::sum(&segments);
        let complete_until = complete_until.unwrap_or_default();
        let marker = BucketMarker::of_found(self.topic, set, time, complete_until);
        Ok((Signed::sign(secret, &marker), segments))
    }

    /// Describes the segments in the directory that are not among `listed`.
    pub(crate) async fn unlisted(&self, listed: &[Segment]) -> Result<Vec<Segment>> {
        let names: BTreeSet<Hash> = listed.iter().map(|segment| segment.name).collect();
        let mut stored = self.stored().await?;
        stored.retain(|object| !names.contains(&object.name));
        self.describe_all(stored).await
    }

    pub(crate) async fn stored(&self) -> Result<Vec<Stored>> {
        let listed = self.bucket.child("seg").list().await?;
        let segment = |Listed {
                           name,
                           bytes,
                           modified,
                       }| {
            Some(Stored {
                name: Hash::from_name(&name)?,
                bytes,
                modified,
            })
        };
        Ok(listed.into_iter().filter_map(segment).collect())
    }

    /// Reads a segment's index. Fails as a corrupt object if there is none.
    pub(crate) async fn describe(&self, stored: Stored) -> Result<Segment> {
        if let Some(found) = self.found.lock().get(&stored.name) {
            return Ok(found.clone());
        }
        let path = format!("seg/{}", stored.name);
        let mut searched = 0;
        for bytes in INDEX_SEARCH_BYTES.map(|bytes| bytes.min(stored.bytes)) {
            if std::mem::replace(&mut searched, bytes) == bytes {
                continue;
            }
            let start = stored.bytes - bytes;
            let (end, _) = self.bucket.get(&path, Some(start..stored.bytes)).await?;
            if let Some(segment) = self.describe_end(stored.name, start, &end) {
                self.found.lock().insert(stored.name, segment.clone());
                return Ok(segment);
            }
        }
        let error = self.bucket.corrupt(&path, "it does not end with an index");
        self.note(&path, &error);
        Err(error)
    }

    /// `end` is the object from the offset `start` on.
    fn describe_end(&self, name: Hash, start: u64, end: &[u8]) -> Option<Segment> {
        let (at, blocks): (usize, Vec<Block>) = self.keys.open_last(Purpose::Index, end)?;
        let index = Extent {
            offset: u32::try_from(start + at as u64).ok()?,
            len: u32::try_from(end.len() - at).ok()?,
            hash: Hash::of(&end[at..]),
        };
        Segment::of_index(name, index, &blocks)
    }

    /// Skips damaged segments. The others are in log order; of two that begin together, the longer
    /// comes first, and then the newer.
    async fn describe_all(&self, mut stored: Vec<Stored>) -> Result<Vec<Segment>> {
        stored.sort_by_key(|object| Reverse(object.modified));
        let described = stream::iter(stored).map(|stored| async move {
            match self.describe(stored).await {
                Err(error) if error.is_damage() => {
                    tracing::warn!(%error, "skipping a segment");
                    Ok(None)
                }
                described => described.map(Some),
            }
        });
        let found: Vec<Option<Segment>> = described.buffered(REQUESTS_MAX).try_collect().await?;
        let mut segments: Vec<Segment> = found.into_iter().flatten().collect();
        segments.sort_by_key(|segment| (segment.span.first, Reverse(segment.span.last)));
        Ok(segments)
    }

    /// The segments of an upload that never wrote its head, or whose head was rolled back.
    async fn later_than(&self, manifest: &Manifest) -> Result<Vec<Segment>> {
        let names: BTreeSet<Hash> = manifest
            .segments
            .iter()
            .map(|segment| segment.name)
            .collect();
        let stored = self.stored_if_listable().await?.into_iter();
        let (listed, mut others): (Vec<_>, Vec<_>) =
            stored.partition(|object| names.contains(&object.name));
        // This saves reading the thousands that merges have replaced.
        let newest = listed.iter().map(|object| object.modified).max();
        others.retain(|object| Some(object.modified) >= newest);
        let last = manifest.segments.last();
        let end = last.map_or(Lsn::START, |segment| segment.span.last);
        let mut later = self.describe_all(others).await?;
        later.retain(|segment| segment.span.last > end);
        Ok(later)
    }

    /// A restore also works with a URL or credentials that can only read objects.
    async fn stored_if_listable(&self) -> Result<Vec<Stored>> {
        match self.stored().await {
            Err(BucketError::Denied(_)) => Ok(Vec::new()),
            stored => stored,
        }
    }
}

/// Whether the manifest cannot be read because of damage, and may be replaced.
pub(crate) fn is_lost_head(error: &BucketError) -> bool {
    error.is_damage() && !matches!(error, BucketError::Corrupt(_, NEWER_FORMAT))
}

/// Splits segments in the order of [`TopicCopy::unlisted`] into a sequence without overlaps, and the
/// rest.
pub(crate) fn without_overlaps(found: Vec<Segment>) -> (Vec<Segment>, Vec<Segment>) {
    let mut end = Lsn::START;
    found.into_iter().partition(|segment| {
        let follows = segment.span.first > end;
        if follows {
            end = segment.span.last;
        }
        follows
    })
}
