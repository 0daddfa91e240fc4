//! Uploads to the first topic's buckets, and reads of them.

use std::sync::Arc;

use osier_core::{Completeness, EntryHash, Note, Role, RosterStep};
use osier_session::{BucketMarker, Lsn, ReadEvent, View};
use osier_store::Batch;
use osier_sync::{
    BucketStatement, Input, ReadBucket, Restoration, SessionEvent, SessionKey, further_devices,
};

use super::{NodeEvent, World};
use crate::{
    bucket::{Bucket, Damage, Download, Upload},
    check::exemption::Exemption,
    clock::{MS, SEC, Time},
    disk::read_log,
    event::{Epoch, NodeIndex},
    reach::{Fault, Feature},
};

/// The duration of one request.
const REQUEST: Time = 200 * MS;

pub(super) const BUCKET_URL: &str = "sim:";

impl World {
    /// Does nothing while the node is not running or has pruned. Like a real upload, it never takes
    /// entries or text out of the bucket that the node lacks.
    pub fn upload(&mut self, index: NodeIndex) {
        let topic = self.topic(0);
        let now = self.nodes[index].clock.read(self.now);
        let view = self.view(index, 0);
        if !self.is_awake(index) || !view.summary().coverage.is_complete() {
            return;
        }
        let engine = &mut self.nodes[index].running().driver.engine;
        let Some(BucketStatement {
            completeness,
            checkpoint,
            runs,
            ..
        }) = engine.checkpoint(topic, now)
        else {
            return;
        };
        if self.is_bucket_ahead(index, &*view) {
            if completeness != Completeness::Partial {
                let url = BUCKET_URL.to_owned();
                self.push_input(index, Input::BucketAhead { topic, url });
                self.settle();
            }
            return;
        }
        let has_set_aside = self.set_aside_uploaded(index, &*view);
        self.note_uploaded(index, &checkpoint);
        let marker = BucketMarker::of(topic, &*view, completeness, now.wall);
        let upload = Upload {
            marker: marker.expect("memory can be read"),
            checkpoint,
            log: read_log(&*view, Lsn::START).into_values().collect(),
        };
        let is_recovering = self
            .detail(index, 0)
            .is_some_and(|detail| detail.is_recovering);
        let node = &self.nodes[index];
        let bucket = self.buckets.entry(index).or_default();
        if !is_recovering {
            bucket.members = node
                .storage
                .store
                .notes(topic)
                .expect("memory can be read")
                .peers;
        }
        if let Some(runs) = runs {
            bucket.runs = runs.sign(topic, &node.secret);
        }
        if let Some(space) = self.topics[0].closed_space() {
            bucket.roster = node
                .storage
                .store
                .roster_journal(space)
                .expect("memory can be read");
        }
        if let Some(time) = bucket.upload(upload) {
            self.checks.uploaded(self.now, index, node.id, topic, time);
        }
        self.reach.used(Feature::Upload);
        while node
            .storage
            .store
            .offload_step(topic)
            .expect("the bucket answers")
        {}
        if has_set_aside {
            self.push_input(index, Input::SetAside { topic });
            self.settle();
        }
    }

    /// Returns whether any entry leaves the bucket.
    fn set_aside_uploaded(&self, index: NodeIndex, view: &dyn View) -> bool {
        let stored = self.buckets.get(&index).map_or_default(Bucket::entries);
        let leaving = stored
            .iter()
            .filter(|entry| !view.holds(&entry.hash()).expect("memory can be read"));
        let leaving: Vec<_> = leaving.cloned().collect();
        if leaving.is_empty() {
            return false;
        }
        self.nodes[index]
            .storage
            .store
            .set_aside_uploaded(self.topic(0), &leaving)
            .expect("memory can be written");
        true
    }

    pub(crate) fn has_offloaded_copy(&self, index: NodeIndex, hash: EntryHash) -> bool {
        let stored = self.buckets.get(&index).map_or_default(Bucket::entries);
        self.offloads(index) && stored.iter().any(|entry| entry.hash() == hash)
    }

    /// Whether a node is an archive that keeps only the newest entries of the first topic on its disk.
    pub(crate) fn offloads(&self, index: NodeIndex) -> bool {
        index == 0
            && self.knobs.offloads > 0
            && self.knobs.buckets > 0
            && self.nodes[index].spec.role == Role::Archive
    }

    pub(super) fn connect_bucket(&mut self, index: NodeIndex) {
        if self.offloads(index) {
            let offloaded = Arc::clone(&self.buckets.entry(index).or_default().offloaded);
            self.nodes[index].storage.offload_to(offloaded);
        }
    }

    /// A download that has stalled stays so after its bucket is repaired.
    pub(crate) fn has_damaged_bucket(&self) -> bool {
        let is_waiting = |(index, epoch, key): &(NodeIndex, Epoch, SessionKey)| {
            let up = self.nodes[*index].up.as_ref();
            self.is_current(*index, *epoch)
                && up.is_some_and(|up| up.driver.readers.contains_key(key))
        };
        self.stalled_downloads.iter().any(is_waiting)
            || self.buckets.values().any(|bucket| bucket.damage.is_some())
    }

    fn is_bucket_ahead(&self, index: NodeIndex, view: &dyn View) -> bool {
        let stored = self.buckets.get(&index).map(Bucket::entries);
        stored.unwrap_or_default().iter().any(|entry| {
            let hash = entry.hash();
            let is_held = view.holds(&hash).expect("memory can be read");
            let missing = view.missing_items(&hash).expect("memory can be read");
            !is_held && !self.checks.is_withdrawn(&hash)
                || missing.into_iter().any(|item| entry.has_text(item))
        })
    }

    /// Replaces a stopped node's disk with what `osier restore` finds in its bucket, and starts it.
    pub fn restore_from_bucket(&mut self, index: NodeIndex) {
        self.wipe(index);
        self.reach.met(Fault::BucketRestore);
        let ticket = &self.topics[0];
        self.keep_record(index, ticket, false);
        let mut batch = Batch::new();
        if let Some(space) = &self.space {
            self.keep_record(index, &self.topics[space.control], false);
            let rows = self
                .buckets
                .get(&index)
                .map_or_default(|bucket| bucket.roster.clone());
            if let Some(log) = osier_persist::replay_roster(&rows).expect("a store wrote it") {
                let step = RosterStep {
                    rows,
                    devices: further_devices(&log, 0),
                    created: Vec::new(),
                    is_upgraded: log.roster().is_upgraded(),
                };
                batch.keep_note(self.control_topic(), Note::Roster(step));
            }
        }
        let node = &mut self.nodes[index];
        for member in self
            .buckets
            .get(&index)
            .iter()
            .flat_map(|bucket| &bucket.members)
        {
            batch.keep_note(ticket.topic(), Note::Peer(member.clone()));
        }
        node.storage.put(&batch);
        node.storage.record_loss();
        self.start(index);
        self.finish_restoring(index);
    }

    /// Once the bucket is read, the command declares that it and the members have all that is left.
    pub(super) fn finish_restoring(&mut self, index: NodeIndex) {
        let Some(state) = self.state(index, 0) else {
            return;
        };
        let restoration = Restoration::of(&state, self.node_id(index));
        if restoration.declares(&self.topics[0]) {
            if self.archives_in(&state, &[]).is_empty()
                && self.checks.excuses(Exemption::RestoredAlone)
            {
                self.checks.departures.restored_alone(index);
            }
            self.command(index, 0, |command, topic| Input::DeclareRestored {
                command,
                topic,
            });
        } else if restoration == Restoration::Reading {
            self.schedule(self.now + REQUEST, index, NodeEvent::Restoring);
        }
    }

    pub(super) fn read_bucket(&mut self, index: NodeIndex, request: &ReadBucket) {
        let key = request.key;
        let writer = self.index_of(request.writer).expect("a node");
        trace!(self, index, "-> read {key:?} of n{writer}'s bucket");
        let bucket = self.buckets.get(&writer);
        if let Some(bucket) =
            bucket.filter(|bucket| bucket.damage.is_none() && !bucket.runs.is_empty())
            && request.goal.wants_runs()
        {
            let event = SessionEvent::Bucket(ReadEvent::Runs(bucket.runs.clone()));
            self.push_input(index, Input::Session { key, event });
        }
        let reader = request.reader(self.nodes[index].storage.source());
        self.nodes[index]
            .running()
            .driver
            .readers
            .insert(key, reader);
        self.checks
            .awaits_bucket(index, self.topic(0), self.now + 5 * SEC);
        self.schedule(
            self.now + REQUEST,
            index,
            NodeEvent::Manifest { key, writer },
        );
    }

    pub(super) fn manifest_arrives(
        &mut self,
        index: NodeIndex,
        key: SessionKey,
        writer: NodeIndex,
    ) {
        let secret = self.nodes[writer].secret.clone();
        let damage = self.buckets.get(&writer).and_then(|bucket| bucket.damage);
        if damage == Some(Damage::Stalls) {
            // Only a node's present run can still be waiting.
            let epoch = self.nodes[index].epoch;
            self.stalled_downloads
                .retain(|(node, of, _)| *node != index || *of == epoch);
            self.stalled_downloads
                .push((index, self.nodes[index].epoch, key));
        }
        let Some(reader) = self.nodes[index].running().driver.readers.get_mut(&key) else {
            return;
        };
        let bucket = self.buckets.entry(writer).or_default();
        match bucket.serve(&secret, |marker, checkpoint, parts| {
            reader.open(marker, Some(checkpoint), parts)
        }) {
            Ok(rest) => self.schedule(self.now + REQUEST, index, NodeEvent::Part { key, rest }),
            Err(fault) => reader.fail(fault),
        }
        self.drive_reader(index, key);
    }

    pub(super) fn part_arrives(&mut self, index: NodeIndex, key: SessionKey, mut rest: Download) {
        let now = self.instant(index);
        let Some(reader) = self.nodes[index].running().driver.readers.get_mut(&key) else {
            return;
        };
        if let Some(batch) = rest.pop_front_if(|_| reader.wants_input()) {
            reader.handle(batch, now);
            self.drive_reader(index, key);
        }
        if !rest.is_empty() {
            self.schedule(self.now + REQUEST, index, NodeEvent::Part { key, rest });
        }
    }

    pub(super) fn drive_reader(&mut self, index: NodeIndex, key: SessionKey) {
        while let Some(up) = &mut self.nodes[index].up
            && let Some(reader) = up.driver.readers.get_mut(&key)
            && let Some(event) = reader.poll()
        {
            let event = SessionEvent::Bucket(event);
            if !event.is_end() {
                self.checks
                    .awaits_bucket(index, self.topic(0), self.now + 30 * SEC);
            }
            self.push_input(index, Input::Session { key, event });
        }
    }
}
