//! Uploads new history in the background, and once more at shutdown.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt, future::BoxFuture, stream};
use osier_bucket::Audit;
use tokio::time::{sleep, timeout};

use crate::node::{Inner, Osier};

/// How long a shutdown waits for its upload. The next start sends the rest.
const LAST_UPLOAD_MAX: Duration = Duration::from_secs(5);

/// Topics that upload at once. Each may hold a few segments in memory.
const UPLOADS_MAX: usize = 4;

impl Inner {
    /// Does nothing unless the node is online and some topic has a destination.
    pub(crate) fn start_uploads(self: &Arc<Self>) {
        let (buckets, node) = (&self.buckets, Arc::downgrade(self));
        if !buckets.is_online
            || buckets.settings.destination.is_none() && !buckets.home.has_destinations()
        {
            return;
        }
        let interval = buckets.settings.interval;
        let repeat = async move {
            while let Some(inner) = node.upgrade() {
                Osier { inner }.refresh_archives(Audit::Daily).await;
                sleep(interval).await;
            }
        };
        buckets
            .schedule
            .lock()
            .get_or_insert_with(|| tokio::spawn(repeat));
    }
}

impl Osier {
    pub(crate) async fn finish_uploads(&self) {
        let Some(task) = self.inner.buckets.schedule.lock().take() else {
            return;
        };
        task.abort();
        let _cancelled = task.await;
        if timeout(LAST_UPLOAD_MAX, self.refresh_archives(Audit::Later))
            .await
            .is_err()
        {
            tracing::warn!("stopping before the newest history has reached the bucket");
        }
    }

    fn refresh_archives(&self, audit: Audit) -> BoxFuture<'static, ()> {
        let topics = self
            .topics()
            .inspect_err(|error| tracing::warn!(%error, "cannot archive"));
        let topics = stream::iter(topics.unwrap_or_default());
        Box::pin(
            topics.for_each_concurrent(UPLOADS_MAX, move |topic| async move {
                if let Err(error) = topic.refresh_archive(audit).await {
                    let (topic, hint) = (topic.name(), error.hint());
                    tracing::warn!(topic, %error, hint, "cannot archive");
                }
            }),
        )
    }
}
