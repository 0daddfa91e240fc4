//! Decides which stored segments stay, and sends the others.

use std::{collections::BTreeSet, sync::atomic::Ordering};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, future::BoxFuture, stream};
use osier_core::{Entry, EntryHash, Head, SignedEntry, Verified};
use osier_session::{LogRow, Lsn, View};

use super::{Job, Revocation, log::LogRange, publish::Published};
use crate::{
    error::{BucketError, Result},
    limit::REQUESTS_MAX,
    manifest, merge,
    segment::Segment,
};

/// How a stored segment's entries relate to the log.
#[derive(Debug, Default)]
pub(super) struct Holding {
    /// An entry that the log lacks, or lacks text of.
    pub(super) lacking: Option<EntryHash>,
    /// The positions of the entries that the log has only in a bucket.
    pub(super) offloaded: BTreeSet<Lsn>,
    /// The service says that there is no such object, so nothing was compared.
    pub(super) is_missing: bool,
    /// The entries of the last block that have left the history.
    revoked: Vec<Verified<Entry>>,
}

impl Job<'_> {
    /// Returns segments for the whole log, on the assumption that the log has only grown.
    pub(super) async fn extend(&self, stored: &[Segment]) -> Result<Vec<Segment>> {
        let sizes: Vec<u64> = stored.iter().map(|segment| segment.span.bytes).collect();
        let kept = merge::kept(&sizes, self.copy.sizes.segment_bytes);
        let (kept, merged) = stored.split_at(kept);
        for segment in merged {
            self.require_replaceable(segment).await?;
        }
        let mut segments = kept.to_vec();
        segments.extend(self.send_range(self.rest_after(kept)).await?);
        if manifest::sum(&segments) == self.statement.marker.summary.set {
            return Ok(segments);
        }
        // Entries were removed or have moved, or the store was restored.
        self.reconcile(stored).await
    }

    /// Returns segments for the whole log, keeping those of `stored` that have the same entries as
    /// their positions in the log. Comparing sums takes no request.
    pub(super) async fn reconcile(&self, stored: &[Segment]) -> Result<Vec<Segment>> {
        let mut kept = Vec::new();
        for segment in stored {
            let survey = self.log.survey(self.range_of(segment)).await?;
            if survey.set == segment.span.set {
                kept.push(segment.clone());
            } else {
                self.require_held(segment).await?;
            }
        }
        let mut segments = Vec::new();
        for segment in kept {
            let gap = LogRange {
                last: self.range_of(&segment).after,
                ..self.rest_after(&segments)
            };
            segments.extend(self.send_range(gap).await?);
            segments.push(segment);
        }
        segments.extend(self.send_range(self.rest_after(&segments)).await?);
        Ok(segments)
    }

    /// Writes the segments again that reads have found damaged, and tries those that were lost.
    pub(super) async fn repair(&self, published: &mut Published) -> Result<()> {
        let damaged = self.copy.damaged.lock().clone();
        let mut segments = Vec::new();
        for segment in &published.manifest.segments {
            if segment.is_placeholder() || damaged.contains(&segment.path()) {
                segments.extend(self.replace(segment).await?);
            } else {
                segments.push(segment.clone());
            }
        }
        let audited = published.manifest.audited();
        self.republish(published, segments, audited).await?;
        let mut remaining = self.copy.damaged.lock();
        remaining.retain(|path| !damaged.contains(path));
        Ok(())
    }

    /// Sends a stored segment's positions again, as the log has them now.
    pub(super) async fn replace(&self, segment: &Segment) -> Result<Vec<Segment>> {
        self.require_replaceable(segment).await?;
        self.send_range(self.range_of(segment)).await
    }

    /// Fails if the segment has an entry or text that the log lacks.
    pub(super) async fn require_held(&self, segment: &Segment) -> Result<()> {
        match self.holding(segment).await?.lacking {
            Some(hash) => Err(BucketError::Ahead(hash)),
            None => Ok(()),
        }
    }

    /// Downloads a segment, and looks its entries up in the log. Damaged parts are passed over.
    pub(super) async fn holding(&self, segment: &Segment) -> Result<Holding> {
        let mut blocks = self.copy.entries(vec![segment.clone()]);
        let mut holding = Holding::default();
        while let Some(block) = blocks.next().await {
            let entries = match block {
                Ok(entries) => entries,
                Err(error) if error.is_damage() => {
                    holding.is_missing = matches!(error, BucketError::Missing(_));
                    break;
                }
                Err(error) => return Err(error),
            };
            let revocations = self.revocations.clone();
            let compare = move |view: &dyn View| {
                for entry in entries.into_iter().flat_map(SignedEntry::parse) {
                    holding.add(view, entry, &revocations)?;
                }
                Ok(holding)
            };
            holding = self.log.read(compare).await?;
            self.log
                .set_aside(std::mem::take(&mut holding.revoked))
                .await?;
            if holding.lacking.is_some() {
                break;
            }
        }
        Ok(holding)
    }

    /// A segment's positions, as far as the statement reaches.
    pub(super) fn range_of(&self, segment: &Segment) -> LogRange {
        LogRange {
            after: Lsn::new(segment.span.first.get().saturating_sub(1)),
            last: segment.span.last.min(self.statement.point.last),
        }
    }

    fn rest_after(&self, segments: &[Segment]) -> LogRange {
        LogRange {
            after: segments
                .last()
                .map_or(Lsn::START, |segment| segment.span.last),
            last: self.statement.point.last,
        }
    }

    /// Like [`Self::require_held`], but saves the download if the sums leave no doubt.
    async fn require_replaceable(&self, segment: &Segment) -> Result<()> {
        let survey = self.log.survey(self.range_of(segment)).await?;
        let may_have_more_text = self.lacks_text && survey.content != Some(segment.content);
        if survey.set != segment.span.set || may_have_more_text {
            self.require_held(segment).await?;
        }
        Ok(())
    }

    /// Boxed, because callers could not otherwise prove the future `Send`.
    fn send_range(&self, range: LogRange) -> BoxFuture<'_, Result<Vec<Segment>>> {
        let built = stream::try_unfold(range, move |range| async move {
            let next = self.log.segment(self.copy, range).await?;
            Ok(next.map(|(segment, object)| {
                let after = segment.span.last;
                ((segment, object), LogRange { after, ..range })
            }))
        });
        let sent = built.map_ok(move |(segment, object)| async move {
            if let Some(object) = object {
                self.send(&segment.path(), object).await?;
            }
            Ok(segment)
        });
        Box::pin(sent.try_buffered(REQUESTS_MAX).try_collect())
    }

    /// Stores a content-addressed object, unless an earlier upload has, and it seems intact.
    async fn send(&self, path: &str, object: Bytes) -> Result<()> {
        let bucket = &self.copy.bucket;
        let bytes = object.len() as u64;
        let is_damaged = self.copy.damaged.lock().contains(path);
        if is_damaged || !bucket.has(path, bytes).await? {
            bucket.put(path, object).await?;
            self.copy.damaged.lock().remove(path);
            self.sent_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
        Ok(())
    }
}

impl Holding {
    fn add(&mut self, view: &dyn View, entry: SignedEntry, revoked: &[Revocation]) -> Result<()> {
        let hash = entry.hash();
        let Some(row) = view.row(&hash)? else {
            if was_revoked(view, &entry, revoked)? {
                self.revoked.push(entry.trust_stored());
            } else {
                self.lacking.get_or_insert(hash);
            }
            return Ok(());
        };
        if matches!(row, LogRow::Offloaded(_)) {
            self.offloaded.extend(view.place(&hash)?);
        }
        let stored = entry.trust_stored();
        let missing = view.missing_items(&hash)?;
        if missing.into_iter().any(|item| stored.has_text(item)) {
            self.lacking.get_or_insert(hash);
        }
        Ok(())
    }
}

/// Whether a revocation explains why the log lacks an entry.
///
/// A revocation keeps the chain up to its last entry. If the log lacks part of that chain, it lacks
/// the last entry, or one that it holds links to the gap.
fn was_revoked(view: &dyn View, entry: &SignedEntry, revocations: &[Revocation]) -> Result<bool> {
    let author = entry.claimed_author();
    let Some(revocation) = revocations
        .iter()
        .find(|revocation| revocation.author == author)
    else {
        return Ok(false);
    };
    let Some(last) = revocation.last else {
        return Ok(true);
    };
    let place = Head {
        author,
        seq: entry.clone().trust_stored().header().seq(),
        hash: entry.hash(),
    };
    Ok(view.quarantined_entry(&place)?.is_some()
        || view.holds(&last)? && !view.links(&author, &entry.hash())?)
}
