//! Carries out the offloading of replay topics (`TIE-1`). The store and [`OffloadSources`] decide.

use std::{collections::BTreeSet, mem, sync::Arc, time::Duration};

use futures_util::FutureExt;
use osier_core::{Coverage, TopicId};
use osier_runtime::{topic_ticket, wall_clock};
use osier_session::View;
use osier_store::Store;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::{
    Buckets, ServiceError,
    error::{Result, blocking, catching_panics},
    rounds::Rounds,
};
use crate::OffloadSources;

/// How often replay topics are looked at. One that waits for an upload costs a request each time.
const INTERVAL: Duration = Duration::from_secs(5);

/// The pause before a change of topics is looked at, in multiples of the time that listing them
/// took. Joining thousands would otherwise keep a core busy with lists.
const LIST_PAUSE_FACTOR: u32 = 20;

const PART: &str = "bucket";

impl Buckets {
    /// The task sleeps for as long as no topic has the replay role. It ends when the sender of
    /// `topic_changes` is dropped.
    pub fn start_offloading(self: &Arc<Self>, topic_changes: watch::Receiver<u64>) {
        let offloader = Offloader {
            buckets: Arc::clone(self),
        };
        *self.offload_task.lock() = Some(tokio::spawn(offloader.run(topic_changes)));
    }

    pub(super) async fn stop_offloading(&self) {
        let task = self.offload_task.lock().take();
        if let Some(task) = task {
            task.abort();
            let _cancelled = task.await;
        }
    }
}

#[derive(Clone)]
struct Offloader {
    buckets: Arc<Buckets>,
}

impl Offloader {
    async fn run(self, mut changes: watch::Receiver<u64>) {
        let mut rounds = Rounds::default();
        let mut reclaimed = Instant::now();
        let mut topics = Vec::new();
        loop {
            let reclaims = reclaimed.elapsed() >= INTERVAL;
            if reclaims {
                reclaimed = Instant::now();
            }
            let started = Instant::now();
            let listed = rounds.run_until(self.list(reclaims)).await;
            let pause = INTERVAL.min(started.elapsed() * LIST_PAUSE_FACTOR);
            let health = self.buckets.problems.health(PART, None, "");
            health.record("cannot move entries to buckets", &listed);
            let is_idle = listed.as_ref().is_ok_and(Vec::is_empty);
            match listed {
                Ok(listed) => self.forget_others(mem::replace(&mut topics, listed), &topics),
                Err(ServiceError::Stopped) => return,
                Err(_) => {}
            }
            for &topic in &topics {
                rounds.start(topic, self.clone().round(topic));
            }
            let next = async {
                tokio::select! {
                    changed = sleep(pause).then(|()| changes.changed()) => changed.is_ok(),
                    () = self.buckets.backlog.notified() => true,
                    () = sleep(INTERVAL), if !is_idle => true,
                }
            };
            if !rounds.run_until(next).await {
                return;
            }
        }
    }

    async fn list(&self, reclaims: bool) -> Result<Vec<TopicId>> {
        self.with_store(move |store| {
            if reclaims {
                store.reclaim_offloaded()?;
            }
            Ok(store.offloading_topics()?)
        })
        .await
    }

    /// Clears the problems of the topics that no longer offload.
    fn forget_others(&self, before: Vec<TopicId>, now: &[TopicId]) {
        let now = BTreeSet::from_iter(now);
        for topic in before.into_iter().filter(|topic| !now.contains(topic)) {
            self.buckets.problems.forget(topic, Some(PART));
            self.buckets.problems.forget(topic, Some("clock"));
        }
    }

    async fn round(self, topic: TopicId) {
        let sources = self.buckets.sources(topic);
        let moved = catching_panics(self.offload(topic, &sources)).await;
        let reviewed = catching_panics(self.review(topic, &sources)).await;
        let health = self
            .buckets
            .problems
            .health(PART, Some(topic), "offloading");
        let has_offloaded = matches!(reviewed, Ok(true));
        match moved.and(reviewed.map(drop)) {
            Ok(()) | Err(ServiceError::Stopped | ServiceError::UnknownTopic(_)) => health.succeed(),
            Err(error) if sources.is_unusable() && !has_offloaded => health.warn(format_args!(
                "the bucket has never been readable, so older entries are pruned: {error}"
            )),
            Err(error) => health.fail(format_args!(
                "entries cannot move between the disk and the bucket: {}",
                self.buckets.explain(&error)
            )),
        }
    }

    async fn offload(&self, topic: TopicId, sources: &OffloadSources) -> Result<()> {
        let was_unusable = sources.is_unusable();
        let maintained = sources.maintain().await;
        if was_unusable && !sources.is_unusable() {
            self.fetch_pruned(topic).await?;
        }
        let next = move |store: Store| Ok(store.next_offload_step(topic)?);
        while let Some(step) = self.with_store(next).await? {
            let copies = sources.copies(&step.keys()).await;
            let copies = copies.map_err(|error| error.to_string());
            let finish = move |store: Store| Ok(store.finish_offload_step(step, copies)?);
            let has_more = self.with_store(finish).await?;
            tracing::debug!(?topic, has_more, "a step of offloading is done");
            if !has_more {
                break;
            }
        }
        Ok(maintained?)
    }

    /// Joins again, which takes back what was pruned while the bucket refused (`TIE-206`).
    async fn fetch_pruned(&self, id: TopicId) -> Result<()> {
        let ticket_if_pruned = move |store: Store| {
            let record = store.topic(id)?.ok_or(ServiceError::UnknownTopic(id))?;
            if store.snapshot(id)?.summary().coverage.is_complete() {
                return Ok(None);
            }
            Ok(Some(topic_ticket(&record)?))
        };
        if let Some(ticket) = self.with_store(ticket_if_pruned).await? {
            self.buckets.host()?.rejoin(ticket).await?;
        }
        Ok(())
    }

    /// Reports what a replay node cannot repair by itself. Returns whether it has offloaded anything.
    async fn review(&self, topic: TopicId, sources: &OffloadSources) -> Result<bool> {
        let lost = sources.lost();
        let read = move |store: Store| {
            let view = store.snapshot(topic)?;
            let is_held = lost.map(|key| view.holds(&key.hash)).transpose();
            Ok((
                view.summary().coverage,
                is_held.map_err(ServiceError::read)?,
                view.has_offloaded().map_err(ServiceError::read)?,
            ))
        };
        let (coverage, is_held, has_offloaded) = self.with_store(read).await?;
        if is_held == Some(false) {
            sources.forget_lost();
        }
        let is_unreadable = is_held == Some(true) || has_offloaded && sources.has_vanished().await;
        let node = self.buckets.node().await?;
        node.set_unreadable(topic, is_unreadable).await?;

        let history = self.buckets.problems.health(PART, Some(topic), "history");
        if is_unreadable {
            history.fail(format_args!(
                "some entries are only in the bucket, and are missing there, so this node does not \
                 vouch for the history; if the bucket was moved, put it back, or else {}",
                self.buckets.advice.repair_bucket
            ));
        } else {
            history.succeed();
        }
        let clock = self.buckets.problems.health("clock", Some(topic), "");
        match coverage {
            Coverage::From { floor } if floor.time.is_far_ahead_of(wall_clock()) => clock.fail(
                "this node keeps only entries from the future, so its clock is or was wrong; if it \
                 is right now, leave the topic and join it again",
            ),
            _ => clock.succeed(),
        }
        Ok(has_offloaded)
    }

    /// Holds the store for one call only. A shutdown waits for it, to leave the data directory free.
    async fn with_store<T: Send + 'static>(
        &self,
        call: impl FnOnce(Store) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let turn = Arc::clone(&self.buckets.offloading).lock_owned().await;
        let store = self.buckets.store()?;
        blocking(move || {
            let result = call(store);
            drop(turn);
            result
        })
        .await
    }
}
