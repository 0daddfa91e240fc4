//! Uploads to the first topic's buckets, and reads of them.

use osier_engine::{Input, ReadBucket, SessionEvent, SessionKey};
use osier_proto::{BucketMarker, Lsn};

use super::{NodeEvent, World};
use crate::{
    bucket::Download,
    clock::{MS, SEC, Time},
    disk::read_log,
    event::NodeIndex,
};

/// The duration of one request.
const REQUEST: Time = 200 * MS;

impl World {
    /// Does nothing while the node is down or has pruned.
    pub fn upload(&mut self, index: NodeIndex) {
        let (topic, node) = (self.topic(0), &self.nodes[index]);
        let now = node.clock.read(self.now);
        let stated = node
            .up
            .as_ref()
            .and_then(|up| up.driver.engine.completeness(topic, now));
        let view = node.storage.view(topic);
        let Some(completeness) = stated.filter(|_| view.summary().coverage.is_complete()) else {
            return;
        };
        let checkpoint =
            BucketMarker::of(topic, &*view, completeness, now.wall).expect("memory can be read");
        let log = read_log(&*view, Lsn::START).into_values().collect();
        let time = self
            .buckets
            .entry(index)
            .or_default()
            .upload(checkpoint, log);
        self.checks
            .uploaded(self.now, (index, node.id), topic, time);
    }

    pub(super) fn read_bucket(&mut self, index: NodeIndex, request: &ReadBucket) {
        let (key, writer) = (request.key, self.index_of(request.writer).expect("a node"));
        trace!(self, index, "-> read {key:?} of n{writer}'s bucket");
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
        let Some(reader) = self.nodes[index].running().driver.readers.get_mut(&key) else {
            return;
        };
        let bucket = self.buckets.entry(writer).or_default();
        match bucket.serve(&secret, |checkpoint, parts| reader.open(checkpoint, parts)) {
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
