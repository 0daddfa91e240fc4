//! The manifest that a lookup goes by, and when to fetch it again (`TIE-204`).

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{
    error::{BucketError, Result},
    manifest::Manifest,
    topic_copy::TopicCopy,
};

/// The least time between two requests for the manifest.
const RELOAD_AFTER: Duration = Duration::from_secs(1);

/// The age from which a manifest is fetched again, although it still works. It lists segments with
/// bodies that the writer has dropped since.
const OLD_AFTER: Duration = Duration::from_hours(1);

/// How long a manifest outweighs an older one, which a cache may have served. After that, the older
/// one is what the bucket has: it was rolled back, or the writer's clock was corrected.
const NEWER_PREVAILS_FOR: Duration = Duration::from_mins(10);

/// How long a bucket that was never read may refuse or lack its head before it counts as unusable.
/// An expired token or a skewed clock does that for a moment.
const UNUSABLE_AFTER: Duration = Duration::from_secs(30);

/// The longest pause between two requests to a bucket that refuses them.
const REFUSED_PAUSE_MAX: Duration = Duration::from_mins(10);

#[derive(Debug)]
pub(crate) struct KnownManifest {
    copy: TopicCopy,
    state: Mutex<ManifestState>,
    /// The end and the result of the last request. Locked during one, so that readers share it.
    last: tokio::sync::Mutex<Option<(Instant, Result<Arc<Manifest>>)>>,
}

#[derive(Debug)]
enum ManifestState {
    Unread,
    Refused {
        since: Instant,
    },
    Known {
        manifest: Arc<Manifest>,
        seen: Instant,
    },
}

impl KnownManifest {
    pub(super) fn new(copy: TopicCopy) -> Self {
        Self {
            copy,
            state: Mutex::new(ManifestState::Unread),
            last: tokio::sync::Mutex::default(),
        }
    }

    pub(crate) fn get(&self) -> Option<Arc<Manifest>> {
        match &*self.state.lock() {
            ManifestState::Known { manifest, .. } => Some(Arc::clone(manifest)),
            ManifestState::Unread | ManifestState::Refused { .. } => None,
        }
    }

    /// Whether the copy has never been read, because it is absent or access is denied.
    pub(crate) fn is_unusable(&self) -> bool {
        matches!(*self.state.lock(), ManifestState::Refused { since } if since.elapsed() >= UNUSABLE_AFTER)
    }

    /// Fetches a manifest again that is old, or was refused. Fails for as long as it is refused.
    pub(crate) async fn maintain(&self) -> Result<()> {
        let pause = match *self.state.lock() {
            ManifestState::Unread => return Ok(()),
            ManifestState::Known { seen, .. } if seen.elapsed() < OLD_AFTER => return Ok(()),
            ManifestState::Known { .. } => RELOAD_AFTER,
            // Somebody else's bucket may be private for good.
            ManifestState::Refused { since } => {
                (since.elapsed() / 4).clamp(RELOAD_AFTER, REFUSED_PAUSE_MAX)
            }
        };
        self.reload_after(pause).await.map(drop)
    }

    /// Whether the bucket says that it has no head. A head that was found is not asked for again.
    pub(super) async fn is_missing(&self) -> bool {
        let is_in_doubt = matches!(
            &*self.last.lock().await,
            None | Some((
                _,
                Err(BucketError::Missing(_) | BucketError::Unreachable(_))
            ))
        );
        is_in_doubt && matches!(self.reload().await, Err(BucketError::Missing(_)))
    }

    pub(crate) async fn reload(&self) -> Result<Arc<Manifest>> {
        self.reload_after(RELOAD_AFTER).await
    }

    /// Repeats the last result, unless that is older than `pause`.
    async fn reload_after(&self, pause: Duration) -> Result<Arc<Manifest>> {
        let mut last = self.last.lock().await;
        if let Some((at, result)) = &*last
            && at.elapsed() < pause
        {
            return result.clone();
        }
        let fetched = self.copy.manifest().await;
        let result = self.state.lock().update(fetched, Instant::now());
        *last = Some((Instant::now(), result.clone()));
        result
    }
}

impl ManifestState {
    /// Returns the manifest to go by.
    fn update(&mut self, fetched: Result<Manifest>, now: Instant) -> Result<Arc<Manifest>> {
        match (fetched, &*self) {
            (Ok(fetched), Self::Known { manifest, seen })
                if fetched.marker.time < manifest.marker.time
                    && now - *seen < NEWER_PREVAILS_FOR =>
            {
                Ok(Arc::clone(manifest))
            }
            (Ok(fetched), _) => {
                let manifest = Arc::new(fetched);
                *self = Self::Known {
                    manifest: Arc::clone(&manifest),
                    seen: now,
                };
                Ok(manifest)
            }
            (Err(error @ (BucketError::Denied(_) | BucketError::Missing(_))), Self::Unread) => {
                *self = Self::Refused { since: now };
                Err(error)
            }
            (Err(error), _) => Err(error),
        }
    }
}
