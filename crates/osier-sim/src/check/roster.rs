//! Every record of a closed space comes from a call, none vanishes unnamed, and no call waits for long.
//!
//! These checks and those of `exclusion` use calls, results, member lists, screens and bytes. None asks the code that
//! guards a topic.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{LinkKey, MemberId, NodeId, NodeSecret, RecordHash, Ticket, TopicId};
use osier_roster::{
    Body, Change, Grant, Handover, Log, MemberRole, Record, Request, Roster, Writers,
};
use osier_status::{CommandError, RosterError};
use osier_sync::{CommandId, Reply, RosterCommand};

use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
    reach::{Fault, Feature},
    world::World,
};

/// A call waits for those before it, and each of those for 5 s, or 17 s if it moves the space.
const ANSWER_WITHIN: Time = 40 * SEC;

#[derive(Debug, Default)]
pub(crate) struct Rosters {
    calls: BTreeMap<CommandId, Call>,
    /// When each record was first shown anywhere.
    first_shown: BTreeMap<RecordHash, Time>,
    /// The records that each node has shown from its present disk.
    shown: BTreeMap<NodeIndex, BTreeMap<RecordHash, Record>>,
    stored: BTreeMap<NodeIndex, Arc<Log>>,
    has_lost_server: bool,
    /// The topics of which a server may lack an unknown part: it was rolled back to before it had them, or it has replaced
    /// another and the owner has yet to declare them.
    pub(crate) unaccounted: BTreeSet<TopicId>,
}

#[derive(Debug)]
struct Call {
    node: NodeIndex,
    what: RosterCommand,
    due: Time,
    result: Option<Result<Reply, CommandError>>,
}

impl Call {
    /// Whether its caller was told neither that it has failed nor that nothing has changed.
    const fn may_have_applied(&self) -> bool {
        matches!(
            self.result,
            None | Some(Ok(_) | Err(CommandError::Roster(RosterError::Unanswered)))
        )
    }

    fn asks_for(&self, record: &Record, signer: NodeId) -> bool {
        match (&self.what, record.request()) {
            (
                RosterCommand::Change {
                    change,
                    signer: link,
                },
                Some(request),
            ) => {
                request.signer() == link.as_ref().map_or(signer, NodeSecret::node_id)
                    && request.change() == change
            }
            (RosterCommand::Join { .. }, Some(request)) => {
                request.signer() == signer
                    && matches!(
                        request.change(),
                        Change::Join { .. } | Change::AddDevice { .. }
                    )
            }
            (RosterCommand::Found(_) | RosterCommand::Term { .. }, None) => record.term().is_some(),
            _ => false,
        }
    }
}

impl Rosters {
    /// Whether a server has lost its disk, or the owner has given one up.
    pub(crate) const fn has_lost_server(&self) -> bool {
        self.has_lost_server
    }

    /// The roster on a node's disk. Its application hears of it a moment later.
    pub(crate) fn stored(&self, node: NodeIndex) -> Option<&Arc<Log>> {
        self.stored.get(&node)
    }

    pub(super) fn all_stored(&self) -> impl Iterator<Item = &Arc<Log>> {
        self.stored.values()
    }

    pub(super) fn first_shown(&self, record: RecordHash) -> Time {
        self.first_shown[&record]
    }

    /// Whether the space has ever had this server, also on a branch that was dropped.
    pub(super) fn has_had_server(&self, server: NodeId) -> bool {
        let mut records = self.shown.values().flat_map(BTreeMap::values);
        records.any(|record| matches!(record.body(), Body::Term(_)) && record.signer() == server)
    }

    /// Whether a node has shown anything that a device has asked for, such as its join.
    pub(super) fn has_shown_request(&self, node: NodeIndex, device: NodeId) -> bool {
        let records = self.shown.get(&node).into_iter().flat_map(BTreeMap::values);
        records
            .filter_map(Record::request)
            .any(|request| request.signer() == device)
    }

    /// The records of the calls that have succeeded.
    pub(super) fn acknowledged(&self) -> impl Iterator<Item = RecordHash> {
        self.calls.values().filter_map(|call| match call.result {
            Some(Ok(Reply::Recorded(record))) => Some(record),
            _ => None,
        })
    }

    /// Whether an admin may have taken what was set aside of a device.
    pub(super) fn has_taken(&self, author: NodeId) -> bool {
        self.calls.values().any(|call| call.may_have_applied() && matches!(call.what, RosterCommand::Change { change: Change::Settle { device, takes: true, .. }, .. } if device == author))
    }

    pub(crate) fn has_waiting_call(&self) -> bool {
        self.calls.values().any(|call| call.result.is_none())
    }

    pub(super) fn stopped(&mut self, node: NodeIndex) {
        for call in self.waiting(node) {
            call.result = Some(Err(RosterError::Unanswered.into()));
        }
    }

    pub(super) fn suspended(&mut self, node: NodeIndex, span: Time) {
        self.waiting(node).for_each(|call| call.due += span);
    }

    pub(super) fn wiped(&mut self, node: NodeIndex, is_server: bool) {
        self.shown.remove(&node);
        self.stored.remove(&node);
        self.has_lost_server |= is_server;
    }

    fn waiting(&mut self, node: NodeIndex) -> impl Iterator<Item = &mut Call> {
        self.calls
            .values_mut()
            .filter(move |call| call.node == node && call.result.is_none())
    }
}

impl World {
    pub(crate) fn note_call(&mut self, node: NodeIndex, command: CommandId, what: &RosterCommand) {
        let rosters = &mut self.checks.rosters;
        if let RosterCommand::Term { handover, .. } = what {
            rosters.has_lost_server |= *handover != Handover::Drained;
        }
        let call = Call {
            node,
            what: what.clone(),
            due: self.now + ANSWER_WITHIN,
            result: None,
        };
        rosters.calls.insert(command, call);
    }

    pub(crate) fn check_call(&mut self, command: CommandId, result: &Result<Reply, CommandError>) {
        let Some(call) = self.checks.rosters.calls.get_mut(&command) else {
            return;
        };
        call.result = Some(result.clone());
        let node = call.node;
        if matches!(call.what, RosterCommand::AcceptLosses) {
            self.checks.rosters.shown.remove(&node);
        }
        if let Some(feature) = Feature::of_call(&call.what).filter(|_| result.is_ok()) {
            self.reach.used(feature);
        }
        if self.now > call.due {
            self.fail(format!(
                "progress: n{node} has waited too long for {command:?}"
            ));
        }
    }

    /// Reads the roster on a node's disk, and records what its change means for the other checks.
    pub(crate) fn note_stored_roster(&mut self, node: NodeIndex) {
        let stored =
            osier_persist::stored_roster(&self.nodes[node].storage.store, self.control_topic());
        let Some(log) = stored.expect("a store opens its own journal") else {
            return;
        };
        let before = self.checks.rosters.stored.insert(node, Arc::clone(&log));
        self.checks.note_erasures(&log);
        for topic in self.topics_of(node) {
            self.checks.asked(self.now, node, topic);
        }
        for other in self.others(node) {
            let is_archive = log.roster().archives().contains_key(&self.node_id(other));
            if !is_archive {
                self.checks.truth.forgot(node, Some(other));
            }
            let removal = Change::RemoveArchive(self.node_id(other));
            let mut requests = log.records().iter().filter_map(Record::request);
            let is_removed = !is_archive && requests.any(|request| *request.change() == removal);
            // The first term of a replacement already tells every member of the loss.
            let is_shown_as_lost = !is_archive
                && !log.roster().topics().is_empty()
                && log.roster().topics().values().all(|topic| {
                    topic.loss.awaits(self.node_id(other)) && topic.loss.before().is_some()
                });
            self.checks
                .history
                .set_removed(node, other, is_removed || is_shown_as_lost);
        }
        let Some(before) = before else {
            return;
        };
        // News stops spreading between nodes that lose access to each other.
        if log.roster().last_removal() != before.roster().last_removal() || log.halt().is_some() {
            self.checks.network_fault(self.now);
        }
        if log.fork().is_some() {
            self.reach.met(Fault::RosterFork);
        }
        if log.terms().last() != before.terms().last()
            && log.roster().sequencer() == self.node_id(node)
        {
            self.note_declaration(node);
        }
    }

    /// A term that skips the handover gives up what its sequencer lacks.
    fn note_declaration(&mut self, sequencer: NodeIndex) {
        let server = self.server(sequencer);
        let calls = self.checks.rosters.calls.values();
        // A node sends one call at a time, and a term may arrive after its call has ended.
        let mut calls = calls
            .clone()
            .filter(|call| call.result.is_none())
            .chain(calls.rev());
        let handover = calls.find_map(|call| match &call.what {
            RosterCommand::Term { plan, handover, .. }
                if plan.sequencer.as_ref() == Some(&server) =>
            {
                Some(*handover)
            }
            _ => None,
        });
        let declared = match handover {
            Some(Handover::Skipped) => vec![self.control_topic()],
            Some(Handover::DeclaredLost) => self.topics_of(sequencer),
            Some(Handover::Drained) | None => return,
        };
        self.reach.met(Fault::ReplacedServer);
        let listed = self.topics.iter().map(Ticket::topic);
        self.checks.rosters.unaccounted.extend(listed);
        for topic in declared {
            // A declaration that the disk refuses must be made again.
            if self.calm || self.knobs.disk_fail_pcm + self.knobs.disk_full == 0 {
                self.checks.rosters.unaccounted.remove(&topic);
            }
            self.begin_declaration(sequencer, topic);
        }
    }

    pub(crate) fn check_shown(&mut self, node: NodeIndex, log: &Log) {
        for record in log.records() {
            let is_new = !self.checks.rosters.first_shown.contains_key(&record.hash());
            if is_new {
                self.checks
                    .rosters
                    .first_shown
                    .insert(record.hash(), self.now);
                self.check_authority(log, record);
            }
        }
        let rosters = &mut self.checks.rosters;
        let is_accepting = rosters
            .waiting(node)
            .any(|call| matches!(call.what, RosterCommand::AcceptLosses));
        let named: BTreeSet<RecordHash> =
            log.lost_records().into_iter().map(Record::hash).collect();
        let shown = rosters.shown.entry(node).or_default();
        let is_silent = shown.iter().any(|(hash, record)| {
            !log.contains(*hash) && !named.contains(hash) && !log.has_made_good(record)
        });
        shown.extend(
            log.records()
                .iter()
                .map(|record| (record.hash(), record.clone())),
        );
        if !rosters.has_lost_server && (!named.is_empty() || log.fork().is_some()) {
            self.fail(format!(
                "reset: n{node} has lost a record, and nobody has restored or replaced a server"
            ));
        }
        if is_silent && !is_accepting {
            self.fail(format!(
                "reset: n{node} has dropped a record without naming it"
            ));
        }
    }

    /// Says which member the sequencer serves, although one of `nodes` has shown its removal, and it has not joined since.
    pub(crate) fn undone_removal(&self, nodes: &[NodeIndex]) -> Option<String> {
        let roster = self.roster(nodes[0])?.roster();
        let rosters = &self.checks.rosters;
        for (node, shown) in rosters
            .shown
            .iter()
            .filter(|(node, _)| nodes.contains(node))
        {
            for (hash, record) in shown {
                let Some(&Change::RemoveMember { member, .. }) =
                    record.request().map(Request::change)
                else {
                    continue;
                };
                let is_return = |other: &Record| {
                    rosters.first_shown(other.hash()) > rosters.first_shown(*hash)
                        && matches!(other.body(), Body::Change { request, .. } if matches!(request.change(), Change::Join { .. }) && roster.member_of(request.signer()) == Some(member))
                };
                let is_served = roster
                    .devices_of(member)
                    .any(|device| listed_member(roster, device).is_some());
                if is_served
                    && !rosters
                        .shown
                        .values()
                        .flat_map(BTreeMap::values)
                        .any(is_return)
                {
                    return Some(format!(
                        "exclusion: n{node} knows that {member:?} was removed, and the server serves it"
                    ));
                }
            }
        }
        None
    }

    /// Each record comes from a call of its own. The roster's own model checks who may ask for what.
    fn check_authority(&mut self, log: &Log, record: &Record) {
        if record.request().is_none() && record.term().is_none() {
            return;
        }
        let asks = |call: &&Call| {
            call.may_have_applied() && call.asks_for(record, self.node_id(call.node))
        };
        let calls: Vec<&Call> = self.checks.rosters.calls.values().filter(asks).collect();
        let is_alike = |other: &&Record| {
            calls
                .iter()
                .any(|call| call.asks_for(other, self.node_id(call.node)))
        };
        if calls.is_empty() || log.records().iter().filter(is_alike).count() > calls.len() {
            self.fail(format!(
                "authority: no call accounts for {:?}",
                record.body()
            ));
        }
    }

    /// Whether a node has come with a link that is still open, or the sender is moving the space to it.
    pub(super) fn is_entitled(&self, from: NodeIndex, to: NodeIndex, roster: &Roster) -> bool {
        let has_link = |call: &Call, link: &NodeSecret| {
            call.node == to && roster.links().contains_key(&LinkKey::of(link))
        };
        self.checks
            .rosters
            .calls
            .values()
            .any(|call| match &call.what {
                RosterCommand::Join { link, .. } => has_link(call, link),
                RosterCommand::Term {
                    owner_key, plan, ..
                } => {
                    let server = plan.sequencer.as_ref().map(|server| server.node);
                    let is_heir = call.node == from && server == Some(self.node_id(to));
                    is_heir || has_link(call, owner_key)
                }
                _ => false,
            })
    }
}

/// Whether a member list gives a node a topic. The control topic goes with any place on it.
pub(crate) fn reads(roster: &Roster, id: TopicId, node: NodeId) -> bool {
    let member = listed_member(roster, node);
    let is_archive =
        roster.archives().contains_key(&node) && !roster.is_suspended(Grant::Archive(node));
    if !roster.topics().contains_key(&id) {
        return id.as_bytes() == roster.space().as_bytes() && (is_archive || member.is_some());
    }
    is_archive
        || !roster.is_suspended(Grant::Topic(id))
            && member.is_some_and(|member| is_reader(roster, id, member))
}

pub(crate) fn writes(roster: &Roster, id: TopicId, node: NodeId) -> bool {
    let (Some(member), Some(topic)) = (listed_member(roster, node), roster.topics().get(&id))
    else {
        return false;
    };
    let is_admin = roster.members()[&member].role >= MemberRole::Admin
        && !roster.is_suspended(Grant::Admin(member));
    is_reader(roster, id, member) && (topic.writers == Writers::Readers || is_admin)
}

fn listed_member(roster: &Roster, node: NodeId) -> Option<MemberId> {
    let (id, _) = roster
        .members()
        .iter()
        .find(|(_, member)| member.devices.contains(&node))?;
    (!roster.is_suspended(Grant::Device(node))).then_some(*id)
}

fn is_reader(roster: &Roster, topic: TopicId, member: MemberId) -> bool {
    roster.topics()[&topic].readers.includes(member)
        && !roster.is_suspended(Grant::Reader(topic, member))
}
