//! Node lifecycle: start, graceful stop, crash and disk loss.

use std::collections::BTreeMap;

use osier_core::{
    CompletenessRecord, Control, Entry, EntryHash, Note, Role, Seq, Ticket, Timestamp, TopicId,
    Verified,
};
use osier_session::StoreId;
use osier_store::{Batch, ControlRow, Retention, TopicRecord};
use osier_sync::{AccessList, Input, LightSetup, TopicSetup};

use super::{Event, Flaw, World, bucket::BUCKET_URL};
use crate::{
    clock::MS,
    disk::{Storage, WriteQueue, tip},
    driver::Driver,
    event::{NodeIndex, Timer},
    node::{NodeSpec, Running},
    workload::Action,
};

impl World {
    pub fn start(&mut self, index: NodeIndex) {
        assert!(!self.is_up(index), "n{index} is running");
        let node = &mut self.nodes[index];
        node.epoch += 1;
        node.clock = node.clock.rebooted(self.now);
        let seed = self.rng.node.bytes();
        node.up = Some(Running {
            driver: Driver::new(&node.secret, seed, node.clock.read(self.now)),
            disk: WriteQueue::default(),
            sessions: BTreeMap::new(),
            timer: Timer::default(),
            sleep: None,
        });
        trace!(self, index, "starts, epoch {}", node.epoch);
        let topics = self.topics_of(index);
        for topic in &topics {
            self.note_evictions(index, *topic);
        }
        let storage = &self.nodes[index].storage;
        let wall = self.nodes[index].clock.read(self.now).wall;
        self.checks.started(self.now, wall, index, storage, &topics);
        self.check_index(index);
        for topic in topics {
            let setup = self.setup(index, topic);
            self.checks.opened(self.now, index, topic, setup.point.last);
            self.push_input(index, Input::Open(Box::new(setup)));
        }
        // Peers soon notice that their connections from before the restart are dead.
        for connection in self.network.connections_of(index) {
            let at = self.now + self.rng.fault.range(1, 2_000) * MS;
            self.queue.push(at, Event::IdleTimeout { connection });
        }
        self.settle();
    }

    /// Reads a topic's initial state from the store.
    fn setup(&self, index: NodeIndex, id: TopicId) -> TopicSetup {
        let mut tickets = self.topics.iter();
        let ticket = tickets
            .find(|ticket| ticket.topic() == id)
            .expect("added")
            .clone();
        let node = &self.nodes[index];
        let spec = &node.spec;
        let storage = &node.storage;
        let is_made_here = index == 0 && !self.checks.has_lost_disk(index);
        keep_record(storage, &ticket, spec, is_made_here);
        let view = storage.view(id);
        let cut_off = storage
            .store
            .cut_off_tip(id, node.id)
            .expect("memory can be read");
        let own_trust = spec.trust.iter().map(|(peer, rank, role)| {
            let id = self.nodes[*peer].id;
            (id, Some((*rank, *role)))
        });
        let edited = storage.trust.iter().filter(|((of, _), _)| *of == id);
        let trust = own_trust.chain(edited.map(|((_, peer), entry)| (*peer, *entry)));
        let tokens = storage.store.tokens(id).expect("memory can be read");
        let rows = storage.store.control(id).expect("memory can be read");
        let mut access = AccessList::read(rows.iter().map(ControlRow::parts));
        if spec.outsider {
            // An outsider forges its own grant, newer than any record of the owner.
            let last = Seq::new(u64::MAX).expect("not zero");
            let node = node.id;
            let rank = 1;
            let role = spec.role;
            access.note(last, EntryHash::MAX, Control::Grant { node, rank, role });
        }
        let has_bucket = id == self.topic(0) && index < self.knobs.bucket_writers();
        TopicSetup {
            roster: None,
            heads: view.heads(None, usize::MAX).expect("memory can be read"),
            missing_text: view.missing_text().expect("memory can be read"),
            own_bucket: has_bucket.then(|| BUCKET_URL.to_owned()),
            access,
            ticket,
            role: spec.role,
            keep: (spec.role == Role::Replay).then_some(osier_session::Keep::Newest {
                entries: spec.retained,
            }),
            light: spec.light.map(|demand| LightSetup {
                demand,
                is_cache: self.is_cache(index, id),
            }),
            rule: spec.rule,
            trust: trust.collect(),
            tokens,
            summary: view.summary(),
            point: view.point(),
            holes: view.hole_count(),
            newest: self.checks.newest(index, id),
            own_tip: tip(&*view, node.id).max(cut_off),
            notes: storage.store.notes(id).expect("memory can be read"),
            forks: storage.store.forks(id).expect("memory can be read"),
        }
    }

    /// Kills a node. Peers notice only by timeout.
    pub fn crash(&mut self, index: NodeIndex) {
        trace!(self, index, "crashes");
        self.before_stop(index);
        let up = self.nodes[index].up.take();
        // Half of the crashes interrupt a write.
        let mut torn = up.map(|mut up| up.disk.finish()).unwrap_or_default();
        if self.rng.disk.chance(50) {
            torn.clear();
        }
        let writes = self.rng.disk.below(12);
        let seed = self.rng.disk.bits();
        self.nodes[index].storage.crash(&torn, writes, seed);
        self.checks.stopped(self.now, index);
        let later = self.now + self.network.idle;
        for connection in self.network.connections_of(index) {
            self.queue.push(later, Event::IdleTimeout { connection });
        }
        for topic in self.overlay.topics_of(index) {
            self.leave_swarm(index, topic, self.network.idle);
        }
    }

    /// Stops gracefully: flushes writes, then closes sessions and connections.
    pub fn stop(&mut self, index: NodeIndex) {
        trace!(self, index, "stops");
        self.before_stop(index);
        self.push_input(index, Input::Stop);
        self.settle();
        self.flush(index);
        for topic in self.topics_of(index) {
            self.push_input(index, Input::Close { topic });
        }
        self.settle();
        for connection in self.network.connections_of(index) {
            self.break_connection(connection, true);
        }
        self.settle();
        self.nodes[index].up = None;
        self.checks.stopped(self.now, index);
    }

    fn before_stop(&mut self, index: NodeIndex) {
        self.resume(index);
        let healthy_since = self.disks[index].failed_at;
        self.checks.loses_memory(index, self.now, healthy_since);
    }

    /// Replaces a stopped node's disk with an empty one.
    pub fn wipe(&mut self, index: NodeIndex) {
        assert!(!self.is_up(index), "n{index} is running");
        trace!(self, index, "loses its disk");
        let id = StoreId::from_bytes(self.rng.node.bytes());
        self.nodes[index].storage = Storage::new(id, self.indexing);
        self.disk_replaced(index);
    }

    /// Fills a stopped node's store and marks it complete, as if it had synced with the owner.
    pub fn preload(&mut self, index: NodeIndex, entries: Vec<Verified<Entry>>) {
        assert!(!self.is_up(index), "n{index} is running");
        let mut batch = Batch::new();
        batch.extend(entries);
        let record = CompletenessRecord::new(true, Timestamp::from_millis(0));
        batch.keep_note(self.topic(0), Note::Completeness(record));
        self.nodes[index].storage.put(&batch);
    }

    /// Restores a stopped node from its last backup, if it has one.
    pub fn restore(&mut self, index: NodeIndex) {
        let id = StoreId::from_bytes(self.rng.node.bytes());
        let records_loss = !self.has_flaw(Flaw::KeepsStoreId);
        if self.nodes[index].storage.restore(id, records_loss) {
            trace!(self, index, "is restored from a backup");
            self.disk_replaced(index);
        }
    }

    /// Crashes a node and schedules its restart.
    pub fn restart_in(&mut self, index: NodeIndex, span: u64) {
        self.crash(index);
        self.plan(self.now + span, Action::Start { node: index });
    }

    pub(super) fn topics_of(&self, index: NodeIndex) -> Vec<TopicId> {
        let topics = &self.nodes[index].spec.topics;
        topics.iter().map(|topic| self.topic(*topic)).collect()
    }

    pub fn is_up(&self, index: NodeIndex) -> bool {
        self.nodes[index].up.is_some()
    }
}

/// Creates the store's record of a topic on the first start.
pub(super) fn keep_record(storage: &Storage, ticket: &Ticket, spec: &NodeSpec, is_made_here: bool) {
    let topic = ticket.topic();
    let known = storage.store.topic(topic).expect("memory can be read");
    if known.is_some() {
        return;
    }
    let role = spec.role;
    let retention = match role {
        Role::Replay => Retention::Newest {
            entries: spec.retained,
        },
        Role::Archive | Role::Peer => Retention::All,
    };
    let record = TopicRecord {
        // Without a ticket, the store treats the topic as open.
        ticket: if spec.outsider {
            Vec::new()
        } else {
            ticket.to_string().into_bytes()
        },
        role,
        retention,
        policy: Vec::new(),
    };
    let kept = if is_made_here {
        let start = Timestamp::from_millis(0);
        storage.store.create_topic(topic, &record, start)
    } else {
        storage.store.set_topic(topic, &record)
    };
    kept.expect("memory can be written");
}
