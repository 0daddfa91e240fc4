//! Deletes objects a day after they were first found unlisted (`BKT-5`).
//!
//! The manifest alone decides what is in use, so a stale listing can only delay a deletion.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::Timestamp;

use crate::{
    archive::Archive,
    error::{BucketError, Result},
    limit::{GARBAGE_KEPT_MS, GARBAGE_MAX},
    manifest::Manifest,
    seal::Purpose,
};

const GARBAGE: &str = "garbage";

/// When each object was first found unlisted.
type Marks = BTreeMap<String, Timestamp>;

impl Archive {
    pub(crate) async fn collect_garbage(&self, current: &Manifest, now: Timestamp) -> Result<()> {
        let before: Marks = match self.bucket.get(GARBAGE, None).await {
            // Without the marks, the day starts again.
            Ok((sealed, _)) => self
                .keys
                .open(Purpose::Garbage, &sealed)
                .unwrap_or_default(),
            Err(BucketError::Missing(_)) => Marks::new(),
            Err(error) => return Err(error),
        };
        let used: BTreeSet<String> = current.paths().collect();
        let mut unused = self.bucket.list().await?;
        unused
            .retain(|it| (it.starts_with("seg/") || it.starts_with("list/")) && !used.contains(it));
        let mut marks = Marks::new();
        for path in unused {
            let since = before.get(&path).map_or(now, |since| now.min(*since));
            if now.as_millis() - since.as_millis() >= GARBAGE_KEPT_MS {
                self.bucket.delete(&path).await?;
            } else if marks.len() < GARBAGE_MAX {
                marks.insert(path, since);
            }
        }
        if marks != before {
            self.bucket
                .put(GARBAGE, self.keys.seal(Purpose::Garbage, &marks).into())
                .await?;
        }
        let segments = self.bucket.child("seg");
        Ok(tokio::task::spawn_blocking(move || segments.remove_partial_files()).await?)
    }
}
