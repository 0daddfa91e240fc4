//! Brings an archive up to date with a snapshot of the log (`BKT-5`).
//!
//! Segments go first, then lists, then the head, so an interruption leaves the previous manifest
//! intact. There is no local state: the head says what has been sent.

mod log;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use futures_util::{TryStreamExt, future::BoxFuture, stream};
use osier_core::{Checkpoint, Completeness, NodeId, NodeSecret, Signed, SignedEntry, Timestamp};
use osier_proto::{BucketMarker, Lsn, View};

use self::log::{Log, LogRange};
use crate::{
    archive::Archive,
    error::{BucketError, Result},
    limit::{AUDIT_EVERY_MS, LIST_SEGMENTS, REQUESTS_MAX},
    manifest::{self, HEAD, Head, Manifest, list_path},
    merge,
    seal::{Hash, Purpose},
    segment::Segment,
};

#[expect(missing_debug_implementations, reason = "a view has none")]
pub struct Upload {
    pub view: Box<dyn View>,
    /// Describes `view`. Its time is the present.
    pub marker: BucketMarker,
    /// `view` holds all of it.
    pub checkpoint: Signed<Checkpoint>,
    /// The authors whose entries a revocation may have removed from the history.
    pub revoked: Arc<[NodeId]>,
    pub audit: Audit,
}

/// When to read the whole log, replace the segments that differ from it or are missing, and
/// collect garbage. That always happens if the log no longer matches the manifest.
#[derive(Debug, Clone, Copy)]
pub enum Audit {
    Now,
    Daily,
    Later,
}

impl Audit {
    pub fn is_due(self, last: Timestamp, now: Timestamp) -> bool {
        match self {
            Self::Now => true,
            Self::Daily => now.as_millis().abs_diff(last.as_millis()) >= AUDIT_EVERY_MS,
            Self::Later => false,
        }
    }
}

#[derive(Debug)]
pub struct Uploaded {
    pub manifest: Manifest,
    /// Bytes of the segments and lists that were sent.
    pub sent_bytes: u64,
}

impl Archive {
    /// `secret` must be the writer's, and uploads to one archive must not overlap. Cancel-safe.
    pub async fn upload(&self, secret: &NodeSecret, upload: Upload) -> Result<Uploaded> {
        let Upload {
            view,
            marker,
            checkpoint,
            revoked,
            audit,
        } = upload;
        self.bucket.require_credentials()?;
        if marker.completeness == Completeness::Partial || !marker.summary.coverage.is_complete() {
            return Err(BucketError::Incomplete);
        }
        let (previous, version) = match self.bucket.get(HEAD, None).await {
            Ok((sealed, version)) => (Some(self.resolve(&sealed).await?), Some(version)),
            Err(BucketError::Missing(_)) => (None, None),
            Err(error) => return Err(error),
        };
        let (now, point) = (marker.time, view.point());
        let uploader = Uploader {
            archive: self,
            lacks_text: view.missing_text()?.items > 0,
            log: Log::new(view),
            end: point.last,
            revoked,
            sent_bytes: AtomicU64::new(0),
        };
        // The previous head, if its objects can be relied on without an audit.
        let mut trusted = previous
            .as_ref()
            .map(|it| &it.head)
            .filter(|head| head.store == point.store && !audit.is_due(head.audited, now));
        let stored = previous.as_ref().map_or(&[][..], |it| &it.segments);
        let mut segments = uploader.update(stored, trusted.is_none()).await?;
        while manifest::sum(&segments) != marker.summary.set {
            // Entries were removed, or the store was restored. An audit finds out where.
            let damaged = "the log does not match its sum; run `osier check`";
            trusted
                .take()
                .ok_or_else(|| BucketError::Local(damaged.to_owned()))?;
            segments = uploader.update(stored, true).await?;
        }

        let marker = successor(previous.as_ref().map(|it| &it.marker), marker);
        let (listed, newest) = segments.split_at(segments.len() - segments.len() % LIST_SEGMENTS);
        let head = Head {
            marker: Signed::sign(secret, &marker),
            store: point.store,
            audited: trusted.map_or(now, |head| head.audited),
            lists: uploader.send_lists(listed, trusted).await?,
            newest: newest.to_vec(),
        };
        self.bucket
            .replace(HEAD, head.seal(&self.keys, secret).into(), version)
            .await?;
        // An earlier marker that was kept also keeps its checkpoint.
        if previous.as_ref().is_none_or(|it| it.marker != marker) {
            self.put_checkpoint(&checkpoint).await?;
        }
        let manifest = Manifest {
            marker,
            segments,
            head,
        };
        if trusted.is_none()
            && let Err(error) = self.collect_garbage(&manifest, now).await
        {
            tracing::warn!(%error, "cannot delete replaced segments");
        }
        let sent_bytes = uploader.sent_bytes.into_inner();
        Ok(Uploaded {
            manifest,
            sent_bytes,
        })
    }
}

/// The marker to publish after `previous`.
fn successor(previous: Option<&BucketMarker>, mut next: BucketMarker) -> BucketMarker {
    let Some(previous) = previous else {
        return next;
    };
    // A restarted archive is unsure of the present, but what it said of the past still holds.
    if previous.summary == next.summary
        && previous.completeness.is_complete()
        && !next.completeness.is_complete()
    {
        return previous.clone();
    }
    // Readers would take a clock that was set back for a rollback.
    let earliest = Timestamp::from_millis(previous.time.as_millis().saturating_add(1));
    next.time = next.time.max(earliest);
    next
}

struct Uploader<'a> {
    archive: &'a Archive,
    log: Log,
    end: Lsn,
    /// Whether any item arrived without its bytes, which the bucket may have (`CMP-43`).
    lacks_text: bool,
    revoked: Arc<[NodeId]>,
    sent_bytes: AtomicU64,
}

impl Uploader<'_> {
    /// Returns segments for the whole log, reusing `stored` ones where possible.
    async fn update(&self, stored: &[Segment], audit: bool) -> Result<Vec<Segment>> {
        let sizes: Vec<u64> = stored.iter().map(|it| it.span.bytes).collect();
        let (kept, merged) = stored.split_at(merge::kept(&sizes));
        let (mut segments, mut after) = (Vec::new(), Lsn::START);
        for segment in kept {
            let last = segment.span.last;
            if !audit
                || self.matches_log(segment, after).await?
                    && self
                        .archive
                        .bucket
                        .has(&segment.path(), segment.bytes())
                        .await?
            {
                segments.push(segment.clone());
            } else {
                segments.extend(self.send_range(LogRange { after, last }).await?);
            }
            after = last;
        }
        let rest = LogRange {
            after,
            last: self.end,
        };
        for segment in merged {
            self.matches_log(segment, after).await?;
            after = segment.span.last;
        }
        segments.extend(self.send_range(rest).await?);
        Ok(segments)
    }

    /// Compares a segment with the log from `after`. Fails if replacing it would lose history.
    async fn matches_log(&self, segment: &Segment, after: Lsn) -> Result<bool> {
        let last = segment.span.last;
        let (set, content) = self.log.fingerprint(LogRange { after, last }).await?;
        let is_equal = content == segment.content;
        if set != segment.span.set || self.lacks_text && !is_equal {
            self.require_held(segment).await?;
        }
        Ok(is_equal)
    }

    async fn require_held(&self, segment: &Segment) -> Result<()> {
        let mut blocks = self.archive.entries(vec![segment.clone()]);
        while let Some(entries) = blocks.try_next().await? {
            let revoked = Arc::clone(&self.revoked);
            let check = move |view: &dyn View| {
                for entry in entries.into_iter().flat_map(SignedEntry::parse) {
                    let hash = entry.hash();
                    if !view.holds(&hash)? && !revoked.contains(&entry.claimed_author()) {
                        return Err(BucketError::Ahead(hash));
                    }
                    let stored = entry.trust_stored();
                    if view
                        .missing_items(&hash)?
                        .into_iter()
                        .any(|item| stored.has_text(item))
                    {
                        return Err(BucketError::Ahead(hash));
                    }
                }
                Ok(())
            };
            self.log.read(check).await?;
        }
        Ok(())
    }

    /// Boxed, because callers could not otherwise prove the future `Send`.
    fn send_range(&self, range: LogRange) -> BoxFuture<'_, Result<Vec<Segment>>> {
        let built = stream::try_unfold(range, move |range| async move {
            let next = self
                .log
                .segment(Arc::clone(&self.archive.keys), range)
                .await?;
            Ok(next.map(|(segment, object)| {
                let after = segment.span.last;
                ((segment, object), LogRange { after, ..range })
            }))
        });
        let sent = built.map_ok(move |(segment, object)| async move {
            self.send(&segment.path(), object).await.map(|()| segment)
        });
        Box::pin(sent.try_buffered(REQUESTS_MAX).try_collect())
    }

    async fn send_lists(&self, segments: &[Segment], trusted: Option<&Head>) -> Result<Vec<Hash>> {
        let mut names = Vec::new();
        for list in segments.chunks(LIST_SEGMENTS) {
            let sealed = self.archive.keys.seal(Purpose::List, &list);
            let name = Hash::of(&sealed);
            if trusted.and_then(|head| head.lists.get(names.len())) != Some(&name) {
                self.send(&list_path(name), sealed.into()).await?;
            }
            names.push(name);
        }
        Ok(names)
    }

    /// Stores a content-addressed object, unless an interrupted upload already has.
    async fn send(&self, path: &str, object: Bytes) -> Result<()> {
        let (bucket, bytes) = (&self.archive.bucket, object.len() as u64);
        if !bucket.has(path, bytes).await? {
            bucket.put(path, object).await?;
            self.sent_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
        Ok(())
    }
}
