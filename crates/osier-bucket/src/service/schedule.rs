//! Uploads new history in the background, and once more at shutdown.

use std::{sync::Arc, time::Duration};

use osier_bucket::Audit;
use tokio::{
    sync::Semaphore,
    time::{sleep, timeout},
};

use super::rounds::Rounds;
use crate::{
    node::{Inner, Osier},
    topic::Topic,
};

/// How long a shutdown waits for its upload. The next start sends the rest.
const LAST_UPLOAD_MAX: Duration = Duration::from_secs(5);

/// Topics that upload at once. Each may hold a few segments in memory.
const UPLOADS_MAX: usize = 4;

impl Inner {
    /// Does nothing unless the node is online and some topic has a destination.
    pub(crate) fn start_uploads(self: &Arc<Self>) {
        let buckets = &self.buckets;
        let node = Arc::downgrade(self);
        if !buckets.is_online
            || buckets.settings.destination.is_none() && !buckets.home.has_destinations()
        {
            return;
        }
        let interval = buckets.settings.interval;
        let repeat = async move {
            let mut rounds = Rounds::default();
            let turns = Arc::new(Semaphore::new(UPLOADS_MAX));
            while let Some(inner) = node.upgrade() {
                Osier { inner }.start_round(&mut rounds, &turns, Audit::Daily);
                rounds.run_until(sleep(interval)).await;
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
        let mut rounds = Rounds::default();
        let turns = Arc::new(Semaphore::new(UPLOADS_MAX));
        self.start_round(&mut rounds, &turns, Audit::Later);
        if timeout(LAST_UPLOAD_MAX, rounds.finish()).await.is_err() {
            tracing::warn!("stopping before the newest history has reached the bucket");
        }
    }

    fn start_round(&self, rounds: &mut Rounds, turns: &Arc<Semaphore>, audit: Audit) {
        let topics = self.topics();
        self.health("upload", "").record("cannot upload", &topics);
        for topic in topics.unwrap_or_default() {
            rounds.start(topic.id(), upload(topic, Arc::clone(turns), audit));
        }
    }
}

/// Between the steps of an audit, other topics get their turn.
async fn upload(topic: Topic, turns: Arc<Semaphore>, audit: Audit) {
    loop {
        let _turn = turns.acquire().await;
        if !topic.refresh_archive(audit).await {
            return;
        }
    }
}
