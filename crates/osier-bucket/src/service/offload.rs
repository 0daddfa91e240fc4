//! Carries out the offloading of replay topics (`TIE-1`). The store and the tier decide.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::FutureExt;
use osier_bucket::OffloadSources;
use osier_core::{Coverage, TopicId};
use osier_runtime::wall_clock;
use osier_session::View;
use osier_store::Store;
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep},
};

use super::rounds::Rounds;
use crate::{
    error::{Error, Result},
    node::{Inner, Osier},
    page::blocking,
    problem::{Problems, guarded, with_hint},
};

/// How often replay topics are looked at. One that waits for an upload costs a request each time.
const INTERVAL: Duration = Duration::from_secs(5);

/// The pause before a change of topics is looked at, in multiples of the time that listing them
/// took. Joining thousands would otherwise keep a core busy with lists.
const LIST_PAUSE_FACTOR: u32 = 20;

const PART: &str = "bucket";

impl Osier {
    /// The task sleeps for as long as no topic has the replay role.
    pub(crate) fn start_offloading(&self) {
        let offloader = Offloader {
            node: Arc::downgrade(&self.inner),
            problems: self.inner.problems.clone(),
        };
        let backlog = Arc::clone(&self.inner.buckets.backlog);
        let task = tokio::spawn(offloader.run(self.topic_changes(), backlog));
        *self.inner.buckets.offloader.lock() = Some(task);
    }

    pub(crate) async fn stop_offloading(&self) {
        let task = self.inner.buckets.offloader.lock().take();
        if let Some(task) = task {
            task.abort();
            let _cancelled = task.await;
        }
    }
}

#[derive(Clone)]
struct Offloader {
    node: Weak<Inner>,
    problems: Problems,
}

impl Offloader {
    async fn run(self, mut changes: watch::Receiver<u64>, backlog: Arc<Notify>) {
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
            let health = self.problems.health(PART, None, "");
            health.record("cannot move entries to buckets", &listed);
            let is_idle = listed.as_ref().is_ok_and(Vec::is_empty);
            match listed {
                Ok(listed) => self.forget_others(std::mem::replace(&mut topics, listed), &topics),
                Err(Error::Stopped) => return,
                Err(_) => {}
            }
            for &topic in &topics {
                rounds.start(topic, self.clone().round(topic));
            }
            let next = async {
                tokio::select! {
                    changed = sleep(pause).then(|()| changes.changed()) => changed.is_ok(),
                    () = backlog.notified() => true,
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
        let now = std::collections::BTreeSet::from_iter(now);
        for topic in before.into_iter().filter(|it| !now.contains(it)) {
            self.problems.forget(topic, Some(PART));
            self.problems.forget(topic, Some("clock"));
        }
    }

    async fn round(self, topic: TopicId) {
        let Some(tier) = self.node.upgrade().map(|node| node.buckets.tier(topic)) else {
            return;
        };
        let moved = guarded(self.offload(topic, &tier)).await;
        let reviewed = guarded(self.review(topic, &tier)).await;
        let health = self.problems.health(PART, Some(topic), "offloading");
        match moved.and(reviewed) {
            Ok(()) | Err(Error::Stopped | Error::UnknownTopic(_)) => health.succeed(),
            Err(error) if tier.is_unusable() => health.warn(format_args!(
                "the bucket has never been readable, so older entries are pruned: {error}"
            )),
            Err(error) => health.fail(format_args!(
                "entries cannot move between the disk and the bucket: {}",
                with_hint(&error)
            )),
        }
    }

    async fn offload(&self, topic: TopicId, tier: &OffloadSources) -> Result<()> {
        let was_unusable = tier.is_unusable();
        let maintained = tier.maintain().await;
        if was_unusable && !tier.is_unusable() {
            self.fetch_pruned(topic).await?;
        }
        let next = move |store: Store| Ok(store.next_offload_step(topic)?);
        while let Some(step) = self.with_store(next).await? {
            let copies = tier.copies(&step.keys()).await;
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

    /// Joins again, which takes back what was pruned while the bucket refused (`TIE-3`).
    async fn fetch_pruned(&self, id: TopicId) -> Result<()> {
        let osier = self.osier()?;
        let topic = osier.topic(id)?;
        if !topic.info().await?.coverage.is_complete() {
            osier.join(&topic.ticket).await?;
        }
        Ok(())
    }

    /// Reports what a ring cannot mend by itself.
    async fn review(&self, topic: TopicId, tier: &OffloadSources) -> Result<()> {
        let lost = tier.lost();
        let read = move |store: Store| {
            let view = store.snapshot(topic)?;
            let is_held = lost.map(|key| view.holds(&key.hash)).transpose();
            Ok((view.summary().coverage, is_held.map_err(Error::read)?))
        };
        let (coverage, is_held) = self.with_store(read).await?;
        if is_held == Some(false) {
            tier.forget_lost();
        }
        let is_unreadable = is_held == Some(true);
        let osier = self.osier()?;
        let node = osier.inner.node().await?;
        node.set_unreadable(topic, is_unreadable).await?;

        let history = self.problems.health(PART, Some(topic), "history");
        if is_unreadable {
            history.fail(
                "some entries were only in the bucket, and it has lost them, so this node does not \
                 vouch for the history; see \"Repair\" in docs/guide/bucket.md",
            );
        } else {
            history.succeed();
        }
        let clock = self.problems.health("clock", Some(topic), "");
        match coverage {
            Coverage::From { floor } if floor.time.is_far_ahead_of(wall_clock()) => clock.fail(
                "this node keeps only entries from the future, so its clock is or was wrong; if it \
                 is right now, leave the topic and join it again",
            ),
            _ => clock.succeed(),
        }
        Ok(())
    }

    fn osier(&self) -> Result<Osier> {
        let inner = self.node.upgrade().ok_or(Error::Stopped)?;
        Ok(Osier { inner })
    }

    /// Holds the store for one call only. A shutdown waits for it, to leave the data directory free.
    async fn with_store<T: Send + 'static>(
        &self,
        call: impl FnOnce(Store) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let node = self.node.upgrade().ok_or(Error::Stopped)?;
        let turn = Arc::clone(&node.buckets.offloading).lock_owned().await;
        let store = node.store()?;
        blocking(move || {
            let result = call(store);
            drop(turn);
            result
        })
        .await
    }
}
