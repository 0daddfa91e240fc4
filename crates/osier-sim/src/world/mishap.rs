//! The mishaps of ordinary life: sleep, copies of a disk, commands on a stopped node, lost text.

use osier_core::{Control, DropReason, EntryHash, Kind, Role};
use osier_roster::Change;
use osier_session::{Lsn, StoreId};
use osier_store::ItemLocation;
use osier_sync::{Input, Now, has_slept};

use super::{Event, Work, World, request};
use crate::{
    clock::{MS, SEC, Time},
    disk::read_log,
    event::NodeIndex,
    node::{NodeSpec, Sleep},
    people::Deed,
    reach::Fault,
    workload::{Action, Mishap},
};

/// How long a command on a stopped node runs: enough to look at its bucket and to write.
const COMMAND: Time = 400 * MS;

/// A shorter suspension is no stop: the node finds what it has missed in its sockets.
const STOPPED_AFTER: Time = 5 * SEC;

impl World {
    /// Carries out a mishap, unless the node is not in the state for it.
    pub(crate) fn befall(&mut self, node: NodeIndex, mishap: Mishap) {
        match mishap {
            Mishap::Suspend { span } => self.suspend(node, span),
            Mishap::WriteWhileStopped if !self.is_up(node) && !self.nodes[node].is_retired => {
                self.start_for_a_command(node);
                self.publish(node, 0, 2);
            }
            Mishap::Quit if self.is_up(node) => self.stop(node),
            Mishap::RollBack { span } if self.is_up(node) => {
                self.stop(node);
                if !self.backup_would_end_space(node) {
                    self.roll_back(node);
                }
                self.plan(self.now + span, Action::Start { node });
            }
            Mishap::RestoreFromBucket if self.is_up(node) && self.buckets.contains_key(&node) => {
                self.crash(node);
                self.restore_from_bucket(node);
            }
            Mishap::GiveUp if self.is_awake(node) => self.give_up(node),
            Mishap::Grant if self.space.is_some() => self.appoint(node),
            Mishap::Grant => {
                let id = self.node_id(node);
                let role = self.nodes[node].spec.role;
                let grant = Control::Grant {
                    node: id,
                    rank: 100,
                    role,
                };
                if !self.is_up(0) {
                    self.start_for_a_command(0);
                }
                self.publish_control(0, 0, &grant);
            }
            Mishap::Trust { archive }
                if self.is_awake(node) && archive != node && self.space.is_none() =>
            {
                self.trust(node, 0, archive, Some((100, Role::Archive)));
            }
            Mishap::DropText { choice } if self.is_awake(node) => _ = self.drop_text(node, choice),
            _ => {}
        }
    }

    fn give_up(&mut self, node: NodeIndex) {
        if self.space.is_some() {
            return self.perform(node, Deed::ReplaceServer);
        }
        for topic in 0..self.topics.len() {
            if self.nodes[node].spec.role == Role::Archive
                && self
                    .detail(node, topic)
                    .is_some_and(|detail| detail.is_recovering)
            {
                self.declare_complete(node, topic);
            }
        }
    }

    /// The members of a closed space need no grant.
    fn appoint(&mut self, node: NodeIndex) {
        if self.nodes[node].spec.role == Role::Archive {
            self.give_ticket(node);
            self.call(
                self.knobs.founder(),
                request(Change::SetArchive(self.server(node))),
            );
        }
    }

    fn start_for_a_command(&mut self, node: NodeIndex) {
        self.start(node);
        let mishap = Mishap::Quit;
        self.plan(self.now + COMMAND, Action::Mishap { node, mishap });
    }

    /// Freezes a node, as a closed lid or a paused virtual machine does. Its clocks go on.
    pub fn suspend(&mut self, index: NodeIndex, span: Time) {
        if !self.is_awake(index) {
            return;
        }
        trace!(self, index, "is suspended");
        self.reach.met(Fault::Sleep);
        let until = self.now + span;
        let others = self.others(index);
        self.nodes[index].running().sleep = Some(Sleep {
            since: self.now,
            until,
            inputs: Vec::new(),
            cut_off: others.clone(),
        });
        self.checks.suspended(index, span);
        self.partition(&[index], &others);
        self.queue.push(until, Event::Resume(index));
    }

    /// Ends a suspension, if there is one.
    pub(crate) fn resume(&mut self, index: NodeIndex) {
        let up = self.nodes[index].up.as_mut();
        let Some(sleep) = up.and_then(|up| up.sleep.take()) else {
            return;
        };
        trace!(self, index, "resumes");
        for event in self.parked.remove(&index).unwrap_or_default() {
            self.queue.push(self.now + 1, event);
        }
        self.reconnect(&[index], &sleep.cut_off);
        if self.now - sleep.since >= STOPPED_AFTER {
            self.checks.departures.looks_away(index, sleep.since);
        }
        self.notice_sleep(index, self.nodes[index].clock.read(sleep.since));
        self.push_input(index, Input::Tick);
        for input in sleep.inputs {
            self.push_input(index, input);
        }
        let sessions = self.nodes[index].running().sessions.keys();
        let sessions: Vec<Work> = sessions.map(|key| Work::Drive(index, *key)).collect();
        self.work.extend(sessions);
        self.settle();
    }

    /// Does what a real node does when it looks at its clocks. They showed `before` the last time.
    pub(super) fn notice_sleep(&mut self, index: NodeIndex, before: Now) {
        if self.is_awake(index) && has_slept(before, self.nodes[index].clock.read(self.now)) {
            // No node can tell a clock that was set forward from a suspension (`POL-205`).
            self.checks.departures.stops_witnessing(index, self.now);
            let entropy = self.rng.node.bytes();
            self.push_input(index, Input::Slept { entropy });
        }
    }

    /// Whether a node is running and not suspended.
    pub fn is_awake(&self, index: NodeIndex) -> bool {
        let up = self.nodes[index].up.as_ref();
        up.is_some_and(|up| up.sleep.is_none())
    }

    /// When a suspended node resumes.
    pub(crate) fn asleep_until(&self, index: NodeIndex) -> Option<Time> {
        Some(self.nodes[index].up.as_ref()?.sleep.as_ref()?.until)
    }

    pub(crate) fn others(&self, index: NodeIndex) -> Vec<NodeIndex> {
        (0..self.nodes.len())
            .filter(|other| *other != index)
            .collect()
    }

    /// Runs a command as the command line does on a stopped node: it starts, acts and stops.
    pub fn while_stopped(&mut self, index: NodeIndex, command: impl FnOnce(&mut Self)) {
        self.start(index);
        command(self);
        self.stop(index);
    }

    /// Puts the last backup in place of a stopped node's disk, and tells the node nothing. The disk
    /// that it replaces becomes the backup, so the two can take turns like clones.
    pub fn roll_back(&mut self, index: NodeIndex) {
        assert!(!self.is_up(index), "n{index} is running");
        let seed = self.rng.disk.bits();
        let mut lost_topics = self.topics_of(index);
        if self.nodes[index].storage.swap_with_backup(seed) {
            lost_topics.retain(|topic| {
                self.nodes[index].spec.role == Role::Archive
                    && !self.topics_of(index).contains(topic)
            });
            self.checks.rosters.unaccounted.extend(lost_topics);
            trace!(self, index, "is rolled back");
            self.reach.met(Fault::Rollback);
            self.checks.departures.backup_returned(index);
            // A copy that was restored, and never started, is still a restored disk.
            let notes = self.nodes[index].storage.store.notes(self.topic(0));
            if notes.expect("memory can be read").has_lost_entries {
                self.disk_replaced(index);
                self.checks.departures.kept_as_backup(index);
            } else {
                self.checks.wiped(index);
            }
        }
    }

    /// Adds a second node with the key of `original` and a copy of its disk. Dials reach only the
    /// original.
    pub fn clone_node(&mut self, original: NodeIndex) -> NodeIndex {
        let spec: NodeSpec = self.nodes[original].spec.clone();
        let index = self.add_node(spec);
        let seed = self.rng.disk.bits();
        let unused = StoreId::from_bytes(self.rng.node.bytes());
        self.nodes[index].storage = self.nodes[original].storage.copy(seed, unused);
        self.nodes[index].secret = self.nodes[original].secret.clone();
        self.nodes[index].id = self.nodes[original].id;
        self.nodes[index].clock = self.nodes[original].clock;
        let dropped = self
            .dropped_text
            .iter()
            .filter(|(node, _)| *node == original);
        let dropped: Vec<_> = dropped.map(|(_, hash)| (index, *hash)).collect();
        self.dropped_text.extend(dropped);
        if let Some(space) = &mut self.space {
            space.ticket_holders.insert(index);
        }
        index
    }

    /// Has a node erase the text of one entry of the first topic for a reason of its own, as a
    /// local moderation rule does. Returns the entry, unless the node holds none with text.
    pub fn drop_text(&mut self, index: NodeIndex, choice: usize) -> Option<EntryHash> {
        let topic = self.topic(0);
        let store = &self.nodes[index].storage.store;
        let mut log = read_log(&*self.view(index, 0), Lsn::START);
        log.retain(|_, entry| entry.header().kind() == Kind::APPLICATION);
        let (lsn, entry) = log.iter().nth(choice % log.len().max(1))?;
        let txn = store.begin_read().expect("memory can be read");
        let number = store
            .topic_number(&txn, &topic)
            .expect("memory can be read");
        let location = ItemLocation {
            topic: number?,
            lsn: *lsn,
            item: 0,
        };
        let choose =
            |_: &_, _: &osier_store::LogItems<'_>| Ok(vec![(location, DropReason::Deleted)]);
        let dropped = store.drop_items("drop text in", choose);
        if dropped.expect("memory can be written") == 0 {
            return None;
        }
        self.dropped_text.insert((index, entry.hash()));
        // The quarantine does not remember who has dropped it.
        self.checks.textless.insert((index, entry.hash()));
        Some(entry.hash())
    }
}
