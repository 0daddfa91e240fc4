//! Node lifecycle: start, graceful stop, crash and disk loss.

use std::collections::BTreeMap;

use osier_core::{
    CompletenessRecord, Control, Entry, EntryHash, Note, Role, Seq, Ticket, Timestamp, TopicId,
    Verified,
};
use osier_session::StoreId;
use osier_store::{Batch, Retention, TopicRecord};
use osier_sync::{GossipFilter, Input, TopicSetup};

use super::{Event, Flaw, World, bucket::BUCKET_URL};
use crate::{
    clock::MS,
    disk::{Storage, WriteQueue},
    driver::Driver,
    event::{NodeIndex, Timer},
    node::{Node, Running},
    reach::Fault,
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
            roster: None,
            gossip_filter: GossipFilter::default(),
            swarms: BTreeMap::new(),
            tasks: 0,
        });
        trace!(self, index, "starts as {:?}, epoch {}", node.id, node.epoch);
        self.checks.started(self.now, index);
        self.connect_bucket(index);
        if self.space.is_some() {
            self.note_stored_roster(index);
        }
        self.check_index(index);
        for topic in self.topics_of(index) {
            self.open_topic(index, topic);
        }
        // Peers soon notice that their connections from before the restart are dead.
        for connection in self.network.connections_of(index) {
            let at = self.now + self.rng.fault.range(1, 2_000) * MS;
            self.queue.push(at, Event::IdleTimeout { connection });
        }
        self.settle();
        if !self.is_founding() {
            self.follow_roster(index);
            self.settle();
        }
    }

    pub(crate) fn start_if_possible(&mut self, index: NodeIndex) {
        if !self.is_up(index) && !self.nodes[index].is_retired {
            self.start(index);
        }
    }

    /// Stops a node for good.
    pub fn retire(&mut self, index: NodeIndex) {
        self.nodes[index].is_retired = true;
        if self.is_up(index) {
            self.stop(index);
        }
    }

    pub(super) fn open_topic(&mut self, index: NodeIndex, topic: TopicId) {
        self.note_evictions(index, topic);
        let wall = self.wall(index);
        self.checks
            .read_disk(self.now, wall, index, &self.nodes[index].storage, topic);
        let setup = self.setup(index, topic);
        if setup.roster.is_some() && !setup.notes.replaced.is_empty() {
            self.note_stored_roster(index);
        }
        self.checks.opened(self.now, index, topic, setup.point.last);
        self.push_input(index, Input::Open(Box::new(setup)));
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
        let is_made_here = index == 0 && self.space.is_none() && !self.checks.has_lost_disk(index);
        self.keep_record(index, &ticket, is_made_here);
        let store = &storage.store;
        let stored = store.settings(id).expect("memory can be read");
        if stored.and_then(|settings| settings.light) != spec.light {
            let edited = store.edit_settings(id, |settings| settings.light = spec.light);
            edited.expect("memory can be written");
        }
        let record = store
            .topic(id)
            .expect("memory can be read")
            .expect("it was kept above");
        let mut setup = osier_persist::load(store, node.id, &record, ticket, spec.rule)
            .expect("memory can be read");
        let configured = spec
            .trust
            .iter()
            .map(|(peer, rank, role)| (self.node_id(*peer), Some((*rank, *role))));
        setup.trust.splice(..0, configured);
        if spec.outsider {
            // An outsider forges its own grant, newer than any record of the owner.
            let last = Seq::new(u64::MAX).expect("not zero");
            let node = node.id;
            let rank = 1;
            let role = spec.role;
            setup
                .access
                .note(last, EntryHash::MAX, Control::Grant { node, rank, role });
        }
        let has_bucket = id == self.topic(0) && index < self.knobs.bucket_writers();
        setup.own_bucket = has_bucket.then(|| BUCKET_URL.to_owned());
        setup
    }

    /// Kills a node. Peers notice only by timeout.
    pub fn crash(&mut self, index: NodeIndex) {
        trace!(self, index, "crashes");
        self.reach.met(Fault::Crash);
        self.before_stop(index);
        let up = self.nodes[index].up.take();
        // Half of the crashes interrupt a write.
        let mut torn = up.map_or_default(|mut up| up.disk.finish());
        if self.rng.disk.chance(50) {
            torn.clear();
        }
        let writes = self.rng.disk.below(12);
        let seed = self.rng.disk.bits();
        let wall = self.wall(index);
        self.nodes[index].storage.crash(&torn, wall, writes, seed);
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
        let replaced = self.nodes[index].storage.store.clone();
        if self.nodes[index].storage.restore(id, records_loss) {
            trace!(self, index, "is restored from a backup");
            if self.knobs.replaces > 0 && records_loss {
                let marked = self.nodes[index].storage.store.mark_replacing(&replaced);
                marked.expect("memory can be written");
                self.note_replaced(index, &replaced);
            }
            self.note_restored(index);
            self.reach.met(Fault::Restore);
            self.checks.departures.backup_returned(index);
            self.disk_replaced(index);
        }
    }

    /// Crashes a node and schedules its restart.
    pub fn restart_in(&mut self, index: NodeIndex, span: u64) {
        self.crash(index);
        self.plan(self.now + span, Action::Start { node: index });
    }

    pub(crate) fn running_nodes(&self) -> Vec<NodeIndex> {
        (0..self.nodes.len())
            .filter(|node| self.is_up(*node))
            .collect()
    }

    pub(crate) fn topics_of(&self, index: NodeIndex) -> Vec<TopicId> {
        if self.space.is_some() {
            return self.closed_topics_of(index);
        }
        let topics = &self.nodes[index].spec.topics;
        topics.iter().map(|topic| self.topic(*topic)).collect()
    }

    pub fn is_up(&self, index: NodeIndex) -> bool {
        self.nodes[index].up.is_some()
    }

    /// Creates the store's record of a topic on the first start.
    pub(super) fn keep_record(&self, index: NodeIndex, ticket: &Ticket, is_made_here: bool) {
        let Node { storage, spec, .. } = &self.nodes[index];
        let topic = ticket.topic();
        let known = storage.store.topic(topic).expect("memory can be read");
        // A peer that has become an archive joins again.
        if known.is_some_and(|known| (known.role, spec.role) != (Role::Peer, Role::Archive)) {
            return;
        }
        let newest = |entries| (Role::Replay, Retention::Newest { entries });
        let (role, retention) = match spec.role {
            Role::Archive if self.offloads(index) && topic == self.topic(0) => {
                newest(self.knobs.offloads)
            }
            Role::Replay => newest(spec.retained),
            role => (role, Retention::All),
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
}
