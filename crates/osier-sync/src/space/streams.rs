//! Roster streams: what arrives in them, and what each peer is sent (`CLO-5`).

use std::sync::Arc;

use osier_core::{Instant, LinkKey, NodeId, RecordHash, RefuseReason};
use osier_roster::{
    Bringer, Exchange, Handover, Log, Position, Recipient, Record, Refusal, Rejection, Staged,
    Submission,
};
use osier_session::Hello;

use super::{
    CAN_SEQUENCE, Space, SpaceContext,
    inbox::{Effects, Item, Sequel, Submitter},
    office::Preparation,
};
use crate::{
    context::Context,
    input::{AskId, SessionEvent, SessionKey},
    limit,
    output::{AdmitSession, Output},
    routes::Side,
};

#[derive(Debug)]
pub(super) struct Stream {
    pub(super) peer: NodeId,
    pub(super) origin: Origin,
    /// Kept here, because every event looks at it in every stream.
    pub(super) listing: Listing,
    /// When it began, or last brought a message.
    pub(super) heard: Instant,
    pub(super) opened: Instant,
    /// Whether the peer has sent all that it had for this node, and that is stored.
    pub(super) is_level: bool,
    /// Whether the peer may have something to be told.
    pub(super) is_due: bool,
    /// What the peer has, or will have once all that was sent has arrived.
    theirs: Position,
    /// Whether it runs a release that cannot read an upgraded roster.
    is_outdated: bool,
    /// The link that the peer has proved.
    link: Option<LinkKey>,
    told: Told,
    /// The first part of a rival branch.
    branch: Vec<Record>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Peer,
    /// This node has opened it, and has proved this link.
    Own(Option<LinkKey>),
}

/// Whether the roster has a stream's peer as a live device or an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Listing {
    Unlisted,
    Listed,
    /// It was removed during this stream. A link that stays open must not outlast that.
    Removed,
}

#[derive(Debug, Clone, Copy, Default)]
struct Told {
    position: bool,
    /// The last term in that position.
    term: Option<RecordHash>,
    fork: bool,
    /// The last term of each side when the peer was sent the branches that they have dropped, and whether
    /// this node was listed then. Its word counts for more once it is.
    dropped: Option<(RecordHash, RecordHash, bool)>,
}

impl Listing {
    fn after(self, log: &Log, peer: NodeId) -> Self {
        match (self, log.roster().lists(peer)) {
            (_, true) => Self::Listed,
            (Self::Unlisted, false) => Self::Unlisted,
            (Self::Listed | Self::Removed, false) => Self::Removed,
        }
    }
}

impl Stream {
    /// A stream of this node's own begins with its position.
    pub(super) fn new(peer: NodeId, origin: Origin, log: Option<&Log>, now: Instant) -> Self {
        Self {
            peer,
            origin,
            listing: log.map_or(Listing::Unlisted, |log| Listing::Unlisted.after(log, peer)),
            heard: now,
            opened: now,
            is_level: false,
            is_due: false,
            theirs: Position::default(),
            is_outdated: false,
            link: None,
            told: Told {
                position: origin != Origin::Peer,
                term: last_term(log),
                fork: false,
                dropped: None,
            },
            branch: Vec::new(),
        }
    }
}

impl Space {
    /// Anybody with the ticket gets a stream, because it may bring the records that admit it.
    pub(super) fn admit(
        &mut self,
        ask: AskId,
        peer: NodeId,
        hello: &Hello,
        sx: &mut SpaceContext<'_>,
    ) {
        let cx = &mut sx.cx;
        // A listed peer has a place whatever their number.
        let mut strangers = 0;
        if !self.lists(peer) {
            strangers = self
                .streams_where(|stream| stream.listing != Listing::Listed)
                .len();
        }
        let refusal = if self.is_stopping {
            Some(RefuseReason::Restarting)
        } else if strangers >= limit::ROSTER_STRANGERS_MAX {
            Some(RefuseReason::Overloaded)
        } else {
            None
        };
        if let Some(reason) = refusal {
            return cx.push(Output::refusal(
                ask,
                hello,
                reason,
                limit::OVERLOADED_RETRY_MS,
            ));
        }
        let earlier =
            self.streams_where(|stream| stream.peer == peer && stream.origin == Origin::Peer);
        if earlier.len() >= limit::ROSTER_STREAMS_PER_PEER_MAX {
            self.close_stream(earlier[0], cx);
        }
        let key = cx.next_session(peer, Side::Roster);
        let mut stream = Stream::new(peer, Origin::Peer, self.log.as_deref(), cx.now);
        stream.link = hello.signing_link(cx.keys);
        self.streams.insert(key, stream);
        cx.push(Output::AdmitSession(AdmitSession {
            upload_max: (strangers >= limit::ROSTER_STRANGERS_UNLIMITED_MAX)
                .then_some(limit::ROSTER_STRANGER_MESSAGE_BYTES_MAX),
            ..AdmitSession::without_marker(ask, key, self.ticket.keys())
        }));
    }

    /// Whether the roster has a node as a live device or an archive.
    pub(super) fn lists(&self, node: NodeId) -> bool {
        self.log
            .as_ref()
            .is_some_and(|log| log.roster().lists(node))
    }

    pub(super) fn is_outdated(&self, key: SessionKey) -> bool {
        self.streams
            .get(&key)
            .is_some_and(|stream| stream.is_outdated)
    }

    pub(super) fn set_log(&mut self, log: Arc<Log>) {
        for stream in self.streams.values_mut() {
            stream.listing = stream.listing.after(&log, stream.peer);
        }
        self.log = Some(log);
    }

    pub(super) fn streams_where(&self, matches: impl Fn(&Stream) -> bool) -> Vec<SessionKey> {
        let matching = self.streams.iter().filter(|(_, stream)| matches(stream));
        matching.map(|(key, _)| *key).collect()
    }

    /// The newest stream in which a peer has sent all that it has.
    pub(super) fn level_stream(&self, peer: NodeId) -> Option<SessionKey> {
        self.streams_where(|stream| stream.peer == peer && stream.is_level)
            .pop()
    }

    /// The same, among those in which this node has proved a link.
    pub(super) fn level_stream_with(&self, peer: NodeId, link: LinkKey) -> Option<SessionKey> {
        let origin = Origin::Own(Some(link));
        self.streams_where(|stream| {
            stream.peer == peer && stream.is_level && stream.origin == origin
        })
        .pop()
    }

    pub(super) fn on_stream_event(
        &mut self,
        key: SessionKey,
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        let Some(stream) = self.streams.get_mut(&key) else {
            return;
        };
        match event {
            SessionEvent::Roster(message) => {
                stream.heard = cx.now;
                self.inbox.push_back(Item::Message(key, message));
            }
            event if event.is_end() => {
                cx.routes.forget_session(key);
                self.remove_stream(key, Some(&event), cx);
            }
            _ => {}
        }
    }

    pub(super) fn close_stream(&mut self, key: SessionKey, cx: &mut Context<'_>) {
        if self.streams.contains_key(&key) {
            cx.abandon_session(key);
            self.remove_stream(key, None, cx);
        }
    }

    fn remove_stream(&mut self, key: SessionKey, end: Option<&SessionEvent>, cx: &mut Context<'_>) {
        let Some(stream) = self.streams.remove(&key) else {
            return;
        };
        // Peers could otherwise fill the inbox by opening one stream after another.
        self.inbox
            .retain(|item| !matches!(item, Item::Message(from, _) if *from == key));
        if stream.origin != Origin::Peer {
            self.on_dial_ended(stream.peer, end, cx);
        }
    }

    /// Returns the message if it is a submission.
    pub(super) fn take_message(
        &mut self,
        key: SessionKey,
        message: Exchange,
        staged: &mut Staged<'_>,
        effects: &mut Effects,
        cx: &mut Context<'_>,
    ) -> Option<(u64, Submission, Preparation)> {
        let stream = self.streams.get_mut(&key)?;
        cx.push(Output::SessionDurable {
            key,
            batch: 0,
            ok: true,
            withheld: Vec::new(),
        });
        let sequel = match message {
            Exchange::Submit { id, submission } if stream.may_submit(&submission) => {
                let branch = std::mem::take(&mut stream.branch);
                let preparation = if branch.is_empty() {
                    Preparation::None
                } else {
                    Preparation::Branch(branch)
                };
                return Some((id, submission, preparation));
            }
            Exchange::Submit { id, .. } => {
                let stream = Some(key);
                Sequel::Answer(Submitter { stream, id }, Err(Refusal::NotOwnerKey))
            }
            Exchange::Link(proof) => {
                // Both ends have the same binding, so this may be this node's own proof.
                if !cx
                    .routes
                    .proved_links
                    .contains(&(proof.link(), stream.peer))
                {
                    stream.link = Some(proof.link());
                }
                return None;
            }
            Exchange::Records { records, is_last } => {
                Sequel::Received(key, self.take_records(key, (records, is_last), staged, cx)?)
            }
            Exchange::Position { position, link } => {
                staged.hear_of(position.terms());
                Sequel::Position(key, position, link)
            }
            Exchange::Refused { id, refusal } => {
                let stream = Some(key);
                Sequel::Refused(Submitter { stream, id }, refusal)
            }
            Exchange::Resign(term) => Sequel::Resign(key, term),
            Exchange::Resigned(result) => Sequel::Resigned(key, result),
        };
        effects.sequels.push(sequel);
        None
    }

    /// Returns the last record that was offered to the log.
    fn take_records(
        &mut self,
        key: SessionKey,
        (page, is_last): (Vec<Record>, bool),
        staged: &mut Staged<'_>,
        cx: &mut Context<'_>,
    ) -> Option<Record> {
        let mut records = std::mem::take(&mut self.streams.get_mut(&key)?.branch);
        records.extend(page);
        if !is_last && staged.log().is_some_and(|log| is_rival(log, &records)) {
            let held = self.streams.values().flat_map(|stream| &stream.branch);
            if held.chain(&records).map(Record::size).sum::<usize>()
                > limit::ROSTER_BRANCH_BYTES_MAX
            {
                self.close_stream(key, cx);
            } else {
                self.streams.get_mut(&key)?.branch = records;
            }
            return None;
        }
        let head = staged.log().map(|log| log.roster().head());
        match staged.offer(&records) {
            // No honest node has an invalid record, and each try costs a copy of the log.
            Err(Rejection::Invalid { .. }) => self.close_stream(key, cx),
            // The peer takes the records that have passed in this stream to be here, which those of a fork are not.
            Err(Rejection::Unconnected) => {
                let stream = self.streams.get_mut(&key)?;
                stream.told.position = false;
                stream.is_due = true;
            }
            Err(Rejection::Superseded) if CAN_SEQUENCE => {
                self.take_dropped(key, &records, staged.log()?, cx);
            }
            // A peer on a branch that loses is sent this one.
            Ok(()) | Err(Rejection::Superseded | Rejection::RivalTransfer | Rejection::Forked) => {}
        }
        if staged.log().map(|log| log.roster().head()) != head && !is_last {
            self.commands.note_progress(cx.now);
        }
        records.pop()
    }

    fn take_dropped(
        &mut self,
        key: SessionKey,
        records: &[Record],
        log: &Log,
        cx: &mut Context<'_>,
    ) {
        let roster = log.roster();
        let bringer = self
            .streams
            .get(&key)
            .map_or(Bringer::Stranger, |stream| log.bringer(stream.peer));
        if roster.sequencer() == cx.me
            && roster.is_upgraded()
            && self.chores.refuses_branch(log, records, bringer)
        {
            self.close_stream(key, cx);
        }
    }

    pub(super) fn on_received(&mut self, key: SessionKey, last: &Record) {
        if let (Some(stream), Some(log)) = (self.streams.get_mut(&key), &self.log)
            && !log.is_held_at(&stream.theirs, last.hash())
            && let Some(position) = log.position_at(last.hash())
        {
            stream.theirs = position;
        }
    }

    pub(super) fn on_position(
        &mut self,
        key: SessionKey,
        position: Position,
        link: Option<Refusal>,
        cx: &mut Context<'_>,
    ) {
        let first = self.first_record();
        let Some(stream) = self.streams.get_mut(&key) else {
            return;
        };
        let sequencer = position.sequencer(first).cloned();
        stream.is_outdated = position.is_outdated;
        if let Some(log) = self
            .log
            .as_ref()
            .filter(|log| CAN_SEQUENCE && log.roster().sequencer() == cx.me)
        {
            self.chores
                .note_release(log, stream.peer, stream.is_outdated);
            if stream.origin != Origin::Peer {
                self.chores.note_compared(log, stream.peer);
            }
        }
        stream.theirs = position;
        stream.is_level = true;
        stream.is_due = true;
        let peer = stream.peer;
        if let Origin::Own(proved) = stream.origin {
            self.on_dial_answered(peer, cx.now);
            let is_sequencer = sequencer.as_ref().is_some_and(|server| server.node == peer);
            if is_sequencer {
                self.search_at = None;
                self.recheck_at = Some(cx.now.after(limit::ROSTER_RECHECK));
            }
            if let (Some(proved), Some(refusal)) = (proved, link) {
                self.on_link_refused(proved, &refusal, is_sequencer, cx);
            }
        }
        // An old link names only nodes that may since have been replaced.
        if let Some(server) = sequencer.filter(|server| self.log.is_none() && server.node != cx.me)
        {
            self.visit_at(&server, cx.now);
        }
    }

    /// The newest stream comes first, because a joiner waits for its record.
    pub(super) fn inform_peers(&mut self, cx: &mut Context<'_>) {
        let due = self.streams_where(|stream| stream.is_due && stream.is_level);
        for key in due.into_iter().rev() {
            self.inform(key, cx);
        }
    }

    fn inform(&mut self, key: SessionKey, cx: &mut Context<'_>) {
        let heir = self.commands.named_server();
        let Some(stream) = self.streams.get_mut(&key) else {
            return;
        };
        stream.is_due = false;
        let mut messages = Vec::new();
        let mut link = None;
        if let Some(log) = &self.log {
            let permitted;
            (permitted, link) = permitted_records(log, stream, heir, cx);
            messages = stream.records_due(log, permitted);
            messages.extend(stream.dropped_due(log, cx.me));
        }
        let term = last_term(self.log.as_deref());
        if !stream.told.position || stream.told.term != term {
            stream.told.position = true;
            stream.told.term = term;
            let position = position_for(self.log.as_deref(), stream.peer);
            messages.push(Exchange::Position { position, link });
        }
        for message in messages {
            self.send(key, message, cx);
        }
    }

    pub(super) fn send(&self, key: SessionKey, message: Exchange, cx: &mut Context<'_>) {
        if self.streams.contains_key(&key) {
            let message = Box::new(message);
            cx.push(Output::Exchange { key, message });
        }
    }
}

impl Stream {
    /// Anybody with the ticket can read a term and submit it again, as to a server that has lost it. Its signature
    /// does not cover the handover, so a term that declares anything complete must come from the owner.
    fn may_submit(&self, submission: &Submission) -> bool {
        let Submission::Term(term, handover) = submission else {
            return true;
        };
        if term.draft().continues.is_none() {
            return term.draft().owner.as_bytes() == self.peer.as_bytes();
        }
        *handover == Handover::Drained || self.link == Some(term.signer())
    }

    /// What a term has dropped goes to its sequencer, which makes good what it can (`ROS-23`).
    fn dropped_due(&mut self, log: &Log, me: NodeId) -> Vec<Exchange> {
        let roster = log.roster();
        let latest = log.latest_term().hash();
        let occasion = (roster.last_term(), latest, roster.lists(me));
        let is_of_use = !self.is_outdated && (roster.is_upgraded() || roster.last_term() != latest);
        if self.peer != log.latest_sequencer().node
            || !is_of_use
            || self.told.dropped.replace(occasion) == Some(occasion)
        {
            return Vec::new();
        }
        let branches = [log.superseded_by(&self.theirs)]
            .into_iter()
            .chain(log.dropped_branches());
        let whole = |records: &[Record]| Exchange::Records {
            records: records.to_vec(),
            is_last: true,
        };
        branches
            .filter(|records| !records.is_empty())
            .map(whole)
            .collect()
    }

    fn records_due(&mut self, log: &Log, permitted: &[Record]) -> Vec<Exchange> {
        let whole = |records: Vec<Record>| Exchange::Records {
            records,
            is_last: true,
        };
        let mut messages = Vec::new();
        let lacking = log.lacking_at(&self.theirs, permitted);
        if let Some(position) = lacking.last().and_then(|last| log.position_at(last.hash())) {
            self.theirs = position;
            messages.push(whole(lacking.to_vec()));
        }
        // A peer whose removal is the last record may have all of them too, but nothing of the other branch.
        let is_party = match self.listing {
            Listing::Listed => true,
            Listing::Unlisted => self.link.is_some(),
            Listing::Removed => false,
        };
        let rivals = log
            .rivals()
            .filter(|_| is_party && permitted.len() == log.records().len());
        if let Some(rivals) = rivals.filter(|_| !self.told.fork) {
            messages.extend(rivals.map(|record| whole(vec![record.clone()])));
        }
        self.told.fork = rivals.is_some();
        messages
    }
}

/// The first records that a peer may have (`ROS-19`), and why its link adds none.
fn permitted_records<'a>(
    log: &'a Log,
    stream: &Stream,
    heir: Option<NodeId>,
    cx: &Context<'_>,
) -> (&'a [Record], Option<Refusal>) {
    // The later terms in this node's position then halt it (`ROS-21`).
    if stream.is_outdated && log.roster().is_upgraded() {
        return (&[], stream.link.map(|_| Refusal::WrongLink));
    }
    if heir == Some(stream.peer) {
        return (log.records(), None);
    }
    let as_node = log.records_for(Recipient::Node(stream.peer));
    let Some(link) = stream.link.filter(|_| stream.listing == Listing::Unlisted) else {
        return (as_node, None);
    };
    if let Err(refusal) = log.roster().link_at(link, cx.wall) {
        // The peer gives up on a closed link, so only the sequencer's clock may say that.
        let is_certain = log.roster().sequencer() == cx.me || log.roster().open_link(link).is_err();
        return (as_node, is_certain.then_some(refusal));
    }
    let by_link = log.records_for(Recipient::Link(link));
    (
        std::cmp::max_by_key(as_node, by_link, |records| records.len()),
        None,
    )
}

pub(super) fn position_for(log: Option<&Log>, peer: NodeId) -> Position {
    let position = log.map(|log| log.position_for(Recipient::Node(peer)));
    position.unwrap_or_default()
}

fn last_term(log: Option<&Log>) -> Option<RecordHash> {
    log?.terms().last().map(Record::hash)
}

/// Whether the records part from the chain before its end. Such a branch wins or loses only as a whole.
fn is_rival(log: &Log, records: &[Record]) -> bool {
    let mut new = records.iter().filter(|record| !log.contains(record.hash()));
    new.next()
        .is_some_and(|first| first.prev() != Some(log.roster().head()))
}
