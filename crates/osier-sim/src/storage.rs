//! One node's real store, uploader and offloading, against a faulty bucket and a wrong clock.
//!
//! An acknowledged entry *survives* while its bytes are on the node's disk or in any object of the
//! bucket, listed or not. Two properties are checked against those bytes:
//!
//! 1. Only a mishap ends an entry's survival. Nothing that the node does ever does.
//! 2. Once the faults end, an operator who follows the guide gets every survivor back, on a new disk.

mod action;
mod node;
mod survivors;

use std::{collections::BTreeSet, time::Duration};

use bytes::Bytes;
use osier_bucket::{Audit, testing::MemoryService};
use osier_core::EntryHash;
use osier_store::testing::SimDisk;
use tokio::time::{sleep, timeout};

use self::{
    action::{Action, Damage, Mishap, Work, weather},
    node::{Node, WallClock},
    survivors::Survivors,
};
use crate::rng::{Rng, RngStream};

const ACTIONS: usize = 50;

/// Long enough for an audit to fall due, and for garbage to be deleted.
const DAY: Duration = Duration::from_hours(25);

/// A deliberate defect, to show that the properties can fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flaw {
    /// Entries leave the disk without being read back from the bucket.
    OffloadsOnTrust,
    /// A restore gives up when the head is lost.
    NeedsTheHead,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// One line per action.
    pub trace: Vec<String>,
    pub violation: Option<String>,
}

/// Runs one seed, in virtual time.
pub fn run(seed: u64, flaw: Option<Flaw>) -> Outcome {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build();
    runtime.expect("a runtime without I/O").block_on(async {
        let mut run = Run::new(seed, flaw);
        let violation = run.play().await.err();
        Outcome {
            trace: run.trace,
            violation,
        }
    })
}

struct Run {
    rng: Rng,
    service: MemoryService,
    node: Node,
    survivors: Survivors,
    backup: Option<SimDisk>,
    /// Earlier contents of the head, to roll back to.
    heads: Vec<Bytes>,
    trace: Vec<String>,
}

impl Run {
    fn new(seed: u64, flaw: Option<Flaw>) -> Self {
        let mut rng = Rng::new(seed, RngStream::Workload);
        let service = MemoryService::default();
        let retained = rng.chance(70).then(|| rng.range(2, 12));
        let node = Node::new(service.clone(), WallClock::right(), retained, flaw);
        Self {
            survivors: Survivors::new(node.topic_copy()),
            rng,
            service,
            node,
            backup: None,
            heads: Vec::new(),
            trace: Vec::new(),
        }
    }

    async fn play(&mut self) -> Result<(), String> {
        self.suffer(Mishap::Weather { percent: 0 });
        for _ in 0..ACTIONS {
            match Action::draw(&mut self.rng) {
                Action::Work(work) => self.work(work).await?,
                Action::Mishap(mishap) => self.suffer(mishap),
            }
        }
        self.repair_and_restore().await
    }

    /// Checks the first property.
    async fn work(&mut self, work: Work) -> Result<(), String> {
        let before = self.survivors();
        let result = match work {
            Work::Write { entries } => self.node.write(entries, &mut self.rng),
            Work::Upload { audit, cut_after } => {
                let cut_after = cut_after.unwrap_or(DAY);
                let uploaded = timeout(cut_after, self.node.upload_while_offloading(audit)).await;
                uploaded.unwrap_or_else(|_| Err("interrupted".to_owned()))
            }
            Work::Offload => self.node.offload().await,
            Work::ReadOwnBucket => self.node.read_own_bucket().await,
            Work::Wait(time) => {
                sleep(time).await;
                Ok(())
            }
            Work::Crash => {
                self.node.start_on(self.node.disk().crash(self.rng.bits()));
                Ok(())
            }
        };
        let after = self.survivors();
        self.trace
            .push(format!("{work:?}: {result:?}; {} survive", after.len()));
        self.heads.extend(self.head().map(|(_, bytes)| bytes));
        self.heads.dedup();
        match before.difference(&after).count() {
            0 => Ok(()),
            lost => Err(format!(
                "{work:?} has destroyed the last copies of {lost} entries"
            )),
        }
    }

    fn suffer(&mut self, mishap: Mishap) {
        let mut detail = String::new();
        match mishap {
            Mishap::Weather { percent } => {
                self.service.set_weather(weather(self.rng.bits(), percent));
            }
            Mishap::Clock { offset_ms } => self.node.clock.offset_ms = offset_ms,
            Mishap::Damage(damage) => detail = self.damage(damage),
            Mishap::LoseHead => self.replace_head(None),
            Mishap::RollBackHead if self.heads.is_empty() => {}
            Mishap::RollBackHead => {
                let earlier = self.rng.pick(&self.heads).clone();
                self.replace_head(Some(earlier));
            }
            Mishap::Snapshot => self.backup = Some(self.node.disk().crash(0)),
            Mishap::RollBackDisk => {
                if let Some(backup) = &self.backup {
                    self.node.start_on(backup.crash(0));
                }
            }
            Mishap::LoseDisk => self.node.start_on(SimDisk::new()),
        }
        self.trace.push(format!("{mishap:?} {detail}"));
    }

    /// Returns the object's path.
    fn damage(&mut self, damage: Damage) -> String {
        let objects = Vec::from_iter(self.service.objects());
        let Some((path, bytes)) = objects.get(self.rng.index(objects.len())) else {
            return String::new();
        };
        let at = self.rng.index(bytes.len());
        let damaged = match damage {
            Damage::Delete => None,
            Damage::Truncate => Some(bytes.slice(..at)),
            Damage::Flip => {
                let mut flipped = bytes.to_vec();
                // The first byte is the format's version, and a newer one is not damage.
                if let Some(byte) = flipped.get_mut(at.max(1)) {
                    *byte ^= 1;
                }
                Some(flipped.into())
            }
        };
        self.service.tamper(path, damaged);
        path.clone()
    }

    /// Checks the second property, with the steps of "A bucket needs repair" in `docs/troubleshooting.md`.
    async fn repair_and_restore(&mut self) -> Result<(), String> {
        self.suffer(Mishap::Weather { percent: 0 });
        self.suffer(Mishap::Clock { offset_ms: 0 });
        let expected = self.survivors();
        let upload = Work::Upload {
            audit: Audit::Now,
            cut_after: None,
        };
        for _ in 0..3 {
            self.work(Work::Wait(DAY)).await?;
            self.work(Work::ReadOwnBucket).await?;
            self.node.check_bucket().await;
            self.work(upload).await?;
            if self.node.has_stranded_segment() {
                self.suffer(Mishap::LoseHead);
            }
        }
        self.work(Work::ReadOwnBucket).await?;
        self.work(upload).await?;
        let last = self.rng.chance(20).then_some(Mishap::LoseHead);
        for mishap in last.into_iter().chain([Mishap::LoseDisk]) {
            self.suffer(mishap);
        }
        self.work(Work::ReadOwnBucket).await?;
        match expected.difference(&self.node.entries_on_disk()).count() {
            0 => Ok(()),
            missing => Err(format!(
                "a restore lacks {missing} of {} survivors",
                expected.len()
            )),
        }
    }

    fn survivors(&mut self) -> BTreeSet<EntryHash> {
        let mut survivors = self.survivors.in_bucket(&self.service);
        survivors.extend(self.node.entries_on_disk());
        survivors
    }

    fn head(&self) -> Option<(String, Bytes)> {
        let mut objects = self.service.objects().into_iter();
        objects.find(|(path, _)| path.ends_with("/head"))
    }

    fn replace_head(&self, bytes: Option<Bytes>) {
        if let Some((path, _)) = self.head() {
            self.service.tamper(&path, bytes);
        }
    }
}
