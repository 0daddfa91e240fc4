//! Executes commits and reports their results.

use osier_core::Role;
use osier_store::Unreplicated;
use osier_sync::{Commit, Input};

use super::{NodeEvent, World};
use crate::{
    clock::MS,
    disk::{Outcomes, failed},
    event::NodeIndex,
};

impl World {
    pub(super) fn commit(&mut self, index: NodeIndex, commit: Commit) {
        let batch = commit.batch;
        let count = commit.entries.len();
        let token = commit.token.is_some();
        trace!(self, index, "-> commit {batch:?} of {count}, token {token}");
        let up = self.nodes[index].running();
        up.disk.push(commit);
        self.checks.disk_queue(self.now, index, up.disk.len());
        self.start_write(index);
    }

    fn start_write(&mut self, index: NodeIndex) {
        if self.nodes[index].running().disk.start() {
            let takes = self.rng.disk.range(0, self.knobs.disk_ms * 1_000) * MS / 1_000 + MS / 20;
            self.schedule(self.now + takes, index, NodeEvent::DiskDone);
        }
    }

    pub(super) fn disk_done(&mut self, index: NodeIndex) {
        let results = self.write_group(index);
        let late = self.rng.disk.range(0, self.knobs.report_ms) * MS;
        // Reports keep the order of their transactions.
        let disk = &mut self.disks[index];
        disk.reported_at = disk.reported_at.max(self.now + late);
        let at = disk.reported_at;
        self.schedule(at, index, NodeEvent::DiskReport(results));
        self.start_write(index);
    }

    fn write_group(&mut self, index: NodeIndex) -> Outcomes {
        let node = &mut self.nodes[index];
        let commits = node.running().disk.finish();
        let broken = self.rng.disk.below(100_000) < self.knobs.disk_fail_pcm;
        if broken || self.disks[index].full_until > self.now {
            trace!(self, index, "{} commits fail", commits.len());
            self.disks[index].failed_at = self.now;
            return failed(&commits, "the disk is full");
        }
        let mut results = node.storage.write(&commits);
        let kept = results.iter().any(|(_, result)| result.is_ok());
        self.checks.note_commits(index, &commits, kept);
        for commit in commits.iter().filter(|commit| !commit.control.is_empty()) {
            self.checks.asked(self.now, index, commit.topic);
        }
        for commit in commits.iter().filter(|commit| commit.cache.is_some()) {
            self.note_evictions(index, commit.topic);
        }
        let node = &self.nodes[index];
        let wall = node.clock.read(self.now).wall;
        self.checks.stored(self.now, wall, index, &results);
        if node.spec.role == Role::Replay {
            self.prune(index, &commits, &mut results);
        }
        results
    }

    /// Prunes the topics of a replay node as part of the same write.
    fn prune(&mut self, index: NodeIndex, commits: &[Commit], results: &mut Outcomes) {
        let node = &self.nodes[index];
        let wall = node.clock.read(self.now).wall.as_millis();
        for report in results
            .iter_mut()
            .flat_map(|(_, result)| result.iter_mut().flatten())
        {
            let mut of_topic = commits.iter().filter(|commit| commit.topic == report.topic);
            let last = of_topic.next_back().and_then(|commit| commit.unreplicated);
            let unreplicated = last.map(|(author, from)| Unreplicated { author, from });
            let pruned = node
                .storage
                .store
                .prune(report.topic, wall, unreplicated)
                .expect("memory is written");
            report.summary = pruned.summary;
            report.missing_text = Some(pruned.missing_text);
            report.holes = node.storage.view(report.topic).hole_count();
            self.checks.pruned(index, report.topic, &pruned.summary);
        }
    }

    pub(super) fn reported(&mut self, index: NodeIndex, results: Outcomes) {
        for (batch, result) in results {
            self.push_input(index, Input::Durable { batch, result });
        }
    }

    /// Writes all queued commits immediately, for a graceful stop.
    pub(super) fn flush(&mut self, index: NodeIndex) {
        loop {
            let results = self.write_group(index);
            self.reported(index, results);
            self.settle();
            if !self.nodes[index].running().disk.start() {
                return;
            }
        }
    }
}
