//! Uploads new history in the background, and once more at shutdown.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::Semaphore,
    time::{sleep, timeout},
};

use super::{Buckets, TopicBuckets, error::Result, rounds::Rounds};
use crate::Audit;

/// How long a shutdown waits for its upload. The next start sends the rest.
const LAST_UPLOAD_MAX: Duration = Duration::from_secs(5);

/// Topics that upload at once. Each may hold a few segments in memory.
const UPLOADS_MAX: usize = 4;

impl Buckets {
    /// Does nothing unless the node is online and some topic has a destination.
    pub fn start_uploads(self: &Arc<Self>) {
        let has_destination =
            self.settings.destination.is_some() || self.choices.has_destinations();
        if !self.is_online || !has_destination {
            return;
        }
        let buckets = Arc::clone(self);
        let repeat = async move {
            let mut rounds = Rounds::default();
            let turns = Arc::new(Semaphore::new(UPLOADS_MAX));
            // An application may drop the node without shutting it down.
            while buckets.host().is_ok() {
                buckets.start_round(&mut rounds, &turns, Audit::Daily);
                rounds.run_until(sleep(buckets.settings.interval)).await;
            }
        };
        let mut task = self.upload_task.lock();
        task.get_or_insert_with(|| tokio::spawn(repeat));
    }

    pub(super) async fn finish_uploads(self: &Arc<Self>) {
        let Some(task) = self.upload_task.lock().take() else {
            return;
        };
        task.abort();
        let _cancelled = task.await;
        let mut rounds = Rounds::default();
        let turns = Arc::new(Semaphore::new(UPLOADS_MAX));
        self.start_round(&mut rounds, &turns, Audit::Later);
        if timeout(LAST_UPLOAD_MAX, rounds.finish()).await.is_err() {
            tracing::warn!("stopping before the newest history has reached the bucket");
        }
    }

    fn start_round(self: &Arc<Self>, rounds: &mut Rounds, turns: &Arc<Semaphore>, audit: Audit) {
        let topics = self.topics();
        let health = self.problems.health("upload", None, "");
        health.record("cannot upload", &topics);
        for topic in topics.unwrap_or_default() {
            rounds.start(topic.id(), upload(topic, Arc::clone(turns), audit));
        }
    }

    fn topics(self: &Arc<Self>) -> Result<Vec<TopicBuckets>> {
        let records = self.store()?.topics()?;
        let topics = records.iter().map(|(_, record)| self.stored_topic(record));
        topics.collect()
    }
}

/// Between the steps of an audit, other topics get their turn.
async fn upload(topic: TopicBuckets, turns: Arc<Semaphore>, audit: Audit) {
    loop {
        let _turn = turns.acquire().await;
        if !topic.refresh_copy(audit).await {
            return;
        }
    }
}
