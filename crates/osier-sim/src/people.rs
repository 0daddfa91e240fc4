//! What people do in a closed space. They know only what their own node shows, and try whatever their role.

use std::num::NonZeroU32;

use osier_core::{LinkKey, Role};
use osier_roster::{Beyond, Change, Erased, Handover, Readers, Writers};
use osier_session::{Lsn, is_message};
use osier_sync::{Input, RosterCommand, change_to_add_archive};

use crate::{
    clock::{MS, SEC, Time},
    disk::read_log,
    event::NodeIndex,
    knobs::Knobs,
    reach::Fault,
    rng::Rng,
    workload::{Action, Mishap},
    world::{Task, World, request},
};

const TOPICS_MAX: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Deed {
    /// In any of the device's topics.
    Write,
    /// Mostly by the owner, and about this device's member.
    Administer,
    /// A device that is not in the space tries one of the latest links.
    Join,
    LinkDevice,
    /// By the owner, for itself and this device's member.
    CreatePrivateTopic,
    ManageDevices,
    /// Its person goes on with another device, and removes all others.
    ChangePhone,
    /// The second time, the thief puts back a copy of the store, and signs the same positions again.
    Steal,
    Move,
    ReplaceServer,
    /// The server and this device are cut off from all others, and go on changing the roster. The owner takes the
    /// server for dead and replaces it, which drops those changes.
    AbandonServer,
    /// The server records a change for one device, and is rolled back without knowing it. It then records another for
    /// a device that has not heard of the first.
    ForkRoster,
}

pub(crate) fn plan_deeds(knobs: &Knobs, rng: &mut Rng) -> Vec<(Time, Action)> {
    if knobs.closed == 0 {
        return Vec::new();
    }
    let mut deeds = Vec::new();
    for _ in 0..knobs.deeds {
        deeds.push(match rng.below(100) {
            0..42 => Deed::Write,
            42..68 => Deed::Administer,
            68..80 => Deed::Join,
            80..87 => Deed::ManageDevices,
            87..91 => Deed::ChangePhone,
            91..96 => Deed::Steal,
            _ => Deed::Move,
        });
    }
    for _ in 0..knobs.lost_servers {
        deeds.push(*rng.pick(&[Deed::ReplaceServer, Deed::AbandonServer]));
    }
    deeds.extend((0..knobs.forks).map(|_| Deed::ForkRoster));
    let mut plan = Vec::new();
    let mut at = 0;
    for deed in deeds {
        // Many faults need two things to happen at nearly the same time.
        at = if rng.chance(40) {
            at + rng.below(300 * MS)
        } else {
            rng.below(knobs.fault_s * SEC)
        };
        let node =
            usize::try_from(rng.range(knobs.founder() as u64, knobs.nodes - 1)).expect("few nodes");
        plan.push((at, Action::Deed { node, deed }));
    }
    plan
}

impl World {
    pub(crate) fn perform(&mut self, node: NodeIndex, deed: Deed) {
        let founder = self.knobs.founder();
        let is_dispensable = node != founder && self.nodes[node].spec.role != Role::Archive;
        match deed {
            Deed::Write => self.write_anywhere(node),
            Deed::Administer => self.administer(node),
            Deed::Join => self.join_any(),
            Deed::LinkDevice => self.link_device(node),
            Deed::CreatePrivateTopic => self.create_private_topic(founder, node),
            Deed::ManageDevices => self.manage_devices(node),
            Deed::ChangePhone => self.change_phone(node, is_dispensable),
            Deed::Steal if is_dispensable => self.steal(node),
            Deed::Steal => {}
            Deed::Move => {
                let server = self.any_server();
                self.move_space(founder, server);
            }
            Deed::ReplaceServer => {
                let server = self.any_server();
                self.begin_replacement(founder, server);
            }
            Deed::AbandonServer => self.abandon_server(node),
            Deed::ForkRoster => self.fork_roster(),
        }
        for thief in self.space().stolen.clone() {
            self.write_anywhere(thief);
        }
    }

    fn write_anywhere(&mut self, node: NodeIndex) {
        let Some(topic) = self.any_topic(node) else {
            return;
        };
        if self.rng.people.chance(15) {
            let text = self.new_text(node, topic);
            self.send_ephemeral(node, topic, text.as_bytes());
        } else {
            self.publish(node, topic, 1);
        }
    }

    fn administer(&mut self, node: NodeIndex) {
        let admin = if self.rng.people.chance(70) {
            self.knobs.founder()
        } else {
            node
        };
        let (Some(log), Some(number)) = (self.roster(admin).cloned(), self.any_topic(admin)) else {
            return;
        };
        let roster = log.roster();
        let removed = roster
            .all_devices()
            .map(|(_, member)| member)
            .find(|member| {
                roster.member(*member).is_none()
                    && !roster.erasures().contains_key(&Erased::Member(*member))
            });
        if let Some(member) = removed.filter(|_| self.knobs.erasures > 0)
            && self.rng.people.chance(self.knobs.erasures)
        {
            self.call(admin, request(Change::Erase(Erased::Member(member))));
            return;
        }
        let thief = self
            .space()
            .stolen
            .iter()
            .copied()
            .find(|thief| roster.live_member_of(self.node_id(*thief)).is_some());
        let target = thief.filter(|_| self.rng.people.chance(70)).unwrap_or(node);
        let member = roster
            .member_of(self.node_id(target))
            .unwrap_or(roster.owner());
        let topic = self.topic(number);
        if let Some((device, &Beyond { entries, .. }, _)) = roster.set_aside(topic).next()
            && self.rng.people.chance(50)
        {
            let takes = self.rng.people.chance(70);
            self.call(
                admin,
                request(Change::Settle {
                    topic,
                    device,
                    entries,
                    takes,
                }),
            );
            return;
        }
        let has_room = roster.topics().len() < TOPICS_MAX;
        let server = self.any_server();
        let change = match self.rng.people.below(20) {
            0..4 => return self.invite_few(admin),
            4..9 => Change::RemoveMember {
                member,
                keeps_invites: self.rng.people.chance(50),
            },
            9 => Change::AddAdmin(member),
            10 => Change::RemoveAdmin(member),
            11 | 12 if has_room => return self.create_private_topic(admin, target),
            13 if has_room => Change::CreateTopic(self.new_topic(Readers::All, Writers::Admins)),
            11..15 => Change::AddReader { topic, member },
            15 | 16 => Change::RemoveReader { topic, member },
            17 => {
                let entries = read_log(&*self.view(admin, number), Lsn::START);
                let Some(newest) = entries.values().rfind(|entry| is_message(entry)) else {
                    return;
                };
                Change::Retract {
                    topic,
                    message: newest.hash(),
                }
            }
            18 if self.ask_to_host(admin, server) => Change::SetArchive(self.server(server)),
            _ => Change::RemoveArchive(self.node_id(server)),
        };
        self.call(admin, request(change));
    }

    fn invite_few(&mut self, admin: NodeIndex) {
        let secret = self.new_secret();
        let invite = Change::Invite {
            key: LinkKey::of(&secret),
            uses: NonZeroU32::new(*self.rng.people.pick(&[1, 1, 2])).expect("not zero"),
            lifetime_ms: *self.rng.people.pick(&[None, Some(8_000)]),
        };
        self.call_then(admin, request(invite), Task::ShareLink(secret));
    }

    fn join_any(&mut self) {
        let back = self.rng.people.index(self.space().links.len().min(2));
        let link = self.space().links.iter().nth_back(back).cloned();
        if let (Some(link), Some(device)) = (link, self.any_device_outside()) {
            let join = self.prepare_join(device, &link);
            self.call(device, join);
        }
    }

    fn manage_devices(&mut self, node: NodeIndex) {
        match self.rng.people.below(4) {
            0 | 1 => self.link_device(node),
            2 => _ = self.call(node, self.keeping_only(node)),
            _ => _ = self.call(node, request(Change::Leave)),
        }
    }

    fn link_device(&mut self, node: NodeIndex) {
        let secret = self.new_secret();
        let change = Change::OpenDeviceLink(LinkKey::of(&secret));
        self.call_then(node, request(change), Task::ShareLink(secret));
    }

    fn create_private_topic(&mut self, admin: NodeIndex, reader: NodeIndex) {
        let member_of = |node| self.roster(admin)?.roster().member_of(self.node_id(node));
        let listed = [admin, reader].into_iter().filter_map(member_of).collect();
        let topic = self.new_topic(Readers::Listed(listed), Writers::Readers);
        self.call(admin, request(Change::CreateTopic(topic)));
    }

    fn change_phone(&mut self, old: NodeIndex, may_be_lost: bool) {
        let link = self.space().recovery.get(&old).cloned();
        let (Some(link), Some(new)) = (link, self.any_device_outside()) else {
            return;
        };
        if may_be_lost && new != old && self.rng.people.chance(50) && !self.has_last_roster(old) {
            self.retire(old);
        }
        let join = self.prepare_join(new, &link);
        self.call_then(new, join, Task::Call(self.keeping_only(new)));
    }

    /// A space ends with the last copy of its roster, and leaves nothing to check.
    pub(crate) fn has_last_roster(&self, node: NodeIndex) -> bool {
        let is_left = |other: NodeIndex| {
            other != node
                && !self.is_stolen(other)
                && !self.nodes[other].is_retired
                && self.checks.rosters.stored(other).is_some()
        };
        self.space.is_some() && !(0..self.nodes_honest()).any(is_left)
    }

    /// A backup from before the space is as good as a wiped disk.
    pub(crate) fn backup_would_end_space(&self, node: NodeIndex) -> bool {
        self.has_last_roster(node)
            && self.nodes[node]
                .storage
                .has_backup_without_roster(self.control_topic())
    }

    fn keeping_only(&self, device: NodeIndex) -> RosterCommand {
        request(Change::KeepDevices([self.node_id(device)].into()))
    }

    fn steal(&mut self, node: NodeIndex) {
        if self.roster(node).is_none() || self.has_last_roster(node) {
            return;
        }
        self.reach.met(Fault::Theft);
        self.checks.network_fault(self.now);
        if self.space_mut().stolen.insert(node) {
            return self.act(&Action::BackUp { node });
        }
        self.crash(node);
        self.roll_back(node);
        self.start(node);
        for topic in 0..self.topics.len() {
            self.command(node, topic, |command, topic| Input::AllowWrites {
                command,
                topic,
            });
        }
    }

    /// Has the owner move the space from this device, and does not wait for the result.
    pub fn move_space(&mut self, device: NodeIndex, to: NodeIndex) {
        let server = self.server(to);
        let Some(log) = self.roster(device) else {
            return;
        };
        let change = change_to_add_archive(log, server.clone());
        let term = RosterCommand::name_sequencer(
            self.space().owner_key.clone(),
            server,
            Handover::Drained,
        );
        if !self.ask_to_host(device, to) {
            return;
        }
        if let Some(change) = change {
            self.call_then(device, request(change), Task::Call(term));
        } else {
            self.call(device, term);
        }
    }

    fn abandon_server(&mut self, node: NodeIndex) {
        let Some(sequencer) = self.sequencer() else {
            return;
        };
        let span = self.rng.people.range(4, 20) * SEC;
        self.split_off([sequencer, node], self.now, span);
        self.write_anywhere(node);
        self.manage_devices(node);
        let deed = Deed::ReplaceServer;
        self.plan(self.now + SEC, Action::Deed { node, deed });
    }

    fn fork_roster(&mut self) {
        let Some(sequencer) = self.sequencer() else {
            return;
        };
        let mut devices = self.running_nodes();
        devices
            .retain(|node| self.is_awake(*node) && self.is_member(*node) && !self.is_stolen(*node));
        devices.sort_by_key(|node| *node != sequencer);
        let [node, .., witness] = devices[..] else {
            return;
        };
        let start = self.now;
        self.act(&Action::BackUp { node: sequencer });
        self.split_off([sequencer, witness], start, 2 * SEC);
        let deed = Deed::LinkDevice;
        self.plan(
            start + MS,
            Action::Deed {
                node: witness,
                deed,
            },
        );
        let mishap = Mishap::RollBack { span: 10 * MS };
        self.plan(
            start + 2 * SEC - MS,
            Action::Mishap {
                node: sequencer,
                mishap,
            },
        );
        self.split_off([sequencer, node], start + 2 * SEC - MS, 8 * SEC);

        self.plan(start + 3 * SEC, Action::Deed { node, deed });
    }

    /// Two nodes reach only each other for a while.
    fn split_off(&mut self, pair: [NodeIndex; 2], at: Time, span: Time) {
        for other in (0..self.node_count()).filter(|other| !pair.contains(other)) {
            for (from, to) in pair
                .into_iter()
                .flat_map(|one| [(one, other), (other, one)])
            {
                self.plan(at, Action::Cut { from, to, span });
            }
        }
    }

    /// As the founder's device knows it.
    pub fn sequencer(&self) -> Option<NodeIndex> {
        self.index_of(self.roster(self.knobs.founder())?.latest_sequencer().node)
    }

    pub(crate) fn any_server(&mut self) -> NodeIndex {
        self.rng
            .people
            .index(usize::try_from(self.knobs.servers()).expect("few nodes"))
    }

    fn any_topic(&mut self, node: NodeIndex) -> Option<usize> {
        let topics = self.topics_of(node);
        let listed = topics.get(1..).filter(|_| self.is_awake(node))?;
        let topic = listed.get(self.rng.people.index(listed.len()))?;
        self.topic_number(*topic)
    }

    fn is_member(&self, node: NodeIndex) -> bool {
        self.roster(node)
            .is_some_and(|log| log.roster().live_member_of(self.node_id(node)).is_some())
    }

    /// One that is new, was turned away or was removed. The founder's joins only as the owner's.
    fn any_device_outside(&mut self) -> Option<NodeIndex> {
        let mut devices: Vec<NodeIndex> = (self.knobs.founder() + 1..self.nodes_honest()).collect();
        devices.retain(|node| {
            self.is_awake(*node) && !self.is_member(*node) && !self.is_stolen(*node)
        });
        devices.get(self.rng.people.index(devices.len())).copied()
    }
}
