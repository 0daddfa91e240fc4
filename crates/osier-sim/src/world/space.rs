//! A world whose topics are those of a closed space: founding it, calls, and following the roster.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroU32,
    sync::Arc,
};

use osier_core::{LinkKey, MemberId, NodeSecret, RecordHash, Ticket, TopicId, TopicSecret};
use osier_roster::{Change, Log, NewTopic, Readers, Server, TermDraft, Writers};
use osier_status::{CommandError, RosterError};
use osier_sync::{CommandId, Input, Reply, RosterCommand};

use super::{World, task::Task};
use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
    node::Person,
};

/// How long a person repeats a call whose error says to try again. Dead connections time out within it.
const PATIENCE: Time = 40 * SEC;

/// The messages in a window that an application keeps open.
const WINDOW: u32 = 50;

/// What the people of a closed space have, beside their nodes.
#[derive(Debug)]
pub(crate) struct Space {
    /// The index of the control topic.
    pub(crate) control: usize,
    pub(crate) owner_key: NodeSecret,
    /// The invites and device links that were handed out.
    pub(crate) links: Vec<Link>,
    /// The recovery link that each device's person has saved.
    pub(crate) recovery: BTreeMap<NodeIndex, Link>,
    /// The nodes that have been given the ticket. They get it again with a new disk.
    pub(crate) ticket_holders: BTreeSet<NodeIndex>,
    /// These devices take no records any more, and go on asking and writing.
    pub(crate) stolen: BTreeSet<NodeIndex>,
    /// Meanwhile nobody lies, and only the control topic is opened.
    is_being_founded: bool,
}

#[derive(Debug, Clone)]
pub struct Link {
    pub(crate) secret: NodeSecret,
    pub(crate) record: RecordHash,
}

/// Founding.
impl World {
    /// Creates the space and its topics, lets the nodes join that have a person, and stops them all again.
    pub(super) fn found_space(&mut self, bootstrap: &[NodeIndex]) {
        let disk_fail_pcm = std::mem::take(&mut self.knobs.disk_fail_pcm);
        let canary = std::mem::take(&mut self.knobs.canary);
        let founder = self.knobs.founder();
        let calls = self.draft_space(bootstrap);
        let nodes = 0..self.node_count();
        nodes.clone().for_each(|node| self.start(node));
        self.give_ticket(0);
        self.give_ticket(founder);
        for call in calls {
            self.must(founder, &call);
        }
        let invite = self.invite(founder, None);
        for node in nodes.clone() {
            match self.nodes[node].spec.person {
                _ if node == founder => {}
                Person::Member => self.join(node, &invite),
                Person::SameAs(other) => self.join(node, &self.recovery_link(other)),
                Person::Nobody => {}
            }
            if node > 0 && ((node as u64) < self.knobs.archives || self.checks.is_liar(node)) {
                self.give_ticket(node);
                self.must(founder, &request(Change::SetArchive(self.server(node))));
            }
        }
        self.run_for(3 * SEC);
        nodes.rev().for_each(|node| self.stop(node));
        self.run_for(SEC);
        self.space_mut().is_being_founded = false;
        self.knobs.disk_fail_pcm = disk_fail_pcm;
        self.knobs.canary = canary;
    }

    /// Returns the calls that create what the new tickets name.
    fn draft_space(&mut self, bootstrap: &[NodeIndex]) -> Vec<RosterCommand> {
        let founder = self.knobs.founder();
        let owner = MemberId::from_bytes(*self.node_id(founder).as_bytes());
        let owner_key = self.new_secret();
        let draft = TermDraft {
            number: 1,
            continues: None,
            sequencer: self.server(0),
            owner,
            owner_key: LinkKey::of(&owner_key),
        };
        let term = draft.sign(&owner_key).expect("one short address");
        let first = term.record_hash();
        let secret = TopicSecret::from_bytes(self.rng.people.bytes());
        let mut control = Ticket::closed(first, secret, "club").expect("a short name");
        for node in bootstrap {
            control = control.with_address(self.node_id(*node), &format!("sim:{node}"));
        }
        let mut calls = vec![RosterCommand::Found(term)];
        if self.knobs.old_rules == 0 {
            calls.push(RosterCommand::UPGRADE);
        }
        for _ in 0..self.knobs.topics {
            let topic = self.new_topic(Readers::All, Writers::Readers);
            let ticket = control.sibling(topic.id(first, owner), &topic.name);
            self.topics.push(ticket.expect("a short name"));
            calls.push(request(Change::CreateTopic(topic)));
        }
        let recovery = Link {
            secret: owner_key.clone(),
            record: first,
        };
        self.space = Some(Space {
            control: self.topics.len(),
            owner_key,
            links: Vec::new(),
            recovery: [(founder, recovery)].into(),
            ticket_holders: BTreeSet::new(),
            stolen: BTreeSet::new(),
            is_being_founded: true,
        });
        self.topics.push(control);
        calls
    }

    pub(crate) fn new_topic(&mut self, readers: Readers, writers: Writers) -> NewTopic {
        NewTopic {
            nonce: self.rng.people.bytes(),
            name: format!("topic {}", self.rng.people.bits()),
            readers,
            writers,
        }
    }

    pub(crate) fn new_secret(&mut self) -> NodeSecret {
        NodeSecret::from_bytes(&self.rng.people.bytes())
    }

    pub(super) fn is_founding(&self) -> bool {
        self.space
            .as_ref()
            .is_some_and(|space| space.is_being_founded)
    }
}

/// Calls. The public ones wait for their result, and a failure is a violation.
impl World {
    pub fn change_roster(&mut self, node: NodeIndex, change: Change) {
        self.must(node, &request(change));
    }

    /// Like [`World::change_roster`], for a call that may fail.
    pub fn try_change(
        &mut self,
        node: NodeIndex,
        change: Change,
    ) -> Result<RecordHash, CommandError> {
        let signer =
            matches!(change, Change::AcceptLoss(_)).then(|| self.space().owner_key.clone());
        self.attempt(node, &RosterCommand::Change { change, signer })
    }

    /// Has the founder remove the member of a device.
    pub fn remove_member(&mut self, device: NodeIndex) {
        let founder = self.knobs.founder();
        let member = self
            .roster(founder)
            .and_then(|log| log.roster().member_of(self.node_id(device)));
        let member = member.expect("the founder knows the device");
        self.change_roster(
            founder,
            Change::RemoveMember {
                member,
                keeps_invites: false,
            },
        );
    }

    /// An invite with many uses.
    pub fn invite(&mut self, admin: NodeIndex, lifetime_ms: Option<u64>) -> Link {
        self.invite_with_uses(admin, NonZeroU32::new(64).expect("not zero"), lifetime_ms)
    }

    pub fn invite_with_uses(
        &mut self,
        admin: NodeIndex,
        uses: NonZeroU32,
        lifetime_ms: Option<u64>,
    ) -> Link {
        let secret = self.new_secret();
        let invite = Change::Invite {
            key: LinkKey::of(&secret),
            uses,
            lifetime_ms,
        };
        let record = self.must(admin, &request(invite));
        let link = Link { secret, record };
        self.space_mut().links.push(link.clone());
        link
    }

    pub fn recovery_link(&self, device: NodeIndex) -> Link {
        self.space().recovery[&device].clone()
    }

    pub fn join(&mut self, device: NodeIndex, link: &Link) {
        let join = self.prepare_join(device, link);
        self.must(device, &join);
    }

    /// Like [`World::join`], for a call that may fail.
    pub fn try_join(&mut self, device: NodeIndex, link: &Link) -> bool {
        let join = self.prepare_join(device, link);
        self.attempt(device, &join).is_ok()
    }

    pub(crate) fn prepare_join(&mut self, device: NodeIndex, link: &Link) -> RosterCommand {
        self.give_ticket(device);
        let first = RecordHash::first_of(self.control_topic());
        let new = Link {
            secret: self.new_secret(),
            record: first,
        };
        let join = RosterCommand::Join {
            kind: None,
            link: link.secret.clone(),
            record: link.record,
            recovery: LinkKey::of(&new.secret),
        };
        let saved = if link.record == first {
            link.clone()
        } else {
            new
        };
        self.space_mut().recovery.insert(device, saved);
        join
    }

    /// `None` while the node is down or suspended.
    pub(crate) fn call(&mut self, node: NodeIndex, what: RosterCommand) -> Option<CommandId> {
        if !self.is_awake(node) {
            return None;
        }
        self.note_call(node, CommandId(self.next_command + 1), &what);
        let what = Box::new(what);
        Some(
            self.command(node, self.space().control, |command, space| Input::Roster {
                command,
                space,
                what,
            }),
        )
    }

    /// Makes a call and waits for its result. It is repeated for a while if the server was out of reach or busy.
    pub(crate) fn attempt(
        &mut self,
        node: NodeIndex,
        what: &RosterCommand,
    ) -> Result<RecordHash, CommandError> {
        let until = self.now + PATIENCE;
        loop {
            let command = self.call(node, what.clone()).expect("the node is awake");
            self.run_while(PATIENCE, |world| !world.replies.contains_key(&command));
            let error = match self.replies.get(&command).cloned() {
                Some(Ok(Reply::Recorded(record))) => return Ok(record),
                Some(Err(error)) => error,
                _ => RosterError::Unanswered.into(),
            };
            let may_pass = matches!(
                error,
                CommandError::Roster(
                    RosterError::SequencerUnreachable(_) | RosterError::Unavailable(_)
                )
            );
            if !may_pass || self.now > until {
                return Err(error);
            }
            self.run_for(2 * SEC);
        }
    }

    /// A call that nothing stands in the way of.
    pub(crate) fn must(&mut self, node: NodeIndex, what: &RosterCommand) -> RecordHash {
        self.attempt(node, what).unwrap_or_else(|error| {
            self.fail(format!(
                "progress: n{node} fails with \"{error}\" at {what:?}"
            ));
            RecordHash::from_bytes([0; 32])
        })
    }
}

/// Rosters.
impl World {
    /// The roster that a running node's application has been shown.
    pub fn roster(&self, node: NodeIndex) -> Option<&Arc<Log>> {
        self.nodes[node].up.as_ref()?.roster.as_ref()
    }

    pub(crate) fn give_ticket(&mut self, node: NodeIndex) {
        if self.space_mut().ticket_holders.insert(node) && self.is_up(node) {
            self.open_topic(node, self.control_topic());
            self.settle();
        }
    }

    pub(super) fn on_roster(&mut self, index: NodeIndex, log: &Arc<Log>) {
        trace!(
            self,
            index,
            "-> roster of {} records, {:?}",
            log.records().len(),
            log.halt()
        );
        self.check_shown(index, log);
        self.nodes[index].running().roster = Some(Arc::clone(log));
        self.redraw_screens(index);
        self.leak_to_the_removed(index, log);
        if !self.is_founding() {
            self.begin_task(index, None, Task::FollowRoster);
        }
    }

    /// Opens the topics that the roster gives a node.
    pub(super) fn follow_roster(&mut self, index: NodeIndex) {
        let Some(log) = self.roster(index).cloned() else {
            return;
        };
        let me = self.node_id(index);
        for (id, listed) in log.roster().topics() {
            let number = self.topic_number(*id).unwrap_or_else(|| {
                let ticket = self.topics[self.space().control].sibling(*id, &listed.name);
                self.topics.push(ticket.expect("a listed name fits"));
                self.topics.len() - 1
            });
            if !log.roster().lists_reader(*id, me) {
                continue;
            }
            if !self.topics_of(index).contains(id) {
                self.open_topic(index, *id);
            }
            let has_application = self.knobs.windows == 1 && log.roster().member_of(me).is_some();
            if has_application && self.window_of(index, *id).is_none() {
                self.open_timeline(index, number, None, WINDOW);
            }
        }
    }

    /// The control topic comes first, because the others need its roster.
    pub(super) fn closed_topics_of(&self, index: NodeIndex) -> Vec<TopicId> {
        if !self.space().ticket_holders.contains(&index) {
            return Vec::new();
        }
        let control = self.control_topic();
        let stored = self.nodes[index]
            .storage
            .store
            .topics()
            .expect("memory can be read");
        let listed = stored
            .into_iter()
            .map(|(id, _)| id)
            .filter(|id| *id != control);
        [control].into_iter().chain(listed).collect()
    }

    pub fn server(&self, node: NodeIndex) -> Server {
        Server {
            node: self.node_id(node),
            addresses: vec![format!("sim:{node}")],
        }
    }

    pub(crate) fn is_stolen(&self, node: NodeIndex) -> bool {
        self.space
            .as_ref()
            .is_some_and(|space| space.stolen.contains(&node))
    }

    pub(crate) fn control_topic(&self) -> TopicId {
        self.topic(self.space().control)
    }

    pub(crate) const fn space(&self) -> &Space {
        self.space.as_ref().expect("the world has a closed space")
    }

    pub(crate) const fn space_mut(&mut self) -> &mut Space {
        self.space.as_mut().expect("the world has a closed space")
    }
}

/// A change that the device signs itself.
pub(crate) const fn request(change: Change) -> RosterCommand {
    RosterCommand::Change {
        change,
        signer: None,
    }
}
