//! The promises of a closed space that must hold at every moment.
//!
//! They are stated in terms of calls, results, member lists, screens and bytes. None asks `may_receive`.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, KeyCache, LinkKey, NodeId, NodeSecret, RecordHash, TopicId};
use osier_roster::{Change, Exchange, Log, MemberRole, Record, Roster, Writers};
use osier_session::Message;
use osier_status::{CommandError, RosterError};
use osier_sync::{CommandId, Reply, RosterCommand};

use super::{Club, Outcome, net::decode};
use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
};

/// Begins every text, so that it can be found in any frame.
const MARK: &[u8] = b"<text ";

/// A call waits for those before it, and each of those for 5 s, or 17 s if it moves the space.
const ANSWER_WITHIN: Time = 40 * SEC;

#[derive(Debug, Default)]
pub(super) struct Promises {
    violation: Option<String>,
    calls: BTreeMap<CommandId, Call>,
    /// The topic of each text and when it was written, by its number.
    texts: Vec<(TopicId, Time)>,
    /// When each record was first shown anywhere.
    records: BTreeMap<RecordHash, Time>,
    /// The records that each node's store has shown.
    shown: BTreeMap<NodeIndex, BTreeSet<RecordHash>>,
    /// The messages that their author's screen has shown as not pending.
    pub(super) confirmed: BTreeMap<EntryHash, (TopicId, NodeIndex)>,
    /// They may have forked their chains.
    pub(super) rolled_back: BTreeSet<NodeIndex>,
    /// Whether a person has restored or replaced a server.
    pub(super) has_lost_store: bool,
    pub(super) tally: Tally,
}

/// What a run has exercised, so that a test can tell that its checks had something to judge.
#[derive(Debug, Clone, Copy, Default)]
pub struct Tally {
    /// Requests of removed devices that were refused by a node that knew.
    pub refusals: u64,
    /// Proven screens of nodes that knew of a removal.
    pub screens_after_removal: u64,
    /// Confirmed messages that were kept after their author's removal.
    pub messages_kept: u64,
    pub records_lost: u64,
    pub forks: u64,
    pub moves: u64,
}

#[derive(Debug)]
pub(super) struct Call {
    node: NodeIndex,
    what: RosterCommand,
    at: Time,
    result: Option<Result<RecordHash, CommandError>>,
}

/// What some bytes are part of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    /// A gossip message, or a node's first frame in a stream, other than a refusal.
    Opening,
    Running,
    Roster,
}

impl Call {
    pub(super) const fn new(node: NodeIndex, what: RosterCommand, at: Time) -> Self {
        Self {
            node,
            what,
            at,
            result: None,
        }
    }

    /// Whether its caller was told neither that it has failed nor that nothing has changed.
    const fn may_have_applied(&self) -> bool {
        matches!(
            self.result,
            None | Some(Ok(_) | Err(CommandError::Roster(RosterError::Unanswered)))
        )
    }

    fn asks_for(&self, record: &Record, signer: NodeId) -> bool {
        match (&self.what, record.request()) {
            (RosterCommand::Change { change, .. }, Some(request)) => {
                request.signer() == signer && request.change() == change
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

impl Promises {
    pub(super) const fn is_broken(&self) -> bool {
        self.violation.is_some()
    }

    pub(super) fn fail(&mut self, what: String) {
        self.violation.get_or_insert(what);
    }

    pub(super) fn into_outcome(self) -> Outcome {
        Outcome {
            violation: self.violation,
            tally: self.tally,
        }
    }

    pub(super) fn called(&mut self, command: CommandId, call: Call, is_running: bool) {
        if is_running {
            self.calls.insert(command, call);
        }
    }

    pub(super) fn result(&self, command: CommandId) -> Option<&Result<RecordHash, CommandError>> {
        self.calls.get(&command)?.result.as_ref()
    }

    /// The records of the calls that have succeeded.
    pub(super) fn acknowledged(&self) -> Vec<RecordHash> {
        let results = self.calls.values().filter_map(|call| call.result.as_ref());
        results
            .filter_map(|result| result.as_ref().ok().copied())
            .collect()
    }

    pub(super) fn unanswered(&self) -> Option<CommandId> {
        let mut calls = self.calls.iter();
        calls
            .find(|(_, call)| call.result.is_none())
            .map(|(command, _)| *command)
    }

    pub(super) fn on_crash(&mut self, node: NodeIndex) {
        for call in self.calls.values_mut().filter(|call| call.node == node) {
            call.result
                .get_or_insert(Err(RosterError::Unanswered.into()));
        }
    }

    pub(super) const fn note_lost_store(&mut self) {
        self.has_lost_store = true;
    }

    pub(super) fn note_rollback(&mut self, node: NodeIndex, is_server: bool) {
        self.shown.remove(&node);
        self.rolled_back.insert(node);
        self.has_lost_store |= is_server;
    }

    pub(super) fn text(&mut self, topic: TopicId, now: Time) -> Vec<u8> {
        self.texts.push((topic, now));
        [MARK, format!("{:04}>", self.texts.len() - 1).as_bytes()].concat()
    }

    /// The topic and the time of each text among some bytes.
    fn texts_in<'a>(&'a self, bytes: &'a [u8]) -> impl Iterator<Item = (TopicId, Time)> + 'a {
        let numbers = bytes
            .windows(MARK.len() + 4)
            .filter_map(|window| window.strip_prefix(MARK));
        numbers.filter_map(|digits| {
            self.texts
                .get(str::from_utf8(digits).ok()?.parse::<usize>().ok()?)
                .copied()
        })
    }
}

impl Club {
    /// Progress: no call waits for long.
    pub(super) fn check_reply(
        &mut self,
        node: NodeIndex,
        command: CommandId,
        result: Result<Reply, CommandError>,
    ) {
        let Some(call) = self.promises.calls.get_mut(&command) else {
            return;
        };
        let waited = self.now - call.at;
        let forgets_losses = matches!(call.what, RosterCommand::AcceptLosses);
        call.result = Some(result.map(|reply| match reply {
            Reply::Recorded(record) => record,
            other => unreachable!("a change is answered with {other:?}"),
        }));
        if waited > ANSWER_WITHIN {
            self.fail(format!(
                "progress: n{node} has waited {} s for {command:?}",
                waited / SEC
            ));
        }
        if forgets_losses {
            self.promises.shown.remove(&node);
        }
    }

    /// Authority, and no silent reset.
    pub(super) fn check_shown(&mut self, node: NodeIndex, log: &Log) {
        for record in log.records() {
            let is_new = !self.promises.records.contains_key(&record.hash());
            if is_new {
                self.promises.records.insert(record.hash(), self.now);
                self.check_authority(log, record);
            }
        }
        let mut accepting = self
            .promises
            .calls
            .values()
            .filter(|call| call.node == node && call.result.is_none());
        let is_accepting = accepting.any(|call| matches!(call.what, RosterCommand::AcceptLosses));
        let named: BTreeSet<RecordHash> = log
            .lost_records()
            .iter()
            .map(|record| record.hash())
            .collect();
        let shown = self.promises.shown.entry(node).or_default();
        let is_silent = shown
            .iter()
            .any(|hash| !log.contains(*hash) && !named.contains(hash));
        shown.extend(log.records().iter().map(Record::hash));
        self.promises.tally.records_lost += named.len() as u64;
        self.promises.tally.forks += u64::from(log.fork().is_some());
        if is_silent && !is_accepting {
            self.fail(format!(
                "reset: n{node} has dropped a record without naming it"
            ));
        }
        if !self.promises.has_lost_store && (!named.is_empty() || log.fork().is_some()) {
            self.fail(format!(
                "reset: n{node} has lost a record, and nobody has restored or replaced a server"
            ));
        }
    }

    /// Each record comes from a call of its own. The roster's own model checks who may ask for what.
    fn check_authority(&mut self, log: &Log, record: &Record) {
        if record.request().is_none() && record.term().is_none() {
            return;
        }
        let asks = |call: &&Call| {
            call.may_have_applied() && call.asks_for(record, self.hosts[call.node].id)
        };
        let calls: Vec<&Call> = self.promises.calls.values().filter(asks).collect();
        let is_alike = |other: &&Record| {
            calls
                .iter()
                .any(|call| call.asks_for(other, self.hosts[call.node].id))
        };
        if calls.is_empty() || log.records().iter().filter(is_alike).count() > calls.len() {
            self.fail(format!(
                "authority: no call accounts for {:?}",
                record.body()
            ));
        }
    }

    /// Exclusion.
    pub(super) fn check_sent(
        &mut self,
        (from, to): (NodeIndex, NodeIndex),
        topic: TopicId,
        way: Way,
        bytes: &[u8],
    ) {
        let Some(shown) = self.hosts[from]
            .shown()
            .filter(|_| !self.hosts[from].is_stolen)
        else {
            return;
        };
        let peer = self.hosts[to].id;
        let is_excluded = |topic: TopicId| {
            // An application hears of a new member a moment after the store does.
            !reads(shown.roster(), topic, peer)
                && self.hosts[from]
                    .stored(self.ticket.topic())
                    .is_some_and(|log| !reads(log.roster(), topic, peer))
        };
        if way == Way::Roster {
            if is_excluded(self.ticket.topic()) {
                self.check_records_sent((from, to), bytes);
            }
            return;
        }
        let has_text = self.promises.texts_in(bytes).any(|(of, _)| is_excluded(of));
        if has_text || way == Way::Opening && is_excluded(topic) {
            self.fail(format!(
                "exclusion: n{from} sends {topic:?} to n{to} ({way:?}, text: {has_text})"
            ));
        } else if shown.roster().member_of(peer).is_some() && !reads(shown.roster(), topic, peer) {
            self.promises.tally.refusals += 1;
        }
    }

    /// Whether a node has come with a link that is still open, or the sender is moving the space to it.
    fn is_entitled(&self, from: NodeIndex, to: NodeIndex, roster: &Roster) -> bool {
        let has_link = |call: &Call, link: &NodeSecret| {
            call.node == to && roster.links().contains_key(&LinkKey::of(link))
        };
        self.promises.calls.values().any(|call| match &call.what {
            RosterCommand::Join { link, .. } => has_link(call, link),
            RosterCommand::Term {
                owner_key, plan, ..
            } => {
                let server = plan.sequencer.as_ref().map(|server| server.node);
                let is_heir = call.node == from && server == Some(self.hosts[to].id);
                is_heir || has_link(call, owner_key)
            }
            _ => false,
        })
    }

    /// Otherwise a node that the roster does not list gets no record that follows its removal.
    fn check_records_sent(&mut self, (from, to): (NodeIndex, NodeIndex), frame: &[u8]) {
        let Message::Roster(part) = decode(frame) else {
            return;
        };
        let Ok(Exchange::Records { records, .. }) =
            Exchange::parse(&part.bytes, &mut KeyCache::new())
        else {
            return;
        };
        let (Some(last), Some(log)) = (records.last(), self.hosts[from].shown()) else {
            return;
        };
        if self.is_entitled(from, to, log.roster()) {
            return;
        }
        let Some(at @ 1..) = log.records().iter().position(|record| record == last) else {
            return;
        };
        let mut before = Log::found(log.records()[0].clone()).expect("it was valid");
        before.offer(&log.records()[..at]).expect("they were valid");
        if !reads(before.roster(), self.ticket.topic(), self.hosts[to].id) {
            self.fail(format!("exclusion: n{from} sends record {at} to n{to}"));
        }
    }

    /// Agreement: nothing that a device has signed after its removal is shown as proven.
    pub(super) fn check_screen(&mut self, node: NodeIndex, at: usize) {
        let host = &self.hosts[node];
        let (Some(up), Some(log), false) = (&host.up, host.shown(), host.is_stolen) else {
            return;
        };
        let screen = &up.screens[at];
        let mut forbidden = None;
        let mut has_removed_author = false;
        for message in &screen.last.messages {
            let author = message.author();
            if author == host.id
                && !message.is_pending
                && writes(log.roster(), screen.topic, author)
            {
                self.promises
                    .confirmed
                    .insert(message.hash(), (screen.topic, node));
            }
            // An author is shown its own entries until an archive has them, marked as pending.
            if screen.last.unproven.is_some()
                || message.is_pending
                || writes(log.roster(), screen.topic, author)
            {
                continue;
            }
            has_removed_author = true;
            let text = message.text().unwrap_or_default().as_bytes();
            let written = self.promises.texts_in(text).next().map(|(_, time)| time);
            let removal = removal_of(log, screen.topic, author);
            let removed = removal.map(|record| self.promises.records[&record]);
            if written
                .zip(removed)
                .is_some_and(|(written, removed)| written > removed)
            {
                // The provider may know that it was admitted again.
                let mut rosters = self
                    .hosts
                    .iter()
                    .filter_map(|other| other.stored(self.ticket.topic()));
                let is_back = rosters.any(|other| {
                    let has_removal = removal.is_some_and(|removal| other.contains(removal));
                    has_removal
                        && (writes(other.roster(), screen.topic, author)
                            || removal_of(&other, screen.topic, author) != removal)
                });
                forbidden = forbidden.or((!is_back).then_some(author));
            }
        }
        self.promises.tally.screens_after_removal += u64::from(has_removed_author);
        if let Some(author) = forbidden {
            self.fail(format!(
                "agreement: n{node} shows as proven what n{:?} has signed after its removal",
                self.index_of(author)
            ));
        }
    }
}

/// Whether a member list gives a node a topic. The control topic goes with any place on it.
pub(super) fn reads(roster: &Roster, topic: TopicId, node: NodeId) -> bool {
    let member = roster
        .members()
        .iter()
        .find(|(_, member)| member.devices.contains(&node));
    let is_archive = roster.archives().contains_key(&node);
    match roster.topics().get(&topic) {
        Some(topic) => is_archive || member.is_some_and(|(id, _)| topic.readers.includes(*id)),
        None => topic.as_bytes() == roster.space().as_bytes() && (is_archive || member.is_some()),
    }
}

pub(super) fn writes(roster: &Roster, topic: TopicId, node: NodeId) -> bool {
    let member = roster
        .members()
        .iter()
        .find(|(_, member)| member.devices.contains(&node));
    member
        .zip(roster.topics().get(&topic))
        .is_some_and(|((id, member), topic)| {
            topic.readers.includes(*id)
                && (topic.writers == Writers::Readers || member.role >= MemberRole::Admin)
        })
}

/// The last record that has ended a device's writing in a topic.
fn removal_of(log: &Log, topic: TopicId, device: NodeId) -> Option<RecordHash> {
    let mut replayed = Log::found(log.records()[0].clone()).expect("it was valid");
    let mut removal = None;
    for record in &log.records()[1..] {
        let has_written = writes(replayed.roster(), topic, device);
        replayed
            .offer(std::slice::from_ref(record))
            .expect("it was valid");
        if has_written && !writes(replayed.roster(), topic, device) {
            removal = Some(record.hash());
        }
    }
    removal
}
