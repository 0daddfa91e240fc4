//! Disk safety: acknowledged writes survive, logs only grow, and queues are bounded.

use std::collections::BTreeMap;

use osier_core::{EntryHash, OrderKey, Timestamp, TopicId};
use osier_session::{Lsn, Summary};
use osier_status::CommandError;
use osier_sync::{CommandId, Reply};

use super::{Checks, Violation, granted::EntryInfo};
use crate::{
    clock::Time,
    disk::{Outcomes, Storage, read_log},
    event::NodeIndex,
};

/// A longer commit queue indicates a livelock.
const DISK_QUEUE_MAX: usize = 20_000;

impl Checks {
    pub(crate) fn stored(
        &mut self,
        now: Time,
        wall: Timestamp,
        node: NodeIndex,
        results: &Outcomes,
    ) {
        let reports = results
            .iter()
            .filter_map(|(_, result)| result.as_ref().ok());
        let mut appended: BTreeMap<TopicId, Vec<(Lsn, EntryHash)>> = BTreeMap::new();
        let reports: Vec<_> = reports.flatten().collect();
        for report in &reports {
            self.withdraw(node, report.topic, &report.removed);
        }
        for report in reports {
            // An entry can leave the quarantine without the text that a retraction, since withdrawn, has erased.
            for (lsn, hash) in &report.appended {
                if self.is_withdrawn(hash)
                    && report
                        .missing_text
                        .is_some_and(|missing| *lsn <= missing.last)
                {
                    self.textless.insert((node, *hash));
                }
            }
            appended
                .entry(report.topic)
                .or_default()
                .extend(&report.appended);
        }
        for (topic, mut new) in appended {
            new.sort_unstable();
            let limits_writers = self.limits_writers(topic);
            let holdings = self.holdings.entry((node, topic)).or_default();
            // A replay node stores a pruned entry again when a revocation makes it a tip.
            let may_return = holdings.floor.is_some() && limits_writers;
            let mut wrong = None;
            for (lsn, hash) in &new {
                let again = holdings.at.contains_key(hash) && !may_return;
                if again && *lsn > holdings.last && self.textless.contains(&(node, *hash)) {
                    // It has gained text, and moves to the end of the log (`CMP-43`).
                    holdings.last = *lsn;
                    self.truth.filled(node, *hash, now);
                    continue;
                }
                if *lsn <= holdings.last || again {
                    wrong = Some(format!("n{node}: {hash:?} is stored twice or out of order"));
                }
                holdings.last = *lsn;
                holdings.log.push((*hash, self.known[hash].key));
                holdings.at.insert(*hash, *lsn);
                self.truth.took((node, topic), *hash, now, wall);
            }
            self.history
                .record_length(now, node, topic, holdings.log.len());
            if let Some(what) = wrong {
                self.fail(now, what);
            }
            self.check_writers(now, node, topic);
        }
    }

    pub(crate) fn pruned(&mut self, node: NodeIndex, topic: TopicId, summary: &Summary) {
        if let osier_core::Coverage::From { floor } = summary.coverage {
            self.holdings.entry((node, topic)).or_default().floor = Some(floor);
        }
    }

    pub(crate) fn command_issued(&mut self, node: NodeIndex, topic: TopicId, command: CommandId) {
        self.published.insert((node, command), topic);
    }

    /// A command is answered once, and only after its entries are durable.
    pub(crate) fn replied(
        &mut self,
        now: Time,
        node: NodeIndex,
        command: CommandId,
        result: &Result<Reply, CommandError>,
    ) {
        let Some(topic) = self.published.remove(&(node, command)) else {
            return self.fail(now, format!("n{node}: {command:?} is answered twice"));
        };
        // It takes effect now, also for an archive that the node has met since the call.
        if self.declaring.remove(&(node, command)) && result.is_ok() {
            self.gave_up_archives(node, topic);
        }
        let Ok(Reply::Published(hashes)) = result else {
            return;
        };
        for hash in hashes {
            if !self.has(node, topic, hash) && !self.withdrawn.contains(hash) {
                self.fail(
                    now,
                    format!("n{node}: {hash:?} is acknowledged and not on disk"),
                );
            }
        }
        let withdrawn = &self.withdrawn;
        self.acknowledged
            .entry((node, topic))
            .or_default()
            .extend(hashes.iter().filter(|hash| !withdrawn.contains(hash)));
    }

    pub(crate) fn unanswered(&self, node: NodeIndex) -> usize {
        self.published.keys().filter(|(of, _)| *of == node).count()
    }

    /// A restart must preserve everything stored. A write interrupted by a crash may survive too.
    pub(crate) fn read_disk(
        &mut self,
        now: Time,
        wall: Timestamp,
        node: NodeIndex,
        storage: &Storage,
        topic: TopicId,
    ) {
        self.read_grants(node, storage, topic);
        let holdings = self.holdings.entry((node, topic)).or_default();
        let view = storage.view(topic);
        // A restored disk brings its own floor, and an interrupted write may have pruned.
        holdings.floor = holdings.floor.max(view.summary().coverage.floor());
        let floor = holdings.floor.unwrap_or(OrderKey::MIN);
        let held = |hash: &EntryHash| holdings.at.contains_key(hash);
        let mut kept = holdings
            .log
            .iter()
            .filter(|(hash, key)| *key >= floor && held(hash));
        let lost = kept.find(|(hash, _)| !view.holds(hash).expect("memory can be read"));
        let lost = lost.map(|(hash, _)| *hash);
        for (lsn, entry) in read_log(&*view, holdings.last) {
            holdings.last = lsn;
            let hash = entry.hash();
            let key = entry.order_key();
            self.known.insert(hash, EntryInfo::of(&entry));
            if !entry.has_all_text() {
                self.textless.insert((node, hash));
            }
            if holdings.floor.is_none() && holdings.at.contains_key(&hash) {
                self.truth.filled(node, hash, now);
                continue;
            }
            holdings.log.push((hash, key));
            holdings.at.insert(hash, lsn);
            self.truth.took((node, topic), hash, now, wall);
        }
        self.history
            .record_length(now, node, topic, holdings.log.len());
        if let Some(hash) = lost {
            self.fail(now, format!("n{node}: a restart has lost {hash:?}"));
        }
    }

    pub(crate) fn disk_queue(&mut self, now: Time, node: NodeIndex, len: usize) {
        if len > DISK_QUEUE_MAX {
            self.fail(now, format!("n{node}: {len} commits wait for the disk"));
        }
    }

    pub(crate) fn acknowledged_lost(&self, node: NodeIndex) -> Option<EntryHash> {
        let mine = self.acknowledged.iter().filter(|((of, _), _)| *of == node);
        mine.flat_map(|((_, topic), hashes)| hashes.iter().map(move |hash| (*topic, hash)))
            .find(|(topic, hash)| !self.has(node, *topic, hash))
            .map(|(_, hash)| *hash)
    }
}

impl std::fmt::Display for Violation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "at {} ms: {}", self.at / 1_000_000, self.what)
    }
}
