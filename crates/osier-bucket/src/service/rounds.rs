//! Runs a recurring job for each topic, so that a slow bucket holds up no other topic.

use std::{collections::BTreeSet, pin::pin};

use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use osier_core::TopicId;

/// The jobs run only while they are awaited here, and end when this is dropped.
#[derive(Default)]
pub(super) struct Rounds {
    running: FuturesUnordered<BoxFuture<'static, TopicId>>,
    busy: BTreeSet<TopicId>,
}

impl Rounds {
    /// Does nothing if the topic's last job is still running.
    pub(super) fn start(&mut self, topic: TopicId, job: impl Future<Output = ()> + Send + 'static) {
        if self.busy.insert(topic) {
            self.running.push(Box::pin(async move {
                job.await;
                topic
            }));
        }
    }

    pub(super) async fn run_until<T>(&mut self, end: impl Future<Output = T>) -> T {
        let mut end = pin!(end);
        loop {
            tokio::select! {
                ended = &mut end => return ended,
                Some(topic) = self.running.next() => self.busy.remove(&topic),
            };
        }
    }

    pub(super) async fn finish(mut self) {
        while self.running.next().await.is_some() {}
    }
}
