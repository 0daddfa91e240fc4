//! The writes, commands and faults that runs and scenarios inject.

use bytes::Bytes;
use osier_core::{Control, Entry, Kind, NodeId, Role, TopicId, Verified, testing::secret};
use osier_policy::Rank;
use osier_session::{Demand, Gossip, Lsn, Summary, Watermark};
use osier_sync::{CommandId, Input};

use super::{Event, NodeEvent, World};
use crate::{
    author::{Author, Hostility, hostile_authors},
    clock::Time,
    event::NodeIndex,
    gossip::{Packet, sign},
    knobs::Knobs,
    network::Downlink,
    reach::Fault,
    workload::Action,
};

/// The key that signs the gossip envelopes of [`World::deliver`].
const CARRIER: u64 = 2_001;

impl World {
    pub fn plan(&mut self, at: Time, action: Action) {
        self.queue.push(at, Event::Action(action));
    }

    pub fn act(&mut self, action: &Action) {
        trace!(self, 0, "** {action:?}");
        match *action {
            Action::Publish {
                node,
                topic,
                entries,
            } => self.publish(node, topic, entries),
            Action::ChangeAccess {
                topic,
                author_index,
                change,
            } => self.change_access(topic, author_index, change),
            Action::Read { node, demand } if self.is_awake(node) => self.raise_demand(node, demand),
            Action::Hostile { author, to } => self.hostile(author, to),
            Action::ReadTimeline { node, topic, size } => self.read_timeline(node, topic, size),
            Action::Retract {
                node,
                topic,
                choice,
            } => self.retract_any(node, topic, choice),
            Action::SetValue {
                node,
                topic,
                choice,
            } => self.set_any_value((node, topic), choice),
            Action::CountUnread { node, topic } => self.count_unread(node, topic),
            Action::Deed { node, deed } if !self.calm => self.perform(node, deed),
            Action::ReadValues { node, topic, limit } if self.can_read(node, topic) => {
                self.open_any_values(node, topic, limit);
            }
            Action::Start { node } => self.start_if_possible(node),
            Action::Crash { node, wipe, span } if self.is_up(node) && !self.calm => {
                self.restart_in(node, span);
                if wipe && !self.has_last_roster(node) {
                    self.wipe(node);
                    self.reach.met(Fault::LostDisk);
                }
            }
            Action::Stop { node, span } if self.is_up(node) && !self.calm => {
                self.stop(node);
                self.plan(self.now + span, Action::Start { node });
            }
            Action::BackUp { node } => {
                let seed = self.rng.disk.bits();
                self.nodes[node].storage.back_up(seed);
                self.checks.departures.backup_overwritten(node);
            }
            Action::Restore { node, span } if self.is_up(node) && !self.calm => {
                self.stop(node);
                if !self.backup_would_end_space(node) {
                    self.restore(node);
                }
                self.plan(self.now + span, Action::Start { node });
            }
            Action::Cut { from, to, span } if !self.calm => {
                self.cut(from, to);
                self.reach.met(Fault::Partition);
                self.plan(self.now + span, Action::Heal { from, to });
            }
            Action::Heal { from, to } if !self.calm => self.heal(from, to),
            Action::Clog { from, to, span } if !self.calm => self.clog(from, to, span),
            Action::Disconnect { one, other } if !self.calm => {
                self.disconnect(one, other);
            }
            Action::Lag { node, span } if !self.calm => {
                self.drops_gossip[node] = true;
                self.checks.network_fault(self.now);
                self.plan(self.now + span, Action::LagOver { node });
            }
            Action::LagOver { node } => self.lag_over(node),
            Action::DiskFull { node, span } if !self.calm => {
                self.disks[node].full_until = self.now + span;
            }
            Action::Upload { node } => self.upload(node),
            Action::DamageBucket { node, damage } => {
                self.buckets.entry(node).or_default().damage = damage;
            }
            Action::WallJump { node, by_ms } => self.set_clock(node, by_ms),
            Action::Mishap { node, mishap } if !self.calm => self.befall(node, mishap),
            _ => {}
        }
    }

    fn set_clock(&mut self, index: NodeIndex, by_ms: i64) {
        let before = self.nodes[index].clock.read(self.now);
        self.checks.truth.clock_showed(index, before.wall);
        self.nodes[index].clock.jump_wall(by_ms);
        self.reach.met(Fault::WrongClock);
        self.notice_sleep(index, before);
        self.checks.clock_set(index, self.wall(index));
    }

    /// Publishes `entries` entries in one command.
    pub fn publish(&mut self, index: NodeIndex, topic: usize, entries: u64) {
        if let Some(events) = &mut self.nostr {
            let entries = (0..entries).map(|_| events.items()).collect();
            self.write(index, topic, Kind::NOSTR, entries);
            return;
        }
        let text = self.new_text(index, topic);
        let body = |at: u64| vec![Bytes::from(format!("{text} {at}"))];
        let entries = (0..entries).map(body).collect();
        self.write(index, topic, Kind::APPLICATION, entries);
    }

    /// Like [`World::publish`], with bodies padded to `bytes`.
    pub fn publish_large(&mut self, index: NodeIndex, topic: usize, entries: u64, bytes: usize) {
        let next = self.next_command + 1;
        let body = |at: u64| {
            let mut body = format!("n{index} {next} {at} ").into_bytes();
            body.resize(bytes.max(body.len()), b'.');
            vec![Bytes::from(body)]
        };
        let entries = (0..entries).map(body).collect();
        self.write(index, topic, Kind::APPLICATION, entries);
    }

    /// Has the application of a light node read more of its topics.
    pub fn raise_demand(&mut self, index: NodeIndex, demand: Demand) {
        let spec = &mut self.nodes[index].spec;
        spec.light = spec.light.max(Some(demand));
        for topic in self.topics_of(index) {
            let topic = self.topic_number(topic).expect("it was added");
            self.command(index, topic, |command, topic| Input::Demand {
                command,
                topic,
                demand,
            });
        }
    }

    /// Sends an ephemeral item (`GOS-10`).
    pub fn send_ephemeral(&mut self, index: NodeIndex, topic: usize, item: &[u8]) {
        self.command(index, topic, |command, topic| Input::PassOn {
            command,
            topic,
            kind: Kind::APPLICATION,
            item: Bytes::copy_from_slice(item),
        });
    }

    pub fn ephemerals_received(&self, index: NodeIndex) -> usize {
        let items = self.ephemerals.iter();
        items.filter(|(node, _)| *node == index).count()
    }

    /// Does nothing while the node is down or suspended.
    pub(crate) fn write(
        &mut self,
        index: NodeIndex,
        topic: usize,
        kind: Kind,
        entries: Vec<Vec<Bytes>>,
    ) -> Option<CommandId> {
        let input = |command, topic| Input::Publish {
            key: None,
            command,
            topic,
            kind,
            entries,
        };
        self.is_awake(index)
            .then(|| self.command(index, topic, input))
    }

    pub fn declare_complete(&mut self, index: NodeIndex, topic: usize) {
        self.checks.declared(index, self.topic(topic));
        let input = |command, topic| Input::DeclareComplete { command, topic };
        let command = self.command(index, topic, input);
        self.checks.declaring.insert((index, command));
    }

    pub fn dismiss_loss(&mut self, index: NodeIndex, topic: usize) {
        self.command(index, topic, |command, topic| Input::DismissLoss {
            command,
            topic,
        });
    }

    /// Issues a command, which the checkers expect to be answered exactly once.
    pub(crate) fn command(
        &mut self,
        index: NodeIndex,
        topic: usize,
        input: impl FnOnce(CommandId, TopicId) -> Input,
    ) -> CommandId {
        self.next_command += 1;
        let command = CommandId(self.next_command);
        let topic = self.topic(topic);
        self.checks.command_issued(index, topic, command);
        self.push_input(index, input(command, topic));
        self.settle();
        command
    }

    /// Publishes a control entry, which takes effect only if the node owns the topic.
    pub fn publish_control(&mut self, index: NodeIndex, topic: usize, control: &Control) {
        assert!(self.is_up(index), "n{index} is down");
        let items = vec![Bytes::from(control.to_bytes())];
        self.write(index, topic, Kind::CONTROL, vec![items]);
    }

    /// Sets the rank and role of `other` in a node's trust list. `None` distrusts it.
    pub fn trust(
        &mut self,
        index: NodeIndex,
        topic: usize,
        other: NodeIndex,
        entry: Option<(u16, Role)>,
    ) {
        let node = self.node_id(other);
        if entry.is_none_or(|(_, role)| role != Role::Archive) {
            self.checks.truth.forgot(index, Some(other));
        }
        self.command(index, topic, |command, topic| Input::Trust {
            command,
            topic,
            node,
            entry: entry.map(|(rank, role)| (Rank::new(rank), role)),
        });
    }

    /// Delivers a watermark signed by `from`, with its summary altered by `change`.
    pub fn send_watermark(
        &mut self,
        from: NodeIndex,
        to: NodeIndex,
        change: impl FnOnce(&mut Summary),
    ) {
        let topic = self.topic(0);
        let mut summary = self.nodes[from].storage.view(topic).summary();
        change(&mut summary);
        // The sequence number must exceed all that the node has used (`GOS-202`).
        let wall = self.nodes[from].clock.read(self.now).wall;
        self.next_command += 1;
        let sequence = (wall.as_millis() + 1) * 1_000 + self.next_command;
        let last = Lsn::new(u64::MAX);
        let body = Gossip::Watermark(Watermark { summary, last });
        self.deliver_gossip(to, &sign(&self.nodes[from].secret, topic, sequence, body));
        self.settle();
    }

    pub(crate) fn is_hostile(&self, author: &NodeId) -> bool {
        self.authors.iter().any(|hostile| hostile.id() == *author)
    }

    fn hostile(&mut self, author: usize, to: NodeIndex) {
        for packet in self.authors[author].act(&mut self.rng.liar) {
            let at = self.now + self.network.draw_delay();
            self.schedule(at, to, NodeEvent::Gossip { from: to, packet });
        }
    }

    /// Adds the hostile authors that the knobs specify to the first topic.
    pub fn add_hostile_authors(&mut self) {
        self.authors = hostile_authors(&self.knobs, self.topic(0));
    }

    /// Gossips entries of one author that can never be authenticated.
    pub fn flood_with_orphans(&mut self, to: NodeIndex, entries: u64) {
        let mut author = Author::new(self.topic(0), Hostility::SignsBadly, 2_000);
        for _ in 0..entries {
            let packet = author.orphan();
            self.deliver_gossip(to, &packet);
        }
        self.settle();
    }

    /// Gossips entries to a single node, in order.
    pub fn deliver(&mut self, to: NodeIndex, entries: impl IntoIterator<Item = Verified<Entry>>) {
        let topic = self.topic(0);
        for entry in entries {
            self.next_command += 1;
            let body = Gossip::Live(entry.to_wire());
            self.deliver_gossip(to, &sign(&secret(CARRIER), topic, self.next_command, body));
        }
        self.settle();
    }

    pub fn record_gossip(&mut self, keeps: bool) {
        self.records_gossip = keeps;
    }

    /// Replays the recorded gossip. A real swarm filters duplicates for only 90 s.
    pub fn replay_gossip(&mut self, to: &[NodeIndex]) {
        for packet in self.recorded_gossip.clone() {
            for node in to {
                self.deliver_gossip(*node, &packet);
            }
        }
        self.settle();
    }

    pub(super) fn deliver_gossip(&mut self, to: NodeIndex, packet: &Packet) {
        let input = Input::Gossip {
            topic: packet.topic,
            bytes: packet.bytes.clone(),
        };
        self.push_input(to, input);
    }

    /// Restores a node's gossip and sends it a lag notice.
    pub fn lag_over(&mut self, index: NodeIndex) {
        self.drops_gossip[index] = false;
        self.notify_lag(index);
    }

    /// Sends a lag notice for each topic, without restoring gossip.
    pub fn notify_lag(&mut self, index: NodeIndex) {
        for topic in self.overlay.topics_of(index) {
            let synced = self
                .topic_state(index, topic)
                .and_then(|state| state.synced);
            self.push_input(index, Input::GossipLagged { topic });
            self.settle();
            // A node that is synced without a session has no evidence to invalidate.
            let has_evidence =
                synced.is_some_and(|synced| synced.session.is_some() && synced.as_of.is_none());
            if has_evidence && self.is_awake(index) {
                self.checks.lagged(self.now, index, topic);
            }
        }
    }

    /// Limits each stream from a node to `kib` per second.
    pub fn limit_uplink(&mut self, index: NodeIndex, kib: u64) {
        self.network.uplinks.insert(index, kib * 1024);
    }

    /// Limits all streams to a node together to `kib` per second.
    pub fn limit_downlink(&mut self, index: NodeIndex, kib: u64) {
        let link = Downlink {
            bytes_per_s: kib * 1024,
            busy_until: 0,
        };
        self.network.downlinks.insert(index, link);
    }

    /// Sets whether gossip to a node is dropped.
    pub fn drop_gossip(&mut self, index: NodeIndex, deaf: bool) {
        self.drops_gossip[index] = deaf;
        self.checks.network_fault(self.now);
    }

    /// Ends all current faults and disables scheduled ones.
    pub(crate) fn end_faults(&mut self) {
        let nodes = self.nodes.len();
        (0..nodes).for_each(|node| self.resume(node));
        self.calm = true;
        for from in 0..nodes {
            for to in 0..nodes {
                while self.network.link(from, to).cuts > 0 {
                    self.heal(from, to);
                }
                self.network.link(from, to).clogged_until = self.now;
                self.clog(from, to, 1);
            }
            self.disks[from].full_until = 0;
        }
        self.knobs.disk_fail_pcm = 0;
        self.knobs.gossip_loss_pct = 0;
    }

    pub(crate) fn resume_faults(&mut self, knobs: &Knobs) {
        self.knobs.clone_from(knobs);
        self.drops_gossip.fill(false);
        self.calm = false;
    }

    pub(crate) fn cancel_plans(&mut self) {
        self.queue
            .retain(|event| !matches!(event, Event::Action(_)));
    }
}
