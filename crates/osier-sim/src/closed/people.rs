//! What people do with their nodes, and what happens to them. They know only what their own node shows.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    num::NonZeroU32,
};

use osier_core::{
    Kind as EntryKind, LinkKey, MemberId, NodeSecret, RecordHash, StoreId, Ticket, TopicId,
    TopicSecret,
};
use osier_roster::{Change, Handover, NewTopic, Readers, Server, TermDraft, Writers};
use osier_status::CommandError;
use osier_sync::{CommandId, Input, Reply, RosterCommand, TermPlan};

use super::{
    Club, Event, Leak,
    host::Kind,
    net::Net,
    promises::{Call, Promises},
};
use crate::{
    clock::{SEC, Time},
    event::{NodeIndex, Queue},
    rng::Rng,
    trace::Trace,
};

pub(super) const SERVERS: usize = 3;
pub(super) const FOUNDER: NodeIndex = SERVERS;
const HOSTS_MAX: usize = 12;

#[derive(Debug)]
pub(super) struct People {
    pub(super) delay_ms: u64,
    pub(super) disk_ms: u64,
    pub(super) gossip_loss_pct: u64,
    pub(super) disk_failures_per_mille: u64,
    /// Whether servers are rolled back and lost in this run.
    loses_stores: bool,
    pub(super) owner_key: NodeSecret,
    /// The links that were handed out, with the record that each names.
    links: Vec<(NodeSecret, RecordHash)>,
    /// Those whose call has yet to return.
    unconfirmed: BTreeMap<CommandId, NodeSecret>,
    /// The recovery link that each device's person has saved, or has joined with.
    pub(super) recovery: BTreeMap<NodeIndex, NodeSecret>,
    last_command: u64,
}

impl Club {
    /// A space with one or two archives, two topics and a few members.
    pub(super) fn found(mut rng: Rng, leak: Option<Leak>, trace: Trace) -> Self {
        let owner_key = NodeSecret::from_bytes(&rng.bytes());
        let id = |index: usize| osier_core::testing::secret(index as u64 + 1).node_id();
        let draft = TermDraft {
            number: 1,
            continues: None,
            sequencer: Server {
                node: id(0),
                addresses: vec!["sim:0".to_owned()],
            },
            owner: MemberId::from_bytes(*id(FOUNDER).as_bytes()),
            owner_key: LinkKey::of(&owner_key),
        };
        let term = draft.sign(&owner_key).expect("one short address");
        let secret = TopicSecret::from_bytes(rng.bytes());
        let people = People {
            delay_ms: *rng.pick(&[2, 30, 150]),
            disk_ms: *rng.pick(&[2, 20, 120]),
            gossip_loss_pct: *rng.pick(&[0, 0, 20]),
            disk_failures_per_mille: 0,
            loses_stores: rng.chance(40),
            recovery: [(FOUNDER, owner_key.clone())].into(),
            owner_key,
            links: Vec::new(),
            unconfirmed: BTreeMap::new(),
            last_command: 0,
        };
        let mut club = Self {
            now: 0,
            queue: Queue::new(),
            inputs: VecDeque::new(),
            events: 0,
            rng,
            trace,
            leak,
            hosts: Vec::new(),
            net: Net::default(),
            ticket: Ticket::closed(term.record_hash(), secret, "club").expect("a short name"),
            people,
            promises: Promises::default(),
        };
        for server in 0..SERVERS {
            club.add_host(Kind::Server);
            club.give_ticket(server, &[]);
        }
        club.add_device();
        club.give_ticket(FOUNDER, &[0]);
        club.must(FOUNDER, RosterCommand::Found(term));
        club.furnish();
        club
    }

    fn furnish(&mut self) {
        let general = self.new_topic(Readers::All, Writers::Readers);
        self.must(FOUNDER, change(general));
        if self.rng.chance(60) {
            self.must(FOUNDER, change(Change::SetArchive(self.server(1))));
        }
        let invite = self.invite_for_all(FOUNDER, None);
        for _ in 0..3 {
            let device = self.add_device();
            let join = self.join_with(device, &invite);
            self.must(device, join);
        }
        self.people.disk_failures_per_mille = *self.rng.pick(&[0, 0, 10]);
    }

    /// An invite with many uses.
    pub(super) fn invite_for_all(
        &mut self,
        admin: NodeIndex,
        lifetime_ms: Option<u64>,
    ) -> (NodeSecret, RecordHash) {
        let link = self.new_secret();
        let uses = NonZeroU32::new(9).expect("not zero");
        let invite = Change::Invite {
            key: LinkKey::of(&link),
            uses,
            lifetime_ms,
        };
        let record = self.must(admin, change(invite));
        self.people.links.push((link.clone(), record));
        (link, record)
    }

    pub(super) fn live(&mut self) {
        for _ in 0..self.rng.range(20, 70) {
            let node = self.rng.range(FOUNDER as u64, self.hosts.len() as u64 - 1);
            let node = usize::try_from(node).expect("few nodes");
            match self.rng.below(100) {
                0..40 => self.write(node),
                40..62 => self.administer(node),
                62..70 => self.join(),
                70..76 => self.manage_devices(node),
                76..80 => self.steal(node),
                80..83 => self.move_space(),
                83..85 if self.people.loses_stores => self.abandon_server(node),
                85..87 if self.people.loses_stores => self.fork_roster(node),
                _ => self.mishap(),
            }
            let stolen = (0..self.hosts.len()).filter(|node| self.hosts[*node].is_stolen);
            for thief in stolen.collect::<Vec<_>>() {
                self.write(thief);
            }
            let longest_ms = *self.rng.pick(&[20, 300, 2_500]);
            let pause = self.draw(0, longest_ms);
            self.run_for(pause);
        }
    }

    pub(super) fn add_device(&mut self) -> NodeIndex {
        let kind = *self.rng.pick(&[
            Kind::Light,
            Kind::Light,
            Kind::Peer,
            Kind::Peer,
            Kind::Replay,
        ]);
        self.add_host(kind)
    }

    pub(super) fn call(&mut self, node: NodeIndex, what: RosterCommand) -> CommandId {
        let command = self.next_command();
        trace!(self, node, "calls {command:?} {what:?}");
        self.promises.called(
            command,
            Call::new(node, what.clone(), self.now),
            self.hosts[node].up.is_some(),
        );
        let space = self.ticket.topic();
        self.inputs.push_back((
            node,
            Input::Roster {
                command,
                space,
                what: Box::new(what),
            },
        ));
        command
    }

    /// Makes a call and waits for its result.
    pub(super) fn attempt(
        &mut self,
        node: NodeIndex,
        what: RosterCommand,
    ) -> Result<RecordHash, String> {
        let command = self.call(node, what);
        self.run_until(30 * SEC, |club| club.promises.result(command).is_some());
        match self.promises.result(command) {
            Some(result) => result.clone().map_err(|error| error.to_string()),
            None => Err("no answer".to_owned()),
        }
    }

    /// A call that nothing stands in the way of.
    pub(super) fn must(&mut self, node: NodeIndex, what: RosterCommand) -> RecordHash {
        let described = format!("{what:?}");
        self.attempt(node, what).unwrap_or_else(|error| {
            self.fail(format!("progress: n{node} fails at {described}: {error}"));
            RecordHash::from_bytes([0; 32])
        })
    }

    pub(super) fn on_reply(
        &mut self,
        node: NodeIndex,
        command: CommandId,
        result: Result<Reply, CommandError>,
    ) {
        trace!(self, node, "-> {command:?} {result:?}");
        if let (Some(link), Ok(Reply::Recorded(record))) =
            (self.people.unconfirmed.remove(&command), &result)
        {
            self.people.links.push((link, *record));
        }
        self.check_reply(node, command, result);
    }

    pub(super) fn next_command(&mut self) -> CommandId {
        self.people.last_command += 1;
        CommandId(self.people.last_command)
    }

    fn new_secret(&mut self) -> NodeSecret {
        NodeSecret::from_bytes(&self.rng.bytes())
    }

    pub(super) fn server(&self, index: NodeIndex) -> Server {
        Server {
            node: self.hosts[index].id,
            addresses: vec![format!("sim:{index}")],
        }
    }

    fn new_topic(&mut self, readers: Readers, writers: Writers) -> Change {
        let nonce = self.rng.bytes();
        let name = format!("topic {}", self.rng.bits());
        Change::CreateTopic(NewTopic {
            nonce,
            name,
            readers,
            writers,
        })
    }

    fn any_topic(&mut self, node: NodeIndex) -> Option<TopicId> {
        let screens = &self.hosts[node].up.as_ref()?.screens;
        Some(screens.get(self.rng.index(screens.len()))?.topic)
    }

    pub(super) fn write(&mut self, node: NodeIndex) {
        let Some(topic) = self.any_topic(node) else {
            return;
        };
        let command = self.next_command();
        let item = self.promises.text(topic, self.now).into();
        let kind = EntryKind::APPLICATION;
        let input = if self.rng.chance(15) {
            Input::PassOn {
                command,
                topic,
                kind,
                item,
            }
        } else {
            Input::Publish {
                command,
                topic,
                kind,
                entries: vec![vec![item]],
                key: None,
            }
        };
        self.inputs.push_back((node, input));
    }

    /// Mostly by the founder. Anybody else tries too, whatever its role.
    fn administer(&mut self, node: NodeIndex) {
        let admin = if self.rng.chance(70) { FOUNDER } else { node };
        let Some(log) = self.hosts[admin].shown().cloned() else {
            return;
        };
        let roster = log.roster();
        let stolen = self
            .hosts
            .iter()
            .find(|host| host.is_stolen && roster.live_member_of(host.id).is_some());
        let target = stolen
            .filter(|_| self.rng.chance(70))
            .unwrap_or(&self.hosts[node])
            .id;
        let member = roster.member_of(target).unwrap_or(roster.owner());
        let topic = self.any_topic(admin).unwrap_or(self.ticket.topic());
        let what = match self.rng.below(20) {
            0..4 => return self.invite(admin),
            4..9 => Change::RemoveMember {
                member,
                keeps_invites: self.rng.chance(50),
            },
            9 => Change::AddAdmin(member),
            10 => Change::RemoveAdmin(member),
            11 | 12 if roster.topics().len() < 3 => {
                let listed = [member]
                    .into_iter()
                    .chain(roster.member_of(self.hosts[admin].id));
                self.new_topic(Readers::Listed(listed.collect()), Writers::Readers)
            }
            13 if roster.topics().len() < 3 => self.new_topic(Readers::All, Writers::Admins),
            11..15 => Change::AddReader { topic, member },
            15 | 16 => Change::RemoveReader { topic, member },
            17 => {
                let screens = &self.hosts[admin].running().screens;
                let mut messages = screens
                    .iter()
                    .filter(|screen| screen.topic == topic)
                    .flat_map(|screen| &screen.last.messages);
                let Some(message) = messages.next_back().map(osier_sync::Message::hash) else {
                    return;
                };
                Change::Retract { topic, message }
            }
            18 => Change::SetArchive(self.server(1 + usize::from(self.now.is_multiple_of(2)))),
            _ => Change::RemoveArchive(self.hosts[self.rng.index(SERVERS)].id),
        };
        self.call(admin, change(what));
    }

    fn invite(&mut self, admin: NodeIndex) {
        let link = self.new_secret();
        let uses = NonZeroU32::new(*self.rng.pick(&[1, 1, 2])).expect("not zero");
        let lifetime_ms = *self.rng.pick(&[None, Some(8_000)]);
        let command = self.call(
            admin,
            change(Change::Invite {
                key: LinkKey::of(&link),
                uses,
                lifetime_ms,
            }),
        );
        self.people.unconfirmed.insert(command, link);
    }

    /// A new device, or one that was turned away or removed, tries one of the latest links.
    fn join(&mut self) {
        let links = &self.people.links;
        let link = links[links.len() - 1 - self.rng.index(links.len().min(2))].clone();
        let is_outside = |node: &NodeIndex| {
            let host = &self.hosts[*node];
            let is_listed = host
                .shown()
                .is_some_and(|log| log.roster().live_member_of(host.id).is_some());
            host.up.is_some() && !is_listed && !host.is_stolen
        };
        let device = match (FOUNDER..self.hosts.len()).find(is_outside) {
            Some(device) if self.hosts.len() == HOSTS_MAX || self.rng.chance(50) => device,
            _ if self.hosts.len() < HOSTS_MAX => self.add_device(),
            _ => return,
        };
        let join = self.join_with(device, &link);
        self.call(device, join);
    }

    pub(super) fn join_with(
        &mut self,
        device: NodeIndex,
        (link, record): &(NodeSecret, RecordHash),
    ) -> RosterCommand {
        if self.hosts[device].ticket.is_none() {
            self.give_ticket(device, &[0, 1, 2]);
        }
        let recovery = self.new_secret();
        self.people.recovery.insert(device, recovery.clone());
        RosterCommand::Join {
            link: link.clone(),
            record: *record,
            recovery: LinkKey::of(&recovery),
        }
    }

    fn manage_devices(&mut self, node: NodeIndex) {
        match self.rng.below(5) {
            0 | 1 => {
                let link = self.new_secret();
                let command = self.call(node, change(Change::OpenDeviceLink(LinkKey::of(&link))));
                self.people.unconfirmed.insert(command, link);
            }
            2 => {
                _ = self.call(
                    node,
                    change(Change::KeepDevices(BTreeSet::from([self.hosts[node].id]))),
                );
            }
            3 => _ = self.call(node, change(Change::Leave)),
            _ => self.evict(node),
        }
    }

    /// A browser loses its store, and comes back as a new device.
    fn evict(&mut self, node: NodeIndex) {
        let Some(link) = self.people.recovery.get(&node).cloned() else {
            return;
        };
        if node == FOUNDER || self.hosts.len() == HOSTS_MAX {
            return;
        }
        self.hosts[node].is_gone = true;
        self.crash(node);
        let device = self.add_host(Kind::Light);
        let first = RecordHash::first_of(self.ticket.topic());
        let join = self.join_with(device, &(link, first));
        self.call(device, join);
    }

    /// A thief may also put back an old copy of the store, and sign the same positions again.
    fn steal(&mut self, node: NodeIndex) {
        if node == FOUNDER {
            return;
        }
        trace!(self, node, "is stolen");
        let seed = self.rng.bits();
        if !std::mem::replace(&mut self.hosts[node].is_stolen, true) {
            return self.hosts[node].storage.back_up(seed);
        }
        self.roll_back(node, false);
        for topic in self.hosts[node]
            .up
            .iter()
            .flat_map(|up| &up.screens)
            .map(|screen| screen.topic)
            .collect::<Vec<_>>()
        {
            let command = self.next_command();
            self.inputs
                .push_back((node, Input::AllowWrites { command, topic }));
        }
    }

    fn move_space(&mut self) {
        let to = self.rng.index(SERVERS);
        let handover = if self.people.loses_stores && self.rng.chance(50) {
            Handover::Skipped
        } else {
            Handover::Drained
        };
        let what = self.term(to, handover);
        self.call(FOUNDER, what);
    }

    /// The sequencer and one member are cut off from all others, and go on changing the roster. The owner takes the
    /// sequencer for dead and replaces it, which drops those changes.
    fn abandon_server(&mut self, member: NodeIndex) {
        let Some(sequencer) = self.owners_sequencer().filter(|_| member != FOUNDER) else {
            return;
        };
        let span = self.draw(4_000, 12_000);
        self.split_off([sequencer, member], span);
        self.write(member);
        self.manage_devices(member);
        self.run_for(SEC);
        let heir = (sequencer + 1 + self.rng.index(SERVERS - 1)) % SERVERS;
        let term = self.term(heir, Handover::Skipped);
        self.call(FOUNDER, term);
    }

    /// The sequencer records a change for the owner, and is rolled back without knowing it. It then records another
    /// for a member that has not heard of the first.
    fn fork_roster(&mut self, member: NodeIndex) {
        let Some(sequencer) = self.owners_sequencer().filter(|_| member != FOUNDER) else {
            return;
        };
        let seed = self.rng.bits();
        self.hosts[sequencer].storage.back_up(seed);
        self.split_off([sequencer, FOUNDER], 2 * SEC);
        self.administer(FOUNDER);
        self.run_for(2 * SEC);
        self.split_off([sequencer, member], 8 * SEC);
        self.roll_back(sequencer, false);
        self.run_for(3 * SEC);
        self.manage_devices(member);
    }

    fn owners_sequencer(&self) -> Option<NodeIndex> {
        self.index_of(self.hosts[FOUNDER].shown()?.latest_sequencer().node)
    }

    /// Two nodes reach only each other for a while.
    fn split_off(&mut self, pair: [NodeIndex; 2], span: Time) {
        for other in (0..self.hosts.len()).filter(|other| !pair.contains(other)) {
            self.cut(pair[0], other, span);
            self.cut(pair[1], other, span);
        }
    }

    pub(super) fn term(&mut self, server: NodeIndex, handover: Handover) -> RosterCommand {
        if handover != Handover::Drained {
            self.promises.note_lost_store();
        }
        let plan = TermPlan {
            sequencer: Some(self.server(server)),
            ..TermPlan::default()
        };
        RosterCommand::Term {
            owner_key: self.people.owner_key.clone(),
            plan,
            handover,
        }
    }

    fn mishap(&mut self) {
        let node = self.rng.index(self.hosts.len());
        let span: Time = self.draw(100, 12_000);
        let may_lose = self.people.loses_stores || node >= SERVERS;
        match self.rng.below(10) {
            0..3 => {
                self.crash(node);
                self.queue.push(self.now + span / 3, Event::Start(node));
            }
            3 | 4 => (0..self.hosts.len()).for_each(|other| self.cut(node, other, span)),
            // The archives disagree, and members see both.
            5 => self.cut(0, 1, span),
            6 => {
                let server = self.rng.index(SERVERS);
                self.cut(node, server, span);
            }
            _ if may_lose && node != FOUNDER => {
                let node = if self.people.loses_stores && self.rng.chance(60) {
                    self.rng.index(2)
                } else {
                    node
                };
                let is_noted = self.rng.chance(50);
                self.roll_back(node, is_noted);
                let seed = self.rng.bits();
                self.hosts[node].storage.back_up(seed);
            }
            _ => {}
        }
    }

    /// `is_noted` says whether the restore command does it, and not a copy of the files.
    fn roll_back(&mut self, node: NodeIndex, is_noted: bool) {
        self.crash(node);
        let id = StoreId::from_bytes(self.rng.bytes());
        if self.hosts[node].storage.restore(id, is_noted) {
            trace!(self, node, "is rolled back, noted: {is_noted}");
            self.promises.note_rollback(node, node < SERVERS);
        }
        self.start(node);
        self.settle();
    }
}

pub(super) const fn change(change: Change) -> RosterCommand {
    RosterCommand::Change {
        change,
        signer: None,
    }
}
