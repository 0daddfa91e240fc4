//! Executes commits and reports their results.

use osier_core::Note;
use osier_sync::{Commit, Input};

use super::{NodeEvent, World};
use crate::{
    clock::MS,
    disk::{Outcomes, failed},
    event::NodeIndex,
    reach::Fault,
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
            self.reach.met(Fault::FailedWrite);
            return failed(&commits, "the disk is full");
        }
        let wall = node.clock.read(self.now).wall;
        let results = node.storage.write(&commits, wall);
        let kept = results.iter().any(|(_, result)| result.is_ok());
        self.checks.note_commits(index, &commits, kept);
        for commit in &commits {
            self.note_written(index, commit);
            if let Some(events) = &mut self.nostr {
                commit
                    .entries
                    .iter()
                    .for_each(|entry| events.note_stored(entry));
            }
            if commit
                .notes
                .iter()
                .any(|note| matches!(note, Note::Roster(_)))
            {
                self.note_stored_roster(index);
            }
        }
        for commit in commits.iter().filter(|commit| !commit.control.is_empty()) {
            self.checks.asked(self.now, index, commit.topic);
        }
        for commit in commits.iter().filter(|commit| commit.cache.is_some()) {
            self.note_evictions(index, commit.topic);
        }
        self.checks.stored(self.now, wall, index, &results);
        for report in results
            .iter()
            .flat_map(|(_, result)| result.iter().flatten())
        {
            self.checks.pruned(index, report.topic, &report.summary);
            self.check_removed(index, report.topic, &report.removed);
        }
        results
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
